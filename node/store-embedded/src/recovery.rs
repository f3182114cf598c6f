//! Crash recovery: reads the log segments listed in the manifest and follows the chain of records
//! to its end. Each record contains its predecessor's checksum. A break in this chain is a harmless
//! interrupted write only if no later record shows that the missing records were durable. Otherwise
//! acknowledged data is corrupt and the store fails to open (ACK-1).

use std::path::Path;
use std::sync::Arc;

use actors_store::{ReadError, Version};
use bytes::Bytes;
use schema_env::squeezed;
use schema_env::{Disk, DiskError, OpenMode};

use crate::batch::Batch;
use crate::codec::to_usize;
use crate::error::{OpenError, Problem};
use crate::index::RunSet;
use crate::limits::{RECORD_ALIGNMENT_BYTES, RECOVERED_EXTRA_BYTES_MAX, RECOVERED_ROWS_MAX};
use crate::manifest::Manifest;
use crate::part::Part;
use crate::record::{self, Record};
use crate::segment::{self, SEGMENT_HEADER_BYTES, Sealed, Segment};
use crate::view::Layers;

/// How to handle corruption of acknowledged data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Fail with an error.
    Strict,
    /// Record the problem and continue after it.
    Salvage,
}

/// Last record of the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct LogEnd {
    pub(crate) sequence: u64,
    pub(crate) version: Version,
    pub(crate) crc: u32,
}

/// The result of recovery.
#[derive(Default)]
pub(crate) struct Scanned {
    pub(crate) end: LogEnd,
    /// The segment and offset after the last record of the chain.
    end_at: (u64, u64),
    /// The highest durable sequence reported by any record found.
    durable_sequence: u64,
    pub(crate) records: u64,
    pub(crate) sealed: Vec<Sealed>,
    /// The preallocated segments at the end of the log that contain no record.
    pub(crate) unused: Vec<Sealed>,
    pub(crate) problems: Vec<Problem>,
    /// The runs, with the newer log contents layered above them.
    pub(crate) layers: Layers,
}

/// Reads the log and rebuilds the overlay (memtable) from the changes that the runs (SSTables) do
/// not yet contain.
pub(crate) fn scan(
    disk: &dyn Disk,
    directory: &Path,
    manifest: &Manifest,
    runs: &Arc<RunSet>,
    mode: Mode,
) -> Result<Scanned, OpenError> {
    let mut chain = RecordChain {
        manifest,
        layers: Layers { runs: Arc::clone(runs), ..Layers::default() },
        batch: Batch::default(),
        mode,
        end: LogEnd::default(),
        end_at: (manifest.lowest_segment, SEGMENT_HEADER_BYTES as u64),
        durable_sequence: manifest.base_sequence,
        scanned: Scanned::default(),
    };
    for number in manifest.lowest_segment..=manifest.highest_segment {
        match load(disk, directory, manifest, number) {
            Ok(Ok(bytes)) => chain.follow(number, &bytes)?,
            // An I/O error does not prove that acknowledged data is lost; the next startup may
            // succeed.
            Err(error) if mode == Mode::Strict => return Err(error.into()),
            unusable => {
                let what = match unusable {
                    Ok(Err(what)) => what,
                    Ok(Ok(_)) | Err(_) => "the log segment cannot be read",
                };
                let file = segment::file_name(number);
                let problem = Problem { file, offset: 0, version: chain.end.version, what };
                chain.report_problem(problem)?;
            }
        }
    }
    chain.finish()
}

/// Makes the last records of the log durable: those whose durability no later record confirms. They
/// may exist only in the OS page cache, and the store is about to rely on them. This affects the
/// last one or two segments of the log.
pub(crate) fn make_durable(
    disk: &dyn Disk,
    directory: &Path,
    scanned: &Scanned,
) -> Result<(), DiskError> {
    let in_doubt = |sealed: &&Sealed| sealed.last_sequence > scanned.durable_sequence;
    for sealed in scanned.sealed.iter().filter(in_doubt) {
        let (last, end) = scanned.end_at;
        let end = if sealed.number == last { end } else { sealed.length };
        segment::rewrite_segment(disk, directory, sealed, end)?;
    }
    disk.sync_dir(directory)
}

