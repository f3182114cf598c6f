//! Quantities with their units, and exact conversion between them.
//!
//! The most common units are in a table here; [`crate::quantity::units`] handles the rest. Source:
//! UCUM 2.2 case-sensitive codes.

pub mod units;

use rust_decimal::Decimal;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A value with the unit code that the source sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quantity {
    /// The value with the precision of the source.
    pub value: Decimal,
    /// UCUM code, or what the source sent instead.
    pub unit: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Dimension {
    Pressure,
    Rate,
    Fraction,
    Temperature,
    MassConcentration,
    SubstanceConcentration,
    EquivalentConcentration,
    CellConcentration,
    Flow,
    Volume,
    Mass,
    Length,
    Time,
    Unity,
}

/// `base = value * numerator / denominator + offset`.
pub(crate) struct UnitConversion {
    code: &'static str,
    dimension: Dimension,
    numerator: Decimal,
    denominator: Decimal,
    offset_numerator: Decimal,
    offset_denominator: Decimal,
}

pub(crate) fn linear(
    code: &'static str,
    dimension: Dimension,
    numerator: i64,
    scale: u32,
    denominator: i64,
) -> UnitConversion {
    UnitConversion {
        code,
        dimension,
        numerator: Decimal::new(numerator, scale),
        denominator: Decimal::new(denominator, 0),
        offset_numerator: Decimal::ZERO,
        offset_denominator: Decimal::ONE,
    }
}

pub(crate) fn concentration(text: &str) -> Option<UnitConversion> {
    use Dimension::{
        CellConcentration, EquivalentConcentration, MassConcentration, SubstanceConcentration,
    };
    Some(match text {
        "g/L" | "g/l" => linear("g/L", MassConcentration, 1, 0, 1),
        "mg/mL" => linear("mg/mL", MassConcentration, 1, 0, 1),
        "g/dL" | "g/dl" | "gm/dL" => linear("g/dL", MassConcentration, 10, 0, 1),
        "mg/dL" | "mg/dl" => linear("mg/dL", MassConcentration, 1, 2, 1),
        "mg/L" => linear("mg/L", MassConcentration, 1, 3, 1),
        "ug/mL" => linear("ug/mL", MassConcentration, 1, 3, 1),
        "mmol/L" | "mmol/l" => linear("mmol/L", SubstanceConcentration, 1, 0, 1),
        "umol/L" | "umol/l" | "µmol/L" => linear("umol/L", SubstanceConcentration, 1, 3, 1),
        "mol/L" => linear("mol/L", SubstanceConcentration, 1000, 0, 1),
        "meq/L" | "mEq/L" | "meq/l" => linear("meq/L", EquivalentConcentration, 1, 0, 1),
        "10*9/L" | "10*9/l" | "10^9/L" | "x10(9)/L" => linear("10*9/L", CellConcentration, 1, 0, 1),
        "10*3/uL" | "10*3/ul" | "K/uL" | "x10E3/uL" | "10*3/mm3" | "10E3/uL" | "10^3/uL"
        | "10*3.uL" | "Thousand/uL" => linear("10*3/uL", CellConcentration, 1, 0, 1),
        "/nL" => linear("/nL", CellConcentration, 1, 0, 1),
        "/uL" | "/mm3" | "{cells}/uL" => linear("/uL", CellConcentration, 1, 3, 1),
        "10*6/L" => linear("10*6/L", CellConcentration, 1, 3, 1),
        "10*12/L" => linear("10*12/L", CellConcentration, 1000, 0, 1),
        "10*6/uL" => linear("10*6/uL", CellConcentration, 1000, 0, 1),
        _ => return None,
    })
}

/// Grams per mole.
fn molar_mass(analyte: Analyte) -> Option<Decimal> {
    match analyte {
        Analyte::None | Analyte::MonovalentIon => None,
        Analyte::Creatinine => Some(Decimal::new(11_312, 2)),
        Analyte::Bilirubin => Some(Decimal::new(58_466, 2)),
        Analyte::UreaNitrogen => Some(Decimal::new(28_014, 3)),
        Analyte::Glucose => Some(Decimal::new(180_156, 3)),
        Analyte::Lactate => Some(Decimal::new(9_008, 2)),
        Analyte::Haemoglobin => Some(Decimal::new(16_114, 0)),
    }
}

/// Converts `value` from one unit to another; exact except for the final division.
///
/// # Errors
/// Returns [`ConversionError`] if a unit is unknown, the dimensions differ (after the molar
/// conversion for `analyte`), or the result overflows.
pub fn convert(
    value: Decimal,
    from: &str,
    to: &str,
    analyte: Analyte,
) -> Result<Decimal, ConversionError> {
    if from == to {
        return Ok(value);
    }
    match (unit(from), unit(to)) {
        (Some(source), Some(target)) => convert_common_units(value, &source, &target, analyte),
        _ => convert_uncommon_units(value, from, to, analyte),
    }
}

/// Converts between units when at least one is not in the table. If a spelling has two
/// interpretations, the convertible one is used.
fn convert_uncommon_units(
    value: Decimal,
    from: &str,
    to: &str,
    analyte: Analyte,
) -> Result<Decimal, ConversionError> {
    let sources = units::meanings(from).ok_or(ConversionError::UnknownUnit)?;
    let targets = units::meanings(to).ok_or(ConversionError::UnknownUnit)?;
    let mut result = Err(ConversionError::NotCommensurable);
    for (source, target) in
        sources.iter().flat_map(|source| targets.iter().map(move |target| (source, target)))
    {
        let converted = match (unit(source), unit(target)) {
            (Some(source), Some(target)) => convert_common_units(value, &source, &target, analyte),
            _ => units::ucum::convert(value, source, target, analyte, molar_mass(analyte)),
        };
        match converted {
            Err(ConversionError::NotCommensurable) => {}
            converted => {
                result = converted;
                break;
            }
        }
    }
    result
}

fn convert_common_units(
    value: Decimal,
    source: &UnitConversion,
    target: &UnitConversion,
    analyte: Analyte,
) -> Result<Decimal, ConversionError> {
    let (bridge_numerator, bridge_denominator) =
        dimension_factor(source.dimension, target.dimension, analyte)?;
    let overflow = ConversionError::OutOfRange;
    // base = (value * n / d + on / od); all products first so that only one division rounds.
    let scaled = value
        .checked_mul(source.numerator)
        .and_then(|v| v.checked_mul(source.offset_denominator))
        .and_then(|v| {
            source.offset_numerator.checked_mul(source.denominator).and_then(|o| v.checked_add(o))
        })
        .ok_or_else(|| overflow.clone())?;
    let scaled_divisor = source.denominator * source.offset_denominator;
    // result = (base * bridge - target offset) * target.d / target.n
    let result = scaled
        .checked_mul(bridge_numerator)
        .and_then(|v| v.checked_mul(target.denominator))
        .and_then(|v| v.checked_div(scaled_divisor * bridge_denominator * target.numerator))
        .ok_or_else(|| overflow.clone())?;
    let offset = (target.offset_numerator * target.denominator)
        .checked_div(target.offset_denominator * target.numerator)
        .ok_or_else(|| overflow.clone())?;
    result.checked_sub(offset).map(|result| result.normalize()).ok_or(overflow)
}

fn dimension_factor(
    from: Dimension,
    to: Dimension,
    analyte: Analyte,
) -> Result<(Decimal, Decimal), ConversionError> {
    use Dimension::{
        EquivalentConcentration, Fraction, MassConcentration, SubstanceConcentration, Unity,
    };
    if from == to {
        return Ok((Decimal::ONE, Decimal::ONE));
    }
    let mass = molar_mass(analyte);
    match (from, to) {
        (Unity, Fraction) => Ok((Decimal::ONE_HUNDRED, Decimal::ONE)),
        (Fraction, Unity) => Ok((Decimal::ONE, Decimal::ONE_HUNDRED)),
        // g/L -> mmol/L: multiply by 1000, divide by g/mol
        (MassConcentration, SubstanceConcentration) => {
            mass.map(|m| (Decimal::ONE_THOUSAND, m)).ok_or(ConversionError::NotCommensurable)
        }
        (SubstanceConcentration, MassConcentration) => {
            mass.map(|m| (m, Decimal::ONE_THOUSAND)).ok_or(ConversionError::NotCommensurable)
        }
        (SubstanceConcentration, EquivalentConcentration)
        | (EquivalentConcentration, SubstanceConcentration)
            if analyte == Analyte::MonovalentIon =>
        {
            Ok((Decimal::ONE, Decimal::ONE))
        }
        _ => Err(ConversionError::NotCommensurable),
    }
}

/// The measured substance, needed to convert between mass and substance concentrations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Analyte {
    /// No molar conversion.
    None,
    /// 113.12 g/mol.
    Creatinine,
    /// 584.66 g/mol.
    Bilirubin,
    /// Urea nitrogen: 28.014 g of nitrogen per mol of urea.
    UreaNitrogen,
    /// 180.156 g/mol.
    Glucose,
    /// 90.08 g/mol.
    Lactate,
    /// Haemoglobin monomer, 16 114 g/mol.
    Haemoglobin,
    /// Monovalent ion: 1 mmol is 1 meq.
    MonovalentIon,
}

