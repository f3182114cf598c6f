//! The storage encoding of the patient entity's events, state and incoming notices. The types are
//! documented in `schema_types::patient`.

mod alert;
mod calls;
mod correction;
mod event;
mod measured;
mod monitoring;
mod notice;
mod parts;
mod person;
mod privacy;
mod state;

use schema_types::clinical::Observation;
use schema_types::patient::{PatientEvent, PatientNotice, PatientState};
use schema_types::time::Timestamp;

use crate::bytes::{decode, encode, encode_sized};
use crate::error::WireError;
use crate::patient_capnp as wire;

pub(crate) use notice::{read_notice, write_notice};

/// Encodes an event for storage.
#[must_use]
pub fn encode_event(event: &PatientEvent) -> Vec<u8> {
    encode::<wire::patient_event::Owned>(|builder| event::write_event(builder, event))
}

/// Decodes a stored event.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_event(bytes: &[u8]) -> Result<PatientEvent, WireError> {
    decode::<wire::patient_event::Owned, _>(bytes, event::read_event)
}

/// Decodes the observation and recording time of an event that is also a version of a FHIR
/// resource. Returns `None` for any other event, without decoding its content.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_resource_event(bytes: &[u8]) -> Result<Option<(Observation, Timestamp)>, WireError> {
    decode::<wire::patient_event::Owned, _>(bytes, event::read_resource_event)
}

/// Encodes a state canonically: equal states produce equal bytes (DET-1).
#[must_use]
pub fn encode_state(state: &PatientState) -> Vec<u8> {
    encode_sized::<wire::patient_state::Owned>(state::draft_words(state), |builder| {
        state::write_state(builder, state);
    })
}

/// Decodes a stored state.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_state(bytes: &[u8]) -> Result<PatientState, WireError> {
    decode::<wire::patient_state::Owned, _>(bytes, state::read_state)
}

/// Encodes a `PatientNotice`, a message from another entity to a patient, for storage.
#[must_use]
pub fn encode_notice(notice: &PatientNotice) -> Vec<u8> {
    encode::<wire::patient_notice::Owned>(|builder| write_notice(builder, notice))
}

/// Decodes a stored notice to a patient.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_notice(bytes: &[u8]) -> Result<PatientNotice, WireError> {
    decode::<wire::patient_notice::Owned, _>(bytes, read_notice)
}
