//! Selects the planted bug of a run. This build contains no planted bugs. Requesting one delegates
//! to the simulator built by `cargo xtask planted build`, in which a patch adds the selection logic
//! to this module.

use std::ffi::OsStr;
use std::path::Path;
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context, Result, bail};

/// Whether this build contains the planted bugs.
pub(crate) const HAS_BUGS: bool = false;

/// Selects the single bug that is active in this process.
pub(crate) fn select(_id: &str) {}

/// Returns how often the selected bug's code was reached. A bug that is never reached needs another
/// workload or fault; one that is reached but not detected needs another check.
pub(crate) fn reached() -> u64 {
    0
}

/// Builds the simulator with planted bugs and runs it with the same arguments.
pub(crate) fn run_planted_build() -> Result<ExitCode> {
    let own = std::env::current_exe()?;
    let profile = match own.parent().and_then(Path::file_name).and_then(OsStr::to_str) {
        None | Some("debug") => "dev",
        Some(folder) => folder,
    };
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let built = Command::new("cargo")
        .args(["xtask", "planted", "build", profile])
        .current_dir(root)
        .stderr(Stdio::inherit())
        .output()
        .context("cargo could not be started")?;
    if !built.status.success() {
        bail!("the simulator with planted bugs could not be built");
    }
    let build_output = String::from_utf8(built.stdout)?;
    let program =
        build_output.lines().last().context("the build did not print the path of the simulator")?;
    let status = Command::new(program).args(std::env::args_os().skip(1)).status()?;
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(ExitCode::from(code.unwrap_or(1)))
}
