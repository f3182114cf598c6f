//! Node leases. A lease is a row in the store that a live node increments by compare-and-set. It
//! uses the same path as the node's other commits, so a node that cannot commit soon loses its
//! shards. Other nodes time leases with their own monotonic clocks. Safety does not depend on this
//! timing (TIME-1).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors_store::tuple::{TupleReader, TupleWriter};
use actors_store::{CommitError, KeyRange, ReadError, Snapshot, Store, Transaction, keys};
use bytes::Bytes;
use consensus_control::NodeLifecycle;
use consensus_control::command::LeaseObservation;
use schema_types::cluster::NodeId;

/// The maximum number of attempts for one lease update that conflicts or has an unknown result.
const TRIES_MAX: usize = 8;

/// The content of a lease row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LeaseRow {
    pub(crate) incarnation: u64,
    pub(crate) counter: u64,
}

/// The error of a failed lease renewal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum RenewError {
    /// A later incarnation (process start) of this node holds the lease, so this process must exit.
    Overtaken,
    /// The store did not accept the update this time.
    Store(String),
}

fn key(node: NodeId) -> Bytes {
    keys::meta(&format!("lease:{}", node.0))
}

fn encode(row: LeaseRow) -> Bytes {
    TupleWriter::with_capacity(20).unsigned(row.incarnation).unsigned(row.counter).finish()
}

async fn read(snapshot: &dyn Snapshot, node: NodeId) -> Result<Option<LeaseRow>, ReadError> {
    let Some(value) = snapshot.get(&key(node)).await? else { return Ok(None) };
    let mut reader = TupleReader::new(&value);
    let row = reader
        .unsigned()
        .and_then(|incarnation| Ok(LeaseRow { incarnation, counter: reader.unsigned()? }));
    Ok(row.ok())
}

/// Replaces the lease row of `node` with the result of `next`, by compare-and-set.
async fn update_lease_row(
    store: &Arc<dyn Store>,
    node: NodeId,
    next: impl Fn(Option<LeaseRow>) -> Result<LeaseRow, RenewError>,
) -> Result<LeaseRow, RenewError> {
    let failed = |error: &dyn std::fmt::Display| RenewError::Store(error.to_string());
    for _ in 0..TRIES_MAX {
        let snapshot = store.begin().await.map_err(|error| failed(&error))?;
        let before = read(&*snapshot, node).await.map_err(|error| failed(&error))?;
        let row = next(before)?;
        let mut transaction = Transaction::at(store, snapshot);
        transaction.add_read_conflict(KeyRange::single(&key(node)));
        transaction.set(key(node), encode(row));
        match store.commit(transaction.into_request()).await {
            Ok(_) => return Ok(row),
            // Retry. If the commit did succeed, the retry increments the lease a second time, which
            // is harmless.
            Err(
                CommitError::Conflict | CommitError::TooOld | CommitError::UnknownResult { .. },
            ) => {}
            Err(error) => return Err(failed(&error)),
        }
    }
    Err(RenewError::Store("too many conflicts".to_owned()))
}

/// Acquires the lease for a new incarnation of this node, superseding all earlier ones.
pub(crate) async fn take(store: &Arc<dyn Store>, node: NodeId) -> Result<LeaseRow, RenewError> {
    let next = |before: Option<LeaseRow>| {
        let before = before.unwrap_or(LeaseRow { incarnation: 0, counter: 0 });
        Ok(LeaseRow { incarnation: before.incarnation + 1, counter: before.counter + 1 })
    };
    update_lease_row(store, node, next).await
}

/// Renews the lease of this incarnation.
pub(crate) async fn renew(
    store: &Arc<dyn Store>,
    node: NodeId,
    incarnation: u64,
) -> Result<LeaseRow, RenewError> {
    let next = |before: Option<LeaseRow>| match before {
        Some(row) if row.incarnation == incarnation => {
            Ok(LeaseRow { counter: row.counter + 1, ..row })
        }
        Some(row) if row.incarnation > incarnation => Err(RenewError::Overtaken),
        Some(_) | None => Err(RenewError::Store("the lease row is missing".to_owned())),
    };
    update_lease_row(store, node, next).await
}

