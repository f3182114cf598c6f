//! Parses JSON text, preserving member order and decimal digits (only the spelling of an exponent
//! changes: `1E-22` becomes `1e-22`). Unlike serde_json, it rejects duplicate property names and
//! deep nesting. This module has no FHIR-specific rules.

use std::collections::BTreeSet;

use schema_budget::OverBudget;
use schema_budget::json::ParseError;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::error::{FhirError, path_name};
use crate::limits::{FhirLimits, JSON_DEPTH_MAX};

const BYTE_ORDER_MARK: &[u8] = b"\xEF\xBB\xBF";

/// Parses `bytes`. A UTF-8 byte order mark is skipped.
pub(crate) fn parse(bytes: &[u8], limits: &FhirLimits) -> Result<Value, FhirError> {
    if bytes.len() > limits.bundle_bytes_max {
        return Err(FhirError::new(ErrorCode::FhirTooLarge, "", "body exceeds the limit"));
    }
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
    let text = std::str::from_utf8(bytes).map_err(|error| {
        syntax(format!("body is not UTF-8 starting at byte {}", error.valid_up_to()))
    })?;
    let shape = scan(text.as_bytes());
    if shape.depth > limits.depth_max.min(JSON_DEPTH_MAX) {
        return Err(syntax("arrays and objects are nested too deeply".to_owned()));
    }
    let value = schema_budget::json::parse(bytes).map_err(|error| match error {
        ParseError::OverBudget(over) => FhirError::from(over),
        ParseError::Syntax(error) => syntax(not_json(&error)),
    })?;
    // serde_json keeps only the last of duplicate properties. If the parsed value has fewer
    // properties than were counted in the text, the text contained a duplicate.
    if members(&value) != shape.names {
        return Err(duplicate_name_error(text));
    }
    Ok(value)
}

impl From<OverBudget> for FhirError {
    fn from(_: OverBudget) -> Self {
        Self::new(ErrorCode::FhirTooLarge, "", OverBudget::REASON)
    }
}

/// Describes the position and cause of a parse error, such as a trailing comma. serde_json's syntax
/// errors quote no input. For all other errors, only the position is reported (PHI-1).
fn not_json(error: &serde_json::Error) -> String {
    let place = format!("body is not JSON at line {} column {}", error.line(), error.column());
    let words = error.to_string();
    match words.split_once(" at line ") {
        Some((cause, _)) if error.is_syntax() || error.is_eof() => format!("{place}: {cause}"),
        Some(_) | None => place,
    }
}

fn syntax(reason: String) -> FhirError {
    FhirError::new(ErrorCode::FhirSyntax, "", reason)
}

struct Shape {
    depth: usize,
    names: usize,
}

fn scan(bytes: &[u8]) -> Shape {
    let (mut depth, mut deepest, mut names) = (0_usize, 0_usize, 0_usize);
    let mut in_string = false;
    let mut escaped = false;
    for byte in bytes {
        if in_string {
            match byte {
                _ if escaped => escaped = false,
                b'\\' => escaped = true,
                b'"' => in_string = false,
                _ => {}
            }
            continue;
        }
        match byte {
            b'"' => in_string = true,
            b':' => names += 1,
            b'{' | b'[' => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b'}' | b']' => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Shape { depth: deepest, names }
}

fn members(value: &Value) -> usize {
    match value {
        Value::Object(map) => map.len() + map.values().map(members).sum::<usize>(),
        Value::Array(items) => items.iter().map(members).sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => 0,
    }
}

/// Builds the error for the first duplicate name in a text that is valid JSON.
fn duplicate_name_error(text: &str) -> FhirError {
    let mut open: Vec<BTreeSet<String>> = Vec::new();
    let mut rest = text;
    while let Some(at) = rest.find(['"', '{', '}']) {
        let tail = &rest[at..];
        if let Some(after) = tail.strip_prefix('{') {
            open.push(BTreeSet::new());
            rest = after;
        } else if let Some(after) = tail.strip_prefix('}') {
            open.pop();
            rest = after;
        } else {
            let end = string_end(tail);
            let (literal, after) = tail.split_at(end);
            rest = after;
            if !after.trim_start().starts_with(':') {
                continue;
            }
            let name: String = serde_json::from_str(literal).unwrap_or_default();
            if let Some(names) = open.last_mut()
                && !names.insert(name.clone())
            {
                let reason = format!("property {} appears twice in one object", path_name(&name));
                return syntax(reason);
            }
        }
    }
    syntax("a property name is reserved".to_owned())
}

/// The length of the string literal at the start of `text`, quotes included.
fn string_end(text: &str) -> usize {
    let mut escaped = false;
    for (index, byte) in text.bytes().enumerate().skip(1) {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => return index + 1,
            _ => {}
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_order_and_decimals_as_sent() {
        let texts = [
            r#"{"b":1.0,"a":1.00,"c":[1e-22,0.00000000000000000001,-0,1e+3,100]}"#,
            r#"{"z":123456789012345678901234567890.123456789,"y":{"x":[]}}"#,
        ];
        for text in texts {
            let value = parse(text.as_bytes(), &FhirLimits::default()).unwrap();
            assert_eq!(serde_json::to_string(&value).unwrap(), text);
        }
        let spelled = parse(b"[1E-22,1e3]", &FhirLimits::default()).unwrap();
        assert_eq!(spelled.to_string(), "[1e-22,1e+3]", "only the exponent's spelling changes");
        let marked = parse(b"\xEF\xBB\xBF{\"a\":1}", &FhirLimits::default()).unwrap();
        assert_eq!(marked["a"].to_string(), "1");
    }

    #[test]
    fn invalid_json_is_rejected() {
        let deep = format!("{}{}", "[".repeat(65), "]".repeat(65));
        let very_deep = "[".repeat(1_000_000);
        let cases: &[(&[u8], &str)] = &[
            (b"", "not JSON"),
            (b"{\"a\":1,}", "not JSON at line 1 column 8: trailing comma"),
            (b"{\"a\":[1,\n]}", "not JSON at line 2 column 1: trailing comma"),
            (b"{\"a\":1", "EOF while parsing an object"),
            (b"{'a':1}", "not JSON"),
            (b"{\"a\":NaN}", "not JSON"),
            (b"{\"a\":01}", "not JSON"),
            (b"{\"a\":\"\xff\"}", "not UTF-8"),
            (b"\xFE\xFF\x00{", "not UTF-8"),
            (b"{\"a\":1,\"a\":2}", "property a appears twice"),
            (b"{\"x\":{\"a\":1,\"\\u0061\":2},\"a\":3}", "property a appears twice"),
            (b"{\"x:y\":\"{\",\"J S\":1,\"J S\":2}", "property ? appears twice"),
            (b"{\"$serde_json::private::Number\":\"1\"}", "reserved"),
            (deep.as_bytes(), "too deeply"),
            (very_deep.as_bytes(), "too deeply"),
        ];
        for (bytes, reason) in cases {
            let error = parse(bytes, &FhirLimits::default()).unwrap_err();
            assert_eq!(error.code, ErrorCode::FhirSyntax);
            assert!(error.reason.contains(reason), "{} / {reason}", error.reason);
        }
    }
}
