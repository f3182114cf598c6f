//! Repairs of FHIR resources, one property at a time, driven by the validation errors.

use node_repository::rejection::RequestTarget;
use schema_fhir::{FhirError, Resource};
use schema_hl7::time::SourceZone;
use serde_json::Value;

use super::text::{date, fhir_time, number};
use super::{EDITS_MAX, Edit, Fix, Repair, VALUE_BYTES_MAX, combine_fixes};

/// The prefix of a position in a body that is not valid JSON. It is followed by the byte offset.
const TEXT: &str = "text ";
/// HL7 v2 codes that senders mistakenly use in FHIR, with their FHIR equivalents.
const OLD_CODES: [(&str, &str, &str); 9] = [
    ("gender", "m", "male"),
    ("gender", "f", "female"),
    ("gender", "o", "other"),
    ("gender", "u", "unknown"),
    ("status", "f", "final"),
    ("status", "p", "preliminary"),
    ("status", "c", "corrected"),
    ("status", "a", "amended"),
    ("status", "completed", "final"),
];

/// Returns a repair that fixes all errors in a body, or `None`.
pub(super) fn suggest(
    raw: &[u8],
    target: &RequestTarget,
    zone: Option<SourceZone>,
) -> Option<Repair> {
    schema_budget::json::check(raw).ok()?;
    let mut fixes: Vec<Fix> = Vec::new();
    let mut bytes = raw.to_vec();
    while serde_json::from_slice::<Value>(&bytes).is_err() {
        let fix = fix_text(std::str::from_utf8(&bytes).ok()?)?;
        bytes = apply(&bytes, &fix.2).ok()?;
        fixes.push(fix);
        if fixes.len() > EDITS_MAX {
            return None;
        }
    }
    let mut value: Value = serde_json::from_slice(&bytes).ok()?;
    if !target.path.starts_with("/fhir") {
        return combine_fixes(fixes);
    }
    loop {
        let problems = problems(&value, target);
        let Some(first) = problems.first() else { return combine_fixes(fixes) };
        let fix = fix(&value, first, target, zone)?;
        set(&mut value, &fix.2).ok()?;
        // If the same edit is needed twice, the repair would never terminate.
        if fixes.len() >= EDITS_MAX || fixes.iter().any(|(_, _, edit)| *edit == fix.2) {
            return None;
        }
        fixes.push(fix);
    }
}

/// Returns the validation errors of a body, including a missing id that the URL specifies.
fn problems(value: &Value, target: &RequestTarget) -> Vec<FhirError> {
    let resource = match Resource::from_value(value.clone()) {
        Ok(resource) => resource,
        Err(problem) => return vec![problem],
    };
    let mut problems = resource.validate();
    let id = target.path.split('?').next().and_then(|path| path.split('/').nth(3));
    if id.is_some() && resource.id().is_none() {
        let place = format!("{}.id", resource.resource_type());
        let code = schema_types::error_code::ErrorCode::FhirStructure;
        problems.push(FhirError::new(code, &place, NO_ID));
    }
    problems
}

const NO_ID: &str = "the id in the resource is missing or does not match the id in the URL";

/// Fixes a decimal comma or a trailing comma if the JSON has no other interpretation.
fn fix_text(text: &str) -> Option<Fix> {
    let error = serde_json::from_str::<Value>(text).err()?;
    let line = text.split_inclusive('\n').take(error.line().saturating_sub(1));
    let before: usize = line.map(str::len).sum();
    let at = (before + error.column()).min(text.len());
    let comma = text.get(..at)?.rfind(',')?;
    let edit = |place: usize, was: &str, becomes: &str| Edit {
        place: format!("{TEXT}{place}"),
        was: was.to_owned(),
        becomes: Value::from(becomes),
    };
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    let after = &text[comma + 1..];
    let whole = text[..comma].bytes().rev().take_while(u8::is_ascii_digit).count();
    let fraction = digits(after);
    let follows = after[fraction..].trim_start().chars().next();
    if whole > 0 && fraction > 0 && matches!(follows, Some(',' | '}')) {
        // In an object, a comma must be followed by a member name. Digits after a comma can
        // therefore only be the fraction of the preceding number.
        let description = "JSON numbers use a decimal point";
        let was = &text[comma - whole..comma + 1 + fraction];
        return Some((
            "decimal-point",
            description,
            edit(comma - whole, was, &was.replace(',', ".")),
        ));
    }
    let next = after.trim_start().chars().next();
    let description = "JSON does not allow a comma after the last member";
    matches!(next, Some('}' | ']')).then(|| ("trailing-comma", description, edit(comma, ",", "")))
}

