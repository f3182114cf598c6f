//! `medulla deidentify --lake`: a de-identified export of a lake.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use node_lake::files::Files;
use node_lake::research::{Dates, copy};
use schema_env::Rng;
use schema_types::time::Timestamp;
use serde_json::json;

use super::day::require_lake;
use crate::environment;
use crate::failure::Failure;
use crate::files;
use crate::screen::{Screen, Table};

/// Length of the secret, in bytes.
const SECRET_BYTES: usize = 32;

/// Returns the secret from which the export's pseudonymous keys are derived. It is read from
/// `file`, which is created if missing. Without a file, the secret is random and is not saved.
fn secret(file: Option<&Path>, rng: &dyn Rng) -> Result<Vec<u8>, Failure> {
    let mut drawn = vec![0; SECRET_BYTES];
    rng.fill(&mut drawn);
    let Some(file) = file else { return Ok(drawn) };
    let failed =
        |error: &std::io::Error| Failure::failed(format!("{}: {}", file.display(), error.kind()));
    match fs::read(file) {
        Ok(known) if known.len() == SECRET_BYTES => Ok(known),
        Ok(_) => Err(Failure::failed(format!(
            "{}: not a key file created by this command",
            file.display()
        ))),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            files::create(file, &drawn, files::PRIVATE).map_err(|error| failed(&error))?;
            Ok(drawn)
        }
        Err(error) => Err(failed(&error)),
    }
}

/// Exports a lake to a new folder.
///
/// # Errors
/// Fails if there is no lake, or the output folder is not empty.
pub(crate) fn run(
    lake: &Path,
    output: &Path,
    dates: Dates,
    key: Option<&Path>,
    screen: Screen,
) -> Result<(), Failure> {
    require_lake(lake)?;
    if fs::read_dir(output).is_ok_and(|mut found| found.next().is_some()) {
        let reason = "the folder is not empty; an export needs a folder of its own";
        return Err(Failure::failed(format!("{}: {reason}", output.display())));
    }
    let environment = environment::real();
    let secret = secret(key, &*environment.rng)?;
    let now = Timestamp::from_unix_micros(environment.clock.wall_unix_micros());
    let within = |folder: &Path| Files::new(Arc::clone(&environment.disk), folder);
    let copied = copy(&within(lake), within(output), dates, &secret, &*environment.rng, now);
    let copied = copied.map_err(|error| Failure::failed(error.to_string()))?;
    let mut table = Table::new(&["table", "rows"]);
    for (name, rows) in &copied.rows {
        table.row([name.clone(), rows.to_string()]);
    }
    table.print(&screen);
    let method = match dates {
        Dates::Years => "Safe Harbor",
        Dates::Shifted => "shifted dates, not Safe Harbor",
    };
    screen.note(format!("{} people, {method}", copied.people));
    screen.result(&json!({ "tables": copied.rows, "people": copied.people, "method": method }));
    Ok(())
}
