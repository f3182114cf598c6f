//! Writes log blocks with one write and one sync each, starting a block only after the previous one
//! is durable. A new segment is started when the current one is full. After any failure, all
//! further writes fail.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use schema_env::{Disk, DiskError, DiskFile, OpenMode};

use super::block::{BlockHeader, HEADER_BYTES, PendingBlock};
use crate::records::LogPosition;

const PREFIX: &str = "log-";

/// Returns the file name of a segment.
pub(crate) fn file_name(segment: u64) -> String {
    format!("{PREFIX}{segment:016x}")
}

/// Parses the segment number from a file name.
pub(crate) fn parse_segment_number(name: &str) -> Option<u64> {
    u64::from_str_radix(name.strip_prefix(PREFIX)?, 16).ok()
}

/// The location of a written block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WrittenBlock {
    pub(crate) segment: u64,
    /// Offset of the payload in the file.
    pub(crate) payload_at: u64,
    pub(crate) sequence: u64,
}

pub(crate) struct BlockWriter {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    segment_bytes: u64,
    log_id: u64,
    pub(crate) segment: u64,
    file: Arc<dyn DiskFile>,
    offset: u64,
    next_sequence: u64,
    previous_crc: u32,
    failed: Option<DiskError>,
}

/// The position at which the next block will be written.
pub(crate) struct LogEnd {
    pub(crate) segment: u64,
    pub(crate) offset: u64,
    pub(crate) next_sequence: u64,
    pub(crate) previous_crc: u32,
}

impl BlockWriter {
    /// Creates the first segment of a new log.
    pub(crate) fn create(
        disk: Arc<dyn Disk>,
        directory: &Path,
        log_id: u64,
    ) -> Result<(), DiskError> {
        let path = directory.join(file_name(0));
        let file = disk.open(&path, OpenMode::CreateOrOpen)?;
        file.truncate(0)?;
        let end = LogEnd { segment: 0, offset: 0, next_sequence: 0, previous_crc: 0 };
        let mut writer = Self::with_file(disk, directory, log_id, end, file);
        let draft = start_draft(&path, None, 0)?;
        writer.put(&draft).map(|_written| ())
    }

    /// Opens the last segment for writing at its end.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        directory: &Path,
        log_id: u64,
        end: LogEnd,
    ) -> Result<Self, DiskError> {
        let file = disk.open(&directory.join(file_name(end.segment)), OpenMode::ReadWrite)?;
        Ok(Self::with_file(disk, directory, log_id, end, file))
    }

    fn with_file(
        disk: Arc<dyn Disk>,
        directory: &Path,
        log_id: u64,
        end: LogEnd,
        file: Arc<dyn DiskFile>,
    ) -> Self {
        Self {
            disk,
            directory: directory.to_path_buf(),
            segment_bytes: u64::MAX,
            log_id,
            segment: end.segment,
            file,
            offset: end.offset,
            next_sequence: end.next_sequence,
            previous_crc: end.previous_crc,
            failed: None,
        }
    }

    pub(crate) fn with_segment_bytes(mut self, segment_bytes: u64) -> Self {
        self.segment_bytes = segment_bytes;
        self
    }

    /// Returns the file of the current segment.
    pub(crate) fn file(&self) -> Arc<dyn DiskFile> {
        Arc::clone(&self.file)
    }

    /// Returns the sequence number of the last durable block.
    pub(crate) fn last_sequence(&self) -> u64 {
        self.next_sequence.saturating_sub(1)
    }

    /// Writes and syncs a block. `purged` and `next` describe the log before this block, in case a
    /// new segment must be started.
    pub(crate) fn append(
        &mut self,
        draft: &PendingBlock,
        purged: Option<LogPosition>,
        next: u64,
    ) -> Result<WrittenBlock, DiskError> {
        if let Some(error) = &self.failed {
            return Err(error.clone());
        }
        let written = self.roll_when_full(purged, next).and_then(|()| self.put(draft));
        if let Err(error) = &written {
            // The state on disk is now unknown, and a successful retry could hide the lost write.
            self.failed = Some(error.clone());
        }
        written
    }

    fn put(&mut self, draft: &PendingBlock) -> Result<WrittenBlock, DiskError> {
        let header = BlockHeader {
            log_id: self.log_id,
            segment: self.segment,
            sequence: self.next_sequence,
            previous_crc: self.previous_crc,
        };
        let (bytes, crc) = draft.encode_block(&header);
        self.file.write_at(self.offset, &bytes)?;
        self.file.sync_data()?;
        let payload_at = self.offset + HEADER_BYTES as u64;
        self.offset += bytes.len() as u64;
        self.previous_crc = crc;
        self.next_sequence += 1;
        Ok(WrittenBlock { segment: self.segment, payload_at, sequence: header.sequence })
    }

    fn roll_when_full(&mut self, purged: Option<LogPosition>, next: u64) -> Result<(), DiskError> {
        if self.offset < self.segment_bytes {
            return Ok(());
        }
        let path = self.directory.join(file_name(self.segment + 1));
        self.file = self.disk.open(&path, OpenMode::CreateNew)?;
        self.segment += 1;
        self.offset = 0;
        let draft = start_draft(&path, purged, next)?;
        self.put(&draft)?;
        self.disk.sync_dir(&self.directory)
    }

    /// Deletes the segments in `lowest..segment`.
    pub(crate) fn remove_below(&self, segment: u64, lowest: u64) -> Result<(), DiskError> {
        for number in lowest..segment {
            self.disk.remove(&self.directory.join(file_name(number)))?;
        }
        if lowest < segment { self.disk.sync_dir(&self.directory) } else { Ok(()) }
    }
}

fn start_draft(
    path: &Path,
    purged: Option<LogPosition>,
    next: u64,
) -> Result<PendingBlock, DiskError> {
    PendingBlock::start(purged, next).map_err(|_codec| DiskError::Io {
        operation: schema_env::DiskOperation::Write,
        path: path.to_path_buf(),
        kind: std::io::ErrorKind::InvalidData,
    })
}
