//! Parses human-formatted numbers, dates and times when they are unambiguous.

use schema_hl7::time::{SourceZone, TimeValue, parse_date, parse_time_in};
use schema_types::time::Precision;

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];

/// Converts a number with a decimal comma or thousands separators to the HL7 and JSON format.
/// Returns `None` for `1,234`, where the comma could be either.
pub(super) fn number(text: &str) -> Option<String> {
    let text = text.trim();
    let (sign, digits) = match text.strip_prefix('-') {
        Some(digits) => ("-", digits.trim_start()),
        None => ("", text.strip_prefix('+').unwrap_or(text).trim_start()),
    };
    let is_known = |one: char| one.is_ascii_digit() || ".,' \u{a0}\u{202f}".contains(one);
    if !digits.chars().all(is_known) || !digits.starts_with(|one: char| one.is_ascii_digit()) {
        return None;
    }
    let whole = |text: &str, separator: char| {
        let mut groups = text.split(separator);
        let first = groups.next()?;
        let is_first = (1..=3).contains(&first.len()) && digits_only(first);
        let all = groups.all(|group| group.len() == 3 && digits_only(group));
        (is_first && all).then(|| text.replace(separator, ""))
    };
    // If both a point and a comma are present, the last one is the decimal separator.
    let found = match (digits.rfind('.'), digits.rfind(',')) {
        (Some(point), Some(comma)) if point > comma => {
            let (before, after) = digits.split_at(point);
            Some((whole(before, ',')?, after.get(1..)?))
        }
        (Some(_), Some(comma)) => {
            let (before, after) = digits.split_at(comma);
            Some((whole(before, '.')?, after.get(1..)?))
        }
        (None, Some(comma)) => {
            let (before, after) = digits.split_at(comma);
            let after = after.get(1..)?;
            let is_clear = after.len() != 3 || before == "0";
            is_clear.then(|| (before.to_owned(), after))
        }
        (Some(point), None) => {
            let (before, after) = digits.split_at(point);
            Some((strip_group_separators(before, whole)?, after.get(1..)?))
        }
        (None, None) => Some((strip_group_separators(digits, whole)?, "")),
    };
    let (before, after) = found?;
    let is_whole = digits_only(&before) && (after.is_empty() || digits_only(after));
    let number = if after.is_empty() { before } else { format!("{before}.{after}") };
    // Reject a number with leading zeros, because JSON does not allow them.
    let is_plain = number == "0" || number.starts_with("0.") || !number.starts_with('0');
    (is_whole && is_plain).then(|| format!("{sign}{number}"))
}

/// Returns the integer part without spaces or apostrophes as thousands separators.
fn strip_group_separators(
    text: &str,
    whole: impl Fn(&str, char) -> Option<String>,
) -> Option<String> {
    match text.chars().find(|one| !one.is_ascii_digit()) {
        None => Some(text.to_owned()),
        Some(separator) => whole(text, separator),
    }
}

fn digits_only(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|one| one.is_ascii_digit())
}

/// Rewrites a leading date in the form `2026-12-22` and preserves the text after it. Returns `None`
/// if the order of day and month is ambiguous.
fn year_first(text: &str) -> Option<String> {
    let text = text.trim();
    let end = text.find([' ', 'T', 't']).filter(|end| *end > 5);
    // A date such as `22 Dec 2026` itself contains spaces.
    let spaced = text.split(' ').nth(1).is_some_and(|word| month(word).is_some());
    let end = if spaced {
        text.match_indices(' ').nth(2).map(|(at, _)| at).unwrap_or(text.len())
    } else {
        end.unwrap_or(text.len())
    };
    let (date, rest) = text.split_at(end);
    let parts: Vec<&str> = date.split(['/', '-', ' ', '.']).collect();
    let [first, second, year] = parts[..] else { return None };
    if year.len() != 4 || !digits_only(year) {
        return None;
    }
    let (day, month) = match (first.parse::<u32>(), second.parse::<u32>(), month(second)) {
        (Ok(day), Err(_), Some(month)) => (day, month),
        (Ok(first), Ok(second), _) if first > 12 && second <= 12 => (first, second),
        (Ok(first), Ok(second), _) if second > 12 && first <= 12 => (second, first),
        (Ok(both), Ok(second), _) if both == second => (both, second),
        (Ok(day), Ok(month), _) if date.contains('.') => (day, month),
        _ => return None,
    };
    Some(format!("{year}-{month:02}-{day:02}{rest}"))
}

