//! Parsing of reference range text.

use rust_decimal::Decimal;

use crate::quantity::units;

/// The optional lower and upper bounds, in the unit of the value.
pub type ReferenceRange = (Option<Decimal>, Option<Decimal>);

/// The maximum length of reference range text, in bytes.
const RANGE_BYTES_MAX: usize = 100;

/// Parses the bounds from text such as `3.9-5.8`, `3,9 - 5,8 mmol/L`, `70 to 99`, `<5` or `>= 60`.
/// Returns `None` if any part is unrecognised or ambiguous: several ranges, remarks, or a comma
/// that could be a thousands separator.
#[must_use]
pub fn parse_reference_range(text: &str) -> Option<ReferenceRange> {
    StatedRange::parse(text).map(|range| (range.low, range.high))
}

/// A parsed reference range, including its unit and whether the bound is exclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StatedRange<'a> {
    /// The lower bound.
    pub low: Option<Decimal>,
    /// The upper bound.
    pub high: Option<Decimal>,
    /// Whether the bound is exclusive, as in `<5`.
    pub is_open: bool,
    /// The unit after the numbers, or empty if there is none.
    pub unit: &'a str,
}

impl<'a> StatedRange<'a> {
    /// Parses the same syntax as [`parse_reference_range`].
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        if text.len() > RANGE_BYTES_MAX {
            return None;
        }
        let text = text.trim();
        let within = |open, close| text.strip_prefix(open)?.strip_suffix(close);
        let text = within('[', ']').or_else(|| within('(', ')')).unwrap_or(text).trim();
        let ((low, high), behind) = match parse_one_sided(text) {
            Some(one_sided) => one_sided,
            None => parse_two_sided(text)?,
        };
        let unit = behind.trim();
        let is_understood = unit.is_empty() || units::meanings(unit).is_some();
        let is_open = text.starts_with(['<', '>']) && !text[1..].starts_with('=');
        is_understood.then_some(Self { low, high, is_open, unit })
    }
}

/// Parses a one-sided range, such as `<5` or `>= 60`.
fn parse_one_sided(text: &str) -> Option<(ReferenceRange, &str)> {
    const UPPER: [&str; 5] = ["<=", "=<", "≤", "<", "up to "];
    const LOWER: [&str; 4] = [">=", "=>", "≥", ">"];
    let strip = |signs: &[&str]| signs.iter().find_map(|sign| text.strip_prefix(sign));
    if let Some(rest) = strip(&UPPER) {
        let (limit, behind) = parse_leading_number(rest)?;
        return Some(((None, Some(limit)), behind));
    }
    let (limit, behind) = parse_leading_number(strip(&LOWER)?)?;
    Some(((Some(limit), None), behind))
}

/// Parses a two-sided range, such as `3.9-5.8` or `-2 - +2`.
fn parse_two_sided(text: &str) -> Option<(ReferenceRange, &str)> {
    const BETWEEN: [&str; 9] = ["-", "–", "—", "−", "to ", "bis ", "..", "~", "^"];
    let (low, behind) = parse_leading_number(text)?;
    let behind = behind.trim_start();
    let rest = BETWEEN.iter().find_map(|sign| behind.strip_prefix(sign))?;
    let (high, behind) = parse_leading_number(rest)?;
    (low <= high).then_some(((Some(low), Some(high)), behind))
}

/// Parses a leading number and returns it with the remaining text.
fn parse_leading_number(text: &str) -> Option<(Decimal, &str)> {
    let text = text.trim_start();
    let unsigned = text.strip_prefix(['-', '+', '−']).unwrap_or(text);
    let sign = if text.starts_with(['-', '−']) { "-" } else { "" };
    let length = unsigned.bytes().take_while(|byte| matches!(byte, b'0'..=b'9' | b',' | b'.'));
    let (digits, behind) = unsigned.split_at(length.count());
    // In `3.9..5.8`, the two dots separate the bounds.
    let (digits, behind) = match digits.split_once("..") {
        Some((first, _)) => unsigned.split_at(first.len()),
        None => (digits, behind),
    };
    let whole = digits.split([',', '.']).next()?;
    if let Some((_, fraction)) = digits.split_once(',') {
        let could_be_thousands = fraction.len() == 3 && !whole.trim_start_matches('0').is_empty();
        if could_be_thousands || fraction.contains([',', '.']) {
            return None;
        }
    }
    if whole.is_empty() || digits.ends_with([',', '.']) {
        return None;
    }
    Some((format!("{sign}{}", digits.replace(',', ".")).parse().ok()?, behind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_common_range_formats() {
        let cases = [
            ("3.9-5.8", Some("3.9"), Some("5.8")),
            ("3,9 - 5,8", Some("3.9"), Some("5.8")),
            ("3.9 – 5.8 mmol/L", Some("3.9"), Some("5.8")),
            ("4.0-11.0 10*9/L", Some("4.0"), Some("11.0")),
            ("70 to 99", Some("70"), Some("99")),
            ("70-99mg/dL", Some("70"), Some("99")),
            ("50^160", Some("50"), Some("160")),
            ("3.9..5.8", Some("3.9"), Some("5.8")),
            ("[3.5 - 5.1]", Some("3.5"), Some("5.1")),
            ("-2 - 2", Some("-2"), Some("2")),
            ("-2.0--0.5", Some("-2.0"), Some("-0.5")),
            ("-3-+3", Some("-3"), Some("3")),
            ("0,250-0,750", Some("0.250"), Some("0.750")),
            ("<5", None, Some("5")),
            ("< 0,5 ng/mL", None, Some("0.5")),
            ("≤ 5", None, Some("5")),
            (">= 60", Some("60"), None),
            (">60 mL/min/1.73m2", Some("60"), None),
        ];
        for (text, low, high) in cases {
            let bound = |text: Option<&str>| text.map(|text| text.parse::<Decimal>().unwrap());
            assert_eq!(parse_reference_range(text), Some((bound(low), bound(high))), "{text}");
        }
    }

    #[test]
    fn parses_unit_and_exclusive_bound() {
        let parsed = |text| StatedRange::parse(text).map(|range| (range.is_open, range.unit));
        assert_eq!(parsed("3.9 - 5.8 mmol/L"), Some((false, "mmol/L")));
        assert_eq!(parsed("<5"), Some((true, "")));
        assert_eq!(parsed(">= 60"), Some((false, "")));
        assert_eq!(parsed("(=<5)"), Some((false, "")));
    }

    #[test]
    fn returns_none_for_ambiguous_text() {
        let long = format!("1-2{}", " ".repeat(RANGE_BYTES_MAX));
        let cases = [
            "",
            "-",
            "5",
            "-5",
            "5-",
            "negative",
            "M: 13-17 F: 12-16",
            "13-17 (men)",
            "5.8-3.9",
            "150,000-400,000",
            "1.2.3-4",
            "3.9-5.8; 4-6",
            "<5 or >9",
            "1-2-3",
            "3.9-5.8 5",
            &long,
        ];
        for text in cases {
            assert_eq!(parse_reference_range(text), None, "{text}");
        }
    }
}
