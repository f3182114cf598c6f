//! The natural logarithm in integer arithmetic, which gives the same digits on every machine
//! (DET-1).

use rust_decimal::Decimal;

use crate::table::round;

/// The number of decimal places in the calculation. The last two or three may be inaccurate.
const DECIMALS: u32 = 18;
const ONE: i128 = 10_i128.pow(DECIMALS);
const LN_2: i128 = 693_147_180_559_945_309;

/// Returns the natural logarithm of a value, or 0 for values below 1, which MELD does not need.
pub(super) fn ln(value: Decimal) -> Decimal {
    let value = round(value, DECIMALS);
    let mut rest = value.mantissa() * 10_i128.pow(DECIMALS - value.scale());
    if rest <= ONE {
        return Decimal::ZERO;
    }
    let mut logarithm = 0;
    while rest >= 2 * ONE {
        rest /= 2;
        logarithm += LN_2;
    }
    // ln m = 2 (z + z^3/3 + z^5/5 + ..) with z = (m - 1) / (m + 1), which is at most 1/3.
    let ratio = (rest - ONE) * ONE / (rest + ONE);
    let square = ratio * ratio / ONE;
    let (mut power, mut odd) = (ratio, 1);
    while power > 0 {
        logarithm += 2 * power / odd;
        power = power * square / ONE;
        odd += 2;
    }
    Decimal::from_i128_with_scale(logarithm, DECIMALS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agrees_with_published_digits() {
        let cases = [
            ("0", "0"),
            ("0.5", "0"),
            ("1", "0"),
            ("1.1", "0.095310179804324860"),
            ("2", "0.693147180559945309"),
            ("3", "1.098612288668109691"),
            ("10", "2.302585092994045684"),
            ("100", "4.605170185988091368"),
        ];
        for (value, expected) in cases {
            let off = ln(value.parse().unwrap()) - expected.parse::<Decimal>().unwrap();
            assert!(off.abs() < Decimal::new(1, 16), "{value}: off by {off}");
        }
    }
}
