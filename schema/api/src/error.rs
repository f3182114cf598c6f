//! The error response format of all endpoints.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An error response. The HTTP status indicates the kind of error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Refusal {
    /// The error details.
    pub error: Problem,
}

/// A more conventional name for [`Refusal`].
pub type ErrorResponse = Refusal;

/// The reason why a request failed. It never echoes content from the request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Problem {
    /// A stable code, for example `MED-PAT-001`.
    pub code: String,
    /// A human-readable description of the error.
    pub message: String,
    /// The runbook page for this error.
    pub runbook: String,
    /// The time to wait before retrying, in milliseconds; absent if a retry would not help.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
}
