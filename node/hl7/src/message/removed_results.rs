//! Skips results that a user has removed from the record as misfiled. A sender resends an entire
//! panel to amend one value. If another value of that panel was removed, only the removed value is
//! skipped (PAT-15).

use actors_patient::Patient;
use actors_patient::command::{Command, ObservationReport};
use actors_patient::corrections::removed_by;
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::clinical::Observation;
use schema_types::ids::{EntityId, ObservationId};
use schema_wire::journal::StoredBody;

use super::merged_results::patient_specific_id;
use super::plan::MessagePlan;

const OBSERVATION: &str = "Observation";

/// Skips the removed results of each patient whose record still contains another result from the
/// message. If the record contains none, the entire message may be misfiled, so nothing is skipped
/// and the patient actor rejects it.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(super) async fn skip_removed(
    gateway: &Gateway,
    plan: &mut MessagePlan,
) -> Result<(), SubmitError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    for step in &mut plan.steps {
        let Command::RecordObservations(report) = &mut step.command else { continue };
        let patient = &step.patient;
        let corrections = load::load::<Patient>(&snapshot, patient).await?.state.corrections;
        let is_removed = |one: &Observation| {
            let is_listed =
                |id: &ObservationId| removed_by(&corrections, (OBSERVATION, id.as_str())).is_some();
            ids(patient, report, one).iter().any(is_listed)
        };
        let (removed, remaining): (Vec<_>, Vec<_>) =
            report.observations.iter().cloned().partition(is_removed);
        let others = remaining.iter().flat_map(|one| ids(patient, report, one)).collect();
        if removed.is_empty() || !has_any(&snapshot, patient, others).await? {
            continue;
        }
        report.observations = remaining;
        for one in removed {
            report.other_names.remove(&one.id);
            let sequence = super::result_context::sequence(&one);
            let reason = "a correction has removed this result from the record as misfiled";
            plan.left.push(Hl7Error::data_type(MessagePosition::segment("OBX", sequence), reason));
        }
    }
    Ok(())
}

/// Returns the ids under which a result may be stored in a record.
fn ids(patient: &EntityId, report: &ObservationReport, one: &Observation) -> Vec<ObservationId> {
    let mut ids = vec![one.id.clone(), patient_specific_id(&one.id, patient)];
    ids.extend(report.other_names.get(&one.id).into_iter().flatten().cloned());
    ids
}

async fn has_any(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    ids: Vec<ObservationId>,
) -> Result<bool, SubmitError> {
    for id in ids {
        let stored = query::resource(snapshot, patient, OBSERVATION, id.as_str(), None).await?;
        if stored.is_some_and(|stored| !matches!(stored.body, StoredBody::Deleted)) {
            return Ok(true);
        }
    }
    Ok(false)
}
