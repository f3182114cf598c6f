//! Reads tables, for reports that a node computes from its own lake.

use arrow_array::cast::AsArray as _;
use arrow_array::types::{Float64Type, Int64Type, TimestampMicrosecondType};
use arrow_array::{Array as _, RecordBatch};
use schema_types::time::Timestamp;

use crate::date::Day;
use crate::delta::read_state;
use crate::error::LakeError;
use crate::files::Files;
use crate::parquet_file;
use crate::position::check_complete;
use crate::shape::Shape;

/// Reads the given columns from the partitions of `day` and later. Returns no rows if the table
/// does not exist.
///
/// # Errors
/// Returns [`LakeError`] if the lake is incomplete or the table cannot be read.
pub fn read_since(
    lake: &Files,
    shape: &Shape,
    day: Day,
    columns: &[&str],
) -> Result<Vec<RecordBatch>, LakeError> {
    check_complete(lake)?;
    let files = lake.within(&shape.folder());
    let Some(state) = read_state(&files, None)? else { return Ok(Vec::new()) };
    let first = shape.period.folder(day);
    let mut rows = Vec::new();
    for add in state.files.values() {
        if first.as_deref().is_some_and(|first| add.day().is_some_and(|day| day < first)) {
            continue;
        }
        let missing = || LakeError::corrupt(&shape.name, "a file is missing");
        let bytes = files.get(&add.path)?.ok_or_else(missing)?;
        rows.extend(parquet_file::read(bytes, Some(columns))?);
    }
    Ok(rows)
}

/// Returns a text cell, or the empty string if it is null or missing.
#[must_use]
pub fn text<'a>(rows: &'a RecordBatch, column: &str, at: usize) -> &'a str {
    let column = rows.column_by_name(column).and_then(|column| column.as_string_opt::<i32>());
    column.filter(|column| !column.is_null(at)).map_or("", |column| column.value(at))
}

/// Returns an integer cell.
#[must_use]
pub fn integer_cell(rows: &RecordBatch, column: &str, at: usize) -> Option<i64> {
    let column = rows.column_by_name(column)?.as_primitive_opt::<Int64Type>()?;
    (!column.is_null(at)).then(|| column.value(at))
}

/// Returns a floating-point cell.
#[must_use]
pub fn number(rows: &RecordBatch, column: &str, at: usize) -> Option<f64> {
    let column = rows.column_by_name(column)?.as_primitive_opt::<Float64Type>()?;
    (!column.is_null(at)).then(|| column.value(at))
}

/// Returns a timestamp cell.
#[must_use]
pub fn instant(rows: &RecordBatch, column: &str, at: usize) -> Option<Timestamp> {
    let column = rows.column_by_name(column)?.as_primitive_opt::<TimestampMicrosecondType>()?;
    (!column.is_null(at)).then(|| Timestamp::from_unix_micros(column.value(at)))
}
