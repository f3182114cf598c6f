//! The cluster configuration of a node.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use consensus_control::{Step, Timeouts};
use futures::future::BoxFuture;
use node_gateway::cluster_operations::{ClusterOperation, ClusterOperations};
use node_rpc::peer::PeerSecurity;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

/// How a new node enters a cluster. Ignored if the node already belongs to one.
#[derive(Clone)]
pub enum Membership {
    /// Forms a new single-node cluster.
    Form,
    /// Joins an existing cluster through one of its nodes.
    Join(Arc<dyn Join>),
}

impl fmt::Debug for Membership {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Form => "Form",
            Self::Join(_) => "Join(..)",
        })
    }
}

/// The error of a failed join request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinError {
    /// A description of the failure. Contains no patient data.
    pub reason: String,
    /// Whether a retry may succeed.
    pub may_repeat: bool,
}

/// The transport for a join request (`POST /api/v1/nodes`) to a node of the cluster.
pub trait Join: Send + Sync {
    /// Sends the request and returns the response.
    fn ask(&self, request: Value) -> BoxFuture<'_, Result<Value, JoinError>>;
}

/// Joins through a node in the same process, for tests and benchmarks that run several nodes in one
/// process.
pub struct InProcessJoin(pub Arc<dyn ClusterOperations>);

impl Join for InProcessJoin {
    fn ask(&self, request: Value) -> BoxFuture<'_, Result<Value, JoinError>> {
        Box::pin(async move {
            let answer = self.0.operate(ClusterOperation::Join(request)).await;
            answer.map_err(|error| JoinError {
                // A rejection by the cluster is final. All other errors are transient.
                may_repeat: error.code != ErrorCode::ClusterRefused,
                reason: error.message,
            })
        })
    }
}

/// The phase of a hand-off step on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepPhase {
    /// The step is due and has not started.
    Begins,
    /// The step is complete but has not been reported yet.
    IsDone,
}

/// A hook that observes hand-off steps and may delay them. Tests and failure drills use it to stop
/// a node at a given step.
pub trait Drill: Send + Sync {
    /// Called when a node reaches a step. The node continues when the future completes.
    fn at(&self, step: Step, moment: StepPhase) -> BoxFuture<'_, ()>;
}

/// The configuration of a node in its cluster.
#[derive(Clone)]
pub struct ClusterConfig {
    /// Whether the node forms or joins a cluster.
    pub membership: Membership,
    /// The node's failure domain, such as a rack, a room or a site. Default `default`.
    pub zone: String,
    /// The address on which other nodes forward calls to this node's actors.
    pub peer: SocketAddr,
    /// The address for Raft traffic from other nodes.
    pub raft: SocketAddr,
    /// The host name or address advertised for both listeners, if it differs from the listen
    /// address.
    pub host: Option<String>,
    /// How connections between nodes are protected.
    pub security: PeerSecurity,
    /// The target number of control plane voters: 1, 3 or 5. Default 3.
    pub voters_max: usize,
    /// The cluster's timeouts. Used only if this node forms the cluster.
    pub timeouts: Timeouts,
    /// Whether the leader moves, splits and merges shards to balance load. Default `true`.
    pub balances: bool,
    /// The time that a stopping node waits for other nodes to take over its shards, in
    /// milliseconds. Default 20 000.
    pub drain_ms: u64,
    /// An optional hook that observes hand-off steps. Default `None`.
    pub drill: Option<Arc<dyn Drill>>,
}

impl fmt::Debug for ClusterConfig {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { membership, zone, peer, raft, .. } = self;
        formatter
            .debug_struct("ClusterConfig")
            .field("membership", membership)
            .field("zone", zone)
            .field("peer", peer)
            .field("raft", raft)
            .finish_non_exhaustive()
    }
}

impl ClusterConfig {
    /// Creates a configuration with the given membership and addresses, and defaults otherwise.
    #[must_use]
    pub fn new(membership: Membership, peer: SocketAddr, raft: SocketAddr) -> Self {
        Self {
            membership,
            zone: "default".to_owned(),
            peer,
            raft,
            host: None,
            security: PeerSecurity::InsecureDevelopment,
            voters_max: 3,
            timeouts: Timeouts::default(),
            balances: true,
            drain_ms: 20_000,
            drill: None,
        }
    }

    /// Returns the address advertised to other nodes for a listen address.
    pub(crate) fn advertised_address(&self, address: SocketAddr) -> String {
        match &self.host {
            Some(host) if host.contains(':') => format!("[{host}]:{}", address.port()),
            Some(host) => format!("{host}:{}", address.port()),
            None => address.to_string(),
        }
    }
}
