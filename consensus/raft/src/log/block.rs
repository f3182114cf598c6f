//! A log block: the data written by one append, truncation or purge, with one checksum and one
//! sync. The `writer` module appends blocks to segment files, and the `index` module applies them
//! to the in-memory index.

use crate::codec;
use crate::limits::BLOCK_ALIGNMENT_BYTES;
use crate::records::{EntryRecord, LogPosition};

/// The size of the block header, in bytes.
pub(crate) const HEADER_BYTES: usize = 48;
const MAGIC: u32 = u32::from_le_bytes(*b"MRLB");
const CHECKED_FROM: usize = 8;

const KIND_START: u32 = 1;
const KIND_ENTRIES: u32 = 2;
const KIND_TRUNCATE: u32 = 3;
const KIND_PURGE: u32 = 4;
/// The size of the header (length and checksum) before each entry in a block, in bytes.
const ENTRY_HEADER_BYTES: usize = 8;

/// The position of a block in its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BlockHeader {
    pub(crate) log_id: u64,
    pub(crate) segment: u64,
    /// The block's sequence number, consecutive across all segments. A block is durable before the
    /// next one is written, so a later block proves that all earlier blocks were acknowledged.
    pub(crate) sequence: u64,
    /// The checksum of the previous block, so that a missing or substituted block breaks the chain.
    pub(crate) previous_crc: u32,
}

/// An encoded entry inside a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredEntry {
    pub(crate) position: LogPosition,
    /// Offset in the payload of the block.
    pub(crate) offset: usize,
    pub(crate) length: usize,
    pub(crate) crc: u32,
}

/// The contents of a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BlockBody {
    /// The first block of each segment, which records the state of the log at that point.
    Start {
        purged: Option<LogPosition>,
        next: u64,
    },
    Entries(Vec<StoredEntry>),
    /// Discards the entries from this index onwards.
    Truncate {
        from: u64,
    },
    /// Discards the entries up to and including this position, which a snapshot covers.
    Purge {
        through: LogPosition,
    },
}

/// A block that passed its checksum.
#[derive(Debug, Clone)]
pub(crate) struct Block {
    pub(crate) header: BlockHeader,
    pub(crate) crc: u32,
    /// Length in the file, padding included.
    pub(crate) stored_bytes: usize,
    pub(crate) body: BlockBody,
}

/// A block payload that has not been written yet.
#[derive(Debug, Clone)]
pub(crate) struct PendingBlock {
    kind: u32,
    pub(crate) payload: Vec<u8>,
}

impl PendingBlock {
    pub(crate) fn start(purged: Option<LogPosition>, next: u64) -> Result<Self, codec::CodecError> {
        Ok(Self { kind: KIND_START, payload: codec::encode(&(purged, next))? })
    }

    pub(crate) fn truncate(from: u64) -> Self {
        Self { kind: KIND_TRUNCATE, payload: from.to_le_bytes().to_vec() }
    }

    pub(crate) fn purge(through: LogPosition) -> Result<Self, codec::CodecError> {
        Ok(Self { kind: KIND_PURGE, payload: codec::encode(&through)? })
    }

    /// Builds a block of entries and returns it with the location of each entry.
    pub(crate) fn entries(
        records: &[EntryRecord],
    ) -> Result<(Self, Vec<StoredEntry>), codec::CodecError> {
        let mut payload = Vec::new();
        let mut stored = Vec::with_capacity(records.len());
        for record in records {
            let bytes = codec::encode(record)?;
            let crc = crc32c::crc32c(&bytes);
            let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
            payload.extend_from_slice(&length.to_le_bytes());
            payload.extend_from_slice(&crc.to_le_bytes());
            let offset = payload.len();
            stored.push(StoredEntry {
                position: record.position,
                offset,
                length: bytes.len(),
                crc,
            });
            payload.extend_from_slice(&bytes);
        }
        Ok((Self { kind: KIND_ENTRIES, payload }, stored))
    }

    /// Returns the padded on-disk bytes of the block, and its checksum.
    pub(crate) fn encode_block(&self, header: &BlockHeader) -> (Vec<u8>, u32) {
        let mut bytes = vec![0; HEADER_BYTES];
        bytes[..4].copy_from_slice(&MAGIC.to_le_bytes());
        bytes[8..16].copy_from_slice(&header.log_id.to_le_bytes());
        bytes[16..24].copy_from_slice(&header.segment.to_le_bytes());
        bytes[24..32].copy_from_slice(&header.sequence.to_le_bytes());
        let length = u32::try_from(self.payload.len()).unwrap_or(u32::MAX);
        bytes[32..36].copy_from_slice(&length.to_le_bytes());
        bytes[36..40].copy_from_slice(&header.previous_crc.to_le_bytes());
        bytes[40..44].copy_from_slice(&self.kind.to_le_bytes());
        bytes.extend_from_slice(&self.payload);
        let crc = crc32c::crc32c(&bytes[CHECKED_FROM..]);
        bytes[4..8].copy_from_slice(&crc.to_le_bytes());
        bytes.resize(bytes.len().next_multiple_of(BLOCK_ALIGNMENT_BYTES), 0);
        (bytes, crc)
    }
}

