//! The shard lifecycle: opens a shard that the cluster's shard plan assigns to this node, closes a
//! shard that the plan removes, and immediately stops serving a shard that another owner has
//! claimed (OWN-1).

use std::sync::Arc;

use actors_device::Device;
use actors_facility::Facility;
use actors_patient::Patient;
use bytes::Bytes;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::ShardId;
use tokio::sync::mpsc;

use crate::cluster::node::Node;
use crate::cluster::timer_rows;
use crate::commit::audit_log::load_shard;
use crate::commit::ownership::{self, HeldShard, ShardClaim};
use crate::entity::registry::Removal;
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::CLOSE_PAUSE_MS;
use crate::rows::owners;

/// The plan's assignment of a shard to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShardGrant {
    /// The shard.
    pub shard: ShardId,
    /// The shard's hash range.
    pub range: HashRange,
    /// The epoch in which the node owns the shard.
    pub epoch: Epoch,
    /// The shards that covered this range before a split or merge.
    pub inherits: Vec<ShardId>,
    /// The former shards that no longer exist. Once this shard is claimed, no node can commit to
    /// those shards.
    pub retires: Vec<ShardId>,
}

impl Node {
    /// Claims a shard in an epoch and starts accepting commands for its range. Idempotent within an
    /// epoch.
    ///
    /// # Errors
    /// Returns [`SubmitError::NotServed`] if another owner has the same or a later epoch, or
    /// another [`SubmitError`] if the store is unavailable or the shard's audit log is corrupt.
    pub(crate) async fn open_shard(&self, grant: &ShardGrant) -> Result<(), SubmitError> {
        let ShardGrant { shard, range, epoch, inherits, retires } = grant;
        let wanted = [ShardClaim { shard: *shard, range: *range, epoch: Some(*epoch) }];
        let name = &self.core.config.node;
        let mark = self.core.marks.fresh();
        for held in ownership::claim(&self.core.store, name, &wanted, retires, &mark).await? {
            for former in inherits {
                timer_rows::inherit(&self.core.store, &held, *former, *range).await?;
            }
            self.host(held, *range, &mark).await?;
        }
        Ok(())
    }

    /// Returns a shard's latest stored epoch and whether this node owns it. Used after a claim is
    /// rejected.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub(crate) async fn stored_epoch(
        &self,
        shard: ShardId,
    ) -> Result<Option<(Epoch, bool)>, SubmitError> {
        let snapshot = self.core.store.begin().await?;
        let stored = owners::stored_owner(&*snapshot, shard).await?;
        Ok(stored.map(|(epoch, node)| (epoch, node == self.core.config.node)))
    }

    /// Claims and opens every shard of a store that belongs to this node alone.
    pub(crate) async fn open_all(&self) -> Result<(), SubmitError> {
        // A store previously used by a cluster may no longer have its initial shards.
        let ranges = self.take_over().await?.ranges;
        let wanted: Vec<_> = ranges
            .into_iter()
            .map(|(shard, range)| ShardClaim { shard, range, epoch: None })
            .collect();
        let (name, mark) = (&self.core.config.node, self.core.marks.fresh());
        let claimed = ownership::claim(&self.core.store, name, &wanted, &[], &mark).await?;
        for (held, ShardClaim { range, .. }) in claimed.into_iter().zip(wanted) {
            self.host(held, range, &mark).await?;
        }
        Ok(())
    }

    /// Starts serving a claimed shard. The claim is durable, so no other node can write to the
    /// shard's audit log and a snapshot shows the true end of the log (AUD-2).
    async fn host(
        &self,
        held: HeldShard,
        range: HashRange,
        mark: &Bytes,
    ) -> Result<(), SubmitError> {
        let shard = held.shard;
        let _alone = self.shard_locks.lock(shard).await;
        if self.core.marks.is_open_in_other_epoch(&held) {
            // Another node may have owned the shard in the meantime, so resident entities may be
            // stale.
            self.release_shard_locked(shard, 0).await;
        }
        let snapshot = self.core.store.begin().await?;
        let log = load_shard(&*snapshot, shard, &self.head_keys).await?;
        self.core.marks.open(held.clone(), mark.clone());
        if !self.core.committer.open(held, log).await {
            return Err(SubmitError::ShuttingDown);
        }
        // Sweep the store for outbox messages that the previous owner did not deliver. They must
        // precede this owner's messages (ORD-1), so request a sweep before the shard is served. A
        // sweep finds them only once the shard is served, so request another afterwards.
        self.core.outbox.sweep();
        self.core.served.open(shard, range);
        self.core.outbox.sweep();
        Ok(())
    }

    /// Stops accepting commands for a shard, waits up to `grace_ms` for accepted commands to
    /// finish, and releases the shard. Returns `true` if all of them finished.
    pub(crate) async fn leave(&self, shard: ShardId, grace_ms: u64) -> bool {
        let _alone = self.shard_locks.lock(shard).await;
        self.release_shard_locked(shard, grace_ms).await
    }

    async fn release_shard_locked(&self, shard: ShardId, grace_ms: u64) -> bool {
        let Some(range) = self.core.served.range_of(shard) else { return true };
        self.core.served.close(shard);
        let patients = self.evict_range::<Patient>(range, grace_ms).await;
        let devices = self.evict_range::<Device>(range, grace_ms).await;
        let facilities = self.evict_range::<Facility>(range, grace_ms).await;
        // Closing waits for the shard's last batch. This also covers writes that bypass the entity
        // actors, such as standalone audit records.
        let is_open = self.core.committer.close(shard).await;
        self.core.marks.close(shard);
        self.core.served.remove(shard);
        patients && devices && facilities && is_open
    }

    /// Evicts each resident entity in a range once it is idle. After `grace_ms`, evicts the rest
    /// even if they are busy.
    async fn evict_range<E: HostedEntity>(&self, range: HashRange, grace_ms: u64) -> bool {
        let registry = E::registry(&self.entities);
        let mut left = registry.in_range(range);
        let mut waited_ms = 0;
        loop {
            left.retain(|slot| match registry.remove_idle(slot) {
                Removal::Done => {
                    self.entities.stop(slot);
                    false
                }
                Removal::Needed => true,
                Removal::Gone => false,
            });
            if left.is_empty() || waited_ms >= grace_ms {
                break;
            }
            tokio::time::sleep(std::time::Duration::from_millis(CLOSE_PAUSE_MS)).await;
            waited_ms += CLOSE_PAUSE_MS;
        }
        for slot in &left {
            // Fail the entity's uncommitted commands, because they were decided on state that this
            // node no longer owns.
            slot.residency.abandon();
            registry.remove_any(slot);
            self.entities.stop(slot);
        }
        left.is_empty()
    }
}

/// Releases the shards that other owners have claimed, as the losses are reported.
pub(crate) async fn release_lost_shards(node: Arc<Node>, mut lost: mpsc::Receiver<HeldShard>) {
    loop {
        let held = tokio::select! {
            biased;
            () = node.core.lifecycle.ended() => return,
            held = lost.recv() => held,
        };
        let Some(held) = held else { return };
        // Spawn a task, so that opening or releasing one shard does not delay the others.
        tokio::spawn(release_lost_shard(Arc::clone(&node), held));
    }
}

async fn release_lost_shard(node: Arc<Node>, held: HeldShard) {
    let _alone = node.shard_locks.lock(held.shard).await;
    // Skip a shard that has been reclaimed; its stale entities were evicted at that time.
    if !node.core.marks.is_open_in_other_epoch(&held) {
        node.release_shard_locked(held.shard, 0).await;
    }
}
