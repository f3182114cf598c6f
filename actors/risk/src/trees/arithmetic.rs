//! Deterministic exponential, logarithm and decimal conversion, built from basic floating-point
//! operations. The system library's versions differ between machines in the last bit.
//! `deploy/models/table.py` implements the same exponential.

use rust_decimal::Decimal;

/// ln 2, split into two parts. The high part has few significant digits, so its multiples are
/// exact.
const LN_2_HIGH: f64 = 0.693_147_180_369_123_8;
const LN_2_LOW: f64 = 1.908_214_929_270_587_7e-10;
/// The limit on the exponent, which keeps the result finite and non-zero. A probability saturates
/// at 0 or 1 well before this limit.
const POWER_MAX: f64 = 700.0;
const EXPONENTIAL_TERMS: u32 = 14;
/// Highest odd power in the series of the logarithm.
const LOGARITHM_POWER: u32 = 25;
const FRACTION_BITS: u32 = 52;
const EXPONENT_BIAS: i64 = 1_023;
/// The largest exponent for which a power of ten is exactly representable as an `f64`.
const EXACT_SCALE_MAX: u32 = 22;
const EXACT_INTEGER_MAX: i128 = 1 << 53;

/// Returns e raised to `power`.
pub(super) fn exponential(power: f64) -> f64 {
    let power = power.clamp(-POWER_MAX, POWER_MAX);
    let whole = (power / std::f64::consts::LN_2 + 0.5).floor();
    let rest = power - whole * LN_2_HIGH - whole * LN_2_LOW;
    let terms = (1..=EXPONENTIAL_TERMS).rev();
    let part = terms.fold(1.0, |total, term| 1.0 + total * rest / f64::from(term));
    part * power_of_two(whole)
}

/// Returns 2 raised to an integer power between -1010 and 1010. Repeated doubling is exact.
fn power_of_two(whole: f64) -> f64 {
    let step = if whole < 0.0 { 0.5 } else { 2.0 };
    let (mut result, mut left) = (1.0, whole.abs());
    while left >= 1.0 {
        result *= step;
        left -= 1.0;
    }
    result
}

/// Converts log-odds to a probability.
pub(super) fn sigmoid(margin: f64) -> f64 {
    1.0 / (1.0 + exponential(-margin))
}

/// Returns the natural logarithm of a positive normal number.
pub(super) fn logarithm(number: f64) -> f64 {
    let bits = number.to_bits();
    let exponent = i64::try_from(bits >> FRACTION_BITS).unwrap_or(0) - EXPONENT_BIAS;
    let fraction = bits & ((1 << FRACTION_BITS) - 1);
    let fraction = f64::from_bits(fraction | 1.0_f64.to_bits());
    let is_large = fraction > std::f64::consts::SQRT_2;
    let (fraction, exponent) =
        if is_large { (fraction / 2.0, exponent + 1) } else { (fraction, exponent) };
    let ratio = (fraction - 1.0) / (fraction + 1.0);
    let square = ratio * ratio;
    let powers = (1..=LOGARITHM_POWER).rev().step_by(2);
    let series = powers.fold(0.0, |total, power| total * square + 1.0 / f64::from(power));
    2.0 * ratio * series + exponent as f64 * std::f64::consts::LN_2
}

/// Converts a decimal to the nearest `f64`, with the same result as parsing its text.
pub(super) fn decimal_to_f64(value: Decimal) -> Option<f64> {
    let (mantissa, scale) = (value.mantissa(), value.scale());
    if mantissa.abs() <= EXACT_INTEGER_MAX && scale <= EXACT_SCALE_MAX {
        // Both operands are exact, so the quotient is rounded only once.
        let one = (0..scale).fold(1.0, |one, _| one * 10.0);
        return Some(mantissa as f64 / one);
    }
    value.to_string().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the distance, in units in the last place (ULPs), between two numbers of the same
    /// sign.
    fn apart(one: f64, other: f64) -> u64 {
        one.to_bits().abs_diff(other.to_bits())
    }

    #[test]
    fn results_match_the_standard_library_within_a_few_ulps() {
        for step in -6_900..=6_900 {
            let power = f64::from(step) / 10.0;
            assert!(apart(exponential(power), power.exp()) <= 4, "{power}");
            let number = exponential(power);
            let distance = (logarithm(number) - number.ln()).abs();
            assert!(distance <= 1e-15 * number.ln().abs().max(1.0), "{number}");
        }
    }

    #[test]
    fn results_are_bit_identical_on_every_machine() {
        let cases = [
            (-3.25, 0x3fa3_1c82_80cf_1c3d),
            (0.0, 0x3fe0_0000_0000_0000),
            (0.7, 0x3fe5_61cb_52a1_9476),
        ];
        for (margin, bits) in cases {
            assert_eq!(sigmoid(margin).to_bits(), bits, "{margin} {:x}", sigmoid(margin).to_bits());
        }
        assert!(sigmoid(-1e300) > 0.0);
        assert!((sigmoid(1e300) - 1.0).abs() < f64::MIN_POSITIVE);
    }

    #[test]
    fn decimal_conversion_matches_text_parsing() {
        for text in ["37.15", "-0.1", "0", "120", "0.0000000000000000000000000001", "3.4028235"] {
            let expected: f64 = text.parse().unwrap();
            let found = decimal_to_f64(text.parse().unwrap()).unwrap();
            assert_eq!(found.to_bits(), expected.to_bits(), "{text}");
        }
        let long: Decimal = "79228162514264337593543950335".parse().unwrap();
        assert!((decimal_to_f64(long).unwrap() / 7.922_816_251_426_434e28 - 1.0).abs() < 1e-15);
    }
}
