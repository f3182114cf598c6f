//! Assigns shards to nodes: unowned shards first, then shards of draining nodes, then shards of
//! overloaded zones and nodes.
//!
//! Planning terminates under constant loads. A move out of an overloaded zone reduces the total
//! amount by which zones exceed their limit, and no other move increases that amount. After a
//! balancing move, the loads of both nodes are below the busier node's previous load by at least
//! the minimum gain, so the sorted list of node loads decreases lexicographically. Neither quantity
//! can decrease forever, so shards cannot oscillate.

use std::cmp::Reverse;

use consensus_control::{Node, NodeState};
use schema_types::cluster::NodeId;
use schema_types::ids::ShardId;

use crate::cluster_view::{NodeView, ProjectedCluster, percent};
use crate::reason::{MovePurpose, WaitReason};

/// Assigns every unowned shard to a node, even if no node has spare capacity: an overloaded owner
/// is slow, but a shard without an owner is unavailable.
pub(crate) fn assign_unowned_shards(picture: &mut ProjectedCluster<'_>) {
    let mut unowned: Vec<(u64, ShardId)> = picture
        .state
        .not_open()
        .iter()
        .filter(|shard| picture.state.shards().get(shard).is_some_and(|it| it.owner.is_none()))
        .map(|shard| (picture.cost(*shard), *shard))
        .collect();
    unowned.sort_unstable_by_key(|(cost, shard)| (Reverse(*cost), *shard));
    for (cost, shard) in unowned {
        if picture.is_full() {
            let max = crate::limits::PLAN_COMMANDS_MAX;
            picture.add_reason(WaitReason::PlanFull { max });
            return;
        }
        let record = picture.state.shards().get(&shard);
        let failed = record.and_then(|record| record.hand_off.as_ref()?.taken_from);
        let roomy =
            picture.best_target(cost, |id, node| Some(id) != failed && node.has_capacity_for(cost));
        let other = roomy.or_else(|| picture.best_target(cost, |id, _| Some(id) != failed));
        let Some(to) = other.or_else(|| picture.best_target(cost, |_, _| true)) else { return };
        if picture.nodes.get(&to).is_some_and(|node| !node.has_capacity_for(cost)) {
            picture.add_reason(WaitReason::Overfull { node: to });
        }
        picture.plan_move(shard, to, MovePurpose::GiveOwner);
    }
}

/// Moves shards from draining nodes to nodes with spare capacity, largest first.
pub(crate) fn drain(picture: &mut ProjectedCluster<'_>) {
    let is_draining = |node: &Node| node.state() == NodeState::Draining;
    let nodes = picture.state.nodes().iter().filter(|(_, node)| is_draining(node));
    for node in nodes.map(|(id, _)| *id) {
        let Some(view) = picture.nodes.get(&node) else { continue };
        let shards: Vec<(u64, ShardId)> = view.movable.iter().rev().copied().collect();
        for (cost, shard) in shards {
            let Some(to) = picture.best_target(cost, |_, target| target.has_capacity_for(cost))
            else {
                picture.add_reason(WaitReason::NoRoom { node, shard });
                continue;
            };
            if !picture.may_move() {
                break;
            }
            picture.plan_move(shard, to, MovePurpose::Drain);
        }
        let shards_left = picture.nodes.get(&node).map_or(0, |view| view.shards);
        if shards_left > 0 {
            picture.add_reason(WaitReason::NodeDraining { node, shards_left });
        }
    }
}

/// Moves shards out of zones that exceed their share of the load.
pub(crate) fn spread_zones(picture: &mut ProjectedCluster<'_>) {
    let zones: Vec<String> = picture.zones.keys().cloned().collect();
    for zone in zones {
        while picture.zones.get(&zone).is_some_and(|cost| *cost > picture.zone_cap()) {
            let Some((shard, to, cost)) = find_move_out_of_zone(picture, &zone) else {
                let cost = picture.zones.get(&zone).copied().unwrap_or(0);
                let percent = percent(cost, picture.total);
                picture.add_reason(WaitReason::ZoneFull { zone: zone.clone(), percent });
                break;
            };
            if !picture.may_make_optional_move(cost) {
                return;
            }
            picture.spend(cost);
            picture.plan_move(shard, to, MovePurpose::SpreadZones);
        }
    }
}

