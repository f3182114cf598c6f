//! Ownership of shards as the store knows it (OWN-1): who holds which shard in which epoch.

use std::collections::BTreeMap;
use std::sync::Arc;

use actors_store::{
    CommitError, KeyRange, KeyValue, ReadError, Snapshot, Store, Transaction, keys,
};
use bytes::Bytes;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::ShardId;

use crate::error::SubmitError;
use crate::rows::moments::generation;
use crate::rows::owners::{RETIRED, encode, encode_retired, stored};

/// Claims of one shard that met another node's claim before they give up.
const CLAIM_TRIES_MAX: usize = 8;

/// A shard that this node holds.
#[derive(Debug, Clone)]
pub(crate) struct HeldShard {
    pub(crate) shard: ShardId,
    key: Bytes,
    /// The owner row as it must be.
    row: Bytes,
}

/// The shards that this node holds and the epochs in which it does.
#[derive(Debug, Default)]
pub(crate) struct Ownership {
    held: BTreeMap<ShardId, HeldShard>,
}

/// What the store says about a shard.
pub(crate) enum Fence {
    /// It is ours; the range must be in the read set.
    Ours(KeyRange),
    /// Another owner, or another epoch.
    Lost,
}

impl HeldShard {
    /// Whether the store still says that the shard is ours, and what must be in the read set of a
    /// commit that relies on it: a read-conflict range alone does not fence, because a stale owner
    /// with a fresh read version would pass (OWN-1).
    pub(crate) async fn fence(&self, snapshot: &dyn Snapshot) -> Result<Fence, ReadError> {
        Ok(self.fence_of(snapshot.get(&self.key).await?.as_ref()))
    }

    fn fence_of(&self, stored: Option<&Bytes>) -> Fence {
        let is_ours = self.is_row(stored);
        if is_ours { Fence::Ours(KeyRange::single(&self.key)) } else { Fence::Lost }
    }

    /// The owner row as it must be.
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

/// A shard that is to be claimed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShardClaim {
    pub(crate) shard: ShardId,
    /// The hashes in it from now on.
    pub(crate) range: HashRange,
    /// The epoch that the plan names; without a plan the next one.
    pub(crate) epoch: Option<Epoch>,
}

/// Claims shards by compare-and-set, all or none: each epoch grows, earlier owners are fenced.
/// With a wanted epoch that one, which must be above the stored one or ours already. Shards that
/// these came from by a split or a merge are retired: nobody can commit under them again. The mark
/// is a new one: what was held under an earlier one is held no more, also in the same epoch.
///
/// # Errors
/// [`SubmitError::NotServed`] when another owner has that epoch or a newer one.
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
            let stored = stored(&*snapshot, shard).await?;
            let other = stored.iter().filter(|(epoch, owner)| *epoch != RETIRED && owner != node);
            others.extend(other.map(|(_, owner)| owner.clone()));
            let claimed = HeldShard::new(wanted, judge(shard, stored.as_ref(), epoch, node)?, node);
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
        generation::take_over((&*snapshot, &mut transaction), &others).await?;
        match store.commit(transaction.into_request()).await {
            Ok(_) => return Ok(held),
            // Somebody claimed meanwhile, or it is not known whether we did: look again. A claim
            // of ours that took effect is found as ours.
            Err(
                CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
            ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SubmitError::OutcomeUnknown)
}

/// A number for this run of the node, above those of all its earlier runs: commits of an earlier
/// run that are still on their way come under a lower one.
///
/// # Errors
/// [`SubmitError`] when the store cannot be used.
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
        generation::join((&*snapshot, &mut transaction), (node, before + 1)).await?;
        transaction.set(key.clone(), (before + 1).to_be_bytes().to_vec());
        match store.commit(transaction.into_request()).await {
            Ok(_) => return Ok(before + 1),
            // A number that was taken and not used is no loss.
            Err(
                CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
            ) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Err(SubmitError::OutcomeUnknown)
}

/// The epoch to write over what is stored.
fn judge(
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

    /// Compares the stored epoch with ours (OWN-1).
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

    /// The same among owner rows that were read, in the order of their keys.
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
    fn a_claim_is_above_what_is_stored_or_ours_already_own_1() {
        let stored = (Epoch(5), "a".to_owned());
        let judged = |wanted, node| judge(ShardId(3), Some(&stored), wanted, node);
        assert_eq!(judged(None, "b"), Ok(Epoch(6)));
        assert_eq!(judged(Some(Epoch(7)), "b"), Ok(Epoch(7)));
        assert_eq!(judged(Some(Epoch(5)), "a"), Ok(Epoch(5)));
        let refused = Err(SubmitError::NotServed { shard: Some(3) });
        assert_eq!(judged(Some(Epoch(5)), "b"), refused);
        assert_eq!(judged(Some(Epoch(4)), "a"), refused);
        assert_eq!(judge(ShardId(3), None, None, "a"), Ok(Epoch(1)));
        assert_eq!(judge(ShardId(3), None, Some(Epoch(9)), "a"), Ok(Epoch(9)));
    }
}
