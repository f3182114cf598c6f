//! The official tests of SQL on FHIR.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

use std::fs;

use schema_views::view::{Row, View};
use serde_json::{Map, Value};

use super::{corpus, rows};

/// Formats a value as text, normalising numbers so that `1` equals `1.0`.
fn plain(value: &Value) -> String {
    match value {
        Value::Number(number) => number.as_f64().unwrap().to_string(),
        Value::Array(values) => values.iter().map(plain).collect::<Vec<_>>().join(","),
        Value::Object(members) => {
            let mut members: Vec<_> =
                members.iter().map(|(name, value)| format!("{name}:{}", plain(value))).collect();
            members.sort();
            members.join(",")
        }
        Value::Null | Value::Bool(_) | Value::String(_) => value.to_string(),
    }
}

/// Formats rows as text and sorts them.
fn sorted(rows: &[Value]) -> Vec<String> {
    let mut rows: Vec<_> = rows.iter().map(plain).collect();
    rows.sort();
    rows
}

/// Runs a test and describes the mismatch. Returns `None` if the outcome is as expected.
fn complaint(test: &Value, resources: &[Value]) -> Option<String> {
    let definition = &test["view"];
    let found = rows(definition, resources);
    if test["expectError"] == true {
        return found.is_ok().then(|| "should fail".to_owned());
    }
    let found = match found {
        Ok(found) => found,
        Err(error) => return Some(error.to_string()),
    };
    let view = View::read(definition).unwrap();
    let names: Vec<_> = view.columns().iter().map(|column| &*column.name).collect();
    if let Some(columns) = test["expectColumns"].as_array()
        && *columns != names
    {
        return Some(format!("has the columns {names:?}"));
    }
    if let Some(count) = test["expectCount"].as_u64() {
        return (found.len() as u64 != count).then(|| format!("has {} rows", found.len()));
    }
    let object = |row: Row| -> Value {
        let members = names.iter().map(|name| (*name).to_owned()).zip(row);
        Value::Object(members.collect::<Map<_, _>>())
    };
    let found: Vec<_> = found.into_iter().map(object).collect();
    let is_right = sorted(&found) == sorted(test["expect"].as_array().unwrap());
    (!is_right).then(|| format!("gives {}", Value::from(found)))
}

#[schema_testing::requires(corpus)]
#[test]
fn official_tests_agree() {
    let corpus = corpus();
    let (mut agreed, mut wrong) = (0, Vec::new());
    for file in fs::read_dir(corpus.join("sql-on-fhir")).unwrap() {
        let file = file.unwrap().path();
        if file.extension().is_none_or(|extension| extension != "json") {
            continue;
        }
        let suite: Value = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
        for test in suite["tests"].as_array().unwrap() {
            match complaint(test, suite["resources"].as_array().unwrap()) {
                None => agreed += 1,
                Some(complaint) => {
                    wrong.push(format!("{}, {}: {complaint}", suite["title"], test["title"]));
                }
            }
        }
    }
    println!("{agreed} agreed");
    assert!(wrong.is_empty(), "{} wrong:\n{}", wrong.len(), wrong.join("\n"));
    assert!(agreed > 50, "{agreed}");
}
