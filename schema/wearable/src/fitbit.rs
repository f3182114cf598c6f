//! Reader for Fitbit CSV tables with daily, hourly, per-minute or individual values and a user in
//! each row. The rows of a day become one Observation (see `day`); daily tables produce one
//! Observation per metric.

mod clock;
mod columns;
mod days;

use std::collections::BTreeMap;

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, TimeDelta};
use clock::Clock;
use columns::{Columns, Kind, Span};
use schema_budget::Budget;
use schema_conversion::delimited::{self, RowFault, split_line};
use schema_conversion::{ConversionContext, Moment, PartList, Parts, Refusal};
use schema_types::Decimal;
use schema_types::error_code::ErrorCode;

use crate::day::{Amount, Day, Sample};
use crate::limits::{COLUMNS_MAX, DAY_ROWS_MAX, ROW_MEMORY_BYTES, SAMPLE_MEMORY_BYTES, USERS_MAX};
use crate::observation::MeasurementContext;
use crate::parts::{DeviceInfo, PersonPartsBuilder};
use crate::person::{Owner, Person};
use crate::skipped::{Problem, SkippedItems};
use crate::text::decoded;

/// A row of a table.
struct Row<'a> {
    number: usize,
    text: &'a str,
    cells: csv::StringRecord,
}

/// The rows of a table by user, and the rows without a user.
#[derive(Default)]
struct Table<'a> {
    users: BTreeMap<String, Vec<Row<'a>>>,
    left: SkippedItems,
    skipped: String,
}

fn header_error(code: ErrorCode, reason: &str) -> Refusal {
    Refusal::new(code, "row 1", reason)
}

/// Converts a table to `Part`s, which are groups of resources that are stored together. Every row
/// is included in the bytes of one `Part` (LOSS-1).
pub(crate) fn read(
    bytes: &[u8],
    reading: &ConversionContext<'_>,
    person: Option<&Person>,
) -> Result<Parts, Refusal> {
    let text = decoded(bytes);
    let (head, body) = split_line(text.trim_start_matches(['\r', '\n']));
    let (columns, (separator, column_count)) = header(head)?;
    let Table { users, mut left, skipped } =
        rows(body, &columns, separator, column_count, bytes.len())?;
    if users.is_empty() {
        return Err(header_error(ErrorCode::FileMissing, "the table has no readable rows"));
    }
    if person.is_some() && users.len() > 1 {
        let reason = "the table contains several users, but a single patient was named";
        return Err(header_error(ErrorCode::FilePerson, reason));
    }
    let times = users.values().enumerate().flat_map(|(user, rows)| {
        let columns = &columns;
        rows.iter().map(move |row| (user, columns.time(&row.cells)))
    });
    let clock = Clock::of(times);
    let reason =
        "hours occur twice a day because AM and PM were lost: the second occurrence is read as PM";
    let mut doubt = clock.has_lost_halves.then(|| Problem::value(columns.time_name(), reason));
    let mut parts = PartList::for_input(bytes.len());
    for (number, (user, rows)) in users.iter().enumerate() {
        // Daily rows are independent and can be converted in chunks; the values of a series cannot.
        let at_once = if columns.span == Span::Day { DAY_ROWS_MAX } else { rows.len() };
        let samples = at_once * columns.values.len();
        Budget::for_input(bytes.len()).charge(samples * SAMPLE_MEMORY_BYTES)?;
        for some in rows.chunks(at_once) {
            let owner = Owner::new(person, user, reading);
            let mut of_user = PersonPartsBuilder::new(owner, &format!("user {}", number + 1), None);
            if users.len() > 1 || some.len() < rows.len() {
                let texts = [head].into_iter().chain(some.iter().map(|row| row.text));
                of_user.bytes = texts.flat_map(str::bytes).collect();
            } else {
                of_user.left = std::mem::take(&mut left);
            }
            doubt
                .take()
                .into_iter()
                .for_each(|doubt| of_user.record_skipped(doubt.within("row 2")));
            add_rows(some, &columns, &clock, reading, &mut of_user);
            parts.extend(of_user.finish());
            parts.check()?;
        }
    }
    parts.extend(left.into_part([head, &skipped].concat().into_bytes()));
    if parts.is_empty() {
        return Err(header_error(ErrorCode::FileMissing, "the table has no readable rows"));
    }
    parts.finish()
}