/// Returns the leases that node `own` monitors: those of the other nodes that are up, and of all
/// nodes that are down. It monitors its own lease only after it has been declared down, because a
/// leader must be able to report its own recovery; no other node would propose it (LIVE-1).
pub(crate) fn leases_to_watch(
    lives: impl Iterator<Item = (NodeId, NodeLifecycle, u64)>,
    own: NodeId,
) -> Vec<WatchedLease> {
    let counts = |(node, life, _): &(NodeId, NodeLifecycle, u64)| match life {
        NodeLifecycle::Up => *node != own,
        NodeLifecycle::Down => true,
        NodeLifecycle::Joining | NodeLifecycle::Stopped | NodeLifecycle::Left => false,
    };
    lives.filter(counts).map(|(node, _, run)| WatchedLease { node, run }).collect()
}

/// A node whose lease is monitored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct WatchedLease {
    pub(crate) node: NodeId,
    /// The node's incarnation as recorded by the cluster.
    pub(crate) run: u64,
}

/// A node's lease as last observed.
#[derive(Debug, Clone, Copy)]
struct ObservedLease {
    row: LeaseRow,
    /// The incarnation that the cluster had recorded at the time. A starting node acquires its
    /// lease but renews it only after the cluster has recorded its start, which may take longer
    /// than the lease. The timer therefore restarts when this value changes.
    run: u64,
    /// The times of the first and last successful read of this row value, on the observer's
    /// monotonic clock.
    first_ms: u64,
    last_ms: u64,
    /// The observer's own renewal count at the first read.
    renewals_then: u64,
}

/// This node's observations of all leases. Every node observes, so that a new leader does not start
/// from scratch.
#[derive(Debug, Default)]
pub(crate) struct LeaseObserver {
    seen: Mutex<BTreeMap<NodeId, ObservedLease>>,
    /// The time of this node's own last renewal.
    own: Mutex<Option<(NodeId, u64)>>,
}

impl LeaseObserver {
    /// Reads the lease rows of `nodes` and records how long each has been unchanged. `renewals` is
    /// this node's own renewal count.
    pub(crate) async fn poll_leases(
        &self,
        store: &Arc<dyn Store>,
        nodes: &[WatchedLease],
        now_ms: u64,
        renewals: u64,
    ) -> Result<(), ReadError> {
        let snapshot = store.begin().await?;
        for node in nodes {
            let Some(row) = read(&*snapshot, node.node).await? else { continue };
            self.record_observation(*node, row, now_ms, renewals);
        }
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.retain(|node, _| nodes.iter().any(|watched| watched.node == *node));
        Ok(())
    }

    fn record_observation(
        &self,
        WatchedLease { node, run }: WatchedLease,
        row: LeaseRow,
        now_ms: u64,
        renewals: u64,
    ) {
        let fresh =
            ObservedLease { row, run, first_ms: now_ms, last_ms: now_ms, renewals_then: renewals };
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let entry = seen.entry(node).or_insert(fresh);
        if (entry.row, entry.run) == (row, run) {
            entry.last_ms = now_ms;
        } else {
            *entry = fresh;
        }
    }

    /// Records that this node renewed its own lease.
    pub(crate) fn record_own_renewal(&self, node: NodeId, now_ms: u64) {
        *self.own.lock().unwrap_or_else(PoisonError::into_inner) = Some((node, now_ms));
    }

    /// Returns the time since this node last observed a renewal by `node`.
    pub(crate) fn renewed_ms_ago(&self, node: NodeId, now_ms: u64) -> Option<u64> {
        let own = *self.own.lock().unwrap_or_else(PoisonError::into_inner);
        let own = own.filter(|(own, _)| *own == node).map(|(_, at_ms)| at_ms);
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let at_ms = own.or_else(|| seen.get(&node).map(|seen| seen.first_ms))?;
        Some(now_ms.saturating_sub(at_ms))
    }

