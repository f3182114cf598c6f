//! The planner's projected view of the cluster: the load and shards of each node and zone after all
//! running and planned moves. This prevents successive decisions from overloading one node. A
//! shard's cost is its load plus the fixed `Rules::shard_cost`. The cost of a node or zone is the
//! sum over its shards.

use std::collections::{BTreeMap, BTreeSet};

use consensus_control::{Command, ControlState, ShardEpoch};
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;

use crate::limits::{PLAN_COMMANDS_MAX, REASONS_MAX, ZONE_SLACK_PERCENT};
use crate::reason::{MovePurpose, Plan, PlannedCommand, WaitReason};
use crate::rules::{PlacementMetrics, Rules};

/// The fixed-point scale of relative loads, which keeps integer arithmetic precise enough.
const SCALE: u128 = 1_000_000;

/// A node that is up or draining.
#[derive(Debug, Clone)]
pub(crate) struct NodeView {
    pub(crate) zone: String,
    pub(crate) may_get: bool,
    weight: u64,
    /// The maximum cost that the rules allow on this node.
    room: Option<u64>,
    pub(crate) cost: u64,
    /// The node's open shards that the plan has not affected yet, ordered by cost.
    pub(crate) movable: BTreeSet<(u64, ShardId)>,
    /// The number of shards that the node owns, open or not.
    pub(crate) shards: usize,
}

impl NodeView {
    /// Returns the node's cost plus `more`, divided by its weight.
    pub(crate) fn weighted_cost(&self, more: u64) -> u128 {
        u128::from(self.cost.saturating_add(more)) * SCALE / u128::from(self.weight)
    }

    pub(crate) fn has_capacity_for(&self, more: u64) -> bool {
        self.room.is_none_or(|room| self.cost.saturating_add(more) <= room)
    }

    /// Returns how much shard cost must move from this node to `other` to equalise their weighted
    /// costs.
    pub(crate) fn equalising_cost(&self, other: &Self) -> u64 {
        let (ours, theirs) = (u128::from(self.cost), u128::from(other.cost));
        let (weight, other_weight) = (u128::from(self.weight), u128::from(other.weight));
        let ahead = (ours * other_weight).saturating_sub(theirs * weight);
        u64::try_from(ahead / (weight + other_weight)).unwrap_or(u64::MAX)
    }
}

pub(crate) struct ProjectedCluster<'a> {
    pub(crate) state: &'a ControlState,
    pub(crate) figures: &'a PlacementMetrics,
    pub(crate) rules: &'a Rules,
    pub(crate) nodes: BTreeMap<NodeId, NodeView>,
    /// The total cost of each zone that contains a node able to receive shards.
    pub(crate) zones: BTreeMap<String, u64>,
    /// The cost of all shards.
    pub(crate) total: u64,
    moving: usize,
    moved_cost: u64,
    pub(crate) plan: Plan,
}

impl<'a> ProjectedCluster<'a> {
    pub(crate) fn new(
        state: &'a ControlState,
        figures: &'a PlacementMetrics,
        rules: &'a Rules,
    ) -> Self {
        let mut picture = Self {
            state,
            figures,
            rules,
            nodes: BTreeMap::new(),
            zones: BTreeMap::new(),
            total: 0,
            moving: 0,
            moved_cost: 0,
            plan: Plan::default(),
        };
        picture.add_nodes_from_state();
        picture.add_shards_from_state();
        picture
    }

    fn add_nodes_from_state(&mut self) {
        for (id, node) in self.state.nodes().iter().filter(|(_, node)| node.is_alive()) {
            let capacity = self.figures.nodes.get(id).and_then(|figure| figure.capacity);
            let fill = |capacity: u64| percent_of(capacity, self.rules.fill_percent_max);
            let view = NodeView {
                zone: node.spec.zone.clone(),
                may_get: node.may_get_shards(),
                weight: self.figures.weight(*id),
                room: capacity.map(fill),
                cost: 0,
                movable: BTreeSet::new(),
                shards: 0,
            };
            if view.may_get {
                self.zones.entry(view.zone.clone()).or_default();
            }
            self.nodes.insert(*id, view);
        }
    }

