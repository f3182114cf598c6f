//! Operator-configurable settings, and the location of a node's files.

use std::path::PathBuf;
use std::sync::Arc;

use schema_env::{Disk, Rng, Spawner};
use schema_types::cluster::NodeId;

use crate::transport::Transport;

/// The timeouts and size limits of the Raft control plane.
///
/// With the defaults, a new leader is elected in about 1.3 to 1.9 s. A follower waits for
/// `election_timeout_ms_max` (the leader's lease) plus a random time between the minimum and the
/// maximum, and checks its timer every 1.5 heartbeats. A leader can be unresponsive for at least
/// `election_timeout_ms_max + election_timeout_ms_min`, so a slow fsync does not trigger an
/// election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// The heartbeat interval, which is also the time that a follower has to respond, in
    /// milliseconds. Default 150.
    pub heartbeat_ms: u64,
    /// Minimum election timeout, in milliseconds. Default 500.
    pub election_timeout_ms_min: u64,
    /// Maximum election timeout, which is also the duration of the leader's lease, in milliseconds.
    /// Default 800.
    pub election_timeout_ms_max: u64,
    /// The timeout for a proposal or membership change, in milliseconds. Default 5,000.
    pub propose_timeout_ms: u64,
    /// The timeout for a linearizable read, in milliseconds. Default 3,000.
    pub read_timeout_ms: u64,
    /// The number of log entries that triggers a snapshot. Default 4,096.
    pub snapshot_entries: u64,
    /// The log size in bytes that triggers a snapshot. Default 32 MiB.
    pub snapshot_log_bytes: u64,
    /// The number of entries that are retained in the log even though a snapshot covers them, so
    /// that lagging followers can catch up. Default 1,024.
    pub log_entries_kept: u64,
    /// The size of a log segment, in bytes. Default 4 MiB.
    pub segment_bytes: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            heartbeat_ms: 150,
            election_timeout_ms_min: 500,
            election_timeout_ms_max: 800,
            propose_timeout_ms: 5_000,
            read_timeout_ms: 3_000,
            snapshot_entries: 4_096,
            snapshot_log_bytes: 32 << 20,
            log_entries_kept: 1_024,
            segment_bytes: 4 << 20,
        }
    }
}

impl Config {
    /// Validates the settings.
    ///
    /// # Errors
    /// Returns a message that names the invalid setting.
    pub fn check(&self) -> Result<(), &'static str> {
        let rules = [
            (self.heartbeat_ms >= 10, "heartbeat_ms must be at least 10"),
            (
                self.election_timeout_ms_min >= self.heartbeat_ms * 3,
                "election_timeout_ms_min must be at least three heartbeats",
            ),
            (
                self.election_timeout_ms_max > self.election_timeout_ms_min,
                "election_timeout_ms_max must be greater than election_timeout_ms_min",
            ),
            (self.propose_timeout_ms > 0, "propose_timeout_ms must be positive"),
            (self.read_timeout_ms > 0, "read_timeout_ms must be positive"),
            (self.snapshot_entries > 0, "snapshot_entries must be positive"),
            (self.snapshot_log_bytes > 0, "snapshot_log_bytes must be positive"),
            (self.segment_bytes >= 4_096, "segment_bytes must be at least 4096"),
        ];
        rules.iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, rule)| Err(*rule))
    }
}

/// The identity of a cluster: 16 random bytes generated when it is created. Nodes of other clusters
/// are rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterId(pub [u8; 16]);

/// The identity of a node's disk: 16 random bytes generated when its directory is created. A node
/// id is permanently bound to one incarnation, because a node that lost its disk could otherwise
/// vote twice or contradict entries that it had acknowledged.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Default,
    serde::Serialize,
    serde::Deserialize,
)]
pub struct Incarnation(pub [u8; 16]);

impl std::fmt::Display for Incarnation {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&hex::encode(self.0))
    }
}

/// The identity, address, directory and settings of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The node's id, which must never have been used with another disk.
    pub node: NodeId,
    /// The address at which other nodes reach this node. Used when it creates a new cluster.
    pub address: String,
    /// A directory for the exclusive use of this node.
    pub directory: PathBuf,
    /// The timeouts and size limits.
    pub config: Config,
}

/// The threading model of a node.
#[derive(Clone)]
pub enum Execution {
    /// Uses dedicated threads, one with a runtime for Raft and two for file I/O, so that neither
    /// the data path nor a slow sync delays a heartbeat.
    Threads(Arc<dyn Spawner>),
    /// Runs everything, including file I/O, on the caller's runtime. Intended for simulation and
    /// tests.
    Inline,
}

/// The external dependencies of a node.
#[derive(Clone)]
pub struct Environment {
    /// The file system.
    pub disk: Arc<dyn Disk>,
    /// The random number generator, for ids and for election timeout jitter.
    pub rng: Arc<dyn Rng>,
    /// The threading model.
    pub execution: Execution,
    /// Connections to the other nodes.
    pub transport: Arc<dyn Transport>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_are_valid_and_invalid_settings_are_rejected() {
        assert_eq!(Config::default().check(), Ok(()));
        let nonsense = [
            Config { heartbeat_ms: 0, ..Config::default() },
            Config { election_timeout_ms_min: 200, ..Config::default() },
            Config { election_timeout_ms_max: 500, ..Config::default() },
            Config { segment_bytes: 1, ..Config::default() },
        ];
        for config in nonsense {
            assert!(config.check().is_err(), "{config:?}");
        }
    }
}
