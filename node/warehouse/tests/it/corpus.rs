//! Ingests the EXM105 test patients of the corpus into a node as FHIR, and compares their
//! populations with those that the measure's authors expect.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::PathBuf;

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::node::Node;

/// The resource types that the measure uses. The rest of the bundles consists of bills and
/// examinations.
const TYPES: [&str; 4] = ["Patient", "Encounter", "Condition", "MedicationRequest"];
/// The reporting period ends at the start of 31 December, so the last day included is 30 December.
const PERIOD: &str = "2019-01-01..2019-12-30";
/// The number of encounters in the initial population, numerator, denominator and exclusions.
type Counts = [u64; 4];

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    PathBuf::from(std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set"))
}

/// Returns the bundle and the expected counts of each patient, by file name.
fn patients(folder: PathBuf) -> BTreeMap<String, (Option<Value>, Option<Counts>)> {
    let folder = folder.join("fhir-measure-patients");
    let table = "EXM_105-8.2.000-expected-populations.tsv";
    let names = std::fs::read_to_string(folder.join(table)).unwrap();
    let bundles = std::fs::File::open(folder.join("EXM_105-8.2.000-r4-bundles.ndjson.gz")).unwrap();
    let mut lines = String::new();
    GzDecoder::new(bundles).read_to_string(&mut lines).unwrap();
    let mut found: BTreeMap<String, (Option<Value>, Option<Counts>)> = BTreeMap::new();
    for (row, line) in names.lines().skip(1).zip(lines.lines()) {
        let file = row.split('\t').nth(2).unwrap().trim_end_matches(".json");
        let resource: Value = serde_json::from_str(line).unwrap();
        let person = found.entry(file.trim_end_matches("-MeasureReport").to_owned()).or_default();
        if resource["resourceType"] == "Bundle" {
            person.0 = Some(resource);
        } else {
            let of = &resource["group"][0]["population"];
            person.1 = Some(std::array::from_fn(|at| of[at]["count"].as_u64().unwrap_or_default()));
        }
    }
    found
}

/// Builds a transaction with the resources that the measure uses, preserving their ids.
fn transaction(bundle: &Value) -> Value {
    let resources = bundle["entry"].as_array().unwrap().iter().map(|entry| &entry["resource"]);
    let wanted = resources.filter(|one| TYPES.iter().any(|of| one["resourceType"] == *of));
    let entry = |resource: &Value| {
        let name = |member: &str| resource[member].as_str().unwrap().to_owned();
        let url = format!("{}/{}", name("resourceType"), name("id"));
        let mut resource = resource.clone();
        for elsewhere in ["participant", "serviceProvider", "requester", "text"] {
            resource.as_object_mut().unwrap().shift_remove(elsewhere);
        }
        json!({ "resource": resource, "request": { "method": "PUT", "url": url } })
    };
    let entries: Vec<Value> = wanted.map(entry).collect();
    json!({ "resourceType": "Bundle", "type": "transaction", "entry": entries })
}

#[schema_testing::requires(corpus)]
#[tokio::test(flavor = "multi_thread")]
async fn corpus_patients_are_in_the_expected_populations() {
    let folder = corpus();
    let node = Node::start(Some(env!("CARGO_BIN_EXE_medulla-warehouse"))).await;
    let mut expected: BTreeMap<String, Counts> = BTreeMap::new();
    let patients = patients(folder);
    for (bundle, counts) in patients.values() {
        let (Some(bundle), Some(counts)) = (bundle, counts) else { continue };
        let transaction = transaction(bundle);
        let (status, answer) = node.send("POST", "/fhir", "TREAT", &transaction).await;
        assert_eq!(status, 200, "{answer}");
        let id = bundle["entry"][0]["resource"]["id"].as_str().unwrap();
        if *counts != [0; 4] {
            expected.insert(id.to_owned(), *counts);
        }
    }
    assert!(expected.len() > 50, "{}", expected.len());
    let query = format!(
        "SELECT p.patient_id, count(*), count(*) FILTER (WHERE is_numerator), \
         count(*) FILTER (WHERE is_denominator), count(*) FILTER (WHERE is_excluded) \
         FROM measure_statin_at_discharge('{PERIOD}') m \
         JOIN patient p ON p.patient_key = m.patient_key GROUP BY 1"
    );
    let (status, answer) =
        node.send("POST", "/api/v1/sql", "HOPERAT", &json!({ "query": query })).await;
    assert_eq!(status, 200, "{answer}");
    let counted = answer["rows"].as_array().unwrap().iter().map(|row| {
        let counts = std::array::from_fn(|at| row[at + 1].as_u64().unwrap());
        (row[0].as_str().unwrap().to_owned(), counts)
    });
    assert_eq!(counted.collect::<BTreeMap<String, Counts>>(), expected);
}
