//! When something of an event was true: the times by which the shell finds it again, and those that
//! a timeline shows. What a timeline says of an event is elsewhere.

use schema_types::time::Timestamp;

use crate::event::Event;

/// What has no clinical time of its own and was said before there was one.
const BEGIN: Timestamp = Timestamp::from_unix_micros(0);

/// When an event was true; `None` for results of models, of which each has its own time.
#[must_use]
pub fn moment(event: &Event, recorded_at: Timestamp) -> Option<Timestamp> {
    Some(match event {
        Event::ScoresRecorded { .. } => return None,
        Event::DemographicsStated { stated_at, .. } if *stated_at == Timestamp::MIN => recorded_at,
        Event::DemographicsStated { stated_at, .. } => (*stated_at).max(BEGIN),
        Event::MovementRecorded { movement, .. } => movement.at,
        Event::ObservationRecorded { observation, .. } => observation.effective_at,
        Event::ScoreRecorded { score } => score.as_of,
        Event::AlertRaised { alert } => alert.raised_at,
        Event::AlertSuppressed { at, .. }
        | Event::AlertSeverityChanged { at, .. }
        | Event::AlertCalmed { at, .. }
        | Event::AlertAcknowledged { at, .. }
        | Event::AlertEscalated { at, .. }
        | Event::AlertHandled { at, .. }
        | Event::AlertResolved { at, .. }
        | Event::DeviceAssociated { at, .. }
        | Event::DeviceDissociated { at, .. }
        | Event::LinkAdded { at, .. }
        | Event::LinkRemoved { at, .. }
        | Event::MonitoringStated { at, .. } => *at,
        Event::ResourceStored { meta } => meta.date.unwrap_or(meta.updated_at),
        Event::PartsReceived { .. }
        | Event::ResourceMarked { .. }
        | Event::CorrectionRecorded { .. } => recorded_at,
        Event::ContributionReceived { value, .. } => value.effective_at.max(BEGIN),
    })
}

/// Names each time at which something of an event was true, and whether it was measured or follows
/// from what was: that is most of a record, and comes mostly as it happens.
pub fn each(event: &Event, recorded_at: Timestamp, found: &mut dyn FnMut(Timestamp, bool)) {
    if let Event::ScoresRecorded { results } = event {
        results.iter().for_each(|result| found(result.as_of, true));
    }
    let is_measured =
        matches!(event, Event::ObservationRecorded { .. } | Event::ScoreRecorded { .. });
    if let Some(at) = moment(event, recorded_at) {
        found(at, is_measured);
    }
}
