//! Cluster administration operations. Implemented by `node/app`, and absent on a node that is not
//! in a cluster.

use std::collections::BTreeMap;

use actors_audit::SignedTreeHead;
use actors_runtime::pace::Pace;
use futures::future::BoxFuture;
use schema_types::time::Timestamp;
use serde_json::Value;

use crate::error::ApiError;

/// An operation requested by an operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterOperation {
    /// Assigns an id to a new node, which the body describes.
    Join(Value),
    /// Moves all shards off a node.
    Drain {
        /// The node's id or name.
        node: String,
        /// Whether the drain lasts until an operator ends it. Otherwise it ends when the node next
        /// starts.
        is_for_good: bool,
    },
    /// Ends a drain.
    Resume {
        /// The node's id or name.
        node: String,
    },
    /// Permanently removes a node that has no shards or is down.
    Leave {
        /// The node's id or name.
        node: String,
    },
    /// Moves a shard to another node.
    Move {
        /// The shard number.
        shard: u16,
        /// The node's id or name.
        to: String,
    },
    /// Cancels the move of a shard that its owner has not yet released.
    Cancel {
        /// The shard number.
        shard: u16,
    },
    /// Splits a shard in two.
    Split {
        /// The shard number.
        shard: u16,
        /// The first hash of the upper half. Defaults to the midpoint.
        at: Option<u64>,
    },
    /// Merges two adjacent shards.
    Merge {
        /// The shard with the lower hash range.
        lower: u16,
        /// The adjacent shard with the upper hash range.
        upper: u16,
    },
    /// Activates a policy, replacing any policy with the same name.
    PutPolicy {
        /// The policy name.
        name: String,
        /// The policy text in Cedar. An empty text withdraws the policy.
        text: String,
    },
    /// Sets the status of a tenant.
    PutTenant {
        /// The tenant name.
        name: String,
        /// `active`, `suspended` or `closed`.
        standing: String,
    },
    /// Keeps new features disabled even if all nodes support them, so that a rollback to an earlier
    /// release remains possible.
    HoldUpgrade,
    /// Enables the new features, after which a rollback is no longer possible.
    FinishUpgrade,
}

/// The runtime status of a node, in addition to its entry in the control plane's shard placement
/// plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeReport {
    /// The node's recent activity, or `None` if it does not respond.
    pub pace: Option<Pace>,
    /// The node's role in the control plane, or `None` if it does not respond.
    pub role: Option<String>,
    /// The number of control plane log entries that the node has not yet applied.
    pub behind: Option<u64>,
}

/// A policy stored in the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPolicy {
    /// The policy name.
    pub name: String,
    /// The version number, starting at 1.
    pub version: u64,
    /// The policy text in Cedar. Empty if the policy was withdrawn.
    pub text: String,
}

/// Concatenates all active policies into one text. Returns `None` if there are none.
#[must_use]
pub fn concat_policies<'a>(texts: impl Iterator<Item = &'a str>) -> Option<String> {
    let texts: Vec<&str> = texts.filter(|text| !text.is_empty()).collect();
    (!texts.is_empty()).then(|| texts.join("\n"))
}

/// Converts a timestamp to its API representation.
#[must_use]
pub fn time(at: Timestamp) -> Value {
    crate::json::time(at)
}

/// The operator's interface to a cluster. It exposes no patient data.
pub trait ClusterOperations: Send + Sync {
    /// Returns the control plane's view of every node.
    fn nodes(&self) -> Vec<Value>;

    /// Returns every shard in the placement plan, with the reason if it is not open.
    fn shards(&self) -> Vec<Value>;

    /// Returns a counter that increases whenever the control plane reports an event.
    fn happened(&self) -> u64 {
        0
    }

    /// Returns the recent events of a shard, oldest first.
    fn recent_shard_events(&self, _shard: u16) -> Vec<Value> {
        Vec::new()
    }

    /// Returns the status that each node reports, keyed by node id.
    fn node_reports(&self) -> BoxFuture<'_, BTreeMap<u64, NodeReport>> {
        Box::pin(async { BTreeMap::new() })
    }

    /// Returns the signed tree heads of the audit logs that the control plane has recorded (AUD-2).
    fn audit_anchors(&self) -> Vec<SignedTreeHead>;

    /// Returns every stored policy, including withdrawn ones.
    fn policies(&self) -> Vec<StoredPolicy>;

    /// Returns whether every node supports muting alerts and paging.
    fn handles_alerts(&self) -> bool;

    /// Returns every tenant for which the cluster stores data.
    fn tenants(&self) -> Vec<Value>;

    /// Returns the state of the control plane: the leader, the voters, and the reason if the
    /// planner is not moving shards.
    fn control(&self) -> BoxFuture<'_, Value>;

    /// Performs an operation, and returns once the control plane has accepted or rejected it.
    fn operate(&self, operation: ClusterOperation) -> BoxFuture<'_, Result<Value, ApiError>>;
}
