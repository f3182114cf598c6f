//! Access control for search results. Before a match is returned, its owner authorises and audits
//! the access (AUD-1), once per search.

use std::sync::Arc;

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use actors_runtime::{SubmitError, load, query};
use futures::StreamExt;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use schema_types::clinical::ResourceMeta;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind};
use schema_wire::journal::StoredResource;

use super::{FoundMatch, Searcher};
use crate::read::guard;

/// Maximum number of owners whose access checks run concurrently.
const OWNERS_AT_ONCE: usize = 32;

/// Performs an audited read of the metadata of a patient's non-deleted resources of a type. Returns
/// `None` for an unknown patient, which makes the search result empty.
///
/// # Errors
///
/// Fails if access is denied or the patient entity cannot process the read.
pub async fn list_patient_resources(
    searcher: &Searcher<'_>,
    patient: &EntityId,
    resource_type: &str,
) -> Result<Option<Vec<ResourceMeta>>, ApiError> {
    use actors_patient::command::{Command, Read, Reply};
    let read = Read::Resources { types: vec![resource_type.to_owned()] };
    let (gateway, caller) = (searcher.gateway, searcher.caller);
    searcher.asked(patient, resource_type);
    match gateway.ask::<Patient>(caller, patient.clone(), Command::Read(read)).await {
        Ok(Reply::Resources(metas)) => Ok(Some(metas)),
        Ok(_) => Err(SubmitError::OutcomeUnknown.into()),
        Err(SubmitError::Rejected(rejection)) if rejection.code == ErrorCode::PatientUnknown => {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns whether the caller may read an owner's resources of a type. The owner audits the access.
async fn owner_allows_read(
    searcher: &Searcher<'_>,
    owner: &EntityId,
    resource_type: &str,
) -> Result<bool, ApiError> {
    if searcher.was_audited(owner, resource_type) {
        return Ok(true);
    }
    let (gateway, caller) = (searcher.gateway, searcher.caller);
    let types = vec![resource_type.to_owned()];
    let result = match owner.kind() {
        EntityKind::Patient => list_patient_resources(searcher, owner, resource_type)
            .await
            .map(|known| known.is_some()),
        EntityKind::Device => {
            use actors_device::command::{Command, Read};
            searcher.asked(owner, resource_type);
            let read = Command::Read(Read::Resources { types });
            let answer = gateway.ask::<Device>(caller, owner.clone(), read).await;
            answer.map(|_| true).map_err(ApiError::from)
        }
        EntityKind::Facility => {
            use actors_facility::command::{Command, Read};
            searcher.asked(owner, resource_type);
            let read = Command::Read(Read::Resources { types });
            let answer = gateway.ask::<Facility>(caller, owner.clone(), read).await;
            answer.map(|_| true).map_err(ApiError::from)
        }
    };
    match result {
        // Silently omit resources that the caller may not read.
        Err(error) if error.code == ErrorCode::AccessDenied => Ok(false),
        result => result,
    }
}

/// Audits access to the matches and returns those that the caller may read, preserving their order.
///
/// # Errors
///
/// Fails if an access check cannot be completed or audited.
pub async fn authorise_matches(
    searcher: &Searcher<'_>,
    found: Vec<Arc<FoundMatch>>,
) -> Result<Vec<Arc<FoundMatch>>, ApiError> {
    let name = |one: &Arc<FoundMatch>| (one.owner.clone(), one.indexed.resource_type.clone());
    let mut owners: Vec<(EntityId, String)> = found.iter().map(name).collect();
    owners.sort();
    owners.dedup();
    let asks = owners.into_iter().map(|(owner, resource_type)| async move {
        let is_shown = owner_allows_read(searcher, &owner, &resource_type).await?;
        Ok::<_, ApiError>(is_shown.then_some((owner, resource_type)))
    });
    let mut asks = futures::stream::iter(asks).buffer_unordered(OWNERS_AT_ONCE);
    let mut open = std::collections::BTreeSet::new();
    while let Some(answer) = asks.next().await {
        open.extend(answer?);
    }
    let mut visible = Vec::with_capacity(found.len());
    for one in found {
        if open.contains(&name(&one))
            && guard::audit_match(searcher.gateway, searcher.caller, &one).await?
        {
            visible.push(one);
        }
    }
    Ok(visible)
}

/// Returns the records that were merged into a patient's record.
///
/// # Errors
///
/// Fails if a patient record cannot be loaded.
pub async fn retired_into(
    gateway: &Gateway,
    patient: &EntityId,
) -> Result<Vec<EntityId>, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let loaded = load::load::<Patient>(&*snapshot, patient).await?;
    Ok(loaded.state.links.into_keys().collect())
}

/// Returns an owner's stored resources of a type that the caller may read. Reads the store, because
/// observations that were not received as FHIR are not in the entity's state.
pub(crate) async fn all_rows(
    searcher: &Searcher<'_>,
    owner: &EntityId,
    resource_type: &str,
) -> Result<Vec<StoredResource>, ApiError> {
    let withheld = searcher.gateway.withheld(searcher.caller, owner).await?;
    let snapshot = searcher.gateway.runtime.snapshot().await?;
    let rows = query::resources_of_entity(&*snapshot, owner, resource_type).await?;
    let is_shown =
        |stored: &StoredResource| !stored.meta.deleted && !withheld.hides(&stored.meta.key);
    let mut visible = Vec::new();
    for stored in rows {
        if is_shown(&stored) {
            let (gateway, caller) = (searcher.gateway, searcher.caller);
            visible.extend(guard::disclose_stored(gateway, caller, owner, stored).await?);
        }
    }
    Ok(visible)
}