/// Returns the unambiguous fix for one validation error, if there is one.
fn fix(
    value: &Value,
    problem: &FhirError,
    target: &RequestTarget,
    zone: Option<SourceZone>,
) -> Option<Fix> {
    let found = find(value, &problem.path);
    let text = found.and_then(Value::as_str);
    let name = problem.path.rsplit('.').next().unwrap_or_default();
    let name = name.split('[').next().unwrap_or_default();
    let (rule, description, becomes) = match problem.reason.as_str() {
        "not a JSON number" => {
            let number = number(text?)?;
            let description =
                "numbers are written without quotation marks and with a decimal point";
            ("decimal-point", description, serde_json::from_str(&number).ok()?)
        }
        "not a 32-bit integer" | "not a non-negative integer" | "not a positive integer" => {
            let number: i64 = text?.trim().parse().ok()?;
            ("number-in-quotes", "numbers are written without quotation marks", Value::from(number))
        }
        "not a JSON boolean" => {
            let is_so = text?.trim().to_ascii_lowercase().parse::<bool>().ok()?;
            (
                "truth-in-quotes",
                "true and false are written without quotation marks",
                Value::from(is_so),
            )
        }
        "not a JSON string" if found?.is_number() => {
            let text = Value::from(found?.to_string());
            ("text-without-quotes", "this element is a string and needs quotation marks", text)
        }
        "not a JSON array" if !found?.is_null() => {
            let list = Value::Array(vec![found?.clone()]);
            ("list-of-one", "this element can repeat, so it must be an array", list)
        }
        "empty string" | "empty array" | "empty object" => {
            ("empty-value", "empty elements must be omitted", Value::Null)
        }
        "not a date" => {
            ("date-order", "FHIR writes a date as 2026-12-22", Value::from(date(text?)?))
        }
        "not a dateTime" | "not an instant" => {
            let description = "FHIR writes a time as 2026-12-22T13:05:00+01:00";
            ("date-order", description, Value::from(fhir_time(text?, zone)?))
        }
        "required element is missing" if found.is_none() => {
            let (rule, description, becomes) = missing(value, &problem.path)?;
            (rule, description, Value::from(becomes))
        }
        NO_ID if found.is_none() => {
            let id = target.path.split('?').next()?.split('/').nth(3)?;
            ("missing-id", "the URL contains the id of the resource", Value::from(id))
        }
        reason if reason.starts_with("code is not in ") || reason.starts_with("not a code") => {
            let code = code(name, text?);
            ("code-spelling", "FHIR uses a different code for this value", Value::from(code?))
        }
        _ => return None,
    };
    let was = match found {
        None => String::new(),
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
    };
    let edit = Edit { place: problem.path.clone(), was, becomes };
    // Suggest the edit only if it removes the error.
    let mut repaired = value.clone();
    set(&mut repaired, &edit).ok()?;
    let is_left = problems(&repaired, target).iter().any(|left| left == problem);
    (!is_left).then_some((rule, description, edit))
}

fn code(name: &str, text: &str) -> Option<String> {
    let plain = text.split_whitespace().collect::<Vec<_>>().join("-").to_lowercase();
    let old = OLD_CODES.iter().find(|(of, old, _)| *of == name && *old == plain);
    let code = old.map_or(plain.clone(), |(_, _, code)| (*code).to_owned());
    (code != text).then_some(code)
}

/// Returns the value for a missing element. Only the status of an Observation that has a value is
/// supplied.
fn missing(value: &Value, path: &str) -> Option<(&'static str, &'static str, &'static str)> {
    let owner = find(value, path.strip_suffix(".status")?)?.as_object()?;
    let is_observation = owner.get("resourceType").and_then(Value::as_str) == Some("Observation");
    let has_value = owner.keys().any(|name| name.starts_with("value") || name == "component");
    let description = "a result that is not marked preliminary is final";
    (is_observation && has_value).then_some(("missing-status", description, "final"))
}

/// One step of a path into a JSON value.
enum PathStep<'a> {
    Name(&'a str),
    Index(usize),
}

