//! From a decoded message to its commands, in order: each patient's record is looked up, and
//! results that are confirmed without being repeated are filled in. Nothing is submitted here, and
//! whether the facts make sense is decided by the entities.

use std::collections::BTreeMap;

use actors_patient::command::{AdtReport, Command, ObservationReport};
use actors_patient::matching::Intent;
use actors_runtime::{SubmitError, query};
use schema_hl7::typed::{Adt, RecordMerge, Results};
use schema_hl7::{Header, Hl7Error, MessageContent, MessagePosition, PatientIdentity};
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue, Provenance};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EncounterId, EntityId, MessageDigest, ObservationId};
use schema_types::patient::{DemographicsPatch, FieldUpdate, Identifier};
use schema_types::time::Timestamp;
use schema_wire::journal::StoredBody;

use super::collections::assign_ids;
use super::failure::MessageFailure;
use super::limits::IDENTIFIER_BYTES_MAX;
use super::merge_check;
use crate::fhir::claim::{CreateClaim, number_claims};
use crate::fhir::derived::MadeWrite;
use crate::identity::{Description, PatientResolver, ResolvedPatient};

/// One command to one patient.
#[derive(Debug)]
pub(super) struct PlannedCommand {
    pub(super) patient: EntityId,
    pub(super) command: Command,
    /// What to ask instead when the patient refuses with this code: an A37 does not say which of
    /// the two records survived.
    pub(super) otherwise: Option<(ErrorCode, EntityId, Command)>,
    /// The FHIR resources that it amounts to, in this record and in those merged with it.
    pub(super) writes: Vec<MadeWrite>,
    /// Whether they are what the message is about: without them it is not taken.
    pub(super) is_of_resources: bool,
    /// Where the message speaks of the person.
    pub(super) named: NamedPerson,
}

/// Where a message speaks of a person beside movements.
#[derive(Debug, Default)]
pub(super) struct NamedPerson {
    /// The PID segments, from 1.
    pub(super) pids: Vec<usize>,
    /// The stay that it names.
    pub(super) stay: Option<EncounterId>,
}

/// The commands of a message, and what else has to be noted.
#[derive(Debug, Default)]
pub(super) struct MessagePlan {
    /// At least one, unless the message is about nobody.
    pub(super) steps: Vec<PlannedCommand>,
    /// Whether the message is worth keeping although it is about nobody.
    pub(super) is_archived: bool,
    /// Whether each step is what the message says of one person, in its order.
    pub(super) is_by_person: bool,
    /// Records that one message calls one person: somebody has to look.
    pub(super) suspects: Vec<(EntityId, EntityId)>,
    /// The claims of new records on their numbers.
    pub(super) claims: BTreeMap<EntityId, Vec<CreateClaim>>,
    /// What of the message makes no resource.
    pub(super) left: Vec<Hl7Error>,
}

/// Makes the plan of one message.
pub(super) struct Planner<'a> {
    pub(super) resolver: PatientResolver<'a>,
    pub(super) header: &'a Header,
    pub(super) message: &'a schema_hl7::Message,
    pub(super) digest: MessageDigest,
    pub(super) plan: MessagePlan,
    /// Whether the identity of a single patient's results may be left to the actor.
    pub(super) may_defer_identity: bool,
}

