//! Online backup: copies a store's files while it is in use. The copy is the state after some
//! commit, including all earlier commits.
//!
//! Runs (SSTables) are immutable, and an open file remains readable after it is unlinked. Log
//! segments are reused once a checkpoint covers them, so they are copied first. The copy is valid
//! only if the manifest lists the same oldest segment afterwards. The log is append-only and is
//! copied from its end to its start, so the copy has no gaps: by the time a record is copied, all
//! earlier records have been written.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use schema_env::{Disk, DiskError, DiskFile, OpenMode, read_file, replace_file};

use crate::error::OpenError;
use crate::limits::{COPY_CHUNK_BYTES, COPY_TRIES_MAX};
use crate::manifest::{MANIFEST, Manifest};
use crate::run;
use crate::segment::{self, copy_to};

/// Open run files with their names.
type Runs = Vec<(String, Arc<dyn DiskFile>)>;

/// Copies a store into a directory that does not contain one, and returns the file names.
///
/// # Errors
/// Returns [`OpenError`] if there is no store, or if checkpoints occur faster than the log can be
/// copied.
pub fn copy(disk: &dyn Disk, from: &Path, to: &Path) -> Result<Vec<String>, OpenError> {
    disk.create_dir(to)?;
    for _ in 0..COPY_TRIES_MAX {
        let bytes = manifest_bytes(disk, from)?;
        let manifest = Manifest::decode(&Bytes::from(bytes.clone()))?;
        let runs = open_runs(disk, from, &manifest);
        let copied = runs.and_then(|runs| Ok((runs, copy_log(disk, from, to, &manifest)?)));
        let (runs, mut names) = match copied {
            Ok(copied) => copied,
            // A checkpoint removed the file. The next manifest no longer lists it.
            Err(DiskError::NotFound { .. }) => continue,
            Err(error) => return Err(error.into()),
        };
        let now = Manifest::decode(&Bytes::from(manifest_bytes(disk, from)?))?;
        if (now.lowest_segment, now.epoch) != (manifest.lowest_segment, manifest.epoch) {
            continue;
        }
        for (name, run) in runs {
            copy_to(&*run, &*disk.open(&to.join(&name), OpenMode::CreateOrOpen)?, u64::MAX)?;
            names.push(name);
        }
        replace_file(disk, to, MANIFEST, &bytes)?;
        names.push(MANIFEST.to_owned());
        return Ok(names);
    }
    Err(OpenError::Busy)
}

fn manifest_bytes(disk: &dyn Disk, directory: &Path) -> Result<Vec<u8>, OpenError> {
    let path = directory.join(MANIFEST);
    let bytes = read_file(disk, &path)?;
    bytes.ok_or(OpenError::Disk(DiskError::NotFound { path }))
}

fn open_runs(disk: &dyn Disk, from: &Path, manifest: &Manifest) -> Result<Runs, DiskError> {
    let open = |id: &u64| {
        let name = run::file_name(*id);
        Ok((name.clone(), disk.open(&from.join(&name), OpenMode::Read)?))
    };
    manifest.runs.iter().map(open).collect()
}

fn copy_log(
    disk: &dyn Disk,
    from: &Path,
    to: &Path,
    manifest: &Manifest,
) -> Result<Vec<String>, DiskError> {
    let mut names = Vec::new();
    for number in (manifest.lowest_segment..=manifest.highest_segment).rev() {
        let name = segment::file_name(number);
        let source = disk.open(&from.join(&name), OpenMode::Read)?;
        let copy = disk.open(&to.join(&name), OpenMode::CreateOrOpen)?;
        copy_backwards(&*source, &*copy)?;
        names.push(name);
    }
    Ok(names)
}

fn copy_backwards(from: &dyn DiskFile, to: &dyn DiskFile) -> Result<(), DiskError> {
    let chunk = COPY_CHUNK_BYTES as u64;
    let length = from.length()?;
    to.truncate(length)?;
    let mut buffer = vec![0; COPY_CHUNK_BYTES];
    for number in (0..length.div_ceil(chunk)).rev() {
        let read = from.read_at(number * chunk, &mut buffer)?;
        to.write_at(number * chunk, &buffer[..read])?;
    }
    to.sync_data()
}
