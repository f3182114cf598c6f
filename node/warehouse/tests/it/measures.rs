//! Tests measures and registries on patients with known results, including under a purpose of use
//! that is limited to aggregates.

use std::collections::BTreeMap;
use std::path::Path;

use node_lake::measures::{self, Definition, Kind};
use node_lake::sql::protocol::Question;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use crate::people::{Expected, written};
use crate::ward::{ask, question, rows};

const FLAGS: [(&str, &str); 3] =
    [("is_numerator", "numerator"), ("is_excluded", "excluded"), ("is_excepted", "excepted")];

/// Returns the population of each row of a measure, by patient.
fn populations(rows: Vec<Vec<Value>>) -> Expected {
    let mut found = Expected::new();
    for row in rows {
        let flag = FLAGS.iter().zip(&row[1..]).find(|(_, value)| **value == true);
        let population = match flag {
            Some(((_, population), _)) => population,
            None if row[4] == true => "open",
            None => "initial",
        };
        let name = row[0].as_str().unwrap().to_owned();
        found.entry(name).or_default().push(population.to_owned());
    }
    found
}

/// Builds a query for a purpose of use that hides identities, with a minimum group size of one.
fn grouped(query: &str) -> Question {
    Question { people_a_group_min: Some(1), ..question(query) }
}

/// Checks a measure against its test patients and returns the number of patients.
async fn check(measure: &Definition) -> usize {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/measures");
    let text = std::fs::read_to_string(folder.join(format!("{}.txt", measure.name))).unwrap();
    let (lake, mut expected) = written(&text);
    let flags = FLAGS.map(|(column, _)| column).join(", ");
    let function = measure.function();
    let query = format!(
        "SELECT patient_key, {flags}, is_denominator FROM {function}('2026') \
         ORDER BY patient_key, counted_at"
    );
    let found = populations(rows(&lake, &query).await);
    expected.retain(|_, populations| populations != &["nobody"]);
    assert_eq!(found, expected, "{}", measure.name);
    // The same query is allowed for research, provided that it aggregates.
    let of_all = format!("SELECT count(*) FROM {function}(2026) WHERE is_numerator LIMIT 0");
    let answer = ask(&lake, grouped(&of_all)).await;
    answer.unwrap_or_else(|error| panic!("{}: {error}", measure.name));
    expected.len()
}

#[tokio::test(flavor = "multi_thread")]
async fn patients_are_in_the_expected_populations() {
    let all = measures::built_in().iter().filter(|one| one.kind == Kind::Measure);
    let tasks: Vec<_> = all.map(|measure| tokio::spawn(check(measure))).collect();
    let mut checked = 0;
    for measure in tasks {
        checked += measure.await.unwrap();
    }
    assert!(checked > 90, "{checked}");
}

const ILL: &str = "\
ill: born 1950-01-01 female is x
  visit AMB 2026-03-01
  diagnosis icd E11.9 2020-01-01
over: born 1950-01-01 male is x
  visit AMB 2025-01-01
  diagnosis icd E11.9 2020-01-01 until 2025-12-31
seen-long-ago: born 1950-01-01 male is x
  visit AMB 2024-12-31
  diagnosis icd E11.9 2020-01-01
";

#[tokio::test]
async fn a_registry_lists_seen_patients_who_have_the_condition() {
    let (lake, _) = written(ILL);
    let query = "SELECT patient_key, is_numerator, age, sex, postal_code \
                 FROM registry_diabetes('2026') ORDER BY 1";
    let expected = [
        [json!("ill"), json!(true), json!(76), json!("female"), json!("89073")],
        [json!("over"), json!(false), json!(76), json!("male"), json!("89073")],
    ];
    assert_eq!(rows(&lake, query).await, expected);
    for registry in measures::built_in().iter().filter(|one| one.kind == Kind::Registry) {
        let query = format!("SELECT count(*) FROM {}('2026')", registry.function());
        assert_eq!(rows(&lake, &query).await, [[json!(2)]], "{}", registry.name);
    }
}

#[tokio::test]
async fn a_purpose_that_hides_identities_cannot_list_individuals() {
    let (lake, _) = written(ILL);
    for query in [
        "SELECT patient_key FROM registry_diabetes('2026')",
        "SELECT max(age) FROM registry_diabetes('2026')",
        "SELECT * FROM registry_diabetes('2026') LIMIT 1",
    ] {
        let error = ask(&lake, grouped(query)).await.unwrap_err();
        assert_eq!(error.code(), ErrorCode::AccessDenied, "{query}");
    }
    let query =
        "SELECT is_numerator, count(*) FROM registry_diabetes('2026') GROUP BY 1 ORDER BY 1";
    let answer = ask(&lake, grouped(query)).await.unwrap();
    assert_eq!(answer.rows, [[json!(false), json!(1)], [json!(true), json!(1)]]);
}

#[tokio::test]
async fn an_unknown_measure_or_invalid_period_is_reported() {
    let (lake, _) = written(ILL);
    for (query, expected) in BTreeMap::from([
        (
            "SELECT 1 FROM measure_statin('2026')",
            "there is no measure or registry measure_statin at",
        ),
        ("SELECT 1 FROM registry_diabetes()", "registry_diabetes: a period is a year (2026)"),
        ("SELECT 1 FROM registry_diabetes('26')", "registry_diabetes: a period is a year (2026)"),
        ("SELECT 1 FROM registry_diabetes", "there is no table registry_diabetes at line 1"),
    ]) {
        let error = ask(&lake, question(query)).await.unwrap_err();
        assert_eq!(error.code(), ErrorCode::QueryText);
        assert!(error.to_string().starts_with(expected), "{error}");
    }
}
