//! What an operator can ask of a cluster. Implemented by `node/app`; a node without a cluster has
//! none.

use std::collections::BTreeMap;

use actors_audit::SignedTreeHead;
use actors_runtime::pace::Pace;
use futures::future::BoxFuture;
use schema_types::time::Timestamp;
use serde_json::Value;

use crate::error::ApiError;

/// What an operator asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterOperation {
    /// A new node asks for its id; the body says who it is.
    Join(Value),
    /// A node is to lose its shards.
    Drain {
        /// Its id or name.
        node: String,
        /// Until an operator ends it; otherwise until the node's next start.
        is_for_good: bool,
    },
    /// A drain ends.
    Resume {
        /// Its id or name.
        node: String,
    },
    /// A node without shards, or one that is down, leaves for ever.
    Leave {
        /// Its id or name.
        node: String,
    },
    /// A shard goes to another node.
    Move {
        /// Which shard.
        shard: u16,
        /// The node's id or name.
        to: String,
    },
    /// A shard that its owner has not let go of stays there.
    Cancel {
        /// Which shard.
        shard: u16,
    },
    /// A shard becomes two.
    Split {
        /// Which shard.
        shard: u16,
        /// The first hash of the upper half; the middle when nothing is said.
        at: Option<u64>,
    },
    /// Two neighbours become one.
    Merge {
        /// The one with the smaller hashes.
        lower: u16,
        /// Its neighbour.
        upper: u16,
    },
    /// A policy comes into force, in place of the one of that name.
    PutPolicy {
        /// Its name.
        name: String,
        /// In Cedar; empty: it is withdrawn.
        text: String,
    },
    /// An organisation is served or not.
    PutTenant {
        /// Its name.
        name: String,
        /// `active`, `suspended` or `closed`.
        standing: String,
    },
    /// New features wait although all nodes have them, so that an earlier release can come back.
    HoldUpgrade,
    /// They become active, and it cannot.
    FinishUpgrade,
}

/// What is known of a node beside the plan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeReport {
    /// What it did lately; nothing when it does not answer.
    pub pace: Option<Pace>,
    /// What it is in the control plane; nothing when it does not answer.
    pub role: Option<String>,
    /// Entries of the control plane's log that are not in force on it.
    pub behind: Option<u64>,
}

/// A policy that the cluster keeps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredPolicy {
    /// Its name.
    pub name: String,
    /// Counts its changes, from 1.
    pub version: u64,
    /// In Cedar; empty when it was withdrawn.
    pub text: String,
}

/// All policies that are in force together, as one text; nothing when nothing is kept.
#[must_use]
pub fn joined<'a>(texts: impl Iterator<Item = &'a str>) -> Option<String> {
    let texts: Vec<&str> = texts.filter(|text| !text.is_empty()).collect();
    (!texts.is_empty()).then(|| texts.join("\n"))
}

/// A time as the API shows it.
#[must_use]
pub fn time(at: Timestamp) -> Value {
    crate::json::time(at)
}

/// A cluster as its operators see it. Nothing here is about patients.
pub trait ClusterOperations: Send + Sync {
    /// Every node, as the control plane knows it.
    fn nodes(&self) -> Vec<Value>;

    /// Every shard of the plan, with what it waits for when it is not open.
    fn shards(&self) -> Vec<Value>;

    /// Grows when something happens that the control plane tells of.
    fn happened(&self) -> u64 {
        0
    }

    /// What happened to a shard lately, oldest first.
    fn story_of(&self, _shard: u16) -> Vec<Value> {
        Vec::new()
    }

    /// What the nodes say of themselves, by their number.
    fn told(&self) -> BoxFuture<'_, BTreeMap<u64, NodeReport>> {
        Box::pin(async { BTreeMap::new() })
    }

    /// The audit heads that the cluster remembers (AUD-2).
    fn audit_anchors(&self) -> Vec<SignedTreeHead>;

    /// Every policy that the cluster keeps, withdrawn ones among them.
    fn policies(&self) -> Vec<StoredPolicy>;

    /// Whether every node can mute alerts and call people about them.
    fn handles_alerts(&self) -> bool;

    /// Every organisation that the cluster keeps something of.
    fn tenants(&self) -> Vec<Value>;

    /// The control plane itself: leader, voters, and why the planner moves nothing.
    fn control(&self) -> BoxFuture<'_, Value>;

    /// Does what is asked for; answers when it is decided.
    fn operate(&self, operation: ClusterOperation) -> BoxFuture<'_, Result<Value, ApiError>>;
}
