//! Backfills the search index for resources that earlier releases stored without index rows.

use actors_store::keys::{self, Family};
use actors_store::{CommitRequest, Mutation, RangeQuery, Snapshot};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};
use schema_wire::journal::StoredResource;

use crate::error::SubmitError;
use crate::read::query;
use crate::rows::resource_index::{changed_row, complete_mark, is_initial_backfill_done};
use crate::rows::{Host, blob};

/// Writes the index rows of legacy resources and then marks the index as complete. `rows` returns
/// the index keys for a resource's content. Safe to run concurrently with commands, to repeat and
/// to cancel; a cancelled run starts again from the beginning.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or a row cannot be decoded.
pub async fn fill(
    node: &dyn Host,
    rows: &(dyn Fn(&EntityId, &StoredResource) -> Vec<Bytes> + Send + Sync),
) -> Result<(), SubmitError> {
    if is_initial_backfill_done(&*node.store().begin().await?).await? {
        return Ok(());
    }
    let mut rest = keys::family_range(Family::Journal);
    while !node.is_ending() {
        let snapshot = node.store().begin().await?;
        let page = snapshot.range(RangeQuery::forward(rest.clone(), 1)).await?;
        let Some((key, _)) = page.items.first() else {
            let mutations = vec![complete_mark()];
            node.store().commit(CommitRequest { mutations, ..CommitRequest::default() }).await?;
            return Ok(());
        };
        let damaged = |_| SubmitError::Damaged { place: "journal key".to_owned() };
        let (named, _) = keys::parse_sequenced(Family::Journal, key).map_err(damaged)?;
        rest.begin = keys::entity_range(Family::Journal, named.as_ref()).end;
        if let Some(kind) = EntityKind::from_number(named.kind) {
            let owner = EntityId::new(TenantId::new(named.tenant), kind, &named.key);
            backfill_entity(node, &*snapshot, &owner, rows).await?;
        }
        tokio::task::yield_now().await;
    }
    Err(SubmitError::ShuttingDown)
}

/// Writes the index rows for one entity's resources.
async fn backfill_entity(
    node: &dyn Host,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    rows: &(dyn Fn(&EntityId, &StoredResource) -> Vec<Bytes> + Send + Sync),
) -> Result<(), SubmitError> {
    for resource_type in query::types_of_entity(snapshot, owner).await? {
        let found = query::resources_of_entity(snapshot, owner, &resource_type).await?;
        let mut mutations = Vec::new();
        for stored in found.iter().filter(|stored| !stored.meta.deleted) {
            mutations.push(changed_row(owner, &stored.meta));
            let rows = rows(owner, stored).into_iter();
            mutations.extend(rows.map(|key| Mutation::set(key, Bytes::new())));
        }
        blob::stage(node.store(), mutations).await?;
    }
    Ok(())
}
