//! Interpretation of numeric values, including unit inference when no unit was sent.
//!
//! Units are never guessed. If none was sent, the default from the source profile applies.
//! Otherwise every customary unit of the measure is tried, and the value is accepted only if
//! exactly one is consistent with the sender's reference range, the property of the code (mass or
//! substance) and the values possible in a living person. The customary units are in
//! [`super::customary_units`].

use rust_decimal::Decimal;
use smol_str::SmolStr;

use super::customary_units::{CustomaryUnit, ReportingConvention, property, reporting_convention};
use super::{Measure, MeasureError, ReferenceRange, rounding};
use crate::quantity::{ConversionError, Quantity, convert, units};

/// The context sent with a number, used to determine its unit.
#[derive(Debug, Clone, Copy, Default)]
pub struct UnitClues<'a> {
    /// Every representation of the unit that was sent, the preferred one first. Empty if no unit
    /// was sent.
    pub units: &'a [&'a str],
    /// Code system and code of the observation.
    pub code: (&'a str, &'a str),
    /// The sender's reference range.
    pub range: Option<ReferenceRange>,
    /// The source system's default unit, used when it sends none.
    pub default_unit: Option<&'a str>,
}

/// A value converted to the measure's canonical unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MeasureReading {
    /// The value in `Measure::unit`.
    pub value: Decimal,
    /// The UCUM code of the unit in which the original number was interpreted.
    pub unit: SmolStr,
}

/// Returns whether the text is a placeholder that senders use for "no unit".
fn is_absent(unit: &str) -> bool {
    const NO_UNIT_TEXTS: [&str; 8] = ["", "\"\"", "-", ".", "n/a", "none", "null", "no unit"];
    NO_UNIT_TEXTS.iter().any(|nothing| nothing.eq_ignore_ascii_case(unit.trim()))
}

fn is_within(value: Decimal, tenths: (i64, i64)) -> bool {
    (Decimal::new(tenths.0, 1)..=Decimal::new(tenths.1, 1)).contains(&value)
}

impl Measure {
    /// Interprets a number as a value of this measure, using `clues` to determine its unit.
    ///
    /// # Errors
    /// Returns `MeasureError::Unit` if a unit was sent but none of its representations applies to
    /// this measure, [`MeasureError::Implausible`] if the value is impossible in a living person,
    /// and [`MeasureError::Unstated`] if no unit was sent and several are possible.
    pub fn read(
        self,
        value: Decimal,
        clues: &UnitClues<'_>,
    ) -> Result<MeasureReading, MeasureError> {
        let mut unreadable = None;
        for unit in clues.units.iter().filter(|unit| !is_absent(unit)) {
            match self.read_in(value, unit) {
                Err(MeasureError::Unit(error)) => unreadable = unreadable.or(Some(error)),
                decided => return decided,
            }
        }
        if let Some(error) = unreadable {
            return Err(MeasureError::Unit(error));
        }
        let default = clues.default_unit.filter(|unit| !is_absent(unit));
        match default.map(|unit| self.read_in(value, unit)) {
            None | Some(Err(MeasureError::Unit(_))) => {}
            Some(decided) => return decided,
        }
        match reporting_convention(self) {
            Some(convention) => self.read_in(value, convention.infer_unit(self, value, clues)?),
            None => self.read_in(value, self.unit()),
        }
    }

    fn read_in(self, value: Decimal, unit: &str) -> Result<MeasureReading, MeasureError> {
        let value = self.normalise(value, unit)?;
        let unit = if unit == self.unit() {
            SmolStr::new_static(self.unit())
        } else {
            self.resolve_unit_code(unit).unwrap_or_else(|| SmolStr::new(unit))
        };
        Ok(MeasureReading { value, unit })
    }

