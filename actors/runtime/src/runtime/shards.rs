//! Shard management methods, for the component that assigns shards to this node.

use schema_types::cluster::Epoch;
use schema_types::ids::{EntityId, ShardCount, ShardId};

use super::Runtime;
use crate::cluster::layout::Layout;
use crate::cluster::shard_lifecycle::ShardGrant;
use crate::error::SubmitError;

impl Runtime {
    /// Returns the number of equal shards that the store was created with. See
    /// [`crate::trail::shards`] for the shards that exist now.
    #[must_use]
    pub fn shards(&self) -> ShardCount {
        self.node.shard_count
    }

    /// Claims a shard in an epoch and starts accepting commands for its range. Idempotent within an
    /// epoch.
    ///
    /// # Errors
    /// Returns [`SubmitError::NotServed`] if another owner has the same or a later epoch, or
    /// another [`SubmitError`] if the store is unavailable or the shard's audit log is corrupt.
    pub async fn open_shard(&self, grant: &ShardGrant) -> Result<(), SubmitError> {
        self.node.open_shard(grant).await
    }

    /// Stops accepting commands for a shard, but lets accepted commands continue. This is the first
    /// step of [`Runtime::close_shard`].
    pub fn fence_shard(&self, shard: ShardId) {
        self.node.core.served.close(shard);
    }

    /// Returns a shard's latest stored epoch and whether this node owns it. Used after a claim is
    /// rejected.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn stored_epoch(&self, shard: ShardId) -> Result<Option<(Epoch, bool)>, SubmitError> {
        self.node.stored_epoch(shard).await
    }

    /// Stops accepting commands for a shard, waits up to `grace_ms` for accepted commands to
    /// complete, and releases the shard. Commands still pending then either fail or are already
    /// being committed, in which case the store decides their outcome; the next owner sees every
    /// acknowledged command. Returns `true` if all commands completed.
    pub async fn close_shard(&self, shard: ShardId, grace_ms: u64) -> bool {
        self.node.leave(shard, grace_ms).await
    }

    /// Returns the shards for which this node accepts commands.
    #[must_use]
    pub fn open_shards(&self) -> Vec<ShardId> {
        self.node.core.served.open_shards()
    }

    /// Returns the local or remote shard that contains `hash`, or `None` if this node cannot
    /// determine it.
    #[must_use]
    pub fn shard_at(&self, hash: u64) -> Option<ShardId> {
        self.node.shard_at(hash)
    }

    /// Returns whether this node accepts commands for an entity.
    #[must_use]
    pub fn serves(&self, entity: &EntityId) -> bool {
        self.node.core.served.admit(entity.hash()).is_ok()
    }

    /// Returns the number of resident entities in shards that this node does not serve. It is zero
    /// in a steady state (OWN-1).
    #[must_use]
    pub fn resident_elsewhere(&self) -> usize {
        let entities = &self.node.entities;
        let (patients, devices) =
            (entities.patients.count_unserved(), entities.devices.count_unserved());
        patients + devices + entities.facilities.count_unserved()
    }

    /// Returns the current shard layout recorded in the store.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Layout::read`], or with [`SubmitError`] if the store is
    /// unavailable.
    pub async fn layout(&self) -> Result<Layout, SubmitError> {
        self.node.layout().await
    }

    /// Reads the layout in order to rebuild the shard plan, and moves each timer to the shard that
    /// now covers its entity. No node may have a shard of the store open.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Layout::read`], or with [`SubmitError`] if the store is
    /// unavailable.
    pub async fn take_over(&self) -> Result<Layout, SubmitError> {
        self.node.take_over().await
    }
}
