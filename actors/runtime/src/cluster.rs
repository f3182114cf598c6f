//! Cluster support: forwards commands to the owner of their shard, acquires and releases shards,
//! and applies command groups atomically to entities on any node.

pub(crate) mod backoff;
pub(crate) mod forward;
pub(crate) mod group;
pub(crate) mod layout;
pub(crate) mod node;
pub(crate) mod order;
pub(crate) mod peers;
pub mod remote;
pub(crate) mod serve;
pub(crate) mod serve_group;
pub(crate) mod shard_lifecycle;
pub(crate) mod shard_locks;
pub(crate) mod timer_rows;
