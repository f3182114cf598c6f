//! Log segments: zero-filled files that are preallocated before they are needed and reused after a
//! checkpoint. The manifest lists the live segments; their contents are handled in `log`.

use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use schema_env::{Disk, DiskError, DiskFile, OpenMode};

use crate::codec::{Reader, checksum, to_usize};
use crate::limits::{COPY_CHUNK_BYTES, READY_SEGMENTS, RECORD_ALIGNMENT_BYTES, SPARE_SEGMENTS_MAX};
use crate::manifest::Catalog;

const MAGIC: u64 = 0x3147_4553_4C55_4445;
/// Bytes before the first record.
pub(crate) const SEGMENT_HEADER_BYTES: usize = RECORD_ALIGNMENT_BYTES;
const HEADER_USED_BYTES: usize = 32;
const PREFIX: &str = "log-";
const SPARE_PREFIX: &str = "spare-";

/// Name of the file of a segment.
pub(crate) fn file_name(segment: u64) -> String {
    format!("{PREFIX}{segment:016x}")
}

fn spare_name(segment: u64) -> String {
    format!("{SPARE_PREFIX}{segment:016x}")
}

/// Parses a segment number from its file name.
pub(crate) fn parse_name(name: &str) -> Option<u64> {
    u64::from_str_radix(name.strip_prefix(PREFIX)?, 16).ok()
}

/// Returns whether the file is a segment kept for reuse, or a partly created one.
pub(crate) fn is_spare(name: &str) -> bool {
    name.starts_with(SPARE_PREFIX)
}

/// Rewrites a segment into a new file, up to the end of its records. Syncing the old file is not
/// enough: after a failed sync the OS marks the cached pages as clean, so a later sync writes
/// nothing, even from another process (Rebello et al., "Can Applications Recover from fsync
/// Failures?", USENIX ATC 2020). Rewriting in place could tear durable data.
pub(crate) fn rewrite_segment(
    disk: &dyn Disk,
    directory: &Path,
    segment: &Sealed,
    end: u64,
) -> Result<(), DiskError> {
    let path = directory.join(file_name(segment.number));
    // A spare file left by a crash is removed at the next startup.
    let temporary = directory.join(spare_name(segment.number));
    let (from, to) =
        (disk.open(&path, OpenMode::Read)?, disk.open(&temporary, OpenMode::CreateNew)?);
    to.allocate(segment.length)?;
    copy_to(from.as_ref(), to.as_ref(), end)?;
    disk.rename(&temporary, &path)
}

/// Copies a file up to offset `end` or to its end, whichever comes first, and syncs the copy.
pub(crate) fn copy_to(from: &dyn DiskFile, to: &dyn DiskFile, end: u64) -> Result<(), DiskError> {
    let mut buffer = vec![0; COPY_CHUNK_BYTES.min(to_usize(end))];
    let mut offset = 0;
    while offset < end {
        let wanted = buffer.len().min(to_usize(end - offset));
        let read = from.read_at(offset, &mut buffer[..wanted])?;
        if read == 0 {
            break;
        }
        to.write_at(offset, &buffer[..read])?;
        offset += read as u64;
    }
    to.sync_data()
}

/// A segment that is ready for records.
pub(crate) struct Segment {
    pub(crate) number: u64,
    pub(crate) length: u64,
    pub(crate) file: Arc<dyn DiskFile>,
}

fn encode_header(store_id: u64, number: u64, length: u64) -> Vec<u8> {
    let mut header = Vec::with_capacity(SEGMENT_HEADER_BYTES);
    for value in [MAGIC, store_id, number, length] {
        header.extend_from_slice(&value.to_le_bytes());
    }
    let crc = checksum(&[&header]);
    header.extend_from_slice(&crc.to_le_bytes());
    header.resize(SEGMENT_HEADER_BYTES, 0);
    header
}

/// Returns the segment length recorded in the header, or `None` if the header is corrupt.
pub(crate) fn parse_header(segment: &Bytes, store_id: u64, number: u64) -> Option<u64> {
    if segment.len() < SEGMENT_HEADER_BYTES {
        return None;
    }
    let mut reader = Reader::new(segment.clone());
    let (magic, store, found) = (reader.u64()?, reader.u64()?, reader.u64()?);
    let length = reader.u64()?;
    let crc = reader.u32()?;
    let sound = crc == checksum(&[&segment[..HEADER_USED_BYTES]]);
    (sound && magic == MAGIC && store == store_id && found == number).then_some(length)
}

/// A segment that accepts no more records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Sealed {
    pub(crate) number: u64,
    pub(crate) length: u64,
    /// The number of its last record; zero if it has none.
    pub(crate) last_sequence: u64,
}

#[derive(Default)]
struct PoolState {
    ready: VecDeque<Segment>,
    /// Segments that may still be needed, by number.
    sealed: VecDeque<Sealed>,
    /// Segment that is being written.
    current: u64,
    /// The numbers in the file names of spare segments.
    spares: Vec<u64>,
    /// Whether the last attempt to create a segment ran out of disk space.
    is_short: bool,
}

impl PoolState {
    /// Takes the next preallocated segment if it is long enough.
    fn take_ready(&mut self, needed: u64, full: Option<Sealed>) -> Option<Segment> {
        self.ready.front().filter(|ready| ready.length >= needed)?;
        let segment = self.ready.pop_front()?;
        self.sealed.extend(full);
        self.current = segment.number;
        Some(segment)
    }
}

/// Preallocates and recycles log segments.
pub(crate) struct SegmentPool {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    catalog: Arc<Catalog>,
    segment_bytes: u64,
    state: Mutex<PoolState>,
    /// Held during the slow creation of a segment, so that the `state` lock can stay free in the
    /// meantime.
    making: Mutex<()>,
}

