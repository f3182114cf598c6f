//! The control plane leader, which expires leases, resolves stuck hand-offs and places shards.

use std::collections::BTreeMap;

use consensus_control::command::LeaseObservation;
use consensus_control::limits::OBSERVER_RENEWALS_MIN;
use consensus_control::{Command, ControlState, Feature, Node, NodeLifecycle, Watchdog};
use consensus_placement::{PlacementMetrics, PlannerInput, Rules, ShardLoadMetrics, plan};
use schema_types::cluster::{HashRange, NodeId};

use super::PlannedCluster;

/// Interval between placement rounds when no shard is waiting for an owner, in milliseconds.
const PLACE_MS: u64 = 500;

/// A lease row as observed by the leader.
#[derive(Debug, Clone, Copy)]
struct LeaseView {
    row: (u64, u64),
    first_ms: u64,
    last_ms: u64,
    renewals_then: u64,
}

#[derive(Default)]
pub(super) struct TrialLeader {
    pub(super) node: Option<NodeId>,
    pub(super) since_ms: u64,
    seen: BTreeMap<NodeId, LeaseView>,
    watchdog: Watchdog,
}

pub(super) fn rules() -> Rules {
    Rules { split_hashes_min: 1 << 60, ..Rules::default() }
}

impl TrialLeader {
    /// Creates a leader with no prior observations.
    pub(super) fn at(node: Option<NodeId>, since_ms: u64) -> Self {
        Self { node, since_ms, ..Self::default() }
    }

    pub(super) fn figures(
        &self,
        state: &ControlState,
        loads: &BTreeMap<u64, u64>,
    ) -> PlacementMetrics {
        let load = |range: HashRange| loads.range(range.first()..=range.last()).map(|it| *it.1);
        let figure = |range| ShardLoadMetrics { load: load(range).sum(), split_at: None };
        let shards = state.shards().iter();
        let shards = shards.map(|(shard, record)| (*shard, figure(record.range))).collect();
        PlacementMetrics { shards, ..PlacementMetrics::default() }
    }
}

impl PlannedCluster {
    /// Runs one step of the leader. Another node takes over if the leader is unavailable.
    pub(super) fn lead(&mut self) {
        let now_ms = self.now_ms;
        let is_there =
            |node: &NodeId| self.machines.get(node).is_some_and(|machine| machine.is_awake(now_ms));
        if !self.leader.node.as_ref().is_some_and(is_there) {
            let able: Vec<NodeId> = self.machines.keys().copied().filter(is_there).collect();
            self.leader = TrialLeader::at(self.pick(&able), now_ms);
        }
        let Some(leader) = self.leader.node else { return };
        self.observe(leader);
        self.end_leases(leader);
        for overdue in self.leader.watchdog.find_overdue(&self.state, now_ms) {
            if let Some(remedy) = overdue.remedy {
                self.propose(remedy);
            }
        }
        for feature in Feature::supported() {
            if !self.state.is_active(feature) {
                self.propose(Command::ActivateFeature(feature));
            }
        }
        let mut shards = self.state.not_open().iter();
        let is_waiting =
            shards.any(|shard| self.state.shards().get(shard).is_some_and(|it| it.owner.is_none()));
        if is_waiting || now_ms.is_multiple_of(PLACE_MS) {
            self.place();
        }
    }

    /// Reads the lease rows if the leader can reach the store.
    fn observe(&mut self, leader: NodeId) {
        let now_ms = self.now_ms;
        let Some(own) = self.machines.get(&leader) else { return };
        if !own.reaches_store(now_ms) {
            return;
        }
        let renewals_then = own.renewals;
        for (node, machine) in &self.machines {
            let row = (machine.incarnation, machine.lease_counter);
            let fresh = LeaseView { row, first_ms: now_ms, last_ms: now_ms, renewals_then };
            let seen = self.leader.seen.entry(*node).or_insert(fresh);
            if seen.row == row {
                seen.last_ms = now_ms;
            } else {
                *seen = fresh;
            }
        }
    }

    fn end_leases(&mut self, leader: NodeId) {
        let lease_ms = self.state.timeouts().lease_ms;
        let renewals = self.machines.get(&leader).map_or(0, |own| own.renewals);
        let nodes: Vec<(NodeId, Node)> =
            self.state.nodes().iter().map(|(node, known)| (*node, known.clone())).collect();
        for (node, known) in nodes {
            let Some(seen) = self.leader.seen.get(&node).copied() else { continue };
            let unchanged_ms = seen.last_ms - seen.first_ms;
            let own = renewals.saturating_sub(seen.renewals_then);
            let observation = LeaseObservation {
                node,
                incarnation: seen.row.0,
                counter: seen.row.1,
                unchanged_ms,
                observer_renewals: u32::try_from(own).unwrap_or(u32::MAX),
            };
            // A leader that rarely renewed its own lease cannot tell a dead node from a stalled
            // store. Submit its observation anyway, to test that the control plane ignores it.
            let is_hasty = unchanged_ms >= lease_ms && own < u64::from(OBSERVER_RENEWALS_MIN);
            let life = known.life;
            if node != leader || life == NodeLifecycle::Down {
                for command in observation.commands_to_propose(&known, lease_ms) {
                    self.propose(command);
                }
                if is_hasty && life == NodeLifecycle::Up {
                    self.propose(Command::ObserveLease(observation));
                    self.propose(Command::ObserveLease(observation));
                }
            }
            self.check_no_false_death(node, life);
        }
    }

    /// Checks that a continuously healthy node is never declared dead, whatever the store does.
    fn check_no_false_death(&mut self, node: NodeId, before: NodeLifecycle) {
        let is_down =
            self.state.nodes().get(&node).is_some_and(|it| it.life == NodeLifecycle::Down);
        let Some(machine) = self.machines.get(&node) else { return };
        let well_since_ms = machine.unwell_at_ms + 2 * self.state.timeouts().lease_ms;
        if is_down && before == NodeLifecycle::Up && self.now_ms > well_since_ms {
            let found = format!("{node} was declared dead although it was continuously healthy");
            self.watch.broken.push(found);
        }
    }

    fn place(&mut self) {
        let figures = self.leader.figures(&self.state, &self.loads);
        let observed = PlannerInput { state: &self.state, figures: &figures, has_quorum: true };
        for planned in plan(observed, &rules()).commands {
            self.watch.check_planned_move(&self.state, &planned.command);
            self.propose(planned.command);
        }
    }
}
