//! The nodes of a simulated hospital, each built from the production assembly, and the sampling of
//! their internal state.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::Usage;
use futures::future::BoxFuture;
use node_app::audit_feed::AuditFeedConfig;
use node_app::cluster::{ClusterConfig, Join, JoinError, Membership, Timeouts};
use node_app::{Environment, Node, NodeConfig, StoreConfig, assemble};
use node_store_embedded::Execution;
use schema_env::{Clock, Disk, Network, squeezed};
use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;
use serde_json::Value;
use sim_checks::{AliveNode, ClusterSample, Gauge, NodeSample, RaftSample, ShardView};
use sim_world::HostContext;

use crate::protocol_clients::{HttpRequest, http};

/// The HTTP port of every node. Join requests can go to any node.
const HTTP_PORT: u16 = 80;
const MLLP_PORT: u16 = 2575;
const RPC_PORT: u16 = 7700;
const PEER_PORT: u16 = 7100;
const RAFT_PORT: u16 = 7200;
/// The port of the audit repository.
pub(crate) const REPOSITORY_PORT: u16 = 6514;
/// Interval between samples of a node's internal state, in milliseconds.
pub(crate) const SAMPLE_MS: u64 = 500;
/// The sampling interval in microseconds.
pub(crate) const SAMPLE_MICROS: u64 = SAMPLE_MS * 1_000;
/// The time limit of each graceful shutdown step, since a supervisor waits only briefly.
const STOP_MS_MAX: u64 = 3_000;
/// Delay before retrying a node start that failed because of other hosts.
pub(crate) const START_AGAIN_MS: u64 = 300;

/// Returns `127.0.0.<host>:port`.
pub(crate) fn address(host: u8, port: u16) -> String {
    format!("127.0.0.{host}:{port}")
}

/// Returns a node's MLLP address.
pub(crate) fn mllp_address(host: u8) -> String {
    address(host, MLLP_PORT)
}

/// Returns a node's HTTP address.
pub(crate) fn http_address(host: u8) -> String {
    address(host, HTTP_PORT)
}

/// The cluster topologies that can be simulated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Topology {
    /// One node with its own store.
    Alone,
    /// Several nodes that share one served store.
    Served {
        /// The number of nodes.
        nodes: u8,
    },
    /// Several nodes on a FoundationDB cluster.
    Fdb {
        /// The number of nodes.
        nodes: u8,
    },
    /// One component of a node, simulated in isolation.
    Part(ComponentTrial),
}

/// The components that can be tested in isolation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ComponentTrial {
    /// The embedded store.
    Store,
    /// The embedded store, served to clients on three hosts.
    Remote,
    /// Three nodes of the control plane's Raft.
    Raft,
    /// Patient and facility entities without a node.
    Ward,
    /// Three nodes that take over each other's shards, without gateways or a control plane.
    Shards,
    /// The control plane's decisions and the planner, without Raft.
    Plan,
}

impl Topology {
    /// Every [`Topology::name`].
    pub(crate) const NAMES: [&str; 9] =
        ["alone", "served", "fdb", "store", "remote", "raft", "ward", "shards", "plan"];

    pub(crate) fn nodes(self) -> Vec<u8> {
        match self {
            Self::Alone | Self::Part(ComponentTrial::Store) => vec![1],
            Self::Part(ComponentTrial::Raft | ComponentTrial::Shards | ComponentTrial::Remote) => {
                vec![1, 2, 3]
            }
            Self::Part(ComponentTrial::Ward | ComponentTrial::Plan) => Vec::new(),
            Self::Served { nodes } | Self::Fdb { nodes } => (1..=nodes).collect(),
        }
    }

    /// Returns the name used on the command line.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Alone => "alone",
            Self::Served { .. } => "served",
            Self::Fdb { .. } => "fdb",
            Self::Part(ComponentTrial::Store) => "store",
            Self::Part(ComponentTrial::Remote) => "remote",
            Self::Part(ComponentTrial::Raft) => "raft",
            Self::Part(ComponentTrial::Ward) => "ward",
            Self::Part(ComponentTrial::Shards) => "shards",
            Self::Part(ComponentTrial::Plan) => "plan",
        }
    }

    /// Returns whether the store is a FoundationDB cluster.
    pub(crate) const fn is_on_fdb(self) -> bool {
        matches!(self, Self::Fdb { .. } | Self::Part(ComponentTrial::Shards))
    }
}

/// Data collected during the run, shared by all host programs.
#[derive(Default)]
pub(crate) struct RunSamples {
    pub(crate) samples: Vec<ClusterSample>,
    pub(crate) ids: BTreeMap<u8, NodeId>,
    pub(crate) audit_keys: Vec<[u8; 32]>,
    pub(crate) ends: BTreeMap<String, u64>,
    /// Violations detected during the run.
    pub(crate) broken: Vec<String>,
}

