//! `medulla view`: evaluates a `ViewDefinition` (SQL on FHIR) on files.

use std::path::PathBuf;

use schema_views::view::{View, built_in};
use serde_json::{Value, json};

use super::resources::for_each_resource;
use crate::failure::Failure;
use crate::screen::{Screen, output};

/// Evaluate a `ViewDefinition` (SQL on FHIR) on FHIR files and print the rows
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla view condition ./fhir\n  medulla view my-view.json ./fhir > \
        rows.ndjson\n\nA node with a lake stores such rows as tables: see `[lake] views` in its \
        configuration."
)]
pub struct ViewArguments {
    /// A definition file, or the name of a built-in view, for example condition
    #[arg(value_name = "VIEW")]
    view: String,
    /// Files or folders with FHIR: .json .ndjson, also .gz and .tar.gz
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the view is unreadable or invalid, or an input cannot be processed.
pub fn run(arguments: &ViewArguments, screen: Screen) -> Result<(), Failure> {
    let known = built_in().iter().find(|(name, _)| *name == arguments.view);
    let text = match known {
        Some((_, text)) => (*text).to_owned(),
        None => std::fs::read_to_string(&arguments.view).map_err(|error| {
            let names: Vec<_> = built_in().iter().map(|(name, _)| *name).collect();
            let names = names.join(", ");
            Failure::usage(format!("{}: {}; built-in views: {names}", arguments.view, error.kind()))
        })?,
    };
    let wrong = |error: String| Failure::failed(format!("{}: {error}", arguments.view));
    let text = text.trim_start_matches('\u{feff}');
    let definition: Value = serde_json::from_str(text).map_err(|error| wrong(error.to_string()))?;
    let view = View::read(&definition).map_err(|error| wrong(error.to_string()))?;
    view.warnings().iter().for_each(|warning| screen.note(warning.to_string()));
    let (mut rows, mut faults) = (0_u64, Vec::new());
    let mut take = |resource: Value| match view.rows(&resource) {
        Ok(found) => {
            for row in found {
                let columns = view.columns().iter().map(|column| column.name.to_string());
                let row: serde_json::Map<String, Value> = columns.zip(row).collect();
                output(&Value::Object(row).to_string());
                rows += 1;
            }
        }
        Err(error) => faults.push(error.to_string()),
    };
    let unread = for_each_resource(&arguments.paths, screen, &mut take)?;
    faults.iter().for_each(|fault| screen.note(fault));
    screen.note(format!("{rows} rows"));
    if unread + faults.len() > 0 {
        let reason = format!("{} files or resources gave no rows", unread + faults.len());
        return Err(Failure::failed(reason));
    }
    screen.result(&json!({ "rows": rows }));
    Ok(())
}
