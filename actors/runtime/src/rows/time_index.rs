//! The time index of an entity's journal. It finds events by effective time, at a cost proportional
//! to the number of results. Most events are recorded in chronological order ("in-order" events),
//! so the journal already orders them. For these, one block row every `BLOCK_EVENTS` events stores
//! the latest effective time so far. An event that arrives late or is future-dated gets its own
//! index row.
//!
//! This module builds the rows that a commit writes. `walk` reads them, and `fill` backfills them
//! for legacy journals. The entity defines the effective times of an event (`Entity::moments`).

mod fill;
pub(crate) mod generation;
mod journal;
mod walk;

use std::collections::{BTreeMap, BTreeSet};

use actors_core::Entity;
use actors_store::keys::{self, Family, TimeIndexEntryKind};
use actors_store::{Mutation, RangeQuery, ReadError, Snapshot};
use bytes::Bytes;
use schema_types::ids::{EntityId, ShardId};
use schema_types::time::Timestamp;

use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::entity_ref;
use crate::rows::load::{JournalReader, JournalRow};
use crate::rows::{Host, owners};

pub use fill::fill;
pub(crate) use generation::Generation;
pub use journal::row_of;
pub use walk::{Direction, Moment, Position, TimeIndexCursor};

/// The approximate number of events in a block. A command's events are never split between blocks.
pub(crate) const BLOCK_EVENTS: u64 = 64;

/// The number of late journal rows after which the next in-order row also gets its own index row.
/// When few events are in order, reading a full block for a single row would make paging expensive.
const LATE_ROWS_MAX: u8 = 4;

/// The latest effective time of the in-order events in an entity's journal, as tracked by its
/// actor.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum JournalWatermark {
    /// The actor has not read the watermark since it was loaded. Every event gets its own row until
    /// enough have been recorded to justify the read.
    Unknown { events: u64 },
    /// All in-order events so far have an effective time of `newest` or earlier.
    Known {
        newest: Timestamp,
        /// Whether a block has started since the actor read the watermark.
        is_open: bool,
        /// Whether `newest` was reached in the current block. Only then are further events with the
        /// same time in order.
        is_new: bool,
        /// The number of consecutive late journal rows.
        late_rows: u8,
    },
}

impl Default for JournalWatermark {
    fn default() -> Self {
        Self::Unknown { events: 0 }
    }
}

/// Returns whether the journal row with these event sequences starts a block.
const fn begins_block(first: u64, last: u64) -> bool {
    first == 1 || last / BLOCK_EVENTS > (first - 1) / BLOCK_EVENTS
}

impl JournalWatermark {
    /// Returns whether enough events have been recorded since loading to justify reading the
    /// watermark.
    pub(crate) const fn is_worth_looking_up(&self) -> bool {
        matches!(self, Self::Unknown { events: BLOCK_EVENTS.. })
    }

    /// Reads the watermark from the store. Call this before a decision takes effect.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub(crate) async fn look_up<E: Entity>(
        &mut self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
    ) -> Result<(), SubmitError> {
        // The store has all block rows: an actor writes none until it knows the watermark, so none
        // is awaiting commit. A legacy journal gets its block rows in one backfill pass, so the
        // watermark stays unknown until the index is complete.
        *self = match is_complete(snapshot, entity).await? {
            true => {
                let newest = newest::<E>(snapshot, entity).await?;
                Self::Known { newest, is_open: false, is_new: false, late_rows: 0 }
            }
            false => Self::default(),
        };
        Ok(())
    }

    /// Returns the index rows, in the given generation, for events that are recorded together.
    pub(crate) fn rows<E: Entity>(
        &mut self,
        entity: &EntityId,
        first: u64,
        recorded_at: Timestamp,
        generation: u64,
        events: &[E::Event],
    ) -> Vec<Mutation> {
        if !E::HAS_TIME_INDEX || events.is_empty() {
            return Vec::new();
        }
        if first == 1 {
            *self =
                Self::Known { newest: Timestamp::MIN, is_open: false, is_new: false, late_rows: 0 };
        }
        let count = u64::try_from(events.len()).unwrap_or(u64::MAX);
        let mut rows = Vec::new();
        if let Self::Known { newest, is_open, is_new, .. } = self
            && (!*is_open || begins_block(first, first + (count - 1)))
        {
            rows.push(block_row(entity, (*newest, first), generation));
            (*is_open, *is_new) = (true, false);
        }
        let times = times::<E>(events, recorded_at);
        let late = times.iter().filter(|time| !self.is_in_order(*time, recorded_at));
        rows.extend(late.map(|(at, _)| row(entity, TimeIndexEntryKind::Row, (*at, first))));
        match self {
            Self::Unknown { events } => *events = events.saturating_add(count),
            Self::Known { newest, is_new, late_rows, .. } => {
                match latest_in_order_time(&times, recorded_at) {
                    None => {}
                    Some(reached) if reached == *newest && *is_new => {}
                    Some(reached) if reached <= *newest => *late_rows = late_rows.saturating_add(1),
                    Some(_) if *late_rows >= LATE_ROWS_MAX => *late_rows = 0,
                    Some(reached) => (*newest, *is_new, *late_rows) = (reached, true, 0),
                }
            }
        }
        rows
    }

    /// Returns whether an effective time continues the journal's chronological order and so needs
    /// no index row of its own. A future-dated event never does, because it would advance the
    /// watermark and make all subsequent events count as late.
    fn is_in_order(&self, (at, is_paced): (&Timestamp, &bool), recorded_at: Timestamp) -> bool {
        match self {
            Self::Unknown { .. } => false,
            Self::Known { newest, is_new, late_rows, .. } => {
                let is_next = at > newest && *late_rows < LATE_ROWS_MAX;
                let is_more = at == newest && *is_new;
                *is_paced && *at <= recorded_at && (is_next || is_more)
            }
        }
    }
}

