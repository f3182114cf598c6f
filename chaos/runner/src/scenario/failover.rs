//! Runs `kill -9` on one node at a time under load. Its shards must be available again within
//! seconds, no acknowledged message may be lost, and none may be applied twice (ACK-1, ONCE-1,
//! LIVE-1).

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::cluster_load::{LoadedCluster, percentile_summary};
use crate::process::{now, pause};
use crate::random::Random;
use crate::scenario::Run;
use crate::workload::Outcome;

/// The time between killing and restarting a node, in milliseconds. It exceeds the call latency
/// limit, so a cluster that merely waits for the node to return fails the test.
const DOWN_MS: u64 = 11_000;
/// The maximum latency of a call whose shard owner is killed, in milliseconds. The target is 3 s;
/// this limit allows for slow machines.
const GAP_MS_MAX: u64 = 10_000;

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    let mut loaded = LoadedCluster::start(run)?;
    let mut random = Random::new(run.seed);
    let mut outcome = Outcome { scenario: "failover", ..Outcome::default() };
    let mut gaps_ms = Vec::new();
    let begin = now();
    while begin.elapsed() < Duration::from_secs(run.seconds)
        && outcome.faults < u64::from(run.kills)
    {
        pause(Duration::from_millis(500 + random.below(500)));
        drop(loaded.progress.take_latencies_ms());
        let count = u64::try_from(loaded.cluster.nodes.len())?;
        let victim = usize::try_from(random.below(count))?;
        loaded.cluster.nodes[victim].kill()?;
        outcome.faults += 1;
        pause(Duration::from_millis(DOWN_MS));
        loaded.cluster.nodes[victim].start()?;
        loaded.cluster.wait_until_balanced()?;
        // The longest call completed since the kill is the recovery time of the victim's shards. If
        // no other node took over, that call completes only when the victim is back.
        let longest = loaded.progress.take_latencies_ms().last().copied();
        gaps_ms.push(longest.context("no message was acknowledged after a kill")?);
    }
    gaps_ms.sort_unstable();
    let worst_ms = gaps_ms.last().copied().unwrap_or(0);
    outcome.rto_ms = u128::from(worst_ms);
    if worst_ms > GAP_MS_MAX {
        outcome.violations.push(format!("a call took {worst_ms} ms after a kill (LIVE-1)"));
    }
    outcome.failed_calls = loaded.failed_calls();
    loaded.stop_and_verify(&mut outcome, &json!({ "gaps_ms": percentile_summary(&gaps_ms) }))?;
    Ok(outcome)
}
