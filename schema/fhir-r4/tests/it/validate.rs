//! Tests validation of local fixtures against the standard and profiles, and runs the official
//! validator cases.

use std::fs;
use std::io::Read;

use flate2::read::GzDecoder;
use schema_fhir_r4::fhirpath::{Codes, DateTime};
use schema_fhir_r4::validate::{Definitions, Severity, Validation, validate};
use serde_json::{Value, json};

fn errors(resource: &Value, options: &Validation<'_>) -> Vec<String> {
    let issues = validate(resource, options).into_iter();
    let errors = issues.filter(|issue| issue.severity == Severity::Error);
    errors.map(|issue| format!("{} {}", issue.code.as_str(), issue.expression)).collect()
}

fn patient() -> Value {
    json!({
        "resourceType": "Patient",
        "id": "a",
        "text": { "status": "generated", "div": "<div xmlns=\"x\">a patient</div>" },
        "contained": [{ "resourceType": "Organization", "id": "o", "name": "Clinic" }],
        "managingOrganization": { "reference": "#o" },
        "name": [{ "given": [null, "Anna"], "_given": [{ "id": "x" }, null] }],
        "birthDate": "1974-12-25",
        "deceasedBoolean": false,
        "contact": [{ "gender": "female", "name": { "text": "Eva" } }],
    })
}

/// Returns the sample patient with one value changed.
fn changed(pointer: &str, value: Value) -> Value {
    let mut patient = patient();
    set(&mut patient, pointer, value);
    patient
}

/// Sets the value at a JSON pointer. `null` removes the property.
fn set(resource: &mut Value, pointer: &str, value: Value) {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    match (resource.pointer_mut(parent).unwrap(), value) {
        (Value::Object(object), Value::Null) => {
            object.shift_remove(name);
        }
        (Value::Array(array), value) => array[name.parse::<usize>().unwrap()] = value,
        (parent, value) => parent[name] = value,
    }
}

#[test]
fn each_error_is_reported_with_its_path() {
    assert_eq!(errors(&patient(), &Validation::default()), [""; 0]);
    let faults = [
        ("/colour", json!("red"), "structure Patient.colour"),
        ("/birthDate", json!("25.12.1974"), "value Patient.birthDate"),
        ("/birthDate", json!(["1974"]), "structure Patient.birthDate"),
        ("/identifier", json!({ "value": "1" }), "structure Patient.identifier"),
        ("/identifier", json!([]), "structure Patient.identifier"),
        ("/deceasedDateTime", json!("2020"), "structure Patient.deceased"),
        ("/contact/0", json!({ "gender": "female" }), "invariant Patient.contact[0]"),
        ("/link", json!([{ "type": "seealso" }]), "required Patient.link[0]"),
        (
            "/name/0/period",
            json!({ "start": "2020", "end": "2019" }),
            "invariant Patient.name[0].period",
        ),
        ("/maritalStatus", json!({}), "structure Patient.maritalStatus"),
        ("/active", json!("true"), "value Patient.active"),
        ("/contained/0/name", json!(5), "value Patient.contained[0].name"),
        (
            "/generalPractitioner",
            json!([{ "reference": "Device/1" }]),
            "value Patient.generalPractitioner[0]",
        ),
        (
            "/managingOrganization",
            json!({ "reference": "#p" }),
            "invariant Patient.managingOrganization",
        ),
        ("/id", json!("a b"), "value Patient.id"),
    ];
    for (pointer, value, expected) in faults {
        let found = errors(&changed(pointer, value), &Validation::default());
        assert!(found.iter().any(|one| one == expected), "{pointer}: {found:?}");
    }
}

#[test]
fn issues_contain_no_values() {
    let secret = "Xq7 Zw9";
    for pointer in ["/birthDate", "/gender", "/Xq7 Zw9", "/contact/0/Xq7 Zw9", "/active"] {
        let issues = validate(&changed(pointer, json!(secret)), &Validation::default());
        let text: String = issues.iter().map(ToString::to_string).collect();
        assert!(!text.is_empty() || pointer == "/gender");
        assert!(!text.contains("Xq7"), "{text}");
    }
}

/// A terminology with a single value set.
struct Genders;

