//! Starts and stops the cluster components of a node.

mod forming;
mod leaving;
mod readiness;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use actors_audit::SignedTreeHead;
use actors_runtime::Runtime;
use actors_store::Store;
use consensus_control::command::{Formation, NodeStart};
use consensus_control::{Command, NodeSpec, Refusal};
use consensus_raft::{ControlPlane, Options, StopReason};
use node_gateway::cluster_operations::ClusterOperations;
use node_rest::NodeStatus;
use node_rpc::peer::{PeerConfig, PeerId, PeerLimits, PeerNetwork, PeerTimes};
use node_rpc::secured::{RaftTransport, SecuredConfig};
use schema_types::cluster::NodeId;
use schema_types::error_code::ErrorCode;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::agent::Agent;
use super::anchors::{self, AnchorCounters};
use super::config::ClusterConfig;
use super::control::{Control, ControlMachine, ProposalRefused};
use super::governance::{self, Governance};
use super::identity::Identity;
use super::leader::{Leader, LeaderParts};
use super::lease::{self, LeaseObserver, RenewError};
use super::operations::Operations;
use super::peer_status::{LocalNode, PeerReports, PeerRequests};
use super::router::{EntityCalls, Router};
use crate::environment::Environment;
use crate::error::ClusterError;

/// The folder of the Raft log within a data directory.
pub(crate) const RAFT_FOLDER: &str = "raft";
/// The name of the peer network that carries entity calls between nodes.
const NETWORK: &str = "entities";
/// The number of times that a lease is renewed and polled per lease period.
const RENEWALS_PER_LEASE: u64 = 5;
/// The delay between retries while waiting for the cluster, in milliseconds.
const PAUSE_MS: u64 = 100;
/// The time allowed for in-flight peer calls at shutdown, in milliseconds.
const PEER_GRACE_MS: u64 = 1_000;

/// The dependencies of a cluster member.
pub(crate) struct MemberParts {
    pub(crate) environment: Environment,
    pub(crate) data: PathBuf,
    pub(crate) config: ClusterConfig,
    pub(crate) identity: Identity,
    pub(crate) spec: NodeSpec,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) runtime: Runtime,
    pub(crate) status: NodeStatus,
}

/// A running member of a cluster.
pub(crate) struct Member {
    shared: Arc<MemberShared>,
    config: ClusterConfig,
    leader: Arc<Leader>,
    neighbours: Arc<PeerReports>,
    identity: Identity,
    stopping: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
}

/// The state shared by the tasks of a member.
struct MemberShared {
    node: NodeId,
    control: Control,
    runtime: Runtime,
    store: Arc<dyn Store>,
    router: Arc<Router>,
    agent: Arc<Agent>,
    observer: Arc<LeaseObserver>,
    renewals: Arc<AtomicU64>,
    renewals_failed: AtomicU64,
    voters_max: usize,
    status: NodeStatus,
    anchors: AnchorCounters,
    /// A one-time callback that records in the data directory that the node has left.
    farewell: Mutex<Option<Box<dyn FnOnce() + Send>>>,
    /// The reason the process must exit, if any.
    failed: watch::Sender<Option<String>>,
}

impl Member {
    /// Starts the control plane, the peer network and the background tasks. The node joins its
    /// cluster some time after this returns, and reports that it is not ready until then.
    pub(crate) async fn start(parts: MemberParts) -> Result<Self, ClusterError> {
        let MemberParts { environment, data, config, identity, spec, store, runtime, status } =
            parts;
        status.set_not_ready(Some("the node is not in its cluster yet".to_owned()));
        let node = identity.node();
        let plane = control_plane(&environment, &data, &config, &identity).await?;
        let control = Control::new(plane, Arc::clone(&environment.clock));
        let common = control.clone();
        runtime.set_common_format_version(Box::new(move || {
            common.read(super::upgrade::common_record_format)
        }));
        let router = Router::new(node);
        let (observer, renewals) =
            (Arc::new(LeaseObserver::default()), Arc::new(AtomicU64::new(0)));
        let leader = Leader::new(LeaderParts {
            control: control.clone(),
            store: Arc::clone(&store),
            observer: Arc::clone(&observer),
            renewals: Arc::clone(&renewals),
            voters_max: config.voters_max,
            balances: config.balances,
        });
        let own = LocalNode {
            runtime: runtime.clone(),
            control: control.clone(),
            leader: Arc::clone(&leader),
        };
        let requests = PeerRequests { own: own.clone(), served: EntityCalls(runtime.clone()) };
        router.set_network(peers(&environment, &config, node, requests).await?);
        runtime.set_forwarder(Arc::clone(&router) as Arc<dyn actors_runtime::Forward>);
        let neighbours = Arc::new(PeerReports::new(node, own, Arc::clone(&router)));
        let drill = config.drill.clone();
        let agent = Agent::new(node, control.clone(), runtime.clone(), Arc::clone(&router), drill);
        let recorder = departure_recorder(&environment, data.clone(), identity.clone());
        let shared = Arc::new(MemberShared {
            node,
            control,
            runtime,
            store,
            router,
            agent,
            observer,
            renewals,
            renewals_failed: AtomicU64::new(0),
            voters_max: config.voters_max,
            status,
            anchors: AnchorCounters::default(),
            farewell: Mutex::new(Some(recorder)),
            failed: watch::Sender::new(None),
        });
        let formation = match identity.has_formed {
            true => Some(forming::formation(&shared, &config, &identity, &spec).await?),
            false => None,
        };
        let stopping = watch::Sender::new(false);
        let tasks = vec![
            tokio::spawn(run_membership(
                Arc::clone(&shared),
                spec,
                formation,
                stopping.subscribe(),
            )),
            tokio::spawn(Arc::clone(&shared.agent).run(stopping.subscribe())),
            tokio::spawn(Arc::clone(&leader).run(stopping.subscribe())),
        ];
        Ok(Self { shared, config, leader, neighbours, identity, stopping, tasks })
    }