/// Why a conversion is not possible.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ConversionError {
    /// The unit is not recognised.
    #[error("unknown unit")]
    UnknownUnit,
    /// The two units measure different things.
    #[error("units are not commensurable")]
    NotCommensurable,
    /// The result does not fit a 96-bit decimal.
    #[error("value out of range")]
    OutOfRange,
}

/// Returns the UCUM code for a spelling in the table of common units.
pub(crate) fn common_code(text: &str) -> Option<&'static str> {
    unit(text).map(|unit| unit.code)
}

/// Looks up a common unit by its most frequent spellings. The base units of the dimensions are
/// mm\[Hg\], /min, %, Cel, g/L, mmol/L, meq/L, 10*9/L, L/min, mL, kg, cm, s and 1.
pub(crate) fn unit(text: &str) -> Option<UnitConversion> {
    use Dimension::{
        Flow, Fraction, Length, Mass, Pressure, Rate, Temperature, Time, Unity, Volume,
    };
    Some(match text {
        "mm[Hg]" | "mmHg" | "mm Hg" | "mmHG" => linear("mm[Hg]", Pressure, 1, 0, 1),
        "kPa" => linear("kPa", Pressure, 1_000_000, 0, 133_322),
        "/min" | "1/min" | "{beat}/min" | "{beats}/min" | "{Beats}/min" | "{breaths}/min"
        | "{Breaths}/min" | "beats/min" | "breaths/min" | "{resp}/min" | "{counts}/min" | "bpm"
        | "BPM" | "breaths/minute" | "beats/minute" | "beats per minute" => {
            linear("/min", Rate, 1, 0, 1)
        }
        "/s" => linear("/s", Rate, 60, 0, 1),
        "Hz" => linear("Hz", Rate, 60, 0, 1),
        "%" | "%{saturation}" | "% O2" | "%O2" | "%{bands}" => linear("%", Fraction, 1, 0, 1),
        "Cel" | "degC" | "°C" | "C" | "cel" => linear("Cel", Temperature, 1, 0, 1),
        "[degF]" | "degF" | "°F" | "F" => UnitConversion {
            offset_numerator: Decimal::new(-160, 0),
            offset_denominator: Decimal::new(9, 0),
            ..linear("[degF]", Temperature, 5, 0, 9)
        },
        "K" => UnitConversion {
            offset_numerator: Decimal::new(-27_315, 2),
            ..linear("K", Temperature, 1, 0, 1)
        },
        "kg" => linear("kg", Mass, 1, 0, 1),
        "g" => linear("g", Mass, 1, 3, 1),
        "[lb_av]" | "lb" | "lbs" => linear("[lb_av]", Mass, 45_359_237, 8, 1),
        "cm" => linear("cm", Length, 1, 0, 1),
        "m" => linear("m", Length, 100, 0, 1),
        "mm" => linear("mm", Length, 1, 1, 1),
        "[in_i]" | "in" => linear("[in_i]", Length, 254, 2, 1),
        "mL" | "ml" => linear("mL", Volume, 1, 0, 1),
        "L" | "l" => linear("L", Volume, 1000, 0, 1),
        "L/min" | "l/min" => linear("L/min", Flow, 1, 0, 1),
        "mL/min" | "ml/min" => linear("mL/min", Flow, 1, 3, 1),
        "s" => linear("s", Time, 1, 0, 1),
        "min" => linear("min", Time, 60, 0, 1),
        "h" => linear("h", Time, 3600, 0, 1),
        "1" | "{fraction}" | "{ratio}" | "{INR}" | "{inr}" | "INR" | "{score}" | "{GCS}"
        | "{#}" | "{code}" | "" => linear("1", Unity, 1, 0, 1),
        other => return concentration(other),
    })
}

#[cfg(test)]
#[path = "quantity_test.rs"]
mod tests;
