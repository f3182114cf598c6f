//! Journal events as readable items of a timeline, without codes.

use actors_patient::moments::moment;
use schema_api::timeline::TimelineItem;
use schema_types::Decimal;
use schema_types::clinical::{
    Code, Location, Movement, Observation, ObservationStatus, ObservationValue, Provenance,
    ResourceKey, ResourceMeta,
};
use schema_types::ids::{EntityId, MessageDigest, PrincipalId, SourceId};
use schema_types::measure::Measure;
use schema_types::patient::{
    Alert, AlertCondition, AlertHandling, AlertStatus, Correction, DemographicsPatch, FieldUpdate,
    LinkRole, MeasuredValue, PatientEvent, ReferenceStanding, Severity,
};
use schema_types::privacy::AccessMarks;
use schema_types::score::ScoreResult;
use schema_types::time::{MICROS_PER_MINUTE, Timestamp};
use schema_wire::journal::JournalRecord;
use serde_json::Value;

use super::shown::{self, meaning, number};
use crate::json::instant;
use crate::json::{alert_status, registration};

/// Who told something, and when it was recorded.
pub(crate) struct ItemSource<'a> {
    pub(crate) recorded_at: Timestamp,
    pub(crate) source: &'a SourceId,
    pub(crate) message: MessageDigest,
    pub(crate) by: &'a str,
}

impl<'a> From<&'a JournalRecord> for ItemSource<'a> {
    fn from(record: &'a JournalRecord) -> Self {
        Self {
            recorded_at: record.recorded_at,
            source: &record.source,
            message: record.message.unwrap_or_default(),
            by: record.principal.as_str(),
        }
    }
}

/// When something was true, and who told it: what all items have.
struct ItemContext<'a> {
    at: Timestamp,
    told: &'a ItemSource<'a>,
}

impl ItemContext<'_> {
    /// An item without members of its own, told by the record and not by a place in a message.
    fn item(&self, kind: &str, text: impl Into<String>) -> TimelineItem {
        TimelineItem {
            at: instant(self.at),
            recorded_at: instant(self.told.recorded_at),
            kind: kind.to_owned(),
            text: text.into(),
            encounter: None,
            code: None,
            value: None,
            unit: None,
            measure: None,
            measured: None,
            observation: None,
            issues: None,
            comparator: None,
            flags: None,
            reference_range: None,
            usual: None,
            meaning: None,
            note: None,
            resource_type: None,
            id: None,
            version: None,
            status: None,
            source: self.told.source.as_str().to_owned(),
            message: self.told.message.to_hex(),
            position: String::new(),
            by: self.told.by.to_owned(),
            record: None,
        }
    }
}

/// The item with another origin than that of the record.
fn told_in(provenance: &Provenance, item: TimelineItem) -> TimelineItem {
    TimelineItem {
        source: provenance.source.as_str().to_owned(),
        message: provenance.message.to_hex(),
        position: provenance.position.clone(),
        ..item
    }
}

fn decimal(value: Decimal) -> Option<Value> {
    Some(Value::Number(number(value)))
}

/// The items of events that were recorded together.
pub(crate) fn items_of(told: &ItemSource<'_>, events: &[PatientEvent]) -> Vec<TimelineItem> {
    let items = events.iter().flat_map(|event| {
        let results = if let PatientEvent::ScoresRecorded { results } = event {
            results.as_slice()
        } else {
            &[]
        };
        let at = moment(event, told.recorded_at);
        let scored =
            results.iter().map(|score| scored(&ItemContext { at: score.as_of, told }, score));
        scored.chain(at.and_then(|at| item(&ItemContext { at, told }, event)))
    });
    items.collect()
}

