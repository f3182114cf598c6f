//! Every node is drained, ended and started again, one after the other, under load: no call fails.

use std::time::Duration;

use anyhow::Result;
use serde_json::json;

use super::Outcome;
use super::cluster_load::{Loaded, spread};
use crate::arguments::Run;
use crate::process::{now, pause};

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    let mut loaded = Loaded::start(run)?;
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
    let notes = json!({ "rounds": rounds, "latencies_ms": spread(&latencies_ms) });
    loaded.conclude(&mut outcome, &notes)?;
    Ok(outcome)
}
