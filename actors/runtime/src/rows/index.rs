//! Secondary indexes that locate entities by their attributes.

use actors_store::tuple::{TupleError, TupleReader};
use actors_store::{KeyRange, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::{EntityId, EntityKind, TenantId};

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

/// Returns the key of the row that maps a resource to its owner.
pub(crate) fn resource_index_key(entity: &EntityId, resource_type: &str, id: &str) -> Bytes {
    keys::index("resource", entity.tenant().as_str())
        .text(resource_type)
        .text(id)
        .unsigned(u64::from(entity.kind().number()))
        .text(entity.key())
        .finish()
}

/// A page of entities from an index, with the cursor for the next page.
#[derive(Debug, Default)]
pub struct EntityPage {
    /// The entities, in index order.
    pub entities: Vec<EntityId>,
    /// The cursor for the next page, or `None` at the end.
    pub next: Option<Bytes>,
}

pub(crate) fn damaged(_: TupleError) -> SubmitError {
    SubmitError::Damaged { place: "index row".to_owned() }
}

pub(crate) fn page_range(prefix: &[u8], after: Option<Bytes>) -> KeyRange {
    let mut range = KeyRange::prefix(prefix);
    if let Some(after) = after {
        range.begin = KeyRange::single(&after).end;
    }
    range
}

pub(crate) async fn scan(
    snapshot: &dyn Snapshot,
    tenant: &TenantId,
    prefix: Bytes,
    skip_texts: usize,
    after: Option<Bytes>,
    limit: usize,
) -> Result<EntityPage, SubmitError> {
    let range = page_range(&prefix, after);
    let rows = snapshot.range(RangeQuery::forward(range, limit.clamp(1, PAGE_ITEMS_MAX))).await?;
    let mut found = EntityPage::default();
    for (key, _) in &rows.items {
        let mut reader = TupleReader::new(&key[prefix.len()..]);
        for _ in 0..skip_texts {
            reader.text().map_err(damaged)?;
        }
        let number = u8::try_from(reader.unsigned().map_err(damaged)?).unwrap_or(0);
        let key = reader.text().map_err(damaged)?;
        let kind = EntityKind::from_number(number)
            .ok_or_else(|| SubmitError::Damaged { place: "index row".to_owned() })?;
        found.entities.push(EntityId::new(tenant.clone(), kind, &key));
    }
    if rows.more {
        found.next = rows.items.last().map(|(key, _)| key.clone());
    }
    Ok(found)
}