fn month(word: &str) -> Option<u32> {
    let word = word.get(..3)?.to_ascii_lowercase();
    (1..).zip(MONTHS).find(|(_, name)| *name == word).map(|(number, _)| number)
}

/// Converts a date to ISO 8601.
pub(super) fn date(text: &str) -> Option<String> {
    let written = year_first(text);
    let text = written.as_deref().unwrap_or(text);
    parse_date(text).ok().flatten().filter(|date| date.len() <= 10)
}

/// Converts a date and time to HL7 format. An offset is included only if the input has one.
pub(super) fn hl7_time(text: &str) -> Option<String> {
    let written = year_first(text)?;
    let TimeValue::Time(_) = parse_time_in(&written, &SourceZone::UTC) else { return None };
    let (date, rest) = written.split_at(10);
    let time: String = rest.trim_start_matches(['T', 't', ' ']).replace(':', "");
    Some(format!("{}{time}", date.replace('-', "")))
}

/// Converts a date and time to FHIR format. A time without an offset is interpreted in `zone`, and
/// yields `None` if there is no zone.
pub(super) fn fhir_time(text: &str, zone: Option<SourceZone>) -> Option<String> {
    let written = year_first(text);
    let text = written.as_deref().unwrap_or(text);
    let TimeValue::Time(time) = parse_time_in(text, &zone.unwrap_or_default()) else { return None };
    match time.precision {
        Precision::Year | Precision::Month | Precision::Day => date(text),
        Precision::Hour | Precision::Minute | Precision::Second | Precision::Fraction => {
            if time.offset_minutes.is_none() && zone.is_none() {
                return None;
            }
            let at = chrono::DateTime::from_timestamp_micros(time.at.unix_micros())?;
            Some(at.to_rfc3339_opts(chrono::SecondsFormat::AutoSi, true))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unambiguous_numbers_are_parsed() {
        let cases = [
            ("4,9", Some("4.9")),
            ("-0,125", Some("-0.125")),
            ("1.234,5", Some("1234.5")),
            ("1,234.5", Some("1234.5")),
            ("1 234", Some("1234")),
            ("1'234'567", Some("1234567")),
            ("4.9", Some("4.9")),
            ("1,234", None),
            ("1,234,5", None),
            ("12,34.5", None),
            ("4,9 mmol", None),
            ("007", None),
            ("", None),
            (",", None),
        ];
        for (text, expected) in cases {
            assert_eq!(number(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn ambiguous_day_and_month_are_not_guessed() {
        let cases = [
            ("22/12/2026", Some("2026-12-22")),
            ("12/22/2026", Some("2026-12-22")),
            ("22-12-2026", Some("2026-12-22")),
            ("22-DEC-2026", Some("2026-12-22")),
            ("22 December 2026", Some("2026-12-22")),
            ("4.3.2026", Some("2026-03-04")),
            ("20261222", Some("2026-12-22")),
            ("03/04/2026", None),
            ("31/31/2026", None),
            ("soon", None),
        ];
        for (text, expected) in cases {
            assert_eq!(date(text).as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn times_keep_their_time_of_day() {
        assert_eq!(hl7_time("22/12/2026 13:05").as_deref(), Some("202612221305"));
        assert_eq!(hl7_time("03/04/2026 13:05"), None);
        let berlin = SourceZone::named("Europe/Berlin");
        let cases = [
            ("2026-12-22 13:05:00", berlin, Some("2026-12-22T12:05:00Z")),
            ("2026-12-22 13:05:00", None, None),
            ("2026-12-22 13:05:00+02:00", None, Some("2026-12-22T11:05:00Z")),
            ("22/12/2026 13:05", berlin, Some("2026-12-22T12:05:00Z")),
            ("20261222", None, Some("2026-12-22")),
        ];
        for (text, zone, expected) in cases {
            assert_eq!(fhir_time(text, zone).as_deref(), expected, "{text}");
        }
    }
}
