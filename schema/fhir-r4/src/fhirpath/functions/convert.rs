//! Conversions between the types of the language.

use std::borrow::Cow;

use rust_decimal::Decimal;

use super::{Function, Invocation, function};
use crate::fhirpath::evaluate::{Items, boolean, one, single};
use crate::fhirpath::plain::Plain;
use crate::fhirpath::quantity::{CalendarUnit, Quantity, Unit};
use crate::fhirpath::units::{Fit, in_unit};
use crate::fhirpath::{Date, DateTime, Item, PathError, Time};

pub(super) const FUNCTIONS: &[Function] = &[
    function("toBoolean", (0, 0), |call, items| call.convert(&items, to_boolean)),
    function("convertsToBoolean", (0, 0), |call, items| call.converts(&items, to_boolean)),
    function("toInteger", (0, 0), |call, items| call.convert(&items, to_integer)),
    function("convertsToInteger", (0, 0), |call, items| call.converts(&items, to_integer)),
    function("toLong", (0, 0), |call, items| call.convert(&items, to_integer)),
    function("convertsToLong", (0, 0), |call, items| call.converts(&items, to_integer)),
    function("toDecimal", (0, 0), |call, items| call.convert(&items, to_decimal)),
    function("convertsToDecimal", (0, 0), |call, items| call.converts(&items, to_decimal)),
    function("toDate", (0, 0), |call, items| call.convert(&items, to_date)),
    function("convertsToDate", (0, 0), |call, items| call.converts(&items, to_date)),
    function("toDateTime", (0, 0), |call, items| call.convert(&items, to_date_time)),
    function("convertsToDateTime", (0, 0), |call, items| call.converts(&items, to_date_time)),
    function("toTime", (0, 0), |call, items| call.convert(&items, to_time)),
    function("convertsToTime", (0, 0), |call, items| call.converts(&items, to_time)),
    function("toString", (0, 0), |call, items| call.convert(&items, to_string)),
    function("convertsToString", (0, 0), |call, items| call.converts(&items, to_string)),
    function("toQuantity", (0, 1), |call, items| {
        let unit = call.text_argument(0)?;
        call.convert(&items, |value| to_quantity(value, unit.as_deref()))
    }),
    function("convertsToQuantity", (0, 1), |call, items| {
        let unit = call.text_argument(0)?;
        call.converts(&items, |value| to_quantity(value, unit.as_deref()))
    }),
];

impl<'s, 'a> Invocation<'_, 's, 'a> {
    fn convert(
        &self,
        items: &[Item<'a>],
        to: impl Fn(Plain<'_>) -> Option<Item<'static>>,
    ) -> Result<Items<'s, 'a>, PathError> {
        Ok(one(self.value(items)?.and_then(to)))
    }

    fn converts(
        &self,
        items: &[Item<'a>],
        to: impl Fn(Plain<'_>) -> Option<Item<'static>>,
    ) -> Result<Items<'s, 'a>, PathError> {
        Ok(match single(items, self.at)? {
            None => Cow::Borrowed(&[]),
            Some(item) => boolean(item.plain().and_then(to).is_some()),
        })
    }
}

fn to_boolean(value: Plain<'_>) -> Option<Item<'static>> {
    const YES: [&str; 6] = ["true", "t", "yes", "y", "1", "1.0"];
    const NO: [&str; 6] = ["false", "f", "no", "n", "0", "0.0"];
    let is_true = match value {
        Plain::Boolean(value) => value,
        Plain::String(text) => {
            let is_one = |all: [&str; 6]| all.iter().any(|word| word.eq_ignore_ascii_case(text));
            if is_one(YES) {
                true
            } else if is_one(NO) {
                false
            } else {
                return None;
            }
        }
        other => {
            let value = other.decimal().filter(|one| *one == Decimal::ONE || one.is_zero())?;
            !value.is_zero()
        }
    };
    Some(Item::Boolean(is_true))
}

fn to_integer(value: Plain<'_>) -> Option<Item<'static>> {
    Some(Item::Integer(match value {
        Plain::Boolean(value) => value.into(),
        Plain::Integer(value) => value,
        Plain::String(text) => text.parse().ok()?,
        _ => return None,
    }))
}

fn to_decimal(value: Plain<'_>) -> Option<Item<'static>> {
    Some(Item::Decimal(match value {
        Plain::Boolean(value) => Decimal::new(if value { 10 } else { 0 }, 1),
        Plain::String(text) => decimal(text)?,
        other => other.decimal()?,
    }))
}

/// Parses a number that matches `(+|-)?\d+(\.\d+)?`.
fn decimal(text: &str) -> Option<Decimal> {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (whole, decimals) = digits.split_once('.').unwrap_or((digits, "0"));
    let are_digits =
        |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let is_number = are_digits(whole) && are_digits(decimals);
    is_number.then(|| Decimal::from_str_exact(text.trim_start_matches('+')).ok()).flatten()
}

fn to_date(value: Plain<'_>) -> Option<Item<'static>> {
    Some(Item::Date(match value {
        Plain::Date(date) => date,
        Plain::DateTime(moment) => moment.date,
        Plain::String(text) => Date::parse(text)?,
        _ => return None,
    }))
}

fn to_date_time(value: Plain<'_>) -> Option<Item<'static>> {
    Some(Item::DateTime(match value {
        Plain::Date(date) => date.into(),
        Plain::DateTime(moment) => moment,
        Plain::String(text) => DateTime::parse(text)?,
        _ => return None,
    }))
}

fn to_time(value: Plain<'_>) -> Option<Item<'static>> {
    Some(Item::Time(match value {
        Plain::Time(time) => time,
        Plain::String(text) => Time::parse(text.strip_prefix('T').unwrap_or(text))?,
        _ => return None,
    }))
}

fn to_string(value: Plain<'_>) -> Option<Item<'static>> {
    Some(Item::String(Cow::Owned(value.into_text().into_owned())))
}

fn to_quantity(value: Plain<'_>, unit: Option<&str>) -> Option<Item<'static>> {
    let quantity = match value {
        Plain::Boolean(value) => {
            Quantity { value: Decimal::new(if value { 10 } else { 0 }, 1), unit: Unit::ONE }
        }
        Plain::String(text) => parse_quantity(text)?,
        other => other.into_quantity()?.owned(),
    };
    let Some(unit) = unit else { return Some(Item::Quantity(quantity)) };
    let unit = Unit::of(unit.to_owned());
    // A number without a unit adopts the requested unit.
    let value = if quantity.unit == Unit::ONE {
        quantity.value
    } else {
        in_unit(&quantity, &unit, Fit::Alike)?
    };
    Some(Item::Quantity(Quantity { value, unit }))
}

/// Parses `4 days`, `5.2 'mg'` or a plain number.
fn parse_quantity(text: &str) -> Option<Quantity<'static>> {
    let is_number = |letter: char| letter.is_ascii_digit() || matches!(letter, '+' | '-' | '.');
    let end = text.find(|letter| !is_number(letter)).unwrap_or(text.len());
    let (value, unit) = text.split_at(end);
    let (value, unit) = (decimal(value)?, unit.trim_start());
    let unit = if unit.is_empty() {
        Unit::ONE
    } else if let Some(code) = unit.strip_prefix('\'') {
        let code = code.strip_suffix('\'').filter(|code| !code.is_empty())?;
        Unit::of(code.to_owned())
    } else {
        Unit::Calendar(CalendarUnit::of(unit)?)
    };
    Some(Quantity { value, unit })
}