/// One event as one item; scores are as many items as there are results.
fn item(on: &ItemContext<'_>, event: &PatientEvent) -> Option<TimelineItem> {
    Some(match event {
        PatientEvent::ScoresRecorded { .. } => return None,
        PatientEvent::DemographicsStated { registration: known, patch, .. } => {
            on.item("person", format!("{}: {}", registration(*known), stated_fields(patch)))
        }
        PatientEvent::MovementRecorded { encounter, movement } => {
            let encounter = Some(encounter.as_str().to_owned());
            TimelineItem { encounter, ..moved(on, movement) }
        }
        PatientEvent::ObservationRecorded { observation, future_dated, .. } => {
            observed(on, observation, *future_dated)
        }
        PatientEvent::ScoreRecorded { score } => scored(on, &score.result(false)),
        PatientEvent::AlertRaised { alert } => raised(on, alert),
        PatientEvent::AlertSuppressed { condition, trigger, .. } => {
            let words = format!("{}: triggered again, no new page", named(condition));
            TimelineItem { value: decimal(*trigger), ..on.item("alert", words) }
        }
        PatientEvent::AlertSeverityChanged { condition, severity, trigger, .. } => {
            let words = format!("{}: now {}", named(condition), severity_word(*severity));
            TimelineItem { value: decimal(*trigger), ..on.item("alert", words) }
        }
        PatientEvent::AlertCalmed { condition, .. } => {
            on.item("alert", format!("{}: a result below the threshold", named(condition)))
        }
        PatientEvent::AlertAcknowledged { condition, by, .. } => {
            on.item("alert", format!("{}: acknowledged by {by}", named(condition)))
        }
        PatientEvent::AlertEscalated { condition, .. } => {
            on.item("alert", format!("{}: nobody answered, escalated", named(condition)))
        }
        PatientEvent::AlertHandled { condition, at, by, how } => {
            on.item("alert", format!("{}: {}", named(condition), handled(by.as_ref(), (*at, how))))
        }
        PatientEvent::AlertResolved { condition, .. } => {
            on.item("alert", format!("{}: resolved", named(condition)))
        }
        PatientEvent::ResourceStored { meta } => stored(on, meta),
        PatientEvent::DeviceAssociated { device, .. } => {
            on.item("device", format!("device {} measures from now on", device.key()))
        }
        PatientEvent::DeviceDissociated { device, .. } => {
            on.item("device", format!("device {} measures no longer", device.key()))
        }
        PatientEvent::LinkAdded { other, role, provenance, .. } => {
            let words = match role {
                LinkRole::Survivor => format!("record {} was retired into this one", other.key()),
                LinkRole::Retired => format!("this record was retired into {}", other.key()),
            };
            told_in(provenance, on.item("link", words))
        }
        PatientEvent::LinkRemoved { other, .. } => {
            on.item("link", format!("record {} was separated again", other.key()))
        }
        PatientEvent::PartsReceived { from, .. } => {
            on.item("link", format!("stays and devices from record {}", from.key()))
        }
        PatientEvent::ContributionReceived { from, measure, value } => {
            contributed(on, from, (*measure, value))
        }
        PatientEvent::CorrectionRecorded { correction, .. } => corrected(on, correction),
        PatientEvent::MonitoringStated { resource, plan, .. } => {
            let (results, limits) = (plan.expected.len(), plan.limits.len());
            let what = format!("expects {results} results at home and has {limits} limits");
            on.item("resource", format!("{} {what}", resource.resource_type))
        }
        PatientEvent::ResourceMarked { resource, marks } => {
            on.item("access", marked(resource, marks))
        }
    })
}

fn corrected(on: &ItemContext<'_>, correction: &Correction) -> TimelineItem {
    on.item("correction", format!("correction {}: {}", correction.id, correction.kind.label()))
}

/// What was done with an alert that stays open.
fn handled(by: Option<&PrincipalId>, (at, how): (Timestamp, &AlertHandling)) -> String {
    let by = by.map(|by| format!(" by {by}")).unwrap_or_default();
    match how {
        AlertHandling::Muted { until, reason, .. } => {
            let minutes = (until.micros_since(at) + MICROS_PER_MINUTE / 2) / MICROS_PER_MINUTE;
            format!("muted{by} for {minutes} min: {}", reason.expose())
        }
        AlertHandling::Unmuted => format!("waits for an answer again{by}"),
        AlertHandling::Called => format!("the next step was called{by}"),
        AlertHandling::Listed { steps } => {
            let whom: Vec<&str> = steps.iter().map(|step| step.whom.as_str()).collect();
            format!("will be told to {}", whom.join(", then "))
        }
        AlertHandling::Told { delivered: true, .. } => "the paging system took a call".to_owned(),
        AlertHandling::Told { delivered: false, .. } => "the paging system took no call".to_owned(),
    }
}

