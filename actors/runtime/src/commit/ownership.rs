//! Shard ownership as recorded in the store (OWN-1): the owner and epoch of each shard.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_store::{
    CommitError, KeyRange, KeyValue, ReadError, Snapshot, Store, Transaction, keys,
};
use bytes::Bytes;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::ShardId;

use crate::error::SubmitError;
use crate::rows::owners::{RETIRED, encode, encode_retired, stored_owner};
use crate::rows::time_index::generation;

/// The maximum number of attempts at a claim that conflicts with another node's claim.
const CLAIM_TRIES_MAX: usize = 8;

/// A shard that this node owns.
#[derive(Debug, Clone)]
pub(crate) struct HeldShard {
    pub(crate) shard: ShardId,
    key: Bytes,
    /// The expected value of the owner row.
    row: Bytes,
}

/// The shards that this node owns, with their epochs.
#[derive(Debug, Default)]
pub(crate) struct Ownership {
    held: BTreeMap<ShardId, HeldShard>,
}

/// The result of checking a shard's owner in the store.
pub(crate) enum Fence {
    /// This node owns the shard. The range must be added to the read set.
    Ours(KeyRange),
    /// The shard has a different owner or epoch.
    Lost,
}

impl HeldShard {
    /// Checks that the store still records this node as the owner, and returns the range for the
    /// commit's read set. A read-conflict range alone is not sufficient for fencing, because a
    /// stale owner with a fresh read version would pass (OWN-1).
    pub(crate) async fn fence(&self, snapshot: &dyn Snapshot) -> Result<Fence, ReadError> {
        Ok(self.fence_of(snapshot.get(&self.key).await?.as_ref()))
    }

    fn fence_of(&self, stored: Option<&Bytes>) -> Fence {
        let is_ours = self.is_row(stored);
        if is_ours { Fence::Ours(KeyRange::single(&self.key)) } else { Fence::Lost }
    }

    /// Returns whether the stored owner row has the expected value.
    fn is_row(&self, stored: Option<&Bytes>) -> bool {
        stored == Some(&self.row)
    }

    pub(crate) fn row(&self) -> &Bytes {
        &self.row
    }

    fn new(wanted: &ShardClaim, epoch: Epoch, node: &str) -> Self {
        let ShardClaim { shard, range, .. } = *wanted;
        Self { shard, key: keys::owner(shard.0), row: encode(epoch, node, range) }
    }
}

/// A request to claim a shard.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShardClaim {
    pub(crate) shard: ShardId,
    /// The shard's new hash range.
    pub(crate) range: HashRange,
    /// The epoch assigned by the plan, or `None` to use the next epoch.
    pub(crate) epoch: Option<Epoch>,
}

