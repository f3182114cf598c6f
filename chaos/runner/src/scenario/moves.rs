//! Moves a hundred shards between nodes under load. No call may fail.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::cluster_load::{LoadedCluster, percentile_summary};
use crate::process::{now, pause};
use crate::random::Random;
use crate::scenario::Run;
use crate::workload::Outcome;

const MOVES: u64 = 100;

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    let loaded = LoadedCluster::start(run)?;
    let mut random = Random::new(run.seed);
    let mut outcome = Outcome { scenario: "moves", ..Outcome::default() };
    pause(Duration::from_secs(2));
    let before_ms = loaded.progress.take_latencies_ms();
    let begin = now();
    while outcome.faults < MOVES.min(u64::from(run.kills)) {
        let shards = loaded.cluster.list("shards")?;
        let shard = &shards[usize::try_from(random.below(u64::try_from(shards.len())?))?];
        let owner = shard["owner"].as_str().context("an open shard without an owner")?;
        let others: Vec<String> = (1..=loaded.cluster.nodes.len())
            .map(|number| format!("n{number}"))
            .filter(|name| name != owner)
            .collect();
        let to = &others[usize::try_from(random.below(u64::try_from(others.len())?))?];
        let number = shard["shard"].as_u64().context("a shard without a number")?;
        // The move can fail if the cluster's own shard balancing has just moved the shard; in that
        // case, try another.
        if loaded.cluster.move_shard(0, number, to).is_ok() {
            outcome.faults += 1;
        }
        loaded.cluster.wait_until("a moved shard did not open", |cluster| {
            let shards = cluster.list("shards")?;
            Ok(shards.iter().all(|shard| shard["state"] == "open"))
        })?;
    }
    let seconds = begin.elapsed().as_secs_f64();
    let during_ms = loaded.progress.take_latencies_ms();
    outcome.failed_calls = loaded.failed_calls();
    if outcome.failed_calls > 0 {
        outcome.violations.push(format!("{} calls failed", outcome.failed_calls));
    }
    let notes = json!({
        "seconds": seconds,
        "before_ms": percentile_summary(&before_ms),
        "during_ms": percentile_summary(&during_ms),
    });
    loaded.stop_and_verify(&mut outcome, &notes)?;
    Ok(outcome)
}
