//! Traffic statistics by source: how many messages arrive, when the last one did, and whether that
//! is normal. Every node counts in memory and stores its counts periodically; readers sum the
//! counts of all nodes. Counting adds no commit to message processing. Only system names and counts
//! are stored, no patient data (PHI-1).

mod inactivity;
mod ring;
mod state;
mod summary;
mod tally;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors_core::Authority;
use actors_runtime::SubmitError;
use actors_store::tuple::TupleReader;
use actors_store::{KeyRange, Mutation, RangeQuery, keys};
use bytes::Bytes;
use schema_types::ids::TenantId;
use schema_types::time::{MICROS_PER_SECOND, Timestamp};
use tokio::sync::watch;

use crate::context::{Caller, Gateway};

pub(crate) use ring::MessageCounts;
pub(crate) use state::{SourceStatus, evaluate_source_status};
pub use summary::SourceTraffic;
pub use tally::Arrival;
pub(crate) use tally::{MINUTES_MAX, Tally};

/// Maximum number of sources that a node counts individually (LIM-1). Further sources count only
/// towards the total.
pub const SOURCES_COUNTED_MAX: usize = 2_000;
/// Maximum number of rows that are read, across all nodes (LIM-1).
const ROWS_MAX: usize = 20_000;
/// Timeout of the final write at shutdown, in milliseconds.
const LAST_WRITE_MS_MAX: u64 = 500;
/// Interval between writes, in seconds.
const WRITE_SECONDS: u64 = 10;
/// Time for which the stored counts of other nodes are cached, in microseconds.
const REFRESH_MICROS: i64 = 5 * MICROS_PER_SECOND;
/// The name under which the total of all sources is counted. No source has this name.
pub(crate) const ALL: &str = "";
/// The name of the index that contains the rows.
const INDEX: &str = "arrivals";
/// Roles of human users, whose inactivity is not monitored.
const HUMAN_ROLES: [&str; 2] = ["clinician", "privacy-officer"];

/// The counts of this process for one source.
#[derive(Default)]
struct SourceCounts {
    tally: Tally,
    /// Whether the tally includes the counts that the node stored before it was restarted.
    is_whole: bool,
    /// Whether the tally has changes that are not stored yet.
    has_news: bool,
}

/// The counts that nodes have stored, by source.
#[derive(Default)]
struct StoredTallies {
    read_at: Option<Timestamp>,
    /// The counts that this node stored before it was restarted.
    own: BTreeMap<String, Tally>,
    others: BTreeMap<String, Tally>,
}

#[derive(Default)]
struct ArrivalsState {
    /// The name under which this node stores its counts, or `None` if it does not store them.
    node: Option<String>,
    counted: BTreeMap<TenantId, BTreeMap<String, SourceCounts>>,
    written: BTreeMap<TenantId, Arc<StoredTallies>>,
}

/// Traffic statistics by tenant and source.
#[derive(Default)]
pub struct Arrivals(Mutex<ArrivalsState>);

impl std::fmt::Debug for Arrivals {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Arrivals")
    }
}

impl Arrivals {
    fn lock_state(&self) -> MutexGuard<'_, ArrivalsState> {
        // A panic cannot leave the counts inconsistent, so a poisoned lock is safe to use.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note(
        &self,
        tenant: &TenantId,
        source: &str,
        now: Timestamp,
        day: i64,
        arrival: &Arrival<'_>,
    ) {
        let mut inside = self.lock_state();
        if !inside.counted.contains_key(tenant) {
            inside.counted.insert(tenant.clone(), BTreeMap::new());
        }
        let Some(sources) = inside.counted.get_mut(tenant) else { return };
        for name in [ALL, source] {
            if !sources.contains_key(name) {
                if sources.len() > SOURCES_COUNTED_MAX {
                    continue;
                }
                sources.insert(name.to_owned(), SourceCounts::default());
            }
            if let Some(counted) = sources.get_mut(name) {
                counted.tally.note(now, day, arrival);
                counted.has_news = true;
            }
        }
    }
}

/// Counts a message that was accepted or quarantined.
pub fn record_arrival(gateway: &Gateway, source: &str, arrival: &Arrival<'_>) {
    let now = gateway.runtime.now();
    let day = gateway.limits.zone().day(now);
    gateway.shared.get::<Arrivals>().note(&gateway.tenant, source, now, day, arrival);
}

/// Counts a message from a system that is identified by its principal, such as a FHIR client.
/// Messages from human users are not a feed and are not counted.
pub fn record_client_arrival(
    gateway: &Gateway,
    caller: &Caller,
    source: &str,
    arrival: &Arrival<'_>,
) {
    let is_person = match &caller.authority {
        Authority::Granted(grant) => {
            grant.roles.iter().any(|role| HUMAN_ROLES.contains(&role.as_str()))
        }
        Authority::Unproven | Authority::Internal => false,
    };
    if !is_person {
        record_arrival(gateway, source, arrival);
    }
}

/// Counts an accepted message that was received outside the gateways of this crate.
pub fn record_accepted_arrival(
    gateway: &Gateway,
    caller: &Caller,
    source: &str,
    kind: &'static str,
) {
    record_client_arrival(gateway, caller, source, &Arrival { kind, ..Arrival::default() });
}

fn key(tenant: &TenantId, source: &str, node: &str) -> Bytes {
    keys::index(INDEX, tenant.as_str()).text(source).text(node).finish()
}