/// Parses the header into the column roles, the separator and the column count.
fn header(head: &str) -> Result<(Columns, (u8, usize)), Refusal> {
    let count = |separator: &u8| head.bytes().filter(|byte| byte == separator).count();
    let separator = [b',', b';', b'\t'].into_iter().max_by_key(count).unwrap_or(b',');
    let row = delimited::rows(head, separator, COLUMNS_MAX, |_| false).next();
    let names = row.map_or(Ok(Vec::new()), |row| row.cells).map_err(|fault| match fault {
        RowFault::UnclosedQuote => header_error(ErrorCode::FileUnreadable, &fault.to_string()),
        RowFault::TooManyCells => header_error(ErrorCode::FileTooLarge, "has too many columns"),
    })?;
    let columns = Columns::of(&names.iter().map(|name| name.trim()).collect());
    let unknown =
        || header_error(ErrorCode::FileKind, "does not have the columns of a Fitbit table");
    Ok((columns.ok_or_else(unknown)?, (separator, names.len())))
}

fn rows<'a>(
    body: &'a str,
    columns: &Columns,
    separator: u8,
    column_count: usize,
    length: usize,
) -> Result<Table<'a>, Refusal> {
    let (mut table, mut budget) = (Table::default(), Budget::for_input(length));
    // Cells in these tables never contain line breaks, so every line is a row.
    for delimited::Row { line, text, cells } in
        delimited::rows(body, separator, column_count, |_| true)
    {
        let number = line + 1;
        let cells =
            cells.map_err(|fault| Problem::value("", fault.to_string())).and_then(|cells| {
                let cells: csv::StringRecord = cells.iter().map(|cell| cell.trim()).collect();
                let user = cells.get(columns.user).filter(|user| !user.is_empty());
                let user = user.ok_or_else(|| Problem::person("Id", "no user"))?.to_owned();
                Ok((user, cells))
            });
        match cells {
            Ok((user, cells)) => {
                budget.charge(ROW_MEMORY_BYTES + cells.len() * size_of::<usize>())?;
                table.users.entry(user).or_default().push(Row { number, text, cells });
            }
            Err(problem) => {
                table.left.push(problem.within(&format!("row {number}")));
                table.skipped.push_str(text);
            }
        }
        if table.users.len() > USERS_MAX {
            return Err(header_error(ErrorCode::FileTooLarge, "has too many users"));
        }
    }
    Ok(table)
}

fn add_rows(
    rows: &[Row<'_>],
    columns: &Columns,
    clock: &Clock,
    reading: &ConversionContext<'_>,
    parts: &mut PersonPartsBuilder,
) {
    let maker = DeviceInfo { manufacturer: "Fitbit".to_owned(), ..DeviceInfo::default() };
    let about = MeasurementContext {
        subject: parts.owner.link.clone(),
        device: parts.device(&maker),
        method: "",
    };
    let mut days = BTreeMap::<(Kind, NaiveDate), Vec<Sample>>::new();
    let mut halves = clock::MeridiemTracker::default();
    for Row { number, cells: row, .. } in rows {
        let place = format!("row {number}");
        let Some(at) = clock.read(columns.time(row)) else {
            parts.record_skipped(
                Problem::value(columns.time_name(), "is not a valid time").within(&place),
            );
            continue;
        };
        if columns.span == Span::Day {
            for problem in days::add(parts, &about, columns, row, &place, at.date()) {
                parts.record_skipped(problem.within(&place));
            }
            continue;
        }
        let at = if clock.has_lost_halves { halves.next(at) } else { at };
        for value in &columns.values {
            let text = row.get(value.column).unwrap_or_default();
            if text.is_empty() {
                continue;
            }
            let Some(number) = number_of(text) else {
                parts.record_skipped(
                    Problem::value(value.name.as_str(), "is not a number").within(&place),
                );
                continue;
            };
            let start = local(reading, at + TimeDelta::minutes(value.minute));
            let end = start + columns.span_of(value);
            let sample = Sample { start, end, value: number, place: place.clone() };
            days.entry((value.kind, start.date_naive())).or_default().push(sample);
        }
    }
    for ((kind, _), samples) in days {
        let code = kind.code();
        let is_sum = kind.amount() == Amount::Sum;
        let day = Day {
            name: kind.name(),
            code: &code,
            category: kind.category(),
            unit: kind.unit(),
            amount: kind.amount(),
            is_whole_day: is_sum,
            samples,
        };
        day.add(parts, &about);
    }
}

fn number_of(text: &str) -> Option<Decimal> {
    // Spreadsheets in some locales use a decimal comma.
    let text = text.replace(',', ".");
    text.parse().or_else(|_| Decimal::from_scientific(&text)).ok()
}

fn local(reading: &ConversionContext<'_>, at: NaiveDateTime) -> DateTime<FixedOffset> {
    match reading.local(at) {
        Moment::Instant(at) => at,
        Moment::Year(_) | Moment::Month(..) | Moment::Day(_) => at.and_utc().fixed_offset(),
    }
}
