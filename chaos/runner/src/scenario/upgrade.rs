//! Upgrades a cluster from an earlier release node by node under load, rolls it back, then upgrades
//! it permanently. No call may fail, no data may be lost, and each release must read what the other
//! wrote (UPG-1).

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::cluster_load::LoadedCluster;
use crate::cluster::Cluster;
use crate::http;
use crate::process::{self, pause};
use crate::scenario::Run;
use crate::ward::{self, Ward};
use crate::workload::{Outcome, Progress};

/// The delay between a client's messages, which leaves CPU time for the other client.
const SEND_DELAY: Duration = Duration::from_millis(20);
/// The maximum number of violations reported per kind.
const REPORTED_VIOLATIONS_MAX: usize = 8;

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    let old = run
        .previous
        .as_deref()
        .context("this scenario requires --previous with the binary of the earlier release")?;
    let (old, new) = (process::binary(Some(old))?, process::binary(run.binary.as_deref())?);
    let mut loaded = LoadedCluster::start_with(&old, run, Progress::paced(SEND_DELAY, None))?;
    let mut outcome = Outcome { scenario: "upgrade", ..Outcome::default() };
    let mixed = Duration::from_millis(run.seconds * 1_000 / 10);
    // `medulla store` is a single process, so calls wait or must be retried while it is replaced.
    let before = Ward::start(&loaded.cluster.nodes, 0);
    pause(mixed);
    let before = before.finish()?;
    let store = &mut loaded.cluster.store;
    store.terminate()?;
    store.binary.clone_from(&new);
    store.start()?;
    let acknowledged = || loaded.progress.acknowledged.load(Ordering::Relaxed);
    let enough = acknowledged() + 10 * u64::try_from(run.clients)?;
    loaded
        .cluster
        .wait_until("the upgraded store did not serve requests", |_| Ok(acknowledged() > enough))?;
    let without_store = loaded.failed_calls();

    let ward = Ward::start(&loaded.cluster.nodes, before.next);
    let stepped = run_upgrade_steps(&mut loaded.cluster, &old, &new, mixed, &mut outcome);
    let mut visits = ward.finish()?;
    visits.whole.extend(before.whole);
    visits.failures.extend(before.failures);
    outcome.failed_calls =
        loaded.failed_calls() - without_store + u64::try_from(visits.failures.len())?;
    outcome.violations.extend(visits.failures.into_iter().take(REPORTED_VIOLATIONS_MAX));
    outcome.violations.extend(stepped.err().map(|error| format!("{error:#}")));
    if outcome.failed_calls > 0 {
        outcome.violations.push(format!("{} calls failed", outcome.failed_calls));
    }
    let node = loaded.cluster.nodes[0].http;
    let check =
        |number: &u64| ward::check_read(node, *number).and(ward::check_found(node, *number));
    let wrong = visits.whole.iter().filter_map(|number| check(number).err());
    outcome
        .violations
        .extend(wrong.take(REPORTED_VIOLATIONS_MAX).map(|error| format!("{error:#}")));
    let notes = json!({ "visits": visits.whole.len(), "repeated_without_store": without_store });
    loaded.stop_and_verify(&mut outcome, &notes)?;
    Ok(outcome)
}

/// Performs the upgrade, rollback and final upgrade, running each mixed-version stage for the
/// duration `mixed`.
fn run_upgrade_steps(
    cluster: &mut Cluster,
    old: &Path,
    new: &Path,
    mixed: Duration,
    outcome: &mut Outcome,
) -> Result<()> {
    let mut replace = |cluster: &mut Cluster, at: usize, binary: &Path| {
        cluster.nodes[at].binary = binary.to_path_buf();
        outcome.faults += 1;
        cluster.restart(at).map(|()| pause(mixed))
    };
    replace(cluster, 0, new)?;
    upgrade(cluster, "hold")?;
    // Search before the other nodes are upgraded. This tests that data which they store after the
    // first search also becomes searchable.
    let node = cluster.nodes[0].http;
    let is_found = |_: &Cluster| Ok(http::get(node, "/fhir/Condition?code=c0")?.status == 200);
    cluster.wait_until("data stored by the earlier release did not become searchable", is_found)?;
    (1..cluster.nodes.len()).try_for_each(|at| replace(cluster, at, new))?;
    let waiting = upgrade(cluster, "status")?["waiting"].clone();
    ensure!(
        waiting != json!([]),
        "no features are pending: the two releases have the same features"
    );
    (0..cluster.nodes.len()).try_for_each(|at| replace(cluster, at, old))?;
    let stored = (0..).take_while(|number| {
        let path = format!("/fhir/Condition/c{number}");
        http::get(node, &path).is_ok_and(|answer| answer.status == 200)
    });
    for number in stored.take(1_000).collect::<Vec<u64>>() {
        ward::check_read(node, number).context("after rolling back to the earlier release")?;
    }
    (0..cluster.nodes.len()).try_for_each(|at| replace(cluster, at, new))?;
    upgrade(cluster, "finish")?;
    let is_finished = |cluster: &Cluster| Ok(upgrade(cluster, "status")?["waiting"] == json!([]));
    cluster.wait_until("the features did not become active", is_finished)?;
    pause(mixed);
    Ok(())
}

fn upgrade(cluster: &Cluster, verb: &str) -> Result<Value> {
    let node = &cluster.nodes[0];
    let output = node.run_json_command(&[
        "upgrade",
        verb,
        "--to",
        &format!("http://{}", node.http),
        "--json",
    ]);
    output.with_context(|| format!("medulla upgrade {verb}"))
}
