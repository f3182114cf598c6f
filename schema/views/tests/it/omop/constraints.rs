//! A check of the official constraints, derived from the table definitions.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{NaiveDate, NaiveDateTime};
use schema_views::omop::{Field, Kind, OmopRow, concepts, tables};
use serde_json::Value;

/// Returns the violations of the official constraints, with one example of each kind.
pub(super) fn refused(rows: &[OmopRow]) -> BTreeMap<String, Value> {
    let known = concepts();
    let rows: Vec<&OmopRow> = rows.iter().chain(&known).collect();
    let mut keys: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    let mut refused = BTreeMap::new();
    for row in &rows {
        let table = tables().iter().find(|table| table.name == row.table).unwrap();
        assert_eq!(row.values.len(), table.fields.len(), "{}", table.name);
        for (field, value) in table.fields.iter().zip(&row.values) {
            let fault = match value.is_null() {
                true => field.is_required.then_some("is null"),
                false => (!holds(field, value)).then_some("has another type"),
            };
            let is_new =
                !field.is_key || keys.entry(row.table).or_default().insert(value.to_string());
            if let Some(fault) = fault.or((!is_new).then_some("is there twice")) {
                refused.insert(format!("{}.{} {fault}", table.name, field.name), value.clone());
            }
        }
    }
    for row in rows {
        let table = tables().iter().find(|table| table.name == row.table).unwrap();
        for (field, value) in table.fields.iter().zip(&row.values) {
            let Some(to) = field.refers_to.filter(|_| !value.is_null()) else { continue };
            if !keys.get(to).is_some_and(|keys| keys.contains(&value.to_string())) {
                refused.insert(format!("{}.{} dangles", table.name, field.name), value.clone());
            }
        }
    }
    refused
}

fn holds(field: &Field, value: &Value) -> bool {
    let text = value.as_str().unwrap_or_default();
    match field.kind {
        Kind::Integer => value.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
        Kind::Float => value.as_f64().is_some(),
        Kind::Text(length) => {
            value.is_string() && length.is_none_or(|length| text.chars().count() <= length)
        }
        Kind::Date => NaiveDate::parse_from_str(text, "%Y-%m-%d").is_ok(),
        Kind::DateTime => NaiveDateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S").is_ok(),
    }
}
