//! Comparison, conversion and multiplication of quantities with different units. UCUM support comes
//! from `octofhir-ucum`.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt::Write;

use octofhir_ucum::{Number, UnitAnalysis, UnitExpr, analyse};
use rust_decimal::Decimal;

use super::quantity::{CalendarUnit, Quantity, Unit};

/// How strictly units must correspond.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fit {
    /// Calendar years and months are distinct from their UCUM counterparts.
    Equal,
    /// Calendar years and months are treated as their UCUM counterparts.
    Alike,
}

/// Maximum number of decimal places of a `Decimal`.
const SCALE_MAX: u32 = 28;

fn milliseconds(unit: CalendarUnit) -> i64 {
    const DAY: i64 = 86_400_000;
    match unit {
        CalendarUnit::Year => 365 * DAY,
        CalendarUnit::Month => 30 * DAY,
        CalendarUnit::Week => 7 * DAY,
        CalendarUnit::Day => DAY,
        CalendarUnit::Hour => 3_600_000,
        CalendarUnit::Minute => 60_000,
        CalendarUnit::Second => 1_000,
        CalendarUnit::Millisecond => 1,
    }
}

/// Returns the factors that convert each unit to a common one, or `None` if the units are
/// incompatible.
pub(super) fn factors(one: &Unit<'_>, other: &Unit<'_>, fit: Fit) -> Option<(Number, Number)> {
    let number = Number::from_i64;
    let code = |unit: CalendarUnit| {
        (!unit.has_variable_length() || fit == Fit::Alike).then(|| unit.code())
    };
    match (one, other) {
        _ if one == other => Some((Number::ONE, Number::ONE)),
        (Unit::Calendar(CalendarUnit::Year), Unit::Calendar(CalendarUnit::Month)) => {
            Some((number(12), Number::ONE))
        }
        (Unit::Calendar(CalendarUnit::Month), Unit::Calendar(CalendarUnit::Year)) => {
            Some((Number::ONE, number(12)))
        }
        (Unit::Calendar(one), Unit::Calendar(other)) => {
            Some((number(milliseconds(*one)), number(milliseconds(*other))))
        }
        (Unit::Calendar(one), Unit::Code(other)) => codes(code(*one)?, other),
        (Unit::Code(one), Unit::Calendar(other)) => codes(one, code(*other)?),
        (Unit::Code(one), Unit::Code(other)) => codes(one, other),
    }
}

fn codes(one: &str, other: &str) -> Option<(Number, Number)> {
    if one == other {
        return Some((Number::ONE, Number::ONE));
    }
    let (one, other) = (analyse(one).ok()?, analyse(other).ok()?);
    let is_plain = |unit: &UnitAnalysis| unit.special.is_none_or(|kind| !kind.is_special());
    let is_shared = one.dimension == other.dimension && one.arbitrary == other.arbitrary;
    (is_shared && is_plain(&one) && is_plain(&other)).then_some((one.factor, other.factor))
}

fn number(value: Decimal) -> Option<Number> {
    Number::parse(&value.to_string())
}

/// Converts a UCUM number to the nearest decimal.
fn decimal(number: Number) -> Option<Decimal> {
    let (digits, exponent) = number.to_integer_and_exponent();
    let shift = exponent.unsigned_abs();
    if exponent >= 0 {
        let digits = digits.checked_mul(10_i128.checked_pow(shift)?)?;
        return Decimal::try_from_i128_with_scale(digits, 0).ok();
    }
    let lost = shift.saturating_sub(SCALE_MAX);
    let digits = digits.checked_div(10_i128.checked_pow(lost)?)?;
    Decimal::try_from_i128_with_scale(digits, shift - lost).ok().map(|value| value.normalize())
}

/// Compares two quantities. Returns `None` if their units are incompatible.
pub(super) fn compare(one: &Quantity<'_>, other: &Quantity<'_>) -> Option<Ordering> {
    if one.unit == other.unit {
        return Some(one.value.cmp(&other.value));
    }
    let (first, second) = factors(&one.unit, &other.unit, Fit::Equal)?;
    let first = number(one.value)?.checked_mul(first)?;
    let second = number(other.value)?.checked_mul(second)?;
    // Factors such as that of km/h are non-terminating decimals, so compare with a tolerance.
    let difference = first.checked_sub(second)?;
    let tolerance = first.abs().checked_mul(Number::power_of_ten(-24))?;
    let is_equal = difference.is_zero()
        || tolerance.checked_sub(difference.abs()).is_some_and(|rest| !rest.is_negative());
    Some(match (is_equal, difference.is_negative()) {
        (true, _) => Ordering::Equal,
        (false, true) => Ordering::Less,
        (false, false) => Ordering::Greater,
    })
}

