//! The table of shards that this node serves. It maps hashes to shards and records whether each
//! shard accepts commands. The store is authoritative (OWN-1); this table only filters out work
//! that the store would reject.

use std::sync::{Mutex, PoisonError};

use arc_swap::ArcSwap;
use schema_types::cluster::HashRange;
use schema_types::ids::ShardId;

use crate::error::SubmitError;

/// One shard of this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ServedShard {
    range: HashRange,
    shard: ShardId,
    /// Whether the shard accepts commands. A closing shard only finishes work in progress.
    is_open: bool,
}

/// This node's shards, sorted by range. Ranges do not overlap.
#[derive(Debug, Default)]
pub(crate) struct ServedShards {
    shards: ArcSwap<Vec<ServedShard>>,
    /// Serialises changes to the table. Readers do not block.
    change: Mutex<()>,
}

impl ServedShards {
    fn find(shards: &[ServedShard], hash: u64) -> Option<ServedShard> {
        let after = shards.partition_point(|served| served.range.first() <= hash);
        let served = shards.get(after.checked_sub(1)?)?;
        served.range.contains(hash).then_some(*served)
    }

    /// Returns the local shard that contains `hash`, even if it is closing.
    pub(crate) fn shard_of(&self, hash: u64) -> Option<ShardId> {
        Self::find(&self.shards.load(), hash).map(|served| served.shard)
    }

    /// Checks that this node accepts commands for `hash`.
    ///
    /// # Errors
    /// Returns [`SubmitError::NotServed`] if the shard is not local or is closing.
    pub(crate) fn admit(&self, hash: u64) -> Result<(), SubmitError> {
        match Self::find(&self.shards.load(), hash) {
            Some(served) if served.is_open => Ok(()),
            Some(served) => Err(SubmitError::NotServed { shard: Some(served.shard.0) }),
            None => Err(SubmitError::NotServed { shard: None }),
        }
    }

    /// Returns the shards that accept commands.
    pub(crate) fn open_shards(&self) -> Vec<ShardId> {
        let shards = self.shards.load();
        shards.iter().filter(|served| served.is_open).map(|served| served.shard).collect()
    }

    /// Returns the range of a local shard.
    pub(crate) fn range_of(&self, shard: ShardId) -> Option<HashRange> {
        self.shards.load().iter().find(|served| served.shard == shard).map(|served| served.range)
    }

    fn change(&self, change: impl FnOnce(&mut Vec<ServedShard>)) {
        let _alone = self.change.lock().unwrap_or_else(PoisonError::into_inner);
        let mut shards = Vec::clone(&self.shards.load());
        change(&mut shards);
        shards.sort_unstable_by_key(|served| served.range);
        debug_assert!(
            shards.windows(2).all(|pair| !pair[0].range.overlaps(pair[1].range)),
            "OWN-1: a hash belongs to one shard"
        );
        self.shards.store(shards.into());
    }

    /// Starts accepting commands for a shard.
    pub(crate) fn open(&self, shard: ShardId, range: HashRange) {
        self.change(|shards| {
            shards.retain(|served| served.shard != shard);
            shards.push(ServedShard { range, shard, is_open: true });
        });
    }

    /// Stops accepting commands for a shard.
    pub(crate) fn close(&self, shard: ShardId) {
        self.change(|shards| {
            for served in shards.iter_mut().filter(|served| served.shard == shard) {
                served.is_open = false;
            }
        });
    }

    /// Removes a shard from the table.
    pub(crate) fn remove(&self, shard: ShardId) {
        self.change(|shards| shards.retain(|served| served.shard != shard));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hash_is_admitted_only_while_its_shard_is_open() {
        let served = ServedShards::default();
        let range = |first, last| HashRange::new(first, last).unwrap();
        served.open(ShardId(4), range(100, 199));
        served.open(ShardId(2), range(300, u64::MAX));
        let elsewhere = Err(SubmitError::NotServed { shard: None });
        for (hash, shard) in [(99, None), (100, Some(4)), (199, Some(4)), (200, None)] {
            assert_eq!(served.shard_of(hash), shard.map(ShardId), "{hash}");
            assert_eq!(
                served.admit(hash),
                if shard.is_some() { Ok(()) } else { elsewhere.clone() }
            );
        }
        assert_eq!(served.shard_of(u64::MAX), Some(ShardId(2)));
        served.close(ShardId(4));
        assert_eq!(served.admit(150), Err(SubmitError::NotServed { shard: Some(4) }));
        assert_eq!(served.shard_of(150), Some(ShardId(4)), "started work is finished");
        assert_eq!(served.open_shards(), [ShardId(2)]);
        served.remove(ShardId(4));
        assert_eq!((served.shard_of(150), served.admit(150)), (None, elsewhere));
        assert_eq!(served.range_of(ShardId(2)), Some(range(300, u64::MAX)));
    }
}
