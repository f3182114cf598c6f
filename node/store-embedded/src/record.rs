//! The log record format: a batch of mutations under one version, with a checksum over header and
//! payload, chained to the previous record. The placement of records in files is handled in `log`.

use std::ops::Range;

use actors_store::{Mutation, Versionstamp};
use bytes::Bytes;

use crate::codec::{Fields, Reader, checksum, index, length32};
use crate::limits::RECORD_ALIGNMENT_BYTES;

/// Bytes before the payload.
pub(crate) const HEADER_BYTES: usize = 64;
/// The maximum encoding overhead of a mutation, excluding keys and values, in bytes.
pub(crate) const MUTATION_BYTES_MAX: usize = 9;
const MAGIC: u32 = 0x4452_434D;
const CHECKED_FROM: usize = 8;

const TAG_SET: u8 = 1;
const TAG_CLEAR: u8 = 2;
const TAG_CLEAR_RANGE: u8 = 3;
const TAG_ADD: u8 = 4;

/// The fields of a record header, excluding the checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RecordHeader {
    /// The checksum of the previous record. A missing or substituted record breaks the chain.
    pub(crate) previous_crc: u32,
    /// The id of the store that wrote the record.
    pub(crate) store_id: u64,
    /// The segment that the record was written for. It identifies stale records in a reused
    /// segment.
    pub(crate) segment: u64,
    /// The record number; consecutive, without gaps.
    pub(crate) sequence: u64,
    /// Version of its commits, or of the last commit for a record without mutations.
    pub(crate) version: u64,
    /// The number of times the store had been opened.
    pub(crate) epoch: u64,
    /// All records up to this number were durable before this record was written. A corrupt record
    /// counts as acknowledged only if this field of a later record covers it.
    pub(crate) durable_sequence: u64,
}

/// A record that passed its checksum.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) header: RecordHeader,
    pub(crate) crc: u32,
    /// Length in the file, padding included.
    pub(crate) stored_bytes: usize,
    pub(crate) payload: Bytes,
}

/// Starts a record in an empty buffer.
pub(crate) fn start(buffer: &mut Vec<u8>) {
    buffer.clear();
    buffer.resize(HEADER_BYTES, 0);
}

/// Appends one mutation to the record, replacing any versionstamp placeholder with the commit's
/// versionstamp.
pub(crate) fn push(buffer: &mut Vec<u8>, mutation: &Mutation, stamp: &Versionstamp) {
    match mutation {
        Mutation::Set { key, value } => push_two_operands(buffer, TAG_SET, key, value),
        Mutation::Clear { key } => push_one_operand(buffer, TAG_CLEAR, key),
        Mutation::ClearRange { range } => {
            push_two_operands(buffer, TAG_CLEAR_RANGE, &range.begin, &range.end)
        }
        Mutation::Add { key, delta } => {
            push_one_operand(buffer, TAG_ADD, key);
            buffer.extend_from_slice(&delta.to_le_bytes());
        }
        Mutation::SetVersionstampedKey { key, offset, value } => {
            push_two_operands(buffer, TAG_SET, key, value);
            let at = buffer.len() - value.len() - key.len() + offset;
            buffer[at..at + stamp.len()].copy_from_slice(stamp);
        }
        Mutation::SetVersionstampedValue { key, value, offset } => {
            push_two_operands(buffer, TAG_SET, key, value);
            let at = buffer.len() - value.len() + offset;
            buffer[at..at + stamp.len()].copy_from_slice(stamp);
        }
    }
}

fn push_one_operand(buffer: &mut Vec<u8>, tag: u8, key: &[u8]) {
    buffer.push(tag);
    buffer.extend_from_slice(&length32(key.len()).to_le_bytes());
    buffer.extend_from_slice(key);
}

fn push_two_operands(buffer: &mut Vec<u8>, tag: u8, first: &[u8], second: &[u8]) {
    buffer.push(tag);
    buffer.extend_from_slice(&length32(first.len()).to_le_bytes());
    buffer.extend_from_slice(&length32(second.len()).to_le_bytes());
    buffer.extend_from_slice(first);
    buffer.extend_from_slice(second);
}

/// Returns the size on disk of a record whose header and payload total `unpadded` bytes.
pub(crate) fn stored_bytes(unpadded: usize) -> usize {
    unpadded.next_multiple_of(RECORD_ALIGNMENT_BYTES)
}

