//! The on-disk Raft log: append-only segments of checksummed blocks. Truncations and purges are
//! also written as blocks, so acknowledged data is never overwritten. Votes are in `files`, and the
//! openraft storage traits are implemented in `log_store`.

mod block;
mod index;
mod recovery;
mod writer;

#[cfg(test)]
mod crash_test;
#[cfg(test)]
mod log_test;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use schema_env::{Disk, DiskError, DiskFile, DiskOperation, OpenMode, always};

use self::block::{BlockBody, PendingBlock};
use self::index::{EntrySlot, Index};
use self::writer::{BlockWriter, file_name};
use crate::codec;
use crate::error::StartError;
use crate::files::{ProgressFile, ProgressNote};
use crate::records::{EntryRecord, LogPosition};

pub(crate) use self::writer::parse_segment_number as segment_number;

/// Length of the only segment of an empty log, in bytes.
pub(crate) const EMPTY_BYTES: u64 = crate::limits::BLOCK_ALIGNMENT_BYTES as u64;

/// Creates an empty log.
pub(crate) fn create(disk: &Arc<dyn Disk>, directory: &Path, log_id: u64) -> Result<(), DiskError> {
    BlockWriter::create(Arc::clone(disk), directory, log_id)
}

/// The log of one node. Every change is durable by the time its method returns.
pub(crate) struct Log {
    directory: PathBuf,
    index: Index,
    writer: BlockWriter,
    note: ProgressFile,
    committed: Option<LogPosition>,
    files: BTreeMap<u64, Arc<dyn DiskFile>>,
    lowest_segment: u64,
}

/// The location of an entry to read: in memory or in a file.
pub(crate) enum EntryRead {
    Bytes(Arc<[u8]>),
    Stored { file: Arc<dyn DiskFile>, slot: EntrySlot },
}

