//! Tests against the public documents in `MEDULLA_CORPUS`: the resource counts of every file, and
//! selected values taken directly from some of the documents.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use schema_conversion::Part;
use serde_json::{Value, json};

use crate::{faults, read};

/// For each file, the resource counts by type and the number of skipped items, or the error code.
const EXPECTED: &str = include_str!("../expected/corpus.txt");

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root).join("ccda")
}

fn files(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { files(&path, found) } else { found.push(path) }
    }
}

fn outcome(bytes: &[u8]) -> String {
    let part = match read(bytes) {
        Ok(part) => part,
        Err(refusal) => return refusal.code.as_str().to_owned(),
    };
    assert_eq!(faults(&part), Vec::<String>::new());
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for draft in &part.drafts {
        *counts.entry(draft.resource_type()).or_default() += 1;
    }
    let mut text = String::new();
    for (kind, count) in counts {
        write!(text, "{kind} {count}, ").unwrap();
    }
    write!(text, "left {}", part.left.len()).unwrap();
    text
}

#[schema_testing::requires(corpus)]
#[test]
fn every_file_converts_to_the_expected_resources() {
    let folder = corpus();
    let mut found = Vec::new();
    files(&folder, &mut found);
    let mut lines: Vec<String> = found
        .iter()
        .map(|path| {
            let name = path.strip_prefix(&folder).unwrap().display();
            format!("{name}: {}", outcome(&fs::read(path).unwrap()))
        })
        .collect();
    lines.sort();
    let expected: Vec<&str> = EXPECTED.lines().collect();
    let other: Vec<&String> =
        lines.iter().filter(|line| !expected.contains(&line.as_str())).collect();
    assert_eq!(other, Vec::<&String>::new());
    assert_eq!(lines.len(), expected.len());
}

#[schema_testing::requires(corpus)]
#[test]
fn truncated_documents_are_processed_quickly() {
    let folder = corpus();
    let mut found = Vec::new();
    files(&folder, &mut found);
    for path in found {
        let bytes = fs::read(path).unwrap();
        for end in (0..bytes.len()).step_by(9_973) {
            schema_ccda::fuzz_entry(&bytes[..end]);
        }
    }
}

/// Asserts that a resource with the given type and code has the expected value at a JSON pointer.
#[track_caller]
fn assert_has_value(part: &Part, kind: &str, code: &str, pointer: &str, expected: Value) {
    let actual = part.drafts.iter().filter(|draft| draft.resource_type() == kind);
    let actual = actual.map(|draft| draft.resource.expose());
    let actual =
        actual.filter(|one| code.is_empty() || one.to_string().contains(&format!("\"{code}\"")));
    let actual: Vec<_> =
        actual.map(|one| one.pointer(pointer).cloned().unwrap_or_default()).collect();
    assert!(actual.contains(&expected), "{kind} {code}{pointer}: {actual:?}");
}

#[schema_testing::requires(corpus)]
#[test]
fn a_transfer_summary_converts_to_the_values_in_its_text() {
    let folder = corpus();
    let part = read(&fs::read(folder.join("ms-fhir-converter/Transfer_Summary.xml")).unwrap());
    let part = part.unwrap();
    let value = "/valueQuantity/value";
    assert_has_value(&part, "Observation", "6690-2", value, json!(6.7));
    assert_has_value(&part, "Observation", "6690-2", "/referenceRange/0/high/value", json!(10.8));
    assert_has_value(&part, "Observation", "777-3", "/valueQuantity/unit", json!("10*9/L"));
    assert_has_value(
        &part,
        "Observation",
        "72166-2",
        "/valueCodeableConcept/coding/0/code",
        json!("8517006"),
    );
    assert_has_value(&part, "Immunization", "103", "/statusReason/coding/0/code", json!("PATOBJ"));
    assert_has_value(&part, "FamilyMemberHistory", "FTH", "/condition/0/onsetAge/value", json!(57));
    assert_has_value(&part, "Encounter", "99241", "/class/code", json!("AMB"));
    assert_has_value(
        &part,
        "Consent",
        "75278-2",
        "/provision/code/0/coding/0/code",
        json!("304253006"),
    );
    assert_has_value(&part, "Patient", "", "/birthDate", json!("1945-05-01"));
    assert_has_value(
        &part,
        "MedicationStatement",
        "573621",
        "/dosage/0/timing/repeat/period",
        json!(6),
    );
}

#[schema_testing::requires(corpus)]
#[test]
fn a_reportability_response_has_its_condition_and_authority() {
    let folder = corpus();
    let name = "ecr/2fd1b9-ecr_sample_input_good_with_RR.xml";
    let part = read(&fs::read(folder.join(name)).unwrap()).unwrap();
    let condition = "/valueCodeableConcept/coding/0/code";
    assert_has_value(&part, "Observation", "64572001", condition, json!("3928002"));
    let reportable = "/extension/0/valueCodeableConcept/coding/0/display";
    assert_has_value(&part, "Observation", "RRVS7", reportable, json!("Reportable"));
    assert_has_value(
        &part,
        "Observation",
        "RRVS7",
        "/performer/0/display",
        json!("State Department of Health"),
    );
    assert_has_value(&part, "Observation", "BRA", "/code/coding/0/display", json!("Travel"));
    let flag = "/section/1/entry/1/extension/0/extension/2/valueCoding/code";
    assert_has_value(&part, "Composition", "", flag, json!("27836007"));
}

#[schema_testing::requires(corpus)]
#[test]
fn an_embedded_file_is_preserved() {
    let folder = corpus();
    let name = "hl7-examples/Unstructured/CDA_with_Embedded_PDF_1/Unstructured_Document_embed.xml";
    let part = read(&fs::read(folder.join(name)).unwrap()).unwrap();
    let document = ("DocumentReference", "");
    assert_has_value(
        &part,
        "DocumentReference",
        "",
        "/content/0/attachment/contentType",
        json!("application/pdf"),
    );
    let reference = part.drafts.iter().find(|draft| draft.resource_type() == document.0).unwrap();
    let packed = &reference.resource.expose()["content"][0]["attachment"]["data"];
    assert!(packed.as_str().unwrap().starts_with("JVBERi0"), "a PDF begins with %PDF-");
}
