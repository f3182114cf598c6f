//! Reads time series from CSV and TSV files with a date column, a count column and an optional area
//! column.
//!
//! Nothing is silently dropped: unreadable input is rejected with its row and column. Dates that
//! are absent from the file become missing values. A duplicate date is rejected, because it could
//! be either a mistake or a second group; set `TableOptions::doubled` to `DuplicateRows::AddUp` to
//! sum such rows instead.

mod cell;
mod columns;
mod date;
mod error;
mod grid;
mod series;

use crate::series::Series;

pub use date::DayOrder;
pub use error::TableError;

/// How to handle two rows with the same time and area.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DuplicateRows {
    /// Reject the file, reporting both rows.
    #[default]
    Refuse,
    /// Sum their counts.
    AddUp,
}

/// How to handle times that have no row.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Absent {
    /// Treat the value as missing.
    #[default]
    Gap,
    /// Treat the value as zero, for files that only list days with cases.
    Zero,
}

/// Options for reading a file. Column names are matched case-insensitively against the header row.
/// Unspecified columns are detected by common names or by their contents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TableOptions<'a> {
    /// The column of dates.
    pub date: Option<&'a str>,
    /// The column of counts.
    pub count: Option<&'a str>,
    /// The column of areas, wards or groups, each of which becomes a series. Without it, the file
    /// is a single series.
    pub area: Option<&'a str>,
    /// How to interpret a date such as `02/03/2026` if the order cannot be inferred from the file.
    pub day_order: DayOrder,
    /// How to handle two rows with the same time and area.
    pub doubled: DuplicateRows,
    /// How to handle times that have no row.
    pub absent: Absent,
}

/// Reads all series from a file, sorted by name.
///
/// # Errors
/// Returns [`TableError`] if the file is invalid. The error names the column and the row, numbered
/// as in a spreadsheet.
pub fn read(bytes: &[u8], choice: &TableOptions<'_>) -> Result<Vec<Series>, TableError> {
    let grid = grid::Grid::open(bytes)?;
    let columns = columns::Columns::find(&grid, choice)?;
    series::series(&grid, &columns, choice)
}
