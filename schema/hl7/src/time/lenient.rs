//! Lenient parsing of non-standard dates and times: with separators, with a colon in the offset, or
//! with zeros for an unknown day. Unspecified parts are omitted from the result.

use chrono::{Duration, NaiveDateTime};
use schema_types::time::{Precision, StatedTime, Timestamp};

use super::zone::SourceZone;
use super::{NOT_A_TIME, iso_date, parse_local, parse_offset};

/// The result of parsing a time field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeValue {
    /// A valid time, with the precision at which it was specified.
    Time(StatedTime),
    /// An empty field, or a placeholder for an unknown time (`00000000`, `99999999`).
    Unknown,
    /// Text that is not a time. Contains the reason, without the value.
    Unreadable(&'static str),
}

/// Placeholders that senders use for an unknown time.
const UNKNOWN_WORDS: [&str; 8] = ["\"\"", "?", "U", "UNK", "UNKNOWN", "NULL", "N/A", "NA"];
/// The minimum and maximum dates of many databases, which exports often use as placeholders.
const UNKNOWN_DAYS: [&str; 2] = ["00010101", "99991231"];

/// Parses a date and time. A value without an offset is interpreted in `zone`. A local time that is
/// ambiguous because of daylight saving resolves to the earlier instant.
#[must_use]
pub fn parse_time_in(text: &str, zone: &SourceZone) -> TimeValue {
    read(text, *zone, None)
}

/// Like [`parse_time_in`], for an event that cannot be after `limit`. For example, an observation
/// cannot be later than the message that reports it. An ambiguous local time resolves to the later
/// instant unless that is after `limit`.
#[must_use]
pub fn parse_time_before(text: &str, zone: &SourceZone, limit: Timestamp) -> TimeValue {
    read(text, *zone, Some(limit))
}

/// Parses a date into ISO 8601 at its original precision (`1961`, `1961-05`, `1961-05-04`). Returns
/// `None` if the date is unknown.
///
/// # Errors
/// Fails if the text is not a date or the day does not exist. The reason does not contain the
/// value.
pub fn parse_date(text: &str) -> Result<Option<String>, &'static str> {
    let Some(written) = TimeDigits::of(text)? else { return Ok(None) };
    let (_, precision) = written.local()?;
    Ok(Some(iso_date(&written.digits, precision)))
}

fn read(text: &str, zone: SourceZone, limit: Option<Timestamp>) -> TimeValue {
    let stated = TimeDigits::of(text).and_then(|written| {
        let Some(written) = written else { return Ok(None) };
        let (local, precision) = written.local()?;
        let zone = written.offset_minutes.map_or(zone, SourceZone::fixed);
        let at = zone.instant(local, limit);
        Ok(Some(StatedTime { at, precision, offset_minutes: written.offset_minutes }))
    });
    match stated {
        Ok(Some(time)) => TimeValue::Time(time),
        Ok(None) => TimeValue::Unknown,
        Err(reason) => TimeValue::Unreadable(reason),
    }
}

/// A time normalised to HL7 digits, fraction and offset.
struct TimeDigits {
    digits: String,
    fraction: Option<String>,
    offset_minutes: Option<i16>,
}

impl TimeDigits {
    /// Parses `text`. Returns `None` for a placeholder that means an unknown time.
    fn of(text: &str) -> Result<Option<Self>, &'static str> {
        let text = text.trim();
        if text.is_empty() || UNKNOWN_WORDS.iter().any(|word| word.eq_ignore_ascii_case(text)) {
            return Ok(None);
        }
        let mut rest = UnreadText(text);
        let mut digits = rest.date().ok_or(NOT_A_TIME)?;
        if digits.len() == 8 {
            rest.0 = rest.0.strip_prefix(['T', 't']).unwrap_or(rest.0).trim_start();
            digits.push_str(&rest.time_of_day().ok_or(NOT_A_TIME)?);
        }
        let mut fraction = rest.fraction();
        if fraction.is_none() && digits.len() > 14 {
            fraction = Some(digits.split_off(14));
        }
        let offset_minutes = rest.offset()?;
        if is_unknown(&digits) {
            return Ok(None);
        }
        cut_unknown_parts(&mut digits, &mut fraction);
        Ok(Some(Self { digits, fraction, offset_minutes }))
    }

    fn local(&self) -> Result<(NaiveDateTime, Precision), &'static str> {
        // Hour 24 denotes the end of the day.
        let is_end_of_day = self.digits.get(8..10) == Some("24")
            && self.digits[10..]
                .bytes()
                .chain(self.fraction.iter().flat_map(|text| text.bytes()))
                .all(|digit| digit == b'0');
        if !is_end_of_day {
            return parse_local(&self.digits, self.fraction.as_deref());
        }
        let digits = format!("{}00{}", &self.digits[..8], &self.digits[10..]);
        let (local, precision) = parse_local(&digits, self.fraction.as_deref())?;
        Ok((local + Duration::days(1), precision))
    }
}

