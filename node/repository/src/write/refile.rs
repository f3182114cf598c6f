//! Writes for stored resources that a correction of misfiled data moves to another patient record
//! or restores. They were validated when they were received, and they trigger no merges, bookings
//! or device associations.

use actors_patient::command::WriteMode;
use actors_patient::resource_write::ResourceWrite;
use actors_runtime::{Precondition, SubmitError};
use actors_store::Mutation;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::resource_index;
use schema_fhir::{Resource, extract};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, MessageDigest};
use serde_json::{Map, Value};

use super::plan::{self, WriteRequest};
use crate::exchange::Exchange;
use crate::search_index;

/// Builds the write of a resource. Demographics and encounters are omitted because the correction
/// updates them itself.
///
/// # Errors
/// Fails if the body is not a valid resource.
pub fn write(
    exchange: &Exchange,
    owner: &EntityId,
    body: Value,
    digest: MessageDigest,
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

/// Returns the search index changes for storing a new version after `former` in a record.
pub fn search_rows(owner: &EntityId, body: &Value, former: Option<&Value>) -> Vec<Mutation> {
    let mut rows = search_index::changed_rows(owner, body, former.map(|former| (owner, former)));
    rows.extend(crate::linked::index_rows(owner, body, ""));
    rows
}

/// Returns the search index changes for removing a resource from a record.
pub fn cleared_rows(owner: &EntityId, body: &Value) -> Vec<Mutation> {
    search_index::cleared_rows(owner, body)
}

/// Returns the rows and preconditions that make `owner` the owner of a resource, or `None` if a
/// record outside `records` owns it. `is_stored` is false for an observation that exists only in
/// the journal. Such an observation needs no rows unless it was ever written through FHIR.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn claim(
    gateway: &Gateway,
    owner: &EntityId,
    records: &[EntityId],
    ResourceKey { resource_type, id }: &ResourceKey,
    is_stored: bool,
) -> Result<Option<(Vec<Mutation>, Vec<Precondition>)>, SubmitError> {
    let (snapshot, tenant) = (gateway.runtime.snapshot().await?, &gateway.tenant);
    let current = resource_index::owner(&*snapshot, tenant, resource_type, id).await?;
    let current = current.filter(|current| current.by_fhir).map(|current| current.entity);
    match &current {
        Some(current) if !records.contains(current) => return Ok(None),
        Some(current) if current == owner => return Ok(Some(Default::default())),
        None if !is_stored => return Ok(Some(Default::default())),
        Some(_) | None => {}
    }
    let (row, precondition) =
        resource_index::owner_row(owner, resource_type, id, current.is_none());
    let (mut rows, mut preconditions) = (vec![row], vec![precondition]);
    if current.is_some() {
        let next_move = resource_index::next_move(&*snapshot, tenant, resource_type, id).await?;
        rows.push(Mutation::set(next_move.clone(), Vec::new()));
        preconditions.push(Precondition::Absent(next_move));
    }
    Ok(Some((rows, preconditions)))
}

/// The system of the `meta.tag` on a resource that a correction moved to its current patient. The
/// tag remains until a sender confirms the resource for that patient.
pub const REFILED: &str = "urn:medulla:refiled";

/// Removes the `REFILED` tag from a moved resource, because a sender has now sent it for its new
/// patient. The removal changes the content, so even an identical resend creates a new version.
/// Reverting the correction does not discard that version.
pub fn confirm(resource: &mut Map<String, Value>) {
    let Some(Value::Object(meta)) = resource.get_mut("meta") else { return };
    let Some(Value::Array(tags)) = meta.get_mut("tag") else { return };
    tags.retain(|tag| tag["system"] != REFILED);
    if tags.is_empty() {
        meta.shift_remove("tag");
    }
}
