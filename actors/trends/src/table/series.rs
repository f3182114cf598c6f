//! Converts rows to series, sorted by time and with gaps for times that have no row.

use std::collections::BTreeMap;

use chrono::{NaiveDateTime, Timelike};

use super::cell::{Separator, is_missing_value, parse_number};
use super::columns::Columns;
use super::date::{DateParseError, DayOrder, ParsedTime, infer_day_order, months_between};
use super::error::TableError;
use super::grid::Grid;
use super::{Absent, DuplicateRows, TableOptions};
use crate::limits::{SERIES_MAX, VALUES_MAX};
use crate::series::{Series, Step};

/// The maximum number of characters of a cell quoted in an error message.
const QUOTED_CHARS_MAX: usize = 40;

/// The count of one row, and the row's index in the grid.
#[derive(Debug, Clone, Copy)]
struct RowCount {
    count: Option<f64>,
    at: usize,
}

type ByTime = BTreeMap<NaiveDateTime, RowCount>;

pub(super) fn series(
    grid: &Grid,
    columns: &Columns,
    choice: &TableOptions<'_>,
) -> Result<Vec<Series>, TableError> {
    let times = times(grid, columns.date, choice.day_order)?;
    let step = step(&times);
    let counts = counts(grid, columns.count)?;
    let mut areas: BTreeMap<String, ByTime> = BTreeMap::new();
    for (at, (time, count)) in times.iter().zip(counts).enumerate() {
        let (row, cells) = &grid.rows[at];
        let area = columns.area.and_then(|area| cells.get(area)).unwrap_or_default().trim();
        if !areas.contains_key(area) && areas.len() == SERIES_MAX {
            let column = columns.area.map(|at| grid.names[at].clone()).unwrap_or_default();
            return Err(TableError::TooManyAreas { column });
        }
        let start = match step {
            Step::Hour => time.start().with_minute(0).and_then(|time| time.with_second(0)),
            Step::Day | Step::Week | Step::Month => Some(time.start()),
        };
        let start = start.and_then(|time| time.with_nanosecond(0)).unwrap_or(time.start());
        let by_time = areas.entry(area.to_owned()).or_default();
        let Some(before) = by_time.get_mut(&start) else {
            by_time.insert(start, RowCount { count, at });
            continue;
        };
        if choice.doubled == DuplicateRows::Refuse {
            let first = grid.rows[before.at].0;
            let when = if area.is_empty() {
                format_time(start)
            } else {
                format!("{} in {area}", format_time(start))
            };
            let columns = distinguishing_columns(grid, before.at, at, columns);
            return Err(TableError::Doubled { first, second: *row, when, columns });
        }
        // The sum is missing if the count of either row is missing.
        before.count = before.count.zip(count).map(|(before, count)| before + count);
    }
    let count_name = &grid.names[columns.count];
    let all = areas.into_iter().map(|(area, by_time)| {
        let name = if area.is_empty() { count_name.clone() } else { area };
        build_filled_series(name, step, &by_time, choice.absent)
    });
    all.collect()
}

fn times(grid: &Grid, column: usize, order: DayOrder) -> Result<Vec<ParsedTime>, TableError> {
    let name = || grid.names[column].clone();
    // A single unambiguous date determines the order for the entire column.
    let inferred = || grid.column(column).find_map(|(_, text)| infer_day_order(text));
    let order = if order == DayOrder::AsShown { inferred().unwrap_or(order) } else { order };
    let mut times: Vec<ParsedTime> = Vec::with_capacity(grid.rows.len());
    for (row, text) in grid.column(column) {
        let time = ParsedTime::parse(text, order).map_err(|odd| match odd {
            DateParseError::Ambiguous => {
                TableError::DayOrMonth { row, column: name(), text: truncate_cell(text) }
            }
            DateParseError::Reason(reason) => {
                TableError::Cell { row, column: name(), text: truncate_cell(text), reason }
            }
        })?;
        let is_alike =
            |first: &ParsedTime| std::mem::discriminant(first) == std::mem::discriminant(&time);
        if !times.first().is_none_or(is_alike) {
            return Err(TableError::Mixed { row, column: name(), text: truncate_cell(text) });
        }
        times.push(time);
    }
    Ok(times)
}

