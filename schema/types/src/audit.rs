//! Audit records (AUD-1): the principal, action, affected entity, purpose and outcome of each
//! operation. They identify entities but never contain clinical content.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::error_code::ErrorCode;
use crate::ids::{CommandId, EntityId, MessageDigest, PrincipalId, SourceId};
use crate::time::Timestamp;

/// The type of an audited action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AuditAction {
    /// Data was created.
    Create,
    /// Data was read.
    Read,
    /// Data was changed.
    Update,
    /// Data was deleted.
    Delete,
    /// An operation was executed, such as a timer, an acknowledgement or a merge.
    Execute,
}

impl AuditAction {
    /// Every action.
    pub const ALL: &'static [Self] =
        &[Self::Create, Self::Read, Self::Update, Self::Delete, Self::Execute];

    /// FHIR AuditEvent.action code: C, R, U, D or E.
    #[must_use]
    pub const fn code(self) -> char {
        match self {
            Self::Create => 'C',
            Self::Read => 'R',
            Self::Update => 'U',
            Self::Delete => 'D',
            Self::Execute => 'E',
        }
    }
}

/// The outcome of an audited action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AuditOutcome {
    /// The action succeeded.
    Done,
    /// A duplicate of an earlier command, which had no further effect.
    Repeated,
    /// Access was denied.
    Denied(ErrorCode),
    /// The command was rejected as invalid.
    Rejected(ErrorCode),
}

/// An audit record that has not yet been appended to the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditDraft {
    /// The time of the action, by the node's clock.
    pub at: Timestamp,
    /// The principal that performed the action.
    pub principal: PrincipalId,
    /// Purpose of use (HL7 v3 PurposeOfUse code), for example `TREAT`.
    pub purpose: String,
    /// The type of action.
    pub action: AuditAction,
    /// The affected entity.
    pub entity: EntityId,
    /// The operation name, for example `adt-a01`, `show`, `fhir-read Observation`.
    pub operation: String,
    /// The outcome.
    pub outcome: AuditOutcome,
    /// The source of the command.
    pub source: SourceId,
    /// The command's id within its source.
    pub command_id: CommandId,
    /// The archived message that caused the action, if any.
    pub message: Option<MessageDigest>,
    /// Journal sequence after the command.
    pub sequence: u64,
    /// How many events the command caused.
    pub events: u32,
    /// The client's network address, as seen by the gateway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<IpAddr>,
}

/// The id prefix of commands that quarantine rejected input.
pub const QUARANTINE_COMMAND: &str = "quarantine-";

impl AuditDraft {
    /// Returns whether this record is for rejected input that was quarantined for review.
    #[must_use]
    pub fn is_of_quarantine(&self) -> bool {
        self.command_id.as_str().starts_with(QUARANTINE_COMMAND)
    }
}
