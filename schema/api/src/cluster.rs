//! The node, its cluster and its shards for operators; policies and organisations. Nothing here is
//! about patients.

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
    /// The nodes; all of them when no `limit` is given.
    pub nodes: Vec<N>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A node of the cluster. Some members are only present for the node that answers.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Node {
    /// Its name.
    pub node: String,
    /// Its number in the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<u64>,
    /// Its state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Why it gets no shards: `for-restart`, `for-good`, or null.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub drain: Option<Option<String>>,
    /// Since when it is in that state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// Its failure domain.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The version of its software.
    pub version: String,
    /// Its HTTP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub http: Option<String>,
    /// Its RPC address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rpc: Option<String>,
    /// Its address for calls from other nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// Its Raft address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub raft: Option<String>,
    /// How often it was started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub starts: Option<u64>,
    /// How many shards it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shards: Option<usize>,
    /// Time since the answering node saw it renew its lease; null: never.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub lease_renewed_ms_ago: Option<Option<u64>>,
    /// Its role in the control plane: `leader`, `follower` or `learner`; null if it does not
    /// answer.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub role: Option<Option<String>>,
    /// Entries of the Raft log that it has not applied yet.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub behind: Option<Option<u64>>,
    /// Its load in the last minute; null if it does not answer.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub load: Option<Option<NodeLoad>>,
    /// When the answering node started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Time>,
    /// Whether it accepts work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready: Option<bool>,
    /// How many entities it has in memory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resident: Option<Resident>,
    /// Its metrics by name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metrics: Option<BTreeMap<String, u64>>,
}

/// Entities in memory.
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
    /// The shards; all of them when no `limit` is given.
    pub shards: Vec<S>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A range of entities with one owner and one audit log.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Shard {
    /// Its number.
    pub shard: u16,
    /// Its first hash, hexadecimal. Only in a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first: Option<String>,
    /// Its last hash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// The epoch of its ownership.
    pub epoch: u64,
    /// Its owner according to the plan.
    pub owner: Option<String>,
    /// Its status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(extend("enum" = ["open", "moving", null]))]
    pub state: Option<String>,
    /// Why it is not open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// What it is waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
    /// Since when.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<Time>,
    /// How often it was tried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures: Option<u64>,
    /// The previous owner, while it moves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The current step of its move: `fence`, `drain`, `claim`, `load` or `open`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    /// Start of the current step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step_since: Option<Time>,
    /// Who requested it; absent if the planner did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub asked_by: Option<String>,
    /// The reason that was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Whether the move can be cancelled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub can_cancel: Option<bool>,
    /// Its load in the last minute; null if its owner does not answer.
    #[serde(
        default,
        deserialize_with = "crate::value::said",
        skip_serializing_if = "Option::is_none"
    )]
    pub load: Option<Option<ShardLoad>>,
    /// Its latest events, oldest first; only when a single shard is requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub story: Option<Vec<ShardEvent>>,
    /// Records in its audit log.
    // The control plane does not know them: the node that answers adds them.
    #[serde(default)]
    pub audit_records: u64,
    /// Its owner according to the store; only in a cluster.
    #[serde(
        default,
        deserialize_with = "crate::value::said",
        skip_serializing_if = "Option::is_none"
    )]
    pub stored: Option<Option<StoredOwner>>,
}

/// The owner of a shard according to the store.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StoredOwner {
    /// The epoch of its ownership.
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
    /// Where the cluster stands in an upgrade; absent at nodes of the first releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<Upgrade>,
    /// Whether the answering node is the leader.
    pub leads_here: bool,
    /// Why nothing moves, as the leader sees it.
    pub reasons: Vec<String>,
    /// Maximum number of shards that move at once for balance.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves_at_once_max: Option<u64>,
    /// The latest events, oldest first.
    #[serde(default)]
    pub events: Vec<ClusterEvent>,
}

/// Where a cluster stands in an upgrade.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Upgrade {
    /// Features of the answering node that are not active.
    pub waiting: Vec<String>,
    /// Names of the nodes that lack one of them.
    pub lagging: Vec<String>,
    /// Whether an operator keeps them waiting; null if the store does not answer.
    pub held: Option<bool>,
}

/// The Raft group as seen by the answering node.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Raft {
    /// Why nothing else is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The role of the answering node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<String>,
    /// The leader; null if unknown.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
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
    /// The newest entry of the log.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub last_log_index: Option<Option<u64>>,
    /// The newest entry applied by the answering node.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub applied_index: Option<Option<u64>>,
    /// The newest entry in the answering node's snapshot.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub snapshot_index: Option<Option<u64>>,
    /// Whether there is a majority, so that decisions are possible.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decides: Option<bool>,
    /// Time since the leader last heard from a majority.
    #[serde(deserialize_with = "crate::value::said", skip_serializing_if = "Option::is_none")]
    pub quorum_heard_ms_ago: Option<Option<u64>>,
}

/// The options of a drain.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DrainRequest {
    /// True: until an operator ends it; false: until the node's next start.
    #[serde(default)]
    pub for_good: bool,
}

/// Where a shard goes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MoveRequest {
    /// Name or number of a node.
    pub to: String,
}

/// Where to split a shard.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SplitRequest {
    /// The first hash of the upper half, hexadecimal; by default the middle.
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
    /// The node, if it is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<u64>,
    /// The shard, if it is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shard: Option<u16>,
    /// Its epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
}

/// The policies of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyList {
    /// The policies; all of them when no `limit` is given.
    pub policies: Vec<Policy>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// A policy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// Counts its changes.
    pub version: u64,
    /// SHA-256 of its text.
    pub sha256: String,
    /// Whether it is no longer in force.
    pub withdrawn: bool,
    /// In Cedar.
    pub text: String,
}

/// The text of a policy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyRequest {
    /// In Cedar; an empty text withdraws it.
    pub text: String,
}

/// The result of checking policies.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyTrial {
    /// Whether the policies are valid.
    pub ok: bool,
    /// How many policies the text has.
    pub policies: usize,
    /// Errors and likely mistakes.
    pub findings: Vec<PolicyFinding>,
}

/// An error or likely mistake in a policy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PolicyFinding {
    /// The line, from 1; 0 where no place is known.
    pub line: usize,
    /// The place in the line, from 1.
    pub column: usize,
    /// The problem, with a suggestion.
    pub text: String,
    /// True for an error, false for a likely mistake.
    pub wrong: bool,
}

/// The organisations of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TenantList")]
pub struct TenantList<T = Tenant> {
    /// The organisations; all of them when no `limit` is given.
    pub tenants: Vec<T>,
    /// Token for the next page, to be passed as `after`; null on the last page.
    pub next: Option<String>,
}

/// An organisation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tenant {
    /// Its name.
    pub tenant: String,
    /// Its status.
    #[schemars(extend("enum" = ["active", "suspended", "closed"]))]
    pub standing: String,
    /// Counts its changes.
    pub revision: u64,
}

/// The status of an organisation.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TenantRequest {
    /// The new status.
    #[schemars(extend("enum" = ["active", "suspended", "closed"]))]
    pub standing: String,
}