impl RunSamples {
    /// Returns whether all other nodes know that they are voters. Until then, losing a node would
    /// take down the control plane.
    pub(crate) fn can_do_without(&self, host: u8, nodes: &[u8]) -> bool {
        let knows_voters = |other: &u8| {
            let id = self.ids.get(other);
            let own = self.samples.iter().rev().flat_map(|sample| &sample.nodes);
            let last = own
                .filter(|sample| Some(&sample.node) == id)
                .find_map(|sample| sample.raft.as_ref());
            last.is_some_and(|raft| raft.voters > 2)
        };
        nodes.iter().filter(|other| **other != host).all(knows_voters)
    }
}

pub(crate) type SharedSamples = Rc<RefCell<RunSamples>>;

/// Records that a process exited on its own, and why.
pub(crate) fn record_exit(seen: &SharedSamples, why: String) {
    *seen.borrow_mut().ends.entry(why).or_default() += 1;
}

/// Returns a node's actor RPC address.
pub(crate) fn rpc_address(host: u8) -> String {
    address(host, RPC_PORT)
}

fn environment(context: &HostContext) -> Environment {
    Environment {
        disk: Arc::new(context.disk.clone()) as Arc<dyn Disk>,
        clock: Arc::clone(&context.time) as Arc<dyn Clock>,
        rng: Arc::clone(&context.rng) as Arc<dyn schema_env::Rng>,
        network: Arc::clone(&context.network),
        // Run inline. The embedded store is run separately, by `SteppedDriver`.
        execution: Execution::Inline,
    }
}

/// Asks the other nodes over HTTP to admit this node to the cluster.
struct HttpJoin {
    network: Arc<dyn Network>,
    others: Vec<u8>,
}

impl Join for HttpJoin {
    fn ask(&self, request: Value) -> BoxFuture<'_, Result<Value, JoinError>> {
        Box::pin(async move {
            let mut reason = "no node responded".to_owned();
            for other in &self.others {
                let body = Some(request.clone());
                let ask = HttpRequest {
                    method: "POST",
                    path: "/api/v1/nodes",
                    principal: "join",
                    key: None,
                    body,
                };
                match http(&self.network, &http_address(*other), ask).await {
                    Ok(answer) if answer.status < 300 => return Ok(answer.body),
                    Ok(answer) => reason = answer.body.to_string(),
                    Err(error) => reason = error.kind().to_string(),
                }
            }
            Err(JoinError { reason, may_repeat: true })
        })
    }
}

/// The node configuration of a run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NodeSettings {
    pub(crate) topology: Topology,
    pub(crate) shards: u16,
    pub(crate) idle_seconds_max: u64,
    pub(crate) deadline_ms: u64,
    pub(crate) snapshot_interval_events: u32,
    pub(crate) has_repository: bool,
}

/// Returns the limit on resident entities, which in some runs is below the number of entities.
pub(crate) fn resident_entities_max() -> u64 {
    squeezed("resident", 50_000, 6) as u64
}

fn config(context: &HostContext, settings: &NodeSettings, store: StoreConfig) -> NodeConfig {
    let mut config = NodeConfig::new("/data");
    config.store = store;
    config.mllp = Some(context.address(MLLP_PORT));
    config.http = Some(context.address(HTTP_PORT));
    config.rpc = Some(context.address(RPC_PORT));
    config.runtime.node = format!("n{}", context.host);
    config.runtime.shards = settings.shards;
    config.runtime.idle_seconds_max = settings.idle_seconds_max;
    config.runtime.deadline_ms = settings.deadline_ms;
    config.runtime.snapshot_interval_events = settings.snapshot_interval_events;
    config.runtime.batch_units_max = squeezed("batch-units", config.runtime.batch_units_max, 1);
    let in_flight = squeezed("in-flight", config.runtime.in_flight_max, 64);
    config.runtime.in_flight_max = in_flight;
    config.runtime.resident_entities_max = resident_entities_max();
    config.grace_ms = STOP_MS_MAX;
    config.audit_feed = settings.has_repository.then(|| {
        let address = address(REPOSITORY_HOST, REPOSITORY_PORT);
        AuditFeedConfig { address, tls: None }
    });
    let (Topology::Served { nodes } | Topology::Fdb { nodes }) = settings.topology else {
        return config;
    };
    let membership = if context.host == 1 {
        Membership::Form
    } else {
        let others = (1..=nodes).filter(|node| *node != context.host).collect();
        let network = Arc::clone(&context.network);
        Membership::Join(Arc::new(HttpJoin { network, others }))
    };
    let at = |port| SocketAddr::from(([127, 0, 0, context.host], port));
    let mut cluster = ClusterConfig::new(membership, at(PEER_PORT), at(RAFT_PORT));
    cluster.timeouts = Timeouts::default();
    cluster.drain_ms = STOP_MS_MAX;
    config.cluster = Some(cluster);
    config
}

