//! Runs three nodes on a two-region FoundationDB cluster and fails each of its three data centres
//! in turn under load. The nodes must recover automatically, and no acknowledged message may be
//! lost or applied twice (ACK-1, ONCE-1, LIVE-1). The initially active data centre stays down, so
//! the final checks read from the other region.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Map, Value, json};

use super::cluster_load::{LoadedCluster, NODES};
use crate::cluster::Cluster;
use crate::process::{self, free_address, now, pause};
use crate::scenario::Run;
use crate::store::foundationdb::{self, Database};
use crate::workload::{Outcome, Progress};

const ACTIVE: &str = "active";
/// The data centre close to the active one. Commits wait for its log.
const SATELLITE: &str = "satellite";
/// The data centre that replicates asynchronously.
const REMOTE: &str = "remote";
/// The delay between an acknowledgement and a client's next message, which gives a lagging region
/// time to catch up.
const SEND_DELAY: Duration = Duration::from_millis(20);
/// The maximum replication lag of the remote region before the next fault, in seconds.
const LAG_SECONDS_MAX: f64 = 2.0;
const REPLICATION_WAIT_MAX: Duration = Duration::from_secs(300);

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    ensure!(foundationdb::is_available(), "this scenario needs fdbserver and fdbcli on the PATH");
    ensure!(!run.tls, "this scenario does not support TLS");
    let binary = process::binary(run.binary.as_deref())?;
    let (folder, logs) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let addresses = [free_address()?, free_address()?, free_address()?];
    let database = Database::new(&addresses, logs.path())?;
    let serve =
        |centre, at: usize| database.serve(centre, addresses[at], &folder.path().join(centre));
    let mut cluster = Cluster::with_store(serve(ACTIVE, 0)?, logs);
    let mut others = [(REMOTE, serve(REMOTE, 1)?), (SATELLITE, serve(SATELLITE, 2)?)];
    database.create(&regions())?;
    for at in 0..NODES {
        cluster.add(&binary, folder.path())?;
        cluster.nodes[at].start()?;
    }
    cluster.wait_until_balanced()?;

    let mut loaded = LoadedCluster::start_clients(cluster, run, Progress::paced(SEND_DELAY, None));
    let mut gaps_ms = Map::new();
    let time = Duration::from_secs(run.seconds) / 3;
    for (centre, server) in &mut others {
        wait_until_replicated(&loaded, &database)?;
        server.kill()?;
        gaps_ms.insert((*centre).to_owned(), longest_call_ms(&loaded, centre, time)?.into());
        server.start()?;
    }
    wait_until_replicated(&loaded, &database)?;
    loaded.cluster.store.kill()?;
    gaps_ms.insert(ACTIVE.to_owned(), longest_call_ms(&loaded, ACTIVE, time)?.into());
    loaded.cluster.wait_until_balanced()?;

    let mut outcome = Outcome { scenario: "regions", faults: 3, ..Outcome::default() };
    outcome.rto_ms = gaps_ms.values().filter_map(Value::as_u64).max().unwrap_or(0).into();
    outcome.failed_calls = loaded.failed_calls();
    loaded.stop_and_verify(&mut outcome, &json!({ "gaps_ms": gaps_ms }))?;
    Ok(outcome)
}

/// Returns the arguments for `configure`, with quotation marks escaped for `fdbcli`.
fn regions() -> String {
    let near = [
        json!({ "id": ACTIVE, "priority": 1 }),
        json!({ "id": SATELLITE, "priority": 1, "satellite": 1, "satellite_logs": 1 }),
    ];
    let regions = json!([
        { "datacenters": near, "satellite_redundancy_mode": "one_satellite_single" },
        { "datacenters": [{ "id": REMOTE, "priority": 0 }] },
    ]);
    format!("usable_regions=2 regions={}", regions.to_string().replace('"', "\\\""))
}

/// Waits until `ACTIVE` is the primary data centre and both regions are fully replicated. A new
/// database accepts writes long before that.
fn wait_until_replicated(loaded: &LoadedCluster, database: &Database) -> Result<()> {
    let is_whole = |status: Value| {
        let lag_seconds = status["datacenter_lag"]["seconds"].as_f64();
        status["active_primary_dc"] == ACTIVE
            && status["recovery_state"]["name"] == "fully_recovered"
            && status["full_replication"] == true
            && status["data"]["state"]["name"] == "healthy"
            && lag_seconds.is_some_and(|lag| lag <= LAG_SECONDS_MAX)
    };
    let begin = now();
    while !database.status().is_ok_and(is_whole) {
        ensure!(
            begin.elapsed() < REPLICATION_WAIT_MAX,
            "the database did not reach full replication"
        );
        pause(Duration::from_secs(1));
    }
    drop(loaded.progress.take_latencies_ms());
    Ok(())
}

/// Waits for `time`, then until messages are acknowledged while the data centre is still down.
/// Returns the longest call latency.
fn longest_call_ms(loaded: &LoadedCluster, centre: &str, time: Duration) -> Result<u64> {
    pause(time);
    let acknowledged = || loaded.progress.acknowledged.load(Ordering::Relaxed);
    // Enough acknowledgements for every client to have received one.
    let wanted = acknowledged() + 200;
    let what = format!("without the {centre} data centre, the nodes did not resume");
    loaded.cluster.wait_until(&what, |_| Ok(acknowledged() >= wanted))?;
    Ok(loaded.progress.take_latencies_ms().last().copied().unwrap_or(0))
}
