//! Parsing, formatting and comparison of partial dates and times.

use std::cmp::Ordering;
use std::fmt;

use chrono::{NaiveDate, NaiveDateTime, TimeDelta, Timelike};

/// A date with optional month and day.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Date {
    /// From 1 to 9999.
    pub year: u16,
    /// From 1 to 12.
    pub month: Option<u8>,
    /// From 1 to 31.
    pub day: Option<u8>,
}

/// A time of day with optional minute and second.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Time {
    /// From 0 to 23.
    pub hour: u8,
    /// From 0 to 59.
    pub minute: Option<u8>,
    /// The second, including any fraction.
    pub second: Option<Second>,
}

/// A second with an optional fraction.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Second {
    /// From 0 to 60.
    pub whole: u8,
    /// The fraction in nanoseconds.
    pub nanos: u32,
    /// The number of fractional digits in the source text.
    pub digits: u8,
}

/// A date and time with a UTC offset. Everything except the year is optional.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct DateTime {
    /// The date.
    pub date: Date,
    /// The time of day.
    pub time: Option<Time>,
    /// The UTC offset, in minutes east.
    pub offset_minutes: Option<i16>,
}

/// Maximum offset west of UTC, in minutes.
const BEHIND_MAX: i16 = 12 * 60;
/// Maximum offset east of UTC, in minutes.
const AHEAD_MAX: i16 = 14 * 60;
/// Maximum number of fractional digits that are retained.
const DIGITS_MAX: usize = 9;

macro_rules! hidden {
    ($($name:ident),*) => {$(
        /// Omits the value, which may be patient data.
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(concat!(stringify!($name), "(..)"))
            }
        }
    )*};
}
hidden!(Date, Time, Second, DateTime);

/// Parses a number with exactly `digits` digits.
fn number(text: &str, digits: usize) -> Option<u16> {
    let is_right = text.len() == digits && text.bytes().all(|byte| byte.is_ascii_digit());
    is_right.then(|| text.parse().ok()).flatten()
}

fn pair(text: &str, max: u8) -> Option<u8> {
    let value = u8::try_from(number(text, 2)?).ok()?;
    (value <= max).then_some(value)
}

impl Date {
    /// Parses `2015`, `2015-02` or `2015-02-04`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.split('-');
        let year = number(parts.next()?, 4).filter(|year| *year > 0)?;
        let (month, day) = (parts.next(), parts.next());
        if parts.next().is_some() {
            return None;
        }
        let date = Self {
            year,
            month: month.map(|month| pair(month, 12).ok_or(())).transpose().ok()?,
            day: day.map(|day| pair(day, 31).ok_or(())).transpose().ok()?,
        };
        date.first_day().map(|_| date)
    }

    /// Returns the earliest day that the date covers.
    #[must_use]
    pub fn first_day(&self) -> Option<NaiveDate> {
        let (month, day) = (self.month.unwrap_or(1), self.day.unwrap_or(1));
        NaiveDate::from_ymd_opt(self.year.into(), month.into(), day.into())
    }

    /// Compares two dates. Returns `None` if the result depends on unspecified components.
    #[must_use]
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        compare(&self.parts(), &other.parts())
    }

    fn parts(&self) -> [Option<u32>; 3] {
        [Some(self.year.into()), self.month.map(u32::from), self.day.map(u32::from)]
    }
}

/// Compares components from the most significant. Returns `None` on reaching a component that only
/// one side specifies.
fn compare<const N: usize>(one: &[Option<u32>; N], other: &[Option<u32>; N]) -> Option<Ordering> {
    for (one, other) in one.iter().zip(other) {
        match (one, other) {
            (Some(one), Some(other)) if one == other => {}
            (Some(one), Some(other)) => return Some(one.cmp(other)),
            (None, None) => return Some(Ordering::Equal),
            (Some(_), None) | (None, Some(_)) => return None,
        }
    }
    Some(Ordering::Equal)
}

