//! Computes when home monitoring results are due, using the clock and calendar of the patient's
//! time zone, including daylight saving time. Missing results are handled elsewhere.

use chrono::offset::LocalResult;
use chrono::{
    DateTime, Datelike, Days, FixedOffset, NaiveDate, NaiveDateTime, TimeDelta, TimeZone,
};
use chrono_tz::Tz;
use schema_types::patient::{CalendarRhythm, CalendarUnit, DayPart, ExpectedResult, Rhythm};
use schema_types::time::{MICROS_PER_DAY, MICROS_PER_MINUTE, Timestamp};

use crate::limits::{EARLY_MICROS_MAX, WINDOWS_MAX};

/// The step, in minutes, by which a local time skipped by a clock change is advanced until it is
/// valid.
const GAP_STEP_MINUTES: i64 = 15;
/// Maximum number of such steps. Some islands skipped an entire day when they moved across the date
/// line.
const GAP_STEPS_MAX: i64 = 100;
const DAYS_PER_WEEK: i64 = 7;
const MONTHS_PER_YEAR: i64 = 12;
const MINUTES_PER_DAY: u16 = 1_440;

/// The patient's time zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HomeZone {
    /// An IANA time zone, including its daylight saving rules.
    Place(Tz),
    /// A fixed offset from UTC.
    Fixed(FixedOffset),
}

impl HomeZone {
    /// Parses an IANA zone name or an offset such as `+01:00`. Returns `None` if it is neither.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        let place = name.parse().map(Self::Place).ok();
        place.or_else(|| name.parse().map(Self::Fixed).ok())
    }

    /// Returns the local date of an instant.
    fn day(self, at: Timestamp) -> NaiveDate {
        let utc = DateTime::from_timestamp_micros(at.unix_micros()).unwrap_or_default();
        match self {
            Self::Place(zone) => utc.with_timezone(&zone).date_naive(),
            Self::Fixed(offset) => utc.with_timezone(&offset).date_naive(),
        }
    }

    /// Converts a local time to an instant. An ambiguous time resolves to its first occurrence, and
    /// a skipped time to the next valid time.
    fn instant(self, day: NaiveDate, minute: u16) -> Timestamp {
        let local = day.and_time(chrono::NaiveTime::MIN) + TimeDelta::minutes(i64::from(minute));
        let existing = (0..GAP_STEPS_MAX).find_map(|step| {
            let moved = local.checked_add_signed(TimeDelta::minutes(step * GAP_STEP_MINUTES))?;
            match self {
                Self::Place(zone) => first(zone.from_local_datetime(&moved)),
                Self::Fixed(offset) => first(offset.from_local_datetime(&moved)),
            }
        });
        existing.unwrap_or_else(|| utc_instant(local))
    }
}

fn first<Z: TimeZone>(found: LocalResult<DateTime<Z>>) -> Option<Timestamp> {
    let instant = found.earliest()?.timestamp_micros();
    Some(Timestamp::from_unix_micros(instant))
}

fn utc_instant(local: NaiveDateTime) -> Timestamp {
    Timestamp::from_unix_micros(local.and_utc().timestamp_micros())
}

/// A time window in which results are expected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Window {
    /// The earliest time at which a result counts.
    pub from: Timestamp,
    /// The time by which the results are due.
    pub until: Timestamp,
    /// The time at which missing results are reported.
    pub told_at: Timestamp,
    /// The number of results expected.
    pub count: usize,
    /// The instant that must fall between the start and end of the plan for the window to apply.
    /// This avoids expecting a week's results from a plan that starts on the last evening of that
    /// week.
    middle: Timestamp,
}

/// Returns the number of results expected in each window.
#[must_use]
pub fn count(expected: &ExpectedResult) -> usize {
    match &expected.rhythm {
        Rhythm::Instants(_) | Rhythm::Minutes(_) => 1,
        Rhythm::Calendar(calendar) => usize::from(calendar.count),
    }
}