pub(crate) async fn run_node(
    context: &HostContext,
    settings: NodeSettings,
    store: StoreConfig,
    seen: &SharedSamples,
) {
    let starting = assemble(environment(context), config(context, &settings, store));
    let node = match starting.await {
        Ok(node) => node,
        Err(error) => {
            record_exit(seen, format!("n{}: {error}", context.host));
            tokio::time::sleep(Duration::from_millis(START_AGAIN_MS)).await;
            return;
        }
    };
    record_audit_key(&node, seen);
    let mut stopping = context.stopping.clone();
    let requested = tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => true,
        reason = node.failed() => {
            record_exit(seen, format!("n{} ended: {reason}", context.host));
            false
        }
        () = sample_for_ever(&node, context, seen) => false,
    };
    if requested {
        node.stop().await;
    }
}

fn record_audit_key(node: &Node, seen: &SharedSamples) {
    let key = node.gateway().runtime.audit_public_key();
    let mut seen = seen.borrow_mut();
    if !seen.audit_keys.contains(&key) {
        seen.audit_keys.push(key);
    }
}

async fn sample_for_ever(node: &Node, context: &HostContext, seen: &SharedSamples) {
    let mut ticks = tokio::time::interval(Duration::from_millis(SAMPLE_MS));
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let sampled = sample(node, context).await;
        let at = context.time.world_micros();
        // There is no sample until the node has found its own id in the cluster's node list.
        let Some(sample) = sampled else { continue };
        let mut seen = seen.borrow_mut();
        seen.ids.insert(context.host, sample.node);
        seen.samples.push(ClusterSample { at, nodes: vec![sample] });
    }
}

async fn sample(node: &Node, context: &HostContext) -> Option<NodeSample> {
    let Some(operations) = node.operations() else {
        let seen = empty_sample(NodeId(u64::from(context.host)), context);
        return Some(NodeSample { gauges: gauges(node), ..seen });
    };
    let names: BTreeMap<String, u64> = (operations.nodes().iter())
        .filter_map(|json| Some((json["node"].as_str()?.to_owned(), json["id"].as_u64()?)))
        .collect();
    let own = *names.get(&format!("n{}", context.host))?;
    let mut taken = NodeSample { gauges: gauges(node), ..empty_sample(NodeId(own), context) };
    for json in operations.nodes() {
        let is_draining = match json["state"].as_str() {
            Some("up") => false,
            Some("draining") => true,
            Some(_) | None => continue,
        };
        let Some(id) = json["id"].as_u64() else { continue };
        let starts = json["starts"].as_u64().unwrap_or(0);
        let since = json["since"].to_string();
        taken.alive.insert(NodeId(id), AliveNode { starts, since, is_draining });
    }
    for json in operations.shards() {
        let Some(shard) = json["shard"].as_u64().and_then(|shard| u16::try_from(shard).ok()) else {
            continue;
        };
        let epoch = Epoch(json["epoch"].as_u64().unwrap_or(0));
        let owner = json["owner"].as_str().and_then(|name| names.get(name)).copied();
        let place = ShardView { epoch, owner: owner.map(NodeId), is_open: json["state"] == "open" };
        taken.view.insert(ShardId(shard), place);
    }
    for shard in node.gateway().runtime.open_shards() {
        let epoch = taken.view.get(&shard).map_or(Epoch(0), |place| place.epoch);
        taken.owned.insert(shard, epoch);
    }
    taken.raft = raft(&operations.control().await["raft"]);
    Some(taken)
}

/// Returns an empty sample for a node.
const fn empty_sample(node: NodeId, context: &HostContext) -> NodeSample {
    NodeSample {
        node,
        incarnation: context.incarnation,
        owned: BTreeMap::new(),
        view: BTreeMap::new(),
        alive: BTreeMap::new(),
        raft: None,
        gauges: Vec::new(),
    }
}

fn gauges(node: &Node) -> Vec<Gauge> {
    let number = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let gauge = |usage: Usage| Gauge {
        name: usage.name,
        value: number(usage.value),
        limit: number(usage.most),
        empties: usage.empties,
    };
    node.gateway().runtime.usage().into_iter().map(gauge).collect()
}

fn raft(json: &Value) -> Option<RaftSample> {
    Some(RaftSample {
        term: json["term"].as_u64()?,
        voted_for: None,
        is_leader: json["role"] == "leader",
        voters: match (&json["voters"], &json["voters_change"]) {
            (Value::Array(voters), Value::Bool(false)) => voters.len(),
            _ => 0,
        },
        committed_index: json["applied_index"].as_u64().unwrap_or(0),
        applied_index: json["applied_index"].as_u64().unwrap_or(0),
        applied_digest: None,
    })
}

/// The host of the audit repository.
pub(crate) const REPOSITORY_HOST: u8 = 14;

/// The host of the served store, or of the FoundationDB cluster.
pub(crate) const STORE_HOST: u8 = 9;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::plan::RunPlan;

    #[test]
    fn every_selectable_topology_is_generated() {
        let drawn: BTreeSet<&str> =
            (0..500).map(|seed| RunPlan::draw(seed).topology.name()).collect();
        assert_eq!(drawn, Topology::NAMES.into_iter().collect());
    }
}
