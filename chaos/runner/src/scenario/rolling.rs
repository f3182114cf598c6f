//! Drains, stops and restarts each node in turn under load. No call may fail.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::cluster_load::{LoadedCluster, percentile_summary};
use crate::process::{now, pause};
use crate::scenario::Run;
use crate::workload::Outcome;

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    let mut loaded = LoadedCluster::start(run)?;
    let mut outcome = Outcome { scenario: "rolling", ..Outcome::default() };
    let begin = now();
    pause(Duration::from_millis(500));
    drop(loaded.progress.take_latencies_ms());
    let mut rounds = 0;
    while rounds == 0 || begin.elapsed() < Duration::from_secs(run.seconds) {
        rounds += 1;
        for at in 0..loaded.cluster.nodes.len() {
            loaded.cluster.restart(at)?;
            outcome.faults += 1;
        }
    }
    let latencies_ms = loaded.progress.take_latencies_ms();
    outcome.failed_calls = loaded.failed_calls();
    if outcome.failed_calls > 0 {
        outcome.violations.push(format!("{} calls failed", outcome.failed_calls));
    }
    let notes = json!({ "rounds": rounds, "latencies_ms": percentile_summary(&latencies_ms) });
    loaded.stop_and_verify(&mut outcome, &notes)?;
    Ok(outcome)
}
