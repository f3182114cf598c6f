//! The duties of the control plane leader: adding nodes to the Raft group, choosing voters,
//! proposing lease expiry, recovering stuck hand-offs and placing shards. All decisions derive from
//! the applied state and this node's own observations, so a new leader continues where the previous
//! one stopped (LIVE-1).

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_store::Store;
use consensus_control::{Command, ControlState, Drain, Feature, Node, NodeLifecycle, Watchdog};
use consensus_placement::{Plan, PlannerInput, Rules, plan};
use consensus_raft::{Role, Status};
use schema_types::cluster::NodeId;
use tokio::sync::watch;

use super::control::Control;
use super::lease::{LeaseObserver, WatchedLease};
use super::loads::Loads;
use super::upgrade;

/// The interval between iterations of the leader loop, in milliseconds.
const POLL_INTERVAL_MS: u64 = 100;
/// The interval between placement runs while every shard has an owner, in milliseconds.
const PLACE_MS: u64 = 500;
/// The interval between comparisons of the nodes' supported features, in milliseconds.
const FEATURES_MS: u64 = 500;
/// The delay after a failed Raft membership change, in milliseconds.
const MEMBERS_PAUSE_MS: u64 = 500;
/// The time without contact with a quorum after which a leader stops planning, in milliseconds.
const QUORUM_MS_MAX: u64 = 2_000;

/// The maximum age of a valid placement plan, in milliseconds. An older plan means that the leader
/// that made it is waiting for a quorum.
const PLAN_MS_MAX: u64 = 5_000;

/// The time after lease expiry, in milliseconds, after which a node is considered dead even if the
/// control plane state shows it as alive. A working leader would have reported the expiry by then.
const UNREPORTED_EXPIRY_MS: u64 = 3_000;

/// The dependencies and settings of the leader.
pub(crate) struct LeaderParts {
    pub(crate) control: Control,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) observer: Arc<LeaseObserver>,
    /// The number of times this node has renewed its own lease.
    pub(crate) renewals: Arc<AtomicU64>,
    pub(crate) voters_max: usize,
    pub(crate) balances: bool,
}

/// The leader task. It runs on every node and is idle unless the node is the leader.
pub(crate) struct Leader {
    parts: LeaderParts,
    rules: Rules,
    /// The latest plan, for operators, with its creation time on the monotonic clock.
    published_plan: Mutex<Option<(u64, Plan)>>,
    pub(crate) proposals_refused: AtomicU64,
}

/// The state of the leader loop, including when each duty last ran on the monotonic clock.
#[derive(Debug, Default)]
struct Schedule {
    placed_ms: u64,
    features_ms: u64,
    members_failed_ms: Option<u64>,
    loads: Loads,
    watchdog: Watchdog,
}

impl Leader {
    pub(crate) fn new(parts: LeaderParts) -> Arc<Self> {
        let mut rules = Rules::default();
        if !parts.balances {
            // Disable balancing by setting thresholds that can never be reached.
            rules.gain_percent_min = u64::from(u32::MAX);
            (rules.hot_load_min, rules.shards_min) = (u64::MAX, Some(usize::MAX));
        }
        let published_plan = Mutex::default();
        Arc::new(Self { parts, rules, published_plan, proposals_refused: AtomicU64::new(0) })
    }

    /// Returns the latest plan, or `None` if this node is not the leader.
    pub(crate) fn plan(&self) -> Option<Plan> {
        let published_plan =
            self.published_plan.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let age_ms = |made_ms| self.parts.control.monotonic_ms().saturating_sub(made_ms);
        published_plan.filter(|(made_ms, _)| age_ms(*made_ms) <= PLAN_MS_MAX).map(|(_, plan)| plan)
    }

    /// Returns the maximum number of concurrent shard moves for load balancing.
    pub(crate) const fn moves_at_once_max(&self) -> usize {
        self.rules.moves_at_once_max
    }

    /// Returns whether a node is alive according to both the control plane state and its lease as
    /// observed here. The state alone is not enough, because it is not updated while there is no
    /// leader.
    pub(crate) fn is_alive(&self, state: &ControlState, node: NodeId) -> bool {
        let Some(known) = state.nodes().get(&node).filter(|known| known.is_alive()) else {
            return false;
        };
        let watched = WatchedLease { node, run: known.incarnation };
        let renewals = self.parts.renewals.load(Ordering::Relaxed);
        let seen = self.parts.observer.observation(watched, renewals);
        let dead_ms = state.timeouts().lease_ms.saturating_add(UNREPORTED_EXPIRY_MS);
        !seen.is_some_and(|seen| seen.is_over(dead_ms))
    }

