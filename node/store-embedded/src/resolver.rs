//! Conflict detection: decides whether anything that a transaction read has been written since. It
//! is exact within its window of recent writes, which is limited by time and memory. It ignores
//! values, and looks up the written keys in the overlay `Part` of each batch.

use std::collections::VecDeque;
use std::sync::Arc;

use actors_store::limits::TRANSACTION_WINDOW_MICROS_MAX;
use actors_store::{CommitError, CommitRequest, KeyRange, Mutation, Version};
use bytes::Bytes;

use crate::batch::Batch;
use crate::codec::index;
use crate::limits::{RESOLVER_BYTES_MAX, RESOLVER_FILTER_SLOTS, RESOLVER_KEYS_MAX};
use crate::part::Part;
use crate::row::SearchKey;

/// The writes of one batch.
struct BatchWrites {
    version: Version,
    written_at_micros: u64,
    part: Arc<Part>,
    marked: ExtraWriteConflicts,
}

/// Cleared ranges and explicit write-conflict keys and ranges. They cause conflicts like written
/// rows.
#[derive(Default)]
struct ExtraWriteConflicts {
    /// Sorted when the batch is finished.
    keys: Vec<Bytes>,
    ranges: Vec<KeyRange>,
}

impl BatchWrites {
    fn keys(&self) -> usize {
        self.part.len() + self.marked.keys.len()
    }
}

/// The writes within the window, and those of the batch under construction.
pub(crate) struct Resolver {
    past: VecDeque<BatchWrites>,
    keys_remembered: usize,
    bytes_remembered: usize,
    ranges_remembered: usize,
    /// Read versions below this cannot be checked any more.
    oldest_version: Version,
    /// For each slot, the latest version of any key that hashes to it. This handles the common
    /// case, a single key that was not written recently, without a search.
    filter: Vec<Version>,
    marked: ExtraWriteConflicts,
}

impl Resolver {
    /// Creates a resolver with no history up to this version.
    pub(crate) fn new(version: Version) -> Self {
        Self {
            past: VecDeque::new(),
            keys_remembered: 0,
            bytes_remembered: 0,
            ranges_remembered: 0,
            oldest_version: version,
            // Zero is a safe initial value, because reads older than `version` are rejected anyway.
            // Zeroed pages also use no memory until they are written.
            filter: vec![0; RESOLVER_FILTER_SLOTS],
            marked: ExtraWriteConflicts::default(),
        }
    }

    /// Checks that nothing the request read has changed since, including in this batch.
    pub(crate) fn check(
        &self,
        request: &CommitRequest,
        batch: &mut Batch,
    ) -> Result<(), CommitError> {
        if request.read_conflicts.is_empty() {
            return Ok(());
        }
        if request.read_version < self.oldest_version {
            return Err(CommitError::TooOld);
        }
        let version = request.read_version;
        let mut reads = request.read_conflicts.iter();
        if reads.any(|range| self.written_since(range, version, batch)) {
            return Err(CommitError::Conflict);
        }
        Ok(())
    }

    /// Records the writes of an accepted request, whose rows are already in the batch.
    pub(crate) fn accept(&mut self, version: Version, request: CommitRequest, batch: &mut Batch) {
        for hash in batch.written_hashes() {
            self.filter[slot(hash)] = version;
        }
        for mutation in request.mutations {
            if let Mutation::ClearRange { range } = mutation {
                self.marked.ranges.push(range);
            }
        }
        for range in request.write_conflicts {
            if range.is_single() {
                self.filter[slot(SearchKey::new(&range.begin).short_hash())] = version;
                self.marked.keys.push(range.begin);
            } else if !range.is_empty() {
                self.marked.ranges.push(range);
            }
        }
    }

    /// Ends the batch: its writes took effect at this version.
    pub(crate) fn finish_batch(&mut self, version: Version, part: Arc<Part>, now_micros: u64) {
        let mut marked = std::mem::take(&mut self.marked);
        marked.keys.sort_unstable();
        let past = BatchWrites { version, written_at_micros: now_micros, part, marked };
        self.keys_remembered += past.keys();
        self.bytes_remembered += past.part.bytes;
        self.ranges_remembered += past.marked.ranges.len();
        self.past.push_back(past);
        self.forget_old(now_micros);
    }

    /// Ends the batch: its writes did not take effect.
    pub(crate) fn abandon_batch(&mut self) {
        self.marked = ExtraWriteConflicts::default();
    }

    /// Drops batches that have left the window.
    pub(crate) fn forget_old(&mut self, now_micros: u64) {
        while let Some(oldest) = self.past.front() {
            let end = oldest.written_at_micros.saturating_add(TRANSACTION_WINDOW_MICROS_MAX);
            let fits = self.keys_remembered <= RESOLVER_KEYS_MAX
                && self.bytes_remembered <= RESOLVER_BYTES_MAX;
            if end >= now_micros && fits {
                break;
            }
            self.keys_remembered -= oldest.keys();
            self.bytes_remembered -= oldest.part.bytes;
            self.ranges_remembered -= oldest.marked.ranges.len();
            self.oldest_version = oldest.version;
            self.past.pop_front();
        }
    }

    fn written_since(&self, read: &KeyRange, version: Version, batch: &mut Batch) -> bool {
        if read.is_empty() {
            return false;
        }
        let marked = &self.marked;
        if marked.ranges.iter().any(|range| range.intersects(read)) {
            return true;
        }
        let untouched = read.is_single()
            && self.filter[slot(SearchKey::new(&read.begin).short_hash())] <= version;
        if untouched && self.ranges_remembered == 0 {
            return false;
        }
        let mut marked_keys = marked.keys.iter();
        let is_in_batch = !untouched
            && (batch.writes_in_range(read) || marked_keys.any(|key| read.contains(key)));
        if is_in_batch {
            return true;
        }
        let newer = self.past.iter().rev().take_while(|past| past.version > version);
        newer.into_iter().any(|past| {
            past.marked.ranges.iter().any(|range| range.intersects(read))
                || (!untouched
                    && (past.part.contains_any_in(read) || holds_key(&past.marked.keys, read)))
        })
    }
}

fn holds_key(keys: &[Bytes], read: &KeyRange) -> bool {
    let first = keys.partition_point(|key| *key < read.begin);
    keys.get(first).is_some_and(|key| *key < read.end)
}

fn slot(hash: u32) -> usize {
    index(hash) & (RESOLVER_FILTER_SLOTS - 1)
}