impl Planner<'_> {
    /// The plan for what a message reports.
    pub(super) async fn plan(
        mut self,
        payload: MessageContent,
    ) -> Result<MessagePlan, MessageFailure> {
        match payload {
            MessageContent::Nothing => {}
            MessageContent::Archived => self.plan.is_archived = true,
            MessageContent::Adt(people) => {
                self.plan.is_by_person = true;
                for adt in people {
                    Box::pin(self.adt(adt)).await?;
                }
            }
            MessageContent::Merge { event_at, merges } => {
                let many = merges.len() > 1;
                for (index, merge) in merges.into_iter().enumerate() {
                    let position =
                        if many { format!("MRG-{}", index + 1) } else { "MRG".to_owned() };
                    let source = self.header.source.clone();
                    let provenance = Provenance { source, message: self.digest, position };
                    Box::pin(self.merge(merge, (event_at, provenance))).await?;
                }
            }
            MessageContent::Unlink { event_at, first, second } => {
                let first = self.find(&first, Intent::Update).await?.patient;
                let second = self.find(&second, Intent::Update).await?.patient;
                let unmerge = |retired: &EntityId| Command::Unmerge {
                    retired: retired.clone(),
                    at: event_at,
                };
                let otherwise = (ErrorCode::PatientLink, second.clone(), unmerge(&first));
                let command = unmerge(&second);
                let otherwise = Some(otherwise);
                let step = PlannedCommand { otherwise, ..PlannedCommand::new(first, command) };
                self.plan.steps.push(step);
            }
            MessageContent::Observations(people) => {
                self.plan.is_by_person = true;
                // Nothing of a message is stored if one of its patients conflicts.
                self.may_defer_identity &= people.len() == 1;
                for results in people {
                    self.results(results).await?;
                }
            }
        }
        Ok(self.plan)
    }

    /// The record of a person (ID-1). Other records that the identifiers lead to are listed for
    /// review.
    async fn find(
        &mut self,
        person: &PatientIdentity,
        intent: Intent,
    ) -> Result<ResolvedPatient, MessageFailure> {
        if self.may_defer_identity
            && intent == Intent::Reference
            && let Some(found) = self.resolver.sole_carrier(&person.numbers).await?
        {
            return Ok(found);
        }
        let found = self.resolver.resolve(description(person, intent)).await?;
        let found = found.map_err(|conflict| {
            let position = MessagePosition::segment("PID", 1).with_field(3);
            MessageFailure::content(ErrorCode::PatientMismatch, position, conflict.reason())
        })?;
        let pairs = found.others.iter().map(|other| (found.patient.clone(), other.clone()));
        self.plan.suspects.extend(pairs);
        if !found.is_known {
            let PatientResolver { gateway, snapshot, .. } = self.resolver;
            let claims = Box::pin(number_claims(gateway, snapshot, &person.numbers)).await?;
            self.plan.claims.insert(found.patient.clone(), claims);
        }
        Ok(found)
    }

    /// For the audit log, for example `adt-a01`.
    fn operation(&self) -> String {
        format!("{}-{}", self.header.message_type, self.header.trigger).to_ascii_lowercase()
    }

    /// The statement for the record that was found, without what belongs to other records.
    fn patch(&self, mut patch: DemographicsPatch, found: &ResolvedPatient) -> DemographicsPatch {
        if found.describes_merged_record {
            return DemographicsPatch::default();
        }
        patch.identifiers.retain(|one| !found.foreign_numbers.contains(one));
        let authorities = &self.resolver.knowledge.authorities;
        for identifier in &mut patch.identifiers {
            identifier.system = authorities.kept_system(&identifier.system, self.resolver.facility);
        }
        patch
    }

    fn adt_step(
        &self,
        patient: &EntityId,
        patch: DemographicsPatch,
        stated_at: Timestamp,
    ) -> PlannedCommand {
        let report = AdtReport {
            operation: self.operation(),
            patch,
            stated_at,
            movement: None,
            registers: true,
            labels: Vec::new(),
            visit: None,
            former_visit: None,
            observations: Vec::new(),
        };
        PlannedCommand::new(patient.clone(), Command::ApplyAdt(Box::new(report)))
    }

    async fn adt(&mut self, adt: Adt) -> Result<(), MessageFailure> {
        check_identifiers(&adt.patient.patch.identifiers, "PID", 3)?;
        let found = self.find(&adt.patient, AdtReport::intent_of(&self.operation())).await?;
        let reports_only = self.profile_reports_only();
        let PatientIdentity { patch, stated_at, .. } = adt.patient;
        let report = AdtReport {
            operation: self.operation(),
            patch: self.patch(patch, &found),
            stated_at,
            movement: adt.movement.filter(|_| !reports_only),
            registers: registers(&self.header.trigger) && !reports_only,
            labels: adt.labels,
            visit: Some(adt.visit),
            former_visit: adt.former_visit,
            observations: adt.observations,
        };
        self.plan
            .steps
            .push(PlannedCommand::new(found.patient, Command::ApplyAdt(Box::new(report))));
        Ok(())
    }

    fn profile_reports_only(&self) -> bool {
        let source = self.resolver.knowledge.sources.get(self.header.source.as_str());
        source.is_some_and(|source| source.profile.reports_only)
    }

    /// Both records become known first, so that the merge of a record never seen can be looked up;
    /// the merge itself comes last. A record that only gets another number stays one.
    async fn merge(
        &mut self,
        merge: RecordMerge,
        (at, provenance): (Timestamp, Provenance),
    ) -> Result<(), MessageFailure> {
        let RecordMerge { survivor, retired, is_renumbering } = merge;
        self.may_defer_identity = false;
        check_identifiers(&survivor.patch.identifiers, "PID", 3)?;
        check_identifiers(&retired.patch.identifiers, "MRG", 1)?;
        let (kept, gone) = (
            self.find(&survivor, Intent::Update).await?,
            self.find(&retired, Intent::Reference).await?,
        );
        merge_check::check(&self.resolver, (&kept, &gone), (&retired, is_renumbering)).await?;
        let stated_at = survivor.stated_at;
        let patch = self.patch(survivor.patch, &kept);
        if is_renumbering && !kept.is_known && gone.is_known {
            let step = self.adt_step(&gone.patient, patch, stated_at);
            self.plan.steps.push(step);
            return Ok(());
        }
        // MRG-7 only confirms which record is meant.
        let known =
            self.patch(DemographicsPatch { name: FieldUpdate::Keep, ..retired.patch }, &gone);
        let mut steps = vec![self.adt_step(&kept.patient, patch, stated_at)];
        if kept.patient == gone.patient {
            if !is_renumbering && !kept.is_known {
                let position = MessagePosition::segment("MRG", 1).with_field(1);
                let reason = "a patient cannot be merged with itself";
                return Err(MessageFailure::content(ErrorCode::PatientMerge, position, reason));
            }
        } else {
            steps.push(self.adt_step(&gone.patient, known, stated_at));
            let merge = Command::Merge { retired: gone.patient, at, provenance };
            steps.push(PlannedCommand::new(kept.patient, merge));
        }
        self.plan.steps.extend(steps);
        Ok(())
    }

    /// The results of one person.
    async fn results(&mut self, mut results: Results) -> Result<(), MessageFailure> {
        check_identifiers(&results.patient.patch.identifiers, "PID", 3)?;
        let found = self.find(&results.patient, Intent::Reference).await?;
        if !results.collections.is_empty() {
            let source = (self.resolver.gateway, self.message);
            let assigned = assign_ids(source, &found.patient, &mut results);
            self.plan.left.extend(Box::pin(assigned).await?);
        }
        let names =
            ResultsNames { confirmed: &results.confirmed, other_names: &results.other_names };
        let observations = self.confirmed(&found.patient, results.observations, &names).await?;
        let PatientIdentity { patch, stated_at, .. } = results.patient;
        let report = ObservationReport {
            operation: self.operation(),
            patch: Some((self.patch(patch, &found), stated_at)),
            observations,
            provisional: true,
            labels: results.labels,
            visit: Some(results.visit),
            other_names: results.other_names,
        };
        let command = Command::RecordObservations(Box::new(report));
        let named = NamedPerson { pids: results.pids, stay: results.encounter };
        let step = PlannedCommand::new(found.patient, command);
        self.plan.steps.push(PlannedCommand { named, ..step });
        Ok(())
    }

    /// Results that were confirmed without being sent again, with the value that is known. What
    /// nobody ever reported cannot be confirmed.
    async fn confirmed(
        &self,
        patient: &EntityId,
        observations: Vec<Observation>,
        results: &ResultsNames<'_>,
    ) -> Result<Vec<Observation>, SubmitError> {
        let mut filled = Vec::with_capacity(observations.len());
        for observation in observations {
            if !results.confirmed.contains(&observation.id) {
                filled.push(observation);
                continue;
            }
            let others = results.other_names.get(&observation.id).into_iter().flatten();
            for name in std::iter::once(&observation.id).chain(others) {
                if let Some(known) = Box::pin(self.reported(patient, name)).await? {
                    let (status, provenance) = (ObservationStatus::Final, observation.provenance);
                    let mut details = known.details.clone();
                    details.stated_at = observation.details.stated_at;
                    filled.push(Observation { status, provenance, details, ..known });
                    break;
                }
            }
        }
        Ok(filled)
    }

    /// A result as it was reported before for the same patient.
    async fn reported(
        &self,
        patient: &EntityId,
        id: &ObservationId,
    ) -> Result<Option<Observation>, SubmitError> {
        let (snapshot, tenant) = (self.resolver.snapshot, &self.resolver.gateway.tenant);
        let owner = query::resource_owner(snapshot, tenant, "Observation", id.as_str()).await?;
        let Some(owner) = owner else { return Ok(None) };
        if !crate::merged::records(snapshot, patient).await?.contains(&owner) {
            return Ok(None);
        }
        let stored = query::resource(snapshot, &owner, "Observation", id.as_str(), None).await?;
        Ok(stored.and_then(|stored| match stored.body {
            StoredBody::Observation(observation)
                if !matches!(observation.value, ObservationValue::Absent(_)) =>
            {
                Some(*observation)
            }
            StoredBody::Observation(_) | StoredBody::Json(_) | StoredBody::Deleted => None,
        }))
    }
}

