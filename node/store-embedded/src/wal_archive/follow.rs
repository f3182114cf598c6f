//! Writes a WAL archive by tailing the log of a store that another process has open. The checksum
//! chain proves that no record is skipped. If a checkpoint removes records before they are read,
//! archiving fails instead of leaving a gap.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use schema_env::{Clock, DirectoryLock, Disk, DiskError, DiskFile, OpenMode};

use super::{ArchiveProgress, Frame, Link, part_name, read_at};
use crate::error::OpenError;
use crate::limits::{COPY_CHUNK_BYTES, WAL_ARCHIVE_PART_BYTES};
use crate::manifest::{self, MANIFEST, Manifest};
use crate::record::{self, HEADER_BYTES, Record};
use crate::segment::{self, SEGMENT_HEADER_BYTES};

const GAP: OpenError = OpenError::Sequel(
    "the store has dropped or changed records that this backup did not receive; the backup can be \
     restored up to that point, and later data needs a new backup",
);

/// Keeps a WAL archive up to date with its store.
pub struct Follower {
    disk: Arc<dyn Disk>,
    store: PathBuf,
    folder: PathBuf,
    reached: ArchiveProgress,
    /// The open segments, starting with the one being read. They remain readable after they are
    /// unlinked.
    segments: BTreeMap<u64, Arc<dyn DiskFile>>,
    /// Segment and offset of the next record.
    next: (u64, u64),
    _lock: Box<dyn DirectoryLock>,
}

impl Follower {
    /// Resumes the archive in a folder, or starts one at the oldest record that the store still
    /// has. The archive can be replayed onto any base backup taken after the first call of
    /// `archive_new_records`.
    ///
    /// # Errors
    /// Returns [`OpenError`] if there is no store, the archive belongs to another store, or another
    /// process is writing it.
    pub fn open(disk: Arc<dyn Disk>, store: &Path, folder: &Path) -> Result<Self, OpenError> {
        let store_id = read_manifest(&*disk, store)?.store_id;
        disk.create_dir(folder)?;
        let lock = disk.lock_dir(folder)?;
        let reached = ArchiveProgress::read(&*disk, folder)?;
        let reached = reached.unwrap_or(ArchiveProgress { store_id, ..ArchiveProgress::default() });
        if reached.store_id != store_id {
            return Err(OpenError::Sequel("this backup belongs to another store"));
        }
        let (store, folder) = (store.to_path_buf(), folder.to_path_buf());
        let (segments, next) = (BTreeMap::new(), (0, 0));
        Ok(Self { disk, store, folder, reached, segments, next, _lock: lock })
    }

    /// Durably archives the records logged since the last poll, and returns their number.
    ///
    /// # Errors
    /// Returns [`OpenError::Sequel`] if records are missing, and other errors if a disk fails. The
    /// archive is unchanged; reopen it to continue.
    pub fn archive_new_records(&mut self, clock: &dyn Clock) -> Result<u64, OpenError> {
        let began = clock.wall_unix_micros();
        let manifest = self.open_segments()?;
        let (mut reached, mut frames, mut count) = (self.reached, Vec::new(), 0);
        if reached.length >= WAL_ARCHIVE_PART_BYTES {
            self.part(reached.part)?.truncate(reached.length)?;
            (reached.part, reached.length) = (reached.part + 1, 0);
        }
        let part = self.part(reached.part)?;
        while let Some(record) = self.next_record(reached.last)? {
            let Record { header, crc, payload, .. } = record;
            let link = Link { sequence: header.sequence, crc };
            let (previous_crc, version) = (header.previous_crc, header.version);
            let seen_unix_micros = clock.wall_unix_micros();
            Frame { link, previous_crc, version, seen_unix_micros, payload }.push(&mut frames);
            (reached.last, count) = (link, count + 1);
            if frames.len() >= COPY_CHUNK_BYTES {
                append(&*part, &mut reached, &mut frames)?;
            }
            if reached.length >= 2 * WAL_ARCHIVE_PART_BYTES {
                break;
            }
        }
        if reached.last.sequence == 0 {
            // No record has been archived yet. All data is in the runs, and therefore in the base
            // backup, so the archive starts after it.
            reached.last.sequence = manifest.base_sequence;
        }
        if reached.length < 2 * WAL_ARCHIVE_PART_BYTES {
            if reached.last.sequence < manifest.base_sequence {
                return Err(GAP);
            }
            reached.at_unix_micros = began;
        }
        if count > 0 {
            // Sync the store's log first: the archive must not contain records that a power failure
            // could remove from the store.
            self.segments.values().try_for_each(|segment| segment.sync_data())?;
            append(&*part, &mut reached, &mut frames)?;
            part.sync_data()?;
        }
        reached.write(&*self.disk, &self.folder)?;
        self.reached = reached;
        self.segments = self.segments.split_off(&self.next.0);
        Ok(count)
    }

