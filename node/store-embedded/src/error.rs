//! Errors from opening the store, and descriptions of corruption. Messages name files, offsets and
//! versions, never keys (PHI-1).

use std::path::PathBuf;

use schema_env::{DiskError, SpawnError};

/// Corruption found in the data directory.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file} is corrupt at offset {offset}, after version {version}: {what}")]
pub struct Problem {
    /// Name of the file in the data directory.
    pub file: String,
    /// The byte offset at which the corruption was detected.
    pub offset: u64,
    /// The last intact version before the corruption; zero if there is none.
    pub version: u64,
    /// A description of the corruption.
    pub what: &'static str,
}

/// An error from opening the store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OpenError {
    /// Another process uses the data directory.
    #[error("data directory {path} is in use by another process", path = path.display())]
    Locked {
        /// The directory.
        path: PathBuf,
    },
    /// The data directory cannot be written.
    #[error("data directory {path} is read-only or access is denied", path = path.display())]
    ReadOnly {
        /// The path that could not be opened or changed.
        path: PathBuf,
    },
    /// There is not enough disk space to create the initial files.
    #[error("no space left for {path}", path = path.display())]
    NoSpace {
        /// The path that could not be created.
        path: PathBuf,
    },
    /// Acknowledged data is corrupt. The store fails to open instead of silently losing data.
    #[error(transparent)]
    Damaged(#[from] Problem),
    /// The directory has a format version that this release does not support.
    #[error("data directory has format {found}, this software supports {known}")]
    UnknownFormat {
        /// The format version of the directory.
        found: u32,
        /// The format version that this release writes.
        known: u32,
    },
    /// The disk failed.
    #[error("disk failed: {0}")]
    Disk(DiskError),
    /// The first sync of the log failed.
    #[error("store could not be started: {reason}")]
    Stopped {
        /// The original cause.
        reason: String,
    },
    /// Checkpoints occurred faster than the log could be copied.
    #[error("the store changes too fast to be copied; try again")]
    Busy,
    /// The WAL archive of a backup cannot be continued, or does not contain the requested data.
    #[error("{0}")]
    Sequel(&'static str),
    /// A thread of the store could not be started.
    #[error(transparent)]
    Spawn(#[from] SpawnError),
}

impl From<DiskError> for OpenError {
    fn from(error: DiskError) -> Self {
        match error {
            DiskError::Locked { path } => Self::Locked { path },
            DiskError::Permission { path } => Self::ReadOnly { path },
            DiskError::NoSpace { path } => Self::NoSpace { path },
            other @ (DiskError::NotFound { .. }
            | DiskError::AlreadyExists { .. }
            | DiskError::Io { .. }) => Self::Disk(other),
        }
    }
}
