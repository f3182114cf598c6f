//! RPC errors with stable codes, in both wire forms: an exception with a machine-readable reason,
//! and a struct for the items of a batch.

use std::borrow::Cow;

use actors_runtime::SubmitError;
use schema_types::error_code::ErrorCode;
use schema_wire::rpc_capnp as wire;

use crate::limits::RETRY_AFTER_MS;

/// The error of a call. Its message contains no patient data (PHI-1).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The stable code.
    pub code: ErrorCode,
    /// The human-readable message.
    pub message: Cow<'static, str>,
    /// The time to wait before retrying, in milliseconds, or 0 for no hint.
    pub retry_after_ms: u64,
}

impl Failure {
    /// Creates a failure with a static message.
    #[must_use]
    pub const fn new(code: ErrorCode, message: &'static str) -> Self {
        Self { code, message: Cow::Borrowed(message), retry_after_ms: 0 }
    }

    /// Creates the failure for an invalid request.
    #[must_use]
    pub const fn bad_request(message: &'static str) -> Self {
        Self::new(ErrorCode::BadRequest, message)
    }

    /// Creates the failure for an exceeded connection limit (LIM-1).
    #[must_use]
    pub const fn overloaded(message: &'static str) -> Self {
        Self {
            code: ErrorCode::Overloaded,
            message: Cow::Borrowed(message),
            retry_after_ms: RETRY_AFTER_MS,
        }
    }

    /// Creates the failure for an expired deadline. The outcome of the call is unknown.
    #[must_use]
    pub const fn deadline() -> Self {
        Self::new(ErrorCode::DeadlineExceeded, "deadline exceeded, outcome unknown")
    }

    /// Creates the failure for an entity reply that does not match the request.
    #[must_use]
    pub const fn unexpected() -> Self {
        Self::new(ErrorCode::EntityFailed, "the entity returned an unexpected reply")
    }

    /// Writes the failure to its wire struct.
    pub(crate) fn write(&self, mut builder: wire::failure::Builder<'_>) {
        builder.set_code(self.code.as_str());
        builder.set_message(&self.message[..]);
        builder.set_retry_after_ms(self.retry_after_ms);
    }
}

impl From<SubmitError> for Failure {
    fn from(error: SubmitError) -> Self {
        let hint_ms = if error.is_transient() { RETRY_AFTER_MS } else { 0 };
        let retry_after_ms = if let SubmitError::Overloaded { retry_after_ms, .. } = &error {
            *retry_after_ms
        } else {
            hint_ms
        };
        let code = error.code();
        let message = if let SubmitError::Rejected(rejection) = error {
            rejection.reason
        } else {
            error.to_string()
        };
        Self { code, message: Cow::Owned(message), retry_after_ms }
    }
}

/// Formats the reason as `<code> retryAfterMs=<n>: <text>`, as specified in `rpc.capnp`.
impl From<Failure> for capnp::Error {
    fn from(failure: Failure) -> Self {
        let Failure { code, message, retry_after_ms } = failure;
        let reason = format!("{code} retryAfterMs={retry_after_ms}: {message}");
        if code == ErrorCode::Overloaded { Self::overloaded(reason) } else { Self::failed(reason) }
    }
}

/// A message that does not match the schema indicates a faulty or malicious client.
impl From<capnp::Error> for Failure {
    fn from(_: capnp::Error) -> Self {
        Self::bad_request("the message does not fit the schema")
    }
}

impl From<std::str::Utf8Error> for Failure {
    fn from(_: std::str::Utf8Error) -> Self {
        Self::bad_request("a text is not UTF-8")
    }
}

impl From<capnp::NotInSchema> for Failure {
    fn from(_: capnp::NotInSchema) -> Self {
        Self::bad_request("an enum value or union variant is unknown to this node")
    }
}
