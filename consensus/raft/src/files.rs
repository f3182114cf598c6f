//! Small checksummed files: the directory's identity, two copies of the vote, and a `ProgressNote`,
//! which records how much of the log was durable. The log itself is in `log`, and snapshots are in
//! `snapshot_file`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use schema_env::{Disk, DiskError, DiskFile, OpenMode, Rng};
use schema_types::cluster::NodeId;

use crate::config::{ClusterId, Incarnation, Options};
use crate::error::StartError;
use crate::records::{Ballot, LogPosition};

pub(crate) use schema_env::{read_file, replace_file};

pub(crate) const IDENTITY_FILE: &str = "identity";
pub(crate) const VOTE_FILE: &str = "vote";
pub(crate) const NOTE_FILE: &str = "note";
const FORMAT: u32 = 1;
const IDENTITY_MAGIC: u32 = u32::from_le_bytes(*b"MRID");
const VOTE_MAGIC: u32 = u32::from_le_bytes(*b"MRVT");
const NOTE_MAGIC: u32 = u32::from_le_bytes(*b"MRNT");
/// The offset between the two copies of a record in a file, chosen so that writing one never
/// touches the other's page.
const COPY_DISTANCE_BYTES: u64 = 4_096;

/// Encodes 64-bit fields as a record, preceded by a magic number, a checksum and the format
/// version.
fn encode_record(magic: u32, fields: &[u64]) -> Vec<u8> {
    let mut body = FORMAT.to_le_bytes().to_vec();
    for field in fields {
        body.extend_from_slice(&field.to_le_bytes());
    }
    let mut bytes = magic.to_le_bytes().to_vec();
    bytes.extend_from_slice(&crc32c::crc32c(&body).to_le_bytes());
    bytes.extend_from_slice(&body);
    bytes
}

/// Decodes the fields of a record, or returns `None` if it is invalid.
fn decode_record<const COUNT: usize>(magic: u32, bytes: &[u8]) -> Option<[u64; COUNT]> {
    let bytes = bytes.get(..12 + COUNT * 8)?;
    let word = |at: usize| Some(u32::from_le_bytes(bytes.get(at..at + 4)?.try_into().ok()?));
    let whole = word(0)? == magic && word(4)? == crc32c::crc32c(&bytes[8..]) && word(8)? == FORMAT;
    if !whole {
        return None;
    }
    let mut fields = [0; COUNT];
    for (field, chunk) in fields.iter_mut().zip(bytes[12..].chunks_exact(8)) {
        *field = u64::from_le_bytes(chunk.try_into().ok()?);
    }
    Some(fields)
}

fn id_to_words(id: [u8; 16]) -> [u64; 2] {
    let [a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p] = id;
    [u64::from_le_bytes([a, b, c, d, e, f, g, h]), u64::from_le_bytes([i, j, k, l, m, n, o, p])]
}

fn id_from_words(halves: [u64; 2]) -> [u8; 16] {
    let mut id = [0; 16];
    id[..8].copy_from_slice(&halves[0].to_le_bytes());
    id[8..].copy_from_slice(&halves[1].to_le_bytes());
    id
}

/// The cluster and node that a directory belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) cluster: ClusterId,
    pub(crate) node: NodeId,
    pub(crate) incarnation: Incarnation,
    /// A random id that is written into every block of this log.
    pub(crate) log_id: u64,
}

impl Identity {
    /// Generates an identity with a new random incarnation.
    pub(crate) fn generate(options: &Options, rng: &dyn Rng) -> Self {
        let mut incarnation = [0; 16];
        rng.fill(&mut incarnation);
        Self {
            cluster: options.cluster,
            node: options.node,
            incarnation: Incarnation(incarnation),
            log_id: rng.next_u64(),
        }
    }

    pub(crate) fn write(&self, disk: &dyn Disk, directory: &Path) -> Result<(), DiskError> {
        let (cluster, incarnation) = (id_to_words(self.cluster.0), id_to_words(self.incarnation.0));
        let fields =
            [cluster[0], cluster[1], self.node.0, incarnation[0], incarnation[1], self.log_id];
        replace_file(disk, directory, IDENTITY_FILE, &encode_record(IDENTITY_MAGIC, &fields))
    }

    pub(crate) fn read(disk: &dyn Disk, directory: &Path) -> Result<Option<Self>, StartError> {
        let Some(bytes) = read_file(disk, &directory.join(IDENTITY_FILE))? else {
            return Ok(None);
        };
        let Some([c0, c1, node, i0, i1, log_id]) = decode_record(IDENTITY_MAGIC, &bytes) else {
            let what = "the directory's identity file does not match its checksum";
            return Err(corrupt_file_error(IDENTITY_FILE, what));
        };
        Ok(Some(Self {
            cluster: ClusterId(id_from_words([c0, c1])),
            node: NodeId(node),
            incarnation: Incarnation(id_from_words([i0, i1])),
            log_id,
        }))
    }
}

