//! Functions over numbers.

use std::borrow::Cow;

use rust_decimal::prelude::{FromPrimitive, ToPrimitive};
use rust_decimal::{Decimal, RoundingStrategy};

use super::{Function, Invocation, function};
use crate::fhirpath::evaluate::{Items, one};
use crate::fhirpath::plain::Plain;
use crate::fhirpath::quantity::Quantity;
use crate::fhirpath::{Item, PathError};

pub(super) const FUNCTIONS: &[Function] = &[
    function("abs", (0, 0), |call, items| {
        if let Some(Plain::Integer(value)) = call.value(&items)? {
            return Ok(one(value.checked_abs().map(Item::Integer)));
        }
        call.on_number(&items, |value| Some(value.abs()), Item::Decimal)
    }),
    function("ceiling", (0, 0), |call, items| call.whole(&items, |value| value.ceil())),
    function("floor", (0, 0), |call, items| call.whole(&items, |value| value.floor())),
    function("truncate", (0, 0), |call, items| call.whole(&items, |value| value.trunc())),
    function("round", (0, 1), |call, items| {
        let digits = call.number_argument(0)?.unwrap_or_default();
        let digits = u32::try_from(digits).map_err(|_| call.wrong("a number of digits"))?;
        let strategy = RoundingStrategy::MidpointAwayFromZero;
        let round = |value: Decimal| Some(value.round_dp_with_strategy(digits, strategy));
        call.on_number(&items, round, Item::Decimal)
    }),
    function("exp", (0, 0), |call, items| call.on_float(&items, f64::exp)),
    function("ln", (0, 0), |call, items| call.on_float(&items, f64::ln)),
    function("sqrt", (0, 0), |call, items| call.on_float(&items, f64::sqrt)),
    function("log", (1, 1), |call, items| {
        let Some(base) = call.decimal_argument()?.and_then(|base| base.to_f64()) else {
            return Ok(Cow::Borrowed(&[]));
        };
        if base <= 0.0 {
            return Err(call.wrong("a base above zero"));
        }
        call.on_float(&items, |value| value.ln() / base.ln())
    }),
    function("power", (1, 1), |call, items| {
        let Some(exponent) = call.decimal_argument()? else { return Ok(Cow::Borrowed(&[])) };
        let power = |value: Decimal| match exponent.to_i64() {
            Some(whole) if exponent.fract().is_zero() => integer_power(value, whole),
            _ => float(value.to_f64()?.powf(exponent.to_f64()?)),
        };
        let is_whole = matches!(call.value(&items)?, Some(Plain::Integer(_)));
        call.on_number(&items, power, |value| match value.to_i64() {
            Some(whole) if is_whole && value.fract().is_zero() => Item::Integer(whole),
            _ => Item::Decimal(value),
        })
    }),
];

/// Number of significant digits that an `f64` represents reliably.
const FLOAT_DIGITS: u32 = 15;

fn float(value: f64) -> Option<Decimal> {
    let value = value.is_finite().then(|| Decimal::from_f64(value)).flatten()?;
    value.round_sf(FLOAT_DIGITS).map(|value| value.normalize())
}

/// Raises a value to an integer power, exactly within the precision of `Decimal`.
fn integer_power(value: Decimal, exponent: i64) -> Option<Decimal> {
    let (mut power, mut square, mut rest) = (Decimal::ONE, value, exponent.unsigned_abs());
    while rest > 0 {
        if rest % 2 == 1 {
            power = power.checked_mul(square)?;
        }
        rest /= 2;
        if rest > 0 {
            square = square.checked_mul(square)?;
        }
    }
    if exponent < 0 {
        return Decimal::ONE.checked_div(power).map(|power| power.normalize());
    }
    Some(power)
}

impl<'s, 'a> Invocation<'_, 's, 'a> {
    /// Applies a function to a number, or to the value of a quantity while keeping its unit.
    fn on_number(
        &self,
        items: &[Item<'a>],
        of: impl Fn(Decimal) -> Option<Decimal>,
        make: impl Fn(Decimal) -> Item<'a>,
    ) -> Result<Items<'s, 'a>, PathError> {
        Ok(match self.value(items)? {
            None => Cow::Borrowed(&[]),
            Some(Plain::Quantity(quantity)) => one(of(quantity.value)
                .map(|value| Item::Quantity(Quantity { value, unit: quantity.owned().unit }))),
            Some(other) => {
                let value = other.decimal().ok_or_else(|| self.wrong("a number"))?;
                one(of(value).map(make))
            }
        })
    }

    fn whole(
        &self,
        items: &[Item<'a>],
        of: impl Fn(Decimal) -> Decimal,
    ) -> Result<Items<'s, 'a>, PathError> {
        let make = |value: Decimal| value.to_i64().map_or(Item::Decimal(value), Item::Integer);
        self.on_number(items, |value| Some(of(value)), make)
    }

    fn on_float(
        &self,
        items: &[Item<'a>],
        of: impl Fn(f64) -> f64,
    ) -> Result<Items<'s, 'a>, PathError> {
        self.on_number(
            items,
            |value| value.to_f64().and_then(|value| float(of(value))),
            Item::Decimal,
        )
    }

    fn decimal_argument(&self) -> Result<Option<Decimal>, PathError> {
        let argument = self.argument(0)?;
        let Some(value) = self.value(&argument)? else { return Ok(None) };
        value.decimal().map(Some).ok_or_else(|| self.wrong("a number"))
    }
}