impl Log {
    /// Opens the log in a directory.
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        directory: &Path,
        log_id: u64,
        segment_bytes: u64,
    ) -> Result<Self, StartError> {
        let (note_file, note) = ProgressFile::open(disk.as_ref(), directory)?;
        let found = recovery::recover(disk, directory, log_id, note)?;
        let lowest_segment = found.lowest_segment;
        let mut files = BTreeMap::new();
        for number in lowest_segment..=found.end.segment {
            let path = directory.join(file_name(number));
            files.insert(number, disk.open(&path, OpenMode::Read)?);
        }
        let writer = BlockWriter::open(Arc::clone(disk), directory, log_id, found.end)?
            .with_segment_bytes(segment_bytes);
        Ok(Self {
            directory: directory.to_path_buf(),
            index: found.index,
            writer,
            note: note_file,
            committed: note.committed,
            files,
            lowest_segment,
        })
    }

    pub(crate) fn last(&self) -> Option<LogPosition> {
        self.index.last()
    }

    pub(crate) fn purged(&self) -> Option<LogPosition> {
        self.index.purged
    }

    /// Returns the total size of all entries, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.index.bytes()
    }

    /// Returns the last entry recorded as committed, provided that the log still contains that
    /// entry.
    pub(crate) fn committed(&self) -> Option<LogPosition> {
        self.committed.filter(|committed| {
            let present = self.index.get(committed.index);
            present.is_some_and(|slot| slot.position == *committed)
        })
    }

    /// Appends entries to the end of the log.
    pub(crate) fn append(&mut self, records: &[EntryRecord]) -> Result<(), DiskError> {
        if records.is_empty() {
            return Ok(());
        }
        let follows = (self.index.next..).zip(records).all(|(i, r)| r.position.index == i);
        if !follows {
            return Err(self.invalid_write_error(&"entry indexes do not continue the log"));
        }
        let (draft, stored) =
            PendingBlock::entries(records).map_err(|error| self.invalid_write_error(&error))?;
        self.put(&draft, &BlockBody::Entries(stored.clone()))?;
        for entry in stored {
            let bytes = &draft.payload[entry.offset..entry.offset + entry.length];
            self.index.cache(entry.position.index, Arc::from(bytes));
        }
        Ok(())
    }

    /// Discards the entries from index `from` onwards.
    pub(crate) fn truncate(&mut self, from: u64) -> Result<(), DiskError> {
        if self.purged().is_some_and(|purged| from <= purged.index) {
            return Err(self.invalid_write_error(&"cannot truncate purged entries"));
        }
        self.put(&PendingBlock::truncate(from), &BlockBody::Truncate { from })
    }

    /// Discards the entries up to and including `through`, which a snapshot covers, and deletes
    /// segments that contain no other entries. `through` may be beyond the end of the log.
    pub(crate) fn purge(&mut self, through: LogPosition) -> Result<(), DiskError> {
        let draft =
            PendingBlock::purge(through).map_err(|error| self.invalid_write_error(&error))?;
        self.put(&draft, &BlockBody::Purge { through })?;
        let lowest = self.index.lowest_segment().unwrap_or(self.writer.segment);
        self.writer.remove_below(lowest, self.lowest_segment)?;
        self.files = self.files.split_off(&lowest);
        self.lowest_segment = lowest;
        Ok(())
    }

    /// Records the committed position and the last durable block in the progress file. That file is
    /// not synced, because losing it is harmless.
    pub(crate) fn record_committed(
        &mut self,
        committed: Option<LogPosition>,
    ) -> Result<(), DiskError> {
        self.committed = committed;
        self.note.write(ProgressNote { sequence: self.writer.last_sequence(), committed })
    }

    /// Locates the entries in `start..end`, up to a total of `bytes_max`. Returns at least one
    /// entry if any exists.
    pub(crate) fn find(&self, start: u64, end: u64, bytes_max: usize) -> Vec<EntryRead> {
        let mut found = Vec::new();
        let mut bytes = 0;
        for slot in self.index.range(start, end) {
            bytes += slot.length;
            if bytes > bytes_max && !found.is_empty() {
                break;
            }
            if let Some(cached) = &slot.cached {
                found.push(EntryRead::Bytes(Arc::clone(cached)));
            } else if let Some(file) = self.files.get(&slot.segment) {
                found.push(EntryRead::Stored { file: Arc::clone(file), slot: slot.clone() });
            }
        }
        found
    }

    fn put(&mut self, draft: &PendingBlock, body: &BlockBody) -> Result<(), DiskError> {
        let (purged, next) = (self.index.purged, self.index.next);
        let before = self.writer.segment;
        let written = self.writer.append(draft, purged, next)?;
        if written.segment != before || !self.files.contains_key(&written.segment) {
            self.files.insert(written.segment, self.writer.file());
        }
        let followed = self.index.apply_block(body, written.segment, written.payload_at);
        always!(followed.is_ok(), "DET-1", "a written block does not continue the log");
        followed.map_err(|impossible| self.invalid_write_error(&impossible.0))
    }

    fn invalid_write_error(&self, reason: &dyn std::fmt::Display) -> DiskError {
        tracing::error!(%reason, "log entry cannot be written");
        DiskError::Io {
            operation: DiskOperation::Write,
            path: self.directory.clone(),
            kind: std::io::ErrorKind::InvalidData,
        }
    }
}

impl EntryRead {
    /// Reads and verifies the entry.
    pub(crate) fn read(&self) -> Result<EntryRecord, String> {
        match self {
            Self::Bytes(bytes) => codec::decode(bytes).map_err(|error| error.to_string()),
            Self::Stored { file, slot } => {
                let mut bytes = vec![0; slot.length];
                let read = file.read_at(slot.offset, &mut bytes).map_err(|e| e.to_string())?;
                if read != slot.length || crc32c::crc32c(&bytes) != slot.crc {
                    return Err(format!(
                        "entry {} in {} does not match its checksum",
                        slot.position.index,
                        file_name(slot.segment)
                    ));
                }
                codec::decode(&bytes).map_err(|error| error.to_string())
            }
        }
    }
}
