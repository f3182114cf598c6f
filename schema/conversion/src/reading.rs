//! The context for converting a sender's files. Site settings supply whatever the files leave
//! unspecified.

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, SecondsFormat, TimeZone as _};
use schema_types::time::Timestamp;

/// The context that a converter receives in addition to the bytes.
pub struct ConversionContext<'a> {
    /// The sending system.
    pub source: &'a str,
    /// When the bytes were received.
    pub received_at: Timestamp,
    /// Returns the UTC offset, in seconds east, for a sender's local time that has no offset.
    pub east_seconds: &'a (dyn Fn(NaiveDateTime) -> i32 + Sync),
}

impl std::fmt::Debug for ConversionContext<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { source, received_at, .. } = self;
        formatter
            .debug_struct("Reading")
            .field("source", source)
            .field("received_at", received_at)
            .finish_non_exhaustive()
    }
}

/// A time with the precision with which it was written.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Moment {
    /// A year.
    Year(i32),
    /// A month of a year.
    Month(i32, u32),
    /// A day.
    Day(NaiveDate),
    /// An instant, with the offset in which it was written.
    Instant(DateTime<FixedOffset>),
}

impl Moment {
    /// Formats the time as a FHIR `date` or `dateTime`.
    #[must_use]
    pub fn to_fhir(self) -> String {
        match self {
            Self::Year(year) => format!("{year:04}"),
            Self::Month(year, month) => format!("{year:04}-{month:02}"),
            Self::Day(day) => day.format("%Y-%m-%d").to_string(),
            Self::Instant(at) => at.to_rfc3339_opts(SecondsFormat::AutoSi, true),
        }
    }

    /// Formats the time as a FHIR `date`, without the time of day.
    #[must_use]
    pub fn to_fhir_date(self) -> String {
        match self {
            Self::Instant(at) => at.format("%Y-%m-%d").to_string(),
            Self::Year(_) | Self::Month(..) | Self::Day(_) => self.to_fhir(),
        }
    }
}

impl ConversionContext<'_> {
    /// Interprets a time without an offset in the sender's time zone.
    #[must_use]
    pub fn local(&self, at: NaiveDateTime) -> Moment {
        let offset = FixedOffset::east_opt((self.east_seconds)(at));
        let local = offset.and_then(|offset| offset.from_local_datetime(&at).single());
        Moment::Instant(local.unwrap_or_else(|| at.and_utc().fixed_offset()))
    }

    /// Parses a timestamp in the format of X12, CDA and HL7 v2: `YYYY[MM[DD[HH[MM[SS[.f]]]]]]`,
    /// optionally followed by `+HHMM`. Returns `None` if it is invalid.
    #[must_use]
    pub fn parse_compact_time(&self, text: &str) -> Option<Moment> {
        let text = text.trim();
        let (digits, offset) = match text.find(['+', '-']) {
            Some(at) => (text.get(..at)?, Some(offset_seconds(text.get(at..)?)?)),
            None => (text.strip_suffix('Z').unwrap_or(text), text.ends_with('Z').then_some(0)),
        };
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        if !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let number = |from: usize, to: usize| whole.get(from..to)?.parse::<u32>().ok();
        let year = i32::try_from(number(0, 4)?).ok()?;
        match whole.len() {
            4 => return Some(Moment::Year(year)),
            6 => {
                let month = number(4, 6).filter(|month| (1..=12).contains(month))?;
                return Some(Moment::Month(year, month));
            }
            8 | 10 | 12 | 14 => {}
            _ => return None,
        }
        let day = NaiveDate::from_ymd_opt(year, number(4, 6)?, number(6, 8)?)?;
        if whole.len() == 8 {
            return Some(Moment::Day(day));
        }
        let (minute, second) = (number(10, 12).unwrap_or(0), number(12, 14).unwrap_or(0));
        let nanos = format!("{fraction:0<9}").get(..9)?.parse().ok()?;
        let at = day.and_hms_nano_opt(number(8, 10)?, minute, second, nanos)?;
        let Some(offset) = offset else { return Some(self.local(at)) };
        let offset = FixedOffset::east_opt(offset)?;
        Some(Moment::Instant(offset.from_local_datetime(&at).single()?))
    }
}

/// Parses `+HHMM`, `+HH:MM` or `+HH` into seconds.
fn offset_seconds(text: &str) -> Option<i32> {
    let (sign, rest) = text.split_at_checked(1)?;
    let plain = rest.replace(':', "");
    if !plain.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let hours: i32 = plain.get(..2)?.parse().ok()?;
    let minutes: i32 = if plain.len() == 2 { 0 } else { plain.get(2..4)?.parse().ok()? };
    let seconds = (hours * 60 + minutes) * 60;
    (plain.len() <= 4 && minutes < 60 && hours < 15).then_some(if sign == "-" {
        -seconds
    } else {
        seconds
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compact_times_keep_their_precision_and_zone() {
        let reading = ConversionContext {
            source: "test",
            received_at: Timestamp::from_unix_micros(0),
            east_seconds: &|_| 7_200,
        };
        let cases = [
            ("2026", Some("2026")),
            ("202602", Some("2026-02")),
            ("20260228", Some("2026-02-28")),
            ("202602281405", Some("2026-02-28T14:05:00+02:00")),
            ("20260228140530.5-0500", Some("2026-02-28T14:05:30.500-05:00")),
            ("20260228140530+0000", Some("2026-02-28T14:05:30Z")),
            ("20260228140530Z", Some("2026-02-28T14:05:30Z")),
            ("20260230", None),
            ("202613", None),
            ("2026022", None),
            ("yesterday", None),
            ("20260228140530+9900", None),
            ("", None),
        ];
        for (text, expected) in cases {
            let read = reading.parse_compact_time(text).map(Moment::to_fhir);
            assert_eq!(read.as_deref(), expected, "{text}");
        }
    }
}