/// Fills in the header, adds padding, and returns the checksum.
pub(crate) fn finish(buffer: &mut Vec<u8>, header: &RecordHeader) -> u32 {
    let payload_bytes = length32(buffer.len() - HEADER_BYTES);
    buffer[..4].copy_from_slice(&MAGIC.to_le_bytes());
    buffer[8..12].copy_from_slice(&payload_bytes.to_le_bytes());
    buffer[12..16].copy_from_slice(&header.previous_crc.to_le_bytes());
    let numbers = [
        header.store_id,
        header.segment,
        header.sequence,
        header.version,
        header.epoch,
        header.durable_sequence,
    ];
    for (position, number) in numbers.iter().enumerate() {
        let at = 16 + 8 * position;
        buffer[at..at + 8].copy_from_slice(&number.to_le_bytes());
    }
    let crc = checksum(&[&buffer[CHECKED_FROM..]]);
    buffer[4..8].copy_from_slice(&crc.to_le_bytes());
    buffer.resize(stored_bytes(buffer.len()), 0);
    crc
}

/// Returns the unverified length of header and payload, or `None` if `header` does not start a
/// record.
pub(crate) fn claimed_bytes(header: &[u8]) -> Option<usize> {
    let mut fields = Fields::new(header, 0);
    let (magic, _crc, payload_bytes) = (fields.u32()?, fields.u32()?, fields.u32()?);
    (magic == MAGIC).then(|| HEADER_BYTES + index(payload_bytes))
}

/// Parses the record at a position. Returns `None` unless it is complete, intact, and belongs to
/// this store and segment (a reused segment contains stale records).
pub(crate) fn parse(segment: &Bytes, at: usize, owner: (u64, u64)) -> Option<Record> {
    if segment.len() < at.checked_add(HEADER_BYTES)? {
        return None;
    }
    let mut reader = Reader::new(segment.slice(at..));
    if reader.u32()? != MAGIC {
        return None;
    }
    let crc = reader.u32()?;
    let payload_bytes = reader.u32()?;
    let header = RecordHeader {
        previous_crc: reader.u32()?,
        store_id: reader.u64()?,
        segment: reader.u64()?,
        sequence: reader.u64()?,
        version: reader.u64()?,
        epoch: reader.u64()?,
        durable_sequence: reader.u64()?,
    };
    let is_foreign = (header.store_id, header.segment) != owner;
    if is_foreign {
        return None;
    }
    let payload = reader.take32(payload_bytes)?;
    let found = checksum(&[&segment[at + CHECKED_FROM..at + HEADER_BYTES], &payload]);
    if found != crc {
        return None;
    }
    let stored_bytes = stored_bytes(HEADER_BYTES + payload.len());
    Some(Record { header, crc, stored_bytes, payload })
}

impl Record {
    /// Returns the changes, or `None` if the payload is malformed despite a valid checksum.
    pub(crate) fn changes(&self) -> Option<Vec<Change>> {
        let mut changes = Vec::new();
        let mut at = 0;
        while at < self.payload.len() {
            let (change, next) = change(&self.payload, at)?;
            changes.push(change);
            at = next;
        }
        Some(changes)
    }
}

/// A logged mutation. Keys are given as byte ranges of the payload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Change {
    /// Sets a key. The value's length precedes the key, and the value follows it.
    Set { key: Range<usize> },
    /// Clears a key.
    Clear { key: Range<usize> },
    /// Clears a range of keys.
    ClearRange { begin: Range<usize>, end: Range<usize> },
    /// Adds `delta` to the integer value of a key.
    Add { key: Range<usize>, delta: i64 },
}

/// Parses the change at a payload offset, and returns it with the offset of the next change.
pub(crate) fn change(payload: &[u8], at: usize) -> Option<(Change, usize)> {
    let mut fields = Fields::new(payload, at);
    let tag = fields.u8()?;
    let first = index(fields.u32()?);
    let change = match tag {
        TAG_SET | TAG_CLEAR_RANGE => {
            let second = index(fields.u32()?);
            let (begin, middle) = (fields.skip(first)?, fields.skip(second)?);
            let key = begin..middle;
            if tag == TAG_SET {
                Change::Set { key }
            } else {
                Change::ClearRange { begin: key, end: middle..middle + second }
            }
        }
        TAG_CLEAR | TAG_ADD => {
            let begin = fields.skip(first)?;
            let key = begin..begin + first;
            if tag == TAG_CLEAR {
                Change::Clear { key }
            } else {
                Change::Add { key, delta: fields.i64()? }
            }
        }
        _unknown => return None,
    };
    Some((change, fields.position()))
}