    /// Returns the unit in which `sent` was interpreted to produce `value`, or `None` if that is
    /// ambiguous.
    pub(crate) fn unit_of(self, sent: &Quantity, value: Decimal) -> Option<&str> {
        let is_it = |unit: &&str| self.normalise(sent.value, unit) == Ok(value);
        if let Some(unit) = Some(sent.unit.as_str()).filter(|unit| !is_absent(unit)).filter(is_it) {
            return Some(unit);
        }
        let customs =
            reporting_convention(self).into_iter().flat_map(|convention| convention.customs);
        let mut possible = customs.map(|custom| custom.unit).filter(is_it);
        match (possible.next(), possible.next()) {
            (None, _) => Some(self.unit()).filter(is_it),
            (only, None) => only,
            (Some(_), Some(_)) => None,
        }
    }

    /// Returns whether a reference range sent without a unit can be assumed to be in `unit`. It can
    /// if its bounds are typical for `unit`, or are typical for none of the measure's units.
    pub(crate) fn may_be_range_in(self, unit: &str, range: ReferenceRange) -> bool {
        reporting_convention(self).is_none_or(|convention| {
            let fits = |unit: &str| convention.fits(self, unit, range);
            fits(unit) || !convention.customs.iter().any(|custom| fits(custom.unit))
        })
    }

    /// Converts a number to the canonical unit, keeping only its significant digits.
    pub(crate) fn converted(self, value: Decimal, unit: &str) -> Result<Decimal, ConversionError> {
        rounding::convert(value, unit, self)
    }

    /// Returns the UCUM interpretation of `unit` that is convertible to the canonical unit.
    fn resolve_unit_code(self, unit: &str) -> Option<SmolStr> {
        let meanings = units::meanings(unit)?;
        let is_own = |code: &&str| {
            convert(Decimal::ONE, code, self.unit(), self.analyte())
                != Err(ConversionError::NotCommensurable)
        };
        meanings.iter().find(is_own).map(SmolStr::new)
    }
}

impl ReportingConvention {
    /// Infers the only unit that fits a number sent without one.
    fn infer_unit(
        &self,
        measure: Measure,
        value: Decimal,
        clues: &UnitClues<'_>,
    ) -> Result<&'static str, MeasureError> {
        let in_range = |custom: &&CustomaryUnit| {
            clues.range.is_some_and(|range| self.fits(measure, custom.unit, range))
        };
        let mut possible: Vec<&CustomaryUnit> = self.customs.iter().filter(in_range).collect();
        match possible.as_slice() {
            [only] => return Ok(only.unit),
            [] => possible.extend(self.customs.iter().filter(|custom| !custom.is_rare)),
            [_, _, ..] => {}
        }
        possible.retain(|custom| is_within(value, custom.living));
        let of_code = property(clues.code.1);
        let is_expected = |custom: &&CustomaryUnit| {
            custom.property.is_none() || of_code.is_none() || custom.property == of_code
        };
        let is_typical = |custom: &&CustomaryUnit| {
            convert(value, custom.unit, measure.unit(), measure.analyte())
                .is_ok_and(|value| is_within(value, self.typical))
        };
        let (expected, others): (Vec<&CustomaryUnit>, Vec<&CustomaryUnit>) =
            possible.into_iter().partition(is_expected);
        match (expected.as_slice(), others.as_slice()) {
            ([], []) => Err(MeasureError::Implausible),
            ([only], others) if is_typical(only) || !others.iter().any(is_typical) => Ok(only.unit),
            // The value is impossible in the unit that the code implies, so use the only other
            // possible unit, provided that the value is common in that unit.
            ([], [only]) if is_typical(only) => Ok(only.unit),
            _ => Err(MeasureError::Unstated),
        }
    }

    /// Returns whether a reference range is typical of this measure in the given unit.
    fn fits(&self, measure: Measure, unit: &str, (low, high): ReferenceRange) -> bool {
        let is_at = |bound: Option<Decimal>, tenths| {
            bound.is_none_or(|bound| {
                convert(bound, unit, measure.unit(), measure.analyte())
                    .is_ok_and(|bound| is_within(bound, tenths))
            })
        };
        (low.is_some() || high.is_some()) && is_at(low, self.low) && is_at(high, self.high)
    }
}

#[cfg(test)]
#[path = "reading_test.rs"]
mod tests;
