//! Client errors: stable error codes from the server, and transport failures.

use schema_types::error_code::ErrorCode;

/// The error of a failed call. Its text never contains patient data (PHI-1).
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The server rejected the call or failed to process it. The code indicates how to react.
    #[error("{code}: {message}")]
    Refused {
        /// The stable code.
        code: ErrorCode,
        /// A human-readable description.
        message: String,
        /// The suggested retry delay in milliseconds, or 0 if there is none.
        retry_after_ms: u64,
    },
    /// The server returned a code that this client does not recognise, because the server is newer.
    #[error("{code}: {message}")]
    UnknownCode {
        /// The code as sent.
        code: String,
        /// A human-readable description.
        message: String,
        /// The suggested retry delay in milliseconds, or 0 if there is none.
        retry_after_ms: u64,
    },
    /// The connection could not be established or was lost. The outcome of a write is unknown, so
    /// retry with the same command ID.
    #[error("not connected: {reason}")]
    Disconnected {
        /// The underlying error message.
        reason: String,
    },
    /// The deadline expired. The outcome of a write is unknown, so retry with the same command ID.
    #[error("deadline exceeded, outcome unknown")]
    Deadline,
    /// The server's response does not conform to the schema.
    #[error("the response does not match the schema: {reason}")]
    Protocol {
        /// A description of the mismatch.
        reason: String,
    },
    /// The client was closed.
    #[error("the client was closed")]
    Closed,
}

impl ClientError {
    /// Returns the stable error code. Client-side errors map to the closest code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::Refused { code, .. } => *code,
            Self::Disconnected { .. } | Self::Deadline => ErrorCode::DeadlineExceeded,
            Self::UnknownCode { .. } | Self::Protocol { .. } => ErrorCode::BadRequest,
            Self::Closed => ErrorCode::ShuttingDown,
        }
    }

    /// Returns the retry delay in milliseconds, if the server suggested one.
    #[must_use]
    pub const fn retry_after_ms(&self) -> Option<u64> {
        match self {
            Self::Refused { retry_after_ms, .. } | Self::UnknownCode { retry_after_ms, .. }
                if *retry_after_ms > 0 =>
            {
                Some(*retry_after_ms)
            }
            Self::Refused { .. }
            | Self::UnknownCode { .. }
            | Self::Disconnected { .. }
            | Self::Deadline
            | Self::Protocol { .. }
            | Self::Closed => None,
        }
    }

    /// Whether the same call may succeed later without any change.
    #[must_use]
    pub const fn is_transient(&self) -> bool {
        match self {
            Self::Refused { code, .. } => matches!(
                code,
                ErrorCode::Overloaded
                    | ErrorCode::EntityFailed
                    | ErrorCode::ShardMoved
                    | ErrorCode::ShuttingDown
            ),
            Self::Disconnected { .. } => true,
            Self::UnknownCode { .. } | Self::Deadline | Self::Protocol { .. } | Self::Closed => {
                false
            }
        }
    }
}

impl ClientError {
    /// Whether the session has expired or been revoked, so that a new login is required.
    pub(crate) const fn is_session_error(&self) -> bool {
        matches!(
            self,
            Self::Refused { code: ErrorCode::CapabilityExpired | ErrorCode::CapabilityRevoked, .. }
        )
    }

    /// Whether the login was denied. A login with other credentials may succeed.
    pub(crate) const fn is_login_error(&self) -> bool {
        use ErrorCode::{LoginRefused, NotAuthenticated, PurposeRefused};
        matches!(self, Self::Refused { code: LoginRefused | NotAuthenticated | PurposeRefused, .. })
    }

    /// Whether a subscription can resume automatically after this error.
    pub(crate) const fn is_recoverable(&self) -> bool {
        let is_slow = matches!(self, Self::Refused { code: ErrorCode::SubscriberSlow, .. });
        is_slow || self.is_transient() || self.is_session_error() || matches!(self, Self::Deadline)
    }
}

/// Parses `<code> retryAfterMs=<n>: <text>` from an error reason, ignoring any prefix.
fn parse_server_error(reason: &str) -> Option<ClientError> {
    let (_, rest) = reason.split_once("MED-")?;
    let (code, rest) = rest.split_once(" retryAfterMs=")?;
    let (retry_after_ms, message) = rest.split_once(": ")?;
    let retry_after_ms = retry_after_ms.parse().ok()?;
    Some(error_from_code(&format!("MED-{code}"), message.to_owned(), retry_after_ms))
}

impl From<capnp::Error> for ClientError {
    fn from(error: capnp::Error) -> Self {
        if let Some(refusal) = parse_server_error(&error.extra) {
            return refusal;
        }
        // A dropped connection shows up as a truncated message.
        let is_lost = matches!(
            error.kind,
            capnp::ErrorKind::Disconnected
                | capnp::ErrorKind::PrematureEndOfFile
                | capnp::ErrorKind::MessageEndsPrematurely(..)
        );
        if is_lost {
            return Self::Disconnected { reason: error.extra };
        }
        Self::Protocol { reason: error.to_string() }
    }
}

impl From<capnp::NotInSchema> for ClientError {
    fn from(error: capnp::NotInSchema) -> Self {
        Self::Protocol { reason: error.to_string() }
    }
}

impl From<std::str::Utf8Error> for ClientError {
    fn from(_: std::str::Utf8Error) -> Self {
        Self::Protocol { reason: "a text field is not valid UTF-8".to_owned() }
    }
}

/// Builds a `ClientError` from an error code sent by the server.
pub(crate) fn error_from_code(code: &str, message: String, retry_after_ms: u64) -> ClientError {
    match ErrorCode::ALL.iter().find(|known| known.as_str() == code) {
        Some(code) => ClientError::Refused { code: *code, message, retry_after_ms },
        None => ClientError::UnknownCode { code: code.to_owned(), message, retry_after_ms },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_errors_are_parsed_despite_wrapper_prefixes() {
        let reason = "remote exception: MED-NODE-001 retryAfterMs=50: no room: none";
        let error = ClientError::from(capnp::Error::overloaded(reason.to_owned()));
        assert_eq!(error.code(), ErrorCode::Overloaded);
        assert_eq!(error.retry_after_ms(), Some(50));
        assert!(error.is_transient());
        let newer = "MED-FUTURE-009 retryAfterMs=0: something new";
        let error = ClientError::from(capnp::Error::failed(newer.to_owned()));
        assert!(
            matches!(&error, ClientError::UnknownCode { code, .. } if code == "MED-FUTURE-009")
        );
        assert!(!error.is_transient());
        for other in ["", "MED-", "MED-NODE-001", "MED-NODE-001 retryAfterMs=x: y"] {
            let error = ClientError::from(capnp::Error::failed(other.to_owned()));
            assert!(matches!(error, ClientError::Protocol { .. }), "{other}");
        }
    }
}
