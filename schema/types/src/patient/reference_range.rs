//! Classification of a result against the reference range that its sender supplied. Ranges are
//! never assumed, and a range is ignored if its unit may differ from that of the value.

use rust_decimal::{Decimal, RoundingStrategy};
use serde::{Deserialize, Serialize};

use crate::clinical::{Bound, Observation, ObservationValue};
use crate::measure::{Measure, StatedRange};
use crate::quantity::{Quantity, convert};

/// The position of a value relative to its reference range.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum RangeStanding {
    /// Undetermined, because the value has a comparator, as in `<0.5`.
    #[default]
    Unknown,
    /// Below the range.
    Below,
    /// Within the range.
    Within,
    /// Above the range.
    Above,
}

impl RangeStanding {
    /// All variants, in the order of their stable numbers.
    pub const ALL: &'static [Self] = &[Self::Unknown, Self::Below, Self::Within, Self::Above];
}

/// The reference range sent with a value, and the value's position relative to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct ReferenceStanding {
    /// The lower bound, in the measure's unit.
    pub low: Option<Decimal>,
    /// The upper bound, in the measure's unit.
    pub high: Option<Decimal>,
    /// The value's position, determined from the numbers as sent, because conversion could move a
    /// borderline value across a bound.
    pub standing: RangeStanding,
}

impl ReferenceStanding {
    /// Returns the reference range of an observation, or `None` if it is absent, cannot be parsed
    /// or has an uncertain unit.
    #[must_use]
    pub fn of(observation: &Observation) -> Option<Self> {
        let text = observation.details.reference_range.trim();
        let (measure, measured) = observation.measured.filter(|_| !text.is_empty())?;
        let ObservationValue::Quantity(sent) = &observation.value else { return None };
        let unit = measure.unit_of(sent, measured)?;
        let mut range = StatedRange::parse(text)?;
        if range.unit.is_empty() {
            if !measure.may_be_range_in(unit, (range.low, range.high)) {
                return None;
            }
        } else {
            range = convert_range_to_value_unit(measure, sent, unit, range)?;
        }
        let convert_bound = |bound: Option<Decimal>| match bound {
            Some(bound) => measure.converted(bound, unit).ok().map(Some),
            None => Some(None),
        };
        let standing = classify_against_range(sent.value, observation.details.bound, &range);
        Some(Self { low: convert_bound(range.low)?, high: convert_bound(range.high)?, standing })
    }
}

/// Converts a range with an explicit unit to the unit of its value, rounded to the value's number
/// of decimal places.
fn convert_range_to_value_unit<'a>(
    measure: Measure,
    sent: &Quantity,
    unit: &'a str,
    range: StatedRange<'_>,
) -> Option<StatedRange<'a>> {
    let is_same = convert(Decimal::ONE, range.unit, unit, measure.analyte()) == Ok(Decimal::ONE);
    let in_unit = |bound: Option<Decimal>| match bound {
        Some(bound) if !is_same => {
            let bound = convert(bound, range.unit, unit, measure.analyte()).ok()?;
            let rounding = RoundingStrategy::MidpointAwayFromZero;
            Some(Some(bound.round_dp_with_strategy(sent.value.scale(), rounding)))
        }
        same => Some(same),
    };
    let (low, high) = (in_unit(range.low)?, in_unit(range.high)?);
    Some(StatedRange { low, high, is_open: range.is_open, unit })
}

/// Classifies a value against a range. For a value with a comparator, such as `<0.5`, the result
/// must be true of every number that it could stand for.
fn classify_against_range(value: Decimal, bound: Bound, range: &StatedRange<'_>) -> RangeStanding {
    // No measure can be negative, so a lower bound of zero or less is ignored.
    let low = range.low.filter(|low| *low > Decimal::ZERO);
    let is_below = low.is_some_and(|low| value < low || value == low && range.is_open);
    let is_above = range.high.is_some_and(|high| value > high || value == high && range.is_open);
    match bound {
        Bound::Exact if is_below => RangeStanding::Below,
        Bound::Exact if is_above => RangeStanding::Above,
        Bound::Exact => RangeStanding::Within,
        Bound::Below | Bound::AtMost if is_below || bound == Bound::Below && low == Some(value) => {
            RangeStanding::Below
        }
        Bound::Below | Bound::AtMost if low.is_none() && !is_above => RangeStanding::Within,
        Bound::AtLeast | Bound::Above
            if is_above || bound == Bound::Above && range.high == Some(value) =>
        {
            RangeStanding::Above
        }
        Bound::AtLeast | Bound::Above if range.high.is_none() && !is_below => RangeStanding::Within,
        Bound::Below | Bound::AtMost | Bound::AtLeast | Bound::Above => RangeStanding::Unknown,
    }
}

#[cfg(test)]
#[path = "reference_range_test.rs"]
mod tests;
