//! Validation and exact conversion of arbitrary UCUM units, using `octofhir-ucum`.
//!
//! This module is stricter than UCUM in one respect. In UCUM a mole is a pure number, so 1 mmol/L
//! would equal 6.022*10^20 cells per litre. Here, moles, equivalents and osmoles are distinct from
//! counts and from each other. The common units on the hot path do not use this module.

use octofhir_ucum::{Number, SpecialKind, UnitAnalysis, UnitExpr};
use rust_decimal::Decimal;

use crate::quantity::{Analyte, ConversionError};

/// The number of significant digits kept when a conversion is inexact.
const DIGITS_MAX: u32 = 24;
/// The number of significant digits kept in a logarithmic conversion.
const LOGARITHM_DIGITS_MAX: u32 = 12;
/// The index of mass in the dimension vector.
const MASS: usize = 2;

/// Whether a text is a UCUM code.
pub(crate) fn is_valid(code: &str) -> bool {
    octofhir_ucum::validate(code).is_ok()
}

/// Exponents of the quantities that UCUM treats as dimensionless.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Amount {
    moles: i32,
    equivalents: i32,
    osmoles: i32,
}

struct UcumUnit {
    /// The size of this unit, in base units.
    factor: Number,
    /// The zero point of this unit, in base units.
    offset: Number,
    dimension: [i8; 7],
    amount: Amount,
    analysis: UnitAnalysis,
}

impl UcumUnit {
    fn new(code: &str) -> Result<Self, ConversionError> {
        let analysis = octofhir_ucum::analyse(code).map_err(|_| ConversionError::UnknownUnit)?;
        let factor = analysis.factor.checked_mul(analysis.scale);
        let mut amount = Amount::default();
        add_amount(&analysis.parsed_ast, 1, &mut amount);
        Ok(Self {
            factor: factor.ok_or(ConversionError::OutOfRange)?,
            offset: analysis.offset,
            dimension: analysis.dimension.0,
            amount,
            analysis,
        })
    }

    /// Returns whether conversion to the base unit needs more than a factor and an offset, as for
    /// pH and decibels.
    fn is_logarithmic(&self) -> bool {
        let kind = self.analysis.special.unwrap_or(SpecialKind::None);
        let is_temperature =
            matches!(kind, SpecialKind::Celsius | SpecialKind::Fahrenheit | SpecialKind::Reaumur);
        kind.is_special() && !is_temperature
    }
}

fn add_amount(expression: &UnitExpr, sign: i32, amount: &mut Amount) {
    match expression {
        UnitExpr::Symbol(symbol) => {
            let is_enzyme = symbol.ends_with("kat") || symbol.ends_with('U');
            if symbol.ends_with("mol") || symbol == "[pH]" || is_enzyme {
                amount.moles += sign;
            } else if symbol.ends_with("eq") {
                amount.equivalents += sign;
            } else if symbol.ends_with("osm") {
                amount.osmoles += sign;
            }
        }
        UnitExpr::Numeric(_) | UnitExpr::Annotation(_) => {}
        UnitExpr::Power(base, exponent) => {
            add_amount(base, sign.saturating_mul(*exponent), amount);
        }
        UnitExpr::Annotated(base, _) => add_amount(base, sign, amount),
        UnitExpr::Product(factors) => {
            factors.iter().for_each(|factor| add_amount(factor, sign, amount));
        }
        UnitExpr::Quotient(dividend, divisor) => {
            add_amount(dividend, sign, amount);
            add_amount(divisor, -sign, amount);
        }
        UnitExpr::Reciprocal(divisor) => add_amount(divisor, -sign, amount),
    }
}

