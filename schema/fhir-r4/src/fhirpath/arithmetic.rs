//! Arithmetic operators, including date and time arithmetic.

use std::borrow::Cow;

use chrono::{Days, Months, NaiveDateTime, TimeDelta};
use rust_decimal::Decimal;

use super::operators::whole;
use super::plain::Plain;
use super::quantity::{CalendarUnit, Quantity, Unit};
use super::syntax::Operator;
use super::temporal::Second;
use super::units::{self, Fit};
use super::{DateTime, Item, PathFault, Time};

const UNSUPPORTED_OPERAND: PathFault =
    PathFault::WrongType("an operand that this operator supports");

/// Applies an arithmetic operator to two values. Returns `None` if the result is undefined, as in
/// division by zero.
pub(super) fn calculate<'a>(
    operator: Operator,
    left: &Item<'a>,
    right: &Item<'a>,
) -> Result<Option<Item<'a>>, PathFault> {
    let is_node = matches!(right, Item::Node(_));
    let (Some(left), Some(right)) = (left.plain(), right.plain()) else {
        return Err(UNSUPPORTED_OPERAND);
    };
    Ok(match (left, right) {
        (Plain::String(left), Plain::String(right)) if operator == Operator::Add => {
            Some(Item::String(Cow::Owned(format!("{left}{right}"))))
        }
        (Plain::Integer(left), Plain::Integer(right)) if operator != Operator::Divide => {
            integers(operator, left, right).map(Item::Integer)
        }
        (
            left @ (Plain::Date(_) | Plain::DateTime(_) | Plain::Time(_)),
            Plain::Quantity(quantity),
        ) => {
            let sign = match operator {
                Operator::Add => Decimal::ONE,
                Operator::Subtract => Decimal::NEGATIVE_ONE,
                _ => return Err(UNSUPPORTED_OPERAND),
            };
            let unit = duration(&quantity.unit, is_node).ok_or(UNSUPPORTED_OPERAND)?;
            Some(add_duration(left, sign * quantity.value, unit)?)
        }
        (left, right) => match (left.decimal(), right.decimal()) {
            (Some(left), Some(right)) => decimals(operator, left, right).map(Item::Decimal),
            _ => {
                let (Some(left), Some(right)) = (left.into_quantity(), right.into_quantity())
                else {
                    return Err(UNSUPPORTED_OPERAND);
                };
                quantities(operator, &left, &right)?.map(Item::Quantity)
            }
        },
    })
}

fn integers(operator: Operator, left: i64, right: i64) -> Option<i64> {
    match operator {
        Operator::Add => left.checked_add(right),
        Operator::Subtract => left.checked_sub(right),
        Operator::Multiply => left.checked_mul(right),
        Operator::DivideWhole => left.checked_div(right),
        Operator::Remainder => left.checked_rem(right),
        _ => None,
    }
}

fn decimals(operator: Operator, left: Decimal, right: Decimal) -> Option<Decimal> {
    match operator {
        Operator::Add => left.checked_add(right),
        Operator::Subtract => left.checked_sub(right),
        Operator::Multiply => left.checked_mul(right),
        Operator::Divide => left.checked_div(right),
        Operator::DivideWhole => left.checked_div(right).map(|value| value.trunc()),
        Operator::Remainder => left.checked_rem(right),
        _ => None,
    }
}

fn quantities(
    operator: Operator,
    left: &Quantity<'_>,
    right: &Quantity<'_>,
) -> Result<Option<Quantity<'static>>, PathFault> {
    let value = match operator {
        Operator::Add | Operator::Subtract => {
            // A number without a unit adopts the unit of the other operand.
            let unit = if left.unit == Unit::ONE { &right.unit } else { &left.unit };
            let in_unit = |quantity: &Quantity<'_>| {
                let has_unit = quantity.unit == *unit || quantity.unit == Unit::ONE;
                if has_unit {
                    return Some(quantity.value);
                }
                // Years and months have no fixed length, so they cannot be converted to or from
                // other units.
                let is_uneven =
                    |unit: &_| matches!(unit, Unit::Calendar(it) if it.has_variable_length());
                let is_fixed = !is_uneven(unit) && !is_uneven(&quantity.unit);
                is_fixed.then(|| units::in_unit(quantity, unit, Fit::Equal)).flatten()
            };
            let (Some(left), Some(right)) = (in_unit(left), in_unit(right)) else {
                return Ok(None);
            };
            let value = decimals(operator, left, right);
            return Ok(value.map(|value| Quantity { value, unit: unit.clone() }.owned()));
        }
        Operator::Multiply | Operator::Divide => decimals(operator, left.value, right.value),
        _ => return Err(UNSUPPORTED_OPERAND),
    };
    let unit = units::product(&left.unit, &right.unit, operator == Operator::Divide);
    Ok(value.zip(unit).map(|(value, unit)| Quantity { value, unit }))
}

