//! The reasons why a command has no effect: it is rejected as invalid, or ignored as stale or
//! duplicate. Each reason has a stable code for the command line.

use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::feature::Feature;
use crate::shard::Step;
use crate::stored;

/// The reason why a command was rejected. The proposer must take a different action.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Error)]
pub enum Refusal {
    /// The cluster has not been formed.
    #[error("the cluster has not been formed")]
    NotFormed,
    /// The cluster has already been formed by a different request.
    #[error("the cluster has already been formed")]
    AlreadyFormed,
    /// The proposal cannot be read.
    #[error("the proposal cannot be read")]
    Malformed,
    /// A field exceeds its limit, or is required but empty.
    #[error("{part} is empty or exceeds its limit")]
    PartLimit {
        /// The name of the field.
        part: String,
    },
    /// The maximum number of such items has been reached.
    #[error("the limit of {max} {what} has been reached")]
    TooMany {
        /// The kind of item.
        what: String,
        /// The limit.
        max: u64,
    },
    /// The feature is not active.
    #[error("{feature} is not active: not all nodes are known to support it")]
    FeatureInactive {
        /// The inactive feature.
        feature: Feature,
    },
    /// Some nodes do not support the feature.
    #[error("{feature} is missing on {} or more nodes, among them {}", nodes.len(), list(nodes))]
    FeatureMissing {
        /// The unsupported feature.
        feature: Feature,
        /// The first few nodes that lack the feature.
        #[serde(with = "stored")]
        nodes: Vec<NodeId>,
    },
    /// The node's software lacks a feature that is active.
    #[error("the software of the node is too old: {feature} is active")]
    SoftwareTooOld {
        /// The active feature that the node lacks.
        feature: Feature,
    },
    /// There is no such node.
    #[error("there is no node {node}")]
    NodeUnknown {
        /// The unknown node id.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// The node was removed, and its id is never reused.
    #[error("node {node} has left; it must join again with an empty disk")]
    NodeLeft {
        /// The removed node.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// The name belongs to another node.
    #[error("the name belongs to node {node}; remove that node first")]
    NameTaken {
        /// The node that has the name.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// Shards cannot be assigned to the node, because it is not up or is draining.
    #[error("shards cannot be assigned to node {node}: it is not up, or it is draining")]
    NodeNotUp {
        /// The node's id.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// The node still owns shards or has not finished releasing them.
    #[error("node {node} still has {shards} shards; drain it first")]
    NodeHasShards {
        /// The node's id.
        #[serde(with = "stored")]
        node: NodeId,
        /// The number of remaining shards.
        shards: u64,
    },
    /// A later incarnation of the node's process has already been recorded.
    #[error("a later incarnation of node {node} has already started")]
    IncarnationBehind {
        /// The node's id.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// The lease counter has not been unchanged for long enough.
    #[error("the lease of node {node} has not expired")]
    LeaseNotOver {
        /// The node that owns the lease.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// The node that reported an expired lease did not renew its own lease often enough during the
    /// observation, so the store may have stalled.
    #[error("the observer could not renew its own lease during the observation")]
    ObserverStalled,
    /// There is no such shard.
    #[error("there is no shard {}", shard.0)]
    ShardUnknown {
        /// The unknown shard id.
        #[serde(with = "stored")]
        shard: ShardId,
    },
    /// The shard is not in the epoch that the command expects.
    #[error("shard {} is in {current}", shard.0)]
    EpochMoved {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The shard's current epoch.
        #[serde(with = "stored")]
        current: Epoch,
    },
    /// The shard is not open.
    #[error("shard {} is moving (step {})", shard.0, step.name())]
    ShardMoving {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The step that is due.
        step: Step,
    },
    /// The shard is already in the requested state, or there is no move to cancel.
    #[error("shard {} is already in the requested state", shard.0)]
    NoChange {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
    },
    /// The hand-off is past the step at which this can be done.
    #[error("shard {} is at step {}: too late", shard.0, step.name())]
    StepPassed {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The step that is due.
        step: Step,
    },
    /// The hand-off is not yet at the step at which this can be done.
    #[error("shard {} is at step {}: too early", shard.0, step.name())]
    StepAhead {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
        /// The step that is due.
        step: Step,
    },
    /// The split point does not divide the shard's range.
    #[error("the split point does not divide the range of shard {}", shard.0)]
    SplitPoint {
        /// The shard's id.
        #[serde(with = "stored")]
        shard: ShardId,
    },
    /// The shards are not adjacent in the given order.
    #[error("the shards are not adjacent in the given order")]
    NotNeighbours,
    /// The shards have different owners; move one of them first.
    #[error("the shards have different owners; move one of them first")]
    OwnersDiffer,
    /// The epoch is higher than any that a healthy store could contain.
    #[error("the epoch is higher than any that a healthy store could contain")]
    EpochImplausible,
    /// The revision does not immediately follow the current revision.
    #[error("the current revision is {current}")]
    RevisionMoved {
        /// The current revision, or 0 if there is none.
        current: u64,
    },
    /// The content does not match its digest.
    #[error("the content does not match its digest")]
    DigestDiffers,
    /// A tree head that covers more records of this shard's audit log is already recorded.
    #[error(
        "a head of size {size} is already anchored: the log was truncated or this head is stale"
    )]
    AuditHeadBehind {
        /// The size of the anchored head, in records.
        size: u64,
    },
    /// A tree head with the same size but a different Merkle root is already recorded.
    #[error("a different head of size {size} is already anchored: the log was forked")]
    AuditHeadForked {
        /// The size of both heads, in records.
        size: u64,
    },
}

impl Refusal {
    /// Returns a stable code for the reason.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NotFormed => "not-formed",
            Self::AlreadyFormed => "already-formed",
            Self::Malformed => "malformed",
            Self::PartLimit { .. } => "part-limit",
            Self::TooMany { .. } => "too-many",
            Self::FeatureInactive { .. } => "feature-inactive",
            Self::FeatureMissing { .. } => "feature-missing",
            Self::SoftwareTooOld { .. } => "software-too-old",
            Self::NodeUnknown { .. } => "node-unknown",
            Self::NodeLeft { .. } => "node-left",
            Self::NameTaken { .. } => "name-taken",
            Self::NodeNotUp { .. } => "node-not-up",
            Self::NodeHasShards { .. } => "node-has-shards",
            Self::IncarnationBehind { .. } => "incarnation-behind",
            Self::LeaseNotOver { .. } => "lease-not-over",
            Self::ObserverStalled => "observer-stalled",
            Self::ShardUnknown { .. } => "shard-unknown",
            Self::EpochMoved { .. } => "epoch-moved",
            Self::ShardMoving { .. } => "shard-moving",
            Self::NoChange { .. } => "no-change",
            Self::StepPassed { .. } => "step-passed",
            Self::StepAhead { .. } => "step-ahead",
            Self::SplitPoint { .. } => "split-point",
            Self::NotNeighbours => "not-neighbours",
            Self::OwnersDiffer => "owners-differ",
            Self::EpochImplausible => "epoch-implausible",
            Self::RevisionMoved { .. } => "revision-moved",
            Self::DigestDiffers => "digest-differs",
            Self::AuditHeadBehind { .. } => "audit-head-behind",
            Self::AuditHeadForked { .. } => "audit-head-forked",
        }
    }
}

fn list(nodes: &[NodeId]) -> String {
    nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// The reason why a command was ignored. The proposer need not react; a node continues with the
/// steps that are now due.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Error)]
pub enum Ignored {
    /// The command has already been applied.
    #[error("the command has already been applied")]
    AlreadyDone,
    /// The report refers to an earlier epoch, or to a shard that no longer exists.
    #[error("the report refers to an earlier epoch")]
    EpochPassed,
    /// The report refers to an epoch that was never assigned.
    #[error("the report refers to an epoch that was never assigned")]
    EpochUnknown,
    /// Earlier steps have not been completed.
    #[error("earlier steps have not been completed")]
    StepAhead,
    /// Another node is responsible for the step.
    #[error("another node is responsible for the step")]
    NotItsTurn,
    /// The observation is older than the recorded lease counter.
    #[error("the observation is older than the recorded lease counter")]
    LeasePassed,
    /// The observation refers to an earlier or stopped incarnation of the process.
    #[error("the observation refers to another incarnation of the process")]
    RunPassed,
}

impl Ignored {
    /// Returns a stable code for the reason.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::AlreadyDone => "already-done",
            Self::EpochPassed => "epoch-passed",
            Self::EpochUnknown => "epoch-unknown",
            Self::StepAhead => "step-ahead",
            Self::NotItsTurn => "not-its-turn",
            Self::LeasePassed => "lease-passed",
            Self::RunPassed => "run-passed",
        }
    }
}