impl Codes for Genders {
    fn is_member(&self, value_set: &str, _system: Option<&str>, code: &str) -> Option<bool> {
        let is_known = value_set.starts_with("http://hl7.org/fhir/ValueSet/administrative-gender");
        is_known.then(|| ["male", "female", "other", "unknown"].contains(&code))
    }

    fn subsumes(&self, _system: &str, _general: &str, _special: &str) -> Option<bool> {
        None
    }
}

#[test]
fn codes_are_checked_against_their_value_set() {
    let options = Validation { codes: Some(&Genders), ..Validation::default() };
    assert_eq!(errors(&patient(), &options), [""; 0]);
    assert_eq!(errors(&changed("/gender", json!("f")), &options), ["code-invalid Patient.gender"]);
    assert_eq!(
        errors(&changed("/contact/0/gender", json!("f")), &options),
        ["code-invalid Patient.contact[0].gender"]
    );
}

/// A blood pressure profile with two components that are sliced by code, and an extension.
fn blood_pressure() -> Value {
    let part = |name: &str, code: &str| {
        [
            json!({ "id": format!("Observation.component:{name}"), "min": 1, "max": "1" }),
            json!({
                "id": format!("Observation.component:{name}.code"),
                "patternCodeableConcept": { "coding": [{ "code": code }] }
            }),
            json!({
                "id": format!("Observation.component:{name}.value[x]"),
                "type": [{ "code": "Quantity" }]
            }),
        ]
    };
    let mut elements = vec![
        json!({ "id": "Observation" }),
        json!({ "id": "Observation.subject", "min": 1 }),
        json!({ "id": "Observation.extension:site", "max": "1", "type": [
            { "code": "Extension", "profile": ["http://example.org/site"] }
        ]}),
        json!({ "id": "Observation.value[x]", "max": "0" }),
        json!({ "id": "Observation.component", "min": 2, "slicing": {
            "discriminator": [{ "type": "pattern", "path": "code" }], "rules": "closed"
        }}),
    ];
    elements.extend(part("systolic", "8480-6").into_iter().chain(part("diastolic", "8462-4")));
    json!({
        "resourceType": "StructureDefinition",
        "url": "http://example.org/blood-pressure",
        "type": "Observation",
        "baseDefinition": "http://hl7.org/fhir/StructureDefinition/Observation",
        "differential": { "element": elements }
    })
}

fn site() -> Value {
    json!({
        "resourceType": "StructureDefinition",
        "url": "http://example.org/site",
        "type": "Extension",
        "differential": { "element": [
            { "id": "Extension" },
            { "id": "Extension.value[x]", "min": 1, "type": [{ "code": "code" }] }
        ]}
    })
}

struct Known(Vec<Value>);

impl Definitions for Known {
    fn structure(&self, url: &str) -> Option<&Value> {
        self.0.iter().find(|one| one["url"] == url)
    }
}

#[test]
fn profiles_add_constraints_to_the_standard() {
    let known = Known(vec![blood_pressure(), site()]);
    let options = Validation { definitions: Some(&known), ..Validation::default() };
    let component = |code: &str| {
        json!({
            "code": { "coding": [{ "system": "http://loinc.org", "code": code }] },
            "valueQuantity": { "value": 80 }
        })
    };
    let right = json!({
        "resourceType": "Observation",
        "meta": { "profile": ["http://example.org/blood-pressure"] },
        "extension": [{ "url": "http://example.org/site", "valueCode": "arm" }],
        "status": "final",
        "code": { "text": "pressure" },
        "subject": { "reference": "Patient/1" },
        "component": [component("8462-4"), component("8480-6")]
    });
    assert_eq!(errors(&right, &options), [""; 0]);
    let faults = [
        ("/subject", Value::Null, "required Observation.subject"),
        ("/valueString", json!("high"), "structure Observation.value"),
        ("/component/0", component("1"), "structure Observation.component[0]"),
        ("/component/1", component("8462-4"), "required Observation.component"),
        ("/component/0/valueQuantity", Value::Null, ""),
        ("/extension/0/valueCode", Value::Null, "required Observation.extension[0].value"),
    ];
    for (pointer, value, expected) in faults {
        let mut wrong = right.clone();
        set(&mut wrong, pointer, value);
        let found = errors(&wrong, &options);
        let is_there = found.iter().any(|one| one == expected);
        assert_eq!(is_there, !expected.is_empty(), "{pointer}: {found:?}");
    }
}