/// Returns the largest shard of the zone's busiest node that fits in another zone, with its target
/// and cost. Tries less busy nodes if there is none.
fn find_move_out_of_zone(
    picture: &ProjectedCluster<'_>,
    zone: &str,
) -> Option<(ShardId, NodeId, u64)> {
    let strain = picture.mean() * u128::from(picture.rules.strain_percent_max) / 100;
    let mut inside: Vec<&NodeView> =
        picture.nodes.values().filter(|node| node.may_get && node.zone == zone).collect();
    inside.sort_by_key(|node| Reverse(node.weighted_cost(0)));
    for node in inside {
        for (cost, shard) in node.movable.iter().rev() {
            let fits = |_, target: &NodeView| {
                target.zone != zone
                    && picture.can_transfer(node, target, *cost)
                    && target.weighted_cost(*cost) <= strain
            };
            if let Some(to) = picture.best_target(*cost, fits) {
                return Some((*shard, to, *cost));
            }
        }
    }
    None
}

/// Moves shards from busy nodes to idle nodes while each move achieves the minimum gain.
pub(crate) fn balance(picture: &mut ProjectedCluster<'_>) {
    while let Some((shard, to, cost)) = balancing_move(picture) {
        if !picture.may_make_optional_move(cost) {
            return;
        }
        picture.spend(cost);
        picture.plan_move(shard, to, MovePurpose::Balance);
    }
    let Some((node, gain)) = best_gain(picture) else { return };
    let mean = picture.mean().max(1);
    let gain_percent = u64::try_from(gain * 100 / mean).unwrap_or(u64::MAX);
    let needed_percent = picture.rules.gain_percent_min;
    picture.add_reason(WaitReason::NoBetterTarget { node, gain_percent, needed_percent });
}

/// Returns the nodes that can receive shards, busiest first.
fn by_load<'a>(picture: &'a ProjectedCluster<'_>) -> Vec<(NodeId, &'a NodeView)> {
    let nodes = picture.nodes.iter().filter(|(_, node)| node.may_get);
    let mut nodes: Vec<(NodeId, &NodeView)> = nodes.map(|(id, node)| (*id, node)).collect();
    nodes.sort_by_key(|(id, node)| (Reverse(node.weighted_cost(0)), *id));
    nodes
}

fn balancing_move(picture: &ProjectedCluster<'_>) -> Option<(ShardId, NodeId, u64)> {
    let gain_min = picture.gain_min();
    let nodes = by_load(picture);
    for (from, busy) in &nodes {
        for (to, idle) in nodes.iter().rev() {
            if from == to || busy.weighted_cost(0) < idle.weighted_cost(0) + gain_min {
                break;
            }
            if let Some((cost, shard)) = best_fitting_shard(picture, busy, idle, gain_min) {
                return Some((shard, *to, cost));
            }
        }
    }
    None
}

/// Returns the shard to move from `busy` to `idle`: the largest one that does not make `idle` the
/// busier node, or otherwise the smallest of the larger ones. The move must achieve `gain_min`.
fn best_fitting_shard(
    picture: &ProjectedCluster<'_>,
    busy: &NodeView,
    idle: &NodeView,
    gain_min: u128,
) -> Option<(u64, ShardId)> {
    let even = busy.equalising_cost(idle);
    let smallest = busy.movable.first().map(|(cost, _)| *cost)?;
    if !picture.can_transfer(busy, idle, smallest) {
        return None;
    }
    let pivot = (even, ShardId(u16::MAX));
    let below = busy.movable.range(..=pivot).rev();
    let above = busy.movable.range(pivot..).take(1);
    let gains = |cost: u64| idle.weighted_cost(cost) + gain_min <= busy.weighted_cost(0);
    below
        .chain(above)
        .find(|(cost, _)| gains(*cost) && picture.can_transfer(busy, idle, *cost))
        .copied()
}

/// Returns the busiest node and the gain from moving its smallest shard to the least busy node.
/// Weighted cost is a node's total shard cost divided by its weight. The gain is the busiest node's
/// current weighted cost minus that of the least busy node after the move.
fn best_gain(picture: &ProjectedCluster<'_>) -> Option<(NodeId, u128)> {
    let nodes = by_load(picture);
    let ((node, busy), (_, idle)) = (nodes.first()?, nodes.last()?);
    let smallest = busy.movable.first().map_or(0, |(cost, _)| *cost);
    Some((*node, busy.weighted_cost(0).saturating_sub(idle.weighted_cost(smallest))))
}
