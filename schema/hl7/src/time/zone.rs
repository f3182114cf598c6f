//! Time zones for values without an offset: a fixed UTC offset, or an IANA zone with daylight
//! saving rules. The caller determines which zone a sender uses.

use chrono::offset::LocalResult;
use chrono::{DateTime, Duration, NaiveDateTime, Offset, TimeZone as _};
use chrono_tz::Tz;
use schema_types::time::{MICROS_PER_MINUTE, MICROS_PER_SECOND, Timestamp};

use super::{OFFSET_MINUTES_MAX, parse_offset};

/// How many hours before a skipped local time to look for the previous offset. The second value
/// covers the entire days that some islands skipped when they moved across the date line.
const HOURS_BEFORE_GAP: [i64; 2] = [3, 27];

/// The time zone of a sender's local times.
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
    /// Coordinated Universal Time.
    pub const UTC: Self = Self(ZoneKind::Fixed(0));

    /// A zone that is `minutes` east of UTC all year.
    #[must_use]
    pub const fn fixed(minutes: i16) -> Self {
        Self(ZoneKind::Fixed(minutes))
    }

    /// Parses a case-insensitive IANA name such as `Europe/Berlin`, or an offset such as `+01:00`.
    /// Returns `None` if there is no such zone.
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
        // Fast path for the canonical spelling, which avoids scanning all names.
        if let Ok(zone) = name.parse() {
            return Some(Self(ZoneKind::Place(zone)));
        }
        let known = |zone: &&Tz| zone.name().eq_ignore_ascii_case(name);
        chrono_tz::TZ_VARIANTS.iter().find(known).map(|zone| Self(ZoneKind::Place(*zone)))
    }

    /// Returns the UTC offset at an instant, in seconds east.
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

    /// Returns the local day of an instant, in days since 1970-01-01.
    #[must_use]
    pub fn day(self, at: Timestamp) -> i64 {
        let local = at.plus_micros(self.east_seconds(at) * MICROS_PER_SECOND);
        local.unix_micros().div_euclid(24 * 60 * MICROS_PER_MINUTE)
    }

    /// Returns the UTC offset at a local time in this zone, in seconds east.
    #[must_use]
    pub fn east_seconds_at(self, local: NaiveDateTime) -> i32 {
        let utc = Timestamp::from_unix_micros(local.and_utc().timestamp_micros());
        let seconds = utc.micros_since(self.instant(local, None)) / MICROS_PER_SECOND;
        // The offset is about a day at most, so it fits in an `i32`.
        i32::try_from(seconds).unwrap_or(0)
    }

    /// Converts a local time to an instant. An ambiguous time (clocks set back) resolves to the
    /// later instant if that is not after `not_after`, and otherwise to the earlier one. A skipped
    /// time (clocks set forward) uses the offset before the change, as in iCalendar (RFC 5545,
    /// 3.3.5).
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

/// Returns the UTC offset, in seconds east, before the clock change that skipped `local`.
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
    fn a_day_starts_at_local_midnight() {
        let evening = Timestamp::from_unix_seconds(86_400 * 100 - 3_600);
        assert_eq!(SourceZone::UTC.day(evening), 99);
        assert_eq!(SourceZone::fixed(120).day(evening), 100);
        let berlin = SourceZone::named("Europe/Berlin").unwrap();
        assert_eq!(berlin.day(evening), 100, "23:00 in April 1970 is midnight there");
        assert_eq!(berlin.day(evening.plus_micros(-1)), 99);
    }
}
