//! Writes the test patients in `tests/measures` to a lake, in the same way as a node.

use std::collections::BTreeMap;
use std::path::Path;

use node_lake::date::Day;
use node_lake::files::Files;
use node_lake::lake::Lake;
use node_lake::position::Plan;
use node_lake::rows::{Cell, Row};
use node_lake::table::TableChange;
use node_lake::tables;
use node_lake::views::{self, ViewTable};
use schema_types::time::Timestamp;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::ward::{hour, row};

/// The patients in a file, each with the expected populations.
pub(crate) type Expected = BTreeMap<String, Vec<String>>;

fn system(name: &str) -> &str {
    match name {
        "icd" => "http://hl7.org/fhir/sid/icd-10-cm",
        "snomed" => "http://snomed.info/sct",
        "loinc" => "http://loinc.org",
        "cpt" => "http://www.ama-assn.org/go/cpt",
        "cvx" => "http://hl7.org/fhir/sid/cvx",
        "rxnorm" => "http://www.nlm.nih.gov/research/umls/rxnorm",
        "atc" => "http://www.whocc.no/atc",
        other => panic!("unknown code system {other}"),
    }
}

fn concept(of: &str, code: &str, text: Option<&str>) -> Value {
    json!({ "coding": [{ "system": system(of), "code": code }], "text": text })
}

fn time(text: &str) -> Timestamp {
    let whole = if text.len() == 10 { format!("{text}T00:00:00Z") } else { text.to_owned() };
    let micros = chrono::DateTime::parse_from_rfc3339(&whole).unwrap().timestamp_micros();
    Timestamp::from_unix_micros(micros)
}

/// Builds the resources for a line such as `visit IMP 2026-03-01 2026-03-10 principal I63.9`.
fn resources(id: &str, words: &[&str]) -> Vec<Value> {
    let word = |at: usize| words.get(at).copied().filter(|word| *word != "-");
    let after = |name: &str| {
        words.iter().position(|word| *word == name).and_then(|at| words.get(at + 1)).copied()
    };
    let status = |usual: &str, known: &[&str]| {
        let stated = words.iter().find(|word| known.contains(*word));
        stated.copied().unwrap_or(usual).to_owned()
    };
    let gone = ["entered-in-error", "not-done", "cancelled"];
    match words[0] {
        "visit" => {
            let condition = after("principal").map(|code| {
                json!({ "resourceType": "Condition", "id": format!("c{id}"),
                    "code": concept("icd", code, None), "onsetDateTime": words[2] })
            });
            let diagnosis = json!([{ "rank": 1,
                "condition": { "reference": format!("Condition/c{id}") } }]);
            let left = after("discharged").map(|code| json!({ "coding": [{ "code": code }] }));
            let end = word(3).filter(|end| end.starts_with('2'));
            let visit = json!({ "resourceType": "Encounter", "id": id,
                "class": { "code": words[1] },
                "status": status("finished", &gone), "period": { "start": words[2], "end": end },
                "hospitalization": { "dischargeDisposition": left },
                "diagnosis": condition.is_some().then_some(diagnosis) });
            [Some(visit), condition].into_iter().flatten().collect()
        }
        "diagnosis" => {
            let verified = status("confirmed", &["refuted", "entered-in-error"]);
            vec![json!({ "resourceType": "Condition", "id": id, "onsetDateTime": words[3],
                "code": concept(words[1], words[2], None), "abatementDateTime": after("until"),
                "verificationStatus": { "coding": [{ "code": verified }] } })]
        }
        "procedure" => vec![json!({ "resourceType": "Procedure", "id": id,
            "status": status("completed", &gone), "code": concept(words[1], words[2], None),
            "performedDateTime": words[3] })],
        "vaccine" => {
            let days = words[2..].iter().filter(|word| word.starts_with('2')).enumerate();
            days.map(|(dose, day)| {
                json!({ "resourceType": "Immunization", "id": format!("{id}-{dose}"),
                    "status": status("completed", &gone),
                    "vaccineCode": concept("cvx", words[1], None),
                    "occurrenceDateTime": day })
            })
            .collect()
        }
        "allergy" => vec![json!({ "resourceType": "AllergyIntolerance", "id": id,
            "code": concept(words[1], words[2], None), "onsetDateTime": words[3] })],
        "referred" => vec![
            json!({ "resourceType": "Medication", "id": format!("m{id}"),
                "code": concept(words[1], words[2], None) }),
            json!({ "resourceType": "MedicationRequest", "id": id, "intent": "order",
                "status": "active", "category": [{ "coding": [{ "code": words[4] }] }],
                "medicationReference": { "reference": format!("Medication/m{id}") },
                "authoredOn": words[3] }),
        ],
        "medicine" => {
            let text = word(5).map(|text| text.replace('_', " "));
            let concept = concept(words[1], words[2], text.as_deref());
            vec![json!({ "resourceType": "MedicationRequest", "id": id, "intent": "order",
                "status": status("active", &gone), "medicationCodeableConcept": concept,
                "category": [{ "coding": [{ "code": words[4] }] }], "authoredOn": words[3],
                "doNotPerform": words.contains(&"forbidden") })]
        }
        other => panic!("unknown event {other}"),
    }
}