    fn part(&self, part: u64) -> Result<Arc<dyn DiskFile>, DiskError> {
        self.disk.open(&self.folder.join(part_name(part)), OpenMode::CreateOrOpen)
    }

    /// Reopens the segments on every poll, because recovery rewrites the end of the log into a new
    /// file.
    fn open_segments(&mut self) -> Result<Manifest, OpenError> {
        let manifest = read_manifest(&*self.disk, &self.store)?;
        for number in manifest.lowest_segment.max(self.next.0)..=manifest.highest_segment {
            match self.disk.open(&self.store.join(segment::file_name(number)), OpenMode::Read) {
                Ok(file) => drop(self.segments.insert(number, file)),
                Err(DiskError::NotFound { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(manifest)
    }

    /// Returns the record after `last`, if it has been written.
    fn next_record(&mut self, last: Link) -> Result<Option<Record>, OpenError> {
        loop {
            let Some(record) = self.at_next()? else { return Ok(None) };
            let header = &record.header;
            self.next.1 += record.stored_bytes as u64;
            if header.sequence <= last.sequence {
                continue;
            }
            // `last.crc` is 0 if the last record exists only in the runs. Its checksum is then
            // unknown and is not compared.
            let is_linked = last.crc == 0 || header.previous_crc == last.crc;
            let follows = header.sequence == last.sequence + 1 && is_linked;
            return if follows || last.sequence == 0 { Ok(Some(record)) } else { Err(GAP) };
        }
    }

    /// Returns the record at the current position, or else the first record of a later segment.
    fn at_next(&mut self) -> Result<Option<Record>, DiskError> {
        if let Some(record) = self.record(self.next)? {
            return Ok(Some(record));
        }
        let later: Vec<u64> = self.segments.range(self.next.0 + 1..).map(|(at, _)| *at).collect();
        for number in later {
            let begin = (number, SEGMENT_HEADER_BYTES as u64);
            let Some(first) = self.record(begin)? else { continue };
            // Check the current segment again. Only now that a later segment has a record is it
            // certain that the current one receives no more.
            if let Some(record) = self.record(self.next)? {
                return Ok(Some(record));
            }
            self.next = begin;
            return Ok(Some(first));
        }
        Ok(None)
    }

    fn record(&self, (number, offset): (u64, u64)) -> Result<Option<Record>, DiskError> {
        let Some(file) = self.segments.get(&number) else { return Ok(None) };
        let Some(length) = record::claimed_bytes(&read_at(&**file, offset, HEADER_BYTES)?) else {
            return Ok(None);
        };
        if offset + length as u64 > file.length()? {
            return Ok(None);
        }
        let bytes = read_at(&**file, offset, length)?;
        Ok(record::parse(&bytes, 0, (self.reached.store_id, number)))
    }
}

fn append(
    part: &dyn DiskFile,
    reached: &mut ArchiveProgress,
    frames: &mut Vec<u8>,
) -> Result<(), DiskError> {
    part.write_at(reached.length, frames)?;
    reached.length += frames.len() as u64;
    frames.clear();
    Ok(())
}

fn read_manifest(disk: &dyn Disk, store: &Path) -> Result<Manifest, OpenError> {
    let missing = || OpenError::Disk(DiskError::NotFound { path: store.join(MANIFEST) });
    manifest::read(disk, store)?.ok_or_else(missing)
}
