//! Tests the control plane's decisions and the planner with nodes that crash, freeze, idle or
//! receive updates late. Tens of simulated seconds take milliseconds. There is no Raft; proposals
//! are applied sequentially. After each proposal, at most one owner can commit (OWN-1). Stuck
//! hand-offs are resolved in time, and at the end every shard is open, the load is balanced and no
//! shard moves (LIVE-1).

mod invariants;
mod leader;
mod machine;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use consensus_control::bytes::Fixed;
use consensus_control::command::{ExistingShardLayout, Formation};
use consensus_control::{
    Command, ControlState, Drain, Feature, JoinKey, Node, NodeSpec, Outcome, Proposal, PublicKey,
    Timeouts,
};
use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use sim_world::Seed;
use sim_world::fake::SeededRng;

use self::invariants::PlanInvariants;
use self::leader::TrialLeader;
use self::machine::TrialNode;
use super::{TrialChecker, to_verdict};
use crate::plan::RunPlan;

/// The number of clusters that a trial simulates in sequence.
const CLUSTERS: u64 = 4;
/// One simulation step, in milliseconds.
const STEP_MS: u64 = 100;
/// The time at which faults end.
const FAULTS_END_MS: u64 = 30_000;
/// The time by which placement must have converged.
const SETTLED_MS: u64 = 90_000;
/// The end of the trial. No shard may move between convergence and this time.
const END_MS: u64 = 100_000;
/// Minimum interval between store stalls, in milliseconds.
const STALL_INTERVAL_MS_MIN: u64 = 3_000;
/// Maximum number of nodes.
const NODES_MAX: u64 = 5;
/// Minimum number of nodes that accept shards.
const NODES_KEPT: usize = 2;

pub(super) fn begin(plan: &RunPlan) -> TrialChecker {
    let seed = plan.seed;
    Box::new(move |_| {
        let mut all = crate::evidence::RunVerdict::default();
        for number in 0..CLUSTERS {
            let seed = Seed(Seed(seed).number(&format!("cluster.{number}")));
            let lived = std::panic::catch_unwind(|| PlannedCluster::new(seed).run_to_end());
            // The panic hook has already recorded the panic's message.
            let Ok((broken, figures)) = lived else { return all };
            let verdict = to_verdict("plan-keeps-owners", "OWN-1, LIVE-1", broken, &figures);
            all.violations.extend(verdict.violations);
            all.figures.extend(verdict.figures);
        }
        all
    })
}

/// Returns whether a node is meant to remain without shards.
const fn is_permanent_drain(drain: Drain) -> bool {
    matches!(drain, Drain::ForGood)
}

/// The `own/{shard}` rows and audit logs in the store.
#[derive(Default)]
struct OwnershipRows {
    owners: BTreeMap<ShardId, (Epoch, NodeId)>,
    records: BTreeMap<ShardId, u64>,
    /// The time until which the store is stalled.
    stands_until_ms: u64,
}

struct PlannedCluster {
    rng: SeededRng,
    now_ms: u64,
    state: Rc<ControlState>,
    log: Vec<Vec<u8>>,
    machines: BTreeMap<NodeId, TrialNode>,
    rows: OwnershipRows,
    leader: TrialLeader,
    /// Reports in flight, with their arrival times.
    late: Vec<(u64, Command)>,
    /// The simulated load at points of the entity hash space.
    loads: BTreeMap<u64, u64>,
    watch: PlanInvariants,
}

/// Builds a node's specification. A node of the previous release supports only the base features.
fn spec(number: u64, is_old: bool) -> NodeSpec {
    NodeSpec {
        name: format!("n{number}"),
        rpc_address: String::new(),
        internal_address: String::new(),
        raft_address: String::new(),
        http_address: String::new(),
        zone: String::new(),
        version: String::new(),
        features: if is_old { BTreeSet::new() } else { Feature::supported() },
        audit_key: PublicKey::default(),
    }
}

fn join_key(number: u64) -> JoinKey {
    let mut key = [0; 16];
    key[..8].copy_from_slice(&number.to_be_bytes());
    Fixed(key)
}