/// Converts between any two UCUM codes. `molar_mass` is that of `analyte`, in grams per mole.
pub(crate) fn convert(
    value: Decimal,
    from: &str,
    to: &str,
    analyte: Analyte,
    molar_mass: Option<Decimal>,
) -> Result<Decimal, ConversionError> {
    let (source, target) = (UcumUnit::new(from)?, UcumUnit::new(to)?);
    let (multiply, divide) = molar_conversion_factor(&source, &target, analyte, molar_mass)?;
    if source.is_logarithmic() || target.is_logarithmic() {
        return logarithmic(value, from, to);
    }
    let result = number(value)
        .and_then(|value| value.checked_mul(source.factor))
        .and_then(|base| base.checked_add(source.offset))
        .and_then(|base| base.checked_sub(target.offset))
        .and_then(|base| base.checked_mul(multiply))
        .and_then(|base| base.checked_div(target.factor.checked_mul(divide)?));
    result.and_then(|result| decimal(result, DIGITS_MAX)).ok_or(ConversionError::OutOfRange)
}

fn logarithmic(value: Decimal, from: &str, to: &str) -> Result<Decimal, ConversionError> {
    let value = number(value).ok_or(ConversionError::OutOfRange)?.to_f64();
    octofhir_ucum::convert(value, from, to)
        .ok()
        .and_then(Number::from_f64)
        .and_then(|result| decimal(result, LOGARITHM_DIGITS_MAX))
        .ok_or(ConversionError::OutOfRange)
}

/// Returns the factor, as numerator and denominator, that converts between the dimensions of two
/// units.
fn molar_conversion_factor(
    source: &UcumUnit,
    target: &UcumUnit,
    analyte: Analyte,
    molar_mass: Option<Decimal>,
) -> Result<(Number, Number), ConversionError> {
    const INCOMMENSURABLE: ConversionError = ConversionError::NotCommensurable;
    if source.analysis.arbitrary != target.analysis.arbitrary {
        return Err(INCOMMENSURABLE);
    }
    let (mut from, mut to) = (source.amount, target.amount);
    if analyte == Analyte::MonovalentIon {
        for amount in [&mut from, &mut to] {
            amount.moles += std::mem::take(&mut amount.equivalents);
        }
    }
    if source.dimension == target.dimension && from == to {
        return Ok((Number::ONE, Number::ONE));
    }
    let moles = to.moles - from.moles;
    let without_moles = Amount { moles: from.moles, ..to };
    let mut dimension = source.dimension;
    if let Some(mass) = dimension.get_mut(MASS) {
        *mass = i8::try_from(i32::from(*mass) - moles).map_err(|_| INCOMMENSURABLE)?;
    }
    if dimension != target.dimension || without_moles != from {
        return Err(INCOMMENSURABLE);
    }
    let mass = molar_mass.and_then(number).ok_or(INCOMMENSURABLE)?;
    let mole = UcumUnit::new("mol")?.factor;
    match moles {
        1 => Ok((mole, mass)),
        -1 => Ok((mass, mole)),
        _ => Err(INCOMMENSURABLE),
    }
}

fn number(value: Decimal) -> Option<Number> {
    Number::parse(&value.to_string())
}

/// Rounds to the nearest decimal with at most `digits_max` significant digits.
fn decimal(number: Number, digits_max: u32) -> Option<Decimal> {
    let (digits, exponent) = number.to_integer_and_exponent();
    let digits = Decimal::try_from_i128_with_scale(digits, 0).ok()?.round_sf(digits_max)?;
    let zeros = |count: u32| Decimal::try_from_i128_with_scale(10_i128.checked_pow(count)?, 0).ok();
    let power = exponent.unsigned_abs();
    if exponent >= 0 {
        return digits.checked_mul(zeros(power)?).map(|value| value.normalize());
    }
    // Divide in two steps, because a `Decimal` has at most 28 fractional digits.
    let first = power.min(DIGITS_MAX);
    let value = digits.checked_div(zeros(first)?)?;
    let second = (power - first).min(DIGITS_MAX);
    Some(value.checked_div(zeros(second)?)?.normalize())
}
