//! Suspends a node with SIGSTOP until its shards have moved to other nodes, then resumes it with
//! SIGCONT. The store must reject its in-flight writes (OWN-1), and the node must rejoin the
//! cluster normally.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;

use super::cluster_load::{LoadedCluster, percentile_summary};
use crate::process::{now, pause};
use crate::random::Random;
use crate::scenario::Run;
use crate::workload::Outcome;

/// The maximum time for which a node is suspended, in milliseconds. A short run suspends the node
/// for less time.
const SUSPEND_MS_MAX: u64 = 30_000;

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    let mut loaded = LoadedCluster::start(run)?;
    let mut random = Random::new(run.seed);
    let mut outcome = Outcome { scenario: "zombie", ..Outcome::default() };
    let still_ms = SUSPEND_MS_MAX.min(run.seconds * 1_000 / 2).max(4_000);
    let mut gaps_ms = Vec::new();
    let begin = now();
    while begin.elapsed() < Duration::from_secs(run.seconds)
        && outcome.faults < u64::from(run.kills)
    {
        pause(Duration::from_millis(500 + random.below(500)));
        drop(loaded.progress.take_latencies_ms());
        let count = u64::try_from(loaded.cluster.nodes.len())?;
        let victim = usize::try_from(random.below(count))?;
        loaded.cluster.nodes[victim].signal("STOP")?;
        outcome.faults += 1;
        pause(Duration::from_millis(still_ms));
        loaded.cluster.nodes[victim].signal("CONT")?;
        loaded.cluster.wait_until_balanced()?;
        let longest = loaded.progress.take_latencies_ms().last().copied();
        gaps_ms.push(longest.context("no message was acknowledged while a node was suspended")?);
    }
    outcome.rto_ms = u128::from(gaps_ms.iter().copied().max().unwrap_or(0));
    outcome.failed_calls = loaded.failed_calls();
    gaps_ms.sort_unstable();
    let notes = json!({ "still_ms": still_ms, "gaps_ms": percentile_summary(&gaps_ms) });
    loaded.stop_and_verify(&mut outcome, &notes)?;
    Ok(outcome)
}