    fn add_shards_from_state(&mut self) {
        for (shard, record) in self.state.shards() {
            let cost = self.cost(*shard);
            self.total = self.total.saturating_add(cost);
            let Some(owner) = record.owner else { continue };
            self.moving += usize::from(!record.is_open());
            let Some(node) = self.nodes.get_mut(&owner) else { continue };
            node.shards += 1;
            if record.is_open() {
                node.movable.insert((cost, *shard));
            }
            self.charge(owner, cost);
        }
    }

    fn charge(&mut self, node: NodeId, cost: u64) {
        let Some(view) = self.nodes.get_mut(&node) else { return };
        view.cost = view.cost.saturating_add(cost);
        if view.may_get
            && let Some(zone) = self.zones.get_mut(&view.zone)
        {
            *zone = zone.saturating_add(cost);
        }
    }

    fn discharge(&mut self, node: NodeId, cost: u64) {
        let Some(view) = self.nodes.get_mut(&node) else { return };
        view.cost = view.cost.saturating_sub(cost);
        if view.may_get
            && let Some(zone) = self.zones.get_mut(&view.zone)
        {
            *zone = zone.saturating_sub(cost);
        }
    }

    pub(crate) fn cost(&self, shard: ShardId) -> u64 {
        self.figures.load(shard).saturating_add(self.rules.shard_cost)
    }

    pub(crate) fn holding(&self, shard: ShardId) -> Option<ShardEpoch> {
        let epoch = self.state.shards().get(&shard)?.epoch;
        Some(ShardEpoch { shard, epoch })
    }

    /// Returns the weighted cost that each node would have if all shards were spread evenly over
    /// the nodes that can receive them.
    pub(crate) fn mean(&self) -> u128 {
        let weight: u64 =
            self.nodes.values().filter(|node| node.may_get).map(|node| node.weight).sum();
        u128::from(self.total) * SCALE / u128::from(weight.max(1))
    }

    /// Returns the minimum gain that justifies a move, as a weighted cost. Always at least 1.
    pub(crate) fn gain_min(&self) -> u128 {
        (self.mean() * u128::from(self.rules.gain_percent_min) / 100).max(1)
    }

    /// Returns the maximum cost of one zone.
    pub(crate) fn zone_cap(&self) -> u64 {
        let zones = u64::try_from(self.zones.len()).unwrap_or(u64::MAX).max(1);
        if zones == 1 {
            return u64::MAX;
        }
        let even = 100_u64.div_ceil(zones) + ZONE_SLACK_PERCENT;
        percent_of(self.total, self.rules.zone_percent_max.max(even))
    }

    /// Returns whether a zone can accept the additional cost from another zone.
    pub(crate) fn zone_can_accept(&self, zone: &str, more: u64) -> bool {
        let has = self.zones.get(zone).copied().unwrap_or(0);
        has.saturating_add(more) <= self.zone_cap()
    }

    /// Returns whether a shard can move from `from` to `to` within the capacity and zone limits.
    pub(crate) fn can_transfer(&self, from: &NodeView, to: &NodeView, cost: u64) -> bool {
        let zone = from.may_get && from.zone == to.zone || self.zone_can_accept(&to.zone, cost);
        to.may_get && to.has_capacity_for(cost) && zone
    }

    /// Returns the node that satisfies `is_wanted` and would have the lowest weighted cost after
    /// adding `more`. Among nodes with roughly equal costs, prefers a node in the least loaded
    /// zone.
    pub(crate) fn best_target(
        &self,
        more: u64,
        is_wanted: impl Fn(NodeId, &NodeView) -> bool,
    ) -> Option<NodeId> {
        let equal = self.gain_min();
        let nodes = self.nodes.iter().filter(|(id, node)| node.may_get && is_wanted(**id, node));
        let key = |(id, node): &(&NodeId, &NodeView)| {
            let relative = node.weighted_cost(more);
            let zone = self.zones.get(&node.zone).copied().unwrap_or(0);
            (relative / equal, zone, relative, **id)
        };
        nodes.min_by_key(key).map(|(id, _)| *id)
    }