    /// Returns the observation of a node's lease since the cluster recorded its incarnation, in the
    /// form used in proposals.
    pub(crate) fn observation(
        &self,
        WatchedLease { node, run }: WatchedLease,
        renewals: u64,
    ) -> Option<LeaseObservation> {
        let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let seen = seen.get(&node).filter(|seen| seen.run == run)?;
        let own = renewals.saturating_sub(seen.renewals_then);
        Some(LeaseObservation {
            node,
            incarnation: seen.row.incarnation,
            counter: seen.row.counter,
            unchanged_ms: seen.last_ms.saturating_sub(seen.first_ms),
            observer_renewals: u32::try_from(own).unwrap_or(u32::MAX),
        })
    }
}

#[cfg(test)]
mod tests {
    use actors_store::MemoryStore;
    use schema_env::fake::ManualClock;

    use super::*;

    #[tokio::test]
    async fn earlier_incarnation_cannot_renew_and_counters_only_grow() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new(Arc::new(ManualClock::new(0))));
        let node = NodeId(3);
        let first = take(&store, node).await.unwrap();
        assert_eq!(renew(&store, node, first.incarnation).await.unwrap().counter, 2);
        let second = take(&store, node).await.unwrap();
        assert_eq!(second, LeaseRow { incarnation: first.incarnation + 1, counter: 3 });
        let late = renew(&store, node, first.incarnation).await;
        assert_eq!(late, Err(RenewError::Overtaken));
        assert_eq!(renew(&store, node, second.incarnation).await.unwrap().counter, 4);
    }

    #[test]
    fn node_watches_its_own_lease_only_when_declared_down() {
        let (own, other) = (NodeId(1), NodeId(2));
        let seen = |own_life, other_life| {
            let watched =
                leases_to_watch([(own, own_life, 1), (other, other_life, 1)].into_iter(), own);
            watched.into_iter().map(|watched| watched.node).collect::<Vec<_>>()
        };
        assert_eq!(seen(NodeLifecycle::Up, NodeLifecycle::Up), [other]);
        assert_eq!(seen(NodeLifecycle::Down, NodeLifecycle::Up), [own, other]);
        assert_eq!(seen(NodeLifecycle::Up, NodeLifecycle::Down), [other]);
        assert_eq!(seen(NodeLifecycle::Stopped, NodeLifecycle::Left), []);
    }

    #[tokio::test]
    async fn lease_is_unchanged_only_between_reads_of_the_same_row() {
        let store: Arc<dyn Store> = Arc::new(MemoryStore::new(Arc::new(ManualClock::new(0))));
        let node = NodeId(1);
        let run = take(&store, node).await.unwrap().incarnation;
        let (before, watched) = (WatchedLease { node, run: run - 1 }, WatchedLease { node, run });
        let observer = LeaseObserver::default();
        observer.poll_leases(&store, &[before], 200, 1).await.unwrap();
        observer.poll_leases(&store, &[before], 900, 4).await.unwrap();
        assert_eq!(observer.observation(before, 4).unwrap().unchanged_ms, 700);
        assert_eq!(observer.observation(watched, 4), None, "the cluster hears of the run only now");
        observer.poll_leases(&store, &[watched], 1_000, 5).await.unwrap();
        observer.poll_leases(&store, &[watched], 1_700, 8).await.unwrap();
        let seen = observer.observation(watched, 8).unwrap();
        assert_eq!((seen.unchanged_ms, seen.observer_renewals, seen.counter), (700, 3, 1));
        renew(&store, node, run).await.unwrap();
        observer.poll_leases(&store, &[watched], 2_000, 9).await.unwrap();
        let seen = observer.observation(watched, 9).unwrap();
        assert_eq!((seen.unchanged_ms, seen.observer_renewals, seen.counter), (0, 0, 2));
        observer.poll_leases(&store, &[], 2_100, 9).await.unwrap();
        assert_eq!(observer.observation(watched, 9), None, "a node that left is forgotten");
    }
}
