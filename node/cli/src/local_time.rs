//! Parses and displays times in the user's time zone, with its offset. Machine-readable output and
//! requests to a node always use UTC.

use std::sync::OnceLock;

use chrono::offset::MappedLocalTime;
use chrono::{
    DateTime, Days, FixedOffset, Local, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat,
    TimeDelta, TimeZone, Utc,
};
use schema_env::Clock;
use schema_env::real::RealClock;

/// Examples of valid times, for error messages.
const EXAMPLES: &str = "write for example 2026-01-31, '2026-01-31 08:00', 2026-01-31T08:00:00Z, \
                        08:00, now, yesterday or '2h ago'";

/// The user's time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Zone {
    Utc,
    /// A zone named by `TZ`. Its rules are compiled in.
    Named(chrono_tz::Tz),
    /// The system time zone, or a rule specified in `TZ`.
    System,
}

static ZONE: OnceLock<Zone> = OnceLock::new();

/// Sets the time zone once: UTC, the zone named by `TZ`, or the system zone.
pub fn set(is_utc: bool, named: Option<&str>) {
    let named = named.map(|name| name.trim_start_matches(':')).and_then(|name| name.parse().ok());
    let zone = if is_utc { Zone::Utc } else { named.map_or(Zone::System, Zone::Named) };
    // The result is ignored, because `main` calls this only once and tests do not call it.
    let _is_first = ZONE.set(zone);
}

fn zone() -> Zone {
    *ZONE.get_or_init(|| Zone::System)
}

impl Zone {
    fn of(self, at: DateTime<Utc>) -> DateTime<FixedOffset> {
        match self {
            Self::Utc => at.fixed_offset(),
            Self::Named(zone) => at.with_timezone(&zone).fixed_offset(),
            Self::System => at.with_timezone(&Local).fixed_offset(),
        }
    }

    fn read(self, time: &NaiveDateTime) -> MappedLocalTime<DateTime<Utc>> {
        match self {
            Self::Utc => MappedLocalTime::Single(time.and_utc()),
            Self::Named(zone) => zone.from_local_datetime(time).map(|at| at.to_utc()),
            Self::System => Local.from_local_datetime(time).map(|at| at.to_utc()),
        }
    }

    /// Returns the start of a day in this zone.
    fn day(self, date: NaiveDate) -> Result<DateTime<Utc>, String> {
        let midnight = date.and_time(NaiveTime::MIN);
        // Some zones skip midnight when daylight saving time starts.
        let first = |time: NaiveDateTime| self.read(&time).earliest();
        let found = first(midnight).or_else(|| first(midnight + TimeDelta::hours(1)));
        found.ok_or_else(|| format!("the date {date} does not exist in this time zone"))
    }

    /// Converts a wall-clock time in this zone to UTC.
    fn wall(self, time: NaiveDateTime) -> Result<DateTime<Utc>, String> {
        let formatted = time.format("%Y-%m-%d %H:%M");
        match self.read(&time) {
            MappedLocalTime::Single(at) => Ok(at),
            MappedLocalTime::Ambiguous(first, _) => {
                let offset = self.of(first).format("%:z").to_string();
                Err(format!(
                    "{formatted} occurs twice because of a clock change: add an offset, as in \
                     {formatted}{offset}"
                ))
            }
            MappedLocalTime::None => Err(format!(
                "{formatted} does not exist because clocks are put forward at that time"
            )),
        }
    }
}

