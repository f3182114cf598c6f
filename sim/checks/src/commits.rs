//! Records the commits that the store applied: which node wrote to each shard and which node
//! claimed ownership of it (OWN-1). The recorder implements the store trait, and the simulator
//! inserts one between each node and its store.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use actors_store::keys::{self, Family};
use actors_store::tuple::TupleReader;
use actors_store::{
    CommitError, CommitFuture, CommitRequest, KeyRange, Mutation, ReadFuture, Snapshot, Store,
    Versionstamp,
};
use bytes::Bytes;
use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;

use crate::history::Micros;
use crate::limits::COMMITS_MAX;

/// One commit that took effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitEntry {
    /// The node that committed.
    pub node: NodeId,
    /// The node's incarnation, which increases with each start.
    pub incarnation: u64,
    /// The time at which the store reported the commit as durable.
    pub durable_at: Micros,
    /// The position in the commit order.
    pub stamp: Versionstamp,
    /// The writes of the commit.
    pub written: CommitWrites,
}

/// The writes of a commit that are relevant to the properties.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommitWrites {
    /// The shards whose owner row is set, with the epoch and owner.
    pub claims: Vec<(ShardId, Epoch, String)>,
    /// The shards whose audit log the commit appends to. The committing node must own them.
    pub shards: BTreeSet<ShardId>,
    /// The journal and audit rows that are set. These rows are written once and never change.
    pub appended: Vec<Bytes>,
    /// The journal and audit rows that are removed.
    pub removed: Vec<Bytes>,
    /// The journals that are erased entirely, together with their entity's data key (KEY-1).
    pub erased: Vec<KeyRange>,
}

impl CommitWrites {
    /// Extracts the writes of a request. Has no side effects and inspects each key once.
    #[must_use]
    pub fn of(request: &CommitRequest) -> Self {
        let mut written = Self::default();
        let erases = request.mutations.iter().any(destroys_key);
        for mutation in &request.mutations {
            match mutation {
                Mutation::Set { key, value } => written.record_set(key, value),
                Mutation::Clear { key } | Mutation::Add { key, .. } => written.record_removal(key),
                Mutation::SetVersionstampedKey { key, .. }
                | Mutation::SetVersionstampedValue { key, .. } => written.record_removal(key),
                Mutation::ClearRange { range }
                    if erases && keys::open(Family::Journal, &range.begin).is_ok() =>
                {
                    written.erased.push(range.clone());
                }
                Mutation::ClearRange { range } => written.record_removal(&range.begin),
            }
        }
        written
    }

    fn record_set(&mut self, key: &Bytes, value: &[u8]) {
        if let Ok(shard) = keys::parse_owner(key) {
            if let Some((epoch, owner)) = read_owner(value) {
                self.claims.push((ShardId(shard), epoch, owner));
            }
        } else if let Ok((shard, _)) = keys::parse_audit(Family::AuditLeaf, key) {
            self.shards.insert(ShardId(shard));
            self.appended.push(key.clone());
        } else if keys::open(Family::Journal, key).is_ok() {
            self.appended.push(key.clone());
        }
    }

    /// Records that a key, or the first key of a range, is cleared or modified in place.
    fn record_removal(&mut self, key: &Bytes) {
        let is_of = |family| keys::open(family, key).is_ok();
        if is_of(Family::Journal) || is_of(Family::AuditLeaf) {
            self.removed.push(key.clone());
        }
    }

    /// Returns whether the commit writes nothing that a property checks.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.claims.is_empty()
            && self.shards.is_empty()
            && self.appended.is_empty()
            && self.removed.is_empty()
            && self.erased.is_empty()
    }
}

/// Returns whether a mutation changes an entity's encryption key.
fn destroys_key(mutation: &Mutation) -> bool {
    match mutation {
        Mutation::Set { key, .. } | Mutation::Clear { key } => {
            keys::open(Family::DataKey, key).is_ok()
        }
        Mutation::Add { .. }
        | Mutation::SetVersionstampedKey { .. }
        | Mutation::SetVersionstampedValue { .. }
        | Mutation::ClearRange { .. } => false,
    }
}

/// Decodes the epoch and owner from an owner row.
pub(crate) fn read_owner(value: &[u8]) -> Option<(Epoch, String)> {
    let mut reader = TupleReader::new(value);
    Some((Epoch(reader.unsigned().ok()?), reader.text().ok()?))
}

/// The commits of a run, in the order in which they were reported durable.
#[derive(Debug, Default)]
pub struct CommitLog(Mutex<RecordedCommits>);

#[derive(Debug, Default)]
struct RecordedCommits {
    entries: Vec<CommitEntry>,
    dropped: usize,
    /// Commits with an unknown outcome.
    unknown: usize,
}

impl CommitLog {
    /// Adds a commit that took effect.
    pub fn push(&self, entry: CommitEntry) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if kept.entries.len() < COMMITS_MAX {
            kept.entries.push(entry);
        } else {
            kept.dropped += 1;
        }
    }

    /// Records a commit whose outcome is unknown.
    pub fn record_unknown(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).unknown += 1;
    }

    /// Removes and returns the commits in store order, with a flag that is true if none was dropped
    /// at the capacity limit or had an unknown outcome.
    #[must_use]
    pub fn take(&self) -> (Vec<CommitEntry>, bool) {
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let RecordedCommits { mut entries, dropped, unknown } = std::mem::take(&mut *kept);
        entries.sort_by_key(|entry| entry.stamp);
        (entries, dropped + unknown == 0)
    }
}

/// Returns the current simulated time.
pub type WorldClock = Arc<dyn Fn() -> Micros + Send + Sync>;

/// A store wrapper that records one node's commits. A commit with an unknown outcome makes the log
/// incomplete and prevents checking the run, so place the recorder below any layer that drops
/// replies.
pub struct RecordingStore {
    store: Arc<dyn Store>,
    log: Arc<CommitLog>,
    who: (NodeId, u64),
    clock: WorldClock,
}

impl RecordingStore {
    /// Creates a recorder for one incarnation of a node.
    #[must_use]
    pub fn new(
        store: Arc<dyn Store>,
        log: Arc<CommitLog>,
        node: NodeId,
        incarnation: u64,
        clock: WorldClock,
    ) -> Self {
        Self { store, log, who: (node, incarnation), clock }
    }
}

impl Store for RecordingStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        self.store.begin()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        let written = CommitWrites::of(&request);
        let committing = self.store.commit(request);
        if written.is_empty() {
            return committing;
        }
        let (log, clock) = (Arc::clone(&self.log), Arc::clone(&self.clock));
        let (node, incarnation) = self.who;
        Box::pin(async move {
            let committed = match committing.await {
                Err(error @ CommitError::UnknownResult { .. }) => {
                    log.record_unknown();
                    return Err(error);
                }
                committed => committed?,
            };
            let (durable_at, stamp) = (clock(), committed.versionstamp);
            log.push(CommitEntry { node, incarnation, durable_at, stamp, written });
            Ok(committed)
        })
    }
}
