//! A single table: applying batches, correcting rows of earlier batches, and compacting files.

mod keys;
mod merge;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arrow_array::cast::AsArray as _;
use arrow_array::types::Int64Type;
use arrow_array::{Array as _, BooleanArray, RecordBatch};
use arrow_select::filter::filter_record_batch;
use serde_json::json;

use self::keys::{RowKeyCache, RowKeys};
use crate::date::Day;
use crate::delta::action::{Action, Add, Remove};
use crate::delta::{DeltaLog, TableState};
use crate::error::LakeError;
use crate::files::Files;
use crate::limits::FILE_ROWS_MAX;
use crate::parquet_file;
use crate::protection::Protection;
use crate::rows::{Row, batch};
use crate::shape::{PATIENT_KEY, Period, Shape};
use crate::tables::AREAS;

/// Identifies a batch in the log of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchStamp {
    /// The batch number. A table applies each number only once.
    pub number: i64,
    /// The time of the batch, in milliseconds since the Unix epoch.
    pub at: i64,
}

/// The changes that a batch makes to one table.
#[derive(Debug, Clone, Default)]
pub struct TableChange {
    /// New rows, which replace earlier rows with the same key.
    pub rows: Vec<Row>,
    /// Deleted keys, each with the `order` of the deletion.
    pub gone: Vec<(i64, u64)>,
    /// Keys whose earlier rows may be in any partition. For other keys, only the new row's
    /// partition is searched.
    pub moved: BTreeSet<i64>,
    /// Patients whose rows must all be erased.
    pub erased: BTreeSet<Arc<str>>,
}

impl TableChange {
    /// Returns whether there are no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.gone.is_empty() && self.erased.is_empty()
    }

    /// Keeps only the rows of the last version of each key. Returns all affected keys.
    pub(crate) fn keep_last(&mut self) -> Vec<i64> {
        let mut last: BTreeMap<i64, u64> = BTreeMap::new();
        let statements = self.rows.iter().map(|row| (row.key, row.order));
        for (key, order) in statements.chain(self.gone.iter().copied()) {
            let known = last.entry(key).or_default();
            *known = order.max(*known);
        }
        let gone: BTreeSet<(i64, u64)> = self.gone.iter().copied().collect();
        self.rows.retain(|row| {
            last.get(&row.key) == Some(&row.order) && !gone.contains(&(row.key, row.order))
        });
        last.into_keys().collect()
    }
}

/// A table of the lake.
#[derive(Debug)]
pub struct Table {
    pub(crate) shape: Shape,
    log: DeltaLog,
    keys: RowKeyCache,
}

impl Table {
    /// Opens or creates the table.
    ///
    /// # Errors
    /// Returns [`LakeError`] if its log cannot be read or written.
    pub fn open(files: &Files, shape: Shape, id: &str, at: i64) -> Result<Self, LakeError> {
        let log = DeltaLog::open(files.within(&shape.folder()), &shape, id, at)?;
        Ok(Self { shape, log, keys: RowKeyCache::default() })
    }

    /// Opens the tables that a node has written to a lake, except those in the given folders. They
    /// are opened without column definitions, so rows can be removed but not added.
    pub(crate) fn all_in(files: &Files, except: &[String]) -> Result<Vec<Self>, LakeError> {
        let mut tables = Vec::new();
        for area in AREAS {
            for name in files.list_folders(area)? {
                let mut shape = Shape::new(area, Protection::Internal, &name, Period::Ever, &[]);
                if except.contains(&shape.folder()) {
                    continue;
                }
                let Some(log) = DeltaLog::existing(files.within(&shape.folder()))? else {
                    continue;
                };
                let column = log.state().meta.partition_columns.first().map(String::as_str);
                let mut periods = [Period::Day, Period::Month].into_iter();
                shape.period = periods.find(|one| one.column() == column).unwrap_or(Period::Ever);
                tables.push(Self { shape, log, keys: RowKeyCache::default() });
            }
        }
        Ok(tables)
    }

    /// Returns the current state of the table.
    #[must_use]
    pub const fn state(&self) -> &TableState {
        self.log.state()
    }

    /// Returns whether opening the table created it or changed its schema. If so, any earlier rows
    /// lack the new columns.
    #[must_use]
    pub const fn is_new(&self) -> bool {
        self.log.is_new()
    }

