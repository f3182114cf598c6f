//! Adds the search index rows that earlier releases omitted (LOSS-1, UPG-1). It runs once per
//! store, and resumes where it stopped after a restart.

use actors_store::keys::{self, Family};
use actors_store::{Mutation, RangeQuery};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use super::older_writers::RowsOf;
use crate::error::SubmitError;
use crate::read::query;
use crate::rows::alike::{Missing, fill_missing};
use crate::rows::found::{REINDEXED, reindexed_mark};
use crate::rows::index::damaged;
use crate::rows::{Host, blob, entity_ref, found_people};

/// The key of the first resource row that is not done.
const CURSOR: &str = "reindex-cursor";
/// The fact that the rows of all demographics are done.
const PEOPLE_DONE: &str = "people-found-2";
/// Resource versions that are read at once.
const PAGE_VERSIONS: usize = 256;

/// Writes `rows` of the current version of every stored resource, and the rows of every patient's
/// demographics. Safe to run concurrently with commands and with itself: surplus rows are harmless.
///
/// # Errors
/// [`SubmitError`] when the store fails or a row does not decode.
pub async fn run(node: &dyn Host, rows: RowsOf<'_>) -> Result<(), SubmitError> {
    let store = node.store();
    let snapshot = store.begin().await?;
    if snapshot.get(&keys::meta(REINDEXED)).await?.is_some() {
        return Ok(());
    }
    let mut rest = keys::family_range(Family::Resource);
    rest.begin = snapshot.get(&keys::meta(CURSOR)).await?.unwrap_or(rest.begin);
    drop(snapshot);
    fill_missing(node, Missing { done: keys::meta(PEOPLE_DONE), rows: found_people::rows }).await?;
    while !node.is_ending() {
        let mut snapshot = store.begin().await?;
        let page = snapshot.range(RangeQuery::forward(rest.clone(), PAGE_VERSIONS)).await?;
        if page.items.is_empty() && !page.more {
            let done = vec![Mutation::clear(keys::meta(CURSOR)), reindexed_mark()];
            return blob::stage(store, done).await;
        }
        let mut mutations = Vec::new();
        for (key, _) in &page.items {
            if *key < rest.begin {
                continue;
            }
            let (owner, resource_type, id) = parse(key)?;
            let stored = query::resource(&*snapshot, &owner, &resource_type, &id, None).await;
            let stored = match stored {
                Ok(stored) => stored,
                // A page of large resources outlasts its snapshot.
                Err(_) => {
                    snapshot = store.begin().await?;
                    query::resource(&*snapshot, &owner, &resource_type, &id, None).await?
                }
            };
            let keys = stored.iter().flat_map(|stored| rows(&owner, stored));
            mutations.extend(keys.map(|key| Mutation::set(key, Bytes::new())));
            rest.begin = keys::resource_versions(entity_ref(&owner), &resource_type, &id).end;
        }
        mutations.push(Mutation::set(keys::meta(CURSOR), rest.begin.clone()));
        blob::stage(store, mutations).await?;
        tokio::task::yield_now().await;
    }
    Err(SubmitError::ShuttingDown)
}

/// The owner, type and id in the key of a resource version.
fn parse(key: &[u8]) -> Result<(EntityId, String, String), SubmitError> {
    let mut reader = keys::open(Family::Resource, key).map_err(damaged)?;
    let owner = keys::read_entity(&mut reader).map_err(damaged)?;
    let kind = EntityKind::from_number(owner.kind);
    let kind = kind.ok_or_else(|| SubmitError::Damaged { place: "resource key".to_owned() })?;
    let owner = EntityId::new(TenantId::new(owner.tenant), kind, &owner.key);
    Ok((owner, reader.text().map_err(damaged)?, reader.text().map_err(damaged)?))
}
