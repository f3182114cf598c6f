//! Iterates over an entity's journal in order of effective time, forwards or backwards from any
//! time. It reads at most one block and one page of keys beyond the rows that it returns. A block
//! is a run of journal rows whose chronologically ordered events share one index row; see the
//! parent module.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_core::Entity;
use actors_store::keys::{self, TimeIndexEntryKind};
use actors_store::{KeyRange, RangeQuery, Snapshot};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::{block, times};
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::entity_ref;
use crate::rows::load::{JournalReader, JournalRow};

/// An effective time, and the sequence of the journal row that has data for that time.
pub type Position = (Timestamp, u64);

/// The direction of a scan.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// From latest to oldest.
    Back,
    /// From oldest to latest.
    Forth,
}

/// A journal row paired with one of its effective times.
#[derive(Debug, Clone)]
pub struct Moment<V> {
    /// The effective time.
    pub at: Timestamp,
    /// The complete journal row. Each of its other effective times is returned as a separate item.
    pub row: Arc<JournalRow<V>>,
}

/// A position normalised for the scan direction, so that items returned earlier compare as less.
type ScanKey = (i128, i128);
const BEGIN: ScanKey = (i128::MIN, i128::MIN);
const END: ScanKey = (i128::MAX, i128::MAX);

/// The upcoming items, each with its journal row if that has been read.
type PendingMoments<V> = BTreeMap<ScanKey, (Position, Option<Arc<JournalRow<V>>>)>;

/// A cursor over the time index, on one snapshot.
pub struct TimeIndexCursor<E: Entity> {
    entity: EntityId,
    direction: Direction,
    from: ScanKey,
    /// The upcoming items found so far.
    coming: PendingMoments<E::Event>,
    /// The query for the index keys not yet read.
    keys: Option<RangeQuery>,
    /// The position up to which individually indexed rows have been added to `coming`.
    keys_to: ScanKey,
    /// The time from which to search for the next block.
    block_at: Timestamp,
    /// The position up to which in-order rows have been added to `coming`.
    blocks_to: ScanKey,
    rows_read: usize,
}

impl<E: Entity> TimeIndexCursor<E> {
    /// Creates a cursor that starts at a position, inclusive. `page` is the approximate number of
    /// items needed, capped at [`PAGE_ITEMS_MAX`].
    #[must_use]
    pub fn new(entity: EntityId, direction: Direction, from: Position, page: usize) -> Self {
        let page = page.clamp(1, PAGE_ITEMS_MAX);
        let rows = keys::moments(entity_ref(&entity), TimeIndexEntryKind::Row);
        let place = (from.0.unix_micros(), from.1);
        let key = keys::moment(entity_ref(&entity), TimeIndexEntryKind::Row, place);
        let keys = match direction {
            Direction::Back => {
                let end = KeyRange::single(&key).end;
                RangeQuery::backward(KeyRange { begin: rows.begin, end }, page)
            }
            Direction::Forth => RangeQuery::forward(KeyRange { begin: key, end: rows.end }, page),
        };
        Self {
            entity,
            direction,
            from: scan_key(direction, from),
            coming: BTreeMap::new(),
            keys: Some(keys),
            keys_to: BEGIN,
            block_at: from.0,
            blocks_to: BEGIN,
            rows_read: 0,
        }
    }

    /// Returns the number of journal rows read.
    #[must_use]
    pub const fn rows_read(&self) -> usize {
        self.rows_read
    }

