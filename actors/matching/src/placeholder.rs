//! Detects the placeholder values that senders use for a missing identifier. It does so by
//! pattern; `crate::identity` also treats an identifier as a placeholder if different people have
//! it.

/// Words used for a missing identifier, without punctuation.
const WORDS: &str = "unknown unk none null nil na nv nk notknown notavailable notapplicable \
    notprovided noid nomrn missing pending refused declined temp tbd dummy default anon \
    anonymous anonymized anonymised selfpay uninsured newborn baby trauma unbekannt keine ohne";

/// Social security numbers that were printed on specimen cards or are common examples.
const SPECIMENS: [&str; 4] = ["078051120", "219099999", "111223333", "123121234"];

/// Returns only the letters and digits, in lower case.
pub(crate) fn normalize(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Returns whether a normalised record number is a placeholder. Record numbers are sequential, so
/// `111` and `12345` are valid.
pub(crate) fn is_record_placeholder(value: &str) -> bool {
    let consists_of = |letter: char| value.chars().all(|one| one == letter);
    value.is_empty()
        || WORDS.split(' ').any(|word| word == value)
        || (value.len() >= 4 && (consists_of('0') || consists_of('x')))
        || (value.len() >= 7 && consists_of('9'))
}

/// Returns whether a normalised national or insurance number is a placeholder.
pub(crate) fn is_secondary_placeholder(value: &str) -> bool {
    // Insurance numbers often start with a letter: X000000000.
    let digits = value.trim_start_matches(|letter: char| letter.is_ascii_alphabetic());
    let is_uniform = |text: &str| text.chars().all(|letter| text.starts_with(letter));
    let is_run = |run: &str| digits.len() >= 8 && run.contains(digits);
    let without_check_digit = digits.get(..digits.len().saturating_sub(1)).unwrap_or_default();
    is_record_placeholder(value)
        || is_uniform(value)
        || (digits.len() >= 6 && is_uniform(digits))
        || (digits.len() >= 9 && without_check_digit.bytes().all(|digit| digit == b'9'))
        || is_run("01234567890123")
        || is_run("09876543210")
        || SPECIMENS.contains(&value)
}

/// Returns whether the text is a long number rounded by a spreadsheet, such as `1.23E+11`, or a
/// spreadsheet error value.
pub(crate) fn is_spreadsheet_damage(text: &str) -> bool {
    if text.starts_with('#') && text.ends_with(['!', '?']) {
        return true;
    }
    let is_number = |part: &str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte))
    };
    let parts = text.split_once("E+").or_else(|| text.split_once("e+"));
    parts.is_some_and(|(digits, exponent)| is_number(digits) && is_number(exponent))
}

/// Returns whether a nine-digit value is an invalid US social security number because one group is
/// all zeros.
pub(crate) fn is_unissued_social_security(value: &str) -> bool {
    value.len() == 9
        && value.bytes().all(|byte| byte.is_ascii_digit())
        && (value.starts_with("000") || &value[3..5] == "00" || value.ends_with("0000"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_recognised_by_pattern() {
        for value in ["999-99-9999", "444 444 4444", "123-45-6789", "X000000000", "N/A", "-", "0"] {
            assert!(is_secondary_placeholder(&normalize(value)), "{value}");
        }
        for value in ["512-44-9071", "943 476 5919", "999-81-2276", "A123456780", "M42"] {
            assert!(!is_secondary_placeholder(&normalize(value)), "{value}");
        }
        for (value, is_placeholder) in
            [("000000", true), ("UNKNOWN", true), ("111", false), ("9999", false), ("0", false)]
        {
            assert_eq!(is_record_placeholder(&normalize(value)), is_placeholder, "{value}");
        }
    }
}