impl PlannedCluster {
    fn new(seed: Seed) -> Self {
        let rng = seed.stream("plan-trial");
        let load = |_| {
            let heat = [10, 60, 400, 6_000][usize::try_from(rng.below(4)).unwrap_or(0)];
            (seed.number(&format!("hash.{}", rng.below(1 << 40))), rng.below(heat))
        };
        let loads = (0..rng.below(40)).map(load).collect();
        let mut cluster = Self {
            rng,
            now_ms: 0,
            state: Rc::new(ControlState::new()),
            log: Vec::new(),
            machines: BTreeMap::new(),
            rows: OwnershipRows::default(),
            leader: TrialLeader::default(),
            late: Vec::new(),
            loads,
            watch: PlanInvariants::default(),
        };
        let shards = 4 + u16::try_from(cluster.rng.below(9)).unwrap_or(0);
        // Some clusters start on the previous release and are upgraded node by node.
        let are_old = cluster.rng.below(3) == 0;
        cluster.propose(Command::FormCluster(Formation {
            join_key: join_key(1),
            first: spec(1, are_old),
            shards,
            epoch_floor: Epoch(cluster.rng.below(3)),
            timeouts: Timeouts::default(),
            taken_over: ExistingShardLayout::default(),
        }));
        cluster.machines.insert(NodeId(1), TrialNode::new(1, are_old));
        for _ in 0..1 + cluster.rng.below(3) {
            cluster.join();
        }
        cluster
    }