/// Parses a path such as `Observation.component[1].code`, skipping the leading resource type.
fn steps(path: &str) -> Option<Vec<PathStep<'_>>> {
    let mut steps = Vec::new();
    for part in path.split('.').skip(1) {
        let (name, indexes) = part.split_once('[').unwrap_or((part, ""));
        steps.push(PathStep::Name(name));
        for index in indexes.split('[').filter(|index| !index.is_empty()) {
            steps.push(PathStep::Index(index.strip_suffix(']')?.parse().ok()?));
        }
    }
    Some(steps)
}

fn find<'a>(value: &'a Value, path: &str) -> Option<&'a Value> {
    steps(path)?.into_iter().try_fold(value, |value, step| match step {
        PathStep::Name(name) => value.get(name),
        PathStep::Index(index) => value.get(index),
    })
}

/// Sets the value at a path. Null removes it.
fn set(value: &mut Value, edit: &Edit) -> Result<(), String> {
    let nowhere = || "the resource has no element at this path".to_owned();
    let mut steps = steps(&edit.place).ok_or_else(nowhere)?;
    let last = steps.pop().ok_or_else(nowhere)?;
    let owner = steps.into_iter().try_fold(value, |value, step| match step {
        PathStep::Name(name) => value.get_mut(name),
        PathStep::Index(index) => value.get_mut(index),
    });
    match (owner.ok_or_else(nowhere)?, last) {
        (Value::Object(members), PathStep::Name(name)) if edit.becomes.is_null() => {
            members.shift_remove(name).map(|_| ()).ok_or_else(nowhere)
        }
        (Value::Object(members), PathStep::Name(name)) => {
            members.insert(name.to_owned(), edit.becomes.clone());
            Ok(())
        }
        (Value::Array(items), PathStep::Index(index)) if index < items.len() => {
            if edit.becomes.is_null() {
                items.remove(index);
            } else {
                items[index] = edit.becomes.clone();
            }
            Ok(())
        }
        _ => Err(nowhere()),
    }
}

/// Applies one edit to the body. User-entered text is treated as a number or boolean if that causes
/// fewer validation errors than a string.
///
/// # Errors
/// Returns a message if the edit cannot be applied.
pub(super) fn apply(raw: &[u8], edit: &Edit) -> Result<Vec<u8>, String> {
    if edit.becomes.to_string().len() > VALUE_BYTES_MAX {
        return Err("the value is too long".to_owned());
    }
    if let Some(place) = edit.place.strip_prefix(TEXT) {
        let wrong = || "the text at this position has changed".to_owned();
        let begin: usize = place.parse().map_err(|_| wrong())?;
        let end = begin.saturating_add(edit.was.len());
        let becomes = edit.becomes.as_str().unwrap_or_default();
        if raw.get(begin..end) != Some(edit.was.as_bytes()) {
            return Err(wrong());
        }
        return Ok([&raw[..begin], becomes.as_bytes(), &raw[end..]].concat());
    }
    let no_json = "the body is not valid JSON, so it can only be replaced as a whole";
    let whole = schema_budget::json::parse(raw).map_err(|_| no_json.to_owned())?;
    let mut changed = whole.clone();
    set(&mut changed, edit)?;
    let literal = edit.becomes.as_str().and_then(|text| serde_json::from_str(text).ok());
    if let Some(literal) = literal.filter(|one: &Value| one.is_number() || one.is_boolean()) {
        let mut other = whole;
        set(&mut other, &Edit { becomes: literal, ..edit.clone() })?;
        if count_validation_errors(&other) < count_validation_errors(&changed) {
            changed = other;
        }
    }
    Ok(changed.to_string().into_bytes())
}

