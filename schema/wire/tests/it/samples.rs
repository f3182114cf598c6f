//! A named, representative value for each record type and each union variant. The values are
//! fictitious. Each has a golden file and must never change once that file is published.

mod calls;
pub(crate) mod clinical;
pub(crate) mod common;
mod corrections;
mod journal;
mod monitoring;
mod notices;
mod other;
mod patient;
mod statements;

use std::fmt::Debug;
use std::rc::Rc;

use schema_wire::{WireError, audit, device, facility, journal as stored, patient as person};

type OfBytes<T> = Box<dyn Fn(&[u8]) -> T>;

/// A named value with its encoding and functions that check stored bytes against it.
pub(crate) struct Sample {
    /// The name of the golden file, without version and extension.
    pub(crate) name: String,
    /// The encoding that the current code produces.
    pub(crate) encoded: Vec<u8>,
    /// The index of its decoder in the fuzz entry point.
    pub(crate) decoder: u8,
    verify: OfBytes<Result<(), String>>,
    decode: OfBytes<Result<(), String>>,
    refuse: OfBytes<Option<WireError>>,
}

impl Sample {
    /// Checks that `bytes` decode to exactly this value and re-encode to the same bytes.
    pub(crate) fn verify(&self, bytes: &[u8]) -> Result<(), String> {
        (self.verify)(bytes).map_err(|reason| format!("{}: {reason}", self.name))
    }

    /// Checks that `bytes`, written by an earlier release, decode to exactly this value.
    pub(crate) fn decode(&self, bytes: &[u8]) -> Result<(), String> {
        (self.decode)(bytes).map_err(|reason| format!("{}: {reason}", self.name))
    }

    /// Returns the decoder's error for `bytes`, if there is one.
    pub(crate) fn refuse(&self, bytes: &[u8]) -> Option<WireError> {
        (self.refuse)(bytes)
    }
}

/// The encoder and decoder of one record type.
#[derive(Clone, Copy)]
struct Codec<T> {
    decoder: u8,
    encode: fn(&T) -> Vec<u8>,
    decode: fn(&[u8]) -> Result<T, WireError>,
}

fn sample<T>(codec: Codec<T>, name: &str, value: T) -> Sample
where
    T: PartialEq + Debug + 'static,
{
    let encoded = (codec.encode)(&value);
    let value = Rc::new(value);
    let decode = move |bytes: &[u8]| {
        let decoded = (codec.decode)(bytes).map_err(|error| error.to_string())?;
        if decoded != *value {
            return Err(format!("decoded {decoded:?} instead of {value:?}"));
        }
        Ok(decoded)
    };
    let verify = {
        let decode = decode.clone();
        move |bytes: &[u8]| {
            if (codec.encode)(&decode(bytes)?) != bytes {
                return Err("the bytes differ after a round trip".to_owned());
            }
            Ok(())
        }
    };
    let refuse = move |bytes: &[u8]| (codec.decode)(bytes).err();
    Sample {
        name: name.to_owned(),
        encoded,
        decoder: codec.decoder,
        verify: Box::new(verify),
        decode: Box::new(move |bytes| decode(bytes).map(drop)),
        refuse: Box::new(refuse),
    }
}

macro_rules! codec {
    ($decoder:literal, $module:ident, $encode:ident, $decode:ident) => {
        Codec { decoder: $decoder, encode: $module::$encode, decode: $module::$decode }
    };
}

/// Splits an encoded record into its packed message and its tail. Only format 2 has a tail, whose
/// length is in the header.
pub(crate) fn message_and_tail(stored: &[u8]) -> (&[u8], &[u8]) {
    match stored[0] {
        1 => (&stored[1..], &[]),
        _ => {
            let tail = u32::from_le_bytes(stored[1..5].try_into().unwrap());
            stored[5..].split_at(stored.len() - 5 - usize::try_from(tail).unwrap())
        }
    }
}

pub(crate) fn all() -> Vec<Sample> {
    let mut all = Vec::new();
    for (name, value) in patient::events() {
        all.push(sample(codec!(0, person, encode_event, decode_event), name, value));
    }
    for (name, value) in patient::states() {
        all.push(sample(codec!(1, person, encode_state, decode_state), name, value));
    }
    for (name, value) in notices::notices() {
        all.push(sample(codec!(2, person, encode_notice, decode_notice), name, value));
    }
    for (name, value) in other::device_events() {
        all.push(sample(codec!(3, device, encode_event, decode_event), name, value));
    }
    for (name, value) in other::device_states() {
        all.push(sample(codec!(4, device, encode_state, decode_state), name, value));
    }
    for (name, value) in other::device_notices() {
        all.push(sample(codec!(5, device, encode_notice, decode_notice), name, value));
    }
    for (name, value) in other::facility_events() {
        all.push(sample(codec!(6, facility, encode_event, decode_event), name, value));
    }
    for (name, value) in other::facility_states() {
        all.push(sample(codec!(7, facility, encode_state, decode_state), name, value));
    }
    for (name, value) in other::facility_notices() {
        all.push(sample(codec!(8, facility, encode_notice, decode_notice), name, value));
    }
    for (name, value) in journal::audit_records() {
        all.push(sample(codec!(9, audit, encode_record, decode_record), name, value));
    }
    all.extend(of_journal());
    all
}

fn of_journal() -> Vec<Sample> {
    let mut all = Vec::new();
    for (name, value) in journal::journal_records() {
        all.push(sample(codec!(10, stored, encode_record, decode_record), name, value));
    }
    for (name, value) in journal::snapshots() {
        all.push(sample(codec!(11, stored, encode_snapshot, decode_snapshot), name, value));
    }
    for (name, value) in journal::dedupes() {
        all.push(sample(codec!(12, stored, encode_dedupe, decode_dedupe), name, value));
    }
    for (name, value) in journal::outboxes() {
        all.push(sample(codec!(13, stored, encode_outbox, decode_outbox), name, value));
    }
    for (name, value) in journal::timers() {
        all.push(sample(codec!(14, stored, encode_timer, decode_timer), name, value));
    }
    for (name, value) in journal::resources() {
        all.push(sample(codec!(15, stored, encode_resource, decode_resource), name, value));
    }
    for (name, value) in journal::quarantines() {
        all.push(sample(codec!(16, stored, encode_quarantine, decode_quarantine), name, value));
    }
    for (name, value) in journal::messages() {
        all.push(sample(codec!(17, stored, encode_message, decode_message), name, value));
    }
    all
}
