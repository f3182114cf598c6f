//! Control plane commands. Each command states its precondition (an epoch, a revision or an
//! incarnation), so that stale and duplicate commands are detected when they are applied.

use schema_types::cluster::{Epoch, HashRange, NodeId};
use schema_types::ids::{ShardCount, ShardId, TenantId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::bytes::{Blob, Digest32, JoinKey};
use crate::feature::Feature;
use crate::limits::OBSERVER_RENEWALS_TO_REPORT;
use crate::node::{Drain, Node, NodeLifecycle, NodeSpec};
use crate::registry::TenantServiceStatus;
use crate::shard::{ShardEpoch, Step};
use crate::stored;
use crate::timeouts::Timeouts;

/// A command and the time at which it was proposed, by the proposer's clock. The time is for
/// display only and never affects a decision (TIME-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    /// The time at which the command was proposed.
    pub at: Timestamp,
    /// The proposed command.
    pub command: Command,
}

/// The parameters for forming a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Formation {
    /// The idempotency key of this request.
    pub join_key: JoinKey,
    /// The first node. It is assigned id 1 and must still be started.
    pub first: NodeSpec,
    /// The initial number of equal-sized shards.
    pub shards: u16,
    /// An epoch higher than any already in the store, or 0 for an empty store.
    #[serde(with = "stored")]
    pub epoch_floor: Epoch,
    /// The cluster's timeouts.
    pub timeouts: Timeouts,
    /// The store's existing shard layout, used when shards were split or merged and the control
    /// plane state that recorded this has been lost.
    #[serde(default, skip_serializing_if = "ExistingShardLayout::is_nothing")]
    pub taken_over: ExistingShardLayout,
}

/// The differences between the shard layout of an existing store and the initial layout of
/// equal-sized shards.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExistingShardLayout {
    /// The id and first hash of each shard whose start has moved or that was created by a split.
    /// Each shard extends to the start of the next.
    pub begins: Vec<(u16, u64)>,
    /// The initial shards that were merged into others.
    pub gone: Vec<u16>,
    /// A shard id higher than any assigned so far.
    pub next_id: u32,
}

impl ExistingShardLayout {
    /// Builds the layout from shards in hash order and the next unassigned shard id.
    #[must_use]
    pub fn from_ranges(ranges: &[(ShardId, HashRange)], count: ShardCount, next_id: u32) -> Self {
        let first = |shard| HashRange::equal(count, shard).map(HashRange::first);
        let differs = |(shard, range): &&(ShardId, HashRange)| first(*shard) != Some(range.first());
        let begins = ranges.iter().filter(differs).map(|(shard, range)| (shard.0, range.first()));
        let is_gone = |id: &u16| !ranges.iter().any(|(shard, _)| shard.0 == *id);
        let taken_over = Self {
            begins: begins.collect(),
            gone: (0..count.0).filter(is_gone).collect(),
            next_id,
        };
        let is_as_at_first = next_id <= u32::from(count.0)
            && taken_over.begins.is_empty()
            && taken_over.gone.is_empty();
        if is_as_at_first { Self::default() } else { taken_over }
    }

    /// Returns whether the layout is the initial one of equal-sized shards.
    #[must_use]
    pub const fn is_nothing(&self) -> bool {
        self.next_id == 0
    }

    /// Returns the shards with their hash ranges, or `None` if the ranges would have gaps or
    /// overlap.
    #[must_use]
    pub fn ranges(&self, count: ShardCount) -> Option<Vec<(ShardId, HashRange)>> {
        let equal = (0..count.0).map(ShardId).filter(|shard| {
            !self.gone.contains(&shard.0) && !self.begins.iter().any(|(id, _)| *id == shard.0)
        });
        let equal =
            equal.filter_map(|shard| Some((HashRange::equal(count, shard)?.first(), shard)));
        let moved = self.begins.iter().map(|(shard, first)| (*first, ShardId(*shard)));
        HashRange::parts(equal.chain(moved))
    }
}

/// A report that a node's process has started.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStart {
    /// The node that started.
    #[serde(with = "stored")]
    pub node: NodeId,
    /// The incarnation (run number) of the process, higher than all earlier ones. It is written to
    /// the lease row in the store by compare-and-set, so an earlier incarnation can no longer renew
    /// the lease.
    pub incarnation: u64,
    /// The lease counter that this incarnation wrote before sending the command, higher than all
    /// earlier ones.
    pub lease_counter: u64,
    /// The node's current description of itself.
    pub spec: NodeSpec,
}

/// An observation of a node's lease row in the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseObservation {
    /// The node that owns the lease.
    #[serde(with = "stored")]
    pub node: NodeId,
    /// The incarnation recorded in the row.
    pub incarnation: u64,
    /// The counter in the row. Each renewal is a commit that increments it.
    pub counter: u64,
    /// The time between the first and last successful reads of this counter value, in milliseconds
    /// on the observer's monotonic clock.
    pub unchanged_ms: u64,
    /// The number of renewals of the observer's own lease that the store accepted during that time.
    pub observer_renewals: u32,
}

