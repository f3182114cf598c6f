//! Converts journal events to human-readable timeline items. The texts are part of API responses,
//! so the wording that earlier releases returned for devices, merges and consents is retained.

use actors_patient::effective_time::event_effective_time;
use node_gateway::json::{alert_status, instant, registration};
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

use super::conversions::{self, meaning, number};

/// The origin of an item and the time at which it was recorded.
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

/// The fields common to all items: the effective time and the origin.
struct ItemContext<'a> {
    at: Timestamp,
    told: &'a ItemSource<'a>,
}

impl ItemContext<'_> {
    /// Builds an item without kind-specific fields. Its provenance comes from the journal row, so
    /// it does not point to a position within the source message.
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

/// Replaces the origin of an item with `provenance`.
fn with_provenance(provenance: &Provenance, item: TimelineItem) -> TimelineItem {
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

/// Returns the items for events that were recorded together.
pub(crate) fn items_of(told: &ItemSource<'_>, events: &[PatientEvent]) -> Vec<TimelineItem> {
    let items = events.iter().flat_map(|event| {
        let results = if let PatientEvent::ScoresRecorded { results } = event {
            results.as_slice()
        } else {
            &[]
        };
        let at = event_effective_time(event, told.recorded_at);
        let scored =
            results.iter().map(|score| score_item(&ItemContext { at: score.as_of, told }, score));
        scored.chain(at.and_then(|at| item(&ItemContext { at, told }, event)))
    });
    items.collect()
}

/// Converts one event to one item. Returns `None` for score events, which produce one item per
/// result.
fn item(on: &ItemContext<'_>, event: &PatientEvent) -> Option<TimelineItem> {
    let alert = |condition, text: &str| {
        on.item("alert", format!("{}: {text}", alert_condition_text(condition)))
    };
    Some(match event {
        PatientEvent::ScoresRecorded { .. } => return None,
        PatientEvent::DemographicsStated { registration: known, patch, .. } => {
            on.item("person", format!("{}: {}", registration(*known), changed_field_names(patch)))
        }
        PatientEvent::MovementRecorded { encounter, movement } => {
            let encounter = Some(encounter.as_str().to_owned());
            TimelineItem { encounter, ..adt_event_item(on, movement) }
        }
        PatientEvent::ObservationRecorded { observation, future_dated, .. } => {
            observation_item(on, observation, *future_dated)
        }
        PatientEvent::ScoreRecorded { score } => score_item(on, &score.result(false)),
        PatientEvent::AlertRaised { alert } => raised_alert_item(on, alert),
        PatientEvent::AlertSuppressed { condition, trigger, .. } => {
            let item = alert(condition, "triggered again, no new page");
            TimelineItem { value: decimal(*trigger), ..item }
        }
        PatientEvent::AlertSeverityChanged { condition, severity, trigger, .. } => {
            let text = format!("now {}", severity_word(*severity));
            TimelineItem { value: decimal(*trigger), ..alert(condition, &text) }
        }
        PatientEvent::AlertCalmed { condition, .. } => {
            alert(condition, "a result below the threshold")
        }
        PatientEvent::AlertAcknowledged { condition, by, .. } => {
            alert(condition, &format!("acknowledged by {by}"))
        }
        PatientEvent::AlertEscalated { condition, .. } => {
            alert(condition, "not acknowledged, escalated")
        }
        PatientEvent::AlertHandled { condition, at, by, how } => {
            alert(condition, &describe_alert_handling(by.as_ref(), *at, how))
        }
        PatientEvent::AlertResolved { condition, .. } => alert(condition, "resolved"),
        PatientEvent::ResourceStored { meta } => resource_item(on, meta),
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
            with_provenance(provenance, on.item("link", words))
        }
        PatientEvent::LinkRemoved { other, .. } => {
            on.item("link", format!("record {} was separated again", other.key()))
        }
        PatientEvent::PartsReceived { from, .. } => {
            on.item("link", format!("encounters and devices from record {}", from.key()))
        }
        PatientEvent::ContributionReceived { from, measure, value } => {
            contribution_item(on, from, *measure, value)
        }
        PatientEvent::CorrectionRecorded { correction, .. } => correction_item(on, correction),
        PatientEvent::MonitoringStated { resource, plan, .. } => {
            monitoring_item(on, &resource.resource_type, plan.expected.len(), plan.limits.len())
        }
        PatientEvent::ResourceMarked { resource, marks } => {
            on.item("access", describe_access_marks(resource, marks))
        }
    })
}

fn monitoring_item(
    on: &ItemContext<'_>,
    kind: &str,
    results: usize,
    limits: usize,
) -> TimelineItem {
    on.item("resource", format!("{kind} expects {results} results at home and has {limits} limits"))
}

fn correction_item(on: &ItemContext<'_>, correction: &Correction) -> TimelineItem {
    on.item("correction", format!("correction {}: {}", correction.id, correction.kind.label()))
}

/// Describes an action on an alert that remains open.
fn describe_alert_handling(by: Option<&PrincipalId>, at: Timestamp, how: &AlertHandling) -> String {
    let by = by.map(|by| format!(" by {by}")).unwrap_or_default();
    match how {
        AlertHandling::Muted { until, reason, .. } => {
            let minutes = (until.micros_since(at) + MICROS_PER_MINUTE / 2) / MICROS_PER_MINUTE;
            format!("muted{by} for {minutes} min: {}", reason.expose())
        }
        AlertHandling::Unmuted => format!("unmuted{by}"),
        AlertHandling::Called => format!("the next step of the call list was notified{by}"),
        AlertHandling::Listed { steps } => {
            let recipients: Vec<&str> = steps.iter().map(|step| step.whom.as_str()).collect();
            format!("will notify {}", recipients.join(", then "))
        }
        AlertHandling::Told { delivered: true, .. } => {
            "the paging system accepted the page".to_owned()
        }
        AlertHandling::Told { delivered: false, .. } => {
            "the paging system did not accept the page".to_owned()
        }
    }
}

