//! Parses a cell as text, a number, a date, a time or a code, in common human-written formats.

use std::collections::BTreeMap;

use chrono::{NaiveDate, NaiveTime};
use schema_conversion::{ConversionContext, Moment};
use serde::Deserialize;
use serde_json::Value;

/// The conversion applied to a cell.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Filter {
    Text,
    Number,
    Date,
    Time,
    Code(BTreeMap<String, String>),
}

/// An error in parsing a cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CellError {
    pub(crate) column: String,
    pub(crate) reason: &'static str,
}

/// The cells of one row.
pub(crate) struct Reader<'a> {
    /// Column indices by lower-case column name.
    pub(crate) columns: &'a BTreeMap<String, usize>,
    pub(crate) row: &'a [&'a str],
    pub(crate) order: DateOrder,
    pub(crate) reading: &'a ConversionContext<'a>,
}

impl Filter {
    pub(crate) fn parse(
        name: &str,
        codes: &BTreeMap<String, BTreeMap<String, String>>,
    ) -> Result<Self, String> {
        Ok(match name {
            "" => Self::Text,
            "number" => Self::Number,
            "date" => Self::Date,
            "time" => Self::Time,
            other => match codes.get(other) {
                Some(codes) => Self::Code(codes.clone()),
                None => return Err(format!("the code list codes.{other} is not defined")),
            },
        })
    }
}

impl Reader<'_> {
    /// Returns the value of one cell, or of several cells joined by spaces. Empty cells give an
    /// empty string, regardless of the filter.
    pub(crate) fn cell(&self, columns: &[String], filter: &Filter) -> Result<Value, CellError> {
        let cells = columns.iter().map(|column| {
            let place = self.columns.get(column).copied();
            place.and_then(|place| self.row.get(place).copied()).unwrap_or_default().trim()
        });
        let text = cells.filter(|cell| !cell.is_empty()).collect::<Vec<_>>().join(" ");
        if text.is_empty() {
            return Ok(Value::from(""));
        }
        let refuse = |reason| CellError { column: columns.join(" + "), reason };
        Ok(match filter {
            Filter::Text => Value::from(text),
            Filter::Number => number(&text).ok_or_else(|| refuse("invalid number"))?,
            Filter::Date => {
                let moment = self.moment(&text).map_err(refuse)?;
                Value::from(moment.to_fhir_date())
            }
            Filter::Time => Value::from(self.moment(&text).map_err(refuse)?.to_fhir()),
            Filter::Code(codes) => match codes.get(&text.to_lowercase()) {
                Some(becomes) => Value::from(becomes.clone()),
                None => return Err(refuse("a code that is not in the mapping")),
            },
        })
    }

    /// Parses a date or time in a common spreadsheet format.
    fn moment(&self, text: &str) -> Result<Moment, &'static str> {
        const NO_TIME: &str = "invalid date or time";
        if text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_digit()) {
            return self.reading.parse_compact_time(text).ok_or(NO_TIME);
        }
        if let Ok(at) = chrono::DateTime::parse_from_rfc3339(&text.replacen(' ', "T", 1)) {
            return Ok(Moment::Instant(at));
        }
        let (day, time) = match text.split_once(['T', ' ']) {
            Some((day, time)) => (day, time.trim()),
            None => (text, ""),
        };
        let day = self.day(day.trim_end_matches(','))?;
        if time.is_empty() {
            return Ok(Moment::Day(day));
        }
        let clock = time.to_uppercase().replace("A.M.", "AM").replace("P.M.", "PM");
        let spellings = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p", "%I:%M%p", "%H.%M"];
        let mut read = spellings.iter().map(|form| NaiveTime::parse_from_str(&clock, form));
        let time = read.find_map(Result::ok).ok_or(NO_TIME)?;
        Ok(self.reading.local(day.and_time(time)))
    }

    fn day(&self, text: &str) -> Result<NaiveDate, &'static str> {
        const NO_DATE: &str = "invalid date";
        let separator = text.find(['.', '/', '-']).and_then(|at| text.get(at..=at));
        let separator = separator.ok_or(NO_DATE)?;
        let parts: Vec<&str> = text.split(separator).filter(|part| !part.is_empty()).collect();
        let [first, second, third] = parts[..] else { return Err(NO_DATE) };
        let number = |part: &str| part.trim().parse::<u32>().map_err(|_| NO_DATE);
        let date = |year: u32, month, day| {
            let year = i32::try_from(year).map_err(|_| NO_DATE)?;
            NaiveDate::from_ymd_opt(year, month, day).ok_or("a date that does not exist")
        };
        if first.len() == 4 {
            return date(number(first)?, number(second)?, number(third)?);
        }
        if third.len() != 4 {
            return Err("a date without its century");
        }
        let (first, second, year) = (number(first)?, number(second)?, number(third)?);
        match self.order {
            _ if separator == "." => date(year, second, first),
            DateOrder::DayFirst => date(year, second, first),
            DateOrder::MonthFirst => date(year, first, second),
            DateOrder::Unknown if first > 12 => date(year, second, first),
            DateOrder::Unknown if second > 12 || first == second => date(year, first, second),
            DateOrder::Unknown => Err(
                "ambiguous order of day and month (set dates = \"day first\" or \"month first\")",
            ),
        }
    }
}

