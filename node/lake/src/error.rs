//! Errors from reading and writing the lake.

use actors_runtime::SubmitError;
use arrow_schema::ArrowError;
use node_gateway::error::ApiError;
use parquet::errors::ParquetError;
use schema_env::DiskError;
use schema_types::error_code::ErrorCode;

/// A lake error. Patient records are not affected by it.
#[derive(Debug, thiserror::Error)]
pub enum LakeError {
    /// An I/O error on the lake's files.
    #[error("cannot access the lake's files: {0}")]
    Disk(#[from] DiskError),
    /// A file is corrupt.
    #[error("lake table {table} is corrupt: {reason}")]
    Damaged {
        /// The table.
        table: String,
        /// A description of the corruption.
        reason: String,
    },
    /// The version is outside the retention period or does not exist yet.
    #[error("the table {table} has no version {version}")]
    NoVersion {
        /// The table.
        table: String,
        /// The requested version.
        version: u64,
    },
    /// Rows do not match the schema of their table.
    #[error("rows cannot be written: {0}")]
    Rows(String),
    /// The source data cannot be read from the store.
    #[error(transparent)]
    Store(#[from] SubmitError),
    /// A resource cannot be read from the store.
    #[error("{message}")]
    Resource {
        /// The stable error code.
        code: ErrorCode,
        /// The reason.
        message: String,
    },
    /// The tables contain only part of the history.
    #[error("the lake is being rebuilt from the journals and is incomplete; retry later")]
    Rebuilding,
    /// The node is stopping.
    #[error("the lake operation did not complete")]
    Unfinished,
}

impl LakeError {
    pub(crate) fn corrupt(table: &str, reason: impl ToString) -> Self {
        Self::Damaged { table: table.to_owned(), reason: reason.to_string() }
    }

    /// Returns the stable error code.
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
