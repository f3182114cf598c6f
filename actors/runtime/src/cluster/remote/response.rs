//! Encodes and decodes responses to calls between nodes.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::failure::Failure;
use super::framing::{self, CallMessageType, Fault};
use crate::entity::command::Outcome;
use crate::entity::residents::HostedEntity;
use crate::error::SubmitError;
use crate::limits::REMOTE_RESPONSE_BYTES_MAX;

/// The body of a response.
#[derive(Debug, Serialize, Deserialize)]
struct ResponseBody<T> {
    result: Result<T, Failure>,
}

/// Selects the error that replaces a response that is too large to send.
pub(crate) enum Oversize {
    /// Nothing was changed.
    Harmless,
    /// The call may have taken effect. A retry with the same idempotency key reveals whether it
    /// did.
    Done,
}

/// Encodes a response of at most [`REMOTE_RESPONSE_BYTES_MAX`] bytes.
pub(crate) fn write<T: Serialize>(result: Result<T, SubmitError>, oversize: Oversize) -> Vec<u8> {
    try_write(result).unwrap_or_else(|fault| {
        let error = match oversize {
            Oversize::Harmless => fault.into_submit_error(),
            Oversize::Done => SubmitError::OutcomeUnknown,
        };
        encode_error(error)
    })
}

/// Encodes a response, or fails if it is too large, for callers that must handle that case.
pub(crate) fn try_write<T: Serialize>(result: Result<T, SubmitError>) -> Result<Vec<u8>, Fault> {
    let answer = ResponseBody { result: result.map_err(Failure::from) };
    framing::write(CallMessageType::Answer, &answer, REMOTE_RESPONSE_BYTES_MAX)
}

/// Encodes an error response. Errors are small enough to fit the size limit.
pub(crate) fn encode_error(error: SubmitError) -> Vec<u8> {
    let answer = ResponseBody::<()> { result: Err(Failure::from(error)) };
    framing::write(CallMessageType::Answer, &answer, REMOTE_RESPONSE_BYTES_MAX).unwrap_or_default()
}

/// Decodes the outcome of a command from the response to [`super::encode_submit`].
///
/// # Errors
/// Returns the error reported by the owner, or [`SubmitError::OutcomeUnknown`] if the response
/// cannot be decoded. In that case the command may have taken effect.
pub fn decode_submit_response<E: HostedEntity>(
    bytes: &[u8],
) -> Result<Outcome<E::Reply>, SubmitError> {
    decode(bytes)
}

/// Decodes the response to [`super::encode_record`] or [`super::encode_record_touching`].
///
/// # Errors
/// Fails under the same conditions as [`decode_submit_response`].
pub fn decode_record_response(bytes: &[u8]) -> Result<(), SubmitError> {
    decode(bytes)
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, SubmitError> {
    match read::<T>(bytes) {
        Ok(ResponseBody { result }) => result.map_err(SubmitError::from),
        Err(fault) => {
            tracing::warn!(%fault, "failed to decode a response from another node");
            Err(SubmitError::OutcomeUnknown)
        }
    }
}

fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<ResponseBody<T>, Fault> {
    match framing::open(bytes, REMOTE_RESPONSE_BYTES_MAX)? {
        (CallMessageType::Answer, body) => framing::read(body),
        (other, _) => Err(other.unexpected()),
    }
}