/// An expected result and the context needed to compute its due times.
#[derive(Debug, Clone, Copy)]
pub struct Schedule<'a> {
    /// The expected result.
    pub expected: &'a ExpectedResult,
    /// The patient's time zone.
    pub zone: HomeZone,
    /// The time the plan was first received.
    pub since: Timestamp,
}

impl Schedule<'_> {
    /// Returns the last window whose missing results are reported (`told_at`) at or before `at`,
    /// and the window that follows it.
    #[must_use]
    pub fn windows_around(&self, at: Timestamp) -> (Option<Window>, Option<Window>) {
        let (begin, end) = (self.begin(), self.day_begin(self.expected.until));
        let mut last = None;
        for window in self.windows(at.max(begin)).take(WINDOWS_MAX) {
            if window.middle >= end {
                return (last, None);
            }
            if window.middle < begin {
                continue;
            }
            if window.told_at > at {
                return (last, Some(window));
            }
            last = Some(window);
        }
        (last, None)
    }

    /// Returns the time from which results are expected.
    fn begin(&self) -> Timestamp {
        self.day_begin(self.expected.from).max(self.since)
    }

    /// Reinterprets a date without a time, which was parsed as midnight UTC, as the start of that
    /// day in the patient's zone.
    fn day_begin(&self, at: Timestamp) -> Timestamp {
        let is_date = at.unix_micros().rem_euclid(MICROS_PER_DAY) == 0;
        match DateTime::from_timestamp_micros(at.unix_micros()).filter(|_| is_date) {
            Some(utc) => self.zone.instant(utc.date_naive(), 0),
            None => at,
        }
    }

    /// Returns the windows in order, starting with a window whose reporting time is before `at`, if
    /// there is any.
    fn windows(&self, at: Timestamp) -> Box<dyn Iterator<Item = Window> + '_> {
        let grace = i64::from(self.expected.grace_minutes).saturating_mul(MICROS_PER_MINUTE);
        let before = at.plus_micros(-grace);
        match &self.expected.rhythm {
            Rhythm::Instants(instants) => Box::new(instants.iter().map(|instant| {
                self.window(instant.plus_micros(-EARLY_MICROS_MAX), *instant, *instant)
            })),
            Rhythm::Minutes(minutes) => {
                let width = i64::from(*minutes).max(1).saturating_mul(MICROS_PER_MINUTE);
                let begin = self.begin();
                let first = (before.micros_since(begin).div_euclid(width) - 1).max(0);
                Box::new((first..).map(move |number| {
                    let from = begin.plus_micros(number.saturating_mul(width));
                    let until = from.plus_micros(width);
                    self.window(from, until, until)
                }))
            }
            Rhythm::Calendar(calendar) => {
                let periods = Periods::of(self, calendar);
                let first = periods.number_of(self.zone.day(before)) - 1;
                Box::new((first..).flat_map(move |number| periods.windows(self, number)))
            }
        }
    }

    fn window(&self, from: Timestamp, until: Timestamp, middle: Timestamp) -> Window {
        let grace = i64::from(self.expected.grace_minutes).saturating_mul(MICROS_PER_MINUTE);
        let told_at = until.plus_micros(grace);
        Window { from, until, told_at, count: count(self.expected), middle }
    }
}

/// The numbered periods (days, weeks or months) of a recurring schedule.
#[derive(Clone, Copy)]
struct Periods<'a> {
    calendar: &'a CalendarRhythm,
    unit: CalendarUnit,
    every: i64,
    /// The first day of period 0.
    anchor: NaiveDate,
}

impl<'a> Periods<'a> {
    fn of(schedule: &Schedule<'_>, calendar: &'a CalendarRhythm) -> Self {
        let has_weekdays = calendar.weekdays != 0;
        let (unit, every) = if calendar.unit == CalendarUnit::Day && has_weekdays {
            (CalendarUnit::Week, 1)
        } else {
            (calendar.unit, i64::from(calendar.every).max(1))
        };
        let stated = schedule.expected.from;
        let mut anchor = schedule.zone.day(schedule.begin());
        if stated == Timestamp::MIN && calendar.parts.is_empty() && !has_weekdays {
            // The rest of today is not a full period, so the first period starts tomorrow.
            anchor = add_days(anchor, 1);
        }
        if unit == CalendarUnit::Week && has_weekdays {
            anchor = add_days(anchor, -i64::from(anchor.weekday().num_days_from_monday()));
        }
        Self { calendar, unit, every, anchor }
    }

