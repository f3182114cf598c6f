//! Tests of `ViewDefinition`s: parsing, rows, the official test suite and the built-in views.

mod built_in;
mod corpus;
mod definition;
mod rows;

use std::path::PathBuf;

use schema_views::view::{Row, View, ViewError};
use serde_json::Value;

/// Returns the folder of the public test sets, if it is configured.
#[expect(clippy::disallowed_methods, reason = "tests find the corpus by environment")]
#[expect(clippy::print_stdout, reason = "what was skipped is for whoever runs the test")]
fn corpus() -> Option<PathBuf> {
    let folder = std::env::var("MEDULLA_CORPUS").ok().map(PathBuf::from);
    if folder.is_none() {
        println!("skipped: MEDULLA_CORPUS is not set");
    }
    folder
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
