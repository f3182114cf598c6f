//! Tests of the OMOP tables: single resources, complete sets checked against the official
//! constraints, and the public corpus if `MEDULLA_CORPUS` is set.

#![expect(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod clinical;
mod constraints;
mod corpus;
mod drugs;
mod people;
mod set;
mod sets;
mod visits;
mod vocabulary;

use schema_views::omop::{Context, Keys, Mapped, Mapper, OmopRow, Reason, SkippedRow};
use serde_json::{Value, json};

fn mapper() -> Mapper {
    Mapper::new(Keys::new(*b"a secret of ours"))
}

/// Maps a resource without any context.
fn rows(resource: &Value) -> Mapped {
    mapper().rows(resource, &Context::default())
}

/// Maps a resource without any context and returns its only row.
fn row(resource: &Value) -> OmopRow {
    let mapped = rows(resource);
    assert_eq!((mapped.rows.len(), &mapped.left[..]), (1, &[][..]), "{:?}", mapped.rows);
    mapped.rows.into_iter().next().unwrap()
}

/// Returns the table and skip reason for a resource that produces no row.
fn left(resource: &Value) -> (&'static str, Reason) {
    let mapped = rows(resource);
    assert_eq!((mapped.rows.len(), mapped.left.len()), (0, 1), "{:?}", mapped.rows);
    let SkippedRow { table, reason } = mapped.left.into_iter().next().unwrap();
    (table, reason)
}

/// Returns the named fields of a row.
fn fields<const N: usize>(row: &OmopRow, names: [&str; N]) -> Value {
    names.map(|name| row.get(name).clone()).into_iter().collect()
}

fn with(mut resource: Value, changes: &Value) -> Value {
    for (name, value) in changes.as_object().unwrap() {
        resource[name] = value.clone();
    }
    resource
}

fn id(identity: &str) -> Value {
    json!(mapper().id(identity))
}

fn coded(system: &str, code: &str) -> Value {
    json!({ "coding": [{ "system": system, "code": code }] })
}