    /// Returns the interface for operators' status queries and commands.
    pub(crate) fn operations(&self) -> Arc<dyn ClusterOperations> {
        Arc::new(Operations {
            control: self.shared.control.clone(),
            leader: Arc::clone(&self.leader),
            identity: self.identity.clone(),
            observer: Arc::clone(&self.shared.observer),
            neighbours: Arc::clone(&self.neighbours),
            store: Arc::clone(&self.shared.store),
        })
    }

    /// Waits until the process must exit, and returns the reason.
    pub(crate) async fn failed(&self) -> String {
        let mut failed = self.shared.failed.subscribe();
        let reason = failed.wait_for(Option::is_some).await;
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_default()
    }

    /// Returns a function that reads the cluster-wide policies and organisation status.
    pub(crate) fn governance(&self) -> impl Fn() -> Option<Governance> + Send + Sync + use<> {
        governance::source(self.shared.control.clone())
    }

    /// Returns a handle for recording the audit logs' signed tree heads in the Raft state (AUD-2).
    pub(crate) fn anchoring(&self) -> Anchoring {
        Anchoring(Arc::clone(&self.shared))
    }

    /// Names and values of the member's metrics.
    pub(crate) fn metrics(&self) -> impl Fn() -> Vec<(String, u64)> + Send + Sync + use<> {
        let (shared, leader) = (Arc::clone(&self.shared), Arc::clone(&self.leader));
        move || shared.metrics(&leader)
    }

    /// Announces the shutdown to the cluster and stops. Call this only when no work is in flight.
    pub(crate) async fn stop(self) {
        let shared = &self.shared;
        shared.announce_stop().await;
        self.stopping.send_replace(true);
        for task in self.tasks {
            // A task that panicked has nothing left to stop.
            drop(task.await);
        }
        if let Some(network) = shared.router.network() {
            network.shut_down(Duration::from_millis(PEER_GRACE_MS)).await;
        }
        shared.control.plane.shutdown().await;
    }
}

/// A handle for anchoring audit heads that remains usable while the member shuts down.
pub(crate) struct Anchoring(Arc<MemberShared>);

impl Anchoring {
    pub(crate) async fn anchor(&self, heads: &[SignedTreeHead]) {
        anchors::anchor(&self.0.control, self.0.node, heads, &self.0.anchors).await;
    }
}

impl MemberShared {
    fn fail(&self, reason: String) {
        tracing::error!(reason, "this node must shut down");
        self.failed.send_if_modified(|failed| {
            let is_first = failed.is_none();
            failed.get_or_insert(reason);
            is_first
        });
    }

