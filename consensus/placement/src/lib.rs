//! The shard placement planner. From the control plane state and load metrics, it computes the
//! commands to propose and the reasons why no other shards move. It is pure and stateless: it reads
//! no clock and proposes nothing itself, so a new leader continues where the previous one stopped.
//!
//! [`plan`] plans one round, and [`lint()`] validates a plan before it is proposed.

mod cluster_view;
pub mod limits;
pub mod lint;
mod owners;
mod ranges;
pub mod reason;
pub mod rules;

use cluster_view::ProjectedCluster;
use consensus_control::{ControlState, WaitsFor};

pub use lint::{PlanFault, lint};
pub use reason::{MovePurpose, NotSplit, Plan, PlannedCommand, WaitReason};
pub use rules::{NodeCapacityMetrics, PlacementMetrics, Rules, RulesError, ShardLoadMetrics};

/// The input of the planner in one round.
#[derive(Debug, Clone, Copy)]
pub struct PlannerInput<'a> {
    /// The control plane state, as applied on this node.
    pub state: &'a ControlState,
    /// The measured loads and node capacities.
    pub figures: &'a PlacementMetrics,
    /// Whether the control plane can currently commit proposals.
    pub has_quorum: bool,
}

/// Plans one round. If loads, nodes and rules are constant and every command is carried out,
/// repeated rounds converge to an empty plan. Costs one pass over all shards, plus one pass over
/// all nodes per command.
#[must_use]
pub fn plan(observed: PlannerInput<'_>, rules: &Rules) -> Plan {
    let PlannerInput { state, figures, has_quorum } = observed;
    if let Some(reason) = planning_blocker(state, has_quorum, rules) {
        return Plan { commands: Vec::new(), reasons: vec![reason] };
    }
    let mut picture = ProjectedCluster::new(state, figures, rules);
    owners::assign_unowned_shards(&mut picture);
    owners::drain(&mut picture);
    ranges::merge_cold(&mut picture);
    ranges::split_hot(&mut picture);
    owners::spread_zones(&mut picture);
    owners::balance(&mut picture);
    report_moving_shards(&mut picture);
    let plan = picture.plan;
    debug_assert_eq!(lint(state, plan.commands.iter().map(|planned| &planned.command)), Ok(()));
    plan
}

/// Returns the reason why no planning is possible, if any.
fn planning_blocker(state: &ControlState, has_quorum: bool, rules: &Rules) -> Option<WaitReason> {
    if !has_quorum {
        return Some(WaitReason::NoQuorum);
    }
    if state.cluster().is_none() {
        return Some(WaitReason::NotFormed);
    }
    if rules.check().is_err() {
        return Some(WaitReason::RulesUnusable);
    }
    let is_any_up = state.nodes().values().any(consensus_control::Node::may_get_shards);
    let shards =
        state.waiting_shards().filter(|paused| paused.waits_for == WaitsFor::Owner).count();
    (!is_any_up).then_some(WaitReason::NoNodeUp { shards })
}

/// Adds a reason for each shard that is already moving.
fn report_moving_shards(picture: &mut ProjectedCluster<'_>) {
    for shard in picture.state.not_open() {
        let hand_off = picture.state.shards().get(shard).filter(|it| it.owner.is_some());
        let Some(hand_off) = hand_off.and_then(|it| it.hand_off.as_ref()) else { continue };
        picture.add_reason(WaitReason::ShardMoving { shard: *shard, step: hand_off.step });
    }
}