/// Returns the latest in-order effective time in a journal row.
fn latest_in_order_time(times: &EffectiveTimes, recorded_at: Timestamp) -> Option<Timestamp> {
    let mut paced = times.range(..=recorded_at).rev().filter(|(_, is_paced)| **is_paced);
    paced.next().map(|(at, _)| *at)
}

/// Effective times, each with a flag that is true if its data usually arrives in real time, as
/// measurements do. Only flagged times can count as in order.
type EffectiveTimes = BTreeMap<Timestamp, bool>;

/// Returns the effective times of events that were recorded together.
fn times<E: Entity>(events: &[E::Event], recorded_at: Timestamp) -> EffectiveTimes {
    let mut times = EffectiveTimes::new();
    for event in events {
        E::moments(event, recorded_at, &mut |at, is_paced| {
            *times.entry(at).or_default() |= is_paced;
        });
    }
    times
}

fn row(entity: &EntityId, part: TimeIndexEntryKind, (at, sequence): (Timestamp, u64)) -> Mutation {
    let place = (at.unix_micros(), sequence);
    Mutation::set(keys::moment(entity_ref(entity), part, place), Bytes::new())
}

/// Returns one index row for each effective time in a journal row. This is correct regardless of
/// the existing rows.
fn all_rows<E: Entity>(entity: &EntityId, journal: &JournalRow<E::Event>) -> Vec<Mutation> {
    let JournalRow { record, events } = journal;
    let times = times::<E>(events, record.recorded_at).into_keys();
    times.map(|at| row(entity, TimeIndexEntryKind::Row, (at, record.sequence))).collect()
}

/// Returns the row for a block. The row of the first block also marks the journal as fully indexed
/// in the given generation.
fn block_row(entity: &EntityId, place: (Timestamp, u64), generation: u64) -> Mutation {
    let row = row(entity, TimeIndexEntryKind::Block, place);
    if let Mutation::Set { key, .. } = &row
        && place.1 == 1
    {
        return Mutation::set(key.clone(), generation.to_be_bytes().to_vec());
    }
    row
}

/// Returns whether the time index covers an entity's entire journal.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub async fn is_complete(snapshot: &dyn Snapshot, entity: &EntityId) -> Result<bool, ReadError> {
    // The first event of a journal starts a block. A backfill writes that block's row last.
    let first = (Timestamp::MIN.unix_micros(), 1);
    let first = keys::moment(entity_ref(entity), TimeIndexEntryKind::Block, first);
    let Some(value) = snapshot.get(&first).await? else { return Ok(false) };
    Ok(generation::number(&value) >= generation::current(snapshot).await?)
}

/// Returns whether new events of an entity are added to the time index. They are not while a node
/// of an earlier release owns its shard.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn is_index_maintained(node: &dyn Host, entity: &EntityId) -> Result<bool, SubmitError> {
    if node.has_shard_of(entity) {
        return Ok(true);
    }
    let snapshot = node.store().begin().await?;
    let rows = RangeQuery::forward(keys::family_range(Family::Owner), PAGE_ITEMS_MAX);
    let mut owners = BTreeSet::new();
    for (key, _) in rows.read(&*snapshot).await? {
        let damaged = |_| SubmitError::Damaged { place: "owner key".to_owned() };
        let shard = ShardId(keys::parse_owner(&key).map_err(damaged)?);
        let stored = owners::stored_owner(&*snapshot, shard).await?;
        owners.extend(stored.map(|(_, owner)| owner).filter(|owner| !owner.is_empty()));
    }
    for owner in owners {
        if !generation::last_run_wrote_index(&*snapshot, &owner).await? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns an upper bound on the effective times of all in-order events.
async fn newest<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
) -> Result<Timestamp, SubmitError> {
    let blocks = keys::moments(entity_ref(entity), TimeIndexEntryKind::Block);
    let last = snapshot.range(RangeQuery::backward(blocks, 1)).await?;
    let Some((key, _)) = last.items.first() else { return Ok(Timestamp::MIN) };
    let (begin, sequence) = walk::parse_position(key)?;
    let rows = block::<E>(snapshot, entity, sequence).await?;
    let reached = rows.iter().filter_map(|row| {
        let recorded_at = row.record.recorded_at;
        latest_in_order_time(&times::<E>(&row.events, recorded_at), recorded_at)
    });
    Ok(reached.fold(begin, Timestamp::max))
}

/// Returns the journal rows of the block that starts at `sequence`. They may include the start of
/// the next block.
async fn block<E: Entity>(
    snapshot: &dyn Snapshot,
    entity: &EntityId,
    sequence: u64,
) -> Result<Vec<JournalRow<E::Event>>, SubmitError> {
    let mut rows: Vec<JournalRow<E::Event>> = Vec::new();
    let mut from = sequence;
    loop {
        let end = (from / BLOCK_EVENTS + 1) * BLOCK_EVENTS;
        let mut reader = JournalReader::within(entity, (from, end));
        while let Some(page) = reader.next_page::<E>(snapshot).await? {
            rows.extend(page);
        }
        let Some(last) = rows.last() else { return Ok(rows) };
        let next = last.next_sequence();
        if rows.len() > 1 || next <= end {
            return Ok(rows);
        }
        // The first row alone is longer than a block.
        from = next;
    }
}
