//! Operator API for nodes, the cluster, shards, policies and tenants. These types contain no
//! patient data.

mod load;
mod story;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

pub use load::{CommitTime, NodeLoad, NodeMinute, ShardLoad, Waiting};
pub use story::{Because, ClusterEvent, ShardEvent, StepRequest};

/// The nodes of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "NodeList")]
pub struct NodeList<N = Node> {
    /// The nodes. Without `limit`, all nodes are returned.
    pub nodes: Vec<N>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A node of the cluster. Some fields are present only for the responding node.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Node {
    /// The node name.
    pub node: String,
    /// The node's numeric id in the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// The node state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// The drain mode: `for-restart`, `for-good`, or null. A drained node is assigned no shards.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub drain: Option<Option<String>>,
    /// When the node entered its current state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The node's failure domain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The software version.
    pub version: String,
    /// The HTTP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// The RPC address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rpc: Option<String>,
    /// The address for calls from other nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// The Raft address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raft: Option<String>,
    /// The number of times the node has started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts: Option<u64>,
    /// The number of shards that the node owns.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<usize>,
    /// The time since the responding node last saw this node renew its lease; null if it never has.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub lease_renewed_ms_ago: Option<Option<u64>>,
    /// The node's role in the control plane: `leader`, `follower` or `learner`; null if the node
    /// does not respond.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub role: Option<Option<String>>,
    /// The number of Raft log entries that the node has not yet applied.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub behind: Option<Option<u64>>,
    /// The node's load over the last minute; null if the node does not respond.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub load: Option<Option<NodeLoad>>,
    /// When the responding node started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Whether the node is ready to accept requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<bool>,
    /// The number of entities in memory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resident: Option<Resident>,
    /// The node's metrics by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<BTreeMap<String, u64>>,
}

/// The number of entities in memory, by kind.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Resident {
    /// Patients.
    pub patients: u64,
    /// Devices.
    pub devices: u64,
    /// Facilities.
    pub facilities: u64,
}

/// The shards of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ShardList")]
pub struct ShardList<S = Shard> {
    /// The shards. Without `limit`, all shards are returned.
    pub shards: Vec<S>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A range of entities with one owner and one audit log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Shard {
    /// The shard number.
    pub shard: u16,
    /// The first hash of the shard's range, in hexadecimal. Present only in a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<String>,
    /// The last hash of the shard's range.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// The ownership epoch.
    pub epoch: u64,
    /// The owner according to the placement plan.
    pub owner: Option<String>,
    /// The shard state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["open", "moving", null]))]
    pub state: Option<String>,
    /// The reason why the shard is not open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The condition that the shard is waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// When the shard entered its current state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// The number of failed attempts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<u64>,
    /// The previous owner, while the shard is moving.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The current step of the move: `fence`, `drain`, `claim`, `load` or `open`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    /// Start of the current step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step_since: Option<Time>,
    /// The user who requested the move; absent if the planner started it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asked_by: Option<String>,
    /// The reason given in the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Whether the move can be cancelled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_cancel: Option<bool>,
    /// The shard's load over the last minute; null if its owner does not respond.
    #[serde(
        default,
        deserialize_with = "crate::value::present",
        skip_serializing_if = "Option::is_none"
    )]
    pub load: Option<Option<ShardLoad>>,
    /// The shard's latest events, oldest first. Present only when a single shard is requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<Vec<ShardEvent>>,
    /// The number of records in the shard's audit log.
    // The control plane does not have this count, so the responding node adds it.
    #[serde(default)]
    pub audit_records: u64,
    /// The owner according to the store. Present only in a cluster.
    #[serde(
        default,
        deserialize_with = "crate::value::present",
        skip_serializing_if = "Option::is_none"
    )]
    pub stored: Option<Option<StoredOwner>>,
}

/// The owner of a shard according to the store.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StoredOwner {
    /// The ownership epoch.
    pub epoch: u64,
    /// The owner.
    pub owner: Option<String>,
}

/// The control plane.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Control {
    /// The Raft group.
    pub raft: Raft,
    /// The revision of the shard map.
    pub map_revision: u64,
    /// The active features.
    pub features: Vec<String>,
    /// The upgrade status of the cluster. Nodes that run the earliest releases omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    /// Whether the responding node is the leader.
    pub leads_here: bool,
    /// The reasons why no shards are moving, according to the leader.
    pub reasons: Vec<String>,
    /// The maximum number of concurrent shard moves for rebalancing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves_at_once_max: Option<u64>,
    /// The latest events, oldest first.
    #[serde(default)]
    pub events: Vec<ClusterEvent>,
}

