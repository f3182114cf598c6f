//! Builds the message for an event. The result is deterministic, so that a receiver can also detect
//! a duplicate by its content. Data that the receiver may not access is omitted, and no message is
//! sent if nothing remains.

use std::collections::BTreeMap;

use actors_patient::view::{recompute_score, without_parts};
use actors_patient::{Patient, Withheld};
use actors_runtime::trail::{self, TrailEntry};
use actors_runtime::{SubmitError, blob, load, query};
use actors_store::Snapshot;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::identity;
use node_gateway::receiver::Receiver;
use node_hl7::message::AcceptedMessage;
use node_hl7::message::from_fhir::{
    ResultsWriter, category_of, effective, identifiers, pid, write_pv1,
};
use node_repository::subscription::rows::{MessageKind, StoredEvent};
use node_repository::subscription::topic::Action;
use node_repository::{read, stored};
use schema_hl7::write::{HeaderFields, MessageWriter, Readdress, readdress_message};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind, MessageDigest};
use schema_types::patient::{Alert, AlertCondition, PatientEvent, PatientState, Severity};
use schema_types::score::{ScoreModel, ScoreResult};
use schema_types::time::Timestamp;
use serde_json::Value;

use super::choose::VITAL_SIGNS;
use super::limits::SCORES_MAX;
use super::scores;
use crate::change::changes;

/// The default for MSH-3.
const APPLICATION: &str = "MEDULLA";
/// The default for MSH-12.
const VERSION: &str = "2.5.1";
const RESULTS: &str = "ORU^R01^ORU_R01";

/// A message that is ready to send.
pub(super) struct OutboundMessage {
    pub(super) bytes: Vec<u8>,
    /// The entities in whose audit trails the disclosure is recorded.
    pub(super) people: Vec<EntityId>,
    /// The audit operation name, for example `hl7-send ADT^A01`.
    pub(super) operation: String,
}

/// The result of building the message for an event.
pub(super) enum Composed {
    Letter(OutboundMessage),
    /// Policies or the patient's consent withhold the message from the receiver.
    Withheld,
    /// The event has no content for the receiver, or its data no longer exists.
    Nothing,
}

/// Builds messages for one receiver.
pub(super) struct Composer<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) receiver: &'a Receiver,
    pub(super) caller: &'a Caller,
}

/// The part of a patient's record that the receiver may access.
struct VisiblePatient {
    entity: EntityId,
    state: PatientState,
    withheld: Withheld,
}