/// Returns the tally of every source, summed over all nodes, with the total under [`ALL`].
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub(crate) async fn current(gateway: &Gateway) -> Result<BTreeMap<String, Tally>, SubmitError> {
    let written = load_stored_tallies(gateway).await?;
    let mut all = written.others.clone();
    let inside = gateway.shared.get::<Arrivals>().lock_state();
    let none = BTreeMap::new();
    let counted = inside.counted.get(&gateway.tenant).unwrap_or(&none);
    for (source, own) in &written.own {
        if counted.get(source).is_none_or(|counted| !counted.is_whole) {
            all.entry(source.clone()).or_default().absorb(own);
        }
    }
    for (source, counted) in counted {
        all.entry(source.clone()).or_default().absorb(&counted.tally);
    }
    Ok(all)
}

async fn load_stored_tallies(gateway: &Gateway) -> Result<Arc<StoredTallies>, SubmitError> {
    let (now, tenant) = (gateway.runtime.now(), &gateway.tenant);
    let (node, held) = {
        let inside = gateway.shared.get::<Arrivals>().lock_state();
        (inside.node.clone(), inside.written.get(tenant).cloned())
    };
    let is_fresh = |held: &Arc<StoredTallies>| {
        held.read_at.is_some_and(|at| (0..REFRESH_MICROS).contains(&now.micros_since(at)))
    };
    if let Some(held) = held.filter(is_fresh) {
        return Ok(held);
    }
    let damaged = || SubmitError::Damaged { place: "traffic statistics row".to_owned() };
    let prefix = keys::index(INDEX, tenant.as_str()).finish();
    let snapshot = gateway.runtime.snapshot().await?;
    let mut written = StoredTallies { read_at: Some(now), ..StoredTallies::default() };
    let rows = RangeQuery::forward(KeyRange::prefix(&prefix), ROWS_MAX);
    for (key, value) in rows.read(&*snapshot).await? {
        let mut reader = TupleReader::new(&key[prefix.len()..]);
        let source = reader.text().map_err(|_| damaged())?;
        let by = reader.text().map_err(|_| damaged())?;
        let tally: Tally = serde_json::from_slice(&value).map_err(|_| damaged())?;
        let is_own = node.as_ref() == Some(&by);
        let of = if is_own { &mut written.own } else { &mut written.others };
        of.entry(source).or_default().absorb(&tally);
    }
    let written = Arc::new(written);
    gateway
        .shared
        .get::<Arrivals>()
        .lock_state()
        .written
        .insert(tenant.clone(), Arc::clone(&written));
    Ok(written)
}

/// Stores the counts periodically and at shutdown. `node` is this node's name in the cluster.
pub async fn run(gateway: Gateway, node: String, mut stopping: watch::Receiver<bool>) {
    gateway.shared.get::<Arrivals>().lock_state().node = Some(node.clone());
    let pause = Duration::from_secs(WRITE_SECONDS);
    let mut goes_on = true;
    while goes_on {
        goes_on = tokio::time::timeout(pause, stopping.wait_for(|stop| *stop)).await.is_err();
        // Shutdown waits only briefly for the store. At worst, the most recent messages are not
        // counted.
        let wait = if goes_on { pause } else { Duration::from_millis(LAST_WRITE_MS_MAX) };
        let written = tokio::select! {
            written = tokio::time::timeout(wait, write(&gateway, &node)) => written,
            _ = stopping.wait_for(|stop| *stop), if goes_on => continue,
        };
        if !matches!(written, Ok(Ok(()))) {
            // The counts remain in memory and are stored on the next attempt.
            tracing::debug!("could not store the traffic statistics");
        }
    }
}

async fn write(gateway: &Gateway, node: &str) -> Result<(), SubmitError> {
    let arrivals = gateway.shared.get::<Arrivals>();
    let changed: Vec<(TenantId, String, bool)> = {
        let inside = arrivals.lock_state();
        let all = inside.counted.iter().flat_map(|(tenant, sources)| {
            let changed = sources.iter().filter(|(_, counted)| counted.has_news);
            changed.map(|(source, counted)| (tenant.clone(), source.clone(), counted.is_whole))
        });
        all.collect()
    };
    if changed.is_empty() {
        return Ok(());
    }
    let snapshot = gateway.runtime.snapshot().await?;
    let mut earlier = BTreeMap::new();
    for (tenant, source, _) in changed.iter().filter(|(.., is_whole)| !is_whole) {
        let row = snapshot.get(&key(tenant, source, node)).await?;
        // If a row cannot be decoded, count from zero: continuing matters more than the old counts.
        let tally = row.and_then(|row| serde_json::from_slice::<Tally>(&row).ok());
        earlier.insert((tenant.clone(), source.clone()), tally.unwrap_or_default());
    }
    let mut rows = Vec::new();
    let mut written = BTreeSet::new();
    {
        let mut inside = arrivals.lock_state();
        for (tenant, source, _) in changed {
            let sources = inside.counted.get_mut(&tenant);
            let Some(counted) = sources.and_then(|sources| sources.get_mut(&source)) else {
                continue;
            };
            let name = (tenant, source);
            if let Some(earlier) = earlier.remove(&name) {
                counted.tally.absorb(&earlier);
                counted.is_whole = true;
            }
            counted.has_news = false;
            // Serialising numbers and short strings cannot fail.
            let value = serde_json::to_vec(&counted.tally).unwrap_or_default();
            rows.push(Mutation::set(key(&name.0, &name.1, node), value));
            written.insert(name);
        }
    }
    let result = gateway.runtime.write_counts(rows).await;
    if result.is_err() {
        let mut inside = arrivals.lock_state();
        for (tenant, source) in written {
            let sources = inside.counted.get_mut(&tenant);
            if let Some(counted) = sources.and_then(|sources| sources.get_mut(&source)) {
                counted.has_news = true;
            }
        }
    }
    result
}