fn counts(grid: &Grid, column: usize) -> Result<Vec<Option<f64>>, TableError> {
    let known = grid.column(column).map(|(_, text)| text).filter(|text| !is_missing_value(text));
    let separator = Separator::detect(known);
    let counts = grid.column(column).map(|(row, text)| {
        if is_missing_value(text) {
            return Ok(None);
        }
        parse_number(text, separator).map(Some).ok_or_else(|| TableError::Cell {
            row,
            column: grid.names[column].clone(),
            text: truncate_cell(text),
            reason: "is not a number",
        })
    });
    counts.collect()
}

/// Infers the step from the date format or, for plain dates, from their spacing: a file that lists
/// every Friday is weekly, and one that lists the first of every month is monthly.
fn step(times: &[ParsedTime]) -> Step {
    let mut days = Vec::new();
    for time in times {
        match time {
            ParsedTime::Month(_) => return Step::Month,
            ParsedTime::Week(_) => return Step::Week,
            // If all times are midnight, treat them as plain dates.
            ParsedTime::Hour(at) if at.hour() != 0 || at.minute() != 0 => return Step::Hour,
            ParsedTime::Hour(at) => days.push(at.date()),
            ParsedTime::Day(day) => days.push(*day),
        }
    }
    days.sort_unstable();
    days.dedup();
    let [first, _, .., _] = days[..] else { return Step::Day };
    if days.iter().all(|day| months_between(first, *day).is_some()) {
        return Step::Month;
    }
    if days.iter().all(|day| (*day - first).num_days() % 7 == 0) {
        return Step::Week;
    }
    Step::Day
}

/// Builds a series with one value for each step from the first time to the last.
fn build_filled_series(
    name: String,
    step: Step,
    by_time: &ByTime,
    absent: Absent,
) -> Result<Series, TableError> {
    let ends = by_time.keys().next().copied().zip(by_time.keys().next_back().copied());
    let (first, last) = ends.ok_or(TableError::Empty)?;
    let mut values = Vec::new();
    let mut time = first;
    while time <= last {
        if values.len() == VALUES_MAX {
            return Err(TableError::TooLong { first: format_time(first), last: format_time(last) });
        }
        let missing = match absent {
            Absent::Gap => None,
            Absent::Zero => Some(0.0),
        };
        values.push(by_time.get(&time).map_or(missing, |counted| counted.count));
        match step.after(first, values.len()) {
            Some(next) => time = next,
            None => break,
        }
    }
    Ok(Series::counts(name, first, step, values)?)
}

/// Returns the names of the text columns in which two rows differ.
fn distinguishing_columns(
    grid: &Grid,
    first: usize,
    second: usize,
    columns: &Columns,
) -> Vec<String> {
    let (first, second) = (&grid.rows[first].1, &grid.rows[second].1);
    let others = grid.names.iter().enumerate().filter(|(at, _)| {
        let (a, b) = (first.get(*at).unwrap_or_default(), second.get(*at).unwrap_or_default());
        let is_word =
            |text: &str| !text.is_empty() && parse_number(text, Separator::Decimal).is_none();
        *at != columns.date && *at != columns.count && a != b && (is_word(a) || is_word(b))
    });
    others.map(|(_, name)| name.clone()).collect()
}

fn format_time(time: NaiveDateTime) -> String {
    let form = if time.hour() == 0 { "%Y-%m-%d" } else { "%Y-%m-%d %H:%M" };
    time.format(form).to_string()
}

fn truncate_cell(text: &str) -> String {
    text.chars().take(QUOTED_CHARS_MAX).collect()
}
