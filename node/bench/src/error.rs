//! The error type of the benchmarks.

use actors_runtime::SubmitError;
use node_app::NodeError;

/// An error that prevented a measurement.
#[derive(Debug, thiserror::Error)]
pub enum BenchError {
    /// The node failed to start.
    #[error(transparent)]
    Node(#[from] NodeError),
    /// Patients could not be prepared.
    #[error("patients could not be prepared: {0}")]
    Submit(#[from] SubmitError),
    /// A file, process or other resource that the benchmark needs has failed.
    #[error("{what}: {reason}")]
    Outside {
        /// The resource or operation that failed.
        what: &'static str,
        /// The underlying error message.
        reason: String,
    },
    /// The run ended without producing the measurement.
    #[error("{0}")]
    Unfinished(String),
    /// The requested options are invalid.
    #[error("{0}")]
    Usage(String),
}

impl BenchError {
    pub(crate) fn outside(what: &'static str, error: impl std::fmt::Display) -> Self {
        Self::Outside { what, reason: error.to_string() }
    }
}