/// Claims shards atomically by compare-and-set. Each shard's epoch increases, which fences previous
/// owners. A requested epoch must be higher than the stored epoch, or equal to it if this node is
/// already the owner. Shards replaced by a split or merge are retired, so no node can commit to
/// them again. The claim writes a new fencing token, so no atomic group prepared before the claim
/// can commit, even within the same epoch.
///
/// # Errors
/// Returns [`SubmitError::NotServed`] if another owner has the same or a later epoch.
pub(crate) async fn claim(
    store: &Arc<dyn Store>,
    node: &str,
    wanted: &[ShardClaim],
    retired: &[ShardId],
    mark: &Bytes,
) -> Result<Vec<HeldShard>, SubmitError> {
    for _ in 0..CLAIM_TRIES_MAX {
        let snapshot = store.begin().await?;
        let mut transaction = Transaction::at(store, Arc::clone(&snapshot));
        let mut held = Vec::with_capacity(wanted.len());
        let mut others = Vec::new();
        for wanted in wanted {
            let ShardClaim { shard, epoch, .. } = *wanted;
            let stored = stored_owner(&*snapshot, shard).await?;
            let other = stored.iter().filter(|(epoch, owner)| *epoch != RETIRED && owner != node);
            others.extend(other.map(|(_, owner)| owner.clone()));
            let claimed =
                HeldShard::new(wanted, epoch_for_claim(shard, stored.as_ref(), epoch, node)?, node);
            transaction.add_read_conflict(KeyRange::single(&claimed.key));
            transaction.set(claimed.key.clone(), claimed.row.clone());
            transaction.set(keys::hold_mark(shard.0), mark.clone());
            held.push(claimed);
        }
        for shard in retired {
            transaction.set(keys::owner(shard.0), encode_retired());
        }
        others.sort();
        others.dedup();
        generation::take_over(&*snapshot, &mut transaction, &others).await?;
        match store.commit(transaction.into_request()).await {
            Ok(_) => return Ok(held),
            // Another node claimed concurrently, or the result is unknown, so retry. If this claim
            // did take effect, the retry finds this node as the owner.
            Err(
                CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
            ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SubmitError::OutcomeUnknown)
}

/// Allocates the incarnation number for this run of the node. It is higher than those of all
/// earlier runs, so their commits that are still in transit have a lower number.
///
/// # Errors
/// Returns [`SubmitError`] if the store is unavailable.
pub(crate) async fn next_incarnation(
    store: &Arc<dyn Store>,
    node: &str,
) -> Result<u64, SubmitError> {
    let damaged = || SubmitError::Damaged { place: "incarnation row".to_owned() };
    let key = generation::run_key(node);
    for _ in 0..CLAIM_TRIES_MAX {
        let snapshot = store.begin().await?;
        let before = match snapshot.get(&key).await? {
            None => 0,
            Some(value) => u64::from_be_bytes((&value[..]).try_into().map_err(|_| damaged())?),
        };
        let mut transaction = Transaction::at(store, Arc::clone(&snapshot));
        transaction.add_read_conflict(KeyRange::single(&key));
        generation::join(&*snapshot, &mut transaction, node, before + 1).await?;
        transaction.set(key.clone(), (before + 1).to_be_bytes().to_vec());
        match store.commit(transaction.into_request()).await {
            Ok(_) => return Ok(before + 1),
            // Retry even if the result is unknown: at worst a number is skipped, which is harmless.
            Err(
                CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
            ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SubmitError::OutcomeUnknown)
}

/// Returns the epoch to write for a claim, given the stored epoch and owner.
fn epoch_for_claim(
    shard: ShardId,
    stored: Option<&(Epoch, String)>,
    wanted: Option<Epoch>,
    node: &str,
) -> Result<Epoch, SubmitError> {
    let Some((newest, owner)) = stored else { return Ok(wanted.unwrap_or(Epoch(1))) };
    match wanted {
        None => Ok(newest.next()),
        Some(epoch) if epoch > *newest || (epoch == *newest && owner == node) => Ok(epoch),
        Some(_) => Err(SubmitError::NotServed { shard: Some(shard.0) }),
    }
}

impl Ownership {
    pub(crate) fn add(&mut self, held: HeldShard) {
        self.held.insert(held.shard, held);
    }

    pub(crate) fn remove(&mut self, shard: ShardId) -> Option<HeldShard> {
        self.held.remove(&shard)
    }

    pub(crate) fn shards(&self) -> Vec<ShardId> {
        self.held.keys().copied().collect()
    }

    pub(crate) fn holds(&self, shard: ShardId) -> bool {
        self.held.contains_key(&shard)
    }

    /// Compares the stored epoch with this node's epoch (OWN-1).
    pub(crate) async fn check(
        &self,
        snapshot: &dyn Snapshot,
        shard: ShardId,
    ) -> Result<Fence, ReadError> {
        match self.held.get(&shard) {
            Some(held) => held.fence(snapshot).await,
            None => Ok(Fence::Lost),
        }
    }

    /// Compares the stored epoch with this node's epoch, using owner rows that were already read
    /// and are sorted by key.
    pub(crate) fn check_among(&self, rows: &[KeyValue], shard: ShardId) -> Fence {
        let Some(held) = self.held.get(&shard) else { return Fence::Lost };
        let place = rows.binary_search_by(|(key, _)| key.cmp(&held.key));
        held.fence_of(place.ok().and_then(|place| rows.get(place)).map(|(_, row)| row))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_needs_a_higher_epoch_or_existing_ownership_own_1() {
        let stored = (Epoch(5), "a".to_owned());
        let claim_epoch = |wanted, node| epoch_for_claim(ShardId(3), Some(&stored), wanted, node);
        assert_eq!(claim_epoch(None, "b"), Ok(Epoch(6)));
        assert_eq!(claim_epoch(Some(Epoch(7)), "b"), Ok(Epoch(7)));
        assert_eq!(claim_epoch(Some(Epoch(5)), "a"), Ok(Epoch(5)));
        let refused = Err(SubmitError::NotServed { shard: Some(3) });
        assert_eq!(claim_epoch(Some(Epoch(5)), "b"), refused);
        assert_eq!(claim_epoch(Some(Epoch(4)), "a"), refused);
        assert_eq!(epoch_for_claim(ShardId(3), None, None, "a"), Ok(Epoch(1)));
        assert_eq!(epoch_for_claim(ShardId(3), None, Some(Epoch(9)), "a"), Ok(Epoch(9)));
    }
}
