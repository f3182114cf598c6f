//! Who keeps a FHIR resource, as a row that is written in the resource's commit. By what is in it a
//! resource is found by the rows of `found`.

use actors_runtime::{Precondition, SubmitError, query};
use actors_store::{KeyRange, Mutation, RangeQuery, Snapshot, keys, tuple::TupleReader};
use bytes::Bytes;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_wire::journal::StoredResource;
use serde_json::Value;

use crate::error::ApiError;
use crate::merged;

/// Bytes of an identifier with its system that stand in a key.
const IDENTIFIER_BYTES_MAX: usize = 1_024;

/// Who keeps a resource.
#[derive(Debug, Clone)]
pub(crate) struct ResourceOwner {
    pub(crate) entity: EntityId,
    /// Whether the resource came by FHIR; otherwise it is a fact of another interface.
    pub(crate) by_fhir: bool,
}

fn owner_key(tenant: &TenantId, resource_type: &str, id: &str) -> Bytes {
    keys::index("fhir-owner", tenant.as_str()).text(resource_type).text(id).finish()
}

fn damaged() -> SubmitError {
    SubmitError::Damaged { place: "fhir index row".to_owned() }
}

/// Who keeps a resource, deleted ones included.
pub(crate) async fn owner(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Option<ResourceOwner>, SubmitError> {
    let Some(value) = snapshot.get(&owner_key(tenant, resource_type, id)).await? else {
        let entity = query::resource_owner(snapshot, tenant, resource_type, id).await?;
        return Ok(entity.map(|entity| ResourceOwner { entity, by_fhir: false }));
    };
    let (number, key) = value.split_first().ok_or_else(damaged)?;
    let kind = EntityKind::from_number(*number).ok_or_else(damaged)?;
    let key = std::str::from_utf8(key).map_err(|_| damaged())?;
    let entity = EntityId::new(tenant.clone(), kind, key);
    Ok(Some(ResourceOwner { entity, by_fhir: true }))
}

/// The records that have a result with an id, if they are not all one patient's; otherwise empty.
/// Earlier releases gave the HL7 v2 results of patients with the same filler number the same id.
pub(crate) async fn sharing(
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

/// Rejects the use of an id that does not identify one patient's result.
///
/// # Errors
/// `MED-PAT-010`, or why the store cannot be read.
pub(crate) async fn check_unshared(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    key: (&str, &str),
) -> Result<(), ApiError> {
    if sharing(snapshot, tenant, key).await?.is_empty() {
        return Ok(());
    }
    let reason = "results of several patients have this id; search with the parameter `patient`";
    Err(ApiError::new(ErrorCode::ItemConflict, reason).with_status(409))
}

/// The newest version of a resource with its owner.
pub(crate) async fn newest(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    resource_type: &str,
    id: &str,
) -> Result<Option<(ResourceOwner, StoredResource)>, SubmitError> {
    let Some(owner) = owner(snapshot, tenant, resource_type, id).await? else { return Ok(None) };
    let stored = query::resource(snapshot, &owner.entity, resource_type, id, None).await?;
    Ok(stored.map(|stored| (owner, stored)))
}

/// The row that says who keeps a resource, and what must hold for it: that nobody else began to
/// keep one of this name meanwhile.
pub(crate) fn own(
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

/// The row that the next change of a resource's owner will write. Whoever writes at the owner of a
/// snapshot demands that it is not there yet, or a resource would stand with two.
pub(crate) async fn next_move(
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
            TupleReader::new(&key[prefix.len()..]).unsigned().map_err(|_| damaged())? + 1
        }
        None => 0,
    };
    Ok(moves().unsigned(number).finish())
}

/// System and value of every identifier of a resource.
pub(crate) fn identifiers(resource: &Value) -> Vec<(&str, &str)> {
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

/// Whether an identifier may stand in the key of an index row.
pub(crate) fn fits_key(system: &str, value: &str) -> bool {
    system.len() + value.len() <= IDENTIFIER_BYTES_MAX
}
