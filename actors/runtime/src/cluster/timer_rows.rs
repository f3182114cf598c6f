//! Moves timers between shards. Timers are keyed by shard and due time, so they must follow a hash
//! range that moves to another shard.

use std::sync::Arc;

use actors_store::{CommitError, KeyRange, RangeQuery, Store, Transaction, keys};
use bytes::Bytes;
use schema_types::cluster::HashRange;
use schema_types::ids::ShardId;
use schema_wire::journal::TimerRecord;

use crate::commit::ownership::{Fence, HeldShard};
use crate::error::SubmitError;
use crate::limits::TIMERS_PER_POLL_MAX;
use crate::rows::entity_ref;

/// Moves a former shard's timers to this shard if their hashes are in its range.
///
/// # Errors
/// Returns [`SubmitError::NotServed`] if the shard has changed owner. Timers that were already
/// moved are not moved back.
pub(crate) async fn inherit(
    store: &Arc<dyn Store>,
    held: &HeldShard,
    former: ShardId,
    range: HashRange,
) -> Result<(), SubmitError> {
    let mut rest = keys::timers_due(former.0, i64::MAX);
    loop {
        let snapshot = store.begin().await?;
        let Fence::Ours(fence) = held.fence(&*snapshot).await? else {
            return Err(SubmitError::NotServed { shard: Some(held.shard.0) });
        };
        let query = RangeQuery::forward(rest.clone(), TIMERS_PER_POLL_MAX);
        let page = snapshot.range(query.clone()).await?;
        let mut transaction = Transaction::at(store, snapshot);
        transaction.add_read_conflict(fence);
        for (key, value) in &page.items {
            let record = schema_wire::journal::decode_timer(value)
                .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
            let entity = &record.entity;
            if range.contains(entity.hash()) {
                move_row(&mut transaction, key, value, &record, held.shard);
            }
        }
        store.commit(transaction.into_request()).await?;
        let Some(next) = query.after(&page) else { return Ok(()) };
        rest.begin = next.begin;
    }
}

/// Moves a shard's timers to the shards that now cover their hashes. This is needed if the shard
/// plan was lost before a split or merge had moved the timers. Firing a timer clears its row, so
/// the timer fires once regardless of its shard (ONCE-1).
///
/// # Errors
/// Returns [`SubmitError`] if the store is unavailable or a row cannot be decoded.
pub(crate) async fn move_to_current_shards(
    store: &Arc<dyn Store>,
    shard: ShardId,
    place: impl Fn(u64) -> Option<ShardId>,
) -> Result<(), SubmitError> {
    let mut rest = keys::timers_due(shard.0, i64::MAX);
    loop {
        let snapshot = store.begin().await?;
        let query = RangeQuery::forward(rest.clone(), TIMERS_PER_POLL_MAX);
        let page = snapshot.range(query.clone()).await?;
        let mut transaction = Transaction::at(store, snapshot);
        let mut is_moved = false;
        for (key, value) in &page.items {
            let record = schema_wire::journal::decode_timer(value)
                .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
            let Some(to) = place(record.entity.hash()).filter(|to| *to != shard) else { continue };
            transaction.add_read_conflict(KeyRange::single(key));
            move_row(&mut transaction, key, value, &record, to);
            is_moved = true;
        }
        if is_moved {
            match store.commit(transaction.into_request()).await {
                Ok(_) => {}
                // A timer fired, or the result of the move is unknown. Read the page again.
                Err(
                    CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
                ) => continue,
                Err(error) => return Err(error.into()),
            }
        }
        let Some(next) = query.after(&page) else { return Ok(()) };
        rest.begin = next.begin;
    }
}

fn move_row(
    transaction: &mut Transaction,
    key: &Bytes,
    value: &Bytes,
    record: &TimerRecord,
    to: ShardId,
) {
    let (due, entity) = (record.due.unix_micros(), entity_ref(&record.entity));
    transaction.set(keys::timer(to.0, due, entity, &record.name), value.clone());
    transaction.clear(key.clone());
}