    /// Applies the changes of a batch. Returns the table version that contains them.
    ///
    /// # Errors
    /// Returns [`LakeError`] on failure. The batch can be retried.
    pub fn apply(&mut self, change: TableChange, mark: BatchStamp) -> Result<u64, LakeError> {
        let has_erased = !change.erased.is_empty();
        if !change.is_empty() && self.state().batch().is_none_or(|done| done < mark.number) {
            self.write(change, mark)?;
        }
        if has_erased {
            self.destroy_history()?;
        }
        Ok(self.state().version)
    }

    /// Applies a change that is not part of a batch.
    pub(crate) fn amend(&mut self, change: TableChange, at: i64) -> Result<(), LakeError> {
        let has_erased = !change.erased.is_empty();
        self.write(change, BatchStamp { number: self.state().batch().unwrap_or(0), at })?;
        if has_erased { self.destroy_history() } else { Ok(()) }
    }

    /// Immediately deletes all data files that only earlier versions need, including any rows in
    /// them that were not erased.
    pub(crate) fn destroy_history(&mut self) -> Result<(), LakeError> {
        let old: Vec<String> = self.state().removed.keys().cloned().collect();
        old.iter().try_for_each(|path| self.log.destroy(path))
    }

    fn write(&mut self, mut change: TableChange, mark: BatchStamp) -> Result<(), LakeError> {
        let changed_keys: RowKeys = change.keep_last().into_iter().collect();
        let mut actions = Vec::new();
        for path in self.affected_files(&change)? {
            self.rewrite(&path, &change, &changed_keys, mark, &mut actions)?;
        }
        change.rows.sort_by_key(|row| row.day);
        let mut folders: BTreeMap<Option<String>, Vec<Row>> = BTreeMap::new();
        for rows in change.rows.chunk_by(|a, b| a.day == b.day) {
            let folder = rows.first().and_then(|row| self.shape.period.folder(row.day));
            folders.entry(folder).or_default().extend_from_slice(rows);
        }
        for (day, mut rows) in folders {
            rows.sort_by(|a, b| (&a.patient, a.key).cmp(&(&b.patient, b.key)));
            for rows in rows.chunks(FILE_ROWS_MAX) {
                let day = day.clone();
                let columns = batch(&self.shape, rows)?;
                let add = self.put(day, &columns, mark, actions.len())?;
                actions.push(Action::Add(add));
            }
        }
        if !actions.is_empty() {
            self.log.commit("WRITE", mark.at, Some(mark.number), actions)?;
        }
        Ok(())
    }

    /// Records a batch that has no rows for this table.
    pub(crate) fn skip(&mut self, mark: BatchStamp) -> Result<(), LakeError> {
        self.log.commit("WRITE", mark.at, Some(mark.number), Vec::new()).map(drop)
    }

    /// The folder of the table.
    pub(crate) const fn files(&self) -> &Files {
        self.log.files()
    }

    /// Writes the in-memory state as a checkpoint, which supersedes lost or corrupt log files.
    pub(crate) fn restore_log(&self) -> Result<(), LakeError> {
        self.log.write_checkpoint()
    }

    /// Removes a data file from the table, if it is part of it.
    pub(crate) fn drop_file(&mut self, path: &str, at: i64) -> Result<(), LakeError> {
        let Some(add) = self.state().files.get(path) else { return Ok(()) };
        let actions = vec![removal(add, at, true)];
        self.log.commit("DELETE", at, None, actions).map(drop)
    }

    /// Deletes the files and commits that no version after `before_ms` needs.
    ///
    /// # Errors
    /// Returns [`LakeError`] if a file cannot be deleted.
    pub fn vacuum(&mut self, before_ms: i64) -> Result<(), LakeError> {
        self.log.vacuum(before_ms)
    }

    /// Removes all partitions before `day`.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the commit cannot be written.
    pub fn drop_before(&mut self, day: Day, at: i64) -> Result<(), LakeError> {
        let first = day.text();
        let is_old = |add: &&Add| add.day().is_some_and(|day| day < first.as_str());
        let old = self.state().files.values().filter(is_old);
        let actions: Vec<_> = old.map(|add| removal(add, at, true)).collect();
        if !actions.is_empty() {
            self.log.commit("DELETE", at, None, actions)?;
        }
        Ok(())
    }

    /// Removes all rows.
    ///
    /// # Errors
    /// Returns [`LakeError`] if the commit cannot be written.
    pub fn empty(&mut self, at: i64) -> Result<(), LakeError> {
        let files = self.state().files.values();
        let actions: Vec<_> = files.map(|add| removal(add, at, true)).collect();
        if !actions.is_empty() {
            self.log.commit("DELETE", at, None, actions)?;
        }
        Ok(())
    }

