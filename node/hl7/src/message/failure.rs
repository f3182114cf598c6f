//! Message failures as reported in an acknowledgement: error code, position, `AE` or `AR`, and
//! whether the sender should retry.

use actors_runtime::SubmitError;
use node_auth::Refusal;
use schema_hl7::ack::AckCode;
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::error_code::ErrorCode;

/// The reason a message was not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MessageFailure {
    /// The stable error code.
    pub code: ErrorCode,
    /// The position of the fault in the message.
    pub position: MessagePosition,
    /// The error text. Contains no patient data (PHI-1).
    pub reason: String,
    /// `AE` or `AR`.
    pub answer: AckCode,
    /// Whether a retry may succeed. If so, the message is not stored and the sender must resend it.
    pub(crate) is_transient: bool,
}

impl MessageFailure {
    /// Creates a failure for invalid message content.
    pub fn content(code: ErrorCode, position: MessagePosition, reason: &'static str) -> Self {
        Hl7Error::new(code, position, reason).into()
    }

    /// Creates a failure for an unauthenticated sender.
    pub(crate) fn unauthenticated(refusal: Refusal) -> Self {
        Self {
            code: refusal.code(),
            position: MessagePosition::default(),
            reason: refusal.to_string(),
            answer: AckCode::Reject,
            is_transient: false,
        }
    }

    /// Creates a failure for an MSH-10 that already identifies another message (ONCE-1).
    pub(crate) fn control_id_reused() -> Self {
        let position = MessagePosition::segment("MSH", 1).with_field(10);
        let reason = "the control id was already used for a message with different content";
        Self::content(ErrorCode::Hl7ControlIdReused, position, reason)
    }

    /// Returns the segment and field, or an empty string if there is no position.
    pub fn location(&self) -> String {
        if self.position == MessagePosition::default() {
            String::new()
        } else {
            self.position.to_string()
        }
    }
}

impl From<Hl7Error> for MessageFailure {
    fn from(error: Hl7Error) -> Self {
        let Hl7Error { code, position, reason, refusal } = error;
        let reason = reason.to_owned();
        Self { code, position, reason, answer: refusal.into(), is_transient: false }
    }
}

impl From<SubmitError> for MessageFailure {
    fn from(error: SubmitError) -> Self {
        if matches!(error, SubmitError::CommandIdReused) {
            return Self::control_id_reused();
        }
        // After a precondition failure, the concurrent message that caused it can no longer be
        // found. It is certain only that this message had no effect, so ask the sender to retry.
        let is_twin = matches!(error, SubmitError::Precondition);
        let code = if is_twin { ErrorCode::Overloaded } else { error.code() };
        let is_transient = is_twin || error.is_transient() || code == ErrorCode::ClusterRefused;
        let reason = if is_transient { format!("retry: {error}") } else { error.to_string() };
        Self {
            code,
            position: MessagePosition::default(),
            reason,
            // HL7 2.9.2.2: `AR` is for reasons unrelated to the content, and senders retry it.
            answer: if is_transient { AckCode::Reject } else { AckCode::Error },
            is_transient,
        }
    }
}
