//! Invariants checked after each proposal, during hand-offs and at the end of the trial.

use std::collections::{BTreeMap, BTreeSet};

use consensus_control::event::{NodeChange, ShardChange};
use consensus_control::{
    Command, ControlState, Event, Node, NodeLifecycle, NodeState, Outcome, Shard, ShardEpoch, Step,
    WaitingShard, WaitsFor,
};
use consensus_placement::PlacementMetrics;
use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;

use super::OwnershipRows;
use super::leader::rules;

/// The time allowed for the leader to intervene after the cluster's own timeout, in milliseconds.
const INTERVENTION_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct PlanInvariants {
    pub(super) broken: Vec<String>,
    pub(super) shards_opened: u64,
    /// The owner of each epoch of each shard.
    epochs: BTreeMap<(ShardId, Epoch), NodeId>,
    gone: BTreeSet<ShardId>,
    /// The epochs in which each shard was opened.
    opened: BTreeSet<ShardEpoch>,
    /// Shards whose hand-off does not wait for the previous owner.
    forced: BTreeSet<ShardId>,
    waiting: BTreeMap<ShardId, (WaitingShard, u64)>,
    /// For each shard, the largest audit log size that the control plane has recorded.
    anchored: BTreeMap<ShardId, u64>,
}

impl PlanInvariants {
    fn record_violation(&mut self, found: String) {
        if self.broken.len() < 20 {
            self.broken.push(found);
        }
    }

    /// Compares the states before and after a proposal.
    pub(super) fn compare(
        &mut self,
        before: &ControlState,
        after: &ControlState,
        command: &Command,
        outcome: &Outcome,
        rows: &OwnershipRows,
    ) {
        if outcome.events().is_empty() {
            if before != after {
                self.record_violation(format!(
                    "{} changed the state without emitting an event",
                    command.name()
                ));
            }
            return;
        }
        if let Err(fault) = after.validate() {
            self.record_violation(format!("{}: {fault}", command.name()));
        }
        for event in outcome.events() {
            self.track_event(event);
            self.compare_releases(after, event);
        }
        for (shard, record) in after.shards() {
            let earlier = before.shards().get(shard);
            if earlier != Some(record) {
                self.compare_shard(*shard, record, earlier, rows);
            }
        }
        let gone = before.shards().keys().filter(|shard| !after.shards().contains_key(shard));
        self.gone.extend(gone);
        for (shard, head) in after.audit_heads() {
            let known = self.anchored.entry(*shard).or_default();
            if head.size < *known {
                let found = format!("the audit head of shard {} went back (AUD-2)", shard.0);
                self.broken.push(found);
            }
            *known = head.size;
        }
    }

    /// Checks that no feature is activated while a live node lacks it, and that no node joins or
    /// starts unless it supports all active features. A node that was dead at activation stops at
    /// the first command that it does not recognise.
    fn compare_releases(&mut self, state: &ControlState, event: &Event) {
        let lacks = |node: &Node| !state.features().is_subset(&node.spec.features);
        let is_wrong = if let Event::FeatureActivated(_) = event {
            let mut nodes = state.nodes().values();
            nodes.any(|node| {
                matches!(node.life, NodeLifecycle::Up | NodeLifecycle::Joining) && lacks(node)
            })
        } else if let Event::NodeChanged { change, record, .. } = event {
            matches!(change, NodeChange::Joined | NodeChange::Started) && lacks(record)
        } else {
            false
        };
        if is_wrong {
            self.record_violation("a node lacks an active feature".to_owned());
        }
    }

    fn track_event(&mut self, event: &Event) {
        let Event::ShardChanged { shard, change, record } = event else { return };
        match change {
            ShardChange::SourceSkipped | ShardChange::Released => {
                self.forced.insert(*shard);
                // The hand-off is forced, so any earlier owner may still hold this shard, or the
                // one merged into it. Forget all their epochs so that `check_claim` allows this.
                let retired = record.hand_off.as_ref().and_then(|hand_off| hand_off.retires);
                let is_left =
                    |held: &ShardEpoch| held.shard == *shard || Some(held.shard) == retired;
                self.opened.retain(|held| !is_left(held));
            }
            ShardChange::Opened => {
                self.forced.remove(shard);
                self.opened.insert(ShardEpoch { shard: *shard, epoch: record.epoch });
                self.shards_opened += 1;
            }
            ShardChange::Created
            | ShardChange::Given
            | ShardChange::Stepped(_)
            | ShardChange::Freed
            | ShardChange::Split
            | ShardChange::Merged => {}
        }
    }

    fn compare_shard(
        &mut self,
        shard: ShardId,
        record: &Shard,
        earlier: Option<&Shard>,
        rows: &OwnershipRows,
    ) {
        let Shard { epoch, owner, .. } = record;
        if earlier.is_some_and(|earlier| earlier.epoch > *epoch) || self.gone.contains(&shard) {
            self.record_violation(format!(
                "shard {} reused an earlier epoch or a retired id",
                shard.0
            ));
        }
        let Some(owner) = owner else { return };
        let known = *self.epochs.entry((shard, *epoch)).or_insert(*owner);
        if known != *owner {
            self.record_violation(format!("shard {} has two owners in one epoch", shard.0));
        }
        let is_claimed = record.hand_off.as_ref().is_none_or(|it| it.step > Step::Claim);
        if is_claimed && rows.owners.get(&shard) != Some(&(*epoch, *owner)) {
            self.record_violation(format!(
                "shard {} is marked as claimed, but the store disagrees",
                shard.0
            ));
        }
    }