impl LeaseObservation {
    /// Returns whether the lease should be declared expired. This requires more renewals by the
    /// observer than the state machine does when it applies `ObserveLease`. The stricter check is
    /// made here because the state machine's rule must be the same in all releases (DET-1).
    #[must_use]
    pub const fn is_over(&self, lease_ms: u64) -> bool {
        self.unchanged_ms >= lease_ms && self.observer_renewals >= OBSERVER_RENEWALS_TO_REPORT
    }

    /// Returns the commands that the leader should propose for this observation. Each is only
    /// proposed if the previous one was accepted.
    #[must_use]
    pub fn commands_to_propose(self, known: &Node, lease_ms: u64) -> Vec<Command> {
        let (is_over, is_news) = (self.is_over(lease_ms), self.counter > known.lease_counter);
        let observed = Command::ObserveLease(self);
        match known.life {
            // A later incarnation acquired the lease and died before reporting its start. The
            // recorded incarnation lost the lease to that later one and has therefore ended.
            NodeLifecycle::Up if is_over && self.incarnation > known.incarnation => {
                vec![Command::StopNode { node: self.node, incarnation: known.incarnation }]
            }
            // Propose the observation twice: the first records the new counter value, and the
            // second finds that value unchanged and expires the lease.
            NodeLifecycle::Up if is_over && is_news => vec![observed.clone(), observed],
            NodeLifecycle::Up if is_over => vec![observed],
            NodeLifecycle::Down if is_news && self.incarnation == known.incarnation => {
                vec![observed]
            }
            NodeLifecycle::Up
            | NodeLifecycle::Down
            | NodeLifecycle::Joining
            | NodeLifecycle::Stopped
            | NodeLifecycle::Left => Vec::new(),
        }
    }
}

/// A report that a step of a hand-off (the transfer of a shard to a new owner) has been completed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepReport {
    /// The node that completed the step.
    #[serde(with = "stored")]
    pub node: NodeId,
    /// The shard being handed off.
    #[serde(with = "stored")]
    pub shard: ShardId,
    /// The shard's epoch in the control plane state when the step became due.
    #[serde(with = "stored")]
    pub epoch: Epoch,
    /// The completed step.
    pub step: Step,
}

/// The desired state of a tenant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TenantChange {
    /// The tenant's id.
    #[serde(with = "stored")]
    pub tenant: TenantId,
    /// The current revision plus one, or 1 for a new tenant.
    pub revision: u64,
    /// Whether the tenant is served.
    pub standing: TenantServiceStatus,
    /// Settings that are opaque to the control plane.
    pub settings: Blob,
}

/// The desired state of a policy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyChange {
    /// The policy's name.
    pub name: String,
    /// The current version plus one, or 1 for a new policy.
    pub version: u64,
    /// SHA-256 of the content.
    pub digest: Digest32,
    /// The policy content. Empty content withdraws the policy without resetting its version.
    pub content: Blob,
}

/// The latest signed Merkle tree head of a shard's audit log (AUD-2).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditHeadChange {
    /// The node that anchors the head, that is, records it in the control plane.
    #[serde(with = "stored")]
    pub node: NodeId,
    /// The log's shard and the epoch in which the node owns it. If the shard was merged into
    /// another, the epoch is ignored and any node that is up may anchor its final head.
    pub holding: ShardEpoch,
    /// The number of records in the log.
    pub size: u64,
    /// The root of the Merkle tree over the records.
    pub root: Digest32,
    /// The signed head, exactly as stored.
    pub signed: Blob,
}

