//! Encodes and decodes calls: a command with its envelope and attachments, or rows with their audit
//! record.

use actors_core::Envelope;
use actors_store::Mutation;
use schema_types::audit::AuditDraft;
use schema_types::ids::EntityId;
use serde::{Deserialize, Serialize};

use super::framing::{self, CallMessageType, Fault};
use crate::entity::command::Attachments;
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::{REMOTE_CALL_BYTES_MAX, TOUCHED_MAX};

/// The borrowed form of [`SubmitCall`], used for serialisation.
#[derive(Serialize)]
pub(crate) struct SubmitCallRef<'a, C> {
    pub(crate) envelope: &'a Envelope<C>,
    pub(crate) attachments: &'a Attachments,
}

/// A decoded submit call.
#[derive(Debug, Deserialize)]
pub(crate) struct SubmitCall<C> {
    pub(crate) envelope: Envelope<C>,
    pub(crate) attachments: Attachments,
}

/// The borrowed form of [`RecordCall`], used for serialisation: an audit record with its rows or
/// the entities under which it is indexed.
#[derive(Serialize)]
struct RecordCallRef<'a> {
    audit: &'a AuditDraft,
    rows: &'a [Mutation],
    touched: &'a [EntityId],
}

/// A decoded request to commit an audit record. It has either `rows` to write in the same commit
/// (`Runtime::record`) or the `touched` entities whose data was disclosed
/// (`Runtime::record_touching`), never both.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct RecordCall {
    pub(crate) audit: AuditDraft,
    pub(crate) rows: Vec<Mutation>,
    pub(crate) touched: Vec<EntityId>,
}

/// Encodes a command for [`crate::Runtime::serve_call`] on the entity's owner. The bytes contain
/// patient data and may be sent only over a peer connection (PHI-1).
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if the call exceeds [`REMOTE_CALL_BYTES_MAX`].
pub fn encode_submit<E: HostedEntity>(
    envelope: &Envelope<E::Command>,
    attachments: &Attachments,
) -> Result<Vec<u8>, SubmitError> {
    let call_ref = SubmitCallRef { envelope, attachments };
    let bytes = framing::write(CallMessageType::Submit(E::KIND), &call_ref, REMOTE_CALL_BYTES_MAX);
    bytes.map_err(Fault::into_submit_error)
}

/// Encodes a call to [`crate::Runtime::record`].
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if the call exceeds [`REMOTE_CALL_BYTES_MAX`].
pub fn encode_record(audit: &AuditDraft, rows: &[Mutation]) -> Result<Vec<u8>, SubmitError> {
    write_record(&RecordCallRef { audit, rows, touched: &[] })
}

/// Encodes a call to [`crate::Runtime::record_touching`].
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if the call exceeds [`REMOTE_CALL_BYTES_MAX`] or has more than
/// [`TOUCHED_MAX`] entities.
pub fn encode_record_touching(
    audit: &AuditDraft,
    touched: &[EntityId],
) -> Result<Vec<u8>, SubmitError> {
    if touched.len() > TOUCHED_MAX {
        return Err(SubmitError::TooLarge { bytes: touched.len() });
    }
    write_record(&RecordCallRef { audit, rows: &[], touched })
}

fn write_record(call_ref: &RecordCallRef<'_>) -> Result<Vec<u8>, SubmitError> {
    framing::write(CallMessageType::Record, call_ref, REMOTE_CALL_BYTES_MAX)
        .map_err(Fault::into_submit_error)
}

/// Decodes a command from the body of a call.
pub(crate) fn read_submit<E: HostedEntity>(body: &[u8]) -> Result<SubmitCall<E::Command>, Fault> {
    let call: SubmitCall<E::Command> = framing::read(body)?;
    // The entity kind in the message header must match the entity id in the envelope.
    let is_sound = call.envelope.header.entity.kind() == E::KIND;
    if is_sound { Ok(call) } else { Err(Fault::Contradiction) }
}

/// Decodes an audit record from the body of a call.
pub(crate) fn read_record(body: &[u8]) -> Result<RecordCall, Fault> {
    let call: RecordCall = framing::read(body)?;
    let is_sound = call.rows.is_empty() || call.touched.is_empty();
    if is_sound { Ok(call) } else { Err(Fault::Contradiction) }
}