    /// Returns the next item, or `None` at the end.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn next(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Moment<E::Event>>, SubmitError> {
        loop {
            let known_to = self.keys_to.min(self.blocks_to);
            if let Some(first) = self.coming.first_entry().filter(|one| *one.key() <= known_to) {
                let ((at, sequence), row) = first.remove();
                let row = match row {
                    Some(row) => Some(row),
                    None => self.row(snapshot, sequence).await?,
                };
                // An index row without its journal row belongs to a record that has since been
                // erased.
                let Some(row) = row else { continue };
                return Ok(Some(Moment { at, row }));
            }
            if known_to == END {
                return Ok(None);
            }
            if self.keys_to <= self.blocks_to {
                self.read_keys(snapshot).await?;
            } else {
                self.read_block(snapshot).await?;
            }
        }
    }

    async fn row(
        &mut self,
        snapshot: &dyn Snapshot,
        sequence: u64,
    ) -> Result<Option<Arc<JournalRow<E::Event>>>, SubmitError> {
        let mut reader = JournalReader::within(&self.entity, (sequence, sequence));
        let rows = reader.next_page::<E>(snapshot).await?.unwrap_or_default();
        self.rows_read += 1;
        Ok(rows.into_iter().next().map(Arc::new))
    }

    async fn read_keys(&mut self, snapshot: &dyn Snapshot) -> Result<(), SubmitError> {
        let Some(query) = self.keys.take() else {
            self.keys_to = END;
            return Ok(());
        };
        let page = snapshot.range(query.clone()).await?;
        self.keys = query.after(&page);
        self.keys_to = END;
        for (key, _) in &page.items {
            let place = parse_position(key)?;
            let step = scan_key(self.direction, place);
            self.coming.entry(step).or_insert((place, None));
            if self.keys.is_some() {
                self.keys_to = step;
            }
        }
        Ok(())
    }

    /// Reads the next block that has in-order events beyond those already read.
    async fn read_block(&mut self, snapshot: &dyn Snapshot) -> Result<(), SubmitError> {
        let known_to = self.blocks_to;
        let Some((begin, sequence)) = self.next_block(snapshot).await? else {
            self.blocks_to = END;
            return Ok(());
        };
        self.blocks_to = match self.direction {
            // All in-order events of this block have an effective time after the block's start.
            Direction::Back => (-i128::from(begin.unix_micros()) - 1, i128::MAX),
            Direction::Forth => match self.first_block_after(snapshot, begin).await? {
                Some((next, _)) => (i128::from(next.unix_micros()), i128::MAX),
                None => END,
            },
        };
        for row in block::<E>(snapshot, &self.entity, sequence).await? {
            self.rows_read += 1;
            let row = Arc::new(row);
            let sequence = row.record.sequence;
            for at in times::<E>(&row.events, row.record.recorded_at).into_keys() {
                let step = scan_key(self.direction, (at, sequence));
                if at > begin && step > known_to && step >= self.from {
                    self.coming.insert(step, ((at, sequence), Some(Arc::clone(&row))));
                }
            }
        }
        Ok(())
    }

    /// Finds the next block. If several blocks start at the same time, only the last of them has
    /// in-order events.
    async fn next_block(
        &mut self,
        snapshot: &dyn Snapshot,
    ) -> Result<Option<Position>, SubmitError> {
        if self.direction == Direction::Back {
            let block = self.last_block(snapshot, self.block_at).await?;
            self.block_at = block.map_or(Timestamp::MIN, |(begin, _)| begin);
            return Ok(block);
        }
        let block = if self.blocks_to == BEGIN {
            // The first block starts at `Timestamp::MIN`, before any other time. Search from just
            // after that, so that the first block is found.
            let after_all = Timestamp::MIN.plus_micros(1);
            self.last_block(snapshot, self.block_at.max(after_all)).await?
        } else {
            None
        };
        let block = match block {
            Some(block) => Some(block),
            None => match self.first_block_after(snapshot, self.block_at).await? {
                Some((begin, _)) => self.last_block(snapshot, begin.plus_micros(1)).await?,
                None => None,
            },
        };
        self.block_at = block.map_or(Timestamp::MAX, |(begin, _)| begin);
        Ok(block)
    }

    /// Returns the last block that starts before a time.
    async fn last_block(
        &self,
        snapshot: &dyn Snapshot,
        before: Timestamp,
    ) -> Result<Option<Position>, SubmitError> {
        let blocks = keys::moments(entity_ref(&self.entity), TimeIndexEntryKind::Block);
        let end = keys::moment(
            entity_ref(&self.entity),
            TimeIndexEntryKind::Block,
            (before.unix_micros(), 0),
        );
        let range = KeyRange { begin: blocks.begin, end };
        first_position(snapshot, RangeQuery::backward(range, 1)).await
    }

    /// Returns the first block that starts after a time.
    async fn first_block_after(
        &self,
        snapshot: &dyn Snapshot,
        after: Timestamp,
    ) -> Result<Option<Position>, SubmitError> {
        let blocks = keys::moments(entity_ref(&self.entity), TimeIndexEntryKind::Block);
        let last = (after.unix_micros(), u64::MAX);
        let begin = keys::moment(entity_ref(&self.entity), TimeIndexEntryKind::Block, last);
        first_position(snapshot, RangeQuery::forward(KeyRange { begin, end: blocks.end }, 1)).await
    }
}

async fn first_position(
    snapshot: &dyn Snapshot,
    query: RangeQuery,
) -> Result<Option<Position>, SubmitError> {
    let page = snapshot.range(query).await?;
    page.items.first().map(|(key, _)| parse_position(key)).transpose()
}

fn scan_key(direction: Direction, (at, sequence): Position) -> ScanKey {
    let (at, sequence) = (i128::from(at.unix_micros()), i128::from(sequence));
    match direction {
        Direction::Back => (-at, -sequence),
        Direction::Forth => (at, sequence),
    }
}

/// Parses the position from a time index key.
pub(super) fn parse_position(key: &[u8]) -> Result<Position, SubmitError> {
    let damaged = |_| SubmitError::Damaged { place: "time index row".to_owned() };
    let (at, sequence) = keys::parse_time_index_key(key).map_err(damaged)?;
    Ok((Timestamp::from_unix_micros(at), sequence))
}
