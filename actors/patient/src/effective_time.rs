//! The effective times of events, by which the runtime indexes them and timelines show them. The
//! timeline text of an event is defined elsewhere.

use schema_types::time::Timestamp;

use crate::event::Event;

/// The earliest effective time (the Unix epoch). Earlier source timestamps and times of values from
/// merged records are clamped to it.
const BEGIN: Timestamp = Timestamp::from_unix_micros(0);

/// Returns the effective time of an event, or `None` for score results, each of which has its own
/// time.
#[must_use]
pub fn event_effective_time(event: &Event, recorded_at: Timestamp) -> Option<Timestamp> {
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

/// Calls `found` with each effective time in an event, and whether the data is a measurement or is
/// derived from one. Such data makes up most of a record and mostly arrives in real time.
pub fn for_each_effective_time(
    event: &Event,
    recorded_at: Timestamp,
    found: &mut dyn FnMut(Timestamp, bool),
) {
    if let Event::ScoresRecorded { results } = event {
        results.iter().for_each(|result| found(result.as_of, true));
    }
    let is_measured =
        matches!(event, Event::ObservationRecorded { .. } | Event::ScoreRecorded { .. });
    if let Some(at) = event_effective_time(event, recorded_at) {
        found(at, is_measured);
    }
}