impl SegmentPool {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        directory: &Path,
        catalog: Arc<Catalog>,
        segment_bytes: u64,
    ) -> Self {
        let directory = directory.to_path_buf();
        let state = Mutex::new(PoolState::default());
        Self { disk, directory, catalog, segment_bytes, state, making: Mutex::new(()) }
    }

    fn state(&self) -> MutexGuard<'_, PoolState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adopts the segments that recovery found, both used and unused.
    pub(crate) fn adopt(&self, sealed: Vec<Sealed>, ready: Vec<Segment>) {
        let mut state = self.state();
        state.sealed.extend(sealed);
        state.ready.extend(ready);
    }

    /// Returns a segment with space for a record of this length, usually a preallocated one, and
    /// seals the `full` segment in the same step. After `NoSpace` nothing has changed.
    pub(crate) fn take(
        &self,
        record_bytes: u64,
        full: Option<Sealed>,
    ) -> Result<Segment, DiskError> {
        let needed = record_bytes + SEGMENT_HEADER_BYTES as u64;
        if let Some(segment) = self.state().take_ready(needed, full) {
            return Ok(segment);
        }
        let _making = self.lock_creation();
        if let Some(segment) = self.state().take_ready(needed, full) {
            return Ok(segment);
        }
        let segment = self.create_segment(needed)?;
        let mut state = self.state();
        state.sealed.extend(full);
        let skipped: Vec<Segment> = state.ready.drain(..).collect();
        for Segment { number, length, .. } in skipped {
            state.sealed.push_back(Sealed { number, length, last_sequence: 0 });
        }
        state.current = segment.number;
        Ok(segment)
    }

    /// Preallocates segments until there are enough, so that the writer need not wait for one.
    pub(crate) fn make_ready(&self) -> Result<(), DiskError> {
        let _making = self.lock_creation();
        while self.state().ready.len() < READY_SEGMENTS {
            let segment = self.create_segment(0)?;
            self.state().ready.push_back(segment);
        }
        Ok(())
    }

    /// Returns whether another segment is ready or can be created. If not, the rest of the current
    /// preallocated segment is reserved for the audit records of read accesses (AUD-1).
    pub(crate) fn has_disk_space(&self) -> Result<bool, DiskError> {
        if !self.state().is_short {
            return Ok(true);
        }
        let _making = self.lock_creation();
        match self.create_segment(0) {
            Ok(segment) => {
                self.state().ready.push_back(segment);
                Ok(true)
            }
            Err(DiskError::NoSpace { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn lock_creation(&self) -> MutexGuard<'_, ()> {
        self.making.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Creates a segment. Only one may be created at a time.
    fn create_segment(&self, needed: u64) -> Result<Segment, DiskError> {
        let made = self.try_create_segment(needed);
        self.state().is_short = matches!(made, Err(DiskError::NoSpace { .. }));
        made
    }

    fn try_create_segment(&self, needed: u64) -> Result<Segment, DiskError> {
        let manifest = self.catalog.get();
        let number = manifest.highest_segment + 1;
        let length = needed.max(self.segment_bytes);
        let length = length.next_multiple_of(RECORD_ALIGNMENT_BYTES as u64);
        let spare = if needed <= self.segment_bytes { self.state().spares.pop() } else { None };
        let temporary = self.directory.join(spare_name(spare.unwrap_or(number)));
        let path = self.directory.join(file_name(number));
        match self.fill(&temporary, manifest.store_id, number, length) {
            Ok(file) => {
                self.disk.rename(&temporary, &path)?;
                self.disk.sync_dir(&self.directory)?;
                self.catalog.update(|manifest| manifest.highest_segment = number)?;
                Ok(Segment { number, length, file })
            }
            Err(error @ DiskError::NoSpace { .. }) => {
                let _removed = self.disk.remove(&temporary);
                Err(error)
            }
            Err(error) => Err(error),
        }
    }

    fn fill(
        &self,
        path: &Path,
        store_id: u64,
        number: u64,
        length: u64,
    ) -> Result<Arc<dyn DiskFile>, DiskError> {
        let file = self.disk.open(path, OpenMode::CreateOrOpen)?;
        if file.length()? > length {
            file.truncate(length)?;
        }
        file.allocate(length)?;
        file.write_at(0, &encode_header(store_id, number, length))?;
        file.sync_data()?;
        Ok(file)
    }

    /// Returns the lowest segment still needed once all records up to `sequence` are in the runs.
    pub(crate) fn lowest_needed(&self, sequence: u64) -> u64 {
        let state = self.state();
        let needed = state.sealed.iter().find(|sealed| sealed.last_sequence > sequence);
        needed.map_or(state.current, |sealed| sealed.number)
    }

    /// Recycles or removes the segments below `lowest`, which the manifest no longer lists.
    pub(crate) fn release(&self, lowest: u64) -> Result<(), DiskError> {
        let mut state = self.state();
        while let Some(Sealed { number, length, .. }) = state.sealed.front().copied() {
            if number >= lowest {
                break;
            }
            state.sealed.pop_front();
            let path = self.directory.join(file_name(number));
            if length == self.segment_bytes && state.spares.len() < SPARE_SEGMENTS_MAX {
                self.disk.rename(&path, &self.directory.join(spare_name(number)))?;
                state.spares.push(number);
            } else {
                self.disk.remove(&path)?;
            }
        }
        Ok(())
    }

    /// Returns the number of sealed segments that have not been released.
    pub(crate) fn sealed_count(&self) -> u64 {
        self.state().sealed.len() as u64
    }
}
