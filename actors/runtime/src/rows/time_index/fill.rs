//! Backfills the time index of a journal that predates the index or was written by a node of an
//! earlier release. Runs once, when the entity is read by time, and does not activate the entity.

use actors_core::Entity;
use actors_store::keys::{self, TimeIndexEntryKind};
use actors_store::{
    CommitError, CommitRequest, KeyRange, Mutation, RangeQuery, ReadError, Snapshot, Version,
};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;

use super::{JournalWatermark, all_rows, block_row, generation, is_complete, is_index_maintained};
use crate::error::SubmitError;
use crate::rows::Host;
use crate::rows::entity_ref;
use crate::rows::load::{JournalReader, JournalRow};

/// The maximum number of rows per commit, well below the transaction limit.
const ROWS_PER_COMMIT_MAX: usize = 10_000;
/// The maximum number of backfill attempts. An attempt is repeated if the entity is erased, or
/// another task completes the backfill, while it runs.
const ATTEMPTS_MAX: usize = 5;

/// Writes the missing time index rows. Does nothing if the index is complete and is being
/// maintained. Safe to run concurrently with commands and with itself, and to cancel; a cancelled
/// run starts again from the beginning. It reads the entire journal once.
///
/// # Errors
/// Returns [`SubmitError`] if the store fails or a row cannot be decoded.
pub async fn fill<E: Entity>(node: &dyn Host, entity: &EntityId) -> Result<(), SubmitError> {
    let is_kept = is_index_maintained(node, entity).await?;
    if is_kept && is_complete(&*node.store().begin().await?, entity).await? {
        return Ok(());
    }
    for _ in 0..ATTEMPTS_MAX {
        match try_fill::<E>(node, entity, is_kept).await? {
            Some(()) => return Ok(()),
            None => tokio::task::yield_now().await,
        }
    }
    Err(SubmitError::OutcomeUnknown)
}

/// The backfill strategy.
enum BackfillStrategy {
    /// No block rows exist, so in-order events can share blocks.
    Anew(JournalWatermark),
    /// Block rows already exist, so every effective time gets its own row.
    RowPerTime,
}

impl BackfillStrategy {
    async fn of(snapshot: &dyn Snapshot, entity: &EntityId) -> Result<Self, ReadError> {
        let blocks = keys::moments(entity_ref(entity), TimeIndexEntryKind::Block);
        let page = snapshot.range(RangeQuery::forward(blocks, 1)).await?;
        Ok(if page.items.is_empty() {
            Self::Anew(JournalWatermark::default())
        } else {
            Self::RowPerTime
        })
    }

    fn rows<E: Entity>(
        &mut self,
        entity: &EntityId,
        journal: &JournalRow<E::Event>,
    ) -> Vec<Mutation> {
        match self {
            Self::RowPerTime => all_rows::<E>(entity, journal),
            Self::Anew(line) => {
                let JournalRow { record, events } = journal;
                let mut rows =
                    line.rows::<E>(entity, record.sequence, record.recorded_at, 0, events);
                if record.sequence == 1 {
                    // The first block's row marks the index as complete, so it is written last.
                    rows.remove(0);
                }
                rows
            }
        }
    }
}

/// Runs one backfill attempt. Returns `None` if the journal or its index was changed concurrently.
async fn try_fill<E: Entity>(
    node: &dyn Host,
    entity: &EntityId,
    is_kept: bool,
) -> Result<Option<()>, SubmitError> {
    let store = node.store();
    let mut way = BackfillStrategy::of(&*store.begin().await?, entity).await?;
    let mut next = 1;
    loop {
        if node.is_ending() {
            return Err(SubmitError::ShuttingDown);
        }
        let snapshot = store.begin().await?;
        if is_kept && is_complete(&*snapshot, entity).await? {
            return Ok(Some(()));
        }
        let mut reader = JournalReader::new(entity, next);
        let journal = reader.next_page::<E>(&*snapshot).await?.unwrap_or_default();
        let mut made: Vec<Mutation> =
            journal.iter().flat_map(|row| way.rows::<E>(entity, row)).collect();
        let is_end = journal.is_empty();
        if is_end && next > 1 {
            let current = generation::current(&*snapshot).await?;
            node.record_generation(current);
            made.push(block_row(entity, (Timestamp::MIN, 1), current));
        }
        next = journal.last().map_or(next, JournalRow::next_sequence);
        for rows in made.chunks(ROWS_PER_COMMIT_MAX) {
            match store.commit(request(entity, snapshot.version(), rows)).await {
                Ok(_) => {}
                Err(CommitError::Conflict | CommitError::TooOld) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
        if is_end {
            return Ok(Some(()));
        }
        tokio::task::yield_now().await;
    }
}

/// Builds a commit that succeeds only if the entity has not been erased and no other task has
/// completed the backfill.
fn request(entity: &EntityId, read_version: Version, rows: &[Mutation]) -> CommitRequest {
    let entity = entity_ref(entity);
    let first = (Timestamp::MIN.unix_micros(), 1);
    let read = [keys::moment(entity, TimeIndexEntryKind::Block, first), keys::journal(entity, 1)];
    CommitRequest {
        read_version,
        read_conflicts: read.iter().map(|key| KeyRange::single(key)).collect(),
        mutations: rows.to_vec(),
        ..CommitRequest::default()
    }
}
