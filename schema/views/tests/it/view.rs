//! Tests of `ViewDefinition`s: parsing, rows, the official test suite and the built-in views.

mod built_in;
mod corpus;
mod definition;
mod rows;

use std::path::PathBuf;

use schema_views::view::{Row, View, ViewError};
use serde_json::Value;

/// Returns the folder of the public test sets.
#[expect(clippy::disallowed_methods, reason = "an environment variable locates the corpus")]
fn corpus() -> PathBuf {
    let root = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS should be set");
    PathBuf::from(root)
}

/// Returns the concatenated rows of all resources.
fn rows(definition: &Value, resources: &[Value]) -> Result<Vec<Row>, ViewError> {
    let view = View::read(definition)?;
    let mut rows = Vec::new();
    for resource in resources {
        rows.extend(view.rows(resource)?);
    }
    Ok(rows)
}
