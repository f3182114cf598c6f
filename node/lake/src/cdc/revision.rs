//! Updates and deletions of Observation resources. The patient actor withdraws only the values that
//! it still holds for scoring, so the lake finds the removed values by comparing the old and new
//! versions of the resource.

use std::collections::BTreeSet;

use actors_runtime::{SubmitError, query};
use actors_store::Snapshot;
use schema_budget::json::parse_unchecked;
use schema_types::clinical::ResourceMeta;
use schema_types::ids::EntityId;
use schema_wire::journal::StoredBody;

/// The effect of a resource version on the table `observation`, by observation id.
pub(crate) struct Revision {
    pub(crate) removed: Vec<String>,
    pub(crate) retained: BTreeSet<String>,
    /// The sequence number of the event.
    pub(crate) order: u64,
}

/// Returns the effect of a resource version, or `None` unless it replaces or deletes an
/// Observation.
pub(super) async fn read(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    meta: &ResourceMeta,
    order: u64,
) -> Result<Option<Revision>, SubmitError> {
    if meta.key.resource_type != "Observation" || meta.version <= 1 {
        return Ok(None);
    }
    let id = meta.key.id.as_str();
    let before = observation_ids(snapshot, patient, id, meta.version - 1).await?;
    let retained = observation_ids(snapshot, patient, id, meta.version).await?;
    Ok(Some(Revision { removed: before.difference(&retained).cloned().collect(), retained, order }))
}

/// Returns the ids of the observations that FHIR extraction yields for a resource version.
async fn observation_ids(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    id: &str,
    version: u64,
) -> Result<BTreeSet<String>, SubmitError> {
    let stored = query::resource(snapshot, patient, "Observation", id, Some(version)).await?;
    let body = match stored.map(|stored| stored.body) {
        None | Some(StoredBody::Deleted) => return Ok(BTreeSet::new()),
        Some(StoredBody::Observation(_)) => return Ok(BTreeSet::from([id.to_owned()])),
        Some(StoredBody::Json(body)) => parse_unchecked(body.expose()),
    };
    let body = body.map_err(|_| SubmitError::Damaged { place: "resource body".to_owned() })?;
    let components = body["component"].as_array().map_or(0, Vec::len);
    let mut members = body.as_object().into_iter().flat_map(|members| members.keys());
    let has_value = members.any(|name| name.starts_with("value") || name == "dataAbsentReason");
    let own = (has_value || components == 0).then(|| id.to_owned());
    Ok((0..components).map(|index| format!("{id}.c{index}")).chain(own).collect())
}