impl Composer<'_> {
    /// Builds the message for an event.
    ///
    /// # Errors
    /// Fails if data is temporarily unreadable.
    pub(super) async fn compose(
        &self,
        owner: &EntityId,
        what: &StoredEvent,
        control_id: &str,
    ) -> Result<Composed, ApiError> {
        let Some(outgoing) = what.outgoing else { return Ok(Composed::Nothing) };
        let snapshot = self.gateway.runtime.snapshot().await?;
        let entry = trail::record_at(&*snapshot, outgoing.shard, outgoing.index).await?;
        let Some(entry) = entry.filter(|entry| entry.record.entity == *owner) else {
            return Ok(Composed::Nothing);
        };
        match outgoing.kind {
            MessageKind::Relay => {
                let digest = entry.record.message;
                self.relay(&*snapshot, owner, digest, control_id).await
            }
            MessageKind::Results => self.results(&*snapshot, &entry, control_id).await,
            MessageKind::Scores => self.scores(&*snapshot, &entry, control_id).await,
        }
    }

    /// Returns the visible part of a patient's record, or `None` if the receiver may not access it.
    async fn visible_patient(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<VisiblePatient>, SubmitError> {
        let (runtime, request) = (&self.gateway.runtime, self.caller.access_request());
        let state = load::load::<Patient>(snapshot, patient).await?.state;
        if !runtime.may_read::<Patient>(request, patient, &state, "hl7-send") {
            return Ok(None);
        }
        let labels = runtime.withheld_labels::<Patient>(request, patient, &state);
        let withheld = Withheld::of(&state, &labels);
        let state = withheld.without(&state);
        Ok(Some(VisiblePatient { entity: patient.clone(), state, withheld }))
    }

    /// Readdresses an ADT message as it was received. The receiver must have access to all of its
    /// patients.
    async fn relay(
        &self,
        snapshot: &dyn Snapshot,
        owner: &EntityId,
        digest: Option<MessageDigest>,
        control_id: &str,
    ) -> Result<Composed, ApiError> {
        let Some(digest) = digest else { return Ok(Composed::Nothing) };
        let Some(raw) = blob::read_archive(snapshot, digest).await? else {
            return Ok(Composed::Nothing);
        };
        let Some(taken) = AcceptedMessage::read(self.gateway, &raw).await? else {
            return Ok(Composed::Nothing);
        };
        if taken.has_unresolved_patient {
            return Ok(Composed::Withheld);
        }
        let mut people = taken.people;
        if owner.kind() == EntityKind::Patient && !people.contains(owner) {
            people.push(owner.clone());
        }
        for person in &people {
            let Some(visible) = self.visible_patient(snapshot, person).await? else {
                return Ok(Composed::Withheld);
            };
            let request = self.caller.access_request();
            let state = load::load::<Patient>(snapshot, person).await?.state;
            let runtime = &self.gateway.runtime;
            let hidden = runtime.withheld_labels::<Patient>(request, person, &state);
            let withheld = &visible.withheld;
            // An encounter id that the patient record does not contain could refer to any of its
            // encounters, so treat it as withheld if any encounter is.
            let hides_stay = |stay| match state.encounters.contains_key(stay) {
                true => withheld.hides_encounter(stay),
                false => state.encounters.keys().any(|other| withheld.hides_encounter(other)),
            };
            let is_hidden = taken.labels.iter().any(|label| hidden.contains(label))
                || taken.stays.iter().any(hides_stay)
                || withheld.hides_identity();
            if is_hidden || withheld.withheld_by_purpose().is_some() {
                return Ok(Composed::Withheld);
            }
        }
        let Receiver { parties, version, character_set, .. } = self.receiver;
        let to = Readdress {
            parties: parties.each_ref().map(String::as_str),
            control_id,
            version,
            charset: character_set,
        };
        let bytes = readdress_message(&taken.message, &to);
        let people = if people.is_empty() { vec![owner.clone()] } else { people };
        let operation = format!("hl7-send ADT^{:.3}", taken.header.trigger);
        Ok(Composed::Letter(OutboundMessage { bytes, people, operation }))
    }

    /// Starts an ORU message with the patient (PID) and the encounter (PV1).
    async fn begin(
        &self,
        patient: &VisiblePatient,
        control_id: &str,
        at: Timestamp,
    ) -> Result<MessageWriter, ApiError> {
        let Receiver { parties, version, character_set, .. } = self.receiver;
        let mut parties = parties.each_ref().map(String::as_str);
        if parties[0].is_empty() {
            parties[0] = APPLICATION;
        }
        let mut writer = MessageWriter::new(&HeaderFields {
            parties,
            at,
            kind: RESULTS,
            control_id,
            version: if version.is_empty() { VERSION } else { version },
            charset: character_set,
            profile: "",
        });
        let person = self.person(patient).await?;
        let known = identity::knowledge(self.gateway).await?;
        let numbers = identifiers(&writer, &person, &known.authorities, |_| true);
        let mut fields = vec![(1, "1".to_owned()), (3, numbers)];
        fields.extend(pid(&writer, &person));
        writer.segment("PID", &fields);
        write_pv1(&mut writer, &patient.state);
        Ok(writer)
    }

    /// Returns the Patient resource, limited to what the receiver may access.
    async fn person(&self, patient: &VisiblePatient) -> Result<Value, ApiError> {
        let (gateway, entity) = (self.gateway, &patient.entity);
        let key = ResourceKey { resource_type: "Patient".to_owned(), id: entity.key().to_owned() };
        let rendered = match read::stored_version(gateway, entity, &key, None).await {
            Ok(found) => found.resource,
            Err(error) if matches!(error.status, 404 | 410) => {
                let known = identity::knowledge(gateway).await?;
                read::person(
                    entity.key(),
                    &patient.state,
                    0,
                    Timestamp::default(),
                    &known.authorities,
                )
                .resource
            }
            Err(error) => return Err(error),
        };
        Ok(stored::for_purpose(rendered, &self.caller.purpose))
    }

    async fn results(
        &self,
        snapshot: &dyn Snapshot,
        entry: &TrailEntry,
        control_id: &str,
    ) -> Result<Composed, ApiError> {
        let record = &entry.record;
        let Some(patient) = self.visible_patient(snapshot, &record.entity).await? else {
            return Ok(Composed::Withheld);
        };
        let (mut reports, mut observations) = (Vec::new(), BTreeMap::new());
        let mut is_hidden = false;
        for (place, change) in changes(snapshot, record).await?.into_iter().enumerate() {
            if matches!(change.action, Action::Deleted | Action::Alert(_)) {
                continue;
            }
            if patient.withheld.hides(&change.key) {
                is_hidden = true;
                continue;
            }
            let version = Some(change.version).filter(|version| *version > 0);
            match change.key.resource_type.as_str() {
                "DiagnosticReport" => {
                    reports.extend(resource(snapshot, &record.entity, &change.key, version).await?);
                }
                "Observation" => {
                    let rendered = resource(snapshot, &record.entity, &change.key, version).await?;
                    let rendered = rendered.filter(|one| self.is_wanted(one));
                    observations.extend(rendered.map(|one| (change.key.id, (place, one))));
                }
                _ => {}
            }
        }
        let mut grouped: Vec<Group> = Vec::new();
        for report in reports {
            let listed = report.get("result").and_then(Value::as_array);
            let listed: Vec<&str> = listed
                .into_iter()
                .flatten()
                .filter_map(|one| one.get("reference")?.as_str()?.strip_prefix("Observation/"))
                .collect();
            let own: Vec<Value> = listed
                .iter()
                .filter_map(|id| observations.remove(*id))
                .map(|(_, one)| one)
                .collect();
            if !own.is_empty() || (listed.is_empty() && self.receiver.wanted.results) {
                grouped.push((Some(report), own));
            }
        }
        grouped.extend(by_time(observations.into_values().collect()));
        if grouped.is_empty() {
            return Ok(if is_hidden { Composed::Withheld } else { Composed::Nothing });
        }
        let mut writer = self.begin(&patient, control_id, record.at).await?;
        let mut to = ResultsWriter::new(&mut writer);
        for (report, results) in &grouped {
            match (report, results.first()) {
                (Some(report), _) => to.report(report, control_id),
                (None, Some(first)) if category_of(first) == VITAL_SIGNS => to.vital_signs(first),
                (None, Some(first)) => to.standalone_order(first),
                (None, None) => {}
            }
            results.iter().for_each(|result| to.observation(result));
        }
        Ok(results_message(writer, patient))
    }

    fn is_wanted(&self, observation: &Value) -> bool {
        let wanted = &self.receiver.wanted;
        if category_of(observation) == VITAL_SIGNS { wanted.vital_signs } else { wanted.results }
    }

    async fn scores(
        &self,
        snapshot: &dyn Snapshot,
        entry: &TrailEntry,
        control_id: &str,
    ) -> Result<Composed, ApiError> {
        let record = &entry.record;
        let Some(patient) = self.visible_patient(snapshot, &record.entity).await? else {
            return Ok(Composed::Withheld);
        };
        let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
        let mut reader = load::JournalReader::within(&record.entity, (first, record.sequence));
        let mut changes = ScoreChanges::default();
        while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
            let events = rows.iter().flat_map(|row| &row.events);
            events
                .filter(|one| !patient.withheld.hides_event(one))
                .for_each(|one| changes.take(one));
        }
        let wanted = &self.receiver.wanted;
        let raised = |model: &ScoreModel| changes.severities.get(&AlertCondition::Score(*model));
        let is_reported = |result: &&ScoreResult| wanted.scores || raised(&result.model).is_some();
        let results: Vec<&ScoreResult> = changes.results.values().filter(is_reported).collect();
        let others = changes.alerts.iter().filter(|alert| match alert.condition {
            AlertCondition::Score(model) => !changes.results.contains_key(&model),
            AlertCondition::CriticalValue(_)
            | AlertCondition::DeviceSilent(_)
            | AlertCondition::FlaggedResult(_)
            | AlertCondition::OverdueResult(_)
            | AlertCondition::PersonalLimit(_) => true,
        });
        let others: Vec<&Alert> = others.filter(|_| wanted.alerts).collect();
        if results.is_empty() && others.is_empty() {
            return Ok(Composed::Nothing);
        }
        let mut writer = self.begin(&patient, control_id, record.at).await?;
        let mut to = ResultsWriter::new(&mut writer);
        for result in results {
            let score =
                recompute_score(&patient.state, result).unwrap_or_else(|| without_parts(result));
            scores::score(&mut to, &score, raised(&result.model).copied());
        }
        others.into_iter().for_each(|alert| scores::alert(&mut to, alert));
        Ok(results_message(writer, patient))
    }
}