/// The upgrade status of a cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Upgrade {
    /// The features that the responding node supports but that are not active yet.
    pub waiting: Vec<String>,
    /// The names of the nodes that lack at least one of those features.
    pub lagging: Vec<String>,
    /// Whether an operator has put the activation of those features on hold; null if the store does
    /// not respond.
    pub held: Option<bool>,
}

/// The Raft group as seen by the responding node.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Raft {
    /// The error that prevented the other fields from being reported.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The role of the responding node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The leader; null if unknown.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub leader: Option<Option<u64>>,
    /// The current term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The voters.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voters: Option<Vec<u64>>,
    /// Whether a change of voters is in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voters_change: Option<bool>,
    /// All members.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members: Option<Vec<u64>>,
    /// The index of the latest log entry.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub last_log_index: Option<Option<u64>>,
    /// The index of the latest entry that the responding node has applied.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub applied_index: Option<Option<u64>>,
    /// The index of the latest entry in the responding node's snapshot.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub snapshot_index: Option<Option<u64>>,
    /// Whether the group has a quorum and can make decisions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decides: Option<bool>,
    /// Time since the leader last heard from a majority.
    #[serde(deserialize_with = "crate::value::present", skip_serializing_if = "Option::is_none")]
    pub quorum_heard_ms_ago: Option<Option<u64>>,
}

/// The options of a drain.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DrainRequest {
    /// If true, the drain lasts until an operator ends it. If false, it lasts until the node next
    /// starts.
    #[serde(default)]
    pub for_good: bool,
}

/// The destination of a shard move.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MoveRequest {
    /// Name or number of a node.
    pub to: String,
}

/// The split point of a shard.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SplitRequest {
    /// The first hash of the upper half, in hexadecimal. Defaults to the midpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// The neighbour to merge.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MergeShardsRequest {
    /// The shard with the higher hashes.
    pub with: u16,
}

/// The control plane's decision.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Decided {
    /// Always true.
    pub done: bool,
    /// The affected node, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<u64>,
    /// The affected shard, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<u16>,
    /// The epoch of the affected shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
}

/// The preferred name for [`Decided`].
pub type ControlDecision = Decided;

/// The policies of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyList {
    /// The policies. Without `limit`, all policies are returned.
    pub policies: Vec<Policy>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A policy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Policy {
    /// The policy name.
    pub name: String,
    /// The version, which increases with each change.
    pub version: u64,
    /// The SHA-256 hash of the policy text.
    pub sha256: String,
    /// Whether the policy has been withdrawn.
    pub withdrawn: bool,
    /// The policy text, in Cedar.
    pub text: String,
}

/// The text of a policy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyRequest {
    /// The policy text, in Cedar. An empty text withdraws the policy.
    pub text: String,
}

/// The result of validating policies.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyTrial {
    /// Whether the policies are valid.
    pub ok: bool,
    /// The number of policies in the text.
    pub policies: usize,
    /// Errors and likely mistakes.
    pub findings: Vec<PolicyFinding>,
}

/// An error or likely mistake in a policy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyFinding {
    /// The 1-based line number; 0 if the position is unknown.
    pub line: usize,
    /// The 1-based column number.
    pub column: usize,
    /// The problem, with a suggestion.
    pub text: String,
    /// True for an error, false for a likely mistake.
    pub wrong: bool,
}

/// The tenants (organisations) of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TenantList")]
pub struct TenantList<T = Tenant> {
    /// The tenants. Without `limit`, all tenants are returned.
    pub tenants: Vec<T>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A tenant (organisation).
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tenant {
    /// The tenant name.
    pub tenant: String,
    /// The tenant status.
    #[schemars(extend("enum" = ["active", "suspended", "closed"]))]
    pub standing: String,
    /// The revision, which increases with each change.
    pub revision: u64,
}

/// A request to set the status of a tenant.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TenantRequest {
    /// The new status.
    #[schemars(extend("enum" = ["active", "suspended", "closed"]))]
    pub standing: String,
}
