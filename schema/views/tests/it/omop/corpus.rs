//! Tests that the public corpus maps to a database that satisfies the official constraints.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use schema_views::omop::{Numbers, Periods};

use super::constraints::refused;
use super::set::Set;
use super::*;

#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus(folder: &str) -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root).join(folder)
}

/// Reads all resources from the gzip files in a folder, which contain either one resource per line
/// or a single resource.
fn read(folder: &Path) -> Set {
    let mut files: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    let mut set = Set::default();
    for file in files.iter().filter(|file| file.extension().is_some_and(|end| end == "gz")) {
        let unpacked = Command::new("gzip").arg("-dc").arg(file).output().unwrap().stdout;
        let resources = serde_json::Deserializer::from_slice(&unpacked).into_iter::<Value>();
        resources.for_each(|resource| set.add(resource.unwrap()));
    }
    set
}

/// Checks the row count of each table and the reasons for skipped rows.
fn check(folder: &str, tables: &[(&str, usize)], left_out: &[(&str, usize)]) {
    let folder = corpus(folder);
    let set = read(&folder);
    let context = Context { resources: &set, ..Context::default() };
    let mapper = mapper();
    let (mut rows, mut left, mut periods) = (Vec::new(), Vec::new(), Periods::default());
    for resource in &set.resources {
        let mapped = mapper.rows(resource, &context);
        mapped.rows.iter().for_each(|row| periods.record_dates(row));
        rows.extend(mapped.rows);
        left.extend(mapped.left);
    }
    rows.extend(periods.rows());
    let mapped = Numbers::default().all(rows);
    assert_eq!(refused(&mapped.rows).into_iter().collect::<Vec<_>>(), []);
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    mapped.rows.iter().for_each(|row| *counts.entry(row.table).or_default() += 1);
    assert_eq!(counts.into_iter().collect::<Vec<_>>(), tables);
    let mut reasons: BTreeMap<String, usize> = BTreeMap::new();
    for SkippedRow { table, reason } in left.into_iter().chain(mapped.left) {
        *reasons.entry(format!("{table}: {reason}")).or_default() += 1;
    }
    let reasons: Vec<(&str, usize)> =
        reasons.iter().map(|(reason, count)| (reason.as_str(), *count)).collect();
    assert_eq!(reasons, left_out);
}

const NO_TABLE: &str = ": no table holds resources of this type";
const UNDATED_DEVICE: &str =
    "device_exposure: it has no value for the required field device_exposure_start_date";

#[schema_testing::requires(corpus)]
#[test]
fn synthea_loads() {
    let tables = [
        ("care_site", 2397),
        ("condition_occurrence", 461),
        ("death", 10),
        ("drug_exposure", 5312),
        ("location", 2538),
        ("measurement", 7843),
        ("observation", 22_443),
        ("observation_period", 141),
        ("person", 141),
        ("procedure_occurrence", 1451),
        ("provider", 1240),
        ("visit_occurrence", 5665),
    ];
    check("fhir-synthea", &tables, &[(NO_TABLE, 17_350), (UNDATED_DEVICE, 2)]);
}

#[schema_testing::requires(corpus)]
#[test]
fn mimic_loads() {
    let tables = [
        ("care_site", 32),
        ("condition_occurrence", 2012),
        ("death", 8),
        ("drug_exposure", 30_320),
        ("location", 31),
        ("measurement", 7194),
        ("observation", 5567),
        ("observation_period", 30),
        ("person", 30),
        ("procedure_occurrence", 1352),
        ("visit_detail", 405),
        ("visit_occurrence", 123),
    ];
    // In this data set, hospital dispenses have no date and emergency department medication
    // statements have no status.
    let left = [
        (NO_TABLE, 7280),
        ("drug_exposure: it has no value for the required field drug_exposure_start_date", 5388),
        ("drug_exposure: its status or intent does not indicate that it happened", 1114),
        ("measurement: it has a data-absent reason instead of a value", 334),
        ("observation: it has a data-absent reason instead of a value", 575),
        ("procedure_occurrence: its status or intent does not indicate that it happened", 12),
    ];
    check("fhir-mimic-demo", &tables, &left);
}

#[schema_testing::requires(corpus)]
#[test]
fn a_bulk_export_loads() {
    let tables = [
        ("care_site", 87),
        ("condition_occurrence", 555),
        ("death", 3),
        ("drug_exposure", 1906),
        ("location", 100),
        ("observation", 11),
        ("observation_period", 13),
        ("person", 13),
        ("procedure_occurrence", 2056),
        ("provider", 43),
        ("visit_occurrence", 1215),
    ];
    check("fhir-bulk/10-patients", &tables, &[(NO_TABLE, 1258), (UNDATED_DEVICE, 16)]);
}