/// Parses the block at an offset in a segment. Returns `None` unless there is an intact block.
pub(crate) fn parse(segment: &[u8], at: usize) -> Option<Block> {
    let bytes = segment.get(at..)?;
    let word = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
    let long = |at: usize| Some(u64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
    if word(0)? != MAGIC {
        return None;
    }
    let length = usize::try_from(word(32)?).ok()?;
    let end = HEADER_BYTES.checked_add(length)?;
    let crc = word(4)?;
    if crc != crc32c::crc32c(bytes.get(CHECKED_FROM..end)?) {
        return None;
    }
    let header = BlockHeader {
        log_id: long(8)?,
        segment: long(16)?,
        sequence: long(24)?,
        previous_crc: word(36)?,
    };
    let body = parse_body(word(40)?, &bytes[HEADER_BYTES..end])?;
    let stored_bytes = end.next_multiple_of(BLOCK_ALIGNMENT_BYTES);
    Some(Block { header, crc, stored_bytes, body })
}

fn parse_body(kind: u32, payload: &[u8]) -> Option<BlockBody> {
    match kind {
        KIND_START => {
            let (purged, next) = codec::decode(payload).ok()?;
            Some(BlockBody::Start { purged, next })
        }
        KIND_ENTRIES => parse_entries(payload).map(BlockBody::Entries),
        KIND_TRUNCATE => {
            Some(BlockBody::Truncate { from: u64::from_le_bytes(payload.try_into().ok()?) })
        }
        KIND_PURGE => Some(BlockBody::Purge { through: codec::decode(payload).ok()? }),
        _unknown => None,
    }
}

fn parse_entries(payload: &[u8]) -> Option<Vec<StoredEntry>> {
    let mut stored = Vec::new();
    let mut at = 0;
    while at < payload.len() {
        let word = |at: usize| Some(u32::from_le_bytes(payload.get(at..at + 4)?.try_into().ok()?));
        let (length, crc) = (usize::try_from(word(at)?).ok()?, word(at + 4)?);
        let offset = at + ENTRY_HEADER_BYTES;
        let bytes = payload.get(offset..offset.checked_add(length)?)?;
        let record: EntryRecord = codec::decode(bytes).ok()?;
        stored.push(StoredEntry { position: record.position, offset, length, crc });
        at = offset + length;
    }
    Some(stored)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Blob;
    use crate::records::Payload;

    fn header(sequence: u64) -> BlockHeader {
        BlockHeader { log_id: 5, segment: 2, sequence, previous_crc: 77 }
    }

    fn record(index: u64, bytes: usize) -> EntryRecord {
        let position = LogPosition { term: 3, leader: 1, index };
        EntryRecord { position, payload: Payload::Commands(Blob(vec![9; bytes])) }
    }

    #[test]
    fn every_block_kind_round_trips() {
        let records = [record(4, 10), record(5, 9_000)];
        let (entries, stored) = PendingBlock::entries(&records).unwrap();
        let through = records[0].position;
        let cases = [
            (
                PendingBlock::start(Some(through), 5).unwrap(),
                BlockBody::Start { purged: Some(through), next: 5 },
            ),
            (entries, BlockBody::Entries(stored)),
            (PendingBlock::truncate(8), BlockBody::Truncate { from: 8 }),
            (PendingBlock::purge(through).unwrap(), BlockBody::Purge { through }),
        ];
        for (draft, body) in cases {
            let (bytes, crc) = draft.encode_block(&header(6));
            assert_eq!(bytes.len() % BLOCK_ALIGNMENT_BYTES, 0);
            let block = parse(&bytes, 0).unwrap();
            assert_eq!((block.header, block.crc, block.body), (header(6), crc, body));
            assert_eq!(block.stored_bytes, bytes.len());
        }
    }

    #[test]
    fn flipped_bit_or_truncation_is_detected() {
        let (draft, _) = PendingBlock::entries(&[record(4, 20)]).unwrap();
        let whole = HEADER_BYTES + draft.payload.len();
        let (bytes, _) = draft.encode_block(&header(6));
        for at in 0..whole {
            let mut flipped = bytes.clone();
            flipped[at] ^= 0x10;
            let found = parse(&flipped, 0).map(|block| block.body);
            assert_eq!(found, None, "byte {at}");
            assert!(parse(&bytes[..at], 0).is_none(), "cut at {at}");
        }
    }
}
