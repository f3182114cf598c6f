//! The owner index, which maps a FHIR resource to the entity that stores it. The row is written in
//! the resource's commit. Lookups by content use the search index instead.

use actors_runtime::{Precondition, SubmitError, query};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys, tuple::TupleReader};
use bytes::Bytes;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use crate::error::ApiError;
use crate::merged;

/// Maximum combined length in bytes of an identifier's system and value in a key.
const IDENTIFIER_BYTES_MAX: usize = 1_024;

/// The entity that stores a resource.
#[derive(Debug, Clone)]
pub struct ResourceOwner {
    /// The id of the owning entity.
    pub entity: EntityId,
    /// Whether the resource was received as FHIR. Otherwise it represents data from another
    /// interface.
    pub by_fhir: bool,
}

fn owner_key(tenant: &TenantId, resource_type: &str, id: &str) -> Bytes {
    keys::index("fhir-owner", tenant.as_str()).text(resource_type).text(id).finish()
}

fn corrupt_row_error() -> SubmitError {
    SubmitError::Damaged { place: "fhir index row".to_owned() }
}

/// Returns the owner of a resource, even if the resource is deleted.
///
/// # Errors
///
/// Fails if the index cannot be read or a row is corrupt.
pub async fn owner(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Option<ResourceOwner>, SubmitError> {
    let Some(value) = snapshot.get(&owner_key(tenant, resource_type, id)).await? else {
        let entity = query::resource_owner(snapshot, tenant, resource_type, id).await?;
        return Ok(entity.map(|entity| ResourceOwner { entity, by_fhir: false }));
    };
    let (number, key) = value.split_first().ok_or_else(corrupt_row_error)?;
    let kind = EntityKind::from_number(*number).ok_or_else(corrupt_row_error)?;
    let key = std::str::from_utf8(key).map_err(|_| corrupt_row_error())?;
    let entity = EntityId::new(tenant.clone(), kind, key);
    Ok(Some(ResourceOwner { entity, by_fhir: true }))
}

/// Returns the records that contain a result with this id if they belong to different patients,
/// otherwise an empty list. Earlier releases gave the same id to HL7 v2 results of different
/// patients that had the same filler number.
///
/// # Errors
///
/// Fails if the owner index or the resource cannot be read.
pub async fn records_sharing_id(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    (resource_type, id): (&str, &str),
) -> Result<Vec<EntityId>, SubmitError> {
    let mut current = Vec::new();
    if resource_type != "Observation" || !id.starts_with("hl7-") {
        return Ok(current);
    }
    let owners = query::resource_owners(snapshot, tenant, resource_type, id).await?;
    if owners.len() < 2 {
        return Ok(current);
    }
    for owner in owners {
        let stored = query::resource(snapshot, &owner, resource_type, id, None).await?;
        current.extend(stored.filter(|one| !one.meta.deleted).map(|_| owner));
    }
    let named = owner(snapshot, tenant, resource_type, id).await?;
    let Some(named) = named else { return Ok(Vec::new()) };
    let records = merged::records(snapshot, &named.entity).await?;
    if current.iter().all(|one| records.contains(one)) {
        current.clear();
    }
    Ok(current)
}

/// Rejects an id that is shared by results of different patients.
///
/// # Errors
/// Returns `MED-PAT-010` if the id is shared. Also fails if the store cannot be read.
pub async fn check_unshared(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    key: (&str, &str),
) -> Result<(), ApiError> {
    if records_sharing_id(snapshot, tenant, key).await?.is_empty() {
        return Ok(());
    }
    let reason = "results of several patients have this id; search with the parameter `patient`";
    Err(ApiError::new(ErrorCode::ItemConflict, reason).with_status(409))
}

/// Returns the latest version of a resource and its owner.
///
/// # Errors
///
/// Fails if the owner index or the resource cannot be read.
pub async fn newest(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Option<(ResourceOwner, StoredResource)>, SubmitError> {
    let Some(owner) = owner(snapshot, tenant, resource_type, id).await? else { return Ok(None) };
    let stored = query::resource(snapshot, &owner.entity, resource_type, id, None).await?;
    Ok(stored.map(|stored| (owner, stored)))
}

/// Returns the index row that records a resource's owner, and a commit precondition. The
/// precondition fails if another entity has concurrently created a resource with this id.
pub fn owner_row(
    entity: &EntityId,
    resource_type: &str,
    id: &str,
    is_new: bool,
) -> (Mutation, Precondition) {
    let key = owner_key(entity.tenant(), resource_type, id);
    let mut value = vec![entity.kind().number()];
    value.extend_from_slice(entity.key().as_bytes());
    let precondition =
        if is_new { Precondition::Absent(key.clone()) } else { Precondition::Present(key.clone()) };
    (Mutation::set(key, value), precondition)
}

/// Returns the key of the row that will be written when the resource next moves to another owner. A
/// caller that looked up the owner in a snapshot must make its write conditional on this row being
/// absent. Otherwise a concurrent move could leave the resource with two owners.
///
/// # Errors
///
/// Fails if the index cannot be read or a row is corrupt.
pub async fn next_move(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Bytes, SubmitError> {
    let moves = || keys::index("fhir-moved", tenant.as_str()).text(resource_type).text(id);
    let prefix = moves().finish();
    let newest = RangeQuery::backward(KeyRange::prefix(&prefix), 1).read(snapshot).await?;
    let number = match newest.first() {
        Some((key, _)) => {
            TupleReader::new(&key[prefix.len()..]).unsigned().map_err(|_| corrupt_row_error())? + 1
        }
        None => 0,
    };
    Ok(moves().unsigned(number).finish())
}

/// Returns the system and value of every identifier of a resource.
pub fn identifiers(resource: &Value) -> Vec<(&str, &str)> {
    let Some(found) = resource.get("identifier") else { return Vec::new() };
    let list = found.as_array().map_or(std::slice::from_ref(found), Vec::as_slice);
    list.iter()
        .filter_map(|identifier| {
            let value = identifier.get("value").and_then(Value::as_str)?;
            let system = identifier.get("system").and_then(Value::as_str).unwrap_or_default();
            Some((system, value))
        })
        .collect()
}

/// Returns whether an identifier is short enough for the key of an index row.
pub fn fits_key(system: &str, value: &str) -> bool {
    system.len() + value.len() <= IDENTIFIER_BYTES_MAX
}
