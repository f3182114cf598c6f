//! Startup errors, stop reasons and the errors returned to callers. No message contains patient
//! data, because the control plane has none.

use std::path::PathBuf;

use schema_env::{DiskError, SpawnError};
use schema_types::cluster::NodeId;
use schema_types::error_code::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::config::Incarnation;

/// The reason why a node failed to start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// A configuration value is invalid.
    #[error("invalid configuration: {rule}")]
    Config {
        /// The violated rule.
        rule: &'static str,
    },
    /// Another process uses the directory.
    #[error("directory {path} is in use by another process", path = path.display())]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// The directory belongs to another cluster or node.
    #[error("directory belongs to {found}, not to {wanted}")]
    WrongDirectory {
        /// The identity recorded in the directory.
        found: String,
        /// The configured identity.
        wanted: String,
    },
    /// A file with the node's durable Raft state is corrupt or missing, so the node cannot start.
    /// Give it a new id and an empty directory.
    #[error("{file} is corrupt at offset {offset}: {what}")]
    Damaged {
        /// Name of the file in the directory.
        file: String,
        /// Offset in bytes.
        offset: u64,
        /// A description of the fault.
        what: &'static str,
    },
    /// The disk failed.
    #[error("disk failed: {0}")]
    Disk(DiskError),
    /// A thread or its runtime could not be started.
    #[error("thread could not be started: {reason}")]
    Thread {
        /// The operating system's error message.
        reason: String,
    },
    /// This release of the state machine cannot read the stored snapshot.
    #[error("stored snapshot cannot be read: {reason}")]
    Snapshot {
        /// The state machine's error message.
        reason: String,
    },
    /// The node id is bound to another disk.
    #[error("{0}")]
    IdReused(IdReused),
    /// Raft stopped during startup.
    #[error("node stopped during startup: {0}")]
    Stopped(StopReason),
}

impl StartError {
    /// Returns the stable error code shown to operators.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Locked { .. } => ErrorCode::DataDirectoryInUse,
            Self::Damaged { .. } | Self::Snapshot { .. } => ErrorCode::DataDamaged,
            Self::Disk(DiskError::NoSpace { .. }) => ErrorCode::DiskFull,
            Self::Disk(DiskError::Permission { .. }) => ErrorCode::DataDirectoryReadOnly,
            Self::Config { .. } | Self::WrongDirectory { .. } | Self::IdReused(_) => {
                ErrorCode::BadRequest
            }
            Self::Disk(
                DiskError::NotFound { .. }
                | DiskError::AlreadyExists { .. }
                | DiskError::Locked { .. }
                | DiskError::Io { .. },
            )
            | Self::Thread { .. }
            | Self::Stopped(_) => ErrorCode::StoreStopped,
        }
    }
}

impl From<DiskError> for StartError {
    fn from(error: DiskError) -> Self {
        match error {
            DiskError::Locked { path } => Self::Locked { path },
            other @ (DiskError::NotFound { .. }
            | DiskError::AlreadyExists { .. }
            | DiskError::NoSpace { .. }
            | DiskError::Permission { .. }
            | DiskError::Io { .. }) => Self::Disk(other),
        }
    }
}

impl From<SpawnError> for StartError {
    fn from(error: SpawnError) -> Self {
        Self::Thread { reason: error.to_string() }
    }
}

/// A node id was reused with a different disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error(
    "node id {node} belongs to disk {known} in this cluster, but the node now using it has disk \
     {found}: the Raft state of the old disk is lost, so the id cannot be reused; use a new id"
)]
pub struct IdReused {
    /// The node id.
    pub node: u64,
    /// The disk identity recorded by the cluster.
    pub known: Incarnation,
    /// The disk identity that the node presented.
    pub found: Incarnation,
}

