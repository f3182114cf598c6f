//! The contents of a plan: commands with their purposes, and operator-readable reasons why no other
//! shards move.

use consensus_control::{Command, Step};
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;
use thiserror::Error;

/// The purpose of a planned command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MovePurpose {
    /// Assigns an owner to an unowned shard.
    GiveOwner,
    /// Moves a shard off a draining node.
    Drain,
    /// Moves a shard out of a zone that has too large a share of the load.
    SpreadZones,
    /// Moves a shard off a node that is busier than others.
    Balance,
    /// Splits a hot shard.
    SplitHot,
    /// Moves a cold shard to its neighbour's owner, so that they can be merged.
    Gather,
    /// Merges two adjacent cold shards.
    MergeCold,
}

impl MovePurpose {
    /// Returns a stable code, for tables and metric labels.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::GiveOwner => "give-owner",
            Self::Drain => "drain",
            Self::SpreadZones => "spread-zones",
            Self::Balance => "balance",
            Self::SplitHot => "split-hot",
            Self::Gather => "gather",
            Self::MergeCold => "merge-cold",
        }
    }
}

/// The reason why a hot shard is not split.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum NotSplit {
    /// The range is too narrow to split, because individual keys are hot.
    #[error("its range is too narrow, individual keys are hot")]
    TooNarrow,
    /// The maximum number of shards has been reached.
    #[error("the maximum number of shards has been reached")]
    ShardLimit,
    /// The split feature has not been activated for the cluster.
    #[error("the feature is not active")]
    FeatureInactive,
}

/// The reason why shards are not moving, or what the planner is waiting for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum WaitReason {
    /// The control plane has no quorum and cannot commit proposals.
    #[error("the control plane has no quorum")]
    NoQuorum,
    /// The cluster has not been formed.
    #[error("the cluster has not been formed")]
    NotFormed,
    /// The placement rules are invalid.
    #[error("the placement rules are invalid")]
    RulesUnusable,
    /// No node can receive shards.
    #[error("no node that can receive shards is up; {shards} shards are waiting")]
    NoNodeUp {
        /// The number of shards waiting for an owner.
        shards: usize,
    },
    /// The limit on concurrent moves has been reached.
    #[error("{moving} shards are moving; the limit is {max}")]
    BudgetUsed {
        /// The number of moving shards, including those in this plan.
        moving: usize,
        /// The limit on concurrent moves.
        max: usize,
    },
    /// The limit on the load moved per round has been reached.
    #[error("this round moves {percent}% of the load, {max_percent}% is allowed")]
    ShareUsed {
        /// The load moved by this plan, in percent of the total.
        percent: u64,
        /// The limit, in percent of the total load.
        max_percent: u64,
    },
    /// The plan is full, and further commands are deferred to the next round.
    #[error("the plan is full at {max} commands")]
    PlanFull {
        /// The maximum number of commands in a plan.
        max: usize,
    },
    /// A shard is already moving.
    #[error("shard {} is moving (step {})", shard.0, step.name())]
    ShardMoving {
        /// The moving shard.
        shard: ShardId,
        /// The step that is due.
        step: Step,
    },
    /// A node is being drained.
    #[error("node {node} is draining, {shards_left} shards are left")]
    NodeDraining {
        /// The draining node.
        node: NodeId,
        /// The number of shards that the node still owns after this plan.
        shards_left: usize,
    },
    /// A draining node keeps a shard because no other node has spare capacity.
    #[error("node {node} keeps shard {}: no other node has capacity for it", shard.0)]
    NoRoom {
        /// The draining node.
        node: NodeId,
        /// The first shard that cannot be moved.
        shard: ShardId,
    },
    /// A node was filled beyond its capacity, because a shard had no owner.
    #[error("node {node} is over capacity because it was assigned unowned shards")]
    Overfull {
        /// The overloaded node.
        node: NodeId,
    },
    /// A zone exceeds its share of the load, and none of its shards can be moved elsewhere.
    #[error("zone {zone} has {percent}% of the load and no other zone can accept its shards")]
    ZoneFull {
        /// The zone's name.
        zone: String,
        /// The zone's share of the total load, in percent.
        percent: u64,
    },
    /// No move from the busiest node achieves the minimum gain.
    #[error(
        "node {node} is busiest; the best move gains {gain_percent}%, but {needed_percent}% is \
         required"
    )]
    NoBetterTarget {
        /// The busiest node.
        node: NodeId,
        /// The best available gain, in percent of the mean load, or 0 if there is no other node.
        gain_percent: u64,
        /// The minimum gain required, in percent of the mean load.
        needed_percent: u64,
    },
    /// A hot shard is not split.
    #[error("shard {} is hot and not split: {why}", shard.0)]
    HotNotSplit {
        /// The hot shard.
        shard: ShardId,
        /// The reason why it is not split.
        why: NotSplit,
    },
}

impl WaitReason {
    /// Returns a stable code for the reason.
    #[must_use]
    pub const fn code(&self) -> &'static str {
        match self {
            Self::NoQuorum => "no-quorum",
            Self::NotFormed => "not-formed",
            Self::RulesUnusable => "rules-unusable",
            Self::NoNodeUp { .. } => "no-node-up",
            Self::BudgetUsed { .. } => "budget-used",
            Self::ShareUsed { .. } => "share-used",
            Self::PlanFull { .. } => "plan-full",
            Self::ShardMoving { .. } => "shard-moving",
            Self::NodeDraining { .. } => "node-draining",
            Self::NoRoom { .. } => "no-room",
            Self::Overfull { .. } => "overfull",
            Self::ZoneFull { .. } => "zone-full",
            Self::NoBetterTarget { .. } => "no-better-target",
            Self::HotNotSplit { .. } => "hot-not-split",
        }
    }
}

/// A command to propose, with its purpose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedCommand {
    /// The command to propose.
    pub command: Command,
    /// The purpose of the command.
    pub purpose: MovePurpose,
}

/// The commands to propose in this round, in order, and the reasons why no other shards move.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Plan {
    /// The commands to propose.
    pub commands: Vec<PlannedCommand>,
    /// The reasons why no other shards move, most general first.
    pub reasons: Vec<WaitReason>,
}