/// Opens the unused segments again for writing.
pub(crate) fn reopen(
    disk: &dyn Disk,
    directory: &Path,
    unused: &[Sealed],
) -> Result<Vec<Segment>, DiskError> {
    let open = |sealed: &Sealed| {
        let path = directory.join(segment::file_name(sealed.number));
        let file = disk.open(&path, OpenMode::ReadWrite)?;
        Ok(Segment { number: sealed.number, length: sealed.length, file })
    };
    unused.iter().map(open).collect()
}

fn load(
    disk: &dyn Disk,
    directory: &Path,
    manifest: &Manifest,
    number: u64,
) -> Result<Result<Bytes, &'static str>, DiskError> {
    let path = directory.join(segment::file_name(number));
    let read = || -> Result<Bytes, DiskError> {
        let file = disk.open(&path, OpenMode::Read)?;
        let mut buffer = vec![0; to_usize(file.length()?)];
        let read = file.read_at(0, &mut buffer)?;
        buffer.truncate(read);
        Ok(Bytes::from(buffer))
    };
    let bytes = match read() {
        Ok(bytes) => bytes,
        Err(DiskError::NotFound { .. }) => return Ok(Err("the log segment is missing")),
        Err(error) => return Err(error),
    };
    Ok(match segment::parse_header(&bytes, manifest.store_id, number) {
        None => Err("the log segment header is corrupt"),
        Some(length) if (bytes.len() as u64) < length => {
            Err("the log segment is shorter than its header specifies")
        }
        Some(_) => Ok(bytes),
    })
}

struct RecordChain<'a> {
    manifest: &'a Manifest,
    layers: Layers,
    /// Replayed rows that have not been added to the overlay yet.
    batch: Batch,
    mode: Mode,
    end: LogEnd,
    /// The segment and offset after the last record of the chain.
    end_at: (u64, u64),
    /// The highest durable sequence reported by any record found.
    durable_sequence: u64,
    scanned: Scanned,
}