    /// Returns the files that may contain rows which the change replaces, deletes or erases.
    fn affected_files(&mut self, change: &TableChange) -> Result<Vec<String>, LakeError> {
        if !change.erased.is_empty() {
            return Ok(self.state().files.keys().cloned().collect());
        }
        let moved = RowKeys::from_iter(
            change.moved.iter().copied().chain(change.gone.iter().map(|(key, _)| *key)),
        );
        let mut by_folder: BTreeMap<Option<String>, Vec<i64>> = BTreeMap::new();
        let mut last: Option<(Day, Option<String>)> = None;
        for row in &change.rows {
            let folder = match last.take() {
                Some((day, folder)) if day == row.day => folder,
                _ => self.shape.period.folder(row.day),
            };
            by_folder.entry(folder.clone()).or_default().push(row.key);
            last = Some((row.day, folder));
        }
        let by_folder: BTreeMap<Option<String>, RowKeys> = by_folder
            .into_iter()
            .map(|(folder, keys)| (folder, keys.into_iter().collect()))
            .collect();
        let mut found = Vec::new();
        let files: Vec<(String, Option<String>)> = self
            .state()
            .files
            .values()
            .map(|add| (add.path.clone(), add.day().map(str::to_owned)))
            .collect();
        for (path, folder) in files {
            let of_day = by_folder.get(&folder);
            if of_day.is_none() && moved.is_empty() {
                continue;
            }
            let held = self.keys.of(&path, self.log.files())?;
            if of_day.is_some_and(|keys| held.intersects(keys)) || held.intersects(&moved) {
                found.push(path);
            }
        }
        Ok(found)
    }

    /// Rewrites a file without the rows that the change replaces, deletes or erases.
    fn rewrite(
        &mut self,
        path: &str,
        change: &TableChange,
        changed_keys: &RowKeys,
        mark: BatchStamp,
        actions: &mut Vec<Action>,
    ) -> Result<(), LakeError> {
        let Some(add) = self.state().files.get(path).cloned() else { return Ok(()) };
        let rows = self.read(path)?;
        let keys = rows.column(0).as_primitive::<Int64Type>();
        let people = rows.column_by_name(PATIENT_KEY).map(|column| column.as_string::<i32>());
        let is_kept = |at: usize| {
            let is_erased = !change.erased.is_empty()
                && people.is_some_and(|people| {
                    !people.is_null(at) && change.erased.contains(people.value(at))
                });
            !is_erased && !changed_keys.has(keys.value(at))
        };
        let kept: BooleanArray = (0..rows.num_rows()).map(|at| Some(is_kept(at))).collect();
        if kept.true_count() == rows.num_rows() {
            return Ok(());
        }
        let rest = filter_record_batch(&rows, &kept)?;
        actions.push(removal(&add, mark.at, true));
        self.keys.forget(path);
        if rest.num_rows() > 0 {
            let day = add.day().map(str::to_owned);
            let rest = self.put(day, &rest, mark, actions.len())?;
            actions.push(Action::Add(rest));
        }
        Ok(())
    }

    fn read(&self, path: &str) -> Result<RecordBatch, LakeError> {
        let missing = || LakeError::corrupt(&self.shape.name, "a file is missing");
        let bytes = self.log.files().get(path)?.ok_or_else(missing)?;
        parquet_file::read_single_batch(bytes)
    }

    /// Writes the rows of one partition to a new file.
    fn put(
        &mut self,
        day: Option<String>,
        rows: &RecordBatch,
        mark: BatchStamp,
        number: usize,
    ) -> Result<Add, LakeError> {
        let bytes = parquet_file::write(rows, &[PATIENT_KEY])?;
        let name = format!("part-{:012}-{number:04}.parquet", self.state().version + 1);
        let column = self.shape.period.column();
        let folder = day.map(|day| (column.unwrap_or_default().to_owned(), Some(day)));
        let path = match &folder {
            Some((column, Some(day))) => format!("{column}={day}/{name}"),
            _ => name,
        };
        self.log.files().put(&path, &bytes)?;
        self.keys.insert_keys(&path, RowKeys::of(rows));
        Ok(Add {
            path,
            partition_values: folder.into_iter().collect(),
            size: i64::try_from(bytes.len()).unwrap_or(i64::MAX),
            modification_time: mark.at,
            data_change: true,
            stats: Some(json!({ "numRecords": rows.num_rows() }).to_string()),
        })
    }
}

fn removal(add: &Add, at: i64, data_change: bool) -> Action {
    Action::Remove(Remove { path: add.path.clone(), deletion_timestamp: at, data_change })
}