/// Builds the lake row for a measurement such as `result 4548-4 9.1 % 2026-03-01`.
fn value(key: i64, person: &str, words: &[&str]) -> Row {
    let number = words[2].parse().ok();
    let text = match number {
        Some(_) => words[2],
        None => words[3].trim_matches('-'),
    };
    let at = time(words[4]);
    let fields = [
        ("effective_at", Cell::Instant(at)),
        ("system", Cell::text(system("loinc"))),
        ("code", Cell::text(words[1])),
        ("status", Cell::text(*words.get(5).unwrap_or(&"final"))),
        ("value", number.map_or(Cell::Empty, Cell::Number)),
        ("value_text", Cell::text(text)),
        ("unit", number.map_or(Cell::Empty, |_| Cell::text(words[3]))),
    ];
    row(&tables::observation(), at, key, person, &fields)
}

fn person(key: i64, name: &str, words: &[&str]) -> Row {
    let born = Day::of(time(words[2]));
    let fields = [
        (tables::RECORD_KEY, Cell::text(name)),
        ("birth_date", Cell::Date(born)),
        ("sex", Cell::text(words[3])),
        ("postal_code", Cell::text("89073")),
        ("is_deceased", Cell::Flag(false)),
    ];
    row(&tables::person(), hour(0, 0), key, name, &fields)
}

fn viewed(views: &[ViewTable], key: i64, person: &str, resource: &Value) -> Vec<(String, Row)> {
    let of_type = views.iter().filter(|view| resource["resourceType"] == view.resource());
    let rows = of_type.flat_map(|view| {
        let rows = view.rows(resource).unwrap().into_iter();
        rows.map(|cells| (view.shape.name.clone(), cells))
    });
    let row = |(table, mut cells): (String, Vec<Cell>)| {
        cells.push(Cell::Whole(1));
        (table, Row { day: Day(0), key, order: 1, patient: person.into(), cells })
    };
    rows.map(row).collect()
}

/// Creates a lake with the patients described in `text`.
pub(crate) fn written(text: &str) -> (TempDir, Expected) {
    let folder = TempDir::new().unwrap();
    let views = views::all(None);
    let mut changes: BTreeMap<String, TableChange> = BTreeMap::new();
    let (mut expected, mut name) = (Expected::new(), String::new());
    for (line, key) in text.lines().zip(1_i64..) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let mut add =
            |table: &str, row| changes.entry(table.to_owned()).or_default().rows.push(row);
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if !line.starts_with(' ') {
            name = words[0].trim_end_matches(':').to_owned();
            let populations = words[5..].iter().map(|&word| word.to_owned()).collect();
            expected.insert(name.clone(), populations);
            add("person", person(key, &name, &words));
        } else if words[0] == "result" {
            add("observation", value(key, &name, &words));
        } else {
            for (number, resource) in (0..).zip(resources(&key.to_string(), &words)) {
                let rows = viewed(&views, key * 100 + number, &name, &resource);
                rows.into_iter().for_each(|(table, row)| add(&table, row));
            }
        }
    }
    write(folder.path(), views, changes);
    (folder, expected)
}

fn write(folder: &Path, views: Vec<ViewTable>, changes: BTreeMap<String, TableChange>) {
    let files = Files::new(std::sync::Arc::new(schema_env::real::RealDisk), folder);
    let shapes = tables::all().into_iter().chain(views.into_iter().map(|view| view.shape));
    let mut lake =
        Lake::open(files, shapes.collect(), &schema_env::real::RealRng, hour(0, 0), 24).unwrap();
    lake.begin(Plan { number: 1, version: 100, ..Plan::default() }).unwrap();
    lake.write(changes, hour(0, 1)).unwrap();
}
