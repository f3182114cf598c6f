//! Read and commit errors. Error messages never contain a key or a value, because keys can identify
//! patients (PHI-1).

/// An error from a read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The snapshot is older than the transaction window; start a new transaction.
    #[error("read version is older than the transaction window")]
    TooOld,
    /// Stored bytes do not match their checksum. Corrupt data is never returned.
    #[error("stored data is corrupt: {place}")]
    Corrupt {
        /// The file and offset. Never contains the key.
        place: String,
    },
    /// The store has stopped permanently and must be reopened.
    #[error("store has stopped: {reason}")]
    Stopped {
        /// The error that stopped the store.
        reason: String,
    },
    /// The store was unreachable or its disk failed; the read can be retried.
    #[error("read failed: {reason}")]
    Failed {
        /// The cause of the failure.
        reason: String,
    },
}

/// An error from a commit. The commit had no effect, except after [`CommitError::UnknownResult`],
/// where it may have been applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommitError {
    /// Data that the transaction read was modified after its read version; retry the transaction.
    #[error("transaction conflicts with a later write")]
    Conflict,
    /// The read version is older than the transaction window; retry with a new read version.
    #[error("read version is older than the transaction window")]
    TooOld,
    /// The transaction exceeds the size limit.
    #[error("transaction of {bytes} bytes exceeds {bytes_max}")]
    TooLarge {
        /// Size of the transaction.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A key exceeds the size limit.
    #[error("key of {bytes} bytes exceeds {bytes_max}")]
    KeyTooLarge {
        /// Size of the key.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A value exceeds the size limit.
    #[error("value of {bytes} bytes exceeds {bytes_max}")]
    ValueTooLarge {
        /// Size of the value.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The request is invalid, which indicates a bug in the caller.
    #[error("commit request is invalid: {reason}")]
    Invalid {
        /// A description of the fault.
        reason: &'static str,
    },
    /// The commit queue is full (LIM-1); retry later.
    #[error("store is overloaded, retry after {retry_after_ms} ms")]
    Overloaded {
        /// The delay before retrying, in milliseconds.
        retry_after_ms: u64,
    },
    /// The disk is full and nothing was written. Reads still work, and commits resume when space is
    /// freed.
    #[error("no space left on the disk of the store")]
    NoSpace,
    /// An earlier commit of the same lane and generation failed, and nothing was written. Start a
    /// higher generation and retry the unacknowledged transactions.
    #[error("an earlier commit of the same lane failed")]
    Abandoned,
    /// The commit may or may not have taken effect; look up its idempotency key to find out.
    #[error("result of the commit is unknown: {reason}")]
    UnknownResult {
        /// The cause of the failure.
        reason: String,
    },
    /// The store has stopped permanently and must be reopened; this commit had no effect.
    #[error("store has stopped: {reason}")]
    Stopped {
        /// The error that stopped the store.
        reason: String,
    },
}

impl CommitError {
    /// Returns whether retrying the entire transaction can succeed. A retry needs a new read
    /// version, new reads and, in a lane, a higher generation.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        match self {
            Self::Conflict
            | Self::TooOld
            | Self::Overloaded { .. }
            | Self::NoSpace
            | Self::Abandoned
            | Self::UnknownResult { .. } => true,
            Self::TooLarge { .. }
            | Self::KeyTooLarge { .. }
            | Self::ValueTooLarge { .. }
            | Self::Invalid { .. }
            | Self::Stopped { .. } => false,
        }
    }
}

/// An error from either a read or the commit of a transaction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransactionError {
    /// A read failed.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The commit failed.
    #[error(transparent)]
    Commit(#[from] CommitError),
}