    fn number_of(&self, day: NaiveDate) -> i64 {
        let days = day.signed_duration_since(self.anchor).num_days();
        match self.unit {
            CalendarUnit::Day => days.div_euclid(self.every),
            CalendarUnit::Week => days.div_euclid(self.every * DAYS_PER_WEEK),
            CalendarUnit::Month => (month(day) - month(self.anchor)).div_euclid(self.every),
        }
    }

    fn begin(&self, number: i64) -> NaiveDate {
        let units = number.saturating_mul(self.every);
        match self.unit {
            CalendarUnit::Day => add_days(self.anchor, units),
            CalendarUnit::Week => add_days(self.anchor, units.saturating_mul(DAYS_PER_WEEK)),
            CalendarUnit::Month => first_of(month(self.anchor).saturating_add(units)),
        }
    }

    fn windows(&self, schedule: &Schedule<'_>, number: i64) -> Vec<Window> {
        let begin = self.begin(number);
        let parts = self.calendar.parts.as_slice();
        if self.calendar.weekdays != 0 {
            let last = match self.unit {
                CalendarUnit::Day | CalendarUnit::Week => add_days(begin, DAYS_PER_WEEK),
                CalendarUnit::Month => first_of(month(begin) + 1),
            };
            let is_named = |day: &NaiveDate| {
                self.calendar.weekdays & (1 << day.weekday().num_days_from_monday()) != 0
            };
            let days = begin.iter_days().take_while(|day| *day < last).filter(is_named);
            return days.flat_map(|day| self.of_day(schedule, day)).collect();
        }
        if self.unit == CalendarUnit::Day && !parts.is_empty() {
            return self.of_day(schedule, begin);
        }
        vec![self.of_days(schedule, begin, self.begin(number.saturating_add(1)))]
    }

    fn of_day(&self, schedule: &Schedule<'_>, day: NaiveDate) -> Vec<Window> {
        if self.calendar.parts.is_empty() {
            return vec![self.of_days(schedule, day, add_days(day, 1))];
        }
        let window = |part: &DayPart| {
            let begins_before = part.from_minute > part.until_minute;
            let first = if begins_before { add_days(day, -1) } else { day };
            let from = schedule.zone.instant(first, part.from_minute.min(MINUTES_PER_DAY));
            let until = schedule.zone.instant(day, part.until_minute.min(MINUTES_PER_DAY));
            schedule.window(from, until, until)
        };
        self.calendar.parts.iter().map(window).collect()
    }

    fn of_days(&self, schedule: &Schedule<'_>, first: NaiveDate, end: NaiveDate) -> Window {
        let (from, until) = (schedule.zone.instant(first, 0), schedule.zone.instant(end, 0));
        let middle = from.plus_micros(until.micros_since(from) / 2);
        schedule.window(from, until, middle)
    }
}

/// Adds `days` to a date. Returns the date unchanged on overflow.
fn add_days(day: NaiveDate, days: i64) -> NaiveDate {
    let distance = Days::new(days.unsigned_abs());
    let moved =
        if days < 0 { day.checked_sub_days(distance) } else { day.checked_add_days(distance) };
    moved.unwrap_or(day)
}

/// Returns the number of months since year 0.
fn month(day: NaiveDate) -> i64 {
    i64::from(day.year()) * MONTHS_PER_YEAR + i64::from(day.month0())
}

fn first_of(month: i64) -> NaiveDate {
    let year = i32::try_from(month.div_euclid(MONTHS_PER_YEAR)).unwrap_or(i32::MAX);
    let month = u32::try_from(month.rem_euclid(MONTHS_PER_YEAR)).unwrap_or(0);
    NaiveDate::from_ymd_opt(year, month + 1, 1).unwrap_or(NaiveDate::MAX)
}

#[cfg(test)]
#[path = "calendar_test.rs"]
mod tests;
