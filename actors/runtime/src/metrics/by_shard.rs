//! Per-shard commit counters. Counting costs only atomic additions. Memory is allocated in pages,
//! and only for shard ids that this node has served.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use schema_types::ids::ShardId;

/// The number of shards per page, and the number of pages.
const PAGE: u16 = 256;

/// One shard's commit counters since the node started.
#[derive(Debug, Default)]
struct Tally {
    changes: AtomicU64,
    accesses: AtomicU64,
}

/// A snapshot of one shard's commit counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ShardCommitCounts {
    /// The number of commands and other audited operations that changed data.
    pub changes: u64,
    /// The number of changes plus reads. Each of them writes an audit record (AUD-1).
    pub accesses: u64,
}

/// The counts of all shards.
#[derive(Debug)]
pub struct ByShard(Box<[OnceLock<Box<[Tally]>>]>);

impl Default for ByShard {
    fn default() -> Self {
        Self((0..PAGE).map(|_| OnceLock::new()).collect())
    }
}

impl ByShard {
    /// Counts one commit.
    pub(crate) fn count(&self, shard: ShardId, is_change: bool) {
        let page = self.0.get(usize::from(shard.0 / PAGE));
        let page = page.map(|page| {
            page.get_or_init(|| (0..PAGE).map(|_| Tally::default()).collect::<Box<[Tally]>>())
        });
        if let Some(tally) = page.and_then(|page| page.get(usize::from(shard.0 % PAGE))) {
            tally.accesses.fetch_add(1, Ordering::Relaxed);
            if is_change {
                tally.changes.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    /// Returns the current counts for all shards with at least one commit.
    #[must_use]
    pub fn read(&self) -> BTreeMap<ShardId, ShardCommitCounts> {
        let pages = (0..PAGE).zip(&self.0).filter_map(|(number, page)| Some((number, page.get()?)));
        let tallies = pages.flat_map(|(number, page)| {
            (0..PAGE).zip(page).map(move |(place, tally)| (ShardId(number * PAGE + place), tally))
        });
        let counted = tallies.map(|(shard, tally)| {
            let changes = tally.changes.load(Ordering::Relaxed);
            (shard, ShardCommitCounts { changes, accesses: tally.accesses.load(Ordering::Relaxed) })
        });
        counted.filter(|(_, committed)| committed.accesses > 0).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_shard_id_has_its_own_count() {
        let counts = ByShard::default();
        for (shard, is_change) in [(0, true), (255, true), (256, false), (65_535, true), (0, false)]
        {
            counts.count(ShardId(shard), is_change);
        }
        let of = |changes, accesses| ShardCommitCounts { changes, accesses };
        let wanted = [(0, of(1, 2)), (255, of(1, 1)), (256, of(0, 1)), (65_535, of(1, 1))];
        let wanted = wanted.map(|(shard, committed)| (ShardId(shard), committed));
        assert_eq!(counts.read(), BTreeMap::from(wanted));
    }
}
