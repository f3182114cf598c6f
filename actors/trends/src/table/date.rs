//! Parses dates in common formats: days, hours, ISO weeks and months.

use chrono::{Datelike, NaiveDate, NaiveDateTime, NaiveTime, Weekday};

/// The order of day and month in ambiguous dates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DayOrder {
    /// Infer the order from the column: a component of 13 or more must be the day.
    #[default]
    AsShown,
    /// `02/03/2026` is in March.
    DayFirst,
    /// `02/03/2026` is in February.
    MonthFirst,
}

/// A parsed date or time, with the precision in which it was written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ParsedTime {
    Month(NaiveDate),
    /// An ISO week, represented by its Monday.
    Week(NaiveDate),
    Day(NaiveDate),
    Hour(NaiveDateTime),
}

/// The reason why a text cannot be parsed as a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DateParseError {
    /// The order of day and month is ambiguous.
    Ambiguous,
    Reason(&'static str),
}

const NO_DATE: DateParseError = DateParseError::Reason("is not a date");
const NONEXISTENT_DATE: DateParseError = DateParseError::Reason("is a date that does not exist");

impl ParsedTime {
    pub(super) fn parse(text: &str, order: DayOrder) -> Result<Self, DateParseError> {
        let upper = text.to_uppercase();
        if let Some(week) = parse_week(&upper) {
            return week.map(Self::Week);
        }
        let (day, time) = match upper.split_once(['T', ' ']) {
            Some((day, time)) if time.contains(':') => (day.trim_end_matches(','), time.trim()),
            _ => (upper.as_str(), ""),
        };
        if let Some(month) = parse_month(day) {
            return month.map(Self::Month);
        }
        let day = parse_day(day, order)?;
        if time.is_empty() {
            return Ok(Self::Day(day));
        }
        // Ignore the time zone: it is the same throughout the column and does not affect the order.
        let clock = time.trim_end_matches('Z').split(['+', '-']).next().unwrap_or_default().trim();
        let spellings = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p", "%I:%M%p"];
        let mut read = spellings.iter().map(|form| NaiveTime::parse_from_str(clock, form));
        let clock = read
            .find_map(Result::ok)
            .ok_or(DateParseError::Reason("has an invalid time of day"))?;
        Ok(Self::Hour(day.and_time(clock)))
    }

    /// Returns the start of the period.
    pub(super) fn start(self) -> NaiveDateTime {
        match self {
            Self::Month(day) | Self::Week(day) | Self::Day(day) => day.and_time(NaiveTime::MIN),
            Self::Hour(at) => at,
        }
    }
}

/// Splits a text into its runs of digits.
fn digits(text: &str) -> Vec<&str> {
    text.split(|letter: char| !letter.is_ascii_digit()).filter(|part| !part.is_empty()).collect()
}

/// Parses an ISO week such as `2026-W05`, `2026W5`, `W05/2026` or `KW 5 2026`. Returns `None` if
/// the text does not look like a week.
fn parse_week(text: &str) -> Option<Result<NaiveDate, DateParseError>> {
    if !text.contains('W')
        || text.chars().any(|letter| letter.is_alphabetic() && !"KW".contains(letter))
    {
        return None;
    }
    let (year, week) = match digits(text)[..] {
        [year, week] if year.len() == 4 && week.len() < 3 => (year, week),
        [week, year] if year.len() == 4 && week.len() < 3 => (year, week),
        _ => return Some(Err(NO_DATE)),
    };
    let monday = year.parse().ok().zip(week.parse().ok());
    let monday =
        monday.and_then(|(year, week)| NaiveDate::from_isoywd_opt(year, week, Weekday::Mon));
    Some(monday.ok_or(DateParseError::Reason("is a week that does not exist")))
}

/// Parses a month such as `2026-12`, `12/2026`, `12.2026`, `Dec 2026` or `December 2026`. Returns
/// `None` if the text does not look like a month.
fn parse_month(text: &str) -> Option<Result<NaiveDate, DateParseError>> {
    let named = ["%d %b %Y", "%d %B %Y", "%d %b-%Y"].into_iter();
    let mut named = named.map(|form| NaiveDate::parse_from_str(&format!("1 {text}"), form));
    if let Some(month) = named.find_map(Result::ok) {
        return Some(Ok(month));
    }
    let is_plain = text.bytes().all(|byte| byte.is_ascii_digit() || b"-/.".contains(&byte));
    let (year, month) = match digits(text)[..] {
        [year, month] | [month, year] if is_plain && year.len() == 4 && month.len() < 3 => {
            (year, month)
        }
        _ => return None,
    };
    let first = year.parse().ok().zip(month.parse().ok());
    let first = first.and_then(|(year, month)| NaiveDate::from_ymd_opt(year, month, 1));
    Some(first.ok_or(DateParseError::Reason("is a month that does not exist")))
}

fn parse_day(text: &str, order: DayOrder) -> Result<NaiveDate, DateParseError> {
    let named = ["%d %b %Y", "%d %B %Y", "%d-%b-%Y", "%b %d, %Y", "%B %d, %Y"].into_iter();
    let mut named = named.map(|form| NaiveDate::parse_from_str(text, form));
    if let Some(day) = named.find_map(Result::ok) {
        return Ok(day);
    }
    if text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return NaiveDate::parse_from_str(text, "%Y%m%d").map_err(|_| NONEXISTENT_DATE);
    }
    if !text.bytes().all(|byte| byte.is_ascii_digit() || b"-/.".contains(&byte)) {
        return Err(NO_DATE);
    }
    let [first, second, third] = digits(text)[..] else { return Err(NO_DATE) };
    let number = |part: &str| part.parse::<u32>().map_err(|_| NO_DATE);
    let date = |year: &str, month, day| {
        let year = year.parse().map_err(|_| NO_DATE)?;
        NaiveDate::from_ymd_opt(year, month, day).ok_or(NONEXISTENT_DATE)
    };
    if first.len() == 4 {
        return date(first, number(second)?, number(third)?);
    }
    if third.len() != 4 {
        return Err(DateParseError::Reason("does not have a four-digit year"));
    }
    let (first, second) = (number(first)?, number(second)?);
    match order {
        // Dates separated by dots always start with the day.
        _ if text.contains('.') => date(third, second, first),
        DayOrder::DayFirst => date(third, second, first),
        DayOrder::MonthFirst => date(third, first, second),
        DayOrder::AsShown if first > 12 => date(third, second, first),
        DayOrder::AsShown if second > 12 || first == second => date(third, first, second),
        DayOrder::AsShown => Err(DateParseError::Ambiguous),
    }
}

/// Infers the order of day and month from one date, if possible.
pub(super) fn infer_day_order(text: &str) -> Option<DayOrder> {
    let [first, second, year] = digits(text)[..] else { return None };
    let (first, second): (u32, u32) = (first.parse().ok()?, second.parse().ok()?);
    match (first, second) {
        _ if year.len() != 4 || text.contains('.') => None,
        (13..=31, _) => Some(DayOrder::DayFirst),
        (_, 13..=31) => Some(DayOrder::MonthFirst),
        _ => None,
    }
}

/// Returns the number of months between two dates, if both fall on the same day of the month.
pub(super) fn months_between(first: NaiveDate, later: NaiveDate) -> Option<i32> {
    let months = |day: NaiveDate| day.year() * 12 + i32::try_from(day.month0()).unwrap_or_default();
    (first.day() == later.day()).then(|| months(later) - months(first))
}
