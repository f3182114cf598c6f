//! Pending work: notices to other entities (the transactional outbox) and durable timers.

use schema_types::device::DeviceNotice;
use schema_types::facility::FacilityNotice;
use schema_types::ids::EntityId;
use schema_types::patient::PatientNotice;
use schema_types::time::Timestamp;

use crate::bytes::{decode, encode};
use crate::common::{put_text, read_entity, read_text, write_entity};
use crate::error::WireError;
use crate::journal_capnp as wire;
use crate::{device, facility, patient};

/// A notice, which is a message from one entity to another, for a receiving entity of any kind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoredNotice {
    /// A notice to a patient.
    Patient(PatientNotice),
    /// A notice to a device.
    Device(DeviceNotice),
    /// A notice to a facility.
    Facility(FacilityNotice),
}

/// An undelivered notice, stored in the same commit as its cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxRecord {
    /// The sender.
    pub sender: EntityId,
    /// The receiver.
    pub receiver: EntityId,
    /// The position in the sender's outbox. Together with the sender, it identifies the command at
    /// the receiver.
    pub sequence: u64,
    /// When the notice was created.
    pub at: Timestamp,
    /// The notice.
    pub notice: StoredNotice,
}

/// A durable timer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimerRecord {
    /// The entity that owns the timer.
    pub entity: EntityId,
    /// Its name within the entity.
    pub name: String,
    /// When it fires.
    pub due: Timestamp,
}

/// Encodes an outbox record for storage.
#[must_use]
pub fn encode_outbox(record: &OutboxRecord) -> Vec<u8> {
    encode::<wire::outbox_record::Owned>(|mut builder| {
        write_entity(builder.reborrow().init_sender(), &record.sender);
        write_entity(builder.reborrow().init_receiver(), &record.receiver);
        builder.set_sequence(record.sequence);
        builder.set_at_unix_micros(record.at.unix_micros());
        let notice = builder.init_notice();
        match &record.notice {
            StoredNotice::Patient(payload) => patient::write_notice(notice.init_patient(), payload),
            StoredNotice::Device(payload) => device::write_notice(notice.init_device(), payload),
            StoredNotice::Facility(payload) => {
                facility::write_notice(notice.init_facility(), payload)
            }
        }
    })
}

/// Decodes a stored outbox record.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_outbox(bytes: &[u8]) -> Result<OutboxRecord, WireError> {
    use wire::outbox_record::notice::Which;
    decode::<wire::outbox_record::Owned, _>(bytes, |reader| {
        let notice = reader.get_notice().which();
        let notice = match notice.map_err(WireError::not_in_schema("notice"))? {
            Which::Unset(()) => return Err(WireError::Unset("notice")),
            Which::Patient(payload) => StoredNotice::Patient(patient::read_notice(payload?)?),
            Which::Device(payload) => StoredNotice::Device(device::read_notice(payload?)?),
            Which::Facility(payload) => StoredNotice::Facility(facility::read_notice(payload?)?),
        };
        Ok(OutboxRecord {
            sender: read_entity(reader.get_sender())?,
            receiver: read_entity(reader.get_receiver())?,
            sequence: reader.get_sequence(),
            at: Timestamp::from_unix_micros(reader.get_at_unix_micros()),
            notice,
        })
    })
}

/// Encodes a timer for storage.
#[must_use]
pub fn encode_timer(record: &TimerRecord) -> Vec<u8> {
    encode::<wire::timer_record::Owned>(|mut builder| {
        write_entity(builder.reborrow().init_entity(), &record.entity);
        put_text!(builder.set_name, record.name.as_str());
        builder.set_due_unix_micros(record.due.unix_micros());
    })
}

/// Decodes a stored timer.
///
/// # Errors
/// Returns [`WireError`] if the bytes cannot be decoded.
pub fn decode_timer(bytes: &[u8]) -> Result<TimerRecord, WireError> {
    decode::<wire::timer_record::Owned, _>(bytes, |reader| {
        Ok(TimerRecord {
            entity: read_entity(reader.get_entity())?,
            name: read_text(reader.get_name())?,
            due: Timestamp::from_unix_micros(reader.get_due_unix_micros()),
        })
    })
}
