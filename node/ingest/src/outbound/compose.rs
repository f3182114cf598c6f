//! Makes the message that an event stands for: always the same one, so that a repeat is known by
//! its content too. What the receiver may not see is left out, and nothing is sent when nothing is
//! left.

use std::collections::BTreeMap;

use actors_patient::view::{replayed, without_parts};
use actors_patient::{Patient, Withheld};
use actors_runtime::trail::{self, TrailEntry};
use actors_runtime::{SubmitError, blob, load, query};
use actors_store::Snapshot;
use schema_hl7::write::{HeaderFields, MessageWriter, Readdress, readdressed};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, EntityKind, MessageDigest};
use schema_types::patient::{Alert, AlertCondition, PatientEvent, PatientState, Severity};
use schema_types::score::{ScoreModel, ScoreResult};
use schema_types::time::Timestamp;
use serde_json::Value;

use super::choose::VITAL_SIGNS;
use super::limits::SCORES_MAX;
use super::receiver::Receiver;
use super::rows::MessageKind;
use super::scores;
use crate::error::ApiError;
use crate::fhir::{read, stored};
use crate::gateway::{Caller, Gateway};
use crate::hl7::TakenMessage;
use crate::hl7::written::{ResultsWriter, category_of, effective, identifiers, pid, stay};
use crate::subscriptions::change::{Action, changes};
use crate::subscriptions::rows::Happened;

/// MSH-3 where the operator names nothing else.
const APPLICATION: &str = "MEDULLA";
/// MSH-12 where the operator names nothing else.
const VERSION: &str = "2.5.1";
const RESULTS: &str = "ORU^R01^ORU_R01";

/// A message that can leave.
pub(super) struct Letter {
    pub(super) bytes: Vec<u8>,
    /// In whose logs it is noted.
    pub(super) people: Vec<EntityId>,
    /// For the audit log, for example `hl7-send ADT^A01`.
    pub(super) operation: String,
}

/// What an event comes to.
pub(super) enum Composed {
    Letter(Letter),
    /// Policies or the patient keep it from the receiver.
    Withheld,
    /// Nothing of it is for the receiver, or it is gone.
    Nothing,
}

/// Makes messages for one receiver.
pub(super) struct Composer<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) receiver: &'a Receiver,
    pub(super) caller: &'a Caller,
}

/// What of a patient the receiver may see.
struct VisiblePatient {
    entity: EntityId,
    state: PatientState,
    withheld: Withheld,
}

