//! The part of the identity decision that is specific to writing a Patient resource (ID-1).

use actors_patient::Patient;
use actors_store::Snapshot;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::{DemographicsPatch, Identifier};
use serde_json::Value;

use super::claim::{CreateClaim, number_claims};
use super::exchange::Exchange;
use super::index;
use super::plan::WriteRequest;
use crate::error::ApiError;
use crate::identity::DescribedPatient;

/// Returns the claims of a write that creates a record. To the patch of a deliberate update it adds
/// the identifiers that the client has removed from the `former` version.
///
/// # Errors
/// `MED-PAT-008` when a file would create a record for a patient who has got one meanwhile.
pub(super) async fn prepare(
    (exchange, snapshot): (&Exchange, &dyn Snapshot),
    (owner, former): (&EntityId, Option<&Value>),
    wanted: &WriteRequest<'_>,
    patch: &mut DemographicsPatch,
) -> Result<Vec<CreateClaim>, ApiError> {
    let gateway = &exchange.gateway;
    let loaded = gateway.runtime.known_state::<Patient>(snapshot, owner).await?;
    let stored = &loaded.state.demographics.identifiers;
    if stored.is_empty() {
        if exchange.subjects.contains_key(owner) {
            let found = DescribedPatient::of(wanted.resource.value());
            if found.resolve(gateway, snapshot).await?.is_ok_and(|found| found.is_known) {
                let reason = "another input has created the patient meanwhile";
                return Err(ApiError::new(ErrorCode::PatientMismatch, reason));
            }
        }
        return Ok(number_claims(gateway, snapshot, &patch.identifiers).await?);
    }
    if wanted.if_match.is_some() {
        let authorities = &gateway.registry.current(gateway).await?.authorities;
        let is_listed = |resource: &Value, one: &Identifier| {
            index::identifiers(resource).into_iter().any(|(system, value)| {
                let is_bare = system.is_empty() || one.system.is_empty();
                value == one.value.expose()
                    && (is_bare || authorities.are_same(system, &one.system))
            })
        };
        // Without a resource the client was shown all identifiers of the record.
        let is_removed = |one: &&Identifier| {
            one.is_of_person()
                && former.is_none_or(|former| is_listed(former, one))
                && !is_listed(wanted.resource.value(), one)
        };
        patch.details.removed_identifiers = stored.iter().filter(is_removed).cloned().collect();
    }
    Ok(Vec::new())
}