/// Parses a number, preserving its precision. Also accepts `1,5`, `1.234,5`, `1,234.5` and `1 234`.
fn number(text: &str) -> Option<Value> {
    let plain: String = text.chars().filter(|letter| !letter.is_whitespace()).collect();
    let (dot, comma) = (plain.rfind('.'), plain.rfind(','));
    let plain = match (dot, comma) {
        (Some(dot), Some(comma)) if dot < comma => plain.replace('.', "").replace(',', "."),
        (Some(_), Some(_)) => plain.replace(',', ""),
        // A single comma is ambiguous and is read as a decimal comma. Several commas are thousands
        // separators.
        (None, Some(_)) if plain.matches(',').count() > 1 => plain.replace(',', ""),
        (None, Some(_)) => plain.replace(',', "."),
        _ => plain,
    };
    let plain = plain.trim_start_matches('+');
    let (sign, digits) = plain.strip_prefix('-').map_or(("", plain), |digits| ("-", digits));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let whole = whole.trim_start_matches('0');
    let whole = if whole.is_empty() { "0" } else { whole };
    let point = if fraction.is_empty() { "" } else { "." };
    let number = format!("{sign}{whole}{point}{fraction}");
    if !digits.bytes().any(|byte| byte.is_ascii_digit()) {
        return None;
    }
    serde_json::from_str::<serde_json::Number>(&number).ok().map(Value::Number)
}

/// The order of day and month in dates written with slashes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
pub(crate) enum DateOrder {
    /// Only unambiguous dates are accepted.
    #[default]
    #[serde(rename = "")]
    Unknown,
    #[serde(rename = "day first")]
    DayFirst,
    #[serde(rename = "month first")]
    MonthFirst,
}

#[cfg(test)]
mod tests {
    use schema_types::time::Timestamp;

    use super::*;

    fn read(text: &str, filter: &Filter, order: DateOrder) -> Result<String, &'static str> {
        let columns = BTreeMap::from([("a".to_owned(), 0)]);
        let row = [text];
        let received_at = Timestamp::from_unix_micros(0);
        let reading = ConversionContext { source: "t", received_at, east_seconds: &|_| 3_600 };
        let reader = Reader { columns: &columns, row: &row, order, reading: &reading };
        let cell = reader.cell(&["a".to_owned()], filter);
        cell.map(|value| value.to_string().trim_matches('"').to_owned())
            .map_err(|error| error.reason)
    }

    #[test]
    fn common_number_formats_are_parsed() {
        let cases = [
            ("72", Some("72")),
            ("7.20", Some("7.20")),
            ("36,6", Some("36.6")),
            ("1.234,50", Some("1234.50")),
            ("1,234.5", Some("1234.5")),
            ("1,234,567", Some("1234567")),
            ("+007", Some("7")),
            ("-0,5", Some("-0.5")),
            (".5", Some("0.5")),
            ("12 000", Some("12000")),
            ("72 bpm", None),
            ("-", None),
        ];
        for (text, expected) in cases {
            let found = read(text, &Filter::Number, DateOrder::Unknown).ok();
            assert_eq!(found.as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn spreadsheet_time_formats_are_parsed() {
        use DateOrder::{DayFirst, MonthFirst, Unknown};
        let cases = [
            ("28.2.2026 14:05", Unknown, Some("2026-02-28T14:05:00+01:00")),
            ("2026-02-28T14:05:00Z", Unknown, Some("2026-02-28T14:05:00Z")),
            ("2026-02-28 14:05", Unknown, Some("2026-02-28T14:05:00+01:00")),
            ("2/3/2026 2:05 PM", MonthFirst, Some("2026-02-03T14:05:00+01:00")),
            ("02/03/2026", DayFirst, Some("2026-03-02")),
            ("02/28/2026", Unknown, Some("2026-02-28")),
            ("02/03/2026", Unknown, None),
            ("28.02.26", Unknown, None),
            ("20260228", Unknown, Some("2026-02-28")),
            ("31.02.2026", Unknown, None),
            ("soon", Unknown, None),
        ];
        for (text, order, expected) in cases {
            let found = read(text, &Filter::Time, order).ok();
            assert_eq!(found.as_deref(), expected, "{text}");
        }
    }
}