impl Time {
    /// Parses `14`, `14:34`, `14:34:28` or `14:34:28.123`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(3, ':');
        let hour = pair(parts.next()?, 23)?;
        let minute = parts.next().map(|minute| pair(minute, 59).ok_or(())).transpose().ok()?;
        let second = parts.next().map(|second| Second::parse(second).ok_or(())).transpose();
        Some(Self { hour, minute, second: second.ok()? })
    }

    /// Compares two times. Returns `None` if the result depends on unspecified components.
    #[must_use]
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        compare(&self.parts(), &other.parts())
    }

    fn parts(&self) -> [Option<u32>; 4] {
        let second = self.second;
        [
            Some(self.hour.into()),
            self.minute.map(u32::from),
            second.map(|second| second.whole.into()),
            second.map(|second| second.nanos),
        ]
    }
}

impl Second {
    fn parse(text: &str) -> Option<Self> {
        let (whole, decimals) = match text.split_once('.') {
            Some((_, "")) => return None,
            Some((whole, decimals)) => (whole, decimals),
            None => (text, ""),
        };
        if !decimals.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let kept = decimals.get(..decimals.len().min(DIGITS_MAX))?;
        let nanos = format!("{kept:0<9}").parse().ok()?;
        Some(Self { whole: pair(whole, 60)?, nanos, digits: u8::try_from(kept.len()).ok()? })
    }
}

impl DateTime {
    /// Parses a date, a date with a time, or a partial date-time such as `2015T`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let Some((date, rest)) = text.split_once('T') else {
            return Date::parse(text).map(Self::from);
        };
        let date = Date::parse(date)?;
        if rest.is_empty() {
            return Some(Self::from(date));
        }
        date.day?;
        let zone = rest.find(['Z', '+', '-']).unwrap_or(rest.len());
        let (time, zone) = rest.split_at(zone);
        let offset_minutes = if zone.is_empty() { None } else { Some(offset(zone)?) };
        Some(Self { date, time: Some(Time::parse(time)?), offset_minutes })
    }

    /// Compares two date-times. Returns `None` if the result depends on unspecified components or
    /// on an unknown UTC offset.
    #[must_use]
    pub fn compare(&self, other: &Self) -> Option<Ordering> {
        if self.time.is_none() || other.time.is_none() {
            return compare(&self.parts(), &other.parts());
        }
        match (self.offset_minutes, other.offset_minutes) {
            (None, None) => compare(&self.parts(), &other.parts()),
            (Some(one), Some(two)) if one == two => compare(&self.parts(), &other.parts()),
            (Some(_), Some(_)) => compare(&self.in_utc()?.parts(), &other.in_utc()?.parts()),
            (Some(_), None) => other.compare(self).map(Ordering::reverse),
            (None, Some(_)) => {
                let other = other.in_utc()?.parts();
                let at = |offset| {
                    let one = Self { offset_minutes: Some(offset), ..*self }.in_utc()?;
                    compare(&one.parts(), &other)
                };
                let (first, last) = (at(AHEAD_MAX)?, at(-BEHIND_MAX)?);
                (first == last).then_some(first)
            }
        }
    }

    /// Converts to UTC, keeping the precision.
    #[must_use]
    pub fn in_utc(&self) -> Option<Self> {
        let (Some(offset), Some(_)) = (self.offset_minutes, self.time) else { return Some(*self) };
        let moment = self.clock()?.checked_sub_signed(TimeDelta::minutes(offset.into()))?;
        Some(Self { offset_minutes: Some(0), ..self.at_clock(moment)? })
    }

    /// Returns the local date-time, with unspecified components set to their minimum.
    pub(super) fn clock(&self) -> Option<NaiveDateTime> {
        let time = self.time.unwrap_or(Time { hour: 0, minute: None, second: None });
        let second = time.second.unwrap_or(Second { whole: 0, nanos: 0, digits: 0 });
        // A leap second is treated as a repeat of second 59.
        let whole = second.whole.min(59);
        let minute = time.minute.unwrap_or_default();
        self.date.first_day()?.and_hms_nano_opt(
            time.hour.into(),
            minute.into(),
            whole.into(),
            second.nanos,
        )
    }

    /// Converts `moment` to a value with the same offset and precision as `self`.
    pub(super) fn at_clock(&self, moment: NaiveDateTime) -> Option<Self> {
        use chrono::Datelike;
        let small = |value: u32| u8::try_from(value).ok();
        let date = Date {
            year: u16::try_from(moment.year()).ok().filter(|year| (1..=9999).contains(year))?,
            month: self.date.month.and_then(|_| small(moment.month())),
            day: self.date.day.and_then(|_| small(moment.day())),
        };
        let time = match self.time {
            None => None,
            Some(time) => Some(Time {
                hour: small(moment.hour())?,
                minute: time.minute.and_then(|_| small(moment.minute())),
                second: match time.second {
                    None => None,
                    Some(second) => Some(Second {
                        whole: small(moment.second())?,
                        nanos: moment.nanosecond(),
                        digits: second.digits,
                    }),
                },
            }),
        };
        Some(Self { date, time, offset_minutes: self.offset_minutes })
    }

    fn parts(&self) -> [Option<u32>; 7] {
        let [year, month, day] = self.date.parts();
        let [hour, minute, second, nanos] = self.time.map_or([None; 4], |time| time.parts());
        [year, month, day, hour, minute, second, nanos]
    }
}

