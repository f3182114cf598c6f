//! Builders for the FHIR JSON data types that all converters use.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

/// Builds a `Coding`. An empty display is omitted.
#[must_use]
pub fn coding(system: &str, code: &str, display: &str) -> Value {
    strip_empty_json(json!({ "system": system, "code": code, "display": display }))
}

/// Builds a `CodeableConcept` with one coding.
#[must_use]
pub fn concept(system: &str, code: &str, display: &str) -> Value {
    json!({ "coding": [coding(system, code, display)] })
}

/// Builds a `CodeableConcept` with only text.
#[must_use]
pub fn text_concept(text: &str) -> Value {
    json!({ "text": text })
}

/// Builds an `Identifier`. An empty system is omitted.
#[must_use]
pub fn identifier(system: &str, value: &str) -> Value {
    strip_empty_json(json!({ "system": system, "value": value }))
}

/// Builds a `Period`. Returns `None` if both bounds are unknown.
#[must_use]
pub fn period(start: Option<String>, end: Option<String>) -> Option<Value> {
    if start.is_none() && end.is_none() {
        return None;
    }
    Some(strip_empty_json(json!({ "start": start, "end": end })))
}

/// Builds a `Quantity` with a UCUM unit, preserving the digits. Returns `None` if `value` is not a
/// number.
#[must_use]
pub fn quantity(value: &str, unit: &str) -> Option<Value> {
    let plain = value.trim().trim_start_matches('+');
    let number: serde_json::Number = serde_json::from_str(plain).ok()?;
    let mut quantity = json!({ "value": number });
    if !unit.is_empty() {
        quantity["unit"] = json!(unit);
        quantity["system"] = json!("http://unitsofmeasure.org");
        quantity["code"] = json!(unit);
    }
    Some(quantity)
}

/// Builds an `Attachment` with inline data.
#[must_use]
pub fn attachment(content_type: &str, bytes: &[u8], title: &str) -> Value {
    strip_empty_json(json!({
        "contentType": content_type,
        "data": STANDARD.encode(bytes),
        "title": title,
    }))
}

/// Recursively removes nulls and empty strings, arrays and objects, which FHIR does not allow.
#[must_use]
pub fn strip_empty_json(value: Value) -> Value {
    match value {
        Value::Object(members) => {
            let kept = members.into_iter().map(|(name, value)| (name, strip_empty_json(value)));
            Value::Object(kept.filter(|(_, value)| !is_empty_json(value)).collect::<Map<_, _>>())
        }
        Value::Array(items) => {
            let kept = items.into_iter().map(strip_empty_json);
            Value::Array(kept.filter(|value| !is_empty_json(value)).collect())
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => value,
    }
}

fn is_empty_json(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.trim().is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(members) => members.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_values_are_removed() {
        let value = json!({ "a": "", "b": [{ "c": null }, " "], "d": { "e": false }, "f": 0 });
        assert_eq!(strip_empty_json(value), json!({ "d": { "e": false }, "f": 0 }));
    }

    #[test]
    fn numbers_keep_their_digits() {
        let quantity = |text| quantity(text, "mg").map(|quantity| quantity["value"].to_string());
        assert_eq!(quantity("7.20").as_deref(), Some("7.20"));
        assert_eq!(quantity(" +5 ").as_deref(), Some("5"));
        assert_eq!(quantity("5 mg"), None);
    }
}
