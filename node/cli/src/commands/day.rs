//! `medulla day`: the daily hospital overview as an HTML page, computed from the lake.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use node_lake::day::HospitalDay;
use node_lake::files::Files;
use schema_types::time::Timestamp;
use serde_json::json;

use crate::environment;
use crate::failure::Failure;
use crate::files;
use crate::screen::Screen;

/// Write the daily hospital overview as an HTML page: beds, arrivals, forecasts, rising diseases,
/// alerts
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Example:\n  medulla day --data ./medulla-data --out day.html\n\nThe page is a \
        single file without scripts, computed from the lake. It names no patient."
)]
pub struct DayArguments {
    /// Data directory of the node that writes the lake
    #[arg(long, value_name = "DIR", default_value = "./medulla-data")]
    data: PathBuf,
    /// Folder of the lake, if it is not in the data directory
    #[arg(long, value_name = "DIR")]
    lake: Option<PathBuf>,
    /// The output file
    #[arg(long, value_name = "FILE", default_value = "day.html")]
    out: PathBuf,
}

/// Fails if the folder does not contain a lake.
pub(super) fn require_lake(folder: &Path) -> Result<(), Failure> {
    if folder.join("about").is_dir() {
        return Ok(());
    }
    let reason =
        "there is no lake; a production node writes one only with `[lake] write = \"always\"`";
    Err(Failure::failed(format!("{}: {reason}", folder.display())))
}

/// Computes the overview from a lake and writes the page.
///
/// # Errors
/// Fails if there is no lake, or the page cannot be written.
pub fn write(lake: &Path, out: &Path) -> Result<HospitalDay, Failure> {
    require_lake(lake)?;
    let environment = environment::real();
    let lake = Files::new(Arc::clone(&environment.disk), lake);
    let now = Timestamp::from_unix_micros(environment.clock.wall_unix_micros());
    let day = HospitalDay::count(&lake, now).map_err(|error| Failure::failed(error.to_string()))?;
    files::replace(out, day.page().as_bytes(), files::PUBLIC)
        .map_err(|error| Failure::failed(format!("{}: {}", out.display(), error.kind())))?;
    Ok(day)
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the lake cannot be read or the page cannot be written.
pub fn run(arguments: &DayArguments, screen: Screen) -> Result<(), Failure> {
    let lake = arguments.lake.clone().unwrap_or_else(|| arguments.data.join("lake"));
    let day = write(&lake, &arguments.out)?;
    screen.say(format!("wrote {}", arguments.out.display()));
    screen.result(&json!({
        "page": arguments.out.display().to_string(),
        "wards": day.wards.len(),
        "rising": day.alarms.len(),
    }));
    Ok(())
}
