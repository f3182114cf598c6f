//! Calls for atomic groups that span nodes: prepare (decide a command and lock its entity), commit,
//! and settle (report the outcome and unlock). Each lock is called a hold and has a unique name.

use actors_core::Envelope;
use schema_types::ids::EntityId;
use serde::{Deserialize, Serialize};

use super::framing::{self, CallMessageType, Fault};
use super::response;
use crate::commit::held_unit::HeldUnit;
use crate::entity::command::{Attachments, Outcome};
use crate::entity::holds::Verdict;
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::{GROUP_HOLD_NAME_BYTES_MAX, GROUP_MEMBERS_MAX, REMOTE_CALL_BYTES_MAX};

/// The borrowed form of [`PrepareCall`], used for serialisation.
#[derive(Serialize)]
struct PrepareCallRef<'a, C> {
    hold: &'a str,
    envelope: &'a Envelope<C>,
    attachments: &'a Attachments,
}

/// A decoded prepare call: a command to decide, and the name under which to hold its entity.
#[derive(Debug, Deserialize)]
pub(crate) struct PrepareCall<C> {
    pub(crate) hold: String,
    pub(crate) envelope: Envelope<C>,
    pub(crate) attachments: Attachments,
}

/// The response of an owner that now holds the entity.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Prepared<R> {
    pub(crate) outcome: Outcome<R>,
    pub(crate) unit: HeldUnit,
}

/// A call that reports a group's verdict.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SettleCall {
    pub(crate) hold: String,
    pub(crate) verdict: Verdict,
}

/// The borrowed form of [`CommitCall`], used for serialisation.
#[derive(Serialize)]
struct CommitCallRef<'a> {
    hold: &'a str,
    units: &'a [HeldUnit],
}

/// A call to commit a group. The first `HeldUnit` has the writes of the entity that the receiving
/// node has locked under the name `hold`.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct CommitCall {
    pub(crate) hold: String,
    pub(crate) units: Vec<HeldUnit>,
}

/// Encodes a call that decides a command and holds its entity under the name `hold`.
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if the call exceeds [`REMOTE_CALL_BYTES_MAX`].
pub(crate) fn encode_prepare<E: HostedEntity>(
    hold: &str,
    envelope: &Envelope<E::Command>,
    attachments: &Attachments,
) -> Result<Vec<u8>, SubmitError> {
    let call_ref = PrepareCallRef { hold, envelope, attachments };
    let bytes = framing::write(CallMessageType::Prepare(E::KIND), &call_ref, REMOTE_CALL_BYTES_MAX);
    bytes.map_err(Fault::into_submit_error)
}

/// Decodes the outcome of a held command and its pending writes (`HeldUnit`) from the response to
/// [`encode_prepare`].
///
/// # Errors
/// Returns the error reported by the owner, or [`SubmitError::OutcomeUnknown`] if the response
/// cannot be decoded or concerns a different entity. In that case a hold may exist.
pub(crate) fn decode_prepared<E: HostedEntity>(
    bytes: &[u8],
    entity: &EntityId,
) -> Result<(Outcome<E::Reply>, HeldUnit), SubmitError> {
    let Prepared { outcome, unit } = response::decode::<Prepared<E::Reply>>(bytes)?;
    if unit.entity == *entity { Ok((outcome, unit)) } else { Err(SubmitError::OutcomeUnknown) }
}

/// Encodes a call that ends a hold. Decode the response with [`super::decode_record_response`].
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if the call exceeds [`REMOTE_CALL_BYTES_MAX`].
pub(crate) fn encode_settle(hold: &str, verdict: Verdict) -> Result<Vec<u8>, SubmitError> {
    let call = SettleCall { hold: hold.to_owned(), verdict };
    framing::write(CallMessageType::Settle, &call, REMOTE_CALL_BYTES_MAX)
        .map_err(Fault::into_submit_error)
}

/// Encodes a call that commits a group. Decode the response with [`super::decode_record_response`].
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if the call exceeds [`REMOTE_CALL_BYTES_MAX`].
pub(crate) fn encode_commit(hold: &str, units: &[HeldUnit]) -> Result<Vec<u8>, SubmitError> {
    let call_ref = CommitCallRef { hold, units };
    framing::write(CallMessageType::Commit, &call_ref, REMOTE_CALL_BYTES_MAX)
        .map_err(Fault::into_submit_error)
}

fn check_name(hold: &str) -> Result<(), Fault> {
    match hold.len() {
        0 => Err(Fault::Contradiction),
        bytes if bytes > GROUP_HOLD_NAME_BYTES_MAX => Err(Fault::TooLarge(bytes)),
        _ => Ok(()),
    }
}

/// Decodes the body of a prepare call.
pub(crate) fn read_prepare<E: HostedEntity>(body: &[u8]) -> Result<PrepareCall<E::Command>, Fault> {
    let call: PrepareCall<E::Command> = framing::read(body)?;
    check_name(&call.hold)?;
    // The entity kind in the message header must match the entity id in the envelope.
    let is_sound = call.envelope.header.entity.kind() == E::KIND;
    if is_sound { Ok(call) } else { Err(Fault::Contradiction) }
}

/// Decodes the body of a settle call.
pub(crate) fn read_settle(body: &[u8]) -> Result<SettleCall, Fault> {
    let call: SettleCall = framing::read(body)?;
    check_name(&call.hold).map(|()| call)
}

/// Decodes the body of a commit call. The entities must be unique and in ascending order.
pub(crate) fn read_commit(body: &[u8]) -> Result<CommitCall, Fault> {
    let call: CommitCall = framing::read(body)?;
    check_name(&call.hold)?;
    if call.units.len() > GROUP_MEMBERS_MAX {
        return Err(Fault::TooLarge(call.units.len()));
    }
    let in_order = call.units.windows(2).all(|pair| pair[0].entity < pair[1].entity);
    if in_order && !call.units.is_empty() { Ok(call) } else { Err(Fault::Contradiction) }
}
