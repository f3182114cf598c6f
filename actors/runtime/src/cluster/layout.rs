//! Derives each shard's hash range from the store alone. Used by a node that has exclusive use of
//! the store, and to rebuild a lost shard plan.
//!
//! Each claim stores its shard's hash range. When a shard is split, the upper half is claimed after
//! the lower half, so losing the shard plan between the two claims leaves a range unclaimed. That
//! range is reassigned to the preceding shard, which still has the range's timers, because timers
//! are keyed by shard.

use std::collections::BTreeMap;

use actors_store::Snapshot;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::{ShardCount, ShardId};

use crate::cluster::node::Node;
use crate::cluster::timer_rows;
use crate::error::SubmitError;
use crate::rows::owners::{StoredShard, shards, stored_shards};

/// The shard layout recorded in a store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// All shards in hash order. The ranges cover the entire hash space.
    pub ranges: Vec<(ShardId, HashRange)>,
    /// An epoch greater than or equal to every epoch in which a shard was claimed.
    pub epoch: Epoch,
    /// An id greater than every shard id assigned so far.
    pub next_id: u32,
    /// Whether the layout is still the initial one, with no shard ever split or merged.
    pub is_as_at_first: bool,
}

impl Layout {
    /// Reads the layout from a snapshot of a store that was created with `count` equal shards.
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if shards were split or merged by an earlier release, which
    /// did not store their hash ranges.
    pub async fn read(snapshot: &dyn Snapshot, count: ShardCount) -> Result<Self, SubmitError> {
        let stored = stored_shards(snapshot).await?;
        let ranges = ranges(&stored, count).ok_or_else(|| SubmitError::Damaged {
            place: "the hash ranges of shards that an earlier release split or merged".to_owned(),
        })?;
        let owned = stored.iter().filter(|stored| stored.owner.is_some());
        let epoch = owned.map(|stored| stored.epoch).max().unwrap_or(Epoch(0));
        let last = stored.last().map_or(0, |stored| u32::from(stored.shard) + 1);
        let next_id = last.max(u32::from(count.0));
        let is_as_at_first = next_id == u32::from(count.0) && are_all_owned(&stored);
        Ok(Self { ranges, epoch, next_id, is_as_at_first })
    }

    fn shard_of(&self, hash: u64) -> Option<ShardId> {
        let after = self.ranges.partition_point(|(_, range)| range.first() <= hash);
        self.ranges.get(after.checked_sub(1)?).map(|(shard, _)| *shard)
    }
}

fn are_all_owned(stored: &[StoredShard]) -> bool {
    stored.iter().all(|stored| stored.owner.is_some())
}

/// Returns the hash range of each shard, or `None` if a range cannot be determined.
fn ranges(stored: &[StoredShard], count: ShardCount) -> Option<Vec<(ShardId, HashRange)>> {
    let equal = |shard| HashRange::equal(count, shard);
    let is_changed = stored.iter().any(|it| it.shard >= count.0) || !are_all_owned(stored);
    // Shards that have never been claimed keep their initial range.
    let mut first: BTreeMap<ShardId, u64> =
        (0..count.0).filter_map(|id| Some((ShardId(id), equal(ShardId(id))?.first()))).collect();
    for StoredShard { shard, owner, range, .. } in stored {
        let shard = ShardId(*shard);
        match (owner, range) {
            (None, _) => drop(first.remove(&shard)),
            (Some(_), Some(range)) => drop(first.insert(shard, range.first())),
            (Some(_), None) if is_changed => return None,
            (Some(_), None) => {}
        }
    }
    HashRange::parts(first.into_iter().map(|(shard, first)| (first, shard)))
}

impl Node {
    /// Returns the current layout recorded in the store.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Layout::read`], or with [`SubmitError`] if the store is
    /// unavailable.
    pub(crate) async fn layout(&self) -> Result<Layout, SubmitError> {
        Layout::read(&*self.core.store.begin().await?, self.shard_count).await
    }

    /// Reads the layout in order to rebuild the shard plan, and moves each timer to the shard that
    /// now covers its entity. No node may have a shard of the store open.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Layout::read`], or with [`SubmitError`] if the store is
    /// unavailable.
    pub(crate) async fn take_over(&self) -> Result<Layout, SubmitError> {
        let store = &self.core.store;
        let snapshot = store.begin().await?;
        let layout = Layout::read(&*snapshot, self.shard_count).await?;
        let known = match layout.is_as_at_first {
            true => Vec::new(),
            false => shards(&*snapshot).await?,
        };
        for shard in known {
            let place = |hash| layout.shard_of(hash);
            timer_rows::move_to_current_shards(store, ShardId(shard), place).await?;
        }
        Ok(layout)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const COUNT: ShardCount = ShardCount(4);
    const QUARTER: u64 = 1 << 62;

    fn claimed(shard: u16, first: u64, last: u64) -> StoredShard {
        let range = HashRange::new(first, last);
        let owner = Some("n".to_owned());
        StoredShard { shard, epoch: Epoch(3), owner, range, audit_records: 0 }
    }

    /// Returns a shard without a hash range, as stored by an earlier release.
    fn unknown(shard: u16) -> StoredShard {
        StoredShard { range: None, ..claimed(shard, 0, 0) }
    }

    fn retired(shard: u16) -> StoredShard {
        StoredShard { owner: None, epoch: Epoch(u64::MAX), ..unknown(shard) }
    }

    fn begins(stored: &[StoredShard]) -> Option<Vec<(u16, u64)>> {
        let ranges = ranges(stored, COUNT)?;
        let follows = |pair: &[(ShardId, HashRange)]| pair[0].1.last() + 1 == pair[1].1.first();
        assert!(ranges.windows(2).all(follows), "{ranges:?}");
        assert_eq!(ranges.last().map(|(_, range)| range.last()), Some(u64::MAX));
        Some(ranges.into_iter().map(|(shard, range)| (shard.0, range.first())).collect())
    }

    #[test]
    fn shard_hash_ranges_are_derived_from_the_store() {
        let equal = Some(vec![(0, 0), (1, QUARTER), (2, 2 * QUARTER), (3, 3 * QUARTER)]);
        assert_eq!(begins(&[]), equal, "a new one");
        assert_eq!(begins(&[unknown(0), unknown(1), unknown(2), unknown(3)]), equal);
        let half = QUARTER / 2;
        let of_two = [claimed(0, 0, half - 1), claimed(4, half, QUARTER - 1), retired(2)];
        let merged = claimed(1, QUARTER, 3 * QUARTER - 1);
        let last = claimed(3, 3 * QUARTER, u64::MAX);
        let all = [&of_two[..], &[merged, last.clone()]].concat();
        let split = Some(vec![(0, 0), (4, half), (1, QUARTER), (3, 3 * QUARTER)]);
        assert_eq!(begins(&all), split);
        // The plan was lost after the lower half was claimed but before the upper half was.
        assert_eq!(begins(&[claimed(0, 0, half - 1)]), equal);
        let by_earlier = [&of_two[..], &[unknown(1), last]].concat();
        assert_eq!(begins(&by_earlier), None, "the end of shard 1 is unknown");
    }
}