    pub(crate) fn is_full(&self) -> bool {
        self.plan.commands.len() >= PLAN_COMMANDS_MAX
    }

    /// Returns whether another move can be planned, and records the reason if not.
    pub(crate) fn may_move(&mut self) -> bool {
        let max = self.rules.moves_at_once_max;
        if self.is_full() {
            self.add_reason(WaitReason::PlanFull { max: PLAN_COMMANDS_MAX });
            return false;
        }
        if self.moving >= max {
            self.add_reason(WaitReason::BudgetUsed { moving: self.moving, max });
            return false;
        }
        true
    }

    /// Like `may_move`, but for optional moves, which are also limited by the share of load moved
    /// per round.
    pub(crate) fn may_make_optional_move(&mut self, cost: u64) -> bool {
        let max_percent = self.rules.moved_share_percent_max;
        let after = self.moved_cost.saturating_add(cost);
        if self.moved_cost > 0 && after > percent_of(self.total, max_percent) {
            let percent = percent(self.moved_cost, self.total);
            self.add_reason(WaitReason::ShareUsed { percent, max_percent });
            return false;
        }
        self.may_move()
    }

    pub(crate) fn spend(&mut self, cost: u64) {
        self.moved_cost = self.moved_cost.saturating_add(cost);
    }

    /// Adds a shard move to the plan.
    pub(crate) fn plan_move(&mut self, shard: ShardId, to: NodeId, purpose: MovePurpose) {
        let Some(holding) = self.holding(shard) else { return };
        let cost = self.cost(shard);
        if let Some(from) = self.state.shards().get(&shard).and_then(|record| record.owner) {
            self.discharge(from, cost);
            self.mark_unmovable(shard, from);
            if let Some(view) = self.nodes.get_mut(&from) {
                view.shards = view.shards.saturating_sub(1);
            }
        }
        self.charge(to, cost);
        if let Some(view) = self.nodes.get_mut(&to) {
            view.shards += 1;
        }
        self.moving += 1;
        self.plan
            .commands
            .push(PlannedCommand { command: Command::MoveShard { holding, to }, purpose });
    }

    /// Adds a split or merge to the plan. These close and reopen a shard on the same node.
    pub(crate) fn reshape(&mut self, command: Command, purpose: MovePurpose) {
        self.moving += 1;
        self.plan.commands.push(PlannedCommand { command, purpose });
    }

    /// Excludes the shard from further commands in this plan.
    pub(crate) fn mark_unmovable(&mut self, shard: ShardId, owner: NodeId) {
        let cost = self.cost(shard);
        if let Some(view) = self.nodes.get_mut(&owner) {
            view.movable.remove(&(cost, shard));
        }
    }

    /// Returns the shard's owner if the shard is open and the plan has not affected it yet.
    pub(crate) fn owner_if_movable(&self, shard: ShardId) -> Option<NodeId> {
        let owner = self.state.shards().get(&shard)?.owner?;
        let is_there = self.nodes.get(&owner)?.movable.contains(&(self.cost(shard), shard));
        is_there.then_some(owner)
    }

    pub(crate) fn add_reason(&mut self, reason: WaitReason) {
        let reasons = &mut self.plan.reasons;
        if reasons.len() < REASONS_MAX && !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
}

pub(crate) fn percent_of(whole: u64, percent: u64) -> u64 {
    let part = u128::from(whole) * u128::from(percent) / 100;
    u64::try_from(part).unwrap_or(u64::MAX)
}

pub(crate) fn percent(part: u64, whole: u64) -> u64 {
    let percent = u128::from(part) * 100 / u128::from(whole.max(1));
    u64::try_from(percent).unwrap_or(u64::MAX)
}
