//! Query errors. They contain a stable code and a position in the query text, but never the text
//! itself (PHI-1).

use actors_runtime::SubmitError;
use actors_store::ReadError;
use schema_types::error_code::ErrorCode;

use crate::limits::RETRY_AFTER_MS;

/// The reason why a query failed.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The text is not a valid query.
    #[error("{reason}, at position {position}")]
    Text {
        /// A description of the error, with a suggestion if there is one.
        reason: String,
        /// The one-based character position in the text.
        position: usize,
    },
    /// The query exceeds a limit.
    #[error("the query has more than {max} {what}")]
    Limit {
        /// The name of the limited quantity.
        what: &'static str,
        /// The maximum allowed.
        max: usize,
    },
    /// The query did not finish while its snapshot was readable.
    #[error(
        "the query did not finish before its snapshot expired; narrow it, or use a less busy node"
    )]
    TooLong,
    /// Too many queries are running.
    #[error("too many queries are running")]
    Overloaded {
        /// The time to wait before retrying, in milliseconds.
        retry_after_ms: u64,
    },
    /// The purpose of use is missing or not accepted.
    #[error("the purpose of use is missing or not accepted")]
    PurposeRefused,
    /// The store or the node returned an error.
    #[error(transparent)]
    Node(#[from] SubmitError),
}

impl QueryError {
    pub(crate) fn text(reason: impl Into<String>, position: usize) -> Self {
        Self::Text { reason: reason.into(), position }
    }

    pub(crate) const fn overloaded() -> Self {
        Self::Overloaded { retry_after_ms: RETRY_AFTER_MS }
    }

    /// Returns the error code shown to users.
    #[must_use]
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::Text { .. } => ErrorCode::QueryText,
            Self::Limit { .. } => ErrorCode::QueryLimit,
            Self::TooLong => ErrorCode::QueryTooLong,
            Self::Overloaded { .. } => ErrorCode::Overloaded,
            Self::PurposeRefused => ErrorCode::PurposeRefused,
            Self::Node(error) => error.code(),
        }
    }
}

impl From<ReadError> for QueryError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::TooOld => Self::TooLong,
            ReadError::Corrupt { .. } | ReadError::Stopped { .. } | ReadError::Failed { .. } => {
                Self::Node(SubmitError::from(error))
            }
        }
    }
}
