//! The control plane's record of a cluster node.

use std::collections::BTreeSet;

use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::bytes::{JoinKey, PublicKey};
use crate::feature::Feature;
use crate::limits::{ADDRESS_BYTES_MAX, FEATURES_MAX, NAME_BYTES_MAX};
use crate::stored;

/// The description that a node reports when it joins and each time it starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSpec {
    /// The name chosen by the operator, unique among nodes that have not left.
    pub name: String,
    /// The `host:port` of its RPC listener for clients.
    pub rpc_address: String,
    /// The `host:port` to which other nodes forward calls for its patients, devices and facilities.
    pub internal_address: String,
    /// The `host:port` of its Raft listener.
    pub raft_address: String,
    /// The `host:port` of its HTTP listener.
    pub http_address: String,
    /// The node's failure domain, such as a rack, a room or a site.
    pub zone: String,
    /// The software version, for display only.
    pub version: String,
    /// The features that its software supports.
    pub features: BTreeSet<Feature>,
    /// The public key that verifies the node's signatures on audit log tree heads. The next owner
    /// of the node's shards needs it (AUD-2).
    pub audit_key: PublicKey,
}

impl NodeSpec {
    /// Returns whether every field is within its size limit and no required field is empty.
    pub(crate) fn is_within_limits(&self) -> bool {
        let names = [&self.name, &self.zone, &self.version];
        let addresses =
            [&self.rpc_address, &self.internal_address, &self.raft_address, &self.http_address];
        !self.name.is_empty()
            && names.iter().all(|name| name.len() <= NAME_BYTES_MAX)
            && addresses.iter().all(|address| address.len() <= ADDRESS_BYTES_MAX)
            && self.features.len() <= FEATURES_MAX
    }
}

/// The purpose of a drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Drain {
    /// The node is going to restart, and its next start ends the drain.
    ForRestart,
    /// The node is going to leave, and only an operator can end the drain.
    ForGood,
}

/// The lifecycle state of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeLifecycle {
    /// The node has an id but has not started yet.
    Joining,
    /// The node is renewing its lease.
    Up,
    /// The node's lease has expired. A renewal or a restart brings it back up.
    Down,
    /// The node reported that it was stopping. Only a restart brings it back up.
    Stopped,
    /// The node was permanently removed.
    Left,
}

/// A summary of a node's lifecycle and drain state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum NodeState {
    /// The node has an id but has not started yet.
    Joining,
    /// The node is running and can own shards.
    Up,
    /// The node is running and its shards are being moved away.
    Draining,
    /// The node has stopped or its lease has expired.
    Down,
    /// The node was removed.
    Left,
}

impl NodeState {
    /// Returns the lower-case name, for tables and metric labels.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Joining => "joining",
            Self::Up => "up",
            Self::Draining => "draining",
            Self::Down => "down",
            Self::Left => "left",
        }
    }
}

/// A node's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The idempotency key of the join request that created this record.
    pub join_key: JoinKey,
    /// The node's latest description of itself.
    pub spec: NodeSpec,
    /// The latest recorded run number of the node's process. It is 0 before the first start and
    /// increases with each start.
    pub incarnation: u64,
    /// The lifecycle state.
    pub life: NodeLifecycle,
    /// The purpose of the drain, if the node is being drained.
    pub drain: Option<Drain>,
    /// The highest lease counter observed in the store. It never decreases.
    pub lease_counter: u64,
    /// When that counter was reported, by the reporter's clock. For display only, never for safety
    /// decisions (TIME-1).
    #[serde(with = "stored")]
    pub lease_at: Timestamp,
    /// When the node entered its current state, by the reporter's clock.
    #[serde(with = "stored")]
    pub since: Timestamp,
}

impl Node {
    /// Returns the node's summarised state.
    #[must_use]
    pub fn state(&self) -> NodeState {
        match self.life {
            NodeLifecycle::Joining => NodeState::Joining,
            NodeLifecycle::Up if self.drain.is_some() => NodeState::Draining,
            NodeLifecycle::Up => NodeState::Up,
            NodeLifecycle::Down | NodeLifecycle::Stopped => NodeState::Down,
            NodeLifecycle::Left => NodeState::Left,
        }
    }

    /// Returns whether the node is up, even if it is draining.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        self.life == NodeLifecycle::Up
    }

    /// Returns whether shards can be assigned to the node.
    #[must_use]
    pub fn may_get_shards(&self) -> bool {
        self.state() == NodeState::Up
    }
}
