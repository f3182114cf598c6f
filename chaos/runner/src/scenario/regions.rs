//! Three nodes over a FoundationDB in two regions, each of whose three data centres is lost in turn
//! under load: the nodes go on by themselves, nothing acknowledged is lost, nothing takes effect
//! twice (ACK-1, ONCE-1, LIVE-1). The centre that was active at first stays lost, so the verdict is
//! read from the other region.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Map, Value, json};

use super::Outcome;
use super::cluster_load::{Loaded, NODES};
use crate::arguments::Run;
use crate::cluster::Cluster;
use crate::foundationdb::{self, Database};
use crate::process::{self, free_address, now, pause};
use crate::workload::Progress;

const ACTIVE: &str = "active";
/// Near the active one; commits wait for its log.
const SATELLITE: &str = "satellite";
/// Follows behind.
const REMOTE: &str = "remote";
/// Between an acknowledgement and a client's next message: a region that is to catch up needs time.
const REST: Duration = Duration::from_millis(20);
/// How far the following region may be behind before the next fault, seconds.
const LAG_SECONDS_MAX: f64 = 2.0;
const WHOLE_TIME_MAX: Duration = Duration::from_secs(300);

pub(crate) fn run(run: &Run) -> Result<Outcome> {
    ensure!(foundationdb::is_at_hand(), "this scenario needs fdbserver and fdbcli on the PATH");
    ensure!(!run.tls, "this scenario has no TLS");
    let binary = process::binary(run.binary.as_deref())?;
    let (folder, logs) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let addresses = [free_address()?, free_address()?, free_address()?];
    let database = Database::new(&addresses, logs.path())?;
    let serve =
        |centre, at: usize| database.serve(centre, addresses[at], &folder.path().join(centre));
    let mut cluster = Cluster::over(serve(ACTIVE, 0)?, logs);
    let mut others = [(REMOTE, serve(REMOTE, 1)?), (SATELLITE, serve(SATELLITE, 2)?)];
    database.create(&regions())?;
    for at in 0..NODES {
        cluster.add(&binary, folder.path())?;
        cluster.nodes[at].start()?;
    }
    cluster.settle()?;

    let mut loaded = Loaded::on(cluster, run, Progress::paced(REST, None));
    let mut gaps_ms = Map::new();
    let time = Duration::from_secs(run.seconds) / 3;
    for (centre, server) in &mut others {
        until_whole(&loaded, &database)?;
        server.kill()?;
        gaps_ms.insert((*centre).to_owned(), longest_call_ms(&loaded, centre, time)?.into());
        server.start()?;
    }
    until_whole(&loaded, &database)?;
    loaded.cluster.store.kill()?;
    gaps_ms.insert(ACTIVE.to_owned(), longest_call_ms(&loaded, ACTIVE, time)?.into());
    loaded.cluster.settle()?;

    let mut outcome = Outcome { scenario: "regions", faults: 3, ..Outcome::default() };
    outcome.rto_ms = gaps_ms.values().filter_map(Value::as_u64).max().unwrap_or(0).into();
    outcome.failed_calls = loaded.failed_calls();
    loaded.conclude(&mut outcome, &json!({ "gaps_ms": gaps_ms }))?;
    Ok(outcome)
}

/// The words of `configure`, with quotation marks that `fdbcli` leaves in place.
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

/// Waits until every centre has its role and both regions have every row. A new database takes
/// work long before that.
fn until_whole(loaded: &Loaded, database: &Database) -> Result<()> {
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
        ensure!(begin.elapsed() < WHOLE_TIME_MAX, "the database did not become whole");
        pause(Duration::from_secs(1));
    }
    drop(loaded.progress.take_latencies_ms());
    Ok(())
}

/// Waits for a time, and then until messages are acknowledged while the centre is still lost.
fn longest_call_ms(loaded: &Loaded, centre: &str, time: Duration) -> Result<u64> {
    pause(time);
    let acknowledged = || loaded.progress.acknowledged.load(Ordering::Relaxed);
    // Enough for each client to have been answered.
    let wanted = acknowledged() + 200;
    let what = format!("without the {centre} centre, the nodes did not go on");
    loaded.cluster.until(&what, |_| Ok(acknowledged() >= wanted))?;
    Ok(loaded.progress.take_latencies_ms().last().copied().unwrap_or(0))
}
