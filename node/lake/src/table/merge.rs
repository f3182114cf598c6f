//! File compaction. An external query opens every file, so it is fifty times as expensive over
//! hundreds of small files as over a single file.

use std::collections::BTreeMap;

use arrow_array::RecordBatch;
use arrow_ord::sort::{SortColumn, lexsort_to_indices};
use arrow_select::concat::concat_batches;
use arrow_select::take::take_record_batch;

use super::{BatchStamp, Table, removal};
use crate::date::Day;
use crate::delta::action::{Action, Add};
use crate::error::LakeError;
use crate::limits::{
    DAY_QUIET_MS, FILE_BYTES_MAX, FILE_ROWS_MAX, MERGES_AT_ONCE_MAX, SIMILAR_FILES_MAX,
};

/// Selects the files of one partition to compact. It selects only files of similar size, so that
/// each row is rewritten a few times rather than in every compaction. If the partition's day is
/// over (`is_over`), it selects all files that fit into one file.
fn select_files(mut files: Vec<&Add>, is_over: bool) -> Vec<String> {
    files.sort_by_key(|add| add.rows());
    let room = u64::try_from(FILE_ROWS_MAX).unwrap_or(u64::MAX);
    let (mut rows, mut bytes, mut paths) = (0, 0, Vec::new());
    for add in files {
        let is_alike = is_over || paths.len() < 2 || add.rows() <= rows;
        let fits = rows + add.rows() <= room && bytes + add.size <= FILE_BYTES_MAX;
        if !fits || !is_alike {
            break;
        }
        rows += add.rows();
        bytes += add.size;
        paths.push(add.path.clone());
    }
    let enough = if is_over { 2 } else { SIMILAR_FILES_MAX };
    if paths.len() < enough { Vec::new() } else { paths }
}

impl Table {
    /// Compacts partitions that have many files. Returns whether more compaction remains.
    ///
    /// # Errors
    /// Returns [`LakeError`] on failure. The content of the table is unchanged.
    pub fn merge(&mut self, today: Day, at: i64) -> Result<bool, LakeError> {
        let mut days: BTreeMap<Option<&str>, Vec<&Add>> = BTreeMap::new();
        for add in self.state().files.values() {
            days.entry(add.day()).or_default().push(add);
        }
        let today = today.text();
        let mut found: Vec<Vec<String>> = Vec::new();
        for (day, files) in days {
            let is_quiet = files.iter().all(|add| at - add.modification_time > DAY_QUIET_MS);
            let is_over = is_quiet && day.is_none_or(|day| day < today.as_str());
            found.push(select_files(files, is_over));
        }
        found.retain(|paths| !paths.is_empty());
        let has_more = found.len() > MERGES_AT_ONCE_MAX;
        for paths in found.into_iter().take(MERGES_AT_ONCE_MAX) {
            self.merge_files(&paths, at)?;
        }
        Ok(has_more)
    }

    fn merge_files(&mut self, paths: &[String], at: i64) -> Result<(), LakeError> {
        let merged: Vec<Add> =
            paths.iter().filter_map(|path| self.state().files.get(path).cloned()).collect();
        let Some(day) = merged.first().map(|add| add.day().map(str::to_owned)) else {
            return Ok(());
        };
        let wanted = self.shape.arrow();
        let mut parts = Vec::with_capacity(merged.len());
        for add in &merged {
            parts.push(self.shape.adapt_rows(&self.read(&add.path)?)?);
        }
        let rows = sorted(&concat_batches(&wanted, &parts)?)?;
        let mut add = self.put(day, &rows, BatchStamp { number: 0, at }, 0)?;
        add.data_change = false;
        let mut actions: Vec<Action> = merged.iter().map(|add| removal(add, at, false)).collect();
        actions.push(Action::Add(add));
        self.log.commit("OPTIMIZE", at, None, actions)?;
        paths.iter().for_each(|path| self.keys.forget(path));
        Ok(())
    }
}

/// Sorts rows by patient, so that a query for one patient reads only part of the file.
fn sorted(rows: &RecordBatch) -> Result<RecordBatch, LakeError> {
    let by = |at: usize| SortColumn { values: rows.column(at).clone(), options: None };
    let order = lexsort_to_indices(&[by(1), by(0)], None)?;
    Ok(take_record_batch(rows, &order)?)
}