/// Converts both values to the larger of the two units, so that they can be compared at their
/// original precision.
pub(super) fn in_larger_unit(
    one: &Quantity<'_>,
    other: &Quantity<'_>,
) -> Option<(Decimal, Decimal)> {
    let (first, second) = factors(&one.unit, &other.unit, Fit::Alike)?;
    let is_first_larger = !first.checked_sub(second)?.is_negative();
    Some(if is_first_larger {
        (one.value, scaled(other.value, second, first)?)
    } else {
        (scaled(one.value, first, second)?, other.value)
    })
}

fn scaled(value: Decimal, by: Number, per: Number) -> Option<Decimal> {
    if by == per {
        return Some(value);
    }
    decimal(number(value)?.checked_mul(by)?.checked_div(per)?)
}

/// Returns the value of a quantity in another unit.
pub(super) fn in_unit(quantity: &Quantity<'_>, unit: &Unit<'_>, fit: Fit) -> Option<Decimal> {
    let (from, to) = factors(&quantity.unit, unit, fit)?;
    scaled(quantity.value, from, to)
}

/// Returns the unit of a product or quotient, or `None` for calendar units.
pub(super) fn product(
    one: &Unit<'_>,
    other: &Unit<'_>,
    is_quotient: bool,
) -> Option<Unit<'static>> {
    if *other == Unit::ONE {
        let quantity = Quantity { value: Decimal::ONE, unit: one.clone() };
        return Some(quantity.owned().unit);
    }
    if *one == Unit::ONE && !is_quotient {
        return product(other, one, is_quotient);
    }
    let (Unit::Code(one), Unit::Code(other)) = (one, other) else { return None };
    let (one, other) = (analyse(one).ok()?.parsed_ast, analyse(other).ok()?.parsed_ast);
    let mut powers = Vec::new();
    let is_simple = add_powers(&one, 1, &mut powers)
        && add_powers(&other, if is_quotient { -1 } else { 1 }, &mut powers);
    if !is_simple {
        let sign = if is_quotient { '/' } else { '.' };
        return Some(Unit::Code(Cow::Owned(format!("({one}){sign}({other})"))));
    }
    let mut code = String::new();
    for (symbol, power) in powers.iter().filter(|(_, power)| *power > 0) {
        let dot = if code.is_empty() { "" } else { "." };
        let _ = write!(code, "{dot}{symbol}");
        let _ = if *power > 1 { write!(code, "{power}") } else { Ok(()) };
    }
    for (symbol, power) in powers.iter().filter(|(_, power)| *power < 0) {
        let _ = write!(code, "/{symbol}");
        let _ = if *power < -1 { write!(code, "{}", -power) } else { Ok(()) };
    }
    Some(if code.is_empty() { Unit::ONE } else { Unit::Code(Cow::Owned(code)) })
}

/// Accumulates the exponent of each simple unit in a UCUM expression. Returns `false` if the
/// expression contains anything else.
fn add_powers(unit: &UnitExpr, sign: i32, powers: &mut Vec<(String, i32)>) -> bool {
    let mut add = |symbol: &str, power: i32| {
        match powers.iter_mut().find(|(known, _)| known == symbol) {
            Some((_, known)) => *known = known.saturating_add(power),
            None => powers.push((symbol.to_owned(), power)),
        }
        true
    };
    match unit {
        UnitExpr::Symbol(symbol) => add(symbol, sign),
        UnitExpr::Numeric(number) if *number == Number::ONE => true,
        UnitExpr::Power(base, power) => match &**base {
            UnitExpr::Symbol(symbol) => add(symbol, sign.saturating_mul(*power)),
            _ => false,
        },
        UnitExpr::Product(all) => all.iter().all(|one| add_powers(one, sign, powers)),
        UnitExpr::Quotient(one, other) => {
            add_powers(one, sign, powers) && add_powers(other, -sign, powers)
        }
        UnitExpr::Reciprocal(one) => add_powers(one, -sign, powers),
        UnitExpr::Numeric(_) | UnitExpr::Annotation(_) | UnitExpr::Annotated(..) => false,
    }
}
