//! Tests measures, care gaps, registries and cohorts as a quality department uses them.

use std::path::Path;

use serde_json::{Value, json};

use crate::{Served, last_json, medulla, text};

/// Builds a patient with diabetes and a visit in 2026 at which HbA1c was measured.
fn person(number: u32, hba1c: &str) -> String {
    let (id, month) = (format!("p{number}"), 1 + number % 12);
    let subject = json!({ "reference": format!("Patient/{id}") });
    let value: Value = serde_json::from_str(hba1c).unwrap();
    let code = |system: &str, code: &str| json!({ "coding": [{ "system": system, "code": code }] });
    let sex = if number.is_multiple_of(2) { "female" } else { "male" };
    let name = json!([{ "family": format!("Test{number}") }]);
    let resources = [
        json!({ "resourceType": "Patient", "id": id, "name": name, "birthDate": "1960-05-01",
            "gender": sex,
            "address": [{ "line": ["Way 1"], "city": "Ulm", "postalCode": "89073" }] }),
        json!({ "resourceType": "Encounter", "id": format!("e{number}"), "status": "finished",
            "class": { "code": "AMB" }, "subject": subject,
            "period": { "start": format!("2026-{month:02}-01"), "end": "2026-12-31" } }),
        json!({ "resourceType": "Condition", "id": format!("c{number}"), "subject": subject,
            "code": code("http://hl7.org/fhir/sid/icd-10-cm", "E11.9"), "onsetDateTime": "2020" }),
        json!({ "resourceType": "Observation", "id": format!("o{number}"), "status": "final",
            "subject": subject, "code": code("http://loinc.org", "4548-4"),
            "effectiveDateTime": "2026-02-01",
            "valueQuantity": { "value": value, "unit": "%", "code": "%",
                "system": "http://unitsofmeasure.org" } }),
    ];
    resources.map(|resource| format!("{resource}\n")).concat()
}

/// Runs a command that must succeed and returns its JSON result.
fn answer(node: &Served, arguments: &[&str]) -> Value {
    let output = medulla(&[arguments, &["--to", &node.http, "--json"]].concat());
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", text(&output.stderr));
    last_json(&output)
}

fn take(node: &Served, folder: &Path, lines: &str) {
    let file = folder.join("people.ndjson");
    std::fs::write(&file, lines).unwrap();
    let to = format!("{}/fhir", node.http);
    let sent = medulla(&["ingest", file.to_str().unwrap(), "--to", &to]);
    assert_eq!(sent.status.code(), Some(0), "{}", text(&sent.stderr));
}

const MEASURE: &str = "hba1c-poorly-controlled";
const OF_2026: [&str; 2] = ["--period", "2026"];

#[test]
fn quality_department_finds_patients_with_care_gaps() {
    let folder = tempfile::tempdir().unwrap();
    let node = Served::start(&folder.path().join("data"));
    let people = (0..12).map(|number| person(number, if number < 5 { "9.5" } else { "7.1" }));
    take(&node, folder.path(), &people.collect::<String>());

    let run =
        |more: &[&str]| answer(&node, &[&["measure", "run", MEASURE], &OF_2026[..], more].concat());
    let counts = json!({ "initial_population": 12, "denominator": 12, "excluded": 0, "excepted": 0,
        "numerator": 5, "percent": 41.7 });
    assert_eq!(run(&[])["rows"], json!([counts]));
    assert_eq!(run(&["--purpose", "HRESCH"])["rows"], json!([counts]), "five are enough");
    let by_sex = run(&["--by", "sex", "--purpose", "HRESCH"]);
    assert_eq!((&by_sex["rows"], &by_sex["groups_left_out"]), (&json!([]), &json!(2)));
    let areas = run(&["--by", "area", "--area-characters", "2"]);
    assert_eq!(areas["areas"]["89"]["numerator"], 5, "{areas}");

    let gaps = answer(&node, &["measure", "gaps", MEASURE, OF_2026[0], OF_2026[1]]);
    let named = gaps["rows"].as_array().unwrap().iter().map(|row| row["family"].as_str().unwrap());
    assert_eq!(named.collect::<Vec<_>>(), ["Test0", "Test1", "Test2", "Test3", "Test4"]);
    let arguments = ["measure", "gaps", MEASURE, "--purpose", "HRESCH", "--to", &node.http];
    let nameless = medulla(&arguments);
    assert_eq!(nameless.status.code(), Some(1));
    assert!(text(&nameless.stderr).contains("sees only aggregates and no names"));

    let ill = answer(&node, &["registry", "run", "diabetes", OF_2026[0], OF_2026[1]]);
    assert_eq!(ill["rows"], json!([{ "people": 12, "ill": 12, "percent": 100.0 }]));

    let question = "select patient_key from measure_hba1c_poorly_controlled('2026') where is_gap";
    let kept = answer(&node, &["cohort", "keep", "high", question]);
    assert_eq!(kept["members"], 5);
    let of_cohort = run(&["--cohort", "high"]);
    assert_eq!(of_cohort["rows"][0]["initial_population"], 5, "{of_cohort}");
    take(&node, folder.path(), &(person(0, "6.9") + &person(12, "10")));
    let renewed = answer(&node, &["cohort", "renew", "high"]);
    let expected = (&json!(["p12"]), &json!(["p0"]), &json!(5));
    assert_eq!((&renewed["came"], &renewed["left"], &renewed["members"]), expected);
    answer(&node, &["cohort", "remove", "high"]);
    assert_eq!(answer(&node, &["cohort", "list"]), json!([]));
    assert_eq!(node.stop(), Some(0));
}
