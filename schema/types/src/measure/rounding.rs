//! Rounding of converted values.
//!
//! Conversion must not add precision: 36 mg/dL of lactate becomes 4.0 mmol/L. Because clinical
//! limits are integers or tenths, at least one decimal place is kept. A value is also never rounded
//! to an integer that would convert back to a different original value. For example, 4.26 kPa stays
//! below 32 mmHg, because 32 mmHg is 4.27 kPa.

use rust_decimal::{Decimal, RoundingStrategy};

use super::Measure;
use crate::quantity::{self, ConversionError};

/// Returns the minimum number of decimal places needed to compare with clinical limits.
const fn decimals_min(measure: Measure) -> u32 {
    // KDIGO staging of acute kidney injury compares thousandths.
    if matches!(measure, Measure::Creatinine) { 3 } else { 1 }
}

/// Converts a value to the measure's unit. If the value is unchanged, the digits that were sent are
/// preserved.
pub(super) fn convert(
    sent: Decimal,
    unit: &str,
    measure: Measure,
) -> Result<Decimal, ConversionError> {
    let convert = |value| quantity::convert(value, unit, measure.unit(), measure.analyte());
    let exact = convert(sent)?;
    if exact == sent {
        return Ok(sent);
    }
    // The precision of the result is one unit in the last digit sent, after conversion.
    let step = Decimal::new(1, sent.scale());
    let next = sent.checked_add(step).and_then(|next| convert(next).ok());
    let certain = next.and_then(|next| next.checked_sub(exact));
    let decimals = certain.map_or(exact.scale(), |certain| decimals_of(certain.abs()));
    let back = |value| quantity::convert(value, measure.unit(), unit, measure.analyte());
    let is_another = |value: Decimal| {
        let returned = back(value).map(|value| nearest(value, sent.scale()));
        value.is_integer() && returned.is_ok_and(|returned| returned != sent)
    };
    let first = decimals.max(decimals_min(measure));
    let rounded = (first..=exact.scale().max(first))
        .map(|decimals| nearest(exact, decimals))
        .find(|value| *value == exact || !is_another(*value))
        .unwrap_or(exact)
        .normalize();
    Ok(if decimals > 0 && rounded.scale() == 0 { with_tenths(rounded) } else { rounded })
}

/// Returns the decimal place closest to `step` by ratio: 0.06 is treated as tenths.
fn decimals_of(step: Decimal) -> u32 {
    let limit = Decimal::new(316, 3);
    let scaled = |decimals: &u32| step.checked_mul(Decimal::from(10_u64.pow(*decimals)));
    (0..=18).find(|decimals| scaled(decimals).is_none_or(|step| step >= limit)).unwrap_or(18)
}

fn nearest(value: Decimal, decimals: u32) -> Decimal {
    value.round_dp_with_strategy(decimals, RoundingStrategy::MidpointAwayFromZero)
}

fn with_tenths(mut value: Decimal) -> Decimal {
    value.rescale(1);
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_as_many_digits_as_were_measured() {
        let cases = [
            (Measure::Lactate, "36", "mg/dL", "4.0"),
            (Measure::Lactate, "37", "mg/dL", "4.1"),
            (Measure::Lactate, "36.4", "mg/dL", "4.04"),
            (Measure::BodyTemperature, "101.9", "[degF]", "38.8"),
            (Measure::BodyTemperature, "100.4", "[degF]", "38.0"),
            (Measure::BodyTemperature, "98.6", "deg. F", "37.0"),
            (Measure::Glucose, "5.5", "mmol/L", "99.1"),
            (Measure::Haemoglobin, "140", "g/L", "14.0"),
            (Measure::Haemoglobin, "8.9", "mmol/L", "14.3"),
            (Measure::WhiteCells, "9500", "/uL", "9.5"),
            (Measure::WhiteCells, "12001", "/uL", "12.001"),
            (Measure::WhiteCells, "12.50", "K/mcL", "12.50"),
            (Measure::Creatinine, "90", "umol/L", "1.018"),
            (Measure::OxygenSaturation, "0.97", "1", "97"),
            (Measure::SystolicPressure, "16", "kPa", "120"),
            (Measure::BodyWeight, "150", "lbs", "68"),
            (Measure::BodyHeight, "70", "in", "177.8"),
            (Measure::HeartRate, "72.00", "bpm", "72.00"),
        ];
        for (measure, sent, unit, expected) in cases {
            let got = convert(sent.parse().unwrap(), unit, measure).unwrap();
            assert_eq!(got.to_string(), expected, "{measure:?} {sent} {unit}");
        }
    }

    #[test]
    fn rounding_does_not_cross_a_clinical_limit() {
        let cases = [
            // Hypoglycaemia below 40 mg/dL, hypocapnia below 32 mmHg, fever above 38 Cel.
            (Measure::Glucose, "2.2", "mmol/L", 40, false),
            (Measure::ArterialCarbonDioxide, "4.26", "kPa", 32, false),
            (Measure::ArterialCarbonDioxide, "4.28", "kPa", 32, true),
            (Measure::BodyTemperature, "100.5", "[degF]", 38, true),
            (Measure::BodyTemperature, "100.3", "[degF]", 38, false),
            (Measure::Lactate, "35", "mg/dL", 4, false),
            (Measure::Haemoglobin, "4.3", "mmol/L", 7, false),
            (Measure::Haemoglobin, "4.4", "mmol/L", 7, true),
        ];
        for (measure, sent, unit, limit, is_above) in cases {
            let got = convert(sent.parse().unwrap(), unit, measure).unwrap();
            let limit = Decimal::from(limit);
            assert_eq!((got < limit, got > limit), (!is_above, is_above), "{sent} {unit}: {got}");
        }
    }
}
