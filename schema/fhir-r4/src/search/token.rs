//! Token indexing of codes, identifiers, contact points and booleans.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde_json::Value;

use super::expression::items;
use super::normalisation::{contact, system_name};
use super::value::{SearchValue, Token};

const VALUE_SETS: &str = include_str!("../../definitions/value-sets.ndjson");
/// The system of `true` and `false`.
const TRUTH: &str = "http://hl7.org/fhir/special-values";

fn text<'a>(value: &'a Value, name: &str) -> &'a str {
    value.get(name).and_then(Value::as_str).unwrap_or_default()
}

/// Appends the tokens of an element, using at most `room` codings. `value_set` supplies the system
/// of a bare `code`.
pub(super) fn push(
    value: &Value,
    of: &str,
    value_set: &str,
    found: &mut Vec<SearchValue>,
    room: usize,
) {
    let token = match of {
        "CodeableConcept" => {
            let codings = value.get("coding").map(items).into_iter().flatten();
            found.extend(codings.take(room).map(|coding| SearchValue::Token(coding_token(coding))));
            Token { text: text(value, "text").to_owned(), ..Token::default() }
        }
        "Coding" => coding_token(value),
        "Identifier" => identifier(value),
        "ContactPoint" => Token { code: contact(text(value, "value")), ..Token::default() },
        "code" => {
            let code = value.as_str().unwrap_or_default().to_owned();
            Token { system: system_of(value_set, &code).to_owned(), code, ..Token::default() }
        }
        "boolean" => match value.as_bool() {
            Some(is_so) => boolean_token(is_so),
            None => return,
        },
        // A string used as a token matches only in full, ignoring case.
        "string" => {
            Token { code: value.as_str().unwrap_or_default().to_lowercase(), ..Token::default() }
        }
        _ => Token { code: value.as_str().unwrap_or_default().to_owned(), ..Token::default() },
    };
    if token != Token::default() {
        found.push(SearchValue::Token(token));
    }
}

/// Converts a boolean to a token.
pub(super) fn boolean_token(is_so: bool) -> Token {
    Token { system: TRUTH.to_owned(), code: is_so.to_string(), ..Token::default() }
}

fn coding_token(coding: &Value) -> Token {
    Token {
        system: system_name(text(coding, "system")),
        code: text(coding, "code").to_owned(),
        text: text(coding, "display").to_owned(),
        of_type: Vec::new(),
    }
}

/// Converts an Identifier to a token, including the codes of its type.
pub(super) fn identifier(identifier: &Value) -> Token {
    let kind = identifier.get("type");
    let codings = kind.and_then(|kind| kind.get("coding")).map(items).into_iter().flatten();
    let coded =
        |coding| format!("{}|{}", system_name(text(coding, "system")), text(coding, "code"));
    Token {
        system: system_name(text(identifier, "system")),
        code: text(identifier, "value").to_owned(),
        text: kind.map(|kind| text(kind, "text")).unwrap_or_default().to_owned(),
        of_type: codings.map(coded).collect(),
    }
}

/// A code system URL and the raw JSON of the codes that a value set includes from it.
type IncludedSystem = (&'static str, &'static str);

/// Returns the code system of `code` in a value set: the system that lists the code, or else the
/// first system.
fn system_of(value_set: &str, code: &str) -> &'static str {
    static SYSTEMS: OnceLock<BTreeMap<&'static str, Vec<IncludedSystem>>> = OnceLock::new();
    let systems = SYSTEMS.get_or_init(|| VALUE_SETS.lines().filter_map(named_systems).collect());
    let url = value_set.split('|').next().unwrap_or_default();
    let all = systems.get(url).map_or(&[][..], Vec::as_slice);
    let listing = match all {
        [_] => None,
        _ => all.iter().find(|(_, codes)| codes.contains(&format!("\"code\":\"{code}\""))),
    };
    listing.or(all.first()).map_or("", |(system, _)| system)
}

/// Extracts the URL and the code systems from one line of the value set table, without fully
/// parsing the JSON.
fn named_systems(line: &'static str) -> Option<(&'static str, Vec<IncludedSystem>)> {
    let (head, compose) = line.split_once("\"compose\":")?;
    let (_, url) = head.split_once("\"url\":\"")?;
    let systems = compose.split("\"system\":\"").skip(1);
    Some((url.split('"').next()?, systems.filter_map(|taken| taken.split_once('"')).collect()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn tokens(value: &Value, of: &str, value_set: &str) -> Vec<(String, String, String)> {
        let mut found = Vec::new();
        push(value, of, value_set, &mut found, usize::MAX);
        let parts = |value| {
            let SearchValue::Token(token) = value else { return None };
            Some((token.system, token.code, token.text))
        };
        found.into_iter().filter_map(parts).collect()
    }

    #[test]
    fn codes_have_the_system_of_their_value_set() {
        let set = "http://hl7.org/fhir/ValueSet/administrative-gender";
        let gender = tokens(&json!("male"), "code", set);
        let system = "http://hl7.org/fhir/administrative-gender";
        assert_eq!(gender, [(system.into(), "male".into(), String::new())]);
        let set = "http://hl7.org/fhir/ValueSet/task-intent|4.0.1";
        for (code, system) in [("order", "request-intent"), ("unknown", "task-intent")] {
            let intent = tokens(&json!(code), "code", set);
            assert_eq!(intent[0].0, format!("http://hl7.org/fhir/{system}"));
        }
    }

    #[test]
    fn every_coding_and_the_text_of_a_concept_are_indexed() {
        let concept = json!({ "text": "Weight", "coding": [
            { "system": "http://loinc.org", "code": "29463-7", "display": "Body weight" },
            { "code": "w" },
        ] });
        let found = tokens(&concept, "CodeableConcept", "");
        let expected =
            [("http://loinc.org", "29463-7", "Body weight"), ("", "w", ""), ("", "", "Weight")];
        let expected = expected.map(|(a, b, c)| (a.to_owned(), b.to_owned(), c.to_owned()));
        assert_eq!(found, expected);
        assert!(tokens(&json!({}), "Identifier", "").is_empty());
    }

    #[test]
    fn identifiers_have_one_system_and_the_codes_of_their_type() {
        let read = identifier(&json!({ "system": "1.2.3", "value": "7",
            "type": { "coding": [{ "system": "http://t", "code": "MR" }] } }));
        assert_eq!((&*read.system, &*read.code), ("urn:oid:1.2.3", "7"));
        assert_eq!(read.of_type, ["http://t|MR"]);
    }
}
