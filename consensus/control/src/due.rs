//! Pending work: the next shard hand-off steps of each node, and the shards that are not serving
//! requests. Both are derived from the state alone, so a restarted node or a newly elected leader
//! can resume the work.

use schema_types::cluster::{Epoch, HashRange, NodeId};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;

use crate::command::{Command, StepReport};
use crate::shard::{HandOff, HandOffCause, Shard, ShardEpoch, Step};
use crate::state::ControlState;

/// A hand-off step that a node must perform next. Steps are idempotent.
///
/// - `Fence`, `Drain`: for each shard in `closes`, stop accepting new work, then finish the work in
///   progress.
/// - `Claim`: in one transaction, write `(epoch, node)` to `own/{shard}` and, if set, to
///   `own/{retires}`, provided that each row is absent or has a lower epoch. A row that already has
///   exactly this value needs no change. If a row has a higher epoch, or the same epoch and another
///   node, propose [`Command::RaiseEpoch`].
/// - `Load`: read the data that the shard needs before it can serve requests.
/// - `Open`: start serving requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DueStep {
    /// The step to perform.
    pub step: Step,
    /// The shard being handed off.
    pub shard: ShardId,
    /// The shard's epoch in the control plane state, which the step report must include.
    pub epoch: Epoch,
    /// The shard's hash range.
    pub range: HashRange,
    /// For `Fence` and `Drain`: the shards to release, with the epochs in which the node owns them.
    pub closes: Vec<ShardEpoch>,
    /// For `Claim`: the shard that was merged into this one.
    pub retires: Option<ShardId>,
    /// For `Claim`: the shard that previously covered part of the hash range.
    pub inherits: Option<ShardId>,
}

impl DueStep {
    /// Returns the command that reports this step as completed by `node`.
    #[must_use]
    pub fn done_by(&self, node: NodeId) -> Command {
        let Self { shard, epoch, step, .. } = *self;
        Command::ReportStep(StepReport { node, shard, epoch, step })
    }
}

/// The condition that a shard is waiting for before it can open.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitsFor {
    /// A node must perform a step.
    Node {
        /// The responsible node.
        node: NodeId,
        /// The step to perform.
        step: Step,
    },
    /// The planner must assign the shard to a node.
    Owner,
    /// Another shard must be claimed first.
    Shard(ShardId),
}

/// The status of a shard that is not open, as shown to operators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WaitingShard {
    /// The shard and its epoch.
    pub holding: ShardEpoch,
    /// The cause of the hand-off.
    pub why: HandOffCause,
    /// The condition that the shard is waiting for.
    pub waits_for: WaitsFor,
    /// The time since which the shard has not been open.
    pub since: Timestamp,
    /// The time since which the shard has been waiting for the current condition.
    pub step_since: Timestamp,
    /// The number of assigned owners that failed to open the shard.
    pub failures: u32,
}

fn waits_for(record: &Shard, hand_off: &HandOff) -> WaitsFor {
    let step = hand_off.step;
    match (record.responsible_node(), hand_off.waits_for) {
        (None, _) => WaitsFor::Owner,
        (Some(_), Some(shard)) => WaitsFor::Shard(shard),
        (Some(node), None) => WaitsFor::Node { node, step },
    }
}

impl ControlState {
    /// Returns the steps that `node` should perform now. Only examines shards whose next step is
    /// this node's responsibility.
    #[must_use]
    pub fn due_actions(&self, node: NodeId) -> Vec<DueStep> {
        let due = self.shards.awaiting_step_by(node).filter_map(|shard| {
            let record = self.shards.get(shard)?;
            let hand_off = record.hand_off.as_ref()?;
            if hand_off.waits_for.is_some() {
                return None;
            }
            let closes = hand_off.source.as_ref().map(|source| source.closes.clone());
            Some(DueStep {
                step: hand_off.step,
                shard,
                epoch: record.epoch,
                range: record.range,
                closes: closes.unwrap_or_default(),
                retires: hand_off.retires.filter(|_| hand_off.step == Step::Claim),
                inherits: hand_off.inherits.filter(|_| hand_off.step == Step::Claim),
            })
        });
        due.collect()
    }

    /// Returns whether a node may keep a shard in the given epoch: either it owns the shard, or it
    /// is the previous owner and has not finished releasing it. Otherwise the node drops the shard
    /// and redirects callers. In any case, the store rejects its commits after the next claim
    /// (OWN-1).
    #[must_use]
    pub fn may_hold(&self, node: NodeId, holding: ShardEpoch) -> bool {
        let is_owner = self
            .shards
            .get(holding.shard)
            .is_some_and(|record| record.owner == Some(node) && record.epoch == holding.epoch);
        is_owner
            || self.shards.sources_of(node).any(|shard| {
                let source = self.shards.get(shard).and_then(Shard::source);
                source.is_some_and(|source| source.closes.contains(&holding))
            })
    }

    /// Returns every shard that is not open, with the reason.
    pub fn waiting_shards(&self) -> impl Iterator<Item = WaitingShard> {
        self.shards.not_open().iter().filter_map(|shard| {
            let record = self.shards.get(*shard)?;
            let hand_off = record.hand_off.as_ref()?;
            Some(WaitingShard {
                holding: ShardEpoch { shard: *shard, epoch: record.epoch },
                why: hand_off.why,
                waits_for: waits_for(record, hand_off),
                since: hand_off.since,
                step_since: hand_off.step_since,
                failures: hand_off.failures,
            })
        })
    }
}
