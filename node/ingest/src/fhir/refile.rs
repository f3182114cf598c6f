//! Writes of stored resources that a correction files in another record, or restores. They were
//! validated when they arrived, and they trigger no merges, bookings or device associations.

use actors_patient::command::{ResourceWrite, WriteMode};
use actors_runtime::{Precondition, SubmitError};
use actors_store::Mutation;
use schema_fhir::{Resource, extract};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, MessageDigest};
use serde_json::Value;

use super::exchange::Exchange;
use super::plan::{self, WriteRequest};
use super::{found, index};
use crate::error::ApiError;
use crate::gateway::Gateway;

/// The write of a resource. The correction itself changes demographics and encounters.
///
/// # Errors
/// The body is not a resource.
pub(crate) fn write(
    exchange: &Exchange,
    owner: &EntityId,
    (body, digest): (Value, MessageDigest),
) -> Result<ResourceWrite, ApiError> {
    let resource = Resource::from_value(body)?;
    let request = WriteRequest {
        index: 0,
        mode: WriteMode::Update,
        if_match: None,
        resource: &resource,
        digest,
        prefix: "",
        claim: None,
    };
    let mut facts = extract(&resource, &exchange.extract_context());
    let mut write = plan::write(exchange, &request, &mut facts, owner);
    (write.demographics, write.encounter) = (None, None);
    write.device_links.clear();
    Ok(write)
}

/// The changes to the search index when a record stores a version after `former`.
pub(crate) fn search_rows(owner: &EntityId, body: &Value, former: Option<&Value>) -> Vec<Mutation> {
    let mut rows = found::changed_rows(owner, body, former.map(|former| (owner, former)));
    rows.extend(super::linked::index_rows(owner, body, ""));
    rows
}

/// The changes to the search index when a resource leaves a record.
pub(crate) fn cleared_rows(owner: &EntityId, body: &Value) -> Vec<Mutation> {
    found::cleared_rows(owner, body)
}

/// The rows and preconditions that make `owner` the owner of a resource. `None` if a record other
/// than `records` owns it. An observation that exists only in the journal (`!is_stored`) needs
/// rows only if it has ever been written through FHIR.
///
/// # Errors
/// The store cannot be read.
pub(crate) async fn claim(
    gateway: &Gateway,
    (owner, records): (&EntityId, &[EntityId]),
    ResourceKey { resource_type, id }: &ResourceKey,
    is_stored: bool,
) -> Result<Option<(Vec<Mutation>, Vec<Precondition>)>, SubmitError> {
    let (snapshot, tenant) = (gateway.runtime.snapshot().await?, &gateway.tenant);
    let current = index::owner(&*snapshot, tenant, resource_type, id).await?;
    let current = current.filter(|current| current.by_fhir).map(|current| current.entity);
    match &current {
        Some(current) if !records.contains(current) => return Ok(None),
        Some(current) if current == owner => return Ok(Some(Default::default())),
        None if !is_stored => return Ok(Some(Default::default())),
        Some(_) | None => {}
    }
    let (row, precondition) = index::own(owner, resource_type, id, current.is_none());
    let (mut rows, mut preconditions) = (vec![row], vec![precondition]);
    if current.is_some() {
        let next_move = index::next_move(&*snapshot, tenant, resource_type, id).await?;
        rows.push(Mutation::set(next_move.clone(), Vec::new()));
        preconditions.push(Precondition::Absent(next_move));
    }
    Ok(Some((rows, preconditions)))
}