/// A control plane command. Any new command, or new field that changes the behaviour of an existing
/// command, requires a new [`Feature`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Forms the cluster. This happens only once.
    FormCluster(Formation),
    /// Changes the cluster's timeouts.
    SetTimeouts(Timeouts),
    /// Activates a feature that all nodes support.
    ActivateFeature(Feature),
    /// Adds a node and assigns its id.
    JoinNode {
        /// The idempotency key of this request.
        join_key: JoinKey,
        /// The node's description of itself.
        spec: NodeSpec,
    },
    /// Reports that a node's process has started. The node reclaims its shards in new epochs.
    StartNode(NodeStart),
    /// Reports that a node's process is about to exit.
    StopNode {
        /// The node that is stopping.
        #[serde(with = "stored")]
        node: NodeId,
        /// The incarnation that is stopping.
        incarnation: u64,
    },
    /// Reports an observation of a node's lease.
    ObserveLease(LeaseObservation),
    /// Requests that all shards be moved off a node.
    DrainNode {
        /// The node to drain.
        #[serde(with = "stored")]
        node: NodeId,
        /// The purpose of the drain.
        drain: Drain,
        /// The requesting incarnation, if the node drains itself. The command then does not apply
        /// to a later incarnation.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        incarnation: Option<u64>,
    },
    /// Ends a drain, so that the node can be assigned shards again.
    ResumeNode {
        /// The node to resume.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// Permanently removes a node that has no shards or is down.
    RemoveNode {
        /// The node to remove.
        #[serde(with = "stored")]
        node: NodeId,
    },
    /// Assigns a shard to an owner in a new epoch, whether the shard is open, moving or unowned.
    MoveShard {
        /// The shard and its expected epoch.
        holding: ShardEpoch,
        /// The new owner.
        #[serde(with = "stored")]
        to: NodeId,
    },
    /// Returns a moving shard to its previous owner, provided that the previous owner has not yet
    /// released it.
    CancelMove(ShardEpoch),
    /// Stops waiting for a shard's previous owner. Once the new owner has claimed the shard, the
    /// store rejects the previous owner's commits (OWN-1).
    SkipSource(ShardEpoch),
    /// Removes a shard's owner, because the owner is making no progress or is giving the shard up.
    ReleaseShard(ShardEpoch),
    /// Reports a completed hand-off step.
    ReportStep(StepReport),
    /// Reports that a node could not claim a shard, because the store already has a higher epoch
    /// than the one that the node was going to write.
    RaiseEpoch {
        /// The claiming node.
        #[serde(with = "stored")]
        node: NodeId,
        /// The shard and its epoch in the control plane state.
        holding: ShardEpoch,
        /// The epoch found in the store.
        #[serde(with = "stored")]
        stored: Epoch,
    },
    /// Splits an open shard in two.
    SplitShard {
        /// The shard and its expected epoch.
        holding: ShardEpoch,
        /// The first hash of the upper shard, which gets a new id.
        at: u64,
    },
    /// Merges two adjacent open shards that have the same owner. The result keeps the id of the
    /// lower shard.
    MergeShards {
        /// The shard with the lower hash range.
        lower: ShardEpoch,
        /// The adjacent shard with the higher hash range.
        upper: ShardEpoch,
    },
    /// Adds or changes a tenant.
    PutTenant(TenantChange),
    /// Adds, changes or withdraws a policy.
    PutPolicy(PolicyChange),
    /// Records the latest signed tree head of a shard's audit log, so that a later truncation or
    /// rewrite of the log can be detected.
    AnchorAuditHead(AuditHeadChange),
}

impl Command {
    /// Returns the feature that must be active for this command to be accepted.
    #[must_use]
    pub const fn feature(&self) -> Feature {
        match self {
            Self::SplitShard { .. } | Self::MergeShards { .. } => Feature::SPLIT_AND_MERGE,
            Self::FormCluster(formation) if !formation.taken_over.is_nothing() => {
                Feature::SHARDS_TAKEN_OVER
            }
            Self::FormCluster(_)
            | Self::SetTimeouts(_)
            | Self::ActivateFeature(_)
            | Self::JoinNode { .. }
            | Self::StartNode(_)
            | Self::StopNode { .. }
            | Self::ObserveLease(_)
            | Self::DrainNode { .. }
            | Self::ResumeNode { .. }
            | Self::RemoveNode { .. }
            | Self::MoveShard { .. }
            | Self::CancelMove(_)
            | Self::SkipSource(_)
            | Self::ReleaseShard(_)
            | Self::ReportStep(_)
            | Self::RaiseEpoch { .. }
            | Self::PutTenant(_)
            | Self::PutPolicy(_)
            | Self::AnchorAuditHead(_) => Feature::BASE,
        }
    }

    /// Returns the command's stable name, for logs and metric labels.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::FormCluster(_) => "form-cluster",
            Self::SetTimeouts(_) => "set-timeouts",
            Self::ActivateFeature(_) => "activate-feature",
            Self::JoinNode { .. } => "join-node",
            Self::StartNode(_) => "start-node",
            Self::StopNode { .. } => "stop-node",
            Self::ObserveLease(_) => "observe-lease",
            Self::DrainNode { .. } => "drain-node",
            Self::ResumeNode { .. } => "resume-node",
            Self::RemoveNode { .. } => "remove-node",
            Self::MoveShard { .. } => "move-shard",
            Self::CancelMove(_) => "cancel-move",
            Self::SkipSource(_) => "skip-source",
            Self::ReleaseShard(_) => "release-shard",
            Self::ReportStep(_) => "report-step",
            Self::RaiseEpoch { .. } => "raise-epoch",
            Self::SplitShard { .. } => "split-shard",
            Self::MergeShards { .. } => "merge-shards",
            Self::PutTenant(_) => "put-tenant",
            Self::PutPolicy(_) => "put-policy",
            Self::AnchorAuditHead(_) => "anchor-audit-head",
        }
    }
}
