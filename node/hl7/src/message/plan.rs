//! Plans the ordered commands for a decoded message. Resolves each patient's record and fills in
//! the values of results that are confirmed without being resent. Nothing is submitted here, and
//! the entities validate the content.

use std::collections::BTreeMap;

use actors_patient::command::{AdtReport, Command, ObservationReport};
use actors_patient::matching::Intent;
use actors_runtime::{SubmitError, query};
use node_gateway::identity::{Description, PatientResolver, ResolvedPatient};
use node_repository::write::conditional_create::{CreateClaim, number_claims};
use node_repository::write::derived::DerivedWrite;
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

/// A command for one patient.
#[derive(Debug)]
pub(super) struct PlannedCommand {
    pub(super) patient: EntityId,
    pub(super) command: Command,
    /// An error code, and the fallback patient and command to submit if the patient actor rejects
    /// `command` with that code. Needed because an A37 does not specify which of the two records
    /// survived.
    pub(super) otherwise: Option<(ErrorCode, EntityId, Command)>,
    /// The FHIR resources to write, in this record and in records merged with it.
    pub(super) writes: Vec<DerivedWrite>,
    /// Whether the resources are the main content of the message, so that it cannot be accepted
    /// without them.
    pub(super) is_of_resources: bool,
    /// The patient's PID segments and encounter in the message.
    pub(super) named: PatientSegments,
}

/// The PID segments and the encounter of one patient in a message that is not an ADT event.
#[derive(Debug, Default)]
pub(super) struct PatientSegments {
    /// The 1-based sequence numbers of the PID segments.
    pub(super) pids: Vec<usize>,
    /// The encounter that the message refers to.
    pub(super) stay: Option<EncounterId>,
}

/// The commands of a message and the additional data to record with them.
#[derive(Debug, Default)]
pub(super) struct MessagePlan {
    /// The commands. Empty only if the message concerns no patient.
    pub(super) steps: Vec<PlannedCommand>,
    /// Whether to archive the message even though it concerns no patient.
    pub(super) is_archived: bool,
    /// Whether there is one step per patient, in message order.
    pub(super) is_by_person: bool,
    /// Pairs of records that the message identifies as the same person, for manual review.
    pub(super) suspects: Vec<(EntityId, EntityId)>,
    /// The rows and preconditions that reserve the identifiers of new records, so that concurrent
    /// messages cannot create the same patient twice.
    pub(super) claims: BTreeMap<EntityId, Vec<CreateClaim>>,
    /// Warnings for message content that is not converted to a resource.
    pub(super) left: Vec<Hl7Error>,
}

/// Builds the plan for one message.
pub(super) struct Planner<'a> {
    pub(super) resolver: PatientResolver<'a>,
    pub(super) header: &'a Header,
    pub(super) message: &'a schema_hl7::Message,
    pub(super) digest: MessageDigest,
    pub(super) plan: MessagePlan,
    /// Whether the identity check for a single patient's results may be deferred to the actor.
    pub(super) may_defer_identity: bool,
}

