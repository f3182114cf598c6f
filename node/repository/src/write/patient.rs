//! The patient matching steps that are specific to writing a Patient resource (ID-1).

use actors_patient::Patient;
use actors_store::Snapshot;
use node_gateway::error::ApiError;
use node_gateway::identity::{self, DescribedPatient};
use node_gateway::resource_index;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::{DemographicsPatch, Identifier};
use serde_json::Value;

use super::conditional_create::{CreateClaim, number_claims};
use super::plan::WriteRequest;
use crate::exchange::Exchange;

/// Returns the `CreateClaim`s that reserve the record numbers, if the write creates a record. For
/// an update with `If-Match`, adds to `patch` the identifiers that the client removed from the
/// `former` version.
///
/// # Errors
/// Returns `MED-PAT-008` if an imported file would create a patient record, but another input has
/// created a record for that patient in the meantime.
pub(crate) async fn prepare(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    former: Option<&Value>,
    request: &WriteRequest<'_>,
    patch: &mut DemographicsPatch,
) -> Result<Vec<CreateClaim>, ApiError> {
    let gateway = &exchange.gateway;
    let loaded = gateway.runtime.cached_state::<Patient>(snapshot, owner).await?;
    let stored = &loaded.state.demographics.identifiers;
    if stored.is_empty() {
        if exchange.subjects.contains_key(owner) {
            let found = DescribedPatient::of(request.resource.value());
            if found.resolve(gateway, snapshot).await?.is_ok_and(|found| found.is_known) {
                let reason = "another input has created the patient meanwhile";
                return Err(ApiError::new(ErrorCode::PatientMismatch, reason));
            }
        }
        return Ok(number_claims(gateway, snapshot, &patch.identifiers).await?);
    }
    if request.if_match.is_some() {
        let authorities = &identity::knowledge(gateway).await?.authorities;
        let is_listed = |resource: &Value, one: &Identifier| {
            resource_index::identifiers(resource).into_iter().any(|(system, value)| {
                let is_bare = system.is_empty() || one.system.is_empty();
                value == one.value.expose()
                    && (is_bare || authorities.are_same(system, &one.system))
            })
        };
        // Remove only identifiers that the client saw and then omitted. If no Patient resource was
        // stored, the client saw all identifiers of the record.
        let is_removed = |one: &&Identifier| {
            one.is_of_person()
                && former.is_none_or(|former| is_listed(former, one))
                && !is_listed(request.resource.value(), one)
        };
        patch.details.removed_identifiers = stored.iter().filter(is_removed).cloned().collect();
    }
    Ok(Vec::new())
}
