//! Consistent snapshots across all lake tables, as recorded in `lake_snapshot`.

use std::collections::BTreeMap;

use datafusion::arrow::array::{Array, AsArray, RecordBatch};
use datafusion::arrow::datatypes::Int64Type;
use datafusion::parquet::arrow::ProjectionMask;
use datafusion::parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use datafusion::parquet::errors::ParquetError;
use node_lake::delta::action::Add;
use node_lake::delta::read_state;
use node_lake::error::LakeError;
use node_lake::files::Files;
use node_lake::position::check_complete;
use node_lake::rejected::{ALL_TABLES, incomplete_tables};
use node_lake::tables::{ABOUT, LAKE_ERROR, LAKE_SNAPSHOT};

use crate::error::WarehouseError;

/// The location of a table and the Delta version at which it is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableLocation {
    /// The table's folder within the lake.
    pub folder: String,
    /// The version of the table's Delta log.
    pub delta_version: u64,
}

impl TableLocation {
    /// Returns the area (top-level folder). Read access to an area grants read access to its
    /// tables.
    #[must_use]
    pub fn area(&self) -> &str {
        self.folder.split('/').next().unwrap_or_default()
    }
}

/// All tables of a lake as they were at one version of the store.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Snapshot {
    /// The version of the store.
    pub version: i64,
    /// The tables by name.
    pub tables: BTreeMap<String, TableLocation>,
}

impl Snapshot {
    /// Returns the tables from which rows are missing, as recorded in the `lake_error` table.
    pub(crate) fn incomplete(&self, lake: &Files) -> Result<Vec<String>, LakeError> {
        let Some(place) = self.tables.get(LAKE_ERROR) else { return Ok(Vec::new()) };
        let named = incomplete_tables(lake, place.delta_version)?;
        let is_named = |name: &&String| named.contains(*name) || named.contains(ALL_TABLES);
        Ok(self
            .tables
            .keys()
            .filter(is_named)
            .filter(|name| *name != LAKE_ERROR)
            .cloned()
            .collect())
    }
}

/// A row of `lake_snapshot`.
struct Entry {
    version: i64,
    table: String,
    place: TableLocation,
}

/// Returns the tables at the given store version, or at the latest version in the lake.
///
/// # Errors
/// Returns [`WarehouseError::NoLake`] if there is no lake, [`WarehouseError::NoVersion`] if it
/// lacks the requested version, or [`WarehouseError::Lake`] if it cannot be read.
pub fn snapshot(lake: &Files, asked: Option<i64>) -> Result<Snapshot, WarehouseError> {
    check_complete(lake)?;
    let files = lake.within(ABOUT).within(LAKE_SNAPSHOT);
    let nothing = || WarehouseError::NoLake(lake.path().display().to_string());
    let state = read_state(&files, None)?.ok_or_else(nothing)?;
    let mut by_day: BTreeMap<Option<&str>, Vec<&Add>> = BTreeMap::new();
    for add in state.files.values() {
        by_day.entry(add.day()).or_default().push(add);
    }
    let (mut first, mut last) = (None, None);
    for of_day in by_day.values().rev() {
        let mut entries = Vec::new();
        for add in of_day {
            entries.extend(read(&files, &add.path)?);
        }
        let newest = entries.iter().map(|entry| entry.version).max();
        last = last.or(newest);
        first = entries.iter().map(|entry| entry.version).min().or(first);
        let is_wanted = |version: &i64| asked.is_none_or(|asked| *version <= asked);
        let found = entries.iter().map(|entry| entry.version).filter(is_wanted).max();
        let is_future = asked.zip(last).is_some_and(|(asked, last)| asked > last);
        if let Some(version) = found.filter(|_| !is_future) {
            return Ok(build_snapshot(version, entries));
        }
        if is_future {
            break;
        }
    }
    match (asked, first, last) {
        (Some(asked), Some(first), Some(last)) => {
            Err(WarehouseError::NoVersion { asked, first, last })
        }
        _ => Err(nothing()),
    }
}

/// Builds the snapshot of a store version. If several batches have that version, the last one takes
/// precedence.
fn build_snapshot(version: i64, entries: Vec<Entry>) -> Snapshot {
    let mut tables: BTreeMap<String, TableLocation> = BTreeMap::new();
    for entry in entries.into_iter().filter(|entry| entry.version == version) {
        let known = tables.get(&entry.table).map(|place| place.delta_version);
        if known.is_none_or(|known| known < entry.place.delta_version) {
            tables.insert(entry.table, entry.place);
        }
    }
    Snapshot { version, tables }
}

fn read(files: &Files, path: &str) -> Result<Vec<Entry>, WarehouseError> {
    let damaged = |reason: String| LakeError::Damaged { table: LAKE_SNAPSHOT.to_owned(), reason };
    let missing = || damaged("a file is missing".to_owned());
    let bytes = files.get(path).map_err(LakeError::from)?.ok_or_else(missing)?;
    let batches = batches(bytes).map_err(|error| damaged(error.to_string()))?;
    let mut entries = Vec::new();
    for batch in &batches {
        entries.extend(rows(batch).ok_or_else(|| damaged("a column is missing".to_owned()))?);
    }
    Ok(entries)
}

fn batches(bytes: Vec<u8>) -> Result<Vec<RecordBatch>, ParquetError> {
    let reader = ParquetRecordBatchReaderBuilder::try_new(bytes::Bytes::from(bytes))?;
    let columns = ["version", "table", "folder", "delta_version"];
    let mask = ProjectionMask::columns(reader.parquet_schema(), columns);
    Ok(reader.with_projection(mask).build()?.collect::<Result<_, _>>()?)
}

fn rows(batch: &RecordBatch) -> Option<Vec<Entry>> {
    let whole = |name: &str| batch.column_by_name(name)?.as_primitive_opt::<Int64Type>();
    let text = |name: &str| batch.column_by_name(name)?.as_string_opt::<i32>();
    let (versions, tables) = (whole("version")?, text("table")?);
    let (folders, delta_versions) = (text("folder")?, whole("delta_version")?);
    let entry = |at: usize| Entry {
        version: versions.value(at),
        table: tables.value(at).to_owned(),
        place: TableLocation {
            folder: folders.value(at).to_owned(),
            delta_version: u64::try_from(delta_versions.value(at)).unwrap_or_default(),
        },
    };
    Some((0..batch.num_rows()).filter(|at| !tables.is_null(*at)).map(entry).collect())
}
