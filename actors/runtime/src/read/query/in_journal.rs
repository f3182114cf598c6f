//! Resource versions that are stored only in the journal, to avoid duplication. A patient
//! observation that was not received as FHIR is represented by the event that recorded it, and its
//! version is that event's journal sequence. The observation's index row contains the sequence of
//! the journal row with its latest version.

use std::collections::BTreeMap;

use actors_core::resource::observation_meta;
use actors_store::{KeyRange, RangeQuery, Snapshot, keys};
use schema_types::ids::{EntityId, EntityKind};
use schema_types::time::Timestamp;
use schema_wire::journal::{StoredBody, StoredResource};

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::index::resource_index_key;
use crate::rows::load::unframe;
use crate::rows::{blob, entity_ref};

const OBSERVATION: &str = "Observation";

/// Returns whether the entity's journal may contain versions of resources of this type.
pub(super) fn may_have(owner: &EntityId, resource_type: &str) -> bool {
    owner.kind() == EntityKind::Patient && resource_type == OBSERVATION
}

/// Returns one version of an observation, or the latest version if `version` is `None`.
pub(super) async fn find(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    id: &str,
    version: Option<u64>,
) -> Result<Option<StoredResource>, SubmitError> {
    let reference = entity_ref(owner);
    let row = match version {
        Some(version) => {
            let range = KeyRange {
                begin: keys::journal(reference, 0),
                end: KeyRange::single(&keys::journal(reference, version)).end,
            };
            let page = snapshot.range(RangeQuery::backward(range, 1)).await?;
            page.items.into_iter().next().map(|(_, value)| value)
        }
        None => {
            let index = snapshot.get(&resource_index_key(owner, OBSERVATION, id)).await?;
            let sequence = index.and_then(|value| <[u8; 8]>::try_from(&value[..]).ok());
            match sequence.map(u64::from_be_bytes) {
                Some(sequence) => snapshot.get(&keys::journal(reference, sequence)).await?,
                None => None,
            }
        }
    };
    let Some(row) = row else { return Ok(None) };
    let recorded = versions_in_row(snapshot, &row).await?;
    let is_it = |found: &StoredResource| {
        found.meta.key.id == id && version.is_none_or(|version| found.meta.version == version)
    };
    Ok(recorded.into_iter().rfind(is_it))
}

/// Returns all versions of an observation in the journal, in order.
pub(super) async fn versions(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    id: &str,
) -> Result<Vec<StoredResource>, SubmitError> {
    // Without an index row, no event has ever recorded this observation.
    if snapshot.get(&resource_index_key(owner, OBSERVATION, id)).await?.is_none() {
        return Ok(Vec::new());
    }
    let mut versions = Vec::new();
    let mut query =
        Some(RangeQuery::forward(keys::journal_from(entity_ref(owner), 0), PAGE_ITEMS_MAX));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        for (_, row) in &page.items {
            let recorded = versions_in_row(snapshot, row).await?;
            versions.extend(recorded.into_iter().filter(|found| found.meta.key.id == id));
        }
        query = current.after(&page);
    }
    Ok(versions)
}

/// Returns the version of an observation in the journal row that starts at `sequence`.
pub(super) async fn at(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    id: &str,
    sequence: u64,
) -> Result<Option<StoredResource>, SubmitError> {
    let row = snapshot.get(&keys::journal(entity_ref(owner), sequence)).await?;
    let Some(row) = row else { return Ok(None) };
    let recorded = versions_in_row(snapshot, &row).await?;
    Ok(recorded.into_iter().rfind(|found| found.meta.key.id == id))
}

/// Merges the latest version of each observation in the journal with the stored resources, in id
/// order.
pub(super) async fn join(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    stored: Vec<StoredResource>,
) -> Result<Vec<StoredResource>, SubmitError> {
    let held = stored.into_iter().map(|found| (found.meta.key.id.clone(), found)).collect();
    let newest = merge_journal_versions(snapshot, owner, held, Timestamp::MAX).await?;
    Ok(newest.into_values().collect())
}

/// Returns the latest version of each observation in the journal as of a time, keyed by id.
pub(super) async fn newest(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    at: Timestamp,
) -> Result<BTreeMap<String, StoredResource>, SubmitError> {
    merge_journal_versions(snapshot, owner, BTreeMap::new(), at).await
}

async fn merge_journal_versions(
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    mut newest: BTreeMap<String, StoredResource>,
    at: Timestamp,
) -> Result<BTreeMap<String, StoredResource>, SubmitError> {
    let range = keys::journal_from(entity_ref(owner), 0);
    let mut query = Some(RangeQuery::forward(range, PAGE_ITEMS_MAX));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        for (_, row) in &page.items {
            for found in versions_in_row(snapshot, row).await? {
                let held = newest.get(&found.meta.key.id);
                let is_newer = held.is_none_or(|held| held.meta.version < found.meta.version);
                if is_newer && found.meta.updated_at <= at {
                    newest.insert(found.meta.key.id.clone(), found);
                }
            }
        }
        query = current.after(&page);
    }
    Ok(newest)
}

/// Returns the resource versions represented by the events of one journal row.
async fn versions_in_row(
    snapshot: &dyn Snapshot,
    row: &[u8],
) -> Result<Vec<StoredResource>, SubmitError> {
    let damaged = |error: schema_wire::WireError| SubmitError::Damaged { place: error.to_string() };
    let content = blob::unpack(snapshot, row).await?;
    let record = schema_wire::journal::decode_record(&content).map_err(damaged)?;
    let mut found = Vec::new();
    for (event, version) in unframe(&record.event)?.into_iter().zip(record.sequence..) {
        let recorded = schema_wire::patient::decode_resource_event(event).map_err(damaged)?;
        if let Some((observation, recorded_at)) = recorded {
            let meta = observation_meta(&observation, version, recorded_at);
            let body = StoredBody::Observation(Box::new(observation));
            found.push(StoredResource { meta, body });
        }
    }
    Ok(found)
}
