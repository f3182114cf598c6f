//! Parses numbers in common regional formats: `1,5`, `1.234,5`, `1,234.5`, `12 000`.

/// Cell contents that denote a missing value.
const MISSING_MARKERS: [&str; 10] = ["", "-", "–", "na", "n/a", "nan", "null", "none", "k.a.", "."];

/// Returns whether a cell denotes a missing value.
pub(super) fn is_missing_value(text: &str) -> bool {
    MISSING_MARKERS.contains(&text.to_lowercase().as_str())
}

/// The meaning of the separator in a number that contains only dots or only commas. It must be
/// inferred from the entire column: `1.234` has a thousands separator in a column that also has
/// `980`, but a decimal point in one that also has `0.98`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Separator {
    Decimal,
    Thousands,
}

impl Separator {
    /// Returns `Thousands` if all cells with a separator have groups of three digits, otherwise
    /// `Decimal`.
    pub(super) fn detect<'a>(cells: impl Iterator<Item = &'a str>) -> Self {
        let mut is_grouped = false;
        for cell in cells {
            let mut groups = cell.trim_start_matches(['-', '+']).split(['.', ',']);
            let first = groups.next().unwrap_or_default();
            for group in groups {
                if group.len() != 3 || first.len() > 3 || first.is_empty() || first == "0" {
                    return Self::Decimal;
                }
                is_grouped = true;
            }
        }
        if is_grouped { Self::Thousands } else { Self::Decimal }
    }
}

/// Parses a number, or returns `None` if the text is not a number.
pub(super) fn parse_number(text: &str, separator: Separator) -> Option<f64> {
    let plain: String =
        text.chars().filter(|letter| !letter.is_whitespace() && *letter != '\'').collect();
    let (dot, comma) = (plain.rfind('.'), plain.rfind(','));
    let plain = match (dot, comma) {
        (Some(dot), Some(comma)) if dot < comma => plain.replace('.', "").replace(',', "."),
        (Some(_), Some(_)) => plain.replace(',', ""),
        (None, None) => plain,
        _ if separator == Separator::Thousands => plain.replace(['.', ','], ""),
        _ => plain.replace(',', "."),
    };
    // Reject `inf`, `nan` and similar strings, which Rust would parse as numbers.
    let is_number =
        plain.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'.' | b'-' | b'+' | b'e' | b'E'));
    plain.parse().ok().filter(|number: &f64| is_number && number.is_finite())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_format_is_inferred_from_the_column() {
        let cases: [(&[&str], &[Option<f64>]); 8] = [
            (&["1.234", "980"], &[Some(1234.0), Some(980.0)]),
            (&["1.234", "0.98"], &[Some(1.234), Some(0.98)]),
            (&["12,968", "1,012,541"], &[Some(12_968.0), Some(1_012_541.0)]),
            (&["36,6", "37"], &[Some(36.6), Some(37.0)]),
            (&["1.234,5", "7"], &[Some(1234.5), Some(7.0)]),
            (&["1,234.5"], &[Some(1234.5)]),
            (&["12 000", "1'200"], &[Some(12_000.0), Some(1_200.0)]),
            (&["<5", "12 cases", "inf"], &[None, None, None]),
        ];
        for (cells, expected) in cases {
            let separator = Separator::detect(cells.iter().copied());
            let found: Vec<_> = cells.iter().map(|cell| parse_number(cell, separator)).collect();
            assert_eq!(found, expected, "{cells:?}");
        }
    }
}