fn count_validation_errors(value: &Value) -> usize {
    Resource::from_value(value.clone()).map_or(usize::MAX, |resource| resource.validate().len())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn repaired(body: &str, path: &str) -> Option<(&'static str, Value)> {
        let target = RequestTarget::new("POST", path);
        let repair = suggest(body.as_bytes(), &target, SourceZone::named("Europe/Berlin"))?;
        let mut bytes = body.as_bytes().to_vec();
        for edit in &repair.edits {
            bytes = apply(&bytes, edit).unwrap();
        }
        Some((repair.name, serde_json::from_slice(&bytes).unwrap()))
    }

    fn observation(change: impl FnOnce(&mut Value)) -> String {
        let mut value = json!({
            "resourceType": "Observation", "status": "final",
            "code": { "coding": [{ "system": "http://loinc.org", "code": "2823-3" }] },
            "effectiveDateTime": "2026-12-22T13:05:00Z",
            "valueQuantity": { "value": 4.9, "unit": "mmol/L" },
        });
        change(&mut value);
        value.to_string()
    }

    #[test]
    fn unambiguous_errors_are_repaired() {
        type Change = fn(&mut Value);
        let cases: [(&str, &str, Value, Change); 6] = [
            ("decimal-point", "/valueQuantity/value", json!(4.9), |value| {
                value["valueQuantity"]["value"] = json!("4,9");
            }),
            ("missing-status", "/status", json!("final"), |value| {
                value.as_object_mut().unwrap().shift_remove("status");
            }),
            ("code-spelling", "/status", json!("preliminary"), |value| {
                value["status"] = json!("Preliminary");
            }),
            ("date-order", "/effectiveDateTime", json!("2026-12-22T12:05:00Z"), |value| {
                value["effectiveDateTime"] = json!("22.12.2026 13:05");
            }),
            ("list-of-one", "/code/coding/0/code", json!("2823-3"), |value| {
                value["code"]["coding"] = value["code"]["coding"][0].clone();
            }),
            ("empty-value", "/valueQuantity/code", Value::Null, |value| {
                value["valueQuantity"]["code"] = json!("");
            }),
        ];
        for (rule, place, expected, change) in cases {
            let found = repaired(&observation(change), "/fhir/Observation");
            let (name, value) = found.unwrap_or_else(|| panic!("{rule} is certain"));
            assert_eq!(name, rule);
            assert_eq!(value.pointer(place).unwrap_or(&Value::Null), &expected, "{rule}");
        }
    }

    #[test]
    fn json_broken_by_a_comma_is_repaired() {
        let comma = observation(|_| {}).replace("4.9", "4,9");
        let (name, value) = repaired(&comma, "/fhir/Observation").unwrap();
        assert_eq!((name, &value["valueQuantity"]["value"]), ("decimal-point", &json!(4.9)));
        let last = observation(|_| {}).replace("\"mmol/L\"}", "\"mmol/L\",}");
        assert_eq!(repaired(&last, "/fhir/Observation").unwrap().0, "trailing-comma");
        assert_eq!(repaired("{\"resourceType\": \"Obs", "/fhir/Observation"), None);
    }

    #[test]
    fn ambiguous_errors_get_no_suggestion() {
        let thousands = observation(|value| value["valueQuantity"]["value"] = json!("1,234"));
        let status = observation(|value| value["status"] = json!("done"));
        let date = observation(|value| value["effectiveDateTime"] = json!("03/04/2026"));
        for body in [thousands, status, date] {
            assert_eq!(repaired(&body, "/fhir/Observation"), None, "{body}");
        }
        assert_eq!(repaired(&observation(|_| {}), "/fhir/Observation"), None, "nothing is wrong");
    }

    #[test]
    fn bundle_entries_and_missing_ids_are_repaired() {
        let patient = json!({ "resourceType": "Patient", "gender": "F" });
        let (name, value) = repaired(&patient.to_string(), "/fhir/Patient/p1").unwrap();
        assert_eq!(
            (name, &value["gender"], &value["id"]),
            ("code-spelling", &json!("female"), &json!("p1"))
        );
        let entry =
            json!({ "resource": patient, "request": { "method": "POST", "url": "Patient" } });
        let bundle = json!({ "resourceType": "Bundle", "type": "batch", "entry": [entry] });
        let (_, value) = repaired(&bundle.to_string(), "/fhir").unwrap();
        assert_eq!(value.pointer("/entry/0/resource/gender"), Some(&json!("female")));
    }

    #[test]
    fn entered_text_gets_the_json_type_that_validates() {
        let body = observation(|value| value["valueQuantity"]["value"] = json!("a"));
        let edit = |place: &str, text: &str| Edit {
            place: place.to_owned(),
            was: String::new(),
            becomes: Value::from(text),
        };
        let changed = apply(body.as_bytes(), &edit("Observation.valueQuantity.value", "5.10"));
        assert!(String::from_utf8(changed.unwrap()).unwrap().contains("\"value\":5.10"));
        let changed = apply(body.as_bytes(), &edit("Observation.valueQuantity.unit", "5"));
        assert!(String::from_utf8(changed.unwrap()).unwrap().contains("\"unit\":\"5\""));
        assert!(apply(body.as_bytes(), &edit("Observation.x.y", "5")).is_err());
    }
}
