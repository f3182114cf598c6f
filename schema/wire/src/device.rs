//! The storage encoding of the device entity's events, state and incoming notices. The types are
//! documented in `schema_types::device`.

mod event;
mod state;

use schema_types::device::{DeviceEvent, DeviceNotice, DeviceState, Reattribution};
use schema_types::time::Timestamp;

use crate::bytes::{decode, encode};
use crate::common::{read_entity, write_entity};
use crate::device_capnp as wire;
use crate::error::WireError;

/// Encodes an event for storage.
#[must_use]
pub fn encode_event(event: &DeviceEvent) -> Vec<u8> {
    encode::<wire::device_event::Owned>(|builder| event::write_event(builder, event))
}

/// Decodes a stored event.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_event(bytes: &[u8]) -> Result<DeviceEvent, WireError> {
    decode::<wire::device_event::Owned, _>(bytes, event::read_event)
}

/// Encodes a state canonically: equal states produce equal bytes (DET-1).
#[must_use]
pub fn encode_state(state: &DeviceState) -> Vec<u8> {
    encode::<wire::device_state::Owned>(|builder| state::write_state(builder, state))
}

/// Decodes a stored state.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_state(bytes: &[u8]) -> Result<DeviceState, WireError> {
    decode::<wire::device_state::Owned, _>(bytes, state::read_state)
}

/// Encodes a `DeviceNotice`, a message from another entity to a device, for storage.
#[must_use]
pub fn encode_notice(notice: &DeviceNotice) -> Vec<u8> {
    encode::<wire::device_notice::Owned>(|builder| write_notice(builder, notice))
}

/// Decodes a stored notice to a device.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_notice(bytes: &[u8]) -> Result<DeviceNotice, WireError> {
    decode::<wire::device_notice::Owned, _>(bytes, read_notice)
}

pub(crate) fn write_notice(builder: wire::device_notice::Builder<'_>, notice: &DeviceNotice) {
    match notice {
        DeviceNotice::SamplesSeen { patient, summary } => {
            let mut seen = builder.init_samples_seen();
            write_entity(seen.reborrow().init_patient(), patient);
            event::write_summary(seen.init_summary(), summary);
        }
        DeviceNotice::AssociationEnded { patient, since, at } => {
            let mut ended = builder.init_association_ended();
            write_entity(ended.reborrow().init_patient(), patient);
            ended.set_since_unix_micros(since.unix_micros());
            ended.set_at_unix_micros(at.unix_micros());
        }
        DeviceNotice::Reattribute(scope) => {
            let mut builder = builder.init_reattribute();
            write_entity(builder.reborrow().init_holder(), &scope.holder);
            builder.set_from_unix_micros(scope.from.unix_micros());
            builder.set_to_unix_micros(scope.to.unix_micros());
            builder.set_recorded_since_unix_micros(scope.recorded_since.unix_micros());
            builder.set_shift_micros(scope.shift_micros);
            builder.set_before_sequence(scope.before_sequence);
        }
    }
}

pub(crate) fn read_notice(
    reader: wire::device_notice::Reader<'_>,
) -> Result<DeviceNotice, WireError> {
    use wire::device_notice::Which;
    Ok(match reader.which().map_err(WireError::not_in_schema("device notice"))? {
        Which::Unset(()) => return Err(WireError::Unset("device notice")),
        Which::SamplesSeen(seen) => {
            let seen = seen?;
            DeviceNotice::SamplesSeen {
                patient: read_entity(seen.get_patient())?,
                summary: event::read_summary(seen.get_summary()?)?,
            }
        }
        Which::AssociationEnded(ended) => {
            let ended = ended?;
            DeviceNotice::AssociationEnded {
                patient: read_entity(ended.get_patient())?,
                since: Timestamp::from_unix_micros(ended.get_since_unix_micros()),
                at: Timestamp::from_unix_micros(ended.get_at_unix_micros()),
            }
        }
        Which::Reattribute(scope) => {
            let scope = scope?;
            DeviceNotice::Reattribute(Reattribution {
                holder: read_entity(scope.get_holder())?,
                from: Timestamp::from_unix_micros(scope.get_from_unix_micros()),
                to: Timestamp::from_unix_micros(scope.get_to_unix_micros()),
                recorded_since: Timestamp::from_unix_micros(scope.get_recorded_since_unix_micros()),
                shift_micros: scope.get_shift_micros(),
                before_sequence: scope.get_before_sequence(),
            })
        }
    })
}
