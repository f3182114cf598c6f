//! Adds the search index rows that earlier releases omitted (LOSS-1, UPG-1). It runs once per
//! store, and resumes where it stopped after a restart.

use actors_store::keys::{self, Family};
use actors_store::tuple::TupleWriter;
use actors_store::{Mutation, RangeQuery};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use super::legacy_writers::IndexKeysFn;
use crate::error::SubmitError;
use crate::read::query;
use crate::rows::index::damaged;
use crate::rows::match_index::{PatientBackfill, fill_missing};
use crate::rows::resource_index::{REINDEXED, reindexed_mark};
use crate::rows::{Host, blob, demographics_index, entity_ref};

/// The name of the row with the hash of the first unprocessed entity. Metadata rows are not
/// encrypted, so the row must not contain an entity key or resource id.
const CURSOR: &str = "reindex-cursor";
/// The name of the row that marks all demographics as indexed.
const PEOPLE_DONE: &str = "people-found-2";
/// The number of resource versions read per page.
const PAGE_VERSIONS: usize = 256;

/// Writes the index keys that `rows` returns for the current version of every stored resource, and
/// the index rows of every patient's demographics. Safe to run concurrently with commands and with
/// itself: surplus rows are harmless.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or a row cannot be decoded.
pub async fn run(node: &dyn Host, rows: IndexKeysFn<'_>) -> Result<(), SubmitError> {
    let store = node.store();
    let snapshot = store.begin().await?;
    if snapshot.get(&keys::meta(REINDEXED)).await?.is_some() {
        return Ok(());
    }
    let mut rest = keys::family_range(Family::Resource);
    let cursor = snapshot.get(&keys::meta(CURSOR)).await?;
    if let Some(hash) = cursor.and_then(|value| <[u8; 8]>::try_from(&value[..]).ok()) {
        let hash = TupleWriter::with_capacity(9).unsigned(u64::from_be_bytes(hash)).finish();
        rest.begin = [rest.begin, hash].concat().into();
    }
    drop(snapshot);
    fill_missing(
        node,
        PatientBackfill { done: keys::meta(PEOPLE_DONE), rows: demographics_index::rows },
    )
    .await?;
    while !node.is_ending() {
        let mut snapshot = store.begin().await?;
        let page = snapshot.range(RangeQuery::forward(rest.clone(), PAGE_VERSIONS)).await?;
        // An encrypted store does not return resources in id order, so ids must not be compared to
        // find where to continue.
        let resources = page.items.iter().map(|(key, _)| parse(key));
        let mut resources = resources.collect::<Result<Vec<_>, _>>()?;
        resources.dedup();
        let Some((owner, resource_type, id)) = resources.last() else {
            let done = vec![Mutation::clear(keys::meta(CURSOR)), reindexed_mark()];
            return blob::stage(store, done).await;
        };
        rest.begin = keys::resource_versions(entity_ref(owner), resource_type, id).end;
        let cursor = Mutation::set(keys::meta(CURSOR), owner.hash().to_be_bytes().to_vec());
        let mut mutations = Vec::new();
        for (owner, resource_type, id) in resources {
            let stored = query::resource(&*snapshot, &owner, &resource_type, &id, None).await;
            let stored = match stored {
                Ok(stored) => stored,
                // A page of large resources can outlast its snapshot, so retry with a new one.
                Err(_) => {
                    snapshot = store.begin().await?;
                    query::resource(&*snapshot, &owner, &resource_type, &id, None).await?
                }
            };
            let keys = stored.iter().flat_map(|stored| rows(&owner, stored));
            mutations.extend(keys.map(|key| Mutation::set(key, Bytes::new())));
        }
        mutations.push(cursor);
        blob::stage(store, mutations).await?;
        tokio::task::yield_now().await;
    }
    Err(SubmitError::ShuttingDown)
}

/// Parses the owner, type and id from the key of a resource version.
fn parse(key: &[u8]) -> Result<(EntityId, String, String), SubmitError> {
    let mut reader = keys::open(Family::Resource, key).map_err(damaged)?;
    let owner = keys::read_entity(&mut reader).map_err(damaged)?;
    let kind = EntityKind::from_number(owner.kind);
    let kind = kind.ok_or_else(|| SubmitError::Damaged { place: "resource key".to_owned() })?;
    let owner = EntityId::new(TenantId::new(owner.tenant), kind, &owner.key);
    Ok((owner, reader.text().map_err(damaged)?, reader.text().map_err(damaged)?))
}