/// Returns the calendar unit to use in date arithmetic. A UCUM year is not a calendar year, but it
/// is accepted in quantities from resources, because ages there have no other unit.
fn duration(unit: &Unit<'_>, is_node: bool) -> Option<CalendarUnit> {
    match unit {
        Unit::Calendar(unit) => Some(*unit),
        Unit::Code(code) => {
            CalendarUnit::from_ucum_code(code).filter(|unit| is_node || !unit.has_variable_length())
        }
    }
}

fn add_duration<'a>(
    moment: Plain<'_>,
    amount: Decimal,
    unit: CalendarUnit,
) -> Result<Item<'a>, PathFault> {
    const RANGE: PathFault = PathFault::Unsupported("the date is out of range");
    match moment {
        Plain::Date(date) => {
            if unit > CalendarUnit::Day {
                return Err(UNSUPPORTED_OPERAND);
            }
            let moved = add_date_units(&DateTime::from(date), amount, unit).ok_or(RANGE)?;
            Ok(Item::Date(moved.date))
        }
        Plain::DateTime(moment) => {
            let moved = if unit > CalendarUnit::Day && moment.time.is_some() {
                add_time_units(&moment, amount, unit)
            } else {
                add_date_units(&moment, amount, unit)
            };
            moved.map(Item::DateTime).ok_or(RANGE)
        }
        Plain::Time(time) => {
            if unit <= CalendarUnit::Day {
                return Err(UNSUPPORTED_OPERAND);
            }
            // An arbitrary date far from both ends of the supported range.
            let day = super::Date { year: 5000, month: Some(1), day: Some(1) };
            let moment = DateTime { date: day, time: Some(time), offset_minutes: None };
            let moved = add_time_units(&moment, amount, unit).and_then(|moved| moved.time);
            moved.map(Item::Time).ok_or(RANGE)
        }
        _ => Err(UNSUPPORTED_OPERAND),
    }
}

/// Adds a whole number of units to a date, at the date's precision. For example, adding 24 months
/// to a date that has only a year adds two years.
fn add_date_units(moment: &DateTime, amount: Decimal, unit: CalendarUnit) -> Option<DateTime> {
    let amount = whole(amount)?;
    let days = match unit {
        CalendarUnit::Year | CalendarUnit::Month => 0,
        CalendarUnit::Week => amount.checked_mul(7)?,
        CalendarUnit::Day => amount,
        CalendarUnit::Hour => amount / 24,
        CalendarUnit::Minute => amount / (24 * 60),
        CalendarUnit::Second => amount / 86_400,
        CalendarUnit::Millisecond => amount / 86_400_000,
    };
    let months = match (unit, moment.date.month, moment.date.day) {
        (CalendarUnit::Year, ..) => amount.checked_mul(12)?,
        (CalendarUnit::Month, None, _) => amount / 12 * 12,
        (CalendarUnit::Month, ..) => amount,
        (_, None, _) => days / 365 * 12,
        (_, _, None) => days / 30,
        (_, _, Some(_)) => {
            let clock = moment.clock()?;
            let count = Days::new(days.unsigned_abs());
            let clock = if days < 0 {
                clock.checked_sub_days(count)
            } else {
                clock.checked_add_days(count)
            };
            return moment.at_clock(clock?);
        }
    };
    let count = Months::new(u32::try_from(months.unsigned_abs()).ok()?);
    let clock = moment.clock()?;
    let clock =
        if months < 0 { clock.checked_sub_months(count) } else { clock.checked_add_months(count) };
    moment.at_clock(clock?)
}

/// Adds a duration to a time, at the time's precision. For example, adding 90 minutes to a time
/// that has only an hour adds one hour.
fn add_time_units(moment: &DateTime, amount: Decimal, unit: CalendarUnit) -> Option<DateTime> {
    const SECOND: i64 = 1_000_000_000;
    let nanos = match unit {
        CalendarUnit::Second => whole(amount.checked_mul(SECOND.into())?)?,
        CalendarUnit::Millisecond => whole(amount.checked_mul((SECOND / 1000).into())?)?,
        CalendarUnit::Minute => whole(amount)?.checked_mul(60 * SECOND)?,
        _ => whole(amount)?.checked_mul(3600 * SECOND)?,
    };
    let time = moment.time?;
    let step = match (time.minute, time.second) {
        (None, _) => 3600 * SECOND,
        (_, None) => 60 * SECOND,
        (_, Some(_)) => 1,
    };
    let clock: NaiveDateTime = moment.clock()?;
    let clock = clock.checked_add_signed(TimeDelta::nanoseconds(nanos - nanos % step))?;
    let mut moved = moment.at_clock(clock)?;
    if let Some(Time { second: Some(Second { nanos, digits, .. }), .. }) = &mut moved.time
        && *digits < 3
        && *nanos > 0
    {
        *digits = 3;
    }
    Some(moved)
}
