//! The functions `duration()` and `difference()` for dates and times, and `comparable()` for
//! quantities.

use std::borrow::Cow;

use chrono::{Datelike, NaiveDateTime, Timelike};

use super::{Function, Invocation, function};
use crate::fhirpath::evaluate::{Items, maybe, one};
use crate::fhirpath::plain::Plain;
use crate::fhirpath::quantity::CalendarUnit;
use crate::fhirpath::units::{Fit, factors};
use crate::fhirpath::{Date, DateTime, Item, PathError};

pub(super) const FUNCTIONS: &[Function] = &[
    function("duration", (2, 2), |call, items| call.between(&items, whole_periods)),
    function("difference", (2, 2), |call, items| call.between(&items, boundaries)),
    function("comparable", (1, 1), |call, items| {
        let other = call.argument(0)?;
        let quantity = |value: Plain<'_>| value.into_quantity().map(|quantity| quantity.owned());
        let one = call.value(&items)?.and_then(quantity);
        let sides = one.zip(call.value(&other)?.and_then(quantity));
        let is_comparable = |(one, other): (crate::fhirpath::Quantity<'_>, _)| {
            let other: crate::fhirpath::Quantity<'_> = other;
            factors(&one.unit, &other.unit, Fit::Equal).is_some()
        };
        Ok(maybe(sides.map(is_comparable)))
    }),
];

impl<'s, 'a> Invocation<'_, 's, 'a> {
    fn between(
        &self,
        items: &[Item<'a>],
        count: impl Fn(NaiveDateTime, NaiveDateTime, CalendarUnit) -> i64,
    ) -> Result<Items<'s, 'a>, PathError> {
        let (other, word) = (self.argument(0)?, self.text_argument(1)?);
        let (Some(one_side), Some(other), Some(word)) =
            (self.value(items)?, self.value(&other)?, word)
        else {
            return Ok(Cow::Borrowed(&[]));
        };
        let unit = CalendarUnit::of(&word).ok_or_else(|| self.wrong("a calendar unit"))?;
        let is_fitting = match (&one_side, &other) {
            (Plain::Time(_), Plain::Time(_)) => unit > CalendarUnit::Day,
            (Plain::Date(_), Plain::Date(_)) => unit <= CalendarUnit::Day,
            (Plain::Date(_) | Plain::DateTime(_), Plain::Date(_) | Plain::DateTime(_)) => true,
            _ => false,
        };
        if !is_fitting {
            return Err(self.wrong("two dates or times and a unit that applies to them"));
        }
        let clocks = clock(&one_side, unit).zip(clock(&other, unit));
        Ok(one(clocks.map(|(from, to)| Item::Integer(count(from, to, unit)))))
    }
}

/// Converts a value to a naive date-time. Returns `None` if the value is less precise than `unit`.
fn clock(value: &Plain<'_>, unit: CalendarUnit) -> Option<NaiveDateTime> {
    let moment = match value {
        Plain::Date(date) => DateTime::from(*date),
        Plain::DateTime(moment) => *moment,
        Plain::Time(time) => {
            let date = Date { year: 2000, month: Some(1), day: Some(1) };
            DateTime { date, time: Some(*time), offset_minutes: None }
        }
        _ => return None,
    };
    let time = moment.time;
    let is_precise = match unit {
        CalendarUnit::Year => true,
        CalendarUnit::Month => moment.date.month.is_some(),
        CalendarUnit::Week | CalendarUnit::Day => moment.date.day.is_some(),
        CalendarUnit::Hour => time.is_some(),
        CalendarUnit::Minute => time.is_some_and(|time| time.minute.is_some()),
        CalendarUnit::Second | CalendarUnit::Millisecond => {
            time.is_some_and(|time| time.second.is_some())
        }
    };
    let moment = if unit > CalendarUnit::Day { moment.in_utc()? } else { moment };
    is_precise.then(|| moment.clock()).flatten()
}

fn months(clock: NaiveDateTime) -> i64 {
    i64::from(clock.year()) * 12 + i64::from(clock.month0())
}

/// Counts the whole periods that elapsed between two times.
fn whole_periods(from: NaiveDateTime, to: NaiveDateTime, unit: CalendarUnit) -> i64 {
    let passed = to.signed_duration_since(from);
    match unit {
        CalendarUnit::Year => whole_periods(from, to, CalendarUnit::Month) / 12,
        CalendarUnit::Month => {
            let crossed = months(to) - months(from);
            let (start, end) = ((from.day(), from.time()), (to.day(), to.time()));
            if crossed > 0 && end < start {
                crossed - 1
            } else if crossed < 0 && end > start {
                crossed + 1
            } else {
                crossed
            }
        }
        CalendarUnit::Week => passed.num_weeks(),
        CalendarUnit::Day => passed.num_days(),
        CalendarUnit::Hour => passed.num_hours(),
        CalendarUnit::Minute => passed.num_minutes(),
        CalendarUnit::Second => passed.num_seconds(),
        CalendarUnit::Millisecond => passed.num_milliseconds(),
    }
}

/// Counts the period boundaries between two times. Weeks start on Sunday.
fn boundaries(from: NaiveDateTime, to: NaiveDateTime, unit: CalendarUnit) -> i64 {
    let days = |clock: NaiveDateTime| i64::from(clock.num_days_from_ce());
    let seconds =
        |clock: NaiveDateTime| days(clock) * 86_400 + i64::from(clock.num_seconds_from_midnight());
    let milliseconds =
        |clock: NaiveDateTime| seconds(clock) * 1000 + i64::from(clock.nanosecond() / 1_000_000);
    let place = |clock: NaiveDateTime| match unit {
        CalendarUnit::Year => i64::from(clock.year()),
        CalendarUnit::Month => months(clock),
        // Day 1 of the common era was a Monday, so multiples of 7 are Sundays.
        CalendarUnit::Week => days(clock).div_euclid(7),
        CalendarUnit::Day => days(clock),
        CalendarUnit::Hour => seconds(clock).div_euclid(3600),
        CalendarUnit::Minute => seconds(clock).div_euclid(60),
        CalendarUnit::Second => seconds(clock),
        CalendarUnit::Millisecond => milliseconds(clock),
    };
    place(to) - place(from)
}
