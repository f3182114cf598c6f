//! The event history of a cluster and its shards, and requests that include a reason.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::Time;

/// An event in the history of a shard.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ShardEvent {
    /// The time of the event.
    pub at: Time,
    /// The kind of event. More kinds may be added.
    #[schemars(extend("examples" = ["given", "claimed", "opened", "released", "move-asked"]))]
    pub what: String,
    /// The affected node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<String>,
    /// The previous owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The ownership epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// The cause, as reported by the control plane.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The reason given in the request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The user who requested the change; absent if the planner made it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
}

/// An event in the history of the cluster.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ClusterEvent {
    /// The time of the event. For shards that moved together, the time of the last move.
    pub at: Time,
    /// The kind of event. More kinds may be added.
    #[schemars(extend("examples" = ["node-lost", "node-back", "shards-moved", "policy-in-force"]))]
    pub what: String,
    /// The affected node, policy or tenant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The number of affected shards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<u64>,
    /// The cause.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// A request with its reason.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "{T}")]
pub struct Because<T> {
    /// The request parameters.
    #[serde(flatten)]
    pub request: T,
    /// The reason, at most 400 characters. It is stored in the audit trail.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// A request without options.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StepRequest {}
