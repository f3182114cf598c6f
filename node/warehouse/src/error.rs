//! The errors of SQL queries.

#![expect(clippy::wildcard_enum_match_arm, reason = "new engine versions add error variants")]

use datafusion::error::DataFusionError;
use node_lake::error::LakeError;
use schema_types::error_code::ErrorCode;

/// The reason why a query failed.
#[derive(Debug, thiserror::Error)]
pub enum WarehouseError {
    /// The query cannot be parsed, or refers to something that does not exist.
    #[error("{0}")]
    Text(String),
    /// The query is valid but not allowed.
    #[error("{0}")]
    NotAllowed(String),
    /// The query exceeds the memory limit.
    #[error("the query exceeds the memory limit: request fewer days or groups")]
    TooHeavy,
    /// The query timed out.
    #[error("the query did not finish within {0} s: request fewer days or columns")]
    TooLong(u64),
    /// The query was cancelled because no caller is waiting for it.
    #[error("the query was cancelled")]
    Cancelled,
    /// The lake does not have such a version.
    #[error("the lake has no version {asked}: it has versions from {first} to {last}")]
    NoVersion {
        /// The requested version.
        asked: i64,
        /// The oldest available version.
        first: i64,
        /// The latest available version.
        last: i64,
    },
    /// No lake has been written to the folder yet.
    #[error("there is no lake in {0}")]
    NoLake(String),
    /// The lake cannot be read.
    #[error(transparent)]
    Lake(#[from] LakeError),
    /// The query failed on the data, for example when casting text to a number.
    #[error("the query failed: {0}")]
    Failed(String),
}

impl WarehouseError {
    /// The stable code.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Text(_) | Self::Failed(_) | Self::NoVersion { .. } => ErrorCode::QueryText,
            Self::NotAllowed(_) => ErrorCode::AccessDenied,
            Self::TooHeavy => ErrorCode::QueryLimit,
            Self::TooLong(_) => ErrorCode::QueryTooLong,
            Self::Cancelled => ErrorCode::CallCancelled,
            Self::NoLake(_) => ErrorCode::NotAvailable,
            Self::Lake(error) => error.code(),
        }
    }
}

impl From<DataFusionError> for WarehouseError {
    fn from(error: DataFusionError) -> Self {
        let is_heavy = matches!(error.find_root(), DataFusionError::ResourcesExhausted(_));
        if is_heavy {
            return Self::TooHeavy;
        }
        match error {
            DataFusionError::External(inner) => match inner.downcast::<Self>() {
                Ok(own) => *own,
                Err(other) => Self::Failed(other.to_string()),
            },
            error => Self::Failed(error.strip_backtrace()),
        }
    }
}
