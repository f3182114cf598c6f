//! The work queue of patients whose alerts may require paging staff. A patient entity adds itself
//! in the commit that requires a page, and the paging task removes it when nothing is left to do.
//! Recipients and channels are handled elsewhere.

use std::sync::Arc;

use actors_store::keys::{self, Family};
use actors_store::{CommitError, KeyRange, RangeQuery, Snapshot, Store, Transaction};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

const INDEX: &str = "calls";

/// Returns the row key that puts an entity on the list.
pub(crate) fn row(entity: &EntityId) -> Bytes {
    let kind = u64::from(entity.kind().number());
    keys::index(INDEX, entity.tenant().as_str()).unsigned(kind).text(entity.key()).finish()
}

/// Returns all entities on the list, across all tenants.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read or a row cannot be decoded.
pub async fn listed(snapshot: &dyn Snapshot) -> Result<Vec<EntityId>, SubmitError> {
    let damaged = |_| SubmitError::Damaged { place: "call list row".to_owned() };
    let mut query = Some(RangeQuery::forward(keys::index_range(INDEX), PAGE_ITEMS_MAX));
    let mut entities = Vec::new();
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        for (key, _) in &page.items {
            let mut reader = keys::open(Family::Index, key).map_err(damaged)?;
            reader.text().map_err(damaged)?;
            let tenant = TenantId::new(reader.text().map_err(damaged)?);
            let number = u8::try_from(reader.unsigned().map_err(damaged)?).unwrap_or(0);
            let name = reader.text().map_err(damaged)?;
            if let Some(kind) = EntityKind::from_number(number) {
                entities.push(EntityId::new(tenant, kind, &name));
            }
        }
        query = current.after(&page);
    }
    Ok(entities)
}

/// Removes entities that had nothing pending in `snapshot` from the list. Entities that have added
/// themselves again since the snapshot remain.
///
/// # Errors
/// Returns [`SubmitError`] if a commit fails.
pub(crate) async fn settle(
    store: &Arc<dyn Store>,
    snapshot: &Arc<dyn Snapshot>,
    entities: &[EntityId],
) -> Result<(), SubmitError> {
    for entity in entities {
        let mut transaction = Transaction::at(store, Arc::clone(snapshot));
        let row = row(entity);
        transaction.add_read_conflict(KeyRange::single(&row));
        transaction.clear(row);
        match store.commit(transaction.into_request()).await {
            // After a conflict the entity stays listed, and the next poll examines it again.
            Ok(_) | Err(CommitError::Conflict | CommitError::TooOld) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}
