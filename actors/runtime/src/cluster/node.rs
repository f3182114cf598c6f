//! This node with its entities, its shards and its peers.

use std::sync::Arc;

use schema_types::ids::{ShardCount, ShardId};

use crate::cluster::peers::Peers;
use crate::cluster::shard_locks::ShardLocks;
use crate::commit::core::Core;
use crate::commit::head_keys::HeadKeys;
use crate::entity::residents::Entities;

/// The local node.
pub(crate) struct Node {
    pub(crate) core: Arc<Core>,
    pub(crate) entities: Arc<Entities>,
    pub(crate) peers: Peers,
    /// The number of equal shards that the store was created with.
    pub(crate) shard_count: ShardCount,
    pub(crate) shard_locks: ShardLocks,
    /// The keys trusted to sign audit log heads.
    pub(crate) head_keys: Arc<HeadKeys>,
}

impl Node {
    /// Returns the local or remote shard that contains `hash`, or `None` if this node cannot
    /// determine it.
    pub(crate) fn shard_at(&self, hash: u64) -> Option<ShardId> {
        let here = self.core.served.shard_of(hash);
        here.or_else(|| self.peers.forward().and_then(|forward| forward.shard_at(hash)))
    }
}
