//! The per-entity index of timers. The timer rows themselves are ordered by due time; see
//! `deliver/timers.rs`.

use std::collections::BTreeMap;

use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{KeyRange, RangeQuery, Snapshot, keys};
use bytes::Bytes;
use schema_types::ids::EntityId;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;

fn timer_index(entity: &EntityId) -> TupleWriter {
    keys::index("timer-of", entity.tenant().as_str())
        .unsigned(u64::from(entity.kind().number()))
        .text(entity.key())
}

/// Returns the key of the row that stores the due time of an entity's timer.
pub(crate) fn timer_index_key(entity: &EntityId, name: &str) -> Bytes {
    timer_index(entity).text(name).finish()
}

/// Loads the due times of an entity's timers, keyed by name.
pub(crate) async fn load_timers(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<BTreeMap<String, i64>, SubmitError> {
    let damaged = || SubmitError::Damaged { place: "timer index row".to_owned() };
    let prefix = timer_index(entity).finish();
    let mut timers = BTreeMap::new();
    let mut query = Some(RangeQuery::forward(KeyRange::prefix(&prefix), PAGE_ITEMS_MAX));
    while let Some(current) = query {
        let page = snapshot.range(current.clone()).await?;
        for (key, value) in &page.items {
            let mut reader = TupleReader::new(&key[prefix.len()..]);
            let name = reader.text().map_err(|_| damaged())?;
            let due = <[u8; 8]>::try_from(&value[..]).map_err(|_| damaged())?;
            timers.insert(name, i64::from_be_bytes(due));
        }
        query = current.after(&page);
    }
    Ok(timers)
}
