//! Reads the current version of a resource for a caller that does its own access check.

use actors_patient::Patient;
use actors_runtime::{load, query};
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity;
use schema_types::ids::EntityId;
use schema_types::patient::Registration;
use serde_json::Value;

use crate::read::patient_overlay::with_current_demographics;
use crate::read::{FoundResource, last_recorded_at, person};
use crate::stored;

/// Returns the current version of a resource, or `None` if it was deleted or never existed. Does
/// not check or audit access: it is for services that keep copies and audit access to them
/// themselves.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn current(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    (resource_type, id): (&str, &str),
) -> Result<Option<Value>, ApiError> {
    let is_person = resource_type == "Patient" && id == owner.key();
    let found = query::resource(snapshot, owner, resource_type, id, None).await?;
    if let Some(found) = found {
        let Some(resource) = stored::to_client_json(&found, owner)? else { return Ok(None) };
        if !is_person {
            return Ok(Some(resource));
        }
        let (version, updated_at) = (found.meta.version, found.meta.updated_at);
        let written = FoundResource { resource, version, updated_at };
        return Ok(Some(
            with_current_demographics(gateway, snapshot, owner, written).await?.resource,
        ));
    }
    if !is_person {
        return Ok(None);
    }
    let loaded = load::load::<Patient>(snapshot, owner).await?;
    if loaded.state.registration == Registration::Unknown {
        return Ok(None);
    }
    let known = identity::knowledge(gateway).await?;
    let recorded_at = last_recorded_at(snapshot, owner).await?;
    Ok(Some(
        person(owner.key(), &loaded.state, loaded.sequence, recorded_at, &known.authorities)
            .resource,
    ))
}