    fn metrics(&self, leader: &Leader) -> Vec<(String, u64)> {
        let (owned, not_open, alive) = self.control.read(|state| {
            let alive = state.nodes().keys().filter(|node| leader.is_alive(state, **node)).count();
            (state.owned_by(self.node).count(), state.not_open().len(), alive)
        });
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
        let (agent, router) = (&self.agent.counters, &self.router.counters);
        let own = [
            ("medulla_cluster_shards_owned", count(owned)),
            ("medulla_cluster_shards_not_open", count(not_open)),
            ("medulla_cluster_nodes_alive", count(alive)),
            ("medulla_cluster_leads", u64::from(leader.plan().is_some())),
            ("medulla_cluster_log_applied", *self.control.plane.applied().borrow()),
            ("medulla_cluster_proposals_refused_total", load(&leader.proposals_refused)),
            ("medulla_cluster_lease_renewals_total", load(&self.renewals)),
            ("medulla_cluster_lease_renewals_failed_total", load(&self.renewals_failed)),
            ("medulla_cluster_steps_total", load(&agent.steps)),
            ("medulla_cluster_steps_failed_total", load(&agent.steps_failed)),
            ("medulla_cluster_shards_dropped_total", load(&agent.dropped)),
            ("medulla_cluster_audit_heads_anchored_total", load(&self.anchors.anchored)),
            ("medulla_cluster_audit_heads_contradicted_total", load(&self.anchors.contradicted)),
            ("medulla_cluster_calls_forwarded_total", load(&router.calls)),
            ("medulla_cluster_calls_unreached_total", load(&router.unreached)),
            ("medulla_cluster_calls_lost_total", load(&router.lost)),
        ];
        let own = own.into_iter().map(|(name, value)| (name.to_owned(), value));
        let peers = self.router.network().map(|network| network.metrics()());
        own.chain(peers.into_iter().flatten()).collect()
    }
}

fn departure_recorder(
    environment: &Environment,
    data: PathBuf,
    identity: Identity,
) -> Box<dyn FnOnce() + Send> {
    let disk = Arc::clone(&environment.disk);
    Box::new(move || {
        if let Err(error) = identity.leave(&*disk, &data) {
            tracing::warn!(%error, "failed to record in the data directory that this node has \
                left");
        }
    })
}

async fn control_plane(
    environment: &Environment,
    data: &Path,
    config: &ClusterConfig,
    identity: &Identity,
) -> Result<ControlPlane<ControlMachine>, ClusterError> {
    let failed = |reason: String| ClusterError::ControlPlane { reason };
    let (clock, network) = environment.clock_and_network();
    let secured = SecuredConfig::new(config.security.clone(), clock, network);
    let transport = RaftTransport::bind(identity.node(), config.raft, secured)
        .await
        .map_err(|error| ClusterError::Peers { reason: format!("{}: {error}", config.raft) })?;
    let execution = match environment.execution.spawner().cloned() {
        Some(spawner) => consensus_raft::Execution::Threads(spawner),
        None => consensus_raft::Execution::Inline,
    };
    let outside = consensus_raft::Environment {
        disk: Arc::clone(&environment.disk),
        rng: Arc::clone(&environment.rng),
        execution,
        transport: Arc::new(transport),
    };
    let options = Options {
        cluster: identity.cluster()?,
        node: identity.node(),
        address: config.advertised_address(config.raft),
        directory: data.join(RAFT_FOLDER),
        config: consensus_raft::Config::default(),
    };
    let plane = ControlPlane::start(outside, options, ControlMachine::default()).await;
    plane.map_err(|error| failed(error.to_string()))
}

async fn peers(
    environment: &Environment,
    config: &ClusterConfig,
    node: NodeId,
    door: PeerRequests,
) -> Result<PeerNetwork, ClusterError> {
    let peer = PeerConfig {
        id: PeerId::new(node.0),
        network: NETWORK.to_owned(),
        carrier: Arc::clone(&environment.network),
        listen: config.peer,
        security: config.security.clone(),
        times: PeerTimes::default(),
        limits: PeerLimits::default(),
        clock: Arc::clone(&environment.clock),
        rng: Arc::clone(&environment.rng),
    };
    let network = PeerNetwork::start(peer, Arc::new(door)).await;
    network.map_err(|error| ClusterError::Peers { reason: error.to_string() })
}

/// Joins the cluster, then renews this node's lease and observes the other nodes' leases.
async fn run_membership(
    shared: Arc<MemberShared>,
    spec: NodeSpec,
    formation: Option<Formation>,
    mut stopping: watch::Receiver<bool>,
) {
    let living = async {
        if let Some(formation) = formation
            && let Err(reason) = forming::form(&shared, formation).await
        {
            return shared.fail(reason);
        }
        match join_cluster(&shared, spec).await {
            // Run these concurrently, so that nothing delays lease renewal.
            Ok(incarnation) => {
                tokio::join!(
                    renew(&shared, incarnation),
                    shared.record_audit_keys(),
                    readiness::track_readiness(&shared)
                );
            }
            Err(reason) => shared.fail(reason),
        }
    };
    tokio::select! {
        biased;
        _ = stopping.wait_for(|stop| *stop) => {}
        reason = shared.control.plane.stopped() => {
            if reason != StopReason::Requested {
                shared.fail(format!("the control plane stopped: {reason}"));
            }
        }
        () = living => {}
    }
}

async fn pause() {
    tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
}