/// What a PID or MRG segment states about its patient.
pub(super) fn description(person: &PatientIdentity, intent: Intent) -> Description<'_> {
    let PatientIdentity { numbers, patch, stated_at, .. } = person;
    Description { identifiers: numbers, patch, intent, stated_at: *stated_at }
}

/// The names of the results of one person.
struct ResultsNames<'a> {
    confirmed: &'a [ObservationId],
    other_names: &'a BTreeMap<ObservationId, Vec<ObservationId>>,
}

impl PlannedCommand {
    /// What it says was observed.
    pub(super) fn observations(&self) -> &[Observation] {
        let Command::RecordObservations(report) = &self.command else { return &[] };
        &report.observations
    }

    pub(super) fn new(patient: EntityId, command: Command) -> Self {
        Self {
            patient,
            command,
            otherwise: None,
            writes: Vec::new(),
            is_of_resources: false,
            named: NamedPerson::default(),
        }
    }
}

/// Everything that says that the patient is or will be here registers; a message that takes
/// something back may be about a person whose registration was lost.
fn registers(trigger: &str) -> bool {
    !matches!(trigger, "A11" | "A12" | "A13" | "A27" | "A38" | "A52" | "A53")
}

/// Identifiers become keys of index rows.
fn check_identifiers(
    identifiers: &[Identifier],
    segment: &str,
    field: usize,
) -> Result<(), MessageFailure> {
    let length = |one: &Identifier| one.value.expose().len() + one.system.len();
    if identifiers.iter().all(|one| length(one) <= IDENTIFIER_BYTES_MAX) {
        return Ok(());
    }
    let position = MessagePosition::segment(segment, 1).with_field(field);
    Err(MessageFailure::content(ErrorCode::Hl7DataType, position, "the identifier is too long"))
}