fn results_message(writer: MessageWriter, patient: VisiblePatient) -> Composed {
    let operation = "hl7-send ORU^R01".to_owned();
    Composed::Letter(OutboundMessage {
        bytes: writer.finish(),
        people: vec![patient.entity],
        operation,
    })
}

async fn resource(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    key: &ResourceKey,
    version: Option<u64>,
) -> Result<Option<Value>, SubmitError> {
    let found = query::resource(snapshot, owner, &key.resource_type, &key.id, version).await?;
    found.map_or(Ok(None), |found| stored::to_client_json(&found, owner))
}

/// A report with its results, or results without a report.
type Group = (Option<Value>, Vec<Value>);

/// Groups results that are not in a report, in recording order. Vital signs with the same time form
/// one group, and every other result forms its own.
fn by_time(mut alone: Vec<(usize, Value)>) -> Vec<Group> {
    alone.sort_by_key(|(place, _)| *place);
    let mut groups: Vec<Group> = Vec::new();
    for (_, one) in alone {
        let is_vital = |other: &Value| category_of(other) == VITAL_SIGNS;
        let is_with = |group: &&mut Group| {
            let first = group.1.first().filter(|first| is_vital(first) && is_vital(&one));
            first.is_some_and(|first| effective(first) == effective(&one))
        };
        match groups.iter_mut().find(is_with) {
            Some((_, together)) => together.push(one),
            None => groups.push((None, vec![one])),
        }
    }
    groups
}