#[cfg(test)]
mod tests {
    use actors_store::KeyRange;

    use super::*;

    const HEADER: RecordHeader = RecordHeader {
        previous_crc: 1,
        store_id: 2,
        segment: 3,
        sequence: 4,
        version: 5,
        epoch: 6,
        durable_sequence: 7,
    };

    const STAMP: Versionstamp = *b"0123456789";

    /// Returns each change in readable form, such as `("set", key, value, 0)`. The number is the
    /// delta of an addition.
    fn found(record: &Record) -> Option<Vec<(&'static str, String, String, i64)>> {
        let text = |range: &Range<usize>| {
            String::from_utf8(record.payload[range.clone()].to_vec()).unwrap()
        };
        let value = |key: &Range<usize>| {
            let length = record.payload[..key.start].last_chunk::<4>().copied().unwrap();
            text(&(key.end..key.end + index(u32::from_le_bytes(length))))
        };
        let changes = record.changes()?;
        let readable = changes.iter().map(|change| match change {
            Change::Set { key } => ("set", text(key), value(key), 0),
            Change::Clear { key } => ("clear", text(key), String::new(), 0),
            Change::ClearRange { begin, end } => ("range", text(begin), text(end), 0),
            Change::Add { key, delta } => ("add", text(key), String::new(), *delta),
        });
        Some(readable.collect())
    }

    fn expected() -> Option<Vec<(&'static str, String, String, i64)>> {
        let row = |what, first: &str, second: &str, number| {
            (what, first.to_owned(), second.to_owned(), number)
        };
        Some(vec![
            row("set", "key", "value", 0),
            row("set", "", "", 0),
            row("clear", "gone", "", 0),
            row("range", "p", "q", 0),
            row("add", "n", "", -9),
            row("set", "k0123456789", "v", 0),
            row("set", "k", "v0123456789", 0),
        ])
    }

    fn mutations() -> Vec<Mutation> {
        vec![
            Mutation::set(&b"key"[..], &b"value"[..]),
            Mutation::set(&b""[..], &b""[..]),
            Mutation::clear(&b"gone"[..]),
            Mutation::ClearRange { range: KeyRange::prefix(b"p") },
            Mutation::Add { key: Bytes::from_static(b"n"), delta: -9 },
            Mutation::SetVersionstampedKey {
                key: Bytes::from_static(b"k__________"),
                offset: 1,
                value: Bytes::from_static(b"v"),
            },
            Mutation::SetVersionstampedValue {
                key: Bytes::from_static(b"k"),
                value: Bytes::from_static(b"v__________"),
                offset: 1,
            },
        ]
    }

    fn record() -> (Vec<u8>, u32) {
        let mut buffer = Vec::new();
        start(&mut buffer);
        for mutation in mutations() {
            push(&mut buffer, &mutation, &STAMP);
        }
        let crc = finish(&mut buffer, &HEADER);
        (buffer, crc)
    }

    #[test]
    fn a_record_round_trips() {
        let (buffer, crc) = record();
        assert_eq!(buffer.len(), RECORD_ALIGNMENT_BYTES);
        let parsed = parse(&Bytes::from(buffer), 0, (2, 3)).unwrap();
        assert_eq!((parsed.header, parsed.crc), (HEADER, crc));
        assert_eq!(parsed.stored_bytes, RECORD_ALIGNMENT_BYTES);
        assert_eq!(found(&parsed), expected());
    }

    #[test]
    fn every_flipped_bit_outside_the_padding_is_detected() {
        let (buffer, _) = record();
        let used =
            HEADER_BYTES + buffer[HEADER_BYTES..].iter().rposition(|&byte| byte != 0).unwrap() + 1;
        for position in 0..buffer.len() {
            let mut damaged = buffer.clone();
            damaged[position] ^= 1 << (position % 8);
            let parsed = parse(&Bytes::from(damaged), 0, (2, 3));
            if position < used {
                assert!(parsed.is_none(), "{position}");
            } else if let Some(parsed) = parsed {
                assert_eq!(found(&parsed), expected(), "{position}");
            }
        }
    }

    #[test]
    fn truncated_records_are_detected() {
        let (buffer, _) = record();
        for length in [0, 1, HEADER_BYTES - 1, HEADER_BYTES, HEADER_BYTES + 10] {
            assert!(
                parse(&Bytes::copy_from_slice(&buffer[..length]), 0, (2, 3)).is_none(),
                "{length}"
            );
        }
    }
}
