//! The zone that times without an offset are in: a fixed distance from UTC, or a place with its
//! daylight saving by the IANA database. Which zone a sender is in is the caller's to know.

use chrono::offset::LocalResult;
use chrono::{DateTime, Duration, NaiveDateTime, Offset, TimeZone as _};
use chrono_tz::Tz;
use schema_types::time::{MICROS_PER_MINUTE, MICROS_PER_SECOND, Timestamp};

use super::{OFFSET_MINUTES_MAX, parse_offset};

/// Hours before a time that a change of the clock leaves out at which the old offset still holds:
/// the second for the days that some islands skipped when they changed sides.
const HOURS_BEFORE_GAP: [i64; 2] = [3, 27];

/// Where the times of a sender are local.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SourceZone(ZoneKind);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ZoneKind {
    /// Minutes east of UTC, all year.
    Fixed(i16),
    Place(Tz),
}

impl Default for SourceZone {
    fn default() -> Self {
        Self::UTC
    }
}

impl SourceZone {
    /// Universal time.
    pub const UTC: Self = Self(ZoneKind::Fixed(0));

    /// A zone that is `minutes` east of UTC all year.
    #[must_use]
    pub const fn fixed(minutes: i16) -> Self {
        Self(ZoneKind::Fixed(minutes))
    }

    /// The zone of an IANA name such as `Europe/Berlin`, in any case, or of an offset such as
    /// `+01:00`; `None` when there is no such zone.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.trim();
        if name.starts_with(['+', '-']) {
            let offset = parse_offset(&name.replace(':', "")).ok()?;
            return Some(Self::fixed(offset));
        }
        if name.is_empty() {
            return None;
        }
        // As it is mostly written, without a walk through all names.
        if let Ok(zone) = name.parse() {
            return Some(Self(ZoneKind::Place(zone)));
        }
        let known = |zone: &&Tz| zone.name().eq_ignore_ascii_case(name);
        chrono_tz::TZ_VARIANTS.iter().find(known).map(|zone| Self(ZoneKind::Place(*zone)))
    }

    /// Seconds east of UTC at an instant.
    #[must_use]
    pub fn east_seconds(self, at: Timestamp) -> i64 {
        let utc = || DateTime::from_timestamp_micros(at.unix_micros());
        match self.0 {
            ZoneKind::Fixed(minutes) => i64::from(minutes) * 60,
            ZoneKind::Place(zone) => utc().map_or(0, |utc| {
                i64::from(utc.with_timezone(&zone).offset().fix().local_minus_utc())
            }),
        }
    }

    /// The local day of an instant, counted from 1970-01-01.
    #[must_use]
    pub fn day(self, at: Timestamp) -> i64 {
        let local = at.plus_micros(self.east_seconds(at) * MICROS_PER_SECOND);
        local.unix_micros().div_euclid(24 * 60 * MICROS_PER_MINUTE)
    }

    /// Seconds east of UTC at a local time of this zone.
    #[must_use]
    pub fn east_seconds_at(self, local: NaiveDateTime) -> i32 {
        let utc = Timestamp::from_unix_micros(local.and_utc().timestamp_micros());
        let seconds = utc.micros_since(self.instant(local, None)) / MICROS_PER_SECOND;
        // Of the size of a day.
        i32::try_from(seconds).unwrap_or(0)
    }

    /// The instant of a local time. Where the clock was put back and shows a time twice, it is
    /// the later one that is not after `not_after`, else the first; where it was put forward and
    /// left a time out, the offset before the change holds, as in iCalendar (RFC 5545, 3.3.5).
    pub(super) fn instant(self, local: NaiveDateTime, not_after: Option<Timestamp>) -> Timestamp {
        match self.0 {
            ZoneKind::Fixed(minutes) => east_of_utc(local, i64::from(minutes) * 60),
            ZoneKind::Place(zone) => match zone.from_local_datetime(&local) {
                LocalResult::Single(time) => instant_of(&time),
                LocalResult::Ambiguous(first, second) => {
                    let second = instant_of(&second);
                    let has_come = not_after.is_some_and(|limit| second <= limit);
                    if has_come { second } else { instant_of(&first) }
                }
                LocalResult::None => east_of_utc(local, seconds_before_gap(zone, local)),
            },
        }
    }
}

impl std::fmt::Display for SourceZone {
    /// The IANA name, or the offset as `+01:00`.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.0 {
            ZoneKind::Place(zone) => formatter.write_str(zone.name()),
            ZoneKind::Fixed(minutes) => {
                let sign = if minutes < 0 { '-' } else { '+' };
                let minutes = minutes.unsigned_abs();
                write!(formatter, "{sign}{:02}:{:02}", minutes / 60, minutes % 60)
            }
        }
    }
}

fn instant_of(time: &DateTime<Tz>) -> Timestamp {
    Timestamp::from_unix_micros(time.timestamp_micros())
}

fn east_of_utc(local: NaiveDateTime, seconds: i64) -> Timestamp {
    let micros = local.and_utc().timestamp_micros();
    Timestamp::from_unix_micros(micros).plus_micros(-seconds * (MICROS_PER_MINUTE / 60))
}

/// Seconds east of UTC that held before the change of the clock that left `local` out.
fn seconds_before_gap(zone: Tz, local: NaiveDateTime) -> i64 {
    let offset_at = |hours: &i64| {
        let earlier = local.checked_sub_signed(Duration::hours(*hours))?;
        let time = zone.from_local_datetime(&earlier).latest()?;
        Some(i64::from(time.offset().fix().local_minus_utc()))
    };
    HOURS_BEFORE_GAP.iter().find_map(offset_at).unwrap_or(0)
}

const _: () = assert!(OFFSET_MINUTES_MAX < i16::MAX);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_begins_at_midnight_where_it_is() {
        let evening = Timestamp::from_unix_seconds(86_400 * 100 - 3_600);
        assert_eq!(SourceZone::UTC.day(evening), 99);
        assert_eq!(SourceZone::fixed(120).day(evening), 100);
        let berlin = SourceZone::named("Europe/Berlin").unwrap();
        assert_eq!(berlin.day(evening), 100, "23:00 in April 1970 is midnight there");
        assert_eq!(berlin.day(evening.plus_micros(-1)), 99);
    }
}