/// The reason why a node stopped. A node does not restart by itself; the process must exit and be
/// started again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StopReason {
    /// A shutdown was requested.
    #[error("shut down")]
    Requested,
    /// The disk failed. The durable state is unknown until the files are read again.
    #[error("disk failed: {reason}")]
    Disk {
        /// A description of the failure.
        reason: String,
    },
    /// A committed command or snapshot that this version cannot read.
    #[error("entry {index} cannot be applied by this version: {what}")]
    Unreadable {
        /// Index of the entry or snapshot.
        index: u64,
        /// A description of the fault.
        what: String,
    },
    /// The node's id is bound to another disk.
    #[error(transparent)]
    IdReused(IdReused),
    /// The Raft core terminated.
    #[error("raft ended: {reason}")]
    Raft {
        /// The error message from Raft.
        reason: String,
    },
}

/// An error from proposing a command.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// No leader was found in time. The command was not proposed.
    #[error("no leader is available to accept the command")]
    NotLeader {
        /// The presumed leader, if known.
        hint: Option<NodeId>,
    },
    /// The leader has not heard from a majority recently. The command was not proposed.
    #[error("the leader cannot reach a majority")]
    NoQuorum,
    /// The command was proposed, but its outcome is unknown. It may still be committed.
    #[error("outcome unknown: {reason}")]
    OutcomeUnknown {
        /// The reason why the outcome is unknown.
        reason: &'static str,
    },
    /// Too many requests are queued. The command was not proposed.
    #[error("overloaded, retry after {retry_after_ms} ms")]
    Overloaded {
        /// The delay before retrying, in milliseconds.
        retry_after_ms: u64,
    },
    /// The command is larger than the limit.
    #[error("command has {bytes} bytes; the maximum is {bytes_max}")]
    TooLarge {
        /// The encoded size of the command, in bytes.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The leader's release cannot decode the command, or the command cannot be encoded.
    #[error("the leader's version does not support this command")]
    NotUnderstood,
    /// The node has stopped.
    #[error("node stopped: {reason}")]
    Stopped {
        /// The reason why the node stopped.
        reason: StopReason,
    },
}

/// An error from a linearizable read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// No leader confirmed its leadership in time.
    #[error("no leader could confirm its leadership")]
    NotConfirmed,
    /// Too many requests are queued.
    #[error("overloaded, retry after {retry_after_ms} ms")]
    Overloaded {
        /// The delay before retrying, in milliseconds.
        retry_after_ms: u64,
    },
    /// The node has stopped.
    #[error("node stopped: {reason}")]
    Stopped {
        /// The reason why the node stopped.
        reason: StopReason,
    },
}

/// An error from a membership change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum MembershipError {
    /// No leader was found in time; nothing was changed.
    #[error("no leader is available to accept the change")]
    NotLeader,
    /// The node is a member of a cluster already, or has a log.
    #[error("node has been initialized before")]
    AlreadyInitialized,
    /// The node being added did not respond.
    #[error("node cannot be reached: {reason}")]
    Unreachable {
        /// The connection error.
        reason: String,
    },
    /// The node id was previously used with another disk.
    #[error(transparent)]
    IdReused(#[from] IdReused),
    /// The node is not a member.
    #[error("node {node} is not a member")]
    NotAMember {
        /// The node.
        node: u64,
    },
    /// The number of voters would not be 1, 3 or 5.
    #[error("a cluster cannot have {voters} voters; expected 1, 3 or 5")]
    VoterCount {
        /// The requested number of voters.
        voters: usize,
    },
    /// A voter must be replaced by another voter before it can be removed.
    #[error("node {node} is a voter: choose other voters first")]
    IsVoter {
        /// The node.
        node: u64,
    },
    /// The learner lags too far behind to vote.
    #[error("node {node} lags {entries} entries behind; at most 64 are allowed to become a voter")]
    Lags {
        /// The node.
        node: u64,
        /// The lag, in entries.
        entries: u64,
    },
    /// The cluster has reached its limit of members or of recorded node ids.
    #[error("the cluster has too many members")]
    TooMany,
    /// Another membership change is in progress.
    #[error("another membership change is in progress")]
    InProgress,
    /// The change was started and may still take effect.
    #[error("outcome unknown")]
    OutcomeUnknown,
    /// Too many requests are queued.
    #[error("overloaded")]
    Overloaded,
    /// The node has stopped.
    #[error("node stopped: {reason}")]
    Stopped {
        /// The reason why the node stopped.
        reason: String,
    },
}
