//! `cargo xtask build-budget`: measures the cost of the README's first build by
//! building from scratch in a separate directory. The budget is in CPU time, which is barely
//! affected by other load on the machine. `tidy` separately limits the number of third-party crates
//! and generated lines in the build.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};

/// The CPU time budget of the build, in seconds.
const CPU_SECONDS_MAX: u64 = 20 * 60;
/// The build directory, relative to the repository root.
const FOLDER: &str = "target/build-budget";
/// The unit in which Linux reports CPU time to user space, on every processor.
const TICKS_PER_SECOND: u64 = 100;

/// Runs the build and compares its CPU time with the budget.
///
/// # Errors
/// Fails if the build fails or exceeds the budget.
pub(crate) fn check(root: &Path) -> Result<()> {
    let folder = root.join(FOLDER);
    remove(&folder)?;
    let before = ticks_of_children()?;
    let status = Command::new("cargo")
        .args(["build", "--workspace", "--bin", "medulla", "--locked", "--timings"])
        .env("CARGO_TARGET_DIR", &folder)
        .current_dir(root)
        .status()
        .context("cargo could not be started")?;
    let seconds = (ticks_of_children()? - before) / TICKS_PER_SECOND;
    // The measurement is complete, so delete the gigabytes of build output.
    remove(&folder.join("debug"))?;
    if !status.success() {
        bail!("`cargo build` ended with {status}");
    }
    println!("first build: {seconds} s of CPU time; the budget is {CPU_SECONDS_MAX}");
    if seconds > CPU_SECONDS_MAX {
        bail!("over budget; see {FOLDER}/cargo-timings/cargo-timing.html for the time per crate");
    }
    Ok(())
}

fn remove(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| format!("removing {}", folder.display()))?;
    }
    Ok(())
}

/// Returns the CPU time of all terminated child processes, including their descendants, in ticks.
fn ticks_of_children() -> Result<u64> {
    let text =
        fs::read_to_string("/proc/self/stat").context("measuring CPU time requires Linux")?;
    parse_child_ticks(&text).context("/proc/self/stat has an unexpected format")
}

/// Sums fields 16 and 17 of proc_pid_stat(5). Field 2 is the process name in parentheses.
fn parse_child_ticks(stat: &str) -> Option<u64> {
    let (_, fields) = stat.rsplit_once(')')?;
    let mut fields = fields.split_whitespace().skip(13);
    let mut next = || fields.next()?.parse::<u64>().ok();
    Some(next()? + next()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn child_cpu_time_is_parsed_for_any_process_name() {
        let stat = "7 (a) b) S 1 2 3 4 5 6 7 8 9 10 11 12 1300 45 20 0 1 0 99";
        assert_eq!(parse_child_ticks(stat), Some(1_345));
        assert_eq!(parse_child_ticks("7 (a) S 1"), None);
    }
}
