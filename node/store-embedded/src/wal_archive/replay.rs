//! Point-in-time recovery: replays a WAL archive onto a base backup. The archived records are
//! appended to the backup's log in batches, and normal recovery applies them with their original
//! versions.

use std::path::Path;
use std::sync::Arc;

use schema_env::{Disk, DiskError, DiskFile, OpenMode};

use super::{ArchiveProgress, Frame, Link, corrupt_archive, part_name};
use crate::error::OpenError;
use crate::limits::REPLAY_BYTES_MAX;
use crate::log::Log;
use crate::manifest::{self, Catalog, Manifest};
use crate::record;
use crate::recovery::{self, LogEnd, Mode};
use crate::segment::SegmentPool;
use crate::store::{EmbeddedStore, Environment, Execution, Options, open_runs};

/// The result of a replay.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ReplaySummary {
    /// The number of records that changed the backup.
    pub records: u64,
    /// When the archiver read the last applied record from the store's log.
    pub last_unix_micros: Option<i64>,
    /// When the archiver read the first record that was not applied.
    pub next_unix_micros: Option<i64>,
    /// The archive contains everything that was durable before this time.
    pub reached_unix_micros: i64,
}

/// Applies the archived records observed up to a given time to a base backup, so nothing committed
/// later is included. Buffers at most [`REPLAY_BYTES_MAX`] bytes in memory. Returns `None` if there
/// is no archive.
///
/// # Errors
/// Returns [`OpenError::Sequel`] if the backup is newer than the target time or has a different
/// history, and other errors if a file is corrupt or a disk fails. The restored copy is then
/// unusable.
pub fn replay(
    environment: &Environment,
    options: &Options,
    sequel: &Path,
    until_unix_micros: i64,
) -> Result<Option<ReplaySummary>, OpenError> {
    let disk = &*environment.disk;
    let Some(reached) = ArchiveProgress::read(disk, sequel)? else { return Ok(None) };
    let (manifest, end) = log_end(disk, options)?;
    if manifest.store_id != reached.store_id {
        return Err(OpenError::Sequel("the WAL archive of this backup belongs to another store"));
    }
    let mut frames = Frames { disk, sequel, reached, part: None, next: (0, 0) };
    let mut replayed =
        ReplaySummary { reached_unix_micros: reached.at_unix_micros, ..ReplaySummary::default() };
    let mut last = Link { sequence: end.sequence, crc: end.crc };
    let (mut waiting, mut bytes) = (Vec::new(), 0);
    while let Some(frame) = frames.next()? {
        let is_later = frame.seen_unix_micros > until_unix_micros && !frame.payload.is_empty();
        if frame.link.sequence <= last.sequence {
            if is_later {
                return Err(OpenError::Sequel("the backup was made after that time"));
            }
            continue;
        }
        if is_later {
            replayed.next_unix_micros = Some(frame.seen_unix_micros);
            break;
        }
        let is_linked = last.crc == 0 || frame.previous_crc == last.crc;
        if frame.link.sequence != last.sequence + 1 || !is_linked {
            return Err(OpenError::Sequel(
                "the WAL archive of this backup does not continue from its base copy",
            ));
        }
        last = frame.link;
        if !frame.payload.is_empty() {
            replayed.records += 1;
            replayed.last_unix_micros = Some(frame.seen_unix_micros);
            bytes += record::stored_bytes(record::HEADER_BYTES + frame.payload.len());
            waiting.push(frame);
        }
        if bytes >= REPLAY_BYTES_MAX.min(options.overlay_bytes) {
            apply(environment, options, &std::mem::take(&mut waiting))?;
            bytes = 0;
        }
    }
    if !waiting.is_empty() {
        apply(environment, options, &waiting)?;
    }
    Ok(Some(replayed))
}

fn log_end(disk: &dyn Disk, options: &Options) -> Result<(Manifest, LogEnd), OpenError> {
    let manifest = manifest::read(disk, &options.directory)?;
    let manifest = manifest.ok_or(OpenError::Sequel("the WAL archive has no base copy"))?;
    let runs = Arc::new(open_runs(disk, &manifest, options)?);
    let end = recovery::scan(disk, &options.directory, &manifest, &runs, Mode::Strict)?.end;
    Ok((manifest, end))
}

/// Appends frames to the backup's log and checkpoints them into a run.
fn apply(environment: &Environment, options: &Options, frames: &[Frame]) -> Result<(), OpenError> {
    let disk = &environment.disk;
    let (manifest, end) = log_end(&**disk, options)?;
    let (store_id, epoch) = (manifest.store_id, manifest.epoch);
    let catalog = Arc::new(Catalog::new(Arc::clone(disk), options.directory.clone(), manifest));
    let pool =
        SegmentPool::new(Arc::clone(disk), &options.directory, catalog, options.segment_bytes);
    let mut log = Log::new(Arc::new(pool), store_id, epoch, end.sequence, end.crc);
    let mut buffer = Vec::new();
    for frame in frames {
        record::start(&mut buffer);
        buffer.extend_from_slice(&frame.payload);
        log.reserve(buffer.len())?;
        // No sync is needed here: these records mark the log as durable only up to `end.sequence`,
        // so `EmbeddedStore::open` below syncs everything after that point.
        log.append(&mut buffer, frame.version, end.sequence)?;
    }
    let environment = Environment { execution: Execution::Inline, ..environment.clone() };
    let store = EmbeddedStore::open(environment, &Options { overlay_bytes: 1, ..options.clone() })?;
    store.maintain();
    store.stopped().map_or(Ok(()), |reason| Err(OpenError::Stopped { reason }))
}

/// Reads the frames of a WAL archive in order.
struct Frames<'a> {
    disk: &'a dyn Disk,
    sequel: &'a Path,
    reached: ArchiveProgress,
    /// The open archive file and its valid length.
    part: Option<(Arc<dyn DiskFile>, u64)>,
    /// The archive file number and offset of the next frame.
    next: (u64, u64),
}

impl Frames<'_> {
    fn next(&mut self) -> Result<Option<Frame>, OpenError> {
        while self.next < (self.reached.part, self.reached.length) {
            let (number, offset) = self.next;
            let (file, end) = match self.part.take() {
                Some(open) => open,
                None => self.open(number)?,
            };
            if offset >= end {
                self.next = (number + 1, 0);
                continue;
            }
            let frame = Frame::read(&*file, offset, end)?;
            let frame = frame.ok_or_else(|| corrupt_archive(part_name(number), offset))?;
            (self.part, self.next.1) = (Some((file, end)), offset + frame.stored_bytes());
            return Ok(Some(frame));
        }
        Ok(None)
    }

    fn open(&self, number: u64) -> Result<(Arc<dyn DiskFile>, u64), OpenError> {
        let file = match self.disk.open(&self.sequel.join(part_name(number)), OpenMode::Read) {
            Err(DiskError::NotFound { .. }) => {
                return Err(corrupt_archive(part_name(number), 0).into());
            }
            opened => opened?,
        };
        let end = if number == self.reached.part { self.reached.length } else { file.length()? };
        Ok((file, end))
    }
}
