//! Load statistics of nodes and shards. Unknown values are null, never 0.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::value::{Number, Time};

/// The load of a node in the last minute.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeLoad {
    /// The node's share of all accesses in the cluster, in percent; null if any node does not
    /// respond.
    pub share_percent: Option<Number>,
    /// Changes per second.
    pub changes_per_second: Number,
    /// Changes and reads per second.
    pub accesses_per_second: Number,
    /// The measurement period in seconds: about 60, or less shortly after startup.
    pub over_seconds: u64,
    /// CPU usage in percent; 100 is one full core.
    pub processor_percent: Option<Number>,
    /// Memory in use, in bytes.
    pub memory_bytes: Option<u64>,
    /// The commit latency; null if there were no changes.
    pub commit: Option<CommitTime>,
    /// Per-minute statistics for the last hour, oldest first.
    pub minutes: Vec<NodeMinute>,
    /// The pending work.
    pub waiting: Waiting,
}

/// The commit latency: the time until changes are durable.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CommitTime {
    /// The median, in milliseconds.
    pub median_ms: Number,
    /// The 99th percentile, in milliseconds.
    pub p99_ms: Number,
}

/// A node's statistics for one minute.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeMinute {
    /// The end of the minute.
    pub at: Time,
    /// CPU usage in percent; 100 is one full core.
    pub processor_percent: Option<Number>,
    /// The commit latency; null if there were no changes.
    pub commit: Option<CommitTime>,
}

/// The pending work on a node.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Waiting {
    /// Entities in memory.
    pub awake: u64,
    /// Commands in progress.
    pub commands: u64,
    /// The maximum number of commands in progress.
    pub commands_max: u64,
    /// Messages in transit between entities.
    pub messages: u64,
    /// Commands rejected because of overload in the last minute.
    pub turned_away: u64,
    /// Transactions in the last minute.
    pub commits: u64,
    /// The number of changes and records in those transactions.
    pub committed: u64,
}

/// The load of a shard in the last minute.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ShardLoad {
    /// Changes per second.
    pub changes_per_second: Number,
    /// Changes and reads per second.
    pub accesses_per_second: Number,
    /// Patients in memory.
    pub patients: u64,
    /// Devices in memory.
    pub devices: u64,
}
