//! Checks that the log and every data file of each table can be read.

use std::sync::Arc;

use arrow_array::RecordBatch;
use node_repository::reconcile::Kind;

use crate::cdc::LakeWriter;
use crate::delta::read_state;
use crate::error::LakeError;
use crate::files::Files;
use crate::lake::Lake;
use crate::parquet_file;
use crate::shape::Shape;

/// The path reported for a table's log.
const LOG: &str = "_delta_log";

/// The data files of a table at one version.
pub(super) struct TableFiles {
    pub(super) shape: Shape,
    files: Files,
    /// Each path with the number of rows that the log records for it.
    pub(super) paths: Vec<(String, u64)>,
}

impl TableFiles {
    pub(super) fn of(lake: &Lake) -> Vec<Self> {
        let tables = lake.tables().map(|table| Self {
            shape: table.shape.clone(),
            files: table.files().clone(),
            paths: table.state().files.values().map(|add| (add.path.clone(), add.rows())).collect(),
        });
        tables.collect()
    }

    /// Returns the rows of a file, or the kind of defect found.
    fn try_read(&self, index: usize) -> Result<Result<Vec<RecordBatch>, Kind>, LakeError> {
        let (path, count) = &self.paths[index];
        let Some(bytes) = self.files.get(path)? else { return Ok(Err(Kind::FileMissing)) };
        let is_complete = |rows: &Vec<RecordBatch>| {
            u64::try_from(rows.iter().map(RecordBatch::num_rows).sum::<usize>()) == Ok(*count)
        };
        Ok(parquet_file::read(bytes, None).ok().filter(is_complete).ok_or(Kind::FileCorrupt))
    }

    /// Reads the rows of a file.
    pub(super) fn read(&self, index: usize) -> Result<Vec<RecordBatch>, LakeError> {
        self.try_read(index)?.map_err(|kind| LakeError::corrupt(&self.shape.name, kind.as_str()))
    }
}

/// A file or log that cannot be read.
pub(super) struct Damage {
    pub(super) table: String,
    pub(super) path: String,
    pub(super) kind: Kind,
}

impl Damage {
    /// Returns whether the unreadable file is a data file rather than the log.
    pub(super) fn is_data(&self) -> bool {
        self.path != LOG
    }
}

/// Reads every file of the lake and returns those that are missing or corrupt.
pub(super) async fn find_corrupt_files(reader: &LakeWriter) -> Result<Vec<Damage>, LakeError> {
    let mut found = Vec::new();
    for table in reader.on_lake(|lake| Ok(TableFiles::of(lake))).await? {
        let table = Arc::new(table);
        for (index, (path, _)) in table.paths.iter().enumerate() {
            let shared = Arc::clone(&table);
            let read = reader.gateway.offload.run(move || shared.try_read(index).map(Result::err));
            if let Some(kind) = read.await.map_err(|_| LakeError::Unfinished)?? {
                found.push(Damage { table: table.shape.name.clone(), path: path.clone(), kind });
            }
        }
    }
    reader.on_lake(move |lake| confirm(lake, found)).await
}

/// Confirms the damage found: omits data files that an erasure has replaced in the meantime, and
/// adds each table log that differs from the state in memory. No batch is written while this runs.
fn confirm(lake: &Lake, mut found: Vec<Damage>) -> Result<Vec<Damage>, LakeError> {
    for table in lake.tables() {
        let (name, state) = (&table.shape.name, table.state());
        found.retain(|one| one.table != *name || state.files.contains_key(&one.path));
        let kind = match read_state(table.files(), None) {
            Ok(Some(stored)) if stored.files.keys().eq(state.files.keys()) => continue,
            Err(error @ LakeError::Disk(_)) => return Err(error),
            Ok(None) => Kind::FileMissing,
            Ok(Some(_)) | Err(_) => Kind::FileCorrupt,
        };
        found.push(Damage { table: name.clone(), path: LOG.to_owned(), kind });
    }
    Ok(found)
}
