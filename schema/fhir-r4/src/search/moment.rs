//! Converts dates and times to the ranges implied by their precision.

use chrono::NaiveDate;
use serde_json::Value;

use super::Period;
use super::expression::items;

const SECOND: i64 = 1_000_000;
const MINUTE: i64 = 60 * SECOND;
const DAY: i64 = 24 * 60 * MINUTE;

impl Period {
    /// Parses a date or time into the range that it covers. For example, `2026-12` covers all of
    /// December. A value without an offset is in UTC. Returns `None` if the text is invalid.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        let (date, time) =
            text.split_once('T').map_or((text, None), |(date, time)| (date, Some(time)));
        let mut parts = date.split('-');
        let year = digits(parts.next()?, 4)?;
        let month = parts.next().map(|text| digits(text, 2));
        let day = parts.next().map(|text| digits(text, 2));
        if parts.next().is_some() || year == 0 {
            return None;
        }
        let (begin, end) = match (month, day) {
            (None, _) => (midnight(year, 1, 1)?, midnight(year + 1, 1, 1)?),
            (Some(month), None) => {
                let month = month?;
                let next = if month == 12 { (year + 1, 1) } else { (year, month + 1) };
                (midnight(year, month, 1)?, midnight(next.0, next.1, 1)?)
            }
            (Some(month), Some(day)) => {
                let begin = midnight(year, month?, day?)?;
                (begin, begin + DAY)
            }
        };
        let Some(time) = time else { return Some(Self { begin, end }) };
        day?;
        let (passed, lasts) = clock(time)?;
        let begin = begin + passed;
        Some(Self { begin, end: begin + lasts })
    }

    /// Returns whether this period contains all of `other`.
    #[must_use]
    pub const fn contains(self, other: Self) -> bool {
        self.begin <= other.begin && other.end <= self.end
    }

    /// Returns whether the two periods overlap.
    #[must_use]
    pub const fn overlaps(self, other: Self) -> bool {
        self.begin < other.end && other.begin < self.end
    }

    /// Returns the shortest period that contains both periods.
    fn with(self, other: Self) -> Self {
        Self { begin: self.begin.min(other.begin), end: self.end.max(other.end) }
    }
}

/// Parses a number with exactly `count` digits.
fn digits(text: &str, count: usize) -> Option<i32> {
    let is_number = text.len() == count && text.bytes().all(|byte| byte.is_ascii_digit());
    if is_number { text.parse().ok() } else { None }
}

/// Returns the start of a day, in microseconds since 1970.
fn midnight(year: i32, month: i32, day: i32) -> Option<i64> {
    let date = NaiveDate::from_ymd_opt(year, month.try_into().ok()?, day.try_into().ok()?)?;
    let days = date.signed_duration_since(NaiveDate::default()).num_days();
    Some(days * DAY)
}

/// Parses a time such as `10:30` or `10:30:00.5`, with an optional offset. Returns the time since
/// midnight UTC and the duration implied by its precision.
fn clock(text: &str) -> Option<(i64, i64)> {
    let zone_at = text.find(['Z', '+', '-', ' ']).unwrap_or(text.len());
    let (clock, zone) = text.split_at(zone_at);
    let mut parts = clock.split(':');
    let hour = i64::from(digits(parts.next()?, 2)?);
    let minute = i64::from(digits(parts.next()?, 2)?);
    let second = parts.next();
    // 24:00 and the leap second 23:59:60 are accepted.
    if parts.next().is_some() || hour > 24 || minute > 59 {
        return None;
    }
    let mut passed = hour * 60 * MINUTE + minute * MINUTE;
    let mut lasts = MINUTE;
    if let Some(second) = second {
        let (whole, fraction) = second.split_once('.').unwrap_or((second, ""));
        let seconds = i64::from(digits(whole, 2)?);
        if seconds > 60 || second.ends_with('.') {
            return None;
        }
        passed += seconds * SECOND;
        lasts = SECOND;
        for digit in fraction.chars() {
            let digit = i64::from(digit.to_digit(10)?);
            // Digits beyond microsecond precision are ignored.
            if lasts > 1 {
                lasts /= 10;
                passed += digit * lasts;
            }
        }
    }
    Some((passed - offset(zone)?, lasts))
}