    /// Runs the trial to its end, and returns the violations and measurements.
    fn run_to_end(mut self) -> (Vec<String>, [(&'static str, u64); 2]) {
        while self.now_ms < END_MS {
            if self.now_ms < FAULTS_END_MS {
                self.inject_fault();
            } else if self.now_ms == FAULTS_END_MS {
                self.heal();
            }
            self.turn();
            self.now_ms += STEP_MS;
            if self.now_ms == SETTLED_MS {
                self.check_converged();
            }
        }
        self.replay();
        let figures =
            [("proposals", self.log.len() as u64), ("shards opened", self.watch.shards_opened)];
        (std::mem::take(&mut self.watch.broken), figures)
    }

    fn turn(&mut self) {
        let nodes: Vec<NodeId> = self.machines.keys().copied().collect();
        for node in nodes {
            self.act(node);
        }
        let (due, late) = std::mem::take(&mut self.late)
            .into_iter()
            .partition::<Vec<_>, _>(|(at, _)| *at <= self.now_ms);
        self.late = late;
        for (_, report) in due {
            self.propose(report);
        }
        self.lead();
        self.watch.check_hand_offs(&self.state, self.now_ms, self.leader.since_ms);
    }

    /// Applies a proposal. Its timestamp comes from an arbitrary clock and must have no effect
    /// (TIME-1).
    fn propose(&mut self, command: Command) -> bool {
        let wrong_by = i64::try_from(self.rng.below(7_200_000_000)).unwrap_or(0) - 3_600_000_000;
        let at = Timestamp::from_unix_micros(1_700_000_000_000_000 + wrong_by);
        let proposal = Proposal { at, command };
        let mut next = (*self.state).clone();
        let outcome = next.apply(&proposal);
        let before = std::mem::replace(&mut self.state, Rc::new(next));
        self.watch.compare(&before, &self.state, &proposal.command, &outcome, &self.rows);
        let is_change = !outcome.events().is_empty();
        if is_change && self.now_ms > SETTLED_MS {
            self.watch.report_late_change(&outcome);
        }
        match proposal.encode() {
            Ok(bytes) => self.log.push(bytes),
            Err(error) => self.watch.broken.push(format!("a proposal cannot be encoded: {error}")),
        }
        outcome.is_done()
    }

    fn join(&mut self) {
        let number = self.state.nodes().len() as u64 + 1;
        let is_old = self.machines.values().any(|machine| machine.is_old) && self.rng.below(2) == 0;
        let spec = spec(number, is_old);
        if self.propose(Command::JoinNode { join_key: join_key(number), spec }) {
            self.machines.insert(NodeId(number), TrialNode::new(number, is_old));
        }
    }

    fn pick<T: Copy>(&self, from: &[T]) -> Option<T> {
        from.get(usize::try_from(self.rng.below(from.len() as u64)).unwrap_or(0)).copied()
    }

    /// Injects a random fault or operator action.
    fn inject_fault(&mut self) {
        let nodes: Vec<NodeId> = self.machines.keys().copied().collect();
        let Some(node) = self.pick(&nodes) else { return };
        let until_ms = self.now_ms + 100 + self.rng.below(9) * self.rng.below(900);
        match self.rng.below(150) {
            0 | 1 => self.end_process(node, until_ms, false),
            2 => self.end_process(node, until_ms, true),
            3 => self.with(node, |machine| machine.frozen_until_ms = until_ms),
            4 => self.with(node, |machine| machine.cut_off_until_ms = until_ms),
            5 | 6 => self.with(node, |machine| machine.idle_until_ms = until_ms + 7_000),
            // Store stalls are spaced apart. Otherwise only the fastest node would renew its lease
            // between them, and the others would look dead.
            7 if self.rows.stands_until_ms + STALL_INTERVAL_MS_MIN < self.now_ms => {
                self.rows.stands_until_ms = until_ms;
            }
            8 if nodes.len() < usize::try_from(NODES_MAX).unwrap_or(0) => self.join(),
            9 if self.undrained_count() > NODES_KEPT => {
                let drain = if self.rng.below(2) == 0 { Drain::ForRestart } else { Drain::ForGood };
                self.propose(Command::DrainNode { node, drain, incarnation: None });
            }
            10 => {
                self.propose(Command::ResumeNode { node });
            }
            11 => self.leader = TrialLeader::at(self.leader.node, self.now_ms),
            12..18 => self.operate(node),
            _ => {}
        }
    }

    /// Returns the number of nodes that may own shards, whether dead or alive.
    fn undrained_count(&self) -> usize {
        self.state.nodes().values().filter(|node| node.drain.is_none()).count()
    }

    fn with(&mut self, node: NodeId, change: impl FnOnce(&mut TrialNode)) {
        if let Some(machine) = self.machines.get_mut(&node) {
            change(machine);
        }
    }

    /// Proposes a random operator command for a shard.
    fn operate(&mut self, to: NodeId) {
        let shards: Vec<ShardId> = self.state.shards().keys().copied().collect();
        let Some(holding) = self.pick(&shards).and_then(|shard| self.holding(shard)) else {
            return;
        };
        let command = match self.rng.below(8) {
            0 => Command::CancelMove(holding),
            1 => Command::SkipSource(holding),
            2 => {
                let at = self.state.shards().get(&holding.shard).and_then(|it| it.range.middle());
                Command::SplitShard { holding, at: at.unwrap_or(0) }
            }
            _ => Command::MoveShard { holding, to },
        };
        self.propose(command);
    }

    /// Ends all faults. Nodes that are meant to leave must eventually be gone or own no shards.
    fn heal(&mut self) {
        self.rows.stands_until_ms = 0;
        let now_ms = self.now_ms;
        // Occasionally one node fails permanently, and the others must take over all shards.
        let broken = self.machines.keys().nth(1).copied();
        let broken =
            broken.filter(|_| self.undrained_count() > NODES_KEPT && self.rng.below(4) == 0);
        let is_starting = self.rng.below(2) == 0;
        for (node, machine) in &mut self.machines {
            machine.heal(now_ms);
            if Some(*node) == broken {
                machine.fail_permanently(is_starting);
            }
        }
        let restarting: BTreeSet<NodeId> = (self.state.nodes().iter())
            .filter(|(_, node)| node.drain == Some(Drain::ForRestart))
            .map(|(node, _)| *node)
            .collect();
        for node in restarting {
            self.propose(Command::ResumeNode { node });
        }
    }

    fn check_converged(&mut self) {
        let held: BTreeMap<NodeId, BTreeSet<ShardId>> = (self.machines.iter())
            .map(|(node, machine)| (*node, machine.held.keys().copied().collect()))
            .collect();
        let awake = self.machines.iter().filter(|(_, machine)| machine.is_awake(self.now_ms));
        for (node, _) in awake {
            let known = self.state.nodes().get(node);
            let is_kept = |known: &Node| {
                known.may_get_shards() || known.drain.is_some_and(is_permanent_drain)
            };
            if !known.is_some_and(is_kept) {
                self.watch.broken.push(format!("{node} is alive but is assigned no shards"));
            }
        }
        self.watch.check_final_placement(
            &self.state,
            &held,
            &self.leader.figures(&self.state, &self.loads),
        );
    }

    /// Checks that replaying the log, with a snapshot in the middle, yields the same state (DET-1).
    fn replay(&mut self) {
        let mut state = ControlState::new();
        let middle = self.log.len() / 2;
        for (at, bytes) in self.log.iter().enumerate() {
            let outcome = state.apply_bytes(bytes);
            if matches!(outcome, Outcome::MustStop { .. }) {
                self.watch.broken.push("a node cannot apply its own proposal".to_owned());
            }
            if at == middle {
                let snapshot = state.encode().map(|bytes| ControlState::decode(&bytes));
                if let Ok(Ok(read)) = snapshot {
                    state = read;
                } else {
                    self.watch.broken.push("a snapshot cannot be read".to_owned());
                }
            }
        }
        if state != *self.state {
            self.watch.broken.push("replaying the log yields a different state (DET-1)".to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_converge_own_1_live_1() {
        for seed in 0..8 {
            let (broken, figures) = PlannedCluster::new(Seed(seed)).run_to_end();
            assert_eq!(broken, Vec::<String>::new(), "seed {seed}");
            assert!(figures.iter().all(|(_, figure)| *figure > 4), "{figures:?}");
        }
    }
}
