//! Date and time functions: the current time, component extraction, precision and boundaries.

use std::borrow::Cow;

use chrono::{Datelike, NaiveDate};
use rust_decimal::{Decimal, RoundingStrategy};

use super::{Function, Invocation, function};
use crate::fhirpath::evaluate::{Items, one};
use crate::fhirpath::plain::Plain;
use crate::fhirpath::quantity::Quantity;
use crate::fhirpath::temporal::Second;
use crate::fhirpath::{Date, DateTime, Item, PathError, PathFault, Time};

pub(super) const FUNCTIONS: &[Function] = &[
    function("now", (0, 0), |call, _| Ok(one(Item::DateTime(call.now()?)))),
    function("today", (0, 0), |call, _| Ok(one(Item::Date(call.now()?.date)))),
    function("timeOfDay", (0, 0), |call, _| Ok(one(call.now()?.time.map(Item::Time)))),
    function("yearOf", (0, 0), |call, items| {
        call.part(&items, |date, _| date.map(|date| date.year.into()))
    }),
    function("monthOf", (0, 0), |call, items| {
        call.part(&items, |date, _| date?.month.map(i64::from))
    }),
    function("dayOf", (0, 0), |call, items| call.part(&items, |date, _| date?.day.map(i64::from))),
    function("hourOf", (0, 0), |call, items| {
        call.part(&items, |_, time| time.map(|time| time.hour.into()))
    }),
    function("minuteOf", (0, 0), |call, items| {
        call.part(&items, |_, time| time?.minute.map(i64::from))
    }),
    function("secondOf", (0, 0), |call, items| {
        call.part(&items, |_, time| time?.second.map(|second| second.whole.into()))
    }),
    function("millisecondOf", (0, 0), |call, items| {
        call.part(&items, |_, time| {
            let second = time?.second.filter(|second| second.digits > 0);
            second.map(|second| i64::from(second.nanos / 1_000_000))
        })
    }),
    function("timezoneOffsetOf", (0, 0), |call, items| {
        let Some(Plain::DateTime(moment)) = call.value(&items)? else {
            return Ok(Cow::Borrowed(&[]));
        };
        let hours = |minutes: i16| Decimal::from(minutes).checked_div(Decimal::from(60));
        Ok(one(moment.offset_minutes.and_then(hours).map(Item::Decimal)))
    }),
    function("dateOf", (0, 0), |call, items| {
        Ok(one(match call.value(&items)? {
            Some(Plain::Date(date)) => Some(Item::Date(date)),
            Some(Plain::DateTime(moment)) => Some(Item::Date(moment.date)),
            _ => None,
        }))
    }),
    function("timeOf", (0, 0), |call, items| {
        Ok(one(match call.value(&items)? {
            Some(Plain::DateTime(moment)) => moment.time.map(Item::Time),
            _ => None,
        }))
    }),
    function("precision", (0, 0), |call, items| {
        let Some(value) = call.value(&items)? else { return Ok(Cow::Borrowed(&[])) };
        let digits = match &value {
            Plain::Date(date) => date_digits(date),
            Plain::Time(time) => time_digits(time),
            Plain::DateTime(moment) => {
                date_digits(&moment.date) + moment.time.as_ref().map_or(0, time_digits)
            }
            other => other.decimal().ok_or_else(|| call.wrong("a number or a date"))?.scale(),
        };
        Ok(one(Item::Integer(digits.into())))
    }),
    function("lowBoundary", (0, 1), |call, items| call.boundary(&items, Side::Low)),
    function("highBoundary", (0, 1), |call, items| call.boundary(&items, Side::High)),
];

fn date_digits(date: &Date) -> u32 {
    4 + if date.month.is_some() { 2 } else { 0 } + if date.day.is_some() { 2 } else { 0 }
}

