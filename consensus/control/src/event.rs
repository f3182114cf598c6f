//! Control plane events. Each contains the complete new record, so applying it is a single insert,
//! and a short description of the change for logs and the console.

use schema_types::cluster::NodeId;
use schema_types::ids::{ShardId, TenantId};
use serde::{Deserialize, Serialize};

use crate::bytes::JoinKey;
use crate::feature::Feature;
use crate::node::Node;
use crate::refusal::{Ignored, Refusal};
use crate::registry::{AuditHead, Policy, Tenant};
use crate::shard::{Shard, ShardEpoch, Step};
use crate::stored;
use crate::timeouts::Timeouts;

/// The kind of change to a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeChange {
    /// The node was assigned its id.
    Joined,
    /// The node's process started.
    Started,
    /// The node's process reported that it is exiting.
    Stopped,
    /// A renewal of the node's lease was observed.
    LeaseRenewed,
    /// The node's lease expired.
    WentDown,
    /// The node renewed its lease after it had expired.
    CameBack,
    /// The node started draining its shards.
    DrainBegun,
    /// The node can be assigned shards again.
    DrainEnded,
    /// The node was removed from the cluster.
    Left,
}

/// The kind of change to a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShardChange {
    /// The shard was created, at cluster formation or by a split.
    Created,
    /// The shard was assigned to a new owner, or to the same owner in a new epoch.
    Given,
    /// The shard no longer has an owner.
    Released,
    /// The hand-off no longer waits for the previous owner.
    SourceSkipped,
    /// A hand-off step was completed.
    Stepped(Step),
    /// The owner started serving the shard.
    Opened,
    /// The shard that this one was split from has been claimed, so this one can be claimed too.
    Freed,
    /// The shard was split and now covers the lower part of its former range.
    Split,
    /// The shard absorbed its neighbour.
    Merged,
}

/// A change to the control plane state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// The cluster was formed.
    ClusterFormed {
        /// The idempotency key of the formation request.
        join_key: JoinKey,
        /// The initial number of equal-sized shards.
        shards: u16,
        /// The cluster's timeouts.
        timeouts: Timeouts,
        /// A shard id higher than any assigned by an earlier cluster.
        shard_next: u32,
    },
    /// The timeouts were changed.
    TimeoutsSet(Timeouts),
    /// A feature was activated, so its commands are now accepted.
    FeatureActivated(Feature),
    /// A node's record was created or updated.
    NodeChanged {
        /// The node's id.
        #[serde(with = "stored")]
        node: NodeId,
        /// The kind of change.
        change: NodeChange,
        /// The new record.
        record: Box<Node>,
    },
    /// The record of a node that had left was deleted.
    NodeForgotten {
        /// The node's id.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// A shard's record was created or updated.
    ShardChanged {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The kind of change.
        change: ShardChange,
        /// The new record.
        record: Box<Shard>,
    },
    /// A shard was merged into another and no longer exists.
    ShardRetired {
        /// The retired shard.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The shard that now covers its range.
        #[serde(with = "stored")]
        into: ShardId,
    },
    /// A tenant's record was created or updated.
    TenantChanged {
        /// The tenant's id.
        #[serde(with = "stored")]
        tenant: TenantId,
        /// The new record.
        record: Tenant,
    },
    /// A policy's record was created or updated.
    PolicyChanged {
        /// The policy's name.
        name: String,
        /// The new record.
        record: Policy,
    },
    /// A newer signed tree head of an audit log was recorded.
    AuditHeadAnchored {
        /// The shard that the log belongs to.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The head.
        head: AuditHead,
    },
}

/// The value that a successful command returns to its proposer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandReply {
    /// Success, with no value.
    Done,
    /// A node's id.
    Node(#[serde(with = "stored")] NodeId),
    /// A shard and its epoch.
    Shard(ShardEpoch),
}

/// The outcome of a proposal, which is identical on every node that applies the same log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The command was applied.
    Done {
        /// The value returned to the proposer.
        answer: CommandReply,
        /// The resulting events in order, or none if the command had already been applied. They are
        /// only used by the applying node and are not serialised, because there can be one for each
        /// of a node's shards.
        #[serde(skip)]
        events: Vec<Event>,
    },
    /// The command was stale or a duplicate. No action is needed.
    Ignored(Ignored),
    /// The command was rejected.
    Refused(Refusal),
    /// The cluster uses a feature that this release does not support. Nothing was applied, and the
    /// process must stop before its state diverges from that of the other nodes.
    MustStop {
        /// The unsupported feature.
        feature: Feature,
    },
}

impl Outcome {
    /// Returns whether the command took effect, now or earlier.
    #[must_use]
    pub const fn is_done(&self) -> bool {
        matches!(self, Self::Done { .. } | Self::Ignored(Ignored::AlreadyDone))
    }

    /// Returns the events that the command produced.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        match self {
            Self::Done { events, .. } => events,
            Self::Ignored(_) | Self::Refused(_) | Self::MustStop { .. } => &[],
        }
    }

    /// Returns a stable code for the outcome or its reason, for metric labels and the command line.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::Done { .. } => "done",
            Self::Ignored(reason) => reason.code(),
            Self::Refused(refusal) => refusal.code(),
            Self::MustStop { .. } => "must-stop",
        }
    }
}
