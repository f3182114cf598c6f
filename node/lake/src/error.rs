//! Why the lake cannot be written or read.

use actors_runtime::SubmitError;
use arrow_schema::ArrowError;
use node_env::DiskError;
use node_ingest::error::ApiError;
use parquet::errors::ParquetError;
use schema_types::error_code::ErrorCode;

/// A failure of the lake. The record of the patients does not depend on it.
#[derive(Debug, thiserror::Error)]
pub enum LakeError {
    /// Its files cannot be used.
    #[error("the lake's files cannot be used: {0}")]
    Disk(#[from] DiskError),
    /// A file is not what was written.
    #[error("the table {table} of the lake is damaged: {reason}")]
    Damaged {
        /// The table.
        table: String,
        /// What is wrong.
        reason: String,
    },
    /// A version is older than what is kept, or not there yet.
    #[error("the table {table} has no version {version}")]
    NoVersion {
        /// The table.
        table: String,
        /// The version asked for.
        version: u64,
    },
    /// Rows do not fit into their table.
    #[error("rows cannot be written: {0}")]
    Rows(String),
    /// What is to be written cannot be read.
    #[error(transparent)]
    Store(#[from] SubmitError),
    /// A resource cannot be read from the store.
    #[error("{message}")]
    Resource {
        /// The stable code.
        code: ErrorCode,
        /// The reason.
        message: String,
    },
    /// The tables contain only part of the history.
    #[error("the lake is being rebuilt from the journals and is incomplete; retry later")]
    Rebuilding,
    /// The node is stopping.
    #[error("the work on the lake was not finished")]
    Unfinished,
}

impl LakeError {
    pub(crate) fn damaged(table: &str, reason: impl ToString) -> Self {
        Self::Damaged { table: table.to_owned(), reason: reason.to_string() }
    }

    /// The stable code.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Disk(DiskError::NoSpace { .. }) => ErrorCode::DiskFull,
            Self::Damaged { .. } | Self::Rows(_) => ErrorCode::DataDamaged,
            Self::Disk(_) | Self::NoVersion { .. } | Self::Unfinished => ErrorCode::NotAvailable,
            Self::Store(error) => error.code(),
            Self::Resource { code, .. } => *code,
            Self::Rebuilding => ErrorCode::Inconsistent,
        }
    }

    /// Whether data in the store are corrupt, so that a retry cannot succeed.
    pub(crate) fn is_corrupt_source(&self) -> bool {
        matches!(self, Self::Store(_) | Self::Resource { .. })
            && self.code() == ErrorCode::DataDamaged
    }
}

impl From<ApiError> for LakeError {
    fn from(error: ApiError) -> Self {
        Self::Resource { code: error.code, message: error.message }
    }
}

impl From<LakeError> for ApiError {
    fn from(error: LakeError) -> Self {
        Self::new(error.code(), error.to_string())
    }
}

impl From<ArrowError> for LakeError {
    fn from(error: ArrowError) -> Self {
        Self::Rows(error.to_string())
    }
}

impl From<ParquetError> for LakeError {
    fn from(error: ParquetError) -> Self {
        Self::Rows(error.to_string())
    }
}