fn time_digits(time: &Time) -> u32 {
    let seconds = |second: Second| if second.digits > 0 { 5 } else { 2 };
    2 + if time.minute.is_some() { 2 } else { 0 } + time.second.map_or(0, seconds)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Side {
    Low,
    High,
}

/// Default number of decimal places of a boundary.
const DECIMALS: i64 = 8;

impl<'s, 'a> Invocation<'_, 's, 'a> {
    fn now(&self) -> Result<DateTime, PathError> {
        let now = self.evaluation.environment.now;
        now.ok_or_else(|| self.fault(PathFault::Unsupported("no time is set for this expression")))
    }

    /// Extracts one component of a date or time.
    fn part(
        &self,
        items: &[Item<'a>],
        of: impl Fn(Option<Date>, Option<Time>) -> Option<i64>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let (date, time) = match self.value(items)? {
            Some(Plain::Date(date)) => (Some(date), None),
            Some(Plain::DateTime(moment)) => (Some(moment.date), moment.time),
            Some(Plain::Time(time)) => (None, Some(time)),
            _ => (None, None),
        };
        Ok(one(of(date, time).map(Item::Integer)))
    }

    fn boundary(&self, items: &[Item<'a>], side: Side) -> Result<Items<'s, 'a>, PathError> {
        let Some(value) = self.value(items)? else { return Ok(Cow::Borrowed(&[])) };
        let digits = self.number_argument(0)?;
        Ok(one(match value {
            Plain::Date(date) => date_boundary(&date, digits.unwrap_or(8), side).map(Item::Date),
            Plain::Time(time) => time_boundary(&time, digits.unwrap_or(9), side).map(Item::Time),
            Plain::DateTime(moment) => {
                moment_boundary(&moment, digits.unwrap_or(17), side).map(Item::DateTime)
            }
            Plain::Quantity(Quantity { value, unit }) => {
                let value = number_boundary(value, digits.unwrap_or(DECIMALS), side);
                value.map(|value| Item::Quantity(Quantity { value, unit }.owned()))
            }
            other => {
                let value = other.decimal().ok_or_else(|| self.wrong("a number or a date"))?;
                number_boundary(value, digits.unwrap_or(DECIMALS), side).map(Item::Decimal)
            }
        }))
    }
}

/// Returns the lowest or highest value that a number can represent, which is half a unit of its
/// last digit away. The boundary closer to zero is truncated to `digits`, and the other is rounded.
fn number_boundary(value: Decimal, digits: i64, side: Side) -> Option<Decimal> {
    let digits = u32::try_from(digits).ok().filter(|digits| *digits <= Decimal::MAX_SCALE)?;
    let half = Decimal::try_new(5, value.scale() + 1).ok()?;
    let boundary = match side {
        Side::Low => value.checked_sub(half)?,
        Side::High => value.checked_add(half)?,
    };
    let is_outward = boundary.abs() > value.abs();
    let strategy =
        if is_outward { RoundingStrategy::MidpointAwayFromZero } else { RoundingStrategy::ToZero };
    let mut boundary = boundary.round_dp_with_strategy(digits, strategy);
    boundary.rescale(digits);
    (boundary.scale() == digits).then_some(boundary)
}

fn date_boundary(date: &Date, digits: i64, side: Side) -> Option<Date> {
    let month = date.month.unwrap_or(if side == Side::Low { 1 } else { 12 });
    let day = date.day.unwrap_or(if side == Side::Low { 1 } else { days(date.year, month)? });
    let (month, day) = match digits {
        4 => (None, None),
        6 => (Some(month), None),
        8 => (Some(month), Some(day)),
        _ => return None,
    };
    Some(Date { year: date.year, month, day })
}

/// Returns the number of days in a month.
fn days(year: u16, month: u8) -> Option<u8> {
    let last = |day: &u8| {
        NaiveDate::from_ymd_opt(year.into(), month.into(), (*day).into())
            .is_some_and(|date| date.day() == u32::from(*day))
    };
    (28..=31).rev().find(last)
}

fn time_boundary(time: &Time, digits: i64, side: Side) -> Option<Time> {
    let (most, nanos) = if side == Side::Low { (0, 0) } else { (59, 999_000_000) };
    let minute = time.minute.unwrap_or(most);
    let second = match time.second {
        Some(second) if second.digits > 0 => second,
        second => Second { whole: second.map_or(most, |second| second.whole), nanos, digits: 3 },
    };
    let (minute, second) = match digits {
        2 => (None, None),
        4 => (Some(minute), None),
        6 => (Some(minute), Some(Second { nanos: 0, digits: 0, ..second })),
        9 => (Some(minute), Some(Second { digits: second.digits.max(3), ..second })),
        _ => return None,
    };
    Some(Time { hour: time.hour, minute, second })
}

fn moment_boundary(moment: &DateTime, digits: i64, side: Side) -> Option<DateTime> {
    if digits <= 8 {
        return date_boundary(&moment.date, digits, side).map(DateTime::from);
    }
    let hour = if side == Side::Low { 0 } else { 23 };
    let time = moment.time.unwrap_or(Time { hour, minute: None, second: None });
    // Without an offset, the earliest instant is in the zone furthest ahead of UTC and the latest
    // in the zone furthest behind.
    let offset = if side == Side::Low { 14 * 60 } else { -12 * 60 };
    Some(DateTime {
        date: date_boundary(&moment.date, 8, side)?,
        time: Some(time_boundary(&time, digits - 8, side)?),
        offset_minutes: Some(moment.offset_minutes.unwrap_or(offset)),
    })
}