/// The official blood pressure profile distinguishes its components by a code within a slice of
/// codings.
#[test]
fn slices_are_discriminated_by_nested_paths() {
    let element = |id: &str, more: Value| {
        let mut element = json!({ "id": format!("Observation.component{id}") });
        element.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        element
    };
    let discriminator = json!([{ "type": "value", "path": "code.coding.code" }]);
    let profile = json!({
        "resourceType": "StructureDefinition",
        "type": "Observation",
        "differential": { "element": [
            element("", json!({ "slicing": { "discriminator": discriminator, "rules": "open" } })),
            element(":upper", json!({ "min": 1 })),
            element(":upper.code.coding:loinc.code", json!({ "fixedCode": "8480-6" })),
        ]}
    });
    let with_code = |code: &str| {
        json!({
            "resourceType": "Observation",
            "status": "final",
            "code": { "text": "pressure" },
            "component": [{
                "code": { "coding": [{ "code": "other" }, { "code": code }] }, "valueString": "80"
            }]
        })
    };
    let options = Validation { profiles: vec![&profile], ..Validation::default() };
    assert_eq!(errors(&with_code("8480-6"), &options), [""; 0]);
    assert_eq!(errors(&with_code("8462-4"), &options), ["required Observation.component"]);
}

#[test]
fn resources_in_a_bundle_meet_their_own_profiles() {
    let known = Known(vec![blood_pressure()]);
    let options = Validation { definitions: Some(&known), ..Validation::default() };
    let bundle = json!({
        "resourceType": "Bundle",
        "type": "collection",
        "entry": [{ "fullUrl": "urn:uuid:c757873d-ec9a-4326-a141-556f43239520", "resource": {
            "resourceType": "Observation",
            "meta": { "profile": ["http://example.org/blood-pressure"] },
            "status": "final",
            "code": { "text": "pressure" },
            "subject": { "reference": "Patient/1" },
            "valueString": "high"
        }}]
    });
    let found = errors(&bundle, &options);
    assert_eq!(found[0], "structure Bundle.entry[0].resource.value");
}

/// Runs the official validator's cases that are valid, or whose errors need no terminology or other
/// resources.
#[schema_testing::requires(corpus)]
#[test]
fn official_cases_get_the_same_verdict() {
    let corpus = super::corpus();
    let faulty = [
        "synthea.json",
        "mr-covid-m3.json",
        "q-enablewhen-me-wrong.json",
        "resource-invalid-id-2.json",
        "risk-assessment-probability-range.json",
        "vs-canonical-bad-2.json",
        "vs-canonical-urn-bad.json",
        "bundle-duplicate-id.json",
        "json-comments.json",
        "Observation-ex-pain.json",
    ];
    let folder = corpus.join("fhir-negative");
    let expected = fs::read_to_string(folder.join("validator-cases.expected.tsv")).unwrap();
    let is_right = |name: &str| {
        let mut lines = expected.lines().filter(|line| line.split('\t').next() == Some(name));
        lines.all(|line| line.split('\t').skip(2).take(2).all(|count| count == "0"))
    };
    let archive = fs::File::open(folder.join("validator-cases.tar.gz")).unwrap();
    let mut archive = tar::Archive::new(GzDecoder::new(archive));
    let options = Validation { now: DateTime::parse("2026-12-24"), ..Validation::default() };
    let mut validated = 0;
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let name = entry.path().unwrap().file_name().unwrap().to_string_lossy().into_owned();
        let mut text = String::new();
        if !name.ends_with(".json") || entry.read_to_string(&mut text).is_err() {
            continue;
        }
        let Ok(resource) = serde_json::from_str(&text) else { continue };
        let found = errors(&resource, &options);
        if faulty.contains(&name.as_str()) {
            assert!(!found.is_empty(), "{name} has a fault");
            validated += 1;
        } else if is_right(&name) {
            assert_eq!(found, [""; 0], "{name}");
            validated += 1;
        }
    }
    assert!(validated > 35, "{validated}");
}