    fn publish_plan(&self, plan: Option<Plan>) {
        let plan = plan.map(|plan| (self.parts.control.monotonic_ms(), plan));
        *self.published_plan.lock().unwrap_or_else(PoisonError::into_inner) = plan;
    }

    /// Runs until shutdown is signalled.
    pub(crate) async fn run(self: Arc<Self>, mut stopping: watch::Receiver<bool>) {
        let mut turns = Schedule::default();
        loop {
            let look = tokio::time::sleep(Duration::from_millis(POLL_INTERVAL_MS));
            tokio::select! {
                biased;
                _ = stopping.wait_for(|stop| *stop) => return,
                () = look => {}
            }
            match self.parts.control.plane.status().await {
                Ok(status) if leads_with_quorum(&status) => {
                    self.run_iteration(&status, &mut turns).await
                }
                Ok(_) | Err(_) => {
                    self.publish_plan(None);
                    turns = Schedule::default();
                }
            }
        }
    }

    async fn run_iteration(&self, status: &Status, turns: &mut Schedule) {
        let now_ms = self.parts.control.monotonic_ms();
        self.report_lease_changes().await;
        self.recover_stuck_hand_offs(&mut turns.watchdog, now_ms).await;
        if now_ms.saturating_sub(turns.features_ms) >= FEATURES_MS {
            turns.features_ms = now_ms;
            self.activate_features().await;
        }
        // Check the Raft membership in every iteration: with too few voters, the loss of one node
        // may cost the quorum.
        let has_paused = |failed_ms| now_ms.saturating_sub(failed_ms) >= MEMBERS_PAUSE_MS;
        if turns.members_failed_ms.is_none_or(has_paused) {
            turns.members_failed_ms = (!self.reconcile_members(status).await).then_some(now_ms);
        }
        if let Err(error) = turns.loads.sample_if_due(&self.parts.store, now_ms).await {
            tracing::debug!(code = %error.code(), "loads could not be read");
        }
        let is_waiting = self.parts.control.read(|state| {
            state
                .not_open()
                .iter()
                .any(|shard| state.shards().get(shard).is_some_and(|record| record.owner.is_none()))
        });
        if is_waiting || now_ms.saturating_sub(turns.placed_ms) >= PLACE_MS {
            turns.placed_ms = now_ms;
            self.place_shards(&turns.loads).await;
        }
    }

    /// Proposes a command and returns whether it succeeded. A rejected command is reconsidered in
    /// the next iteration.
    async fn propose(&self, command: Command) -> bool {
        let name = command.name();
        match self.parts.control.propose(command).await {
            Ok(_) => true,
            Err(refused) => {
                self.proposals_refused.fetch_add(1, Ordering::Relaxed);
                let (word, reason) = (refused.word, refused.message);
                tracing::debug!(command = name, word, reason, "a proposal of the leader failed");
                false
            }
        }
    }

    /// Reports nodes whose lease has expired and nodes that have recovered. The state machine
    /// validates each proposal again when applying it.
    async fn report_lease_changes(&self) {
        let renewals = self.parts.renewals.load(Ordering::Relaxed);
        let news: Vec<(NodeId, Vec<Command>)> = self.parts.control.read(|state| {
            let lease_ms = state.timeouts().lease_ms;
            let observed = state.nodes().iter().filter_map(|(node, known)| {
                let watched = WatchedLease { node: *node, run: known.incarnation };
                let observation = self.parts.observer.observation(watched, renewals)?;
                Some((*node, observation.commands_to_propose(known, lease_ms)))
            });
            observed.collect()
        });
        for (node, commands) in news.into_iter().filter(|(_, commands)| !commands.is_empty()) {
            for command in commands {
                if !self.propose(command).await {
                    break;
                }
            }
            let is_over = |state: &ControlState| {
                state.nodes().get(&node).is_some_and(|known| known.life != NodeLifecycle::Up)
            };
            if self.parts.control.read(is_over) {
                tracing::warn!(node = node.0, "a node's lease has expired");
            }
        }
    }

    /// Proposes remedies for hand-offs that have exceeded the cluster's timeout.
    async fn recover_stuck_hand_offs(&self, watchdog: &mut Watchdog, now_ms: u64) {
        for overdue in self.parts.control.read(|state| watchdog.find_overdue(state, now_ms)) {
            let Some(remedy) = overdue.remedy else { continue };
            let (shard, waited_ms) = (overdue.paused.holding.shard.0, overdue.waited_ms);
            tracing::warn!(shard, waited_ms, remedy = remedy.name(), "a shard hand-off is stuck");
            self.propose(remedy).await;
        }
    }

