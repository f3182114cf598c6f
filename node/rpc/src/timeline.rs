//! A patient's timeline, built from the journal: one item for each event that is relevant to users.

use actors_patient::{Event, effective_time};
use node_gateway::history::HistoryItem;
use schema_types::clinical::{Movement, Observation, ObservationStatus};
use schema_types::ids::EncounterId;
use schema_types::patient::AlertCondition;
use schema_types::score::ScoreResult;
use schema_types::time::Timestamp;
use schema_wire::journal::JournalRecord;
use schema_wire::rpc_capnp as wire;
use schema_wire::rpc_capnp::AlertChange;

use crate::service::follower::alert_change;
use crate::to_wire;

/// One timeline item.
#[derive(Debug, Clone)]
pub(crate) struct JournalItem {
    /// Journal sequence of the event.
    sequence: u64,
    /// The time at which the event applied to the patient.
    at: Timestamp,
    recorded_at: Timestamp,
    event: Event,
}

impl JournalItem {
    /// Converts a history item to a timeline item.
    pub(crate) fn of(happened: &HistoryItem) -> Option<Self> {
        let (place, recorded_at) = (happened.place, happened.row.record.recorded_at);
        let event = part(happened.event()?, place.part)?;
        Some(Self { sequence: place.sequence, at: place.at, recorded_at, event })
    }
}

/// Returns a copy of the event. For an event with several model results, keeps only the result at
/// index `part`.
fn part(event: &Event, part: u8) -> Option<Event> {
    let Event::ScoresRecorded { results } = event else { return Some(event.clone()) };
    let result = *results.get(usize::from(part))?;
    Some(Event::ScoresRecorded { results: vec![result] })
}

/// The items of one journal row, in order.
pub(crate) fn items_of(record: &JournalRecord, events: &[Event]) -> Vec<JournalItem> {
    let recorded_at = record.recorded_at;
    let mut items = Vec::new();
    for (sequence, event) in (record.sequence..).zip(events).filter(|(_, event)| is_shown(event)) {
        let mut place = 0;
        effective_time::for_each_effective_time(event, recorded_at, &mut |at, _| {
            let event = part(event, place);
            items.extend(event.map(|event| JournalItem { sequence, at, recorded_at, event }));
            place += 1;
        });
    }
    items
}

/// Returns whether an event appears in the timeline. Internal bookkeeping events are omitted.
pub(crate) const fn is_shown(event: &Event) -> bool {
    !matches!(
        event,
        Event::AlertCalmed { .. }
            | Event::AlertSuppressed { .. }
            | Event::ContributionReceived { .. }
            | Event::PartsReceived { .. }
            | Event::MonitoringStated { .. }
            | Event::ResourceMarked { .. }
    )
}

/// Writes an item to its Cap'n Proto builder.
pub(crate) fn write(mut builder: wire::timeline_item::Builder<'_>, item: &JournalItem) {
    builder.set_at_unix_micros(item.at.unix_micros());
    builder.set_sequence(item.sequence);
    builder.set_recorded_at_unix_micros(item.recorded_at.unix_micros());
    let (kind, text) = describe_event(&item.event);
    builder.set_kind(kind);
    builder.set_text(&text[..]);
    let detail = builder.init_detail();
    match &item.event {
        Event::ObservationRecorded { observation: one, .. } => {
            observation(detail.init_observation(), one);
        }
        Event::ScoreRecorded { score } => to_wire::score(detail.init_score(), &score.result(false)),
        Event::ScoresRecorded { results } => {
            if let Some(result) = results.first() {
                to_wire::score(detail.init_score(), result);
            }
        }
        Event::AlertRaised { alert } => to_wire::alert(detail.init_alert(), alert),
        Event::MovementRecorded { encounter, movement: one } => {
            movement(detail.init_movement(), encounter, one);
        }
        Event::DemographicsStated { .. }
        | Event::AlertSuppressed { .. }
        | Event::AlertSeverityChanged { .. }
        | Event::AlertCalmed { .. }
        | Event::AlertAcknowledged { .. }
        | Event::AlertEscalated { .. }
        | Event::AlertHandled { .. }
        | Event::AlertResolved { .. }
        | Event::ResourceStored { .. }
        | Event::DeviceAssociated { .. }
        | Event::DeviceDissociated { .. }
        | Event::LinkAdded { .. }
        | Event::LinkRemoved { .. }
        | Event::ContributionReceived { .. }
        | Event::PartsReceived { .. }
        | Event::MonitoringStated { .. }
        | Event::CorrectionRecorded { .. }
        | Event::ResourceMarked { .. } => {}
    }
}