fn contributed(
    on: &ItemContext<'_>,
    other: &EntityId,
    (measure, value): (Measure, &MeasuredValue),
) -> TimelineItem {
    let words = format!("{} from record {}", plain(measure.label()), other.key());
    let item = TimelineItem {
        value: decimal(value.value),
        unit: Some(measure.unit().to_owned()),
        ..on.item("contribution", words)
    };
    told_in(&Provenance::from(&value.provenance), item)
}

fn marked(resource: &ResourceKey, marks: &AccessMarks) -> String {
    let name = &resource.resource_type;
    match &marks.consent {
        Some(_) => "a consent decides who may see the record".to_owned(),
        None if marks.is_empty() => format!("{name} is like any other from now on"),
        None => format!("{name} is labelled {}", marks.labels.join(", ")),
    }
}

/// A label as words: `heart-rate` becomes `heart rate`.
fn plain(label: &str) -> String {
    label.replace('-', " ")
}

fn stated_fields(patch: &DemographicsPatch) -> String {
    fn said<T>(update: &FieldUpdate<T>) -> bool {
        !matches!(update, FieldUpdate::Keep)
    }
    let fields = [
        ("identifiers", !patch.identifiers.is_empty()),
        ("name", said(&patch.name)),
        ("birth date", said(&patch.birth_date)),
        ("sex", said(&patch.sex)),
        ("address", said(&patch.address)),
        ("telephone", said(&patch.phone)),
        ("death", said(&patch.deceased_at)),
    ];
    let named: Vec<&str> =
        fields.into_iter().filter(|(_, is_said)| *is_said).map(|(name, _)| name).collect();
    if named.is_empty() { "nothing more is known".to_owned() } else { named.join(", ") }
}

fn place(location: Option<&Location>) -> String {
    let Some(location) = location else { return String::new() };
    let parts = [&location.facility, &location.ward, &location.room, &location.bed];
    let parts: Vec<&str> =
        parts.into_iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
    parts.join(" / ")
}

fn moved(on: &ItemContext<'_>, movement: &Movement) -> TimelineItem {
    let (from, to) = (place(movement.prior_location.as_ref()), place(movement.location.as_ref()));
    let mut words = plain(movement.kind.label());
    if !to.is_empty() {
        words = format!("{words} to {to}");
    }
    if !from.is_empty() {
        words = format!("{words} from {from}");
    }
    let code = Some(movement.kind.label().to_owned());
    told_in(&movement.provenance, TimelineItem { code, ..on.item("movement", words) })
}

fn shown_code(code: &Code) -> &str {
    if code.display.is_empty() { &code.code } else { &code.display }
}

/// The value as it was told, and its unit.
fn value_of(observation: &Observation) -> (Value, String) {
    match &observation.value {
        ObservationValue::Quantity(quantity) => {
            (Value::Number(number(quantity.value)), quantity.unit.clone())
        }
        ObservationValue::Coded(code) => (Value::from(shown_code(code)), String::new()),
        ObservationValue::Text(text) => {
            (Value::from(text.expose().as_str()), observation.details.unit.clone())
        }
        ObservationValue::Sampled { origin, .. } => (Value::from("samples"), origin.unit.clone()),
        ObservationValue::Absent(_) => (Value::Null, String::new()),
    }
}