    /// Checks that a shard is not claimed while a healthy node still serves an overlapping hash
    /// range, unless the hand-off was forced.
    pub(super) fn check_claim(&mut self, shard: ShardId, held: &[ShardEpoch]) {
        let is_forced = |shard: &ShardId| self.forced.contains(shard);
        // Only opened shards count, because a node that has claimed a shard but not opened it is
        // not asked to release it.
        let is_at_work = |held: &ShardEpoch| self.opened.contains(held) && !is_forced(&held.shard);
        if !is_forced(&shard) && held.iter().any(is_at_work) {
            self.record_violation(format!(
                "shard {} was claimed before its owner released it",
                shard.0
            ));
        }
    }

    /// Checks that a shard is not reassigned to the node that failed to open it while other nodes
    /// are available.
    pub(super) fn check_planned_move(&mut self, state: &ControlState, command: &Command) {
        let Command::MoveShard { holding, to } = command else { return };
        let record = state.shards().get(&holding.shard).filter(|it| it.owner.is_none());
        let failed = record.and_then(|record| record.hand_off.as_ref()?.taken_from);
        let able = state.nodes().values().filter(|node| node.may_get_shards()).count();
        if failed == Some(*to) && able > 1 {
            let shard = holding.shard.0;
            self.record_violation(format!(
                "shard {shard} goes back to {to}, which did not open it"
            ));
        }
    }

    /// Checks that no hand-off waits indefinitely.
    pub(super) fn check_hand_offs(&mut self, state: &ControlState, now_ms: u64, led_since_ms: u64) {
        let patience_ms = state.timeouts().step_patience_ms + INTERVENTION_MS;
        let is_any_up = state.nodes().values().any(Node::may_get_shards);
        let before = std::mem::take(&mut self.waiting);
        for paused in state.waiting_shards() {
            let shard = paused.holding.shard;
            let known = before.get(&shard).filter(|(seen, _)| *seen == paused);
            let since_ms = known.map_or(now_ms, |(_, since_ms)| *since_ms);
            self.waiting.insert(shard, (paused, since_ms));
            let waited_ms = now_ms - since_ms.max(led_since_ms);
            let is_late = match paused.waits_for {
                WaitsFor::Owner => is_any_up && waited_ms > INTERVENTION_MS,
                WaitsFor::Node { .. } => waited_ms > patience_ms,
                WaitsFor::Shard(_) => waited_ms > 8 * patience_ms,
            };
            if is_late {
                let waits_for = paused.waits_for;
                self.record_violation(format!(
                    "shard {} waits indefinitely for {waits_for:?}",
                    shard.0
                ));
            }
        }
    }

    /// Reports a shard change that occurred after convergence.
    pub(super) fn report_late_change(&mut self, outcome: &Outcome) {
        let moved = outcome.events().iter().find_map(|event| {
            let Event::ShardChanged { shard, change, .. } = event else { return None };
            Some(format!("shard {} changed after convergence: {change:?}", shard.0))
        });
        moved.into_iter().for_each(|found| self.record_violation(found));
    }

    /// Checks convergence: every shard is open and held by its planned owner, and the load is
    /// balanced.
    pub(super) fn check_final_placement(
        &mut self,
        state: &ControlState,
        held: &BTreeMap<NodeId, BTreeSet<ShardId>>,
        figures: &PlacementMetrics,
    ) {
        for (shard, record) in state.shards() {
            let owner = record.owner.and_then(|owner| state.nodes().get(&owner));
            let has_place = owner.is_some_and(|node| node.state() == NodeState::Up);
            if !record.is_open() || !has_place {
                self.record_violation(format!(
                    "shard {} is not open on a node that is up",
                    shard.0
                ));
            }
        }
        for (node, held) in held {
            let owned: BTreeSet<ShardId> = state.owned_by(*node).collect();
            if owned != *held {
                self.record_violation(format!("{node} holds {held:?} and owns {owned:?}"));
            }
        }
        self.check_balance(state, figures);
    }

    /// Checks that no move would substantially improve the balance.
    fn check_balance(&mut self, state: &ControlState, figures: &PlacementMetrics) {
        let rules = rules();
        let cost = |shard: ShardId| {
            figures.shards.get(&shard).map_or(0, |figure| figure.load) + rules.shard_cost
        };
        let able = state.nodes().iter().filter(|(_, node)| node.may_get_shards());
        let costs: BTreeMap<NodeId, Vec<u64>> =
            able.map(|(node, _)| (*node, state.owned_by(*node).map(cost).collect())).collect();
        let sum = |node: &Vec<u64>| node.iter().sum::<u64>();
        let mean = costs.values().map(sum).sum::<u64>() / (costs.len() as u64).max(1);
        let idlest = costs.values().map(sum).min().unwrap_or(0);
        for (node, shards) in &costs {
            let Some(smallest) = shards.iter().min() else { continue };
            if idlest + smallest + mean / 4 < sum(shards) {
                let all = sum(shards);
                self.record_violation(format!(
                    "{node} has a load of {all}, while another node has {idlest}"
                ));
            }
        }
    }
}
