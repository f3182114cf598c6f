//! Identifies the date, count and area columns.

use super::TableOptions;
use super::cell::{Separator, is_missing_value, parse_number};
use super::date::{DateParseError, DayOrder, ParsedTime};
use super::error::TableError;
use super::grid::Grid;

/// Common column names in lower case, most likely first.
const DATES: [&str; 14] = [
    "date",
    "datum",
    "day",
    "tag",
    "week",
    "kalenderwoche",
    "woche",
    "month",
    "monat",
    "period",
    "meldedatum",
    "time",
    "onset_date",
    "reported_at",
];
const COUNTS: [&str; 12] = [
    "count",
    "counts",
    "cases",
    "number",
    "anzahl",
    "fälle",
    "faelle",
    "value",
    "n",
    "total",
    "admissions",
    "attendances",
];

/// The indices of the columns.
#[derive(Debug, Clone, Copy)]
pub(super) struct Columns {
    pub(super) date: usize,
    pub(super) count: usize,
    pub(super) area: Option<usize>,
}

impl Columns {
    pub(super) fn find(grid: &Grid, choice: &TableOptions<'_>) -> Result<Self, TableError> {
        let area = choice.area.map(|name| find_by_name(grid, name)).transpose()?;
        let date = match choice.date {
            Some(name) => find_by_name(grid, name)?,
            None => find_by_common_name(grid, &DATES)
                .or_else(|| first_date_column(grid))
                .ok_or(TableError::NoDates)?,
        };
        let count = match choice.count {
            Some(name) => find_by_name(grid, name)?,
            None => match find_by_common_name(grid, &COUNTS)
                .filter(|at| Some(*at) != area && *at != date)
            {
                Some(at) => at,
                None => sole_numeric_column(grid, date, area)?,
            },
        };
        Ok(Self { date, count, area })
    }
}

fn find_by_name(grid: &Grid, name: &str) -> Result<usize, TableError> {
    let wanted = name.trim().to_lowercase();
    grid.names
        .iter()
        .position(|name| name.to_lowercase() == wanted)
        .ok_or_else(|| TableError::NoColumn { name: name.to_owned(), columns: grid.names.clone() })
}

fn find_by_common_name(grid: &Grid, usual: &[&str]) -> Option<usize> {
    let names: Vec<String> = grid.names.iter().map(|name| name.to_lowercase()).collect();
    usual.iter().find_map(|usual| names.iter().position(|name| name == usual))
}

/// Returns the first column whose first non-missing cell is a date.
fn first_date_column(grid: &Grid) -> Option<usize> {
    (0..grid.names.len()).find(|at| {
        let first = grid.column(*at).map(|(_, text)| text).find(|text| !is_missing_value(text));
        first.is_some_and(|text| {
            matches!(
                ParsedTime::parse(text, DayOrder::AsShown),
                Ok(_) | Err(DateParseError::Ambiguous)
            )
        })
    })
}

/// Returns the only numeric column other than the date and area columns. Fails unless there is
/// exactly one.
fn sole_numeric_column(grid: &Grid, date: usize, area: Option<usize>) -> Result<usize, TableError> {
    let others = (0..grid.names.len()).filter(|at| *at != date && Some(*at) != area);
    let numbers = others.filter(|at| {
        let mut cells =
            grid.column(*at).map(|(_, text)| text).filter(|text| !is_missing_value(text));
        cells.next().is_some_and(|text| parse_number(text, Separator::Decimal).is_some())
    });
    match numbers.collect::<Vec<_>>()[..] {
        [only] => Ok(only),
        ref several => {
            let columns = several.iter().map(|at| grid.names[*at].clone()).collect();
            Err(TableError::WhichCount { columns })
        }
    }
}