/// Parses a time entered by the user and returns it as RFC 3339 in UTC. A time without an offset is
/// in the user's zone.
///
/// # Errors
/// Returns a message with the error and examples of valid times.
pub fn argument(text: &str) -> Result<String, String> {
    let now = DateTime::from_timestamp_micros(RealClock::new().wall_unix_micros());
    let at = read(zone(), now.unwrap_or_default(), text)?;
    Ok(at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
}

fn read(zone: Zone, now: DateTime<Utc>, text: &str) -> Result<DateTime<Utc>, String> {
    let unknown = || format!("not a time; {EXAMPLES}");
    let text = text.trim().to_ascii_lowercase();
    let today = zone.of(now).date_naive();
    let day = |date: Option<NaiveDate>| zone.day(date.ok_or_else(unknown)?);
    match text.as_str() {
        "now" => return Ok(now),
        "today" => return day(Some(today)),
        "yesterday" => return day(today.checked_sub_days(Days::new(1))),
        "tomorrow" => return day(today.checked_add_days(Days::new(1))),
        _ => {}
    }
    if let Some(span) = text.strip_suffix("ago") {
        let at = parse_duration(span).and_then(|span| now.checked_sub_signed(span));
        return at.ok_or_else(unknown);
    }
    if let Some(span) = text.strip_prefix("in ") {
        let at = parse_duration(span).and_then(|span| now.checked_add_signed(span));
        return at.ok_or_else(unknown);
    }
    if let Some(time) = time_of(&text) {
        return zone.wall(today.and_time(time));
    }
    let (date, time) = text.split_once(['t', ' ']).unwrap_or((&text, ""));
    let date = date_of(date).ok_or_else(unknown)?;
    if time.trim().is_empty() {
        return zone.day(date);
    }
    let (time, offset) = split_offset(time.trim());
    let time = date.and_time(time_of(time).ok_or_else(unknown)?);
    match offset {
        "" => zone.wall(time),
        offset => {
            let seconds = offset_of(offset).ok_or_else(unknown)?;
            time.and_utc().checked_sub_signed(TimeDelta::seconds(seconds)).ok_or_else(unknown)
        }
    }
}

/// Parses a duration such as `2h` or `30 minutes`.
fn parse_duration(text: &str) -> Option<TimeDelta> {
    let text = text.trim();
    let (count, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
    let count = count.parse::<i64>().ok()?;
    match unit.trim() {
        "s" | "sec" | "secs" | "second" | "seconds" => TimeDelta::try_seconds(count),
        "m" | "min" | "mins" | "minute" | "minutes" => TimeDelta::try_minutes(count),
        "h" | "hr" | "hrs" | "hour" | "hours" => TimeDelta::try_hours(count),
        "d" | "day" | "days" => TimeDelta::try_days(count),
        "w" | "week" | "weeks" => TimeDelta::try_weeks(count),
        _ => None,
    }
}

/// Parses a full date, or a month or year as its first day.
fn date_of(text: &str) -> Option<NaiveDate> {
    let whole = match text.len() {
        4 => format!("{text}-01-01"),
        7 => format!("{text}-01"),
        _ => text.to_owned(),
    };
    // Require a four-digit year first. Otherwise a date in another order could be misread.
    let is_year_first = whole.find('-') == Some(4);
    let date = NaiveDate::parse_from_str(&whole, "%Y-%m-%d").ok().filter(|_| is_year_first);
    date.or_else(|| NaiveDate::parse_from_str(text, "%d.%m.%Y").ok())
}

fn time_of(text: &str) -> Option<NaiveTime> {
    let forms = ["%H:%M:%S%.f", "%H:%M"];
    forms.iter().find_map(|form| NaiveTime::parse_from_str(text, form).ok())
}

/// Splits a time from its offset. The offset is empty if there is none.
fn split_offset(text: &str) -> (&str, &str) {
    let at = text.find(['z', 'u', '+', '-', ' ']).unwrap_or(text.len());
    let (time, offset) = text.split_at(at);
    (time, offset.trim())
}

/// Parses `z`, `utc`, `+01:00`, `+0100` or `+01` as seconds east of UTC.
fn offset_of(text: &str) -> Option<i64> {
    if matches!(text, "z" | "utc") {
        return Some(0);
    }
    let (sign, digits) = match text.split_at_checked(1)? {
        ("+", digits) => (1, digits),
        ("-", digits) => (-1, digits),
        _ => return None,
    };
    let digits = digits.replace(':', "");
    let number = |range| digits.get(range).and_then(|text: &str| text.parse::<i64>().ok());
    let minutes = match digits.len() {
        2 => 0,
        4 => number(2..4)?,
        _ => return None,
    };
    let hours = number(0..2)?;
    (hours < 24 && minutes < 60).then_some(sign * (hours * 3_600 + minutes * 60))
}

/// Formats a timestamp for display in the user's zone, with its offset and without fractional
/// seconds. Dates and other text are returned unchanged.
pub fn format_local(text: &str) -> String {
    format_in_zone(zone(), text)
}

fn format_in_zone(zone: Zone, text: &str) -> String {
    let Some(at) = instant(text) else { return text.to_owned() };
    let at = zone.of(at);
    let form = if at.offset().local_minus_utc() == 0 { "Z" } else { "%:z" };
    at.format(&format!("%Y-%m-%d %H:%M:%S{form}")).to_string()
}

/// Parses an RFC 3339 timestamp from a node.
fn instant(text: &str) -> Option<DateTime<Utc>> {
    let is_whole = text.as_bytes().get(10) == Some(&b'T');
    DateTime::parse_from_rfc3339(text).ok().filter(|_| is_whole).map(|at| at.to_utc())
}

#[cfg(test)]
mod tests {
    use super::*;

    const BERLIN: Zone = Zone::Named(chrono_tz::Europe::Berlin);

    fn typed(text: &str) -> Result<String, String> {
        let now = instant("2026-03-10T12:30:00Z").unwrap();
        read(BERLIN, now, text).map(|at| at.to_rfc3339_opts(SecondsFormat::AutoSi, true))
    }

    #[test]
    fn common_time_formats_are_accepted() {
        let cases = [
            ("2026-01-31T08:00:00Z", "2026-01-31T08:00:00Z"),
            ("2026-01-31T08:00:00.25+05:30", "2026-01-31T02:30:00.250Z"),
            ("2026-07-31", "2026-07-30T22:00:00Z"),
            ("2026-07", "2026-06-30T22:00:00Z"),
            ("2026", "2025-12-31T23:00:00Z"),
            ("31.01.2026 08:00", "2026-01-31T07:00:00Z"),
            ("2026-01-31 08:00", "2026-01-31T07:00:00Z"),
            ("2026-07-31t08:00:09", "2026-07-31T06:00:09Z"),
            ("2026-01-31 08:00 +0100", "2026-01-31T07:00:00Z"),
            ("2026-01-31 08:00-05", "2026-01-31T13:00:00Z"),
            ("2026-01-31 08:00 UTC", "2026-01-31T08:00:00Z"),
            ("Now", "2026-03-10T12:30:00Z"),
            ("today", "2026-03-09T23:00:00Z"),
            ("yesterday", "2026-03-08T23:00:00Z"),
            ("08:15", "2026-03-10T07:15:00Z"),
            ("2h ago", "2026-03-10T10:30:00Z"),
            ("30 minutes ago", "2026-03-10T12:00:00Z"),
            ("in 2 days", "2026-03-12T12:30:00Z"),
        ];
        for (text, expected) in cases {
            assert_eq!(typed(text).as_deref(), Ok(expected), "{text}");
        }
    }

    #[test]
    fn invalid_time_error_includes_an_example() {
        let wrong = ["", "T", "soon", "2026-13-01", "26-01-31", "01/31/2026", "2 moons ago", "ago"];
        let more = ["2026-01-31 25:00", "2026-01-31 08:00+99", "2026-01-31T08:00:00ZZ", "é ago"];
        for text in wrong.into_iter().chain(more) {
            let message = typed(text).unwrap_err();
            assert!(message.contains("2026-01-31 08:00"), "{text}: {message}");
        }
    }

    #[test]
    fn ambiguous_and_nonexistent_times_are_rejected() {
        let twice = typed("2026-10-25 02:30").unwrap_err();
        assert!(twice.contains("02:30+02:00"), "{twice}");
        assert_eq!(typed("2026-10-25 02:30+01:00").as_deref(), Ok("2026-10-25T01:30:00Z"));
        assert!(typed("2026-03-29 02:30").unwrap_err().contains("forward"));
    }

    #[test]
    fn instants_are_shown_with_their_offset() {
        let summer = "2026-07-02T23:04:05.678901Z";
        assert_eq!(format_in_zone(BERLIN, summer), "2026-07-03 01:04:05+02:00");
        assert_eq!(format_in_zone(Zone::Utc, summer), "2026-07-02 23:04:05Z");
        for other in ["", "1950-01-01", "ICU1", "2026-07-02 23:04:05Z"] {
            assert_eq!(format_in_zone(BERLIN, other), other);
        }
        let again = typed("2026-07-03 01:04:05+02:00");
        assert_eq!(again.as_deref(), Ok("2026-07-02T23:04:05Z"), "a formatted time is valid input");
    }
}
