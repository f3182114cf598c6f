//! What happened to a patient, from its journal: one item for each event that people ask about.

use actors_patient::{Event, moments};
use node_ingest::history::HistoryItem;
use schema_types::clinical::{Movement, Observation, ObservationStatus};
use schema_types::ids::EncounterId;
use schema_types::patient::AlertCondition;
use schema_types::score::ScoreResult;
use schema_types::time::Timestamp;
use schema_wire::journal::JournalRecord;
use schema_wire::rpc_capnp::{self as wire, AlertChange};

use crate::show;
use crate::subscribe::alert_change;

/// One thing that happened.
#[derive(Debug, Clone)]
pub(crate) struct JournalItem {
    /// Journal sequence of the event.
    sequence: u64,
    /// When it was true of the patient.
    at: Timestamp,
    recorded_at: Timestamp,
    event: Event,
}

impl JournalItem {
    /// What is told of something that happened.
    pub(crate) fn of(happened: &HistoryItem) -> Option<Self> {
        let (place, recorded_at) = (happened.place, happened.row.record.recorded_at);
        let event = part(happened.event()?, place.part)?;
        Some(Self { sequence: place.sequence, at: place.at, recorded_at, event })
    }
}

/// An event; of one with several results of models the one that is meant.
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
        moments::each(event, recorded_at, &mut |at, _| {
            let event = part(event, place);
            items.extend(event.map(|event| JournalItem { sequence, at, recorded_at, event }));
            place += 1;
        });
    }
    items
}

/// Whether people ask about an event. What only the machinery needs is left out.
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

/// Fills an item.
pub(crate) fn write(mut builder: wire::timeline_item::Builder<'_>, item: &JournalItem) {
    builder.set_at_unix_micros(item.at.unix_micros());
    builder.set_sequence(item.sequence);
    builder.set_recorded_at_unix_micros(item.recorded_at.unix_micros());
    let (kind, text) = told(&item.event);
    builder.set_kind(kind);
    builder.set_text(&text[..]);
    let detail = builder.init_detail();
    match &item.event {
        Event::ObservationRecorded { observation: one, .. } => {
            observation(detail.init_observation(), one);
        }
        Event::ScoreRecorded { score } => show::score(detail.init_score(), &score.result(false)),
        Event::ScoresRecorded { results } => {
            if let Some(result) = results.first() {
                show::score(detail.init_score(), result);
            }
        }
        Event::AlertRaised { alert } => show::alert(detail.init_alert(), alert),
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

/// The kind of an event and one line for people.
fn told(event: &Event) -> (&'static str, String) {
    if let Some((change, condition, _)) = alert_change(event) {
        return ("alert", alert_text(change, condition));
    }
    match event {
        Event::DemographicsStated { registration, .. } => {
            ("person", format!("person stated, {}", show::registration(*registration)))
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
            ("device", format!("device {} measures", device.key()))
        }
        Event::DeviceDissociated { device, .. } => {
            ("device", format!("device {} measures no more", device.key()))
        }
        Event::LinkAdded { .. } => ("link", "joined with another record".to_owned()),
        Event::LinkRemoved { .. } => ("link", "separated from another record".to_owned()),
        Event::AlertRaised { .. }
        | Event::AlertSuppressed { .. }
        | Event::AlertSeverityChanged { .. }
        | Event::AlertCalmed { .. }
        | Event::AlertAcknowledged { .. }
        | Event::AlertEscalated { .. }
        | Event::AlertHandled { .. }
        | Event::AlertResolved { .. } => ("alert", "alert".to_owned()),
        Event::ContributionReceived { .. } => ("link", "value of a joined record".to_owned()),
        Event::PartsReceived { .. } => ("link", "stays of a joined record".to_owned()),
        Event::CorrectionRecorded { correction, .. } => {
            ("correction", format!("correction {}: {}", correction.id, correction.kind.label()))
        }
        Event::MonitoringStated { resource, .. } => {
            ("resource", format!("{} changes what is expected at home", resource.resource_type))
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
    format!("{} {verb}", show::condition(condition))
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
        show::decimal(builder.reborrow().init_value(), value);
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
        show::location(builder.init_location(), location);
    }
}
