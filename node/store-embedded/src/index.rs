//! The on-disk index: the sorted runs (SSTables), newest first, that contain the checkpointed data.
//! A checkpoint writes a new run, and runs of similar size are merged. Both take effect through a
//! manifest update.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use actors_store::{KeyRange, ReadError};
use bytes::Bytes;
use schema_env::{Disk, DiskError};

use crate::entry::Direction;
use crate::limits::RUNS_MERGED;
use crate::manifest::Catalog;
use crate::overlay::find_merge_group;
use crate::row::SearchKey;
use crate::run::merge::{Merge, MergeSource};
use crate::run::{Run, RunReadError, WriteError, file_name, write_run};

/// An immutable set of runs. Readers keep their set while newer sets are created.
#[derive(Clone, Default)]
pub(crate) struct RunSet {
    runs: Vec<Arc<Run>>,
    /// Whether to skip corrupt blocks instead of failing. For salvage only.
    lenient: bool,
}

impl RunSet {
    pub(crate) fn new(runs: Vec<Arc<Run>>, lenient: bool) -> Self {
        Self { runs, lenient }
    }

    /// Returns the latest entry for a key. An inner `None` means that the key was cleared.
    pub(crate) fn get(&self, wanted: &SearchKey<'_>) -> Result<Option<Option<Bytes>>, ReadError> {
        for run in &self.runs {
            match run.get(wanted) {
                Ok(None) => {}
                Ok(Some(found)) => return Ok(Some(found)),
                Err(_damage) if self.lenient => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    /// Adds a cursor over the key range for each run, newest first, as inputs for a k-way merge.
    pub(crate) fn sources<'a>(
        &'a self,
        range: &'a KeyRange,
        direction: Direction,
        sources: &mut Vec<MergeSource<'a>>,
    ) -> Result<(), ReadError> {
        for run in &self.runs {
            sources.push(MergeSource::Run(run.cursor(range, direction, self.lenient)?));
        }
        Ok(())
    }

    /// Number of runs.
    pub(crate) fn len(&self) -> usize {
        self.runs.len()
    }

    /// Returns the total size of the run files, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.runs.iter().map(|run| run.bytes).sum()
    }

    /// Returns the positions of similar-sized runs to merge, if there are enough of them.
    fn to_merge(&self) -> Option<std::ops::Range<usize>> {
        let sizes: Vec<u64> = self.runs.iter().map(|run| run.count).collect();
        find_merge_group(&sizes, RUNS_MERGED)
    }
}

/// Writes and replaces runs. Must be used by one thread at a time.
pub(crate) struct Index {
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    catalog: Arc<Catalog>,
}

fn opened(run: Result<Run, RunReadError>) -> Result<Arc<Run>, WriteError> {
    match run {
        Ok(run) => Ok(Arc::new(run)),
        Err(RunReadError::Disk(error)) => Err(error.into()),
        Err(RunReadError::Bytes { offset, what }) => {
            let place = format!("new run at offset {offset}: {what}");
            Err(ReadError::Corrupt { place }.into())
        }
    }
}

impl Index {
    pub(crate) fn new(disk: Arc<dyn Disk>, directory: &Path, catalog: Arc<Catalog>) -> Self {
        Self { disk, directory: directory.to_path_buf(), catalog }
    }

    /// Writes entries as the newest run and records in the manifest that the runs contain all data
    /// up to `version` and log record number `sequence`. Log segments below `lowest_segment` are
    /// then no longer needed.
    pub(crate) fn add(
        &self,
        runs: &RunSet,
        entries: &mut Merge<'_>,
        version: u64,
        sequence: u64,
        lowest_segment: u64,
    ) -> Result<RunSet, WriteError> {
        let id = self.catalog.get().next_run;
        let mut changed = runs.clone();
        if self.write(id, entries, runs.len() > 0)?.is_some() {
            changed.runs.insert(0, opened(Run::open(self.disk.as_ref(), &self.directory, id))?);
        }
        let ids: Vec<u64> = changed.runs.iter().map(|run| run.id).collect();
        self.catalog.update(|manifest| {
            manifest.base_version = version;
            manifest.base_sequence = sequence;
            manifest.next_run = id + 1;
            manifest.runs = ids;
            manifest.lowest_segment = lowest_segment;
        })?;
        Ok(changed)
    }

    fn write(
        &self,
        id: u64,
        entries: &mut Merge<'_>,
        keep_cleared: bool,
    ) -> Result<Option<u64>, WriteError> {
        let disk = self.disk.as_ref();
        let written = write_run(disk, &self.directory, id, entries, keep_cleared);
        match &written {
            Ok(Some(_)) => self.disk.sync_dir(&self.directory)?,
            Ok(None) => {}
            Err(_) => {
                let _removed = self.disk.remove(&self.directory.join(file_name(id)));
            }
        }
        written
    }

    /// Merges runs of similar size, or returns `None` if there are too few. Replaced files are
    /// removed; readers that have them open can continue.
    pub(crate) fn compact(&self, runs: &RunSet) -> Result<Option<RunSet>, WriteError> {
        let Some(positions) = runs.to_merge() else { return Ok(None) };
        let reaches_oldest = positions.end == runs.runs.len();
        let merged = &runs.runs[positions.clone()];
        let all = KeyRange::prefix(b"");
        let mut sources = Vec::new();
        for run in merged {
            sources.push(MergeSource::Run(run.cursor(&all, Direction::Forward, false)?));
        }
        let mut entries = Merge::new(sources, Direction::Forward);
        let id = self.catalog.get().next_run;
        let written = self.write(id, &mut entries, !reaches_oldest)?;
        let mut changed = runs.clone();
        let mut replacement = Vec::new();
        if written.is_some() {
            replacement.push(opened(Run::open(self.disk.as_ref(), &self.directory, id))?);
        }
        changed.runs.splice(positions, replacement);
        let ids: Vec<u64> = changed.runs.iter().map(|run| run.id).collect();
        self.catalog.update(|manifest| {
            manifest.next_run = id + 1;
            manifest.runs = ids;
        })?;
        merged.iter().try_for_each(|run| self.remove(run.id))?;
        Ok(Some(changed))
    }

    fn remove(&self, id: u64) -> Result<(), DiskError> {
        self.disk.remove(&self.directory.join(file_name(id)))
    }
}
