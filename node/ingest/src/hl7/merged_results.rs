//! Results follow a merge: a correction or repeat goes to the record that holds the result, under
//! whichever of the merged numbers it is sent. An unmerge then separates the results again.

use actors_patient::command::{Command, ObservationReport};
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use schema_types::clinical::{Observation, ObservationStatus};
use schema_types::ids::{EncounterId, EntityId, MessageDigest, ObservationId};
use schema_wire::journal::StoredBody;

use super::plan::{MessagePlan, PlannedCommand};
use crate::corrections::CorrectedItems;
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::Gateway;
use crate::merged;

/// Results whose ids are looked up concurrently.
pub(super) const LOOKUPS_AT_ONCE_MAX: usize = 32;

/// A stored result.
pub(super) struct StoredResult {
    record: EntityId,
    id: ObservationId,
    encounter: Option<EncounterId>,
}

/// For each step and each of its observations, the stored result that it is about.
pub(super) type StoredResults = Vec<Vec<Option<StoredResult>>>;

/// The id of a result whose filler number was used for another patient first.
pub(super) fn patient_specific_id(id: &ObservationId, patient: &EntityId) -> ObservationId {
    let digest = MessageDigest::of(format!("{id}\n{}", patient.key()).as_bytes()).to_hex();
    ObservationId::new(format!("hl7-{}", &digest[..32]))
}

/// Whether a result is looked up: it has an order number, and is not a plain vital sign.
fn is_followed(report: &ObservationReport, observation: &Observation) -> bool {
    let corrects =
        matches!(observation.status, ObservationStatus::Corrected | ObservationStatus::Withdrawn);
    (corrects || observation.category != "vital-signs")
        && report.other_names.contains_key(&observation.id)
}

fn has_followed(report: &ObservationReport) -> bool {
    report.observations.iter().any(|one| is_followed(report, one))
}

/// Whether [`locate`] has anything to look up.
pub(super) fn applies(plan: &MessagePlan) -> bool {
    plan.steps.iter().any(
        |step| matches!(&step.command, Command::RecordObservations(report) if has_followed(report)),
    )
}

/// Finds merged and moved results, and gives them the ids under which they are stored.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(super) async fn locate(
    gateway: &Gateway,
    plan: &mut MessagePlan,
) -> Result<StoredResults, SubmitError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let mut all = StoredResults::new();
    all.resize_with(plan.steps.len(), Vec::new);
    for (step, found) in plan.steps.iter_mut().zip(&mut all) {
        let Command::RecordObservations(report) = &mut step.command else { continue };
        let (records, corrected) =
            merged::records_and_corrections(&snapshot, &step.patient).await?;
        if records.len() == 1 && corrected.origins().is_empty() {
            continue;
        }
        for chunk in report.observations.chunks(LOOKUPS_AT_ONCE_MAX) {
            let mut lookups = Vec::with_capacity(chunk.len());
            for one in chunk {
                lookups.push(find((gateway, &snapshot), (&records, &corrected), report, one));
            }
            found.extend(futures::future::try_join_all(lookups).await?);
        }
        for (observation, stored) in report.observations.iter_mut().zip(found.iter()) {
            if let Some(stored) = stored {
                observation.id = stored.id.clone();
            }
        }
    }
    Ok(all)
}

/// The result in the first of the records that has it under any of its ids.
async fn find(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    (records, corrected): (&[EntityId], &CorrectedItems),
    report: &ObservationReport,
    observation: &Observation,
) -> Result<Option<StoredResult>, SubmitError> {
    if !is_followed(report, observation) {
        return Ok(None);
    }
    let mut ids = vec![observation.id.clone()];
    ids.extend(report.other_names.get(&observation.id).into_iter().flatten().cloned());
    // A moved result keeps the id that it had with the wrong patient.
    let in_origins = |id| corrected.origins().iter().map(move |one| patient_specific_id(id, one));
    let is_corrected =
        |id: &ObservationId| corrected.latest(("Observation", id.as_str())).is_some();
    let moved: Vec<ObservationId> = ids.iter().flat_map(in_origins).filter(is_corrected).collect();
    ids.extend(moved);
    ids.extend(records.iter().map(|record| patient_specific_id(&observation.id, record)));
    let mut held = Vec::new();
    for id in ids {
        let owners =
            query::resource_owners(snapshot, &gateway.tenant, "Observation", id.as_str()).await?;
        held.extend(records.iter().position(|record| owners.contains(record)).map(|at| (at, id)));
    }
    let Some((at, id)) = held.into_iter().min_by_key(|(at, _)| *at) else { return Ok(None) };
    let record = records[at].clone();
    let stored = query::resource(snapshot, &record, "Observation", id.as_str(), None).await?;
    let encounter = stored.and_then(|stored| match stored.body {
        StoredBody::Observation(observation) => observation.encounter,
        StoredBody::Json(_) | StoredBody::Deleted => None,
    });
    Ok(Some(StoredResult { record, id, encounter }))
}

/// Moves the results that another record holds into steps for that record. These come last, so
/// that the identity check of the addressed record precedes them (ID-1).
pub(super) fn route(plan: &mut MessagePlan, all: StoredResults) {
    let mut routed: Vec<(EntityId, ObservationReport)> = Vec::new();
    for (step, found) in plan.steps.iter_mut().zip(all).filter(|(_, found)| !found.is_empty()) {
        let Command::RecordObservations(report) = &mut step.command else { continue };
        for (observation, stored) in std::mem::take(&mut report.observations).into_iter().zip(found)
        {
            let Some(stored) = stored.filter(|stored| stored.record != step.patient) else {
                report.observations.push(observation);
                continue;
            };
            let observation = Observation { encounter: stored.encounter, ..observation };
            if let Some((_, theirs)) = routed.iter_mut().find(|(one, _)| *one == stored.record) {
                theirs.observations.push(observation);
                continue;
            }
            let theirs = ObservationReport {
                operation: report.operation.clone(),
                patch: None,
                observations: vec![observation],
                provisional: false,
                labels: report.labels.clone(),
                visit: None,
                other_names: Default::default(),
            };
            routed.push((stored.record, theirs));
        }
    }
    for (record, report) in routed {
        plan.steps.push(PlannedCommand::new(record, Command::RecordObservations(Box::new(report))));
    }
}
