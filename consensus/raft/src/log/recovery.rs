//! Log recovery at startup. If a later block or the `ProgressNote` shows that an invalid block was
//! acknowledged, the log is corrupt and the node does not start, because it would lose acknowledged
//! entries. Otherwise the invalid block is treated as a torn write and truncated.

use std::path::Path;
use std::sync::Arc;

use schema_env::{Disk, DiskError, OpenMode, sometimes};

use super::block::{self, Block, HEADER_BYTES};
use super::index::Index;
use super::writer::{LogEnd, file_name, parse_segment_number};
use crate::error::StartError;
use crate::files::ProgressNote;
use crate::limits::BLOCK_ALIGNMENT_BYTES;

/// The result of recovery.
pub(crate) struct Recovered {
    pub(crate) index: Index,
    pub(crate) end: LogEnd,
    pub(crate) lowest_segment: u64,
}

struct Reader<'a> {
    disk: &'a dyn Disk,
    directory: &'a Path,
    log_id: u64,
    index: Index,
    /// The position after the last block that was replayed.
    end: LogEnd,
    followed_any: bool,
}

/// Replays the segments to the end of the log and truncates a torn tail.
pub(crate) fn recover(
    disk: &Arc<dyn Disk>,
    directory: &Path,
    log_id: u64,
    note: ProgressNote,
) -> Result<Recovered, StartError> {
    let numbers = segments(disk.as_ref(), directory)?;
    let end = LogEnd { segment: numbers[0], offset: 0, next_sequence: 0, previous_crc: 0 };
    let mut reader = Reader {
        disk: disk.as_ref(),
        directory,
        log_id,
        index: Index::default(),
        end,
        followed_any: false,
    };
    for (place, &number) in numbers.iter().enumerate() {
        let bytes = reader.load(number)?;
        if !reader.replay_segment(number, &bytes)? {
            reader.check_torn(&numbers[place..], note)?;
            reader.truncate_torn_tail(&numbers[place..], bytes.len() as u64)?;
            break;
        }
    }
    reader.finish(numbers[0], note)
}

/// Returns the segment numbers, which must be consecutive.
fn segments(disk: &dyn Disk, directory: &Path) -> Result<Vec<u64>, StartError> {
    let names = disk.list(directory)?;
    let mut numbers: Vec<u64> =
        names.iter().filter_map(|name| parse_segment_number(name)).collect();
    numbers.sort_unstable();
    if numbers.is_empty() {
        return Err(corrupt_segment_error(0, 0, "the log is missing"));
    }
    for pair in numbers.windows(2) {
        if pair[1] != pair[0] + 1 {
            return Err(corrupt_segment_error(pair[0] + 1, 0, "a segment of the log is missing"));
        }
    }
    Ok(numbers)
}

fn corrupt_segment_error(segment: u64, offset: u64, what: &'static str) -> StartError {
    StartError::Damaged { file: file_name(segment), offset, what }
}

impl Reader<'_> {
    fn load(&self, number: u64) -> Result<Vec<u8>, StartError> {
        let path = self.directory.join(file_name(number));
        Ok(crate::files::read_file(self.disk, &path)?.unwrap_or_default())
    }

    /// Replays the blocks of a segment. Returns false at the first block that is invalid or does
    /// not continue the log.
    fn replay_segment(&mut self, number: u64, bytes: &[u8]) -> Result<bool, StartError> {
        let mut at = 0;
        loop {
            let whole_end = at > 0 && at == bytes.len();
            if whole_end {
                return Ok(true);
            }
            let Some(block) =
                block::parse(bytes, at).filter(|block| self.continues_log(number, block))
            else {
                return Ok(false);
            };
            let payload_at = (at + HEADER_BYTES) as u64;
            self.index
                .apply_block(&block.body, number, payload_at)
                .map_err(|impossible| corrupt_segment_error(number, at as u64, impossible.0))?;
            at += block.stored_bytes;
            self.followed_any = true;
            self.end = LogEnd {
                segment: number,
                offset: at as u64,
                next_sequence: block.header.sequence + 1,
                previous_crc: block.crc,
            };
        }
    }

    fn continues_log(&self, number: u64, block: &Block) -> bool {
        let header = &block.header;
        let ours = header.log_id == self.log_id && header.segment == number;
        let next = header.sequence == self.end.next_sequence
            && header.previous_crc == self.end.previous_crc;
        ours && (next || !self.followed_any)
    }

    /// Fails if there is evidence that the invalid block was acknowledged.
    fn check_torn(&self, numbers: &[u64], note: ProgressNote) -> Result<(), StartError> {
        let lost = "an acknowledged part of the log is corrupt or missing";
        let broken_at = if numbers[0] == self.end.segment { self.end.offset } else { 0 };
        if !self.followed_any || note.sequence >= self.end.next_sequence {
            return Err(corrupt_segment_error(numbers[0], broken_at, lost));
        }
        for &number in numbers {
            let bytes = self.load(number)?;
            let mut at = 0;
            while at < bytes.len() {
                let later = block::parse(&bytes, at).is_some_and(|block| {
                    block.header.log_id == self.log_id
                        && block.header.sequence > self.end.next_sequence
                });
                if later {
                    return Err(corrupt_segment_error(numbers[0], broken_at, lost));
                }
                at += BLOCK_ALIGNMENT_BYTES;
            }
        }
        Ok(())
    }

    /// Removes the torn block and any segments started after it.
    fn truncate_torn_tail(&self, numbers: &[u64], length: u64) -> Result<(), DiskError> {
        sometimes!(length > self.end.offset, "raft.log.torn_tail");
        for &number in numbers.iter().rev() {
            let path = self.directory.join(file_name(number));
            if number == self.end.segment {
                let file = self.disk.open(&path, OpenMode::ReadWrite)?;
                file.truncate(self.end.offset)?;
            } else {
                self.disk.remove(&path)?;
            }
        }
        self.disk.sync_dir(self.directory)
    }

    fn finish(self, lowest_segment: u64, note: ProgressNote) -> Result<Recovered, StartError> {
        let end = &self.end;
        if note.sequence >= end.next_sequence {
            let what = "the end of the log is missing";
            return Err(corrupt_segment_error(end.segment, end.offset, what));
        }
        if !self.index.is_contiguous() {
            return Err(corrupt_segment_error(
                lowest_segment,
                0,
                "entries at the beginning of the log are missing",
            ));
        }
        // After a process kill, the last block and its segment's directory entry may exist only in
        // the page cache. From now on they are treated as durable, so rewrite the segment as a new
        // file. Syncing the existing file is not enough: after a failed sync the cached pages may
        // be marked clean, and another sync would do nothing (Rebello et al., USENIX ATC 2020).
        let (name, bytes) = (file_name(end.segment), self.load(end.segment)?);
        crate::files::replace_file(self.disk, self.directory, &name, &bytes)?;
        Ok(Recovered { index: self.index, end: self.end, lowest_segment })
    }
}
