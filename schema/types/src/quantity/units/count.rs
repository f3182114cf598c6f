//! Units for cell counts per volume: `K/mcL`, `x10E9/L`, `10^3/uL`, `thou/mm3`, `1000/cmm`,
//! `Mio/ul`.
//!
//! Also handles ambiguous text: `G/L` means 10*9 cells per litre in some laboratories and grams per
//! litre in others.

use smol_str::{SmolStr, format_smolstr};

use super::UnitInterpretations;

/// Returns the interpretations of a cell count unit, or `None` if the text is not such a unit.
pub(super) fn meanings(plain: &str) -> Option<UnitInterpretations> {
    let compact: String = plain.chars().filter(|character| *character != ' ').collect();
    // ISO+ and older notations write the volume as a power, as in `giga.l-1`.
    let (multiplier, volume) = match compact.split_once('/') {
        Some(parts) => parts,
        None => compact.strip_suffix("-1")?.rsplit_once('.')?,
    };
    let volume = volume_code(volume)?;
    if matches!((multiplier, volume), ("G", "L")) && compact == "G/L" {
        return Some(UnitInterpretations { first: "10*9/L".into(), second: Some("g/L".into()) });
    }
    exponent(multiplier, volume)
        .map(|exponent| UnitInterpretations::one(per_volume(exponent, volume)))
}

fn per_volume(exponent: u8, volume: &str) -> SmolStr {
    if exponent == 0 {
        format_smolstr!("/{volume}")
    } else {
        format_smolstr!("10*{exponent}/{volume}")
    }
}

fn volume_code(text: &str) -> Option<&'static str> {
    Some(match text.to_ascii_lowercase().trim_end_matches('.') {
        "l" | "liter" | "litre" | "ltr" => "L",
        "dl" => "dL",
        "ml" | "cc" | "cm3" | "cm^3" => "mL",
        "ul" | "mcl" | "mm3" | "mm^3" | "mm*3" | "cumm" | "cu.mm" | "cmm" | "cubicmm"
        | "microliter" | "microlitre" | "mic" => "uL",
        "nl" => "nL",
        _ => return None,
    })
}

/// Returns the power of ten denoted by the multiplier that precedes the volume.
fn exponent(multiplier: &str, volume: &str) -> Option<u8> {
    let folded = multiplier.to_ascii_lowercase();
    let mut rest = folded.as_str();
    for counted in ["cells", "cell", "wbc", "rbc", "plt", "leuk", "ery", "pt"] {
        rest = rest.strip_suffix(counted).unwrap_or(rest);
    }
    let rest = rest.trim_matches('.');
    Some(match rest {
        "" => 0,
        "k" | "thou" | "thous" | "thousand" | "thousands" | "tsd" | "tys" | "th" | "kilo" => 3,
        "lakh" | "lakhs" | "lac" | "lacs" => 5,
        "m" if volume == "uL" => 6,
        "mil" | "mill" | "mills" | "million" | "millions" | "mio" | "mln" | "mega" => 6,
        "giga" | "mrd" | "billion" | "bil" | "bill" => 9,
        // Require a capital `G` or `T`, because lower-case `g` and `t` mean grams and tonnes.
        "g" if multiplier.starts_with('G') && volume == "L" => 9,
        "t" if multiplier.starts_with('T') && volume == "L" => 12,
        "tera" => 12,
        digits => return power_of_ten(digits),
    })
}

/// Parses the exponent from text such as `x10E9`, `10^3`, `10*3`, `x(10)3`, `10(9)` or `1000`.
fn power_of_ten(text: &str) -> Option<u8> {
    let text = text.strip_prefix(['x', '*']).unwrap_or(text);
    let text = text.trim_start_matches('.');
    let zeros = text.strip_prefix('1').filter(|rest| rest.bytes().all(|byte| byte == b'0'));
    if let Some(zeros) = zeros.filter(|zeros| zeros.len() >= 3) {
        return u8::try_from(zeros.len()).ok();
    }
    // Also accept a bare `E9`, and `109` where the superscript formatting was lost.
    let base = text.strip_prefix("(10)").or_else(|| text.strip_prefix("10"));
    let rest = base.or_else(|| text.starts_with('e').then_some(text))?;
    let rest = rest.trim_start_matches(['^', '*', 'e', '(', '+', 'x', '_']).trim_end_matches(')');
    let is_power = (1..=2).contains(&rest.len())
        && !rest.starts_with('0')
        && rest.bytes().all(|byte| byte.is_ascii_digit());
    is_power.then(|| rest.parse().ok()).flatten()
}
