//! Counts the CPU instructions for one observation, from the gateway to the durable response. Other
//! load on the machine does not affect this number. Callgrind measures two runs of this program,
//! and their difference is the cost of the additional observations. Kernel instructions are not
//! counted.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use futures::future::join_all;
use node_app::{Environment, NodeConfig, assemble};
use node_store_embedded::Execution;
use schema_env::Clock;

use crate::disk::UnsyncedDisk;
use crate::error::BenchError;
use crate::load::Caller;
use crate::local::{Crowd, Observer};
use crate::node::Folder;
use crate::plan::World;
use crate::prepare;
use crate::report::{Report, ratio};

/// The number of callers, each with its own patient.
const CALLERS: u64 = 32;
/// The number of observations per caller in each of the two runs. They differ by 64, the interval
/// between snapshots of a patient's state, so the difference includes one snapshot per patient.
const ROUNDS: [u64; 2] = [10, 74];
/// The allowed deviation from the expected count, in percent.
const TOLERANCE_PERCENT: u64 = 3;
/// Functions that are not counted, as callgrind patterns. How often they run depends on elapsed
/// time, which varied the count by up to 8 % between runs.
const EXCLUDED: [&str; 2] = ["*Core>::merge_parts", "*outbox::try_sweep::{closure#0}"];
const HOUR_SECONDS: u64 = 3_600;

/// Runs `program` under Callgrind and reports the instructions per observation.
///
/// # Errors
/// Returns a [`BenchError`] if valgrind is missing.
pub fn run(program: &Path) -> Result<Report, BenchError> {
    let folder = Folder::temporary()?;
    let [few, many] = ROUNDS.map(|rounds| count(program, rounds, folder.path()));
    let observations = (ROUNDS[1] - ROUNDS[0]) * CALLERS;
    let each = many?.saturating_sub(few?) / observations;
    let mut report = Report::new("instructions");
    report.set("operations", observations);
    report.set("instructions_per_op", each);
    Ok(report)
}

/// Adds the ratio to the expected count to a report.
///
/// # Errors
/// Returns [`BenchError::Unfinished`] if the count is outside the tolerance. A lower count fails
/// too, so that the expected count is updated after an improvement.
pub fn compare(report: &mut Report, expected: u64) -> Result<(), BenchError> {
    let counted = report.get("instructions_per_op").as_u64().unwrap_or(0);
    report.set("ratio_to_expected", ratio(counted, expected));
    if counted.abs_diff(expected).saturating_mul(100) <= expected.saturating_mul(TOLERANCE_PERCENT)
    {
        return Ok(());
    }
    Err(BenchError::Unfinished(format!(
        "an observation takes {counted} instructions, more than {TOLERANCE_PERCENT} % off the \
         expected {expected}; if this is intended, update the expected count"
    )))
}

fn count(program: &Path, rounds: u64, folder: &Path) -> Result<u64, BenchError> {
    let profile = folder.join(format!("callgrind-{rounds}"));
    let mut command = Command::new("valgrind");
    command.arg("--tool=callgrind").arg(format!("--callgrind-out-file={}", profile.display()));
    command.args(EXCLUDED.map(|function| format!("--toggle-collect={function}")));
    // This option must come last, because `--toggle-collect` turns collection at start off.
    command.arg("--collect-atstart=yes");
    let output = command.arg(program).args(["counted", "--events", &rounds.to_string()]).output();
    let output = output.map_err(|error| BenchError::outside("valgrind", error))?;
    let stderr_text = String::from_utf8_lossy(&output.stderr);
    let collected =
        stderr_text.lines().find_map(|line| line.split_once("Collected :")?.1.trim().parse().ok());
    let collected = collected.filter(|_| output.status.success());
    collected.ok_or_else(|| BenchError::outside("valgrind", stderr_text.trim()))
}

/// A clock that advances only between rounds, however slowly the program runs.
struct RoundClock(AtomicU32);

impl Clock for RoundClock {
    fn wall_unix_micros(&self) -> i64 {
        const BEGIN: i64 = 1_790_000_000_000_000;
        BEGIN + i64::from(self.0.load(Ordering::Relaxed)) * 1_000_000
    }

    fn monotonic_micros(&self) -> u64 {
        0
    }
}

/// Runs the workload that Callgrind measures. Run it on one thread, so that it is deterministic.
///
/// # Errors
/// Returns a [`BenchError`] if the node does not start or a call fails.
pub async fn run_counted_workload(world: &World, rounds: u64) -> Result<(), BenchError> {
    let (folder, clock) = (Folder::temporary()?, Arc::new(RoundClock(0.into())));
    let environment = Environment {
        disk: Arc::new(UnsyncedDisk(Arc::clone(&world.environment.disk))),
        clock: Arc::clone(&clock) as Arc<dyn Clock>,
        execution: Execution::Inline,
        ..world.environment.clone()
    };
    let mut config = NodeConfig::new(folder.data());
    config.anchor_interval_seconds = HOUR_SECONDS;
    config.runtime.timer_interval_ms = HOUR_SECONDS * 1_000;
    config.runtime.deadline_ms = HOUR_SECONDS * 1_000;
    let node = assemble(environment, config).await?;
    prepare::patients(node.gateway(), CALLERS).await?;
    let callers = usize::try_from(CALLERS).unwrap_or(1);
    let crowd = Crowd { callers, patients: CALLERS, batch: 1, run: 1 };
    let mut callers = Observer::crowd(node.gateway(), &crowd);
    for _ in 0..rounds {
        clock.0.fetch_add(1, Ordering::Relaxed);
        for called in join_all(callers.iter_mut().map(Caller::call)).await {
            called.map_err(BenchError::Unfinished)?;
        }
    }
    node.stop().await;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_may_be_three_percent_off_either_way() {
        let mut report = Report::new("instructions");
        for (counted, is_near) in [(969, false), (970, true), (1_030, true), (1_031, false)] {
            report.set("instructions_per_op", counted);
            assert_eq!(compare(&mut report, 1_000).is_ok(), is_near, "{counted}");
        }
    }
}