/// The latest result of each model, and the alerts that were raised.
#[derive(Default)]
struct ScoreChanges {
    results: BTreeMap<ScoreModel, ScoreResult>,
    severities: BTreeMap<AlertCondition, Severity>,
    alerts: Vec<Alert>,
}

impl ScoreChanges {
    fn take(&mut self, event: &PatientEvent) {
        match event {
            PatientEvent::ScoresRecorded { results } => {
                let present = results.iter().filter(|result| !result.future_dated);
                self.results.extend(present.map(|result| (result.model, *result)));
            }
            PatientEvent::ScoreRecorded { score } => {
                self.results.insert(score.model, score.result(false));
            }
            PatientEvent::AlertRaised { alert } if self.alerts.len() < SCORES_MAX => {
                self.severities.insert(alert.condition.clone(), alert.severity);
                self.alerts.push(alert.clone());
            }
            PatientEvent::AlertSeverityChanged { condition, severity, .. } => {
                self.severities.insert(condition.clone(), *severity);
            }
            PatientEvent::AlertRaised { .. }
            | PatientEvent::DemographicsStated { .. }
            | PatientEvent::MovementRecorded { .. }
            | PatientEvent::ObservationRecorded { .. }
            | PatientEvent::AlertSuppressed { .. }
            | PatientEvent::AlertCalmed { .. }
            | PatientEvent::AlertAcknowledged { .. }
            | PatientEvent::AlertEscalated { .. }
            | PatientEvent::AlertHandled { .. }
            | PatientEvent::AlertResolved { .. }
            | PatientEvent::ResourceStored { .. }
            | PatientEvent::DeviceAssociated { .. }
            | PatientEvent::DeviceDissociated { .. }
            | PatientEvent::LinkAdded { .. }
            | PatientEvent::LinkRemoved { .. }
            | PatientEvent::ContributionReceived { .. }
            | PatientEvent::PartsReceived { .. }
            | PatientEvent::MonitoringStated { .. }
            | PatientEvent::CorrectionRecorded { .. }
            | PatientEvent::ResourceMarked { .. } => {}
        }
    }
}