fn contribution_item(
    on: &ItemContext<'_>,
    other: &EntityId,
    measure: Measure,
    value: &MeasuredValue,
) -> TimelineItem {
    let words = format!("{} from record {}", label_text(measure.label()), other.key());
    let item = TimelineItem {
        value: decimal(value.value),
        unit: Some(measure.unit().to_owned()),
        ..on.item("contribution", words)
    };
    with_provenance(&Provenance::from(&value.provenance), item)
}

fn describe_access_marks(resource: &ResourceKey, marks: &AccessMarks) -> String {
    let name = &resource.resource_type;
    match &marks.consent {
        Some(_) => "a consent decides who may see the record".to_owned(),
        None if marks.is_empty() => format!("{name} no longer has a security label"),
        None => format!("{name} is labelled {}", marks.labels.join(", ")),
    }
}

/// Converts a label to display text: `heart-rate` becomes `heart rate`.
fn label_text(label: &str) -> String {
    label.replace('-', " ")
}

fn changed_field_names(patch: &DemographicsPatch) -> String {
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
    if named.is_empty() { "no further details".to_owned() } else { named.join(", ") }
}

fn place(location: Option<&Location>) -> String {
    let Some(location) = location else { return String::new() };
    let parts = [&location.facility, &location.ward, &location.room, &location.bed];
    let parts: Vec<&str> =
        parts.into_iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
    parts.join(" / ")
}

fn adt_event_item(on: &ItemContext<'_>, movement: &Movement) -> TimelineItem {
    let (from, to) = (place(movement.prior_location.as_ref()), place(movement.location.as_ref()));
    let mut words = label_text(movement.kind.label());
    if !to.is_empty() {
        words = format!("{words} to {to}");
    }
    if !from.is_empty() {
        words = format!("{words} from {from}");
    }
    let code = Some(movement.kind.label().to_owned());
    with_provenance(&movement.provenance, TimelineItem { code, ..on.item("movement", words) })
}

fn code_display_text(code: &Code) -> &str {
    if code.display.is_empty() { &code.code } else { &code.display }
}

/// Returns the value as it was reported, and its unit.
fn value_of(observation: &Observation) -> (Value, String) {
    match &observation.value {
        ObservationValue::Quantity(quantity) => {
            (Value::Number(number(quantity.value)), quantity.unit.clone())
        }
        ObservationValue::Coded(code) => (Value::from(code_display_text(code)), String::new()),
        ObservationValue::Text(text) => {
            (Value::from(text.expose().as_str()), observation.details.unit.clone())
        }
        ObservationValue::Sampled { origin, .. } => (Value::from("samples"), origin.unit.clone()),
        ObservationValue::Absent(_) => (Value::Null, String::new()),
    }
}

fn observation_item(
    on: &ItemContext<'_>,
    observation: &Observation,
    future_dated: bool,
) -> TimelineItem {
    let name = match observation.measured {
        Some((measure, _)) if observation.code.display.is_empty() => label_text(measure.label()),
        Some(_) | None => code_display_text(&observation.code).to_owned(),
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
        usual: usual.as_ref().map(conversions::reference_range_to_api),
        note: Some(details.note.expose().clone()),
        ..on.item("observation", words)
    };
    with_provenance(&observation.provenance, item)
}

fn score_item(on: &ItemContext<'_>, score: &ScoreResult) -> TimelineItem {
    let range = if score.complete {
        score.minimum.to_string()
    } else {
        format!("{} to {} (incomplete)", score.minimum, score.maximum)
    };
    let words =
        format!("{} {range}, {}", label_text(score.model.label()), label_text(score.band.label()));
    let code = Some(score.model.label().to_owned());
    TimelineItem { code, value: decimal(score.minimum), ..on.item("score", words) }
}

fn alert_condition_text(condition: &AlertCondition) -> String {
    match condition {
        AlertCondition::Score(model) => format!("{} alert", label_text(model.label())),
        AlertCondition::CriticalValue(measure) => {
            format!("critical {} alert", label_text(measure.label()))
        }
        AlertCondition::DeviceSilent(device) => format!("device {} silent", device.key()),
        AlertCondition::FlaggedResult(code) => format!("result {code} flagged as critical, alert"),
        AlertCondition::OverdueResult(label) => {
            format!("{} expected at home and missing, alert", label_text(label))
        }
        AlertCondition::PersonalLimit(measure) => {
            format!("{} beyond the patient's own limit, alert", label_text(measure.label()))
        }
    }
}

const fn severity_word(severity: Severity) -> &'static str {
    match severity {
        Severity::Warning => "warning",
        Severity::Critical => "critical",
    }
}

fn raised_alert_item(on: &ItemContext<'_>, alert: &Alert) -> TimelineItem {
    let words = format!(
        "{}: raised, {}",
        alert_condition_text(&alert.condition),
        severity_word(alert.severity)
    );
    TimelineItem {
        code: Some(alert.id.as_str().to_owned()),
        value: decimal(alert.trigger),
        status: Some(alert_status(AlertStatus::Active).to_owned()),
        ..on.item("alert", words)
    }
}

fn resource_item(on: &ItemContext<'_>, meta: &ResourceMeta) -> TimelineItem {
    let name = meta.codes.first().map(code_display_text).unwrap_or_default();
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
