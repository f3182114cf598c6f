//! A sender repeats a whole panel to correct one of its values. If a correction has removed another
//! value of that panel, only the removed value is left out (PAT-15).

use actors_patient::Patient;
use actors_patient::command::{Command, ObservationReport};
use actors_patient::corrections::removed_by;
use actors_runtime::{SubmitError, load, query};
use actors_store::Snapshot;
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::clinical::Observation;
use schema_types::ids::{EntityId, ObservationId};
use schema_wire::journal::StoredBody;

use super::merged_results::patient_specific_id;
use super::plan::MessagePlan;
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::Gateway;

const OBSERVATION: &str = "Observation";

/// Leaves out the removed results of each patient who still has another result of the message.
/// Without such a result the whole message may be misfiled, and the patient rejects it.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(super) async fn leave_out(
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

/// The ids under which a record may have a result.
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
