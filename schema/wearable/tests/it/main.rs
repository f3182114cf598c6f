//! Tests of the wearable formats with realistic files, and with the public corpus if
//! `MEDULLA_CORPUS` is set.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod apple;
mod corpus;
mod devices;
mod fitbit;
mod messages;
mod openmhealth;
mod scores;

use std::path::PathBuf;

use chrono::NaiveDateTime;
use schema_conversion::{ConversionContext, Draft, Format, Part, Refusal};
use schema_fhir_r4::validate::{Severity, Validation, validate};
use schema_types::time::Timestamp;
use schema_wearable::{Person, read_of};
use serde_json::Value;

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root).join("wearables")
}

fn unpacked(path: PathBuf) -> Vec<u8> {
    let file = std::fs::File::open(path).unwrap();
    let mut bytes = Vec::new();
    std::io::Read::read_to_end(&mut flate2::read::GzDecoder::new(file), &mut bytes).unwrap();
    bytes
}

/// Reads a file in the winter time of Berlin and asserts that the result is valid FHIR.
fn read(format: Format, bytes: &[u8], person: Option<&str>) -> Result<Vec<Part>, Refusal> {
    let east_seconds = |_: NaiveDateTime| 3_600;
    let reading = ConversionContext {
        source: "watch",
        received_at: Timestamp::from_unix_seconds(1_772_445_600),
        east_seconds: &east_seconds,
    };
    let person = person.map(|value| Person { system: "urn:test".to_owned(), value: value.into() });
    let parts = read_of(format, bytes, &reading, person.as_ref())?;
    for draft in parts.iter().flat_map(|part| &part.drafts) {
        let issues = validate(draft.resource.expose(), &Validation::default());
        let errors = issues.iter().filter(|issue| issue.severity == Severity::Error);
        let errors: Vec<_> = errors.collect();
        assert!(errors.is_empty(), "{}: {errors:?}\n{}", draft.place, draft.resource.expose());
    }
    Ok(parts)
}

fn drafts<'a>(parts: &'a [Part], kind: &str) -> Vec<&'a Value> {
    let drafts = parts.iter().flat_map(|part| &part.drafts);
    drafts
        .filter(|draft| draft.resource_type() == kind)
        .map(|draft| draft.resource.expose())
        .collect()
}

/// Returns the codes and positions of skipped items.
fn left(parts: &[Part]) -> Vec<String> {
    let left = parts.iter().flat_map(|part| &part.left);
    left.map(|one| format!("{} {}", one.code.as_str(), one.place)).collect()
}

/// Returns the Observations with the given LOINC code.
fn coded<'a>(parts: &'a [Part], code: &str) -> Vec<&'a Value> {
    let has =
        |one: &&Value| one.pointer("/code/coding/0/code").and_then(Value::as_str) == Some(code);
    drafts(parts, "Observation").into_iter().filter(has).collect()
}

fn names(parts: &[Part]) -> std::collections::BTreeSet<String> {
    let name = |draft: &Draft| format!("{} {}", draft.resource_type(), draft.name.as_text());
    parts.iter().flat_map(|part| &part.drafts).map(name).collect()
}