impl Planner<'_> {
    /// Builds the plan for the content of a message.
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
                    Box::pin(self.merge(merge, event_at, provenance)).await?;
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
                // A conflict for one patient must prevent the entire message from being stored, so
                // the identity check can be deferred to the actor only if there is a single
                // patient.
                self.may_defer_identity &= people.len() == 1;
                for results in people {
                    self.results(results).await?;
                }
            }
        }
        Ok(self.plan)
    }

    /// Resolves a patient's record (ID-1). Other records that match the identifiers are listed for
    /// review.
    async fn find(
        &mut self,
        person: &PatientIdentity,
        intent: Intent,
    ) -> Result<ResolvedPatient, MessageFailure> {
        if self.may_defer_identity
            && intent == Intent::Reference
            && let Some(found) = self.resolver.sole_matching_record(&person.numbers).await?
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

    /// Returns the operation name for the audit log, for example `adt-a01`.
    fn operation(&self) -> String {
        format!("{}-{}", self.header.message_type, self.header.trigger).to_ascii_lowercase()
    }

    /// Returns the demographics patch for the resolved record, without data that belongs to other
    /// records.
    fn patch(&self, mut patch: DemographicsPatch, found: &ResolvedPatient) -> DemographicsPatch {
        if found.describes_merged_record {
            return DemographicsPatch::default();
        }
        patch.identifiers.retain(|one| !found.foreign_numbers.contains(one));
        let authorities = &self.resolver.knowledge.authorities;
        for identifier in &mut patch.identifiers {
            identifier.system =
                authorities.stored_system(&identifier.system, self.resolver.facility);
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
            registers: trigger_registers_patient(&self.header.trigger) && !reports_only,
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

    /// Plans a merge. Both records are registered first, so that a previously unknown record can be
    /// looked up after the merge, which is the last step. An identifier change alone does not
    /// create a second record.
    async fn merge(
        &mut self,
        merge: RecordMerge,
        at: Timestamp,
        provenance: Provenance,
    ) -> Result<(), MessageFailure> {
        let RecordMerge { survivor, retired, is_renumbering } = merge;
        self.may_defer_identity = false;
        check_identifiers(&survivor.patch.identifiers, "PID", 3)?;
        check_identifiers(&retired.patch.identifiers, "MRG", 1)?;
        let (kept, gone) = (
            self.find(&survivor, Intent::Update).await?,
            self.find(&retired, Intent::Reference).await?,
        );
        merge_check::check(&self.resolver, &kept, &gone, &retired, is_renumbering).await?;
        let stated_at = survivor.stated_at;
        let patch = self.patch(survivor.patch, &kept);
        if is_renumbering && !kept.is_known && gone.is_known {
            let step = self.adt_step(&gone.patient, patch, stated_at);
            self.plan.steps.push(step);
            return Ok(());
        }
        // The name in MRG-7 only confirms which record is meant, so it is not stored.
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

    /// Plans the results of one patient.
    async fn results(&mut self, mut results: Results) -> Result<(), MessageFailure> {
        check_identifiers(&results.patient.patch.identifiers, "PID", 3)?;
        let found = self.find(&results.patient, Intent::Reference).await?;
        if !results.collections.is_empty() {
            let assigned =
                assign_ids(self.resolver.gateway, self.message, &found.patient, &mut results);
            self.plan.left.extend(Box::pin(assigned).await?);
        }
        let names =
            ReportedResultIds { confirmed: &results.confirmed, other_names: &results.other_names };
        let observations =
            self.fill_confirmed_results(&found.patient, results.observations, &names).await?;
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
        let named = PatientSegments { pids: results.pids, stay: results.encounter };
        let step = PlannedCommand::new(found.patient, command);
        self.plan.steps.push(PlannedCommand { named, ..step });
        Ok(())
    }

    /// Fills in the stored values of results that were confirmed without being resent. A
    /// confirmation of a result that was never reported is dropped.
    async fn fill_confirmed_results(
        &self,
        patient: &EntityId,
        observations: Vec<Observation>,
        results: &ReportedResultIds<'_>,
    ) -> Result<Vec<Observation>, SubmitError> {
        let mut filled = Vec::with_capacity(observations.len());
        for observation in observations {
            if !results.confirmed.contains(&observation.id) {
                filled.push(observation);
                continue;
            }
            let others = results.other_names.get(&observation.id).into_iter().flatten();
            for name in std::iter::once(&observation.id).chain(others) {
                if let Some(known) = Box::pin(self.load_reported_result(patient, name)).await? {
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

    /// Loads a result that was previously reported for the same patient.
    async fn load_reported_result(
        &self,
        patient: &EntityId,
        id: &ObservationId,
    ) -> Result<Option<Observation>, SubmitError> {
        let (snapshot, tenant) = (self.resolver.snapshot, &self.resolver.gateway.tenant);
        let owner = query::resource_owner(snapshot, tenant, "Observation", id.as_str()).await?;
        let Some(owner) = owner else { return Ok(None) };
        if !node_gateway::merged::records(snapshot, patient).await?.contains(&owner) {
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

/// Returns the patient description in a PID or MRG segment.
pub(super) fn description(person: &PatientIdentity, intent: Intent) -> Description<'_> {
    let PatientIdentity { numbers, patch, stated_at, .. } = person;
    Description { identifiers: numbers, patch, intent, stated_at: *stated_at }
}

/// The ids of one patient's results that the message confirms without resending them, and the
/// alternative ids under which earlier messages may have reported each result.
struct ReportedResultIds<'a> {
    confirmed: &'a [ObservationId],
    other_names: &'a BTreeMap<ObservationId, Vec<ObservationId>>,
}

impl PlannedCommand {
    /// Returns the observations that the command records.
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
            named: PatientSegments::default(),
        }
    }
}

/// Returns whether a trigger event registers the patient. Cancellations do not, because they may
/// refer to a patient whose registration was lost.
fn trigger_registers_patient(trigger: &str) -> bool {
    !matches!(trigger, "A11" | "A12" | "A13" | "A27" | "A38" | "A52" | "A53")
}

/// Checks the length of identifiers, which become index keys.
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
