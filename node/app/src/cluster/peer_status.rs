//! Status reports of the nodes of a cluster. They are requested on demand over the existing peer
//! connections, at most once a second regardless of the number of callers. The status of a node
//! that does not respond is unknown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_runtime::Runtime;
use actors_runtime::pace::Pace;
use consensus_control::ControlState;
use consensus_raft::Role;
use futures::future::join_all;
use node_rpc::peer::{HandlerFuture, PeerHandler, PeerId};
use schema_types::cluster::NodeId;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::control::Control;
use super::leader::Leader;
use super::router::{EntityCalls, Router};

/// The request for a node's status report. No forwarded actor call starts with these bytes, and a
/// node that does not recognise the request rejects it.
const STATUS_REQUEST: &[u8] = b"?node";
/// The time for which reports are cached, in milliseconds.
const AGE_MS_MAX: u64 = 1_000;
/// The timeout for a status request, in milliseconds.
const RESPONSE_TIMEOUT_MS: u64 = 500;
/// The maximum number of planner reasons in a leader's report.
const REASONS_MAX: usize = 64;

/// The status report of a node. Other releases may report more or fewer fields.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SelfReport {
    pub(crate) pace: Pace,
    pub(crate) role: String,
    /// The index of the last entry in the node's Raft log. `applied_index` is that of the last
    /// applied entry.
    pub(crate) last_index: Option<u64>,
    pub(crate) applied_index: Option<u64>,
    /// Leader only: the highest log index known to be replicated on each member.
    pub(crate) matched: BTreeMap<u64, u64>,
    /// Leader only: the planner's reasons for not moving shards.
    pub(crate) reasons: Option<Vec<String>>,
}

/// The components from which a node builds its own status report.
#[derive(Clone)]
pub(crate) struct LocalNode {
    pub(crate) runtime: Runtime,
    pub(crate) control: Control,
    pub(crate) leader: Arc<Leader>,
}

/// Replaces the node id in a planner reason with the node name that operators know.
fn with_node_name(state: &ControlState, reason: &str) -> String {
    let name = |word: &str| {
        let node = state.nodes().iter().find(|(node, _)| node.to_string() == word);
        node.map_or_else(|| word.to_owned(), |(_, node)| node.spec.name.clone())
    };
    let Some((before, rest)) = reason.split_once("node n") else { return reason.to_owned() };
    let (number, rest) = rest.split_at(rest.find(' ').unwrap_or(rest.len()));
    format!("{before}node {}{rest}", name(&format!("n{number}")))
}

impl LocalNode {
    pub(crate) async fn report(&self) -> SelfReport {
        let mut report = SelfReport { pace: self.runtime.pace(), ..SelfReport::default() };
        let plan = self.leader.plan();
        report.reasons = plan.map(|plan| {
            let reasons = plan.reasons.iter().take(REASONS_MAX);
            self.control
                .read(|state| reasons.map(|one| with_node_name(state, &one.to_string())).collect())
        });
        if let Ok(status) = self.control.plane.status().await {
            report.role = format!("{:?}", status.role).to_lowercase();
            (report.last_index, report.applied_index) =
                (status.last_log_index, status.applied_index);
            if status.role == Role::Leader {
                let members = status.members.iter();
                let matched = members.filter_map(|(node, one)| Some((node.0, one.matched_index?)));
                report.matched = matched.collect();
            }
        }
        report
    }
}

/// Handles requests from other nodes: status requests and entity calls.
pub(crate) struct PeerRequests {
    pub(crate) own: LocalNode,
    pub(crate) served: EntityCalls,
}

impl PeerHandler for PeerRequests {
    fn call(&self, from: PeerId, request: Vec<u8>) -> HandlerFuture {
        if request != STATUS_REQUEST {
            return self.served.call(from, request);
        }
        let own = self.own.clone();
        Box::pin(async move { Ok(serde_json::to_vec(&own.report().await).unwrap_or_default()) })
    }
}

/// The reports of the nodes that responded.
type SelfReports = Arc<BTreeMap<NodeId, SelfReport>>;

/// Fetches and caches the status reports of all nodes.
pub(crate) struct PeerReports {
    pub(crate) node: NodeId,
    pub(crate) own: LocalNode,
    pub(crate) router: Arc<Router>,
    /// The cached reports and the time they were received.
    last: Mutex<Option<(u64, SelfReports)>>,
}

impl PeerReports {
    pub(crate) fn new(node: NodeId, own: LocalNode, router: Arc<Router>) -> Self {
        Self { node, own, router, last: Mutex::default() }
    }

    /// Returns the current reports of the live nodes, omitting nodes that do not respond.
    pub(crate) async fn current_reports(&self) -> SelfReports {
        let now_ms = self.own.control.monotonic_ms();
        let mut last = self.last.lock().await;
        if let Some((at_ms, reports)) = &*last
            && now_ms.saturating_sub(*at_ms) < AGE_MS_MAX
        {
            return Arc::clone(reports);
        }
        let others: Vec<NodeId> = self.own.control.read(|state| {
            let others = state.nodes().keys().filter(|node| **node != self.node);
            others.copied().filter(|node| self.own.leader.is_alive(state, *node)).collect()
        });
        let peer_calls =
            others.into_iter().map(|node| async move { (node, self.fetch_report(node).await) });
        let (own, answers) = tokio::join!(self.own.report(), join_all(peer_calls));
        let answers = answers.into_iter().filter_map(|(node, report)| Some((node, report?)));
        let reports: SelfReports = Arc::new(answers.chain([(self.node, own)]).collect());
        *last = Some((self.own.control.monotonic_ms(), Arc::clone(&reports)));
        reports
    }

    async fn fetch_report(&self, node: NodeId) -> Option<SelfReport> {
        let network = self.router.network()?;
        let deadline = Duration::from_millis(RESPONSE_TIMEOUT_MS);
        // Connection setup has its own timeout, so apply the deadline to the entire call.
        let answer = network.call(PeerId::new(node.0), STATUS_REQUEST, deadline);
        let answer = tokio::time::timeout(deadline, answer).await.ok()?.ok()?;
        serde_json::from_slice(&answer).ok()
    }
}