impl Composer<'_> {
    /// The message of an event.
    ///
    /// # Errors
    /// When something cannot be read for now.
    pub(super) async fn compose(
        &self,
        (owner, what): (&EntityId, &Happened),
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
                self.relay(&*snapshot, (owner, digest), control_id).await
            }
            MessageKind::Results => self.results(&*snapshot, &entry, control_id).await,
            MessageKind::Scores => self.scores(&*snapshot, &entry, control_id).await,
        }
    }

    /// A patient, if the receiver may be told of them.
    async fn visible(
        &self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
    ) -> Result<Option<VisiblePatient>, SubmitError> {
        let (runtime, request) = (&self.gateway.runtime, self.caller.asking());
        let state = load::load::<Patient>(snapshot, patient).await?.state;
        if !runtime.may_read::<Patient>(request, (patient, &state), "hl7-send") {
            return Ok(None);
        }
        let labels = runtime.withheld_labels::<Patient>(request, (patient, &state));
        let withheld = Withheld::of(&state, &labels);
        let state = withheld.without(&state);
        Ok(Some(VisiblePatient { entity: patient.clone(), state, withheld }))
    }

    /// An ADT message as it came. All of its people must let it go.
    async fn relay(
        &self,
        snapshot: &dyn Snapshot,
        (owner, digest): (&EntityId, Option<MessageDigest>),
        control_id: &str,
    ) -> Result<Composed, ApiError> {
        let Some(digest) = digest else { return Ok(Composed::Nothing) };
        let Some(raw) = blob::read_archive(snapshot, digest).await? else {
            return Ok(Composed::Nothing);
        };
        let Some(taken) = TakenMessage::read(self.gateway, &raw).await? else {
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
            let Some(visible) = self.visible(snapshot, person).await? else {
                return Ok(Composed::Withheld);
            };
            let request = self.caller.asking();
            let state = load::load::<Patient>(snapshot, person).await?.state;
            let runtime = &self.gateway.runtime;
            let hidden = runtime.withheld_labels::<Patient>(request, (person, &state));
            let withheld = &visible.withheld;
            // A stay that the record has under another name may be any of the withheld ones.
            let hides_stay = |stay| match state.encounters.contains_key(stay) {
                true => withheld.hides_stay(stay),
                false => state.encounters.keys().any(|other| withheld.hides_stay(other)),
            };
            let is_hidden = taken.labels.iter().any(|label| hidden.contains(label))
                || taken.stays.iter().any(hides_stay)
                || withheld.hides_identity();
            if is_hidden || withheld.needless().is_some() {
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
        let bytes = readdressed(&taken.message, &to);
        let people = if people.is_empty() { vec![owner.clone()] } else { people };
        let operation = format!("hl7-send ADT^{:.3}", taken.header.trigger);
        Ok(Composed::Letter(Letter { bytes, people, operation }))
    }

    /// Begins an ORU with what it says of the person and their stay.
    async fn begin(
        &self,
        patient: &VisiblePatient,
        (control_id, at): (&str, Timestamp),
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
        let known = self.gateway.registry.current(self.gateway).await?;
        let numbers = identifiers(&writer, (&person, &known.authorities), |_| true);
        let mut fields = vec![(1, "1".to_owned()), (3, numbers)];
        fields.extend(pid(&writer, &person));
        writer.segment("PID", &fields);
        stay(&mut writer, &patient.state);
        Ok(writer)
    }

    /// Somebody as a Patient resource, as far as the receiver may know them.
    async fn person(&self, patient: &VisiblePatient) -> Result<Value, ApiError> {
        let (gateway, entity) = (self.gateway, &patient.entity);
        let key = ResourceKey { resource_type: "Patient".to_owned(), id: entity.key().to_owned() };
        let shown = match read::stored_version(gateway, entity, &key, None).await {
            Ok(found) => found.resource,
            Err(error) if matches!(error.status, 404 | 410) => {
                let known = gateway.registry.current(gateway).await?;
                let version = (0, Timestamp::default());
                read::person(entity.key(), &patient.state, version, &known.authorities).resource
            }
            Err(error) => return Err(error),
        };
        Ok(stored::for_purpose(shown, &self.caller.purpose))
    }

    async fn results(
        &self,
        snapshot: &dyn Snapshot,
        entry: &TrailEntry,
        control_id: &str,
    ) -> Result<Composed, ApiError> {
        let record = &entry.record;
        let Some(patient) = self.visible(snapshot, &record.entity).await? else {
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
                    reports
                        .extend(resource(snapshot, &record.entity, (&change.key, version)).await?);
                }
                "Observation" => {
                    let shown = resource(snapshot, &record.entity, (&change.key, version)).await?;
                    let shown = shown.filter(|one| self.is_wanted(one));
                    observations.extend(shown.map(|one| (change.key.id, (place, one))));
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
        let mut writer = self.begin(&patient, (control_id, record.at)).await?;
        let mut to = ResultsWriter::new(&mut writer);
        for (report, results) in &grouped {
            match (report, results.first()) {
                (Some(report), _) => to.report(report, control_id),
                (None, Some(first)) if category_of(first) == VITAL_SIGNS => to.vital_signs(first),
                (None, Some(first)) => to.alone(first),
                (None, None) => {}
            }
            results.iter().for_each(|result| to.observation(result));
        }
        Ok(sent_results(writer, patient))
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
        let Some(patient) = self.visible(snapshot, &record.entity).await? else {
            return Ok(Composed::Withheld);
        };
        let first = (record.sequence + 1).saturating_sub(u64::from(record.events));
        let mut reader = load::JournalReader::within(&record.entity, (first, record.sequence));
        let mut news = ScoreNews::default();
        while let Some(rows) = reader.next_page::<Patient>(snapshot).await? {
            let events = rows.iter().flat_map(|row| &row.events);
            events.filter(|one| !patient.withheld.hides_event(one)).for_each(|one| news.take(one));
        }
        let wanted = &self.receiver.wanted;
        let raised = |model: &ScoreModel| news.severities.get(&AlertCondition::Score(*model));
        let told = |result: &&ScoreResult| wanted.scores || raised(&result.model).is_some();
        let results: Vec<&ScoreResult> = news.results.values().filter(told).collect();
        let others = news.alerts.iter().filter(|alert| match alert.condition {
            AlertCondition::Score(model) => !news.results.contains_key(&model),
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
        let mut writer = self.begin(&patient, (control_id, record.at)).await?;
        let mut to = ResultsWriter::new(&mut writer);
        for result in results {
            let score = replayed(&patient.state, result).unwrap_or_else(|| without_parts(result));
            scores::score(&mut to, &score, raised(&result.model).copied());
        }
        others.into_iter().for_each(|alert| scores::alert(&mut to, alert));
        Ok(sent_results(writer, patient))
    }
}

fn sent_results(writer: MessageWriter, patient: VisiblePatient) -> Composed {
    let operation = "hl7-send ORU^R01".to_owned();
    Composed::Letter(Letter { bytes: writer.finish(), people: vec![patient.entity], operation })
}

async fn resource(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    (key, version): (&ResourceKey, Option<u64>),
) -> Result<Option<Value>, SubmitError> {
    let found = query::resource(snapshot, owner, &key.resource_type, &key.id, version).await?;
    found.map_or(Ok(None), |found| stored::shown(&found, owner))
}

/// A report with its results, or results without one.
type Group = (Option<Value>, Vec<Value>);

/// Results that are in no report, in the order in which they were recorded: vital signs of one time
/// are together, others by themselves.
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

/// The newest result of each model, and what was raised.
#[derive(Default)]
struct ScoreNews {
    results: BTreeMap<ScoreModel, ScoreResult>,
    severities: BTreeMap<AlertCondition, Severity>,
    alerts: Vec<Alert>,
}

impl ScoreNews {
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