pub(crate) fn corrupt_file_error(file: &str, what: &'static str) -> StartError {
    StartError::Damaged { file: file.to_owned(), offset: 0, what }
}

/// A file with two copies of the vote. The first copy is synced before the second is written, so
/// after a crash at least one contains the last vote cast, and corruption of one copy does not lose
/// the vote.
pub(crate) struct VoteFile {
    file: Arc<dyn DiskFile>,
    counter: u64,
}

impl VoteFile {
    /// Creates the file with an empty vote.
    pub(crate) fn create(disk: &dyn Disk, directory: &Path) -> Result<(), DiskError> {
        let path = directory.join(VOTE_FILE);
        let file = disk.open(&path, OpenMode::CreateOrOpen)?;
        file.truncate(0)?;
        let mut created = Self { file, counter: 0 };
        created.write(Ballot::default())
    }

    /// Opens the file and reads the vote.
    pub(crate) fn open(disk: &dyn Disk, directory: &Path) -> Result<(Self, Ballot), StartError> {
        let file = match disk.open(&directory.join(VOTE_FILE), OpenMode::ReadWrite) {
            Ok(file) => file,
            Err(DiskError::NotFound { .. }) => {
                return Err(corrupt_file_error(
                    VOTE_FILE,
                    "the vote file is missing; the node could vote twice",
                ));
            }
            Err(error) => return Err(error.into()),
        };
        let first = read_copy(file.as_ref(), 0)?;
        let second = read_copy(file.as_ref(), 1)?;
        let newest = first.max(second);
        let Some([counter, term, node, won]) = newest else {
            return Err(corrupt_file_error(VOTE_FILE, "both copies of the vote are corrupt"));
        };
        let ballot = Ballot { term, node, won: won == 1 };
        let mut opened = Self { file, counter };
        // Rewrite the vote even if both copies match. The second may never have reached the disk if
        // its sync failed, and the next write relies on it being durable.
        opened.write(ballot)?;
        Ok((opened, ballot))
    }

    /// Writes and syncs a vote.
    pub(crate) fn write(&mut self, ballot: Ballot) -> Result<(), DiskError> {
        self.counter += 1;
        let fields = [self.counter, ballot.term, ballot.node, u64::from(ballot.won)];
        let bytes = encode_record(VOTE_MAGIC, &fields);
        for copy in 0..2 {
            self.file.write_at(copy * COPY_DISTANCE_BYTES, &bytes)?;
            self.file.sync_data()?;
        }
        Ok(())
    }
}

fn read_copy(file: &dyn DiskFile, copy: u64) -> Result<Option<[u64; 4]>, DiskError> {
    let mut bytes = [0; 12 + 4 * 8];
    let read = file.read_at(copy * COPY_DISTANCE_BYTES, &mut bytes)?;
    Ok(decode_record(VOTE_MAGIC, &bytes[..read]))
}

/// A record of how much of the log was durable and committed. It is written after the log and is
/// not synced. It may safely be stale or missing. If it is ahead of the log, the log has lost its
/// tail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct ProgressNote {
    /// The sequence number of the last durable block.
    pub(crate) sequence: u64,
    /// Last entry known to be committed.
    pub(crate) committed: Option<LogPosition>,
}

pub(crate) struct ProgressFile {
    file: Arc<dyn DiskFile>,
    counter: u64,
}

impl ProgressFile {
    pub(crate) fn open(
        disk: &dyn Disk,
        directory: &Path,
    ) -> Result<(Self, ProgressNote), DiskError> {
        let path: PathBuf = directory.join(NOTE_FILE);
        let file = disk.open(&path, OpenMode::CreateOrOpen)?;
        let mut newest = None;
        for copy in 0..2 {
            let mut bytes = [0; 12 + 6 * 8];
            let read = file.read_at(copy * COPY_DISTANCE_BYTES, &mut bytes)?;
            newest = newest.max(decode_record::<6>(NOTE_MAGIC, &bytes[..read]));
        }
        let Some([counter, sequence, present, term, leader, index]) = newest else {
            return Ok((Self { file, counter: 0 }, ProgressNote::default()));
        };
        let committed = (present == 1).then_some(LogPosition { term, leader, index });
        Ok((Self { file, counter }, ProgressNote { sequence, committed }))
    }

    /// Overwrites the older of the two copies.
    pub(crate) fn write(&mut self, note: ProgressNote) -> Result<(), DiskError> {
        self.counter += 1;
        let at = note.committed.unwrap_or(LogPosition { term: 0, leader: 0, index: 0 });
        let present = u64::from(note.committed.is_some());
        let fields = [self.counter, note.sequence, present, at.term, at.leader, at.index];
        let copy = self.counter % 2;
        self.file.write_at(copy * COPY_DISTANCE_BYTES, &encode_record(NOTE_MAGIC, &fields))
    }
}

#[cfg(test)]
#[path = "files_test.rs"]
mod tests;
