//! Integration tests that use corpus files and synthetic files.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod acknowledge;
mod corpus;
mod layouts;
mod mapping;
mod remittance;
mod robust;
mod unpaid;

use schema_conversion::{ConversionContext, Part};
use schema_fhir_r4::fhirpath::KnownCodes;
use schema_fhir_r4::terminology::Standard;
use schema_fhir_r4::validate::{Severity, Validation, validate};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

/// Christmas Eve 2026, noon UTC.
const NOW: i64 = 1_798_113_600;

fn reading() -> ConversionContext<'static> {
    ConversionContext {
        source: "clearing-house",
        received_at: Timestamp::from_unix_seconds(NOW),
        east_seconds: &|_| -18_000,
    }
}

/// Returns the FHIR validation errors in the resources of a part.
fn errors(part: &Part) -> Vec<String> {
    let codes = KnownCodes(&Standard);
    let options = Validation { codes: Some(&codes), ..Validation::default() };
    let mut found = Vec::new();
    for draft in &part.drafts {
        for issue in validate(&as_stored(draft.resource.expose()), &options) {
            if issue.severity == Severity::Error {
                found.push(format!("{} {}: {issue}", draft.place, draft.resource_type()));
            }
        }
    }
    found
}

/// Replaces links between drafts with references, as happens when they are stored.
fn as_stored(resource: &Value) -> Value {
    match resource {
        Value::Object(members) => members
            .iter()
            .map(|(name, value)| {
                let linked = value.as_str().and_then(schema_conversion::parse_draft_link);
                let value = match linked {
                    Some((kind, _)) if name == "reference" => Value::from(format!("{kind}/1")),
                    _ => as_stored(value),
                };
                (name.clone(), value)
            })
            .collect(),
        Value::Array(items) => items.iter().map(as_stored).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => resource.clone(),
    }
}

/// Builds an interchange with one transaction and correct trailer counts.
fn file(group: &str, guide: &str, body: &str) -> String {
    let version = if guide < "005010" { "00401" } else { "00501" };
    let repetition = if guide < "005010" { "U" } else { "^" };
    let kind = match group {
        "HC" => "837",
        "HP" => "835",
        "BE" => "834",
        "RA" => "820",
        "HI" => "278",
        "HS" => "270",
        "HB" => "271",
        "HR" => "276",
        "HN" => "277",
        other => other,
    };
    let body: Vec<&str> = body.split_whitespace_lines().collect();
    let count = body.len() + 2;
    let isa = format!(
        "ISA*00*          *00*          *ZZ*SENDER         *ZZ*RECEIVER       \
         *261201*1200*{repetition}*{version}*000000042*0*T*:"
    );
    let gs = format!("GS*{group}*SENDER*RECEIVER*20261201*1200*7*X*{guide}");
    let mut segments = vec![isa, gs, format!("ST*{kind}*0001*{guide}")];
    segments.extend(body.iter().map(|segment| (*segment).to_owned()));
    segments.extend([format!("SE*{count}*0001"), "GE*1*7".into(), "IEA*1*000000042".into()]);
    segments.join("~\n") + "~\n"
}

trait Lines {
    fn split_whitespace_lines(&self) -> impl Iterator<Item = &str>;
}

impl Lines for str {
    fn split_whitespace_lines(&self) -> impl Iterator<Item = &str> {
        self.lines().map(str::trim).filter(|line| !line.is_empty())
    }
}

/// Reads a file and validates every resulting FHIR resource.
fn read(text: &str) -> Vec<Part> {
    let parts = schema_x12::read(text.as_bytes(), &reading()).unwrap();
    for part in &parts {
        assert_eq!(errors(part), [""; 0], "{}", part.place);
    }
    parts
}

/// Returns the first resource of a type.
fn resource(part: &Part, kind: &str) -> Value {
    let draft = part.drafts.iter().find(|draft| draft.resource_type() == kind);
    draft.map_or(json!(null), |draft| draft.resource.expose().clone())
}

/// Returns the values at the given JSON pointers, as text.
fn at(resource: &Value, pointers: &[&str]) -> Vec<String> {
    let text = |pointer: &&str| match resource.pointer(pointer) {
        Some(Value::String(text)) => text.clone(),
        Some(other) => other.to_string(),
        None => String::new(),
    };
    pointers.iter().map(text).collect()
}
