//! Format checks for primitive values.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use crate::fhirpath::{Date, DateTime, Time};

/// Maximum length of a string, in characters.
const STRING_CHARS_MAX: usize = 1_048_576;
/// Maximum length of an id, in characters.
const ID_CHARS_MAX: usize = 64;

/// Returns a description of the error in a primitive value, or `None` if the value is valid.
pub(super) fn fault(of: &str, value: &Value) -> Option<&'static str> {
    const NUMBER: &str = "expected an integer without quotes";
    let whole = |least: i64| {
        let number = value.as_i64().filter(|number| i32::try_from(*number).is_ok());
        number.is_none_or(|number| number < least)
    };
    match of {
        "boolean" => {
            return (!value.is_boolean()).then_some("expected true or false without quotes");
        }
        "decimal" => return (!value.is_number()).then_some("expected a number without quotes"),
        "integer" => return whole(i32::MIN.into()).then_some(NUMBER),
        "unsignedInt" => return whole(0).then_some("expected a non-negative integer"),
        "positiveInt" => return whole(1).then_some("expected a positive integer"),
        _ => {}
    }
    let Some(text) = value.as_str() else { return Some("expected a quoted string") };
    if text.trim().is_empty() {
        return Some("the string is empty");
    }
    text_fault(of, text)
}

fn text_fault(of: &str, text: &str) -> Option<&'static str> {
    let (is_right, words) = match of {
        "date" => {
            (Date::parse(text).is_some(), "expected a date such as 2015, 2015-02 or 2015-02-04")
        }
        "dateTime" => (
            is_date_time(text),
            "a dateTime with a time must have seconds and an offset: 2015-02-04T14:34:28+01:00",
        ),
        "instant" => (
            text.contains('T') && is_date_time(text),
            "an instant must have a date, a time with seconds, and an offset",
        ),
        "time" => (
            Time::parse(text).is_some_and(|time| time.second.is_some()),
            "expected a time such as 14:34:28",
        ),
        "id" => (is_id(text), "an id must consist of at most 64 letters, digits, dots and hyphens"),
        "code" => (is_code(text), "a code must not have leading, trailing or repeated whitespace"),
        // UUIDs in URIs are often written in upper case, which is equivalent.
        "uri" | "url" | "canonical" if text.starts_with("urn:uuid:") => (
            is_uuid(&text.to_ascii_lowercase()),
            "a UUID must have 32 hexadecimal digits in five groups",
        ),
        "uri" | "url" | "canonical" => {
            (!text.contains(char::is_whitespace), "a URI must not contain whitespace")
        }
        "oid" => (is_oid(text), "expected an OID such as urn:oid:1.2.3"),
        "uuid" => (is_uuid(text), "expected urn:uuid: followed by a lower-case UUID"),
        "base64Binary" => (is_base64(text), "the value is not valid base64"),
        "xhtml" => (true, ""),
        _ => (
            text.len() <= STRING_CHARS_MAX && !text.contains(is_control),
            "the string is too long or contains control characters",
        ),
    };
    (!is_right).then_some(words)
}

fn is_control(letter: char) -> bool {
    letter.is_control() && !matches!(letter, '\t' | '\n' | '\r' | '\u{80}'..='\u{9f}')
}

fn is_date_time(text: &str) -> bool {
    DateTime::parse(text).is_some_and(|moment| match moment.time {
        Some(time) => time.second.is_some() && moment.offset_minutes.is_some(),
        None => !text.ends_with('T'),
    })
}

/// Returns whether the text is a valid resource id.
fn is_id(text: &str) -> bool {
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.');
    text.len() <= ID_CHARS_MAX && text.bytes().all(is_letter)
}

fn is_code(text: &str) -> bool {
    text.trim() == text && !text.contains("  ") && !text.contains(['\t', '\n', '\r'])
}

fn is_oid(text: &str) -> bool {
    let Some(numbers) = text.strip_prefix("urn:oid:") else { return false };
    let is_number = |part: &str| {
        let is_plain = part == "0" || !part.starts_with('0');
        !part.is_empty() && is_plain && part.bytes().all(|byte| byte.is_ascii_digit())
    };
    numbers.starts_with(['0', '1', '2'])
        && numbers.contains('.')
        && numbers.split('.').all(is_number)
}

fn is_uuid(text: &str) -> bool {
    let Some(digits) = text.strip_prefix("urn:uuid:") else { return false };
    let is_right = |(place, byte): (usize, u8)| match place {
        8 | 13 | 18 | 23 => byte == b'-',
        _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
    };
    digits.len() == 36 && digits.bytes().enumerate().all(is_right)
}

fn is_base64(text: &str) -> bool {
    let plain: Vec<u8> = text.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    STANDARD.decode(plain).is_ok()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn primitive_values_are_checked_against_their_format() {
        let right = [
            ("boolean", json!(true)),
            ("positiveInt", json!(1)),
            ("dateTime", json!("2015-02")),
            ("instant", json!("2015-02-07T13:28:17.239+02:00")),
            ("oid", json!("urn:oid:1.2.840")),
            ("uuid", json!("urn:uuid:c757873d-ec9a-4326-a141-556f43239520")),
            ("base64Binary", json!("dGVz dA==")),
        ];
        for (of, value) in right {
            assert_eq!(fault(of, &value), None, "{of}");
        }
        let wrong = [
            ("boolean", json!("true")),
            ("positiveInt", json!(0)),
            ("integer", json!(1.5)),
            ("integer", json!(4_000_000_000_i64)),
            ("dateTime", json!("2015-02-07T13:28")),
            ("date", json!("2015-02-30")),
            ("time", json!("13:28")),
            ("code", json!("a  b")),
            ("id", json!("a_b")),
            ("string", json!("")),
            ("oid", json!("1.2.840")),
        ];
        for (of, value) in wrong {
            assert!(fault(of, &value).is_some(), "{of}");
        }
    }
}
