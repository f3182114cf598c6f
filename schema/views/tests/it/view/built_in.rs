//! The built-in views over one realistic resource each, and over the public corpus.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use flate2::read::GzDecoder;
use schema_views::view::{View, built_in};
use serde_json::{Map, Value};

use super::corpus;

fn views() -> Vec<(&'static str, View)> {
    let read = |definition: &str| View::read(&serde_json::from_str(definition).unwrap()).unwrap();
    built_in().iter().map(|(name, definition)| (*name, read(definition))).collect()
}

/// Returns the non-null values of a row as an object.
fn stated(view: &View, row: Vec<Value>) -> Value {
    let names = view.columns().iter().map(|column| column.name.to_string());
    let members = names.zip(row).filter(|(_, value)| !value.is_null());
    Value::Object(members.collect::<Map<_, _>>())
}

#[test]
fn built_in_views_produce_the_expected_rows() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/view/built_in");
    for (name, view) in views() {
        assert_eq!(view.name(), Some(name));
        assert_eq!(view.warnings(), [], "{name}");
        let text = fs::read_to_string(folder.join(format!("{name}.json"))).unwrap();
        let example: Value = serde_json::from_str(&text).unwrap();
        let rows = view.rows(&example["resource"]).unwrap();
        let rows: Vec<Value> = rows.into_iter().map(|row| stated(&view, row)).collect();
        match example.get("rows") {
            Some(expected) => assert_eq!(Value::from(rows), *expected, "{name}"),
            None => assert_eq!(rows, [example["row"].clone()], "{name}"),
        }
    }
}

/// A resource with only an id still produces a row, because exports contain nearly empty resources.
#[test]
fn built_in_views_have_a_row_for_an_empty_resource() {
    for (name, view) in views() {
        let resource = serde_json::json!({ "resourceType": view.resource(), "id": "1" });
        let rows = view.rows(&resource).unwrap();
        assert_eq!(rows.len(), 1, "{name}");
        assert_eq!(rows[0][0], "1", "{name}");
    }
}

/// The maximum number of resources read per file. Together the files contain about a hundred
/// thousand.
const OF_FILE: usize = 1_000;

/// Reads the first resources from a file with one resource or bundle per line.
fn resources(file: &Path) -> Vec<Value> {
    let lines = BufReader::new(GzDecoder::new(fs::File::open(file).unwrap())).lines();
    let mut resources = Vec::new();
    for line in lines {
        if resources.len() >= OF_FILE {
            break;
        }
        let mut value: Value = serde_json::from_str(&line.unwrap()).unwrap();
        match value["entry"].as_array_mut() {
            Some(entries) => {
                resources.extend(entries.iter_mut().map(|entry| entry["resource"].take()));
            }
            None => resources.push(value),
        }
    }
    resources
}

#[schema_testing::requires(corpus)]
#[test]
#[expect(clippy::disallowed_methods, reason = "the elapsed time is printed, not asserted")]
fn built_in_views_accept_the_public_corpus() {
    let corpus = corpus();
    let views = views();
    let mut counts: BTreeMap<&str, (usize, Duration)> = BTreeMap::new();
    for folder in ["fhir-synthea", "fhir-mimic-demo"] {
        for file in fs::read_dir(corpus.join(folder)).unwrap() {
            let file = file.unwrap().path();
            if !file.to_string_lossy().ends_with(".ndjson.gz") {
                continue;
            }
            let resources = resources(&file);
            for (name, view) in &views {
                let start = std::time::Instant::now();
                let mut found = 0;
                for resource in
                    resources.iter().filter(|one| one["resourceType"] == view.resource())
                {
                    let rows = view.rows(resource).unwrap();
                    let has_several = name.ends_with("_coding") || name.ends_with("_member");
                    let is_right = if has_several { !rows.is_empty() } else { rows.len() == 1 };
                    assert!(is_right, "{name} of {}: {} rows", resource["id"], rows.len());
                    assert_eq!(rows[0][0], resource["id"], "{name}");
                    found += 1;
                }
                let count = counts.entry(name).or_default();
                *count = (count.0 + found, count.1 + start.elapsed());
            }
        }
    }
    for (name, (rows, time)) in &counts {
        println!("{name}: {rows} rows, {:.0} a second", *rows as f64 / time.as_secs_f64());
    }
    assert!(counts["condition"].0 > 500, "{counts:?}");
}
