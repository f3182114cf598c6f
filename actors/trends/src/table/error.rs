//! Errors from reading series from a file.

use thiserror::Error;

use crate::limits::{FILE_BYTES_MAX, SERIES_MAX, VALUES_MAX};
use crate::series::SeriesError;

/// An error from reading series from a file. Rows are numbered as in a spreadsheet.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum TableError {
    /// The file is larger than [`FILE_BYTES_MAX`].
    #[error("the file has {bytes} bytes; the maximum is {FILE_BYTES_MAX}")]
    TooLarge {
        /// The file size in bytes.
        bytes: usize,
    },
    /// The file has no header row or no data rows.
    #[error("the file has no data rows below its header row")]
    Empty,
    /// A row is malformed.
    #[error("row {row} cannot be read as part of a table")]
    Row {
        /// The row.
        row: u64,
    },
    /// A requested column does not exist.
    #[error("there is no column \"{name}\"; the columns are {}", list(.columns))]
    NoColumn {
        /// The requested name.
        name: String,
        /// The names of the existing columns.
        columns: Vec<String>,
    },
    /// No column looks like dates.
    #[error(
        "no date column was found; specify it, or write dates as 2026-12-31, 2026-W05 or 2026-12"
    )]
    NoDates,
    /// There is no candidate for the count column, or more than one.
    #[error("which column is to be counted? {}", choices(.columns))]
    WhichCount {
        /// The names of the numeric columns.
        columns: Vec<String>,
    },
    /// A cell cannot be parsed.
    #[error("row {row}, column \"{column}\": \"{text}\" {reason}")]
    Cell {
        /// The row.
        row: u64,
        /// The name of the column.
        column: String,
        /// The cell's text, truncated.
        text: String,
        /// A description of the fault.
        reason: &'static str,
    },
    /// The order of day and month is ambiguous.
    #[error(
        "row {row}, column \"{column}\": the order of day and month in \"{text}\" is ambiguous; \
         specify which comes first"
    )]
    DayOrMonth {
        /// The first row with an ambiguous date.
        row: u64,
        /// The name of the column.
        column: String,
        /// The cell's text.
        text: String,
    },
    /// Two rows have the same time and area.
    #[error("rows {first} and {second} are both for {when}{}", duplicate_row_hint(.columns))]
    Doubled {
        /// The earlier row.
        first: u64,
        /// The later row.
        second: u64,
        /// The time, and the area if there is one.
        when: String,
        /// The columns in which the rows differ, which may identify separate groups.
        columns: Vec<String>,
    },
    /// The dates span too many steps.
    #[error("from {first} to {last} there are more than {VALUES_MAX} values: is a date mistyped?")]
    TooLong {
        /// The first time.
        first: String,
        /// The last time.
        last: String,
    },
    /// There are more than [`SERIES_MAX`] areas.
    #[error("column \"{column}\" has more than {SERIES_MAX} different areas")]
    TooManyAreas {
        /// The name of the column.
        column: String,
    },
    /// The date column mixes precisions, such as weeks and days.
    #[error(
        "row {row}, column \"{column}\": \"{text}\" is not the same kind of date as those above"
    )]
    Mixed {
        /// The row.
        row: u64,
        /// The name of the column.
        column: String,
        /// The cell's text.
        text: String,
    },
    /// The values do not form a valid series.
    #[error(transparent)]
    Series(#[from] SeriesError),
}

/// The maximum number of columns listed in an error message.
const LISTED_COLUMNS_MAX: usize = 12;

fn list(columns: &[String]) -> String {
    let named: Vec<String> =
        columns.iter().take(LISTED_COLUMNS_MAX).map(|name| format!("\"{name}\"")).collect();
    let more = columns.len().saturating_sub(LISTED_COLUMNS_MAX);
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}{more}", named.join(", "))
}

fn choices(columns: &[String]) -> String {
    if columns.is_empty() {
        return "No numeric column was found".to_owned();
    }
    format!("It could be {}", list(columns))
}

fn duplicate_row_hint(columns: &[String]) -> String {
    if columns.is_empty() {
        return ": correct the file, or have such rows added up".to_owned();
    }
    format!(": name the column that tells them apart ({}), or have them added up", list(columns))
}