fn observed(on: &ItemContext<'_>, observation: &Observation, future_dated: bool) -> TimelineItem {
    let name = match observation.measured {
        Some((measure, _)) if observation.code.display.is_empty() => plain(measure.label()),
        Some(_) | None => shown_code(&observation.code).to_owned(),
    };
    let (value, unit) = value_of(observation);
    let said = match value.as_str() {
        _ if value.is_null() => "no value".to_owned(),
        Some(text) => text.to_owned(),
        None => value.to_string(),
    };
    let status = match observation.status {
        ObservationStatus::Final => "",
        ObservationStatus::Preliminary => ", preliminary",
        ObservationStatus::Corrected => ", corrected",
        ObservationStatus::Withdrawn => ", withdrawn",
    };
    let future = if future_dated { ", dated in the future" } else { "" };
    let details = &observation.details;
    let sign = details.bound.sign();
    let flags = details.flags.join(" ");
    let flags = if flags.is_empty() { flags } else { format!(" ({flags})") };
    let words = format!("{name} {sign}{said} {unit}").trim_end().to_owned();
    let words = words + &flags + status + future;
    let (measured, usual) = (observation.measured, ReferenceStanding::of(observation));
    let item = TimelineItem {
        measure: measured.map(|(measure, _)| measure.label().to_owned()),
        measured: measured.map(|(_, value)| number(value)),
        code: Some(observation.code.code.clone()),
        value: Some(value),
        unit: Some(unit),
        observation: Some(observation.id.as_str().to_owned()),
        issues: Some(observation.issues.iter().map(|issue| issue.as_str().to_owned()).collect()),
        comparator: Some(sign.to_owned()),
        flags: Some(details.flags.clone()),
        reference_range: Some(details.reference_range.clone()),
        meaning: meaning(details.abnormality(), usual.as_ref()).map(str::to_owned),
        usual: usual.as_ref().map(shown::usual),
        note: Some(details.note.expose().clone()),
        ..on.item("observation", words)
    };
    told_in(&observation.provenance, item)
}

fn scored(on: &ItemContext<'_>, score: &ScoreResult) -> TimelineItem {
    let range = if score.complete {
        score.minimum.to_string()
    } else {
        format!("{} to {} (incomplete)", score.minimum, score.maximum)
    };
    let words = format!("{} {range}, {}", plain(score.model.label()), plain(score.band.label()));
    let code = Some(score.model.label().to_owned());
    TimelineItem { code, value: decimal(score.minimum), ..on.item("score", words) }
}

fn named(condition: &AlertCondition) -> String {
    match condition {
        AlertCondition::Score(model) => format!("{} alert", plain(model.label())),
        AlertCondition::CriticalValue(measure) => {
            format!("critical {} alert", plain(measure.label()))
        }
        AlertCondition::DeviceSilent(device) => format!("device {} silent", device.key()),
        AlertCondition::FlaggedResult(code) => format!("result {code} flagged as critical, alert"),
        AlertCondition::OverdueResult(label) => {
            format!("{} expected at home and missing, alert", plain(label))
        }
        AlertCondition::PersonalLimit(measure) => {
            format!("{} beyond the patient's own limit, alert", plain(measure.label()))
        }
    }
}

const fn severity_word(severity: Severity) -> &'static str {
    match severity {
        Severity::Warning => "warning",
        Severity::Critical => "critical",
    }
}

fn raised(on: &ItemContext<'_>, alert: &Alert) -> TimelineItem {
    let words = format!("{}: raised, {}", named(&alert.condition), severity_word(alert.severity));
    TimelineItem {
        code: Some(alert.id.as_str().to_owned()),
        value: decimal(alert.trigger),
        status: Some(alert_status(AlertStatus::Active).to_owned()),
        ..on.item("alert", words)
    }
}

fn stored(on: &ItemContext<'_>, meta: &ResourceMeta) -> TimelineItem {
    let name = meta.codes.first().map(shown_code).unwrap_or_default();
    let what = match (meta.deleted, meta.version) {
        (true, _) => "deleted",
        (false, 1) => "recorded",
        (false, _) => "changed",
    };
    let words = format!("{} {name} {what}", meta.key.resource_type);
    let words = words.split_whitespace().collect::<Vec<_>>().join(" ");
    TimelineItem {
        resource_type: Some(meta.key.resource_type.as_str().to_owned()),
        id: Some(meta.key.id.as_str().to_owned()),
        version: Some(meta.version),
        status: Some(meta.status.clone()),
        code: meta.codes.first().map(|code| code.code.clone()),
        ..on.item("resource", words)
    }
}
