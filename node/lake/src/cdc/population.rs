//! Attributes used to group populations: birth date and postal code.

use crate::date::Day;
use crate::rows::Cell;

/// Maximum length of a postal code in characters, excluding spaces and hyphens.
const POSTAL_CODE_CHARS_MAX: usize = 9;

/// Converts a birth date to a date cell. A year or month alone maps to its first day.
pub(super) fn birth_day(text: &str) -> Cell {
    let whole = match text.len() {
        4 => format!("{text}-01-01"),
        7 => format!("{text}-01"),
        _ => text.to_owned(),
    };
    let date = chrono::NaiveDate::parse_from_str(&whole, "%Y-%m-%d").ok();
    date.map_or(Cell::Empty, |date| Cell::Date(Day(date.to_epoch_days())))
}

/// Extracts the postal code from a one-line, comma-separated address: the last part that looks like
/// a postal code.
pub(super) fn postal_code(address: &str) -> Option<String> {
    let parts: Vec<&str> = address.split(',').map(str::trim).collect();
    // Skip the first part, which is the street, unless it is the only part.
    let first = usize::from(parts.len() > 1);
    let found = parts.into_iter().skip(first).rev().find(|part| is_postal_code(part))?;
    Some(found.to_uppercase())
}

/// Requires at least two digits and at most two consecutive letters. Accepts `89073`, `01949-2209`,
/// `1012 AB`, `SW1A 1AA` and `K1A 0B1`, but not `Way 12`.
fn is_postal_code(text: &str) -> bool {
    let signs = text.chars().filter(|sign| !matches!(sign, ' ' | '-'));
    let (mut count, mut digits, mut letters) = (0, 0, 0);
    for sign in signs {
        count += 1;
        if sign.is_ascii_digit() {
            digits += 1;
            letters = 0;
        } else if sign.is_ascii_alphabetic() && letters < 2 {
            letters += 1;
        } else {
            return false;
        }
    }
    digits >= 2 && (4..=POSTAL_CODE_CHARS_MAX).contains(&count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_postal_code_is_found_in_an_address() {
        for (address, expected) in [
            ("Way 1, Ulm, 89073", Some("89073")),
            ("52 S MAIN ST, MIDDLETON, MA, 01949-2209, US", Some("01949-2209")),
            ("Flat 3, 10 Downing Street, London, sw1a 1aa", Some("SW1A 1AA")),
            ("Damrak 1, Amsterdam, 1012 AB, NL", Some("1012 AB")),
            ("111 Wellington St, Ottawa, ON, K1A 0B1, CA", Some("K1A 0B1")),
            ("89073", Some("89073")),
            ("164 Klein Way, Middleton, Massachusetts, US", None),
            ("House 5, Way 123, Ulm", None),
            ("10115, Berlin", None),
            ("", None),
        ] {
            assert_eq!(postal_code(address).as_deref(), expected, "{address}");
        }
    }

    #[test]
    fn partial_birth_date_maps_to_its_first_day() {
        assert_eq!(birth_day("1970-01-02"), Cell::Date(Day(1)));
        assert_eq!(birth_day("1970-02"), Cell::Date(Day(31)));
        assert_eq!(birth_day("1969"), Cell::Date(Day(-365)));
        assert_eq!(birth_day("unknown"), Cell::Empty);
    }
}
