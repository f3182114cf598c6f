//! WAL archiving for point-in-time recovery. The archive contains the records that a store logged
//! after a base backup, each with the time at which it was observed. Backup and archive together
//! restore the store as of any such time.
//!
//! A separate process writes the archive (`follow`), so the store never waits for it and gains no
//! new failure mode. The archive consists of numbered files, called parts, that hold one frame per
//! log record. A small progress file records the valid length of the latest part; any data beyond
//! that length is incomplete.

mod follow;
mod replay;

use std::path::Path;

use bytes::Bytes;
use schema_env::{Disk, DiskError, DiskFile, read_file, replace_file};

use crate::codec::{Reader, checksum, index, length32};
use crate::error::{OpenError, Problem};

pub use follow::Follower;
pub use replay::{ReplaySummary, replay};

/// The name of the file that records the archive's progress.
const PROGRESS_FILE: &str = "REACHED";
const MAGIC: u64 = 0x3151_4553_4C55_4445;
/// The size of a frame header: frame checksum, length, checksums of the record and its predecessor,
/// sequence, version and time.
const FRAME_HEADER_BYTES: usize = 40;

fn part_name(part: u64) -> String {
    format!("part-{part:016x}")
}

/// Identifies a log record by its number and checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct Link {
    sequence: u64,
    crc: u32,
}

/// The progress of a WAL archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct ArchiveProgress {
    store_id: u64,
    /// The number of the latest archive file, and that file's valid length.
    part: u64,
    length: u64,
    /// The last archived record; its sequence is 0 if there is none yet.
    last: Link,
    /// The archive contains everything that was durable before this time.
    at_unix_micros: i64,
}

impl ArchiveProgress {
    fn write(&self, disk: &dyn Disk, folder: &Path) -> Result<(), DiskError> {
        let Self { store_id, part, length, last, at_unix_micros } = *self;
        let at = at_unix_micros.cast_unsigned();
        let numbers = [MAGIC, store_id, part, length, last.sequence, at];
        let mut bytes: Vec<u8> = numbers.iter().flat_map(|number| number.to_le_bytes()).collect();
        bytes.extend_from_slice(&last.crc.to_le_bytes());
        bytes.extend_from_slice(&checksum(&[&bytes]).to_le_bytes());
        replace_file(disk, folder, PROGRESS_FILE, &bytes)
    }

    fn read(disk: &dyn Disk, folder: &Path) -> Result<Option<Self>, OpenError> {
        let Some(bytes) = read_file(disk, &folder.join(PROGRESS_FILE))? else { return Ok(None) };
        let read = Self::parse(&Bytes::from(bytes));
        Ok(Some(read.ok_or_else(|| corrupt_archive(PROGRESS_FILE.to_owned(), 0))?))
    }

    fn parse(bytes: &Bytes) -> Option<Self> {
        let mut reader = Reader::new(bytes.clone());
        let (magic, store_id) = (reader.u64()?, reader.u64()?);
        let (part, length, sequence) = (reader.u64()?, reader.u64()?, reader.u64()?);
        let (at_unix_micros, crc) = (reader.u64()?.cast_signed(), reader.u32()?);
        let is_sound = magic == MAGIC && reader.u32()? == checksum(&[&bytes[..bytes.len() - 4]]);
        let last = Link { sequence, crc };
        is_sound.then_some(Self { store_id, part, length, last, at_unix_micros })
    }
}

fn corrupt_archive(file: String, offset: u64) -> Problem {
    Problem { file, offset, version: 0, what: "the WAL archive is corrupt" }
}

/// One log record as stored in an archive file.
struct Frame {
    link: Link,
    previous_crc: u32,
    version: u64,
    /// When the record was observed. It was committed before this time.
    seen_unix_micros: i64,
    payload: Bytes,
}

impl Frame {
    fn push(&self, buffer: &mut Vec<u8>) {
        let mut header = Vec::with_capacity(FRAME_HEADER_BYTES);
        for number in [length32(self.payload.len()), self.link.crc, self.previous_crc] {
            header.extend_from_slice(&number.to_le_bytes());
        }
        for number in [self.link.sequence, self.version, self.seen_unix_micros.cast_unsigned()] {
            header.extend_from_slice(&number.to_le_bytes());
        }
        buffer.extend_from_slice(&checksum(&[&header, &self.payload]).to_le_bytes());
        buffer.extend_from_slice(&header);
        buffer.extend_from_slice(&self.payload);
    }

    /// Reads the frame at an offset of an archive file that is valid up to `end`. Returns `None` if
    /// the frame is corrupt.
    fn read(part: &dyn DiskFile, offset: u64, end: u64) -> Result<Option<Self>, DiskError> {
        let header = read_at(part, offset, FRAME_HEADER_BYTES)?;
        let mut reader = Reader::new(header.clone());
        let mut fields = || {
            let (crc, length, own) = (reader.u32()?, reader.u32()?, reader.u32()?);
            let (previous_crc, sequence) = (reader.u32()?, reader.u64()?);
            let (version, seen_unix_micros) = (reader.u64()?, reader.u64()?.cast_signed());
            let (link, payload) = (Link { sequence, crc: own }, Bytes::new());
            Some((crc, length, Self { link, previous_crc, version, seen_unix_micros, payload }))
        };
        let begin = offset + FRAME_HEADER_BYTES as u64;
        let fitting = fields().filter(|(_, length, _)| begin + u64::from(*length) <= end);
        let Some((crc, length, frame)) = fitting else { return Ok(None) };
        let payload = read_at(part, begin, index(length))?;
        Ok((crc == checksum(&[&header[4..], &payload])).then_some(Self { payload, ..frame }))
    }

    fn stored_bytes(&self) -> u64 {
        (FRAME_HEADER_BYTES + self.payload.len()) as u64
    }
}

/// Reads `length` bytes of a file, or fewer at its end.
fn read_at(file: &dyn DiskFile, offset: u64, length: usize) -> Result<Bytes, DiskError> {
    let mut bytes = vec![0; length];
    let read = file.read_at(offset, &mut bytes)?;
    bytes.truncate(read);
    Ok(Bytes::from(bytes))
}