fn offset(text: &str) -> Option<i16> {
    if text == "Z" {
        return Some(0);
    }
    let (hours, minutes) = text.get(1..)?.split_once(':')?;
    let minutes = i16::from(pair(hours, 14)?) * 60 + i16::from(pair(minutes, 59)?);
    Some(if text.starts_with('-') { -minutes } else { minutes })
}

impl From<Date> for DateTime {
    fn from(date: Date) -> Self {
        Self { date, time: None, offset_minutes: None }
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04}", self.year)?;
        self.month.map_or(Ok(()), |month| write!(f, "-{month:02}"))?;
        self.day.map_or(Ok(()), |day| write!(f, "-{day:02}"))
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02}", self.hour)?;
        self.minute.map_or(Ok(()), |minute| write!(f, ":{minute:02}"))?;
        let Some(second) = self.second else { return Ok(()) };
        write!(f, ":{:02}", second.whole)?;
        let digits = usize::from(second.digits);
        match format!("{:09}", second.nanos).get(..digits) {
            Some(decimals) if digits > 0 => write!(f, ".{decimals}"),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for DateTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.date.fmt(f)?;
        self.time.map_or(Ok(()), |time| write!(f, "T{time}"))?;
        match self.offset_minutes {
            None => Ok(()),
            Some(0) => f.write_str("Z"),
            Some(offset) => {
                let (sign, ahead) = (if offset < 0 { '-' } else { '+' }, offset.unsigned_abs());
                write!(f, "{sign}{:02}:{:02}", ahead / 60, ahead % 60)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared(one: &str, other: &str) -> Option<Ordering> {
        DateTime::parse(one).unwrap().compare(&DateTime::parse(other).unwrap())
    }

    #[test]
    fn comparison_is_indeterminate_for_missing_components() {
        assert_eq!(compared("2012", "2013-05-01"), Some(Ordering::Less));
        assert_eq!(compared("2012-01", "2012"), None);
        assert_eq!(compared("2012-01-01T10:30:31.0", "2012-01-01T10:30:31"), Some(Ordering::Equal));
        assert_eq!(compared("2012-01-01T10:30", "2012-01-01T10:30:31"), None);
    }

    #[test]
    fn comparison_respects_utc_offsets() {
        let (early, late) = ("2017-11-05T01:30:00.0-04:00", "2017-11-05T01:15:00.0-05:00");
        assert_eq!(compared(early, late), Some(Ordering::Less));
        assert_eq!(compared(early, "2017-11-05T00:30:00-05:00"), Some(Ordering::Equal));
        assert_eq!(compared("2012-04-15T15:00:00Z", "2012-04-15T10:00:00"), None);
        assert_eq!(
            compared("2012-04-15T15:00:00Z", "2012-04-13T10:00:00"),
            Some(Ordering::Greater)
        );
    }

    #[test]
    fn parsed_values_round_trip() {
        let all = ["2014", "2014-02", "2014-02-04", "2014-02-04T08:05", "2014-02-04T08:05:01.050Z"];
        for text in all {
            assert_eq!(DateTime::parse(text).unwrap().to_string(), text);
        }
        for wrong in ["", "14", "2014-13", "2014-02-30", "2014-02T08", "2014-02-04T25", "2014-2-4"]
        {
            assert!(DateTime::parse(wrong).is_none(), "{wrong}");
        }
    }
}
