//! Routes results after a patient merge. A correction or duplicate goes to the record that contains
//! the result, whichever of the merged identifiers it is sent with, so that an unmerge can separate
//! the results again.

use actors_patient::command::{Command, ObservationReport};
use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::corrected_items::CorrectedItems;
use node_gateway::merged;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::clinical::{Observation, ObservationStatus};
use schema_types::ids::{EncounterId, EntityId, MessageDigest, ObservationId};
use schema_wire::journal::StoredBody;

use super::plan::{MessagePlan, PlannedCommand};

/// The maximum number of results whose ids are looked up concurrently.
pub(super) const LOOKUPS_AT_ONCE_MAX: usize = 32;

/// A stored result.
pub(super) struct StoredResult {
    record: EntityId,
    id: ObservationId,
    encounter: Option<EncounterId>,
}

/// The matching stored result, if any, indexed by planned command and then by observation.
pub(super) type StoredResults = Vec<Vec<Option<StoredResult>>>;

/// Returns the id for a result whose filler number was first used for another patient.
pub(super) fn patient_specific_id(id: &ObservationId, patient: &EntityId) -> ObservationId {
    let digest = MessageDigest::of(format!("{id}\n{}", patient.key()).as_bytes()).to_hex();
    ObservationId::new(format!("hl7-{}", &digest[..32]))
}

/// Returns whether a result must be looked up: it has an order number, and is not an uncorrected
/// vital sign.
fn needs_lookup(report: &ObservationReport, observation: &Observation) -> bool {
    let corrects =
        matches!(observation.status, ObservationStatus::Corrected | ObservationStatus::Withdrawn);
    (corrects || observation.category != "vital-signs")
        && report.other_names.contains_key(&observation.id)
}

fn report_needs_lookup(report: &ObservationReport) -> bool {
    report.observations.iter().any(|one| needs_lookup(report, one))
}

/// Returns whether [`locate`] has anything to look up.
pub(super) fn applies(plan: &MessagePlan) -> bool {
    plan.steps.iter().any(
        |step|
            matches!(&step.command, Command::RecordObservations(one) if report_needs_lookup(one)),
    )
}

/// Finds merged and moved results, and gives them the ids under which they are stored.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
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
                lookups.push(find(gateway, &snapshot, &records, &corrected, report, one));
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

/// Finds the result in the first record that contains it under any of its ids.
async fn find(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    records: &[EntityId],
    corrected: &CorrectedItems,
    report: &ObservationReport,
    observation: &Observation,
) -> Result<Option<StoredResult>, SubmitError> {
    if !needs_lookup(report, observation) {
        return Ok(None);
    }
    let mut ids = vec![observation.id.clone()];
    ids.extend(report.other_names.get(&observation.id).into_iter().flatten().cloned());
    // A moved result keeps the patient-specific id that it had in the wrong patient's record, so
    // look for those ids too.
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

/// Moves results that are stored in another record into separate commands for that record. These
/// commands come last, so that the identity check on the addressed record runs first (ID-1).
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