    async fn activate_features(&self) {
        let missing = self.parts.control.read(|state| {
            let has = |feature: &Feature| {
                let staying =
                    state.nodes().values().filter(|node| node.life != NodeLifecycle::Left);
                staying.into_iter().all(|node| node.spec.features.contains(feature))
            };
            upgrade::waiting(state).into_iter().filter(has).collect::<Vec<_>>()
        });
        // If the upgrade hold (an operator's block on activating features) cannot be read from the
        // store, assume that it is set and activate nothing.
        if missing.is_empty() || upgrade::is_held(&*self.parts.store).await != Ok(false) {
            return;
        }
        for feature in missing {
            self.propose(Command::ActivateFeature(feature)).await;
        }
    }

    /// Adds nodes to the Raft group, removes nodes that have left, and chooses voters. Returns
    /// `false` if any change failed.
    async fn reconcile_members(&self, status: &Status) -> bool {
        let plane = &self.parts.control.plane;
        let (wanted, left, voters) = self.parts.control.read(|state| {
            let wanted = addresses(state, status);
            let is_left = |node: &NodeId| {
                state.nodes().get(node).is_none_or(|record| record.life == NodeLifecycle::Left)
            };
            let left: Vec<NodeId> = status.members.keys().copied().filter(is_left).collect();
            (wanted, left, voters(state, status, self.parts.voters_max))
        });
        let mut is_done = true;
        for (node, address) in wanted {
            if let Err(error) = plane.add_learner(node, &address).await {
                tracing::debug!(node = node.0, %error, "failed to add a node to the Raft group");
                is_done = false;
            }
        }
        let present: BTreeSet<NodeId> = status.voters().collect();
        if !voters.is_empty() && voters != present && !status.voters_change {
            if let Err(error) = plane.set_voters(voters).await {
                tracing::debug!(%error, "the voters could not be changed now");
                is_done = false;
            }
            return is_done;
        }
        for node in left.into_iter().filter(|node| !present.contains(node)) {
            if let Err(error) = plane.remove(node).await {
                tracing::debug!(node = node.0, %error, "failed to remove a node from the Raft \
                    group");
                is_done = false;
            }
        }
        is_done
    }

    async fn place_shards(&self, loads: &Loads) {
        let planned = self.parts.control.read(|state| {
            let figures = loads.figures(state);
            plan(PlannerInput { state, figures: &figures, has_quorum: true }, &self.rules)
        });
        for planned in &planned.commands {
            self.propose(planned.command.clone()).await;
        }
        self.publish_plan(Some(planned));
    }
}

/// Returns whether this node is the leader and is in contact with a quorum.
fn leads_with_quorum(status: &Status) -> bool {
    let is_followed = status.quorum_heard_ms_ago.is_some_and(|ago| ago <= QUORUM_MS_MAX);
    let is_alone = status.voters().count() == 1;
    status.role == Role::Leader && (is_followed || is_alone)
}

/// Returns the nodes that are missing from the Raft group or have a different address there.
fn addresses(state: &ControlState, status: &Status) -> Vec<(NodeId, String)> {
    let staying = state.nodes().iter().filter(|(_, node)| node.life != NodeLifecycle::Left);
    let missing = staying.filter(|(id, node)| {
        let member = status.members.get(id);
        member.is_none_or(|member| member.address != node.spec.raft_address)
    });
    missing.map(|(id, node)| (*id, node.spec.raft_address.clone())).collect()
}

/// Returns the desired voters: an odd number of live nodes, preferring current voters to avoid
/// needless changes. A voter that is down remains until another node can replace it.
pub(super) fn voters(state: &ControlState, status: &Status, voters_max: usize) -> BTreeSet<NodeId> {
    let is_member = |node: &NodeId| status.members.contains_key(node);
    let stays = |node: &Node| node.is_alive() && node.drain != Some(Drain::ForGood);
    let able = state.nodes().iter().filter(|(id, node)| is_member(id) && stays(node));
    let mut able: Vec<NodeId> = able.map(|(id, _)| *id).collect();
    let present: BTreeSet<NodeId> = status.voters().collect();
    able.sort_by_key(|node| (!present.contains(node), *node));
    let count = able.len().min(voters_max);
    let count = if count.is_multiple_of(2) { count.saturating_sub(1) } else { count };
    if count < present.len() {
        let gone = |node: &NodeId| {
            state.nodes().get(node).is_none_or(|record| record.life == NodeLifecycle::Left)
        };
        // There are too few live nodes for the current number of voters. Shrink only if a voter has
        // left permanently.
        return if present.iter().any(gone) {
            able.into_iter().take(count).collect()
        } else {
            present
        };
    }
    able.into_iter().take(count).collect()
}
