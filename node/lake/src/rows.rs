//! Rows to be written to a table.

use std::sync::Arc;

use arrow_array::{
    ArrayRef, BinaryArray, BooleanArray, Date32Array, Float64Array, Int64Array, RecordBatch,
    StringArray, TimestampMicrosecondArray,
};
use schema_types::time::Timestamp;

use crate::date::Day;
use crate::error::LakeError;
use crate::shape::{ColumnKind, Shape};

/// The value of one cell.
#[derive(Debug, Clone, PartialEq)]
pub enum Cell {
    /// Null.
    Empty,
    /// Text.
    Text(String),
    /// An integer.
    Whole(i64),
    /// A floating-point number.
    Number(f64),
    /// A timestamp.
    Instant(Timestamp),
    /// A date.
    Date(Day),
    /// A boolean.
    Flag(bool),
    /// Bytes.
    Bytes(Vec<u8>),
}

impl Cell {
    /// Returns a text cell, or null if the text is empty.
    #[must_use]
    pub fn text(text: impl Into<String>) -> Self {
        let text = text.into();
        if text.is_empty() { Self::Empty } else { Self::Text(text) }
    }

    /// Returns a timestamp cell, or null for `None`.
    #[must_use]
    pub fn instant(at: Option<Timestamp>) -> Self {
        at.map_or(Self::Empty, Self::Instant)
    }

    /// Returns an integer cell, or null if the count does not fit.
    #[must_use]
    pub fn count(count: impl TryInto<i64>) -> Self {
        count.try_into().map_or(Self::Empty, Self::Whole)
    }
}

/// A row.
#[derive(Debug, Clone, PartialEq)]
pub struct Row {
    /// The day that determines the row's partition.
    pub day: Day,
    /// Identifies what the row describes. Rows in one batch with the same key and `order` form one
    /// version. For each key, only the last version is kept.
    pub key: i64,
    /// The position of this version among those with the same key.
    pub order: u64,
    /// The patient's key, or empty if the row has no patient.
    pub patient: Arc<str>,
    /// The values, in the order of the table's columns.
    pub cells: Vec<Cell>,
}

/// Converts rows to a columnar Arrow batch.
///
/// # Errors
/// Returns [`LakeError::Rows`] if a value does not match the type of its column.
pub fn batch(shape: &Shape, rows: &[Row]) -> Result<RecordBatch, LakeError> {
    let patients = rows.iter().map(|row| Some(&*row.patient).filter(|key| !key.is_empty()));
    let mut columns: Vec<ArrayRef> = vec![
        Arc::new(Int64Array::from_iter_values(rows.iter().map(|row| row.key))),
        Arc::new(patients.collect::<StringArray>()),
    ];
    for (at, column) in shape.columns.iter().enumerate() {
        let cells: Vec<&Cell> =
            rows.iter().map(|row| row.cells.get(at).unwrap_or(&Cell::Empty)).collect();
        if !cells.iter().all(|cell| cell.matches_kind(column.kind)) {
            let reason = format!("{}.{} has a value of the wrong type", shape.name, column.name);
            return Err(LakeError::Rows(reason));
        }
        columns.push(array(column.kind, &cells));
    }
    Ok(RecordBatch::try_new(shape.arrow(), columns)?)
}

impl Cell {
    const fn matches_kind(&self, kind: ColumnKind) -> bool {
        matches!(
            (self, kind),
            (Self::Empty, _)
                | (Self::Text(_), ColumnKind::Text)
                | (Self::Whole(_), ColumnKind::Whole)
                | (Self::Number(_), ColumnKind::Number)
                | (Self::Instant(_), ColumnKind::Instant)
                | (Self::Date(_), ColumnKind::Date)
                | (Self::Flag(_), ColumnKind::Flag)
                | (Self::Bytes(_), ColumnKind::Bytes)
        )
    }
}

/// Builds an Arrow array from cells that are all of the given kind.
fn array(kind: ColumnKind, cells: &[&Cell]) -> ArrayRef {
    macro_rules! values {
        ($array:ty, $kind:ident, $value:ident => $converted:expr) => {
            cells
                .iter()
                .map(|cell| if let Cell::$kind($value) = cell { Some($converted) } else { None })
                .collect::<$array>()
        };
    }
    match kind {
        ColumnKind::Text => Arc::new(values!(StringArray, Text, text => text.as_str())),
        ColumnKind::Whole => Arc::new(values!(Int64Array, Whole, number => *number)),
        ColumnKind::Number => Arc::new(values!(Float64Array, Number, number => *number)),
        ColumnKind::Instant => {
            let times = values!(TimestampMicrosecondArray, Instant, at => at.unix_micros());
            Arc::new(times.with_timezone("UTC"))
        }
        ColumnKind::Date => Arc::new(values!(Date32Array, Date, day => day.0)),
        ColumnKind::Flag => Arc::new(values!(BooleanArray, Flag, flag => *flag)),
        ColumnKind::Bytes => Arc::new(values!(BinaryArray, Bytes, bytes => bytes.as_slice())),
    }
}