impl RecordChain<'_> {
    /// Follows the chain through one segment. After a break, the rest of the segment is searched
    /// for records that show what was durable.
    fn follow(&mut self, number: u64, segment: &Bytes) -> Result<(), OpenError> {
        let owner = (self.manifest.store_id, number);
        let length = segment.len() as u64;
        let mut found = Sealed { number, length, last_sequence: 0 };
        let mut any = false;
        let mut at = SEGMENT_HEADER_BYTES;
        while at < segment.len() {
            let Some(record) = record::parse(segment, at, owner) else {
                at += RECORD_ALIGNMENT_BYTES;
                continue;
            };
            any = true;
            self.durable_sequence = self.durable_sequence.max(record.header.durable_sequence);
            if self.continues(&record) || self.skips(&record)? {
                self.accept(&record, (number, at as u64))?;
                found.last_sequence = record.header.sequence;
                self.end_at = (number, (at + record.stored_bytes) as u64);
            }
            at += record.stored_bytes;
        }
        if any {
            self.scanned.sealed.append(&mut self.scanned.unused);
            self.scanned.sealed.push(found);
        } else {
            self.scanned.unused.push(found);
        }
        Ok(())
    }

    /// Returns whether the record is next in the chain, or may restart the chain because all
    /// earlier records are already in the runs.
    fn continues(&self, record: &Record) -> bool {
        let header = &record.header;
        let next = header.sequence == self.end.sequence + 1
            && header.previous_crc == self.end.crc
            && header.version >= self.end.version;
        let in_runs = header.sequence <= self.manifest.base_sequence + 1
            && header.sequence > self.end.sequence;
        next || in_runs
    }

    /// Returns whether salvage mode should continue with this record although earlier records are
    /// missing.
    fn skips(&mut self, record: &Record) -> Result<bool, OpenError> {
        if self.mode == Mode::Strict || record.header.sequence <= self.end.sequence {
            return Ok(false);
        }
        let problem = self.break_problem();
        self.report_problem(problem)?;
        Ok(true)
    }

    fn accept(&mut self, record: &Record, at: (u64, u64)) -> Result<(), OpenError> {
        let header = &record.header;
        let version = header.version;
        self.end = LogEnd { sequence: header.sequence, version, crc: record.crc };
        if header.sequence <= self.manifest.base_sequence {
            return Ok(());
        }
        self.scanned.records += 1;
        let problem = |what| Problem {
            file: segment::file_name(at.0),
            offset: at.1,
            version: version.saturating_sub(1),
            what,
        };
        let Some(changes) = record.changes() else {
            return self.report_problem(problem("a record is malformed"));
        };
        let place = self.batch.import_payload(&record.payload);
        for change in &changes {
            match self.batch.apply(version, place, change, &self.layers) {
                Ok(()) => {}
                Err(ReadError::Corrupt { .. }) => {
                    self.report_problem(problem(
                        "a record changes a key whose stored value is corrupt",
                    ))?;
                }
                Err(error) if self.mode == Mode::Strict => {
                    return Err(OpenError::Stopped { reason: error.to_string() });
                }
                Err(ReadError::TooOld | ReadError::Stopped { .. } | ReadError::Failed { .. }) => {
                    self.report_problem(problem("a record changes a key that cannot be read"))?;
                }
            }
        }
        let many = self.batch.len() >= squeezed("recovered-rows", RECOVERED_ROWS_MAX, 4)
            || self.batch.extra_bytes() >= RECOVERED_EXTRA_BYTES_MAX;
        if many {
            self.seal();
        }
        Ok(())
    }

    /// Sorts the rows collected so far into a new `Part` of the overlay. Overwritten versions are
    /// dropped because no reader can see them.
    fn seal(&mut self) {
        let (part, _) = std::mem::take(&mut self.batch).finish(0);
        let (version, sequence) = (self.end.version, self.end.sequence);
        let layers = &mut self.layers;
        layers.active = Arc::new(layers.active.with(&Arc::new(part), version, sequence));
        while let Some(group) = layers.active.to_merge() {
            let merged = Arc::new(Part::merged(group, Version::MAX));
            let Some(changed) = layers.active.replaced(group, merged) else { break };
            layers.active = Arc::new(changed);
        }
    }

    fn break_problem(&self) -> Problem {
        Problem {
            file: segment::file_name(self.end_at.0),
            offset: self.end_at.1,
            version: self.end.version.max(self.manifest.base_version),
            what: "an acknowledged record is corrupt or missing",
        }
    }

    fn report_problem(&mut self, problem: Problem) -> Result<(), OpenError> {
        match self.mode {
            Mode::Strict => Err(problem.into()),
            Mode::Salvage => {
                self.scanned.problems.push(problem);
                Ok(())
            }
        }
    }

    fn finish(mut self) -> Result<Scanned, OpenError> {
        if self.end.sequence > self.manifest.base_sequence {
            self.seal();
        }
        if self.end.sequence < self.manifest.base_sequence {
            let (sequence, version) = (self.manifest.base_sequence, self.manifest.base_version);
            self.end = LogEnd { sequence, version, crc: 0 };
        }
        let lost = self.durable_sequence > self.end.sequence;
        if lost {
            let problem = self.break_problem();
            self.report_problem(problem)?;
        }
        self.scanned.end = self.end;
        self.scanned.end_at = self.end_at;
        self.scanned.durable_sequence = self.durable_sequence;
        self.scanned.layers = self.layers;
        Ok(self.scanned)
    }
}
