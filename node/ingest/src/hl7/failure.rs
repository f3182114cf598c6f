//! Why a message was not accepted, in the terms of the acknowledgement: code, position, `AE` or
//! `AR`, and whether the sender should retry.

use actors_runtime::SubmitError;
use node_auth::Refusal;
use schema_hl7::ack::AckCode;
use schema_hl7::{Hl7Error, MessagePosition};
use schema_types::error_code::ErrorCode;

/// Why a message was not taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MessageFailure {
    pub(crate) code: ErrorCode,
    pub(crate) position: MessagePosition,
    /// Without patient data (PHI-1).
    pub(crate) reason: String,
    /// `AE` or `AR`.
    pub(crate) answer: AckCode,
    /// The same bytes may be taken later: they are not kept, the sender must send them again.
    pub(crate) is_transient: bool,
}

impl MessageFailure {
    /// The message itself is wrong.
    pub(crate) fn content(
        code: ErrorCode,
        position: MessagePosition,
        reason: &'static str,
    ) -> Self {
        Hl7Error::new(code, position, reason).into()
    }

    /// Nobody has proven who sends.
    pub(crate) fn not_let_in(refusal: Refusal) -> Self {
        Self {
            code: refusal.code(),
            position: MessagePosition::default(),
            reason: refusal.to_string(),
            answer: AckCode::Reject,
            is_transient: false,
        }
    }

    /// MSH-10 names another message already (ONCE-1).
    pub(crate) fn reused() -> Self {
        let position = MessagePosition::segment("MSH", 1).with_field(10);
        let reason = "the control id was used before with other content";
        Self::content(ErrorCode::Hl7ControlIdReused, position, reason)
    }

    /// Segment and field, or nothing.
    pub(crate) fn location(&self) -> String {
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
            return Self::reused();
        }
        // A twin that is gone again: nothing is known but that nothing was done.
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
