//! Offline inspection of a possibly corrupt data directory. It reports the problems and provides a
//! reader over all readable data. It changes nothing and takes no lock, so no other process may be
//! writing.

use std::path::Path;
use std::sync::Arc;

use actors_store::{Snapshot, Version};
use schema_env::Disk;

use crate::error::{OpenError, Problem};
use crate::index::RunSet;
use crate::manifest::{self, Manifest};
use crate::recovery::{self, Mode, Scanned};
use crate::run::{self, Run, RunReadError};
use crate::view::{View, ViewSnapshot};

/// The result of inspecting a data directory.
pub struct Inspection {
    /// All corruption found; empty for an intact directory. A torn log tail was never acknowledged
    /// and is not reported.
    pub problems: Vec<Problem>,
    /// The latest readable version.
    pub version: Version,
    /// A reader over all readable data that skips corrupt blocks and log records and never expires.
    /// If there are problems, acknowledged commits may be missing.
    pub reader: Arc<dyn Snapshot>,
    /// The total size of the log segments and runs, in bytes.
    pub bytes: u64,
}

/// Verifies an entire data directory. Reads every file.
///
/// # Errors
/// Returns [`OpenError`] if the manifest is missing, corrupt or of an unknown format, and
/// [`OpenError::Disk`] if the directory cannot be read.
pub fn inspect(disk: &dyn Disk, directory: &Path) -> Result<Inspection, OpenError> {
    let manifest = manifest::read(disk, directory)?.ok_or_else(|| Problem {
        file: manifest::MANIFEST.to_owned(),
        offset: 0,
        version: 0,
        what: "the manifest is missing",
    })?;
    let mut problems = Vec::new();
    let runs = verified_runs(disk, directory, &manifest, &mut problems);
    let bytes = runs.bytes();
    let runs = Arc::new(runs);
    let scanned = match recovery::scan(disk, directory, &manifest, &runs, Mode::Strict) {
        Err(OpenError::Damaged(_) | OpenError::Disk(_) | OpenError::Stopped { .. }) => {
            recovery::scan(disk, directory, &manifest, &runs, Mode::Salvage)?
        }
        other => other?,
    };
    let Scanned { end, sealed, unused, problems: of_log, layers, .. } = scanned;
    problems.extend(of_log);
    let log_bytes: u64 = sealed.iter().chain(&unused).map(|segment| segment.length).sum();
    let version = end.version;
    let view = Arc::new(View { version, layers });
    let reader: Arc<dyn Snapshot> = Arc::new(ViewSnapshot::without_expiry(view));
    Ok(Inspection { problems, version, reader, bytes: bytes + log_bytes })
}

fn verified_runs(
    disk: &dyn Disk,
    directory: &Path,
    manifest: &Manifest,
    problems: &mut Vec<Problem>,
) -> RunSet {
    let version = manifest.base_version;
    let mut runs = Vec::new();
    for id in &manifest.runs {
        let mut note = |damage| {
            let (offset, what) = match damage {
                RunReadError::Disk(_) => (0, "the run is missing or cannot be read"),
                RunReadError::Bytes { offset, what } => (offset, what),
            };
            problems.push(Problem { file: run::file_name(*id), offset, version, what });
        };
        match Run::open(disk, directory, *id) {
            Ok(run) => {
                run.verify().into_iter().for_each(&mut note);
                runs.push(Arc::new(run));
            }
            Err(damage) => note(damage),
        }
    }
    RunSet::new(runs, true)
}