fn is_unknown(digits: &str) -> bool {
    let date = digits.get(..8).unwrap_or(digits);
    let all = |digit: u8| date.bytes().all(|byte| byte == digit);
    all(b'0') || all(b'9') || UNKNOWN_DAYS.contains(&date)
}

/// Truncates the value at a month or day written as `00` or `99`, which means unknown.
fn cut_unknown_parts(digits: &mut String, fraction: &mut Option<String>) {
    let is_unknown = |at: &usize| matches!(digits.get(*at..at + 2), Some("00" | "99"));
    if let Some(at) = [4, 6].into_iter().find(is_unknown) {
        digits.truncate(at);
        *fraction = None;
    }
}

/// The remaining input.
struct UnreadText<'a>(&'a str);

impl<'a> UnreadText<'a> {
    fn digits(&mut self) -> &'a str {
        let end = self.0.find(|next: char| !next.is_ascii_digit()).unwrap_or(self.0.len());
        let (digits, rest) = self.0.split_at(end);
        self.0 = rest;
        digits
    }

    /// Reads one or two digits after `separator` and pads them to two.
    fn pair_after(&mut self, separator: char) -> Option<String> {
        let mut rest = UnreadText(self.0.strip_prefix(separator)?);
        let digits = rest.digits();
        if !matches!(digits.len(), 1 | 2) {
            return None;
        }
        self.0 = rest.0;
        Some(format!("{digits:0>2}"))
    }

    /// Reads a date and returns its digits, year first. A date without separators may include the
    /// digits of the time.
    fn date(&mut self) -> Option<String> {
        let first = self.digits();
        if first.len() == 4 {
            let separator = self.0.chars().next().filter(|next| "-/.".contains(*next));
            let month = separator.and_then(|separator| self.pair_after(separator));
            let Some(month) = month else { return Some(first.to_owned()) };
            let day = separator.and_then(|separator| self.pair_after(separator));
            return Some([first, &month, &day.unwrap_or_default()].concat());
        }
        if matches!(first.len(), 1 | 2) {
            // By convention, dot-separated dates start with the day.
            let month = self.pair_after('.')?;
            self.0 = self.0.strip_prefix('.')?;
            let year = self.digits();
            return (year.len() == 4).then(|| format!("{year}{month}{first:0>2}"));
        }
        Some(first.to_owned()).filter(|digits| !digits.is_empty())
    }

    /// Reads the digits of the time of day after a date. They are empty if there is no time.
    fn time_of_day(&mut self) -> Option<String> {
        let first = self.digits();
        if !self.0.starts_with(':') {
            return Some(first.to_owned());
        }
        let mut digits = format!("{first:0>2}");
        while self.0.starts_with(':') {
            digits.push_str(&self.pair_after(':')?);
        }
        Some(digits)
    }

    fn fraction(&mut self) -> Option<String> {
        self.0 = self.0.strip_prefix(['.', ','])?;
        Some(self.digits().to_owned())
    }

    /// Parses the UTC offset at the end of the text.
    fn offset(&mut self) -> Result<Option<i16>, &'static str> {
        let text = self.0.trim();
        if text.is_empty() {
            return Ok(None);
        }
        if ["Z", "UTC", "GMT"].iter().any(|name| name.eq_ignore_ascii_case(text)) {
            return Ok(Some(0));
        }
        if !text.starts_with(['+', '-']) {
            return Err(NOT_A_TIME);
        }
        let plain = text.replace(':', "");
        let full = if plain.len() == 3 { format!("{plain}00") } else { plain };
        parse_offset(&full).map(Some)
    }
}