/// Parses a UTC offset. A space is treated as a `+` that the client did not percent-encode.
fn offset(zone: &str) -> Option<i64> {
    if zone.is_empty() || zone == "Z" {
        return Some(0);
    }
    let is_behind = zone.starts_with('-');
    let (hours, minutes) = zone.get(1..)?.split_once(':')?;
    let (hours, minutes) = (i64::from(digits(hours, 2)?), i64::from(digits(minutes, 2)?));
    if hours > 14 || minutes > 59 {
        return None;
    }
    let ahead = hours * 60 * MINUTE + minutes * MINUTE;
    Some(if is_behind { -ahead } else { ahead })
}

/// Returns the range that a date, Period or Timing in a resource covers.
pub(super) fn covered_period(value: &Value, of: &str) -> Option<Period> {
    match of {
        "date" | "dateTime" | "instant" => Period::read(value.as_str()?),
        "Period" => {
            let bound = |name| value.get(name).and_then(Value::as_str).and_then(Period::read);
            let (start, end) = (bound("start"), bound("end"));
            // A missing bound is unlimited. A Period with neither bound is not indexed.
            start.or(end)?;
            Some(Period {
                begin: start.map_or(i64::MIN, |start| start.begin),
                end: end.map_or(i64::MAX, |end| end.end),
            })
        }
        "Timing" => {
            let events = value.get("event").map(items).into_iter().flatten();
            let events = events.filter_map(|event| covered_period(event, "dateTime"));
            let bounds = value.get("repeat").and_then(|repeat| repeat.get("boundsPeriod"));
            let bounds = bounds.and_then(|bounds| covered_period(bounds, "Period"));
            events.chain(bounds).reduce(Period::with)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn at(text: &str) -> i64 {
        chrono::DateTime::parse_from_rfc3339(text).unwrap().timestamp_micros()
    }

    #[test]
    fn dates_cover_the_range_implied_by_their_precision() {
        let cases = [
            ("2026", "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z"),
            ("2026-12", "2026-12-01T00:00:00Z", "2027-01-01T00:00:00Z"),
            ("2024-02-29", "2024-02-29T00:00:00Z", "2024-03-01T00:00:00Z"),
            ("1899-05-03", "1899-05-03T00:00:00Z", "1899-05-04T00:00:00Z"),
            ("2026-12-24T10:30", "2026-12-24T10:30:00Z", "2026-12-24T10:31:00Z"),
            ("2026-12-24T10:30:05+02:00", "2026-12-24T08:30:05Z", "2026-12-24T08:30:06Z"),
            ("2026-12-24T10:30:05 02:00", "2026-12-24T08:30:05Z", "2026-12-24T08:30:06Z"),
            ("2026-12-24T10:30:05.25-05:00", "2026-12-24T15:30:05.25Z", "2026-12-24T15:30:05.26Z"),
        ];
        for (text, begin, end) in cases {
            let read = Period::read(text).unwrap();
            assert_eq!((read.begin, read.end), (at(begin), at(end)), "{text}");
        }
    }

    #[test]
    fn invalid_dates_are_rejected() {
        for text in [
            "",
            "26",
            "2026-1",
            "2026-13",
            "2026-02-30",
            "2026-12-24T",
            "2026-12T10:00",
            "24.12.2026",
            "2026-12-24T10",
            "2026-12-24T10:61",
            "2026-12-24T10:00:00.",
            "2026-12-24T10:00+2",
            "2026-12-24-01",
            "٢٠٢٦",
        ] {
            assert!(Period::read(text).is_none(), "{text}");
        }
    }

    #[test]
    fn periods_without_an_end_are_unbounded() {
        let open = covered_period(&json!({ "start": "2026-12-24" }), "Period").unwrap();
        assert_eq!((open.begin, open.end), (at("2026-12-24T00:00:00Z"), i64::MAX));
        assert!(covered_period(&json!({}), "Period").is_none());
        let timing = json!({ "event": ["2026-01-05", "2026-01-02"], "repeat": { "count": 2 } });
        let timing = covered_period(&timing, "Timing").unwrap();
        assert_eq!(timing.begin, at("2026-01-02T00:00:00Z"));
        assert_eq!(timing.end, at("2026-01-06T00:00:00Z"));
    }
}
