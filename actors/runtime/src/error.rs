//! Errors for commands and reads, with stable error codes.

use actors_core::{DecodeError, Rejection};
use actors_store::{CommitError, ReadError};
use schema_types::error_code::ErrorCode;

use crate::limits::RETRY_AFTER_MS;

/// The reason why a command or read failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// The entity rejected the command. The rejection is audited and has no effect.
    #[error(transparent)]
    Rejected(#[from] Rejection),
    /// The node has no capacity for more work (LIM-1). The command had no effect.
    #[error("overloaded: {what}; retry after {retry_after_ms} ms")]
    Overloaded {
        /// The limit that was reached.
        what: &'static str,
        /// The time to wait before retrying.
        retry_after_ms: u64,
    },
    /// The command id was already used with different content (ONCE-1). The command had no effect.
    #[error("command id was used before with other content")]
    CommandIdReused,
    /// A row that must be absent exists, or a required row is missing. The command had no effect.
    #[error("a precondition of the command is not met")]
    Precondition,
    /// The actor failed while processing the command. Retry with the same id.
    #[error("entity failed and was restarted from the store")]
    EntityFailed,
    /// The command took longer than its deadline; retry with the same id to learn the outcome.
    #[error("deadline exceeded, outcome unknown")]
    OutcomeUnknown,
    /// The store has stopped permanently.
    #[error("store stopped: {reason}")]
    StoreStopped {
        /// The original cause.
        reason: String,
    },
    /// The disk is full. The command had no effect.
    #[error("disk is full")]
    DiskFull,
    /// Stored data is corrupt. Corrupt data is never served.
    #[error("stored data is corrupt: {place}")]
    Damaged {
        /// The location of the corruption. It never contains a key.
        place: String,
    },
    /// The command exceeds the maximum transaction size.
    #[error("command is too large: {bytes} bytes")]
    TooLarge {
        /// Size of its mutations.
        bytes: usize,
    },
    /// This node does not serve the entity's shard (OWN-1). The command had no effect and should be
    /// sent to the shard's owner.
    #[error("the shard is served elsewhere")]
    NotServed {
        /// The shard, if this node can identify it.
        shard: Option<u16>,
    },
    /// The node is shutting down.
    #[error("node is shutting down")]
    ShuttingDown,
}

/// The limit name reported when a commit conflicts with another, typically a new owner's claim.
const CONFLICTING_COMMITS: &str = "conflicting commits";

impl SubmitError {
    pub(crate) const fn conflicting() -> Self {
        Self::Overloaded { what: CONFLICTING_COMMITS, retry_after_ms: RETRY_AFTER_MS }
    }

    /// Returns whether the command failed because of another commit, typically a new owner's. It
    /// can be resubmitted immediately to the current owner.
    #[must_use]
    pub fn should_resubmit(&self) -> bool {
        let is_conflict = |what: &str| what == CONFLICTING_COMMITS;
        matches!(self, Self::NotServed { .. })
            || matches!(self, Self::Overloaded { what, .. } if is_conflict(what))
    }

    /// Converts the error for callers that do not route by owner. A moved shard is reported as a
    /// conflict, because ownership is internal to the cluster (OWN-1).
    pub(crate) fn for_callers(self) -> Self {
        if matches!(self, Self::NotServed { .. }) { Self::conflicting() } else { self }
    }

    /// Returns whether the error guarantees that the command had no effect, for a reason other than
    /// a rejection of the command itself.
    pub(crate) const fn guarantees_no_effect(&self) -> bool {
        matches!(
            self,
            Self::Overloaded { .. }
                | Self::DiskFull
                | Self::TooLarge { .. }
                | Self::NotServed { .. }
                | Self::ShuttingDown
        )
    }

    /// Returns the stable error code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Rejected(rejection) => rejection.code,
            Self::Overloaded { .. } => ErrorCode::Overloaded,
            Self::CommandIdReused => ErrorCode::CommandIdReused,
            Self::Precondition => ErrorCode::Hl7ControlIdReused,
            Self::EntityFailed => ErrorCode::EntityFailed,
            Self::OutcomeUnknown => ErrorCode::DeadlineExceeded,
            Self::StoreStopped { .. } => ErrorCode::StoreStopped,
            Self::DiskFull => ErrorCode::DiskFull,
            Self::Damaged { .. } => ErrorCode::DataDamaged,
            Self::TooLarge { .. } => ErrorCode::EntityLimit,
            Self::NotServed { .. } => ErrorCode::ShardMoved,
            Self::ShuttingDown => ErrorCode::ShuttingDown,
        }
    }

    /// Returns whether the same command may succeed if it is retried later.
    #[must_use]
    pub const fn is_transient(&self) -> bool {
        matches!(
            self,
            Self::Overloaded { .. }
                | Self::EntityFailed
                | Self::OutcomeUnknown
                | Self::DiskFull
                | Self::NotServed { .. }
                | Self::ShuttingDown
                | Self::StoreStopped { .. }
        )
    }
}

impl From<ReadError> for SubmitError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::TooOld => {
                Self::Overloaded { what: "snapshot age", retry_after_ms: RETRY_AFTER_MS }
            }
            ReadError::Corrupt { place } => Self::Damaged { place },
            ReadError::Stopped { reason } => Self::StoreStopped { reason },
            ReadError::Failed { .. } => Self::Overloaded {
                what: "store temporarily unreadable",
                retry_after_ms: RETRY_AFTER_MS,
            },
        }
    }
}

impl From<CommitError> for SubmitError {
    fn from(error: CommitError) -> Self {
        match error {
            CommitError::Conflict | CommitError::TooOld | CommitError::Abandoned => {
                Self::conflicting()
            }
            CommitError::Overloaded { retry_after_ms } => {
                Self::Overloaded { what: "store queue", retry_after_ms }
            }
            CommitError::NoSpace => Self::DiskFull,
            CommitError::UnknownResult { .. } => Self::OutcomeUnknown,
            CommitError::Stopped { reason } => Self::StoreStopped { reason },
            CommitError::TooLarge { bytes, .. }
            | CommitError::KeyTooLarge { bytes, .. }
            | CommitError::ValueTooLarge { bytes, .. } => Self::TooLarge { bytes },
            CommitError::Invalid { reason } => Self::StoreStopped { reason: reason.to_owned() },
        }
    }
}

impl From<DecodeError> for SubmitError {
    fn from(error: DecodeError) -> Self {
        Self::Damaged { place: format!("{}: {}", error.what, error.reason) }
    }
}