/// Returns the kind of an event and a one-line description.
fn describe_event(event: &Event) -> (&'static str, String) {
    if let Some((change, condition, _)) = alert_change(event) {
        return ("alert", alert_text(change, condition));
    }
    match event {
        Event::DemographicsStated { registration, .. } => {
            ("person", format!("demographics updated, {}", to_wire::registration(*registration)))
        }
        Event::MovementRecorded { movement, .. } => ("movement", movement.kind.label().to_owned()),
        Event::ObservationRecorded { observation, .. } => ("observation", text_of(observation)),
        Event::ScoreRecorded { score } => ("score", score_text(&score.result(false))),
        Event::ScoresRecorded { results } => {
            ("score", results.iter().map(score_text).collect::<Vec<_>>().join(", "))
        }
        Event::ResourceStored { meta } => {
            let verb = if meta.deleted { "deleted" } else { "stored" };
            ("resource", format!("{} {verb}, version {}", meta.key.resource_type, meta.version))
        }
        Event::DeviceAssociated { device, .. } => {
            ("device", format!("device {} associated", device.key()))
        }
        Event::DeviceDissociated { device, .. } => {
            ("device", format!("device {} dissociated", device.key()))
        }
        Event::LinkAdded { .. } => ("link", "linked to another record".to_owned()),
        Event::LinkRemoved { .. } => ("link", "unlinked from another record".to_owned()),
        Event::AlertRaised { .. }
        | Event::AlertSuppressed { .. }
        | Event::AlertSeverityChanged { .. }
        | Event::AlertCalmed { .. }
        | Event::AlertAcknowledged { .. }
        | Event::AlertEscalated { .. }
        | Event::AlertHandled { .. }
        | Event::AlertResolved { .. } => ("alert", "alert".to_owned()),
        Event::ContributionReceived { .. } => ("link", "value from a linked record".to_owned()),
        Event::PartsReceived { .. } => ("link", "encounters from a linked record".to_owned()),
        Event::CorrectionRecorded { correction, .. } => {
            ("correction", format!("correction {}: {}", correction.id, correction.kind.label()))
        }
        Event::MonitoringStated { resource, .. } => {
            ("resource", format!("{} changes the home monitoring plan", resource.resource_type))
        }
        Event::ResourceMarked { resource, .. } => {
            ("access", format!("{} changes who may see the record", resource.resource_type))
        }
    }
}

fn score_text(score: &ScoreResult) -> String {
    format!("{} {} {}", score.model.label(), score.minimum, score.band.label())
}

fn alert_text(change: AlertChange, condition: &AlertCondition) -> String {
    let verb = match change {
        AlertChange::Raised => "raised",
        AlertChange::SeverityChanged => "changed in severity",
        AlertChange::Acknowledged => "acknowledged",
        AlertChange::Escalated => "escalated",
        AlertChange::Resolved => "resolved",
        AlertChange::Unknown => "changed",
    };
    format!("{} {verb}", to_wire::condition(condition))
}

fn text_of(observation: &Observation) -> String {
    match observation.measured {
        Some((measure, value)) => format!("{} {value} {}", measure.label(), measure.unit()),
        None if observation.code.display.is_empty() => observation.code.code.clone(),
        None => observation.code.display.clone(),
    }
}

fn observation(mut builder: wire::observation_view::Builder<'_>, one: &Observation) {
    builder.set_id(one.id.as_str());
    let mut code = builder.reborrow().init_code();
    code.set_code(&one.code.code[..]);
    code.set_system(&one.code.system[..]);
    code.set_display(&one.code.display[..]);
    if let Some((measure, value)) = one.measured {
        builder.set_measure(measure.label());
        to_wire::decimal(builder.reborrow().init_value(), value);
        builder.set_unit(measure.unit());
    }
    builder.set_status(match one.status {
        ObservationStatus::Preliminary => "preliminary",
        ObservationStatus::Final => "final",
        ObservationStatus::Corrected => "corrected",
        ObservationStatus::Withdrawn => "withdrawn",
    });
    if let Some(device) = &one.device {
        builder.set_device(device.key());
    }
}

fn movement(
    mut builder: wire::movement_view::Builder<'_>,
    encounter: &EncounterId,
    movement: &Movement,
) {
    builder.set_encounter(encounter.as_str());
    builder.set_kind(movement.kind.label());
    if let Some(location) = &movement.location {
        to_wire::location(builder.init_location(), location);
    }
}