/// Retries a proposal until it is accepted or definitively rejected.
async fn propose_until_decided(shared: &MemberShared, command: Command) -> Result<(), String> {
    loop {
        match shared.control.propose(command.clone()).await {
            Ok(_) => return Ok(()),
            Err(ProposalRefused { code: ErrorCode::ClusterRefused, word, message }) => {
                return Err(format!("{word}: {message}"));
            }
            Err(refused) => {
                tracing::debug!(reason = refused.message, "retrying a control plane proposal");
                pause().await;
            }
        }
    }
}

/// Waits until the node has been added to the Raft group, then acquires the lease for this
/// incarnation and reports the start to the cluster.
async fn join_cluster(shared: &MemberShared, spec: NodeSpec) -> Result<u64, String> {
    let is_known = || shared.control.read(|state| state.nodes().contains_key(&shared.node));
    while !is_known() {
        pause().await;
    }
    // Check before acquiring the lease. Otherwise a node in a restart loop would appear alive.
    if let Some(feature) = shared.control.read(|state| state.first_missing_feature(&spec)) {
        return Err(Refusal::SoftwareTooOld { feature }.to_string());
    }
    let row = loop {
        match lease::take(&shared.store, shared.node).await {
            Ok(row) => break row,
            Err(error) => {
                tracing::info!(?error, "the lease cannot be acquired yet");
                pause().await;
            }
        }
    };
    let (incarnation, lease_counter) = (row.incarnation, row.counter);
    let start = NodeStart { node: shared.node, incarnation, lease_counter, spec };
    // Also watch the control plane state for the start, because the proposal's response may be lost
    // and lease renewal must not wait for it.
    tokio::select! {
        decided = propose_until_decided(shared, Command::StartNode(start)) => decided?,
        () = wait_until_started(shared, incarnation) => {}
    }
    shared.agent.incarnation.store(incarnation, Ordering::Release);
    Ok(incarnation)
}

/// Waits until this node's copy of the control plane state shows that the given incarnation has
/// started.
async fn wait_until_started(shared: &MemberShared, incarnation: u64) {
    let run = |state: &consensus_control::ControlState| {
        state.nodes().get(&shared.node).map(|node| node.incarnation)
    };
    while shared.control.read(run) != Some(incarnation) {
        pause().await;
    }
}

/// Renews this node's lease and polls the others until the process must exit.
async fn renew(shared: &MemberShared, incarnation: u64) {
    loop {
        let lease_ms = shared.control.read(|state| state.timeouts().lease_ms);
        tokio::time::sleep(Duration::from_millis((lease_ms / RENEWALS_PER_LEASE).max(1))).await;
        match lease::renew(&shared.store, shared.node, incarnation).await {
            Ok(_) => {
                shared.renewals.fetch_add(1, Ordering::Relaxed);
                shared.observer.record_own_renewal(shared.node, shared.control.monotonic_ms());
            }
            Err(RenewError::Overtaken) => {
                return shared.fail("a later incarnation of this node is running".to_owned());
            }
            Err(RenewError::Store(reason)) => {
                shared.renewals_failed.fetch_add(1, Ordering::Relaxed);
                tracing::warn!(reason, "the lease could not be renewed");
            }
        }
        shared.poll_membership().await;
        if let Some(reason) = shared.control.must_stop() {
            return shared.fail(reason);
        }
    }
}

impl MemberShared {
    /// Records the nodes' public audit keys in the shared store, so that offline checks can verify
    /// the signatures of the audit logs.
    async fn record_audit_keys(&self) {
        let of_nodes = |state: &consensus_control::ControlState| {
            state.nodes().values().map(|node| node.spec.audit_key.0).collect::<Vec<_>>()
        };
        self.control.read(of_nodes).into_iter().for_each(|key| self.runtime.trust_audit_key(key));
        if let Err(error) = self.runtime.register_audit_keys().await {
            tracing::warn!(code = %error.code(), "audit keys could not be recorded in the store");
        }
    }

    /// Polls the monitored leases and checks whether this node has left the cluster.
    async fn poll_membership(&self) {
        let (watched, own) = self.control.read(|state| {
            let nodes = state.nodes().iter();
            let lives = nodes.map(|(id, node)| (*id, node.life, node.incarnation));
            let own = state.nodes().get(&self.node).map(consensus_control::Node::state);
            (lease::leases_to_watch(lives, self.node), own)
        });
        let now_ms = self.control.monotonic_ms();
        let renewals = self.renewals.load(Ordering::Relaxed);
        if let Err(error) = self.observer.poll_leases(&self.store, &watched, now_ms, renewals).await
        {
            tracing::debug!(%error, "leases could not be read");
        }
        use consensus_control::NodeState;
        if own == Some(NodeState::Left) {
            let farewell = self.farewell.lock().unwrap_or_else(PoisonError::into_inner).take();
            farewell.into_iter().for_each(|say| say());
        }
    }
}
