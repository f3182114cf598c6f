//! The store traits: snapshots for reads and commits for writes. They are object-safe and return
//! boxed futures, so that the adapter can be chosen at startup. Callers are responsible for
//! retries.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;

use crate::error::{CommitError, ReadError};
use crate::keys::{self, Family};
use crate::limits::TRANSACTION_BYTES_MAX;
use crate::mutation::{KeyRange, Mutation, Versionstamp, check_range};

/// A logical store version. It increases with commits and is unrelated to wall-clock time.
pub type Version = u64;
/// A key and its value.
pub type KeyValue = (Bytes, Bytes);
/// A future that resolves to the result of a read.
pub type ReadFuture<'a, T> = BoxFuture<'a, Result<T, ReadError>>;
/// A future that resolves to the result of a commit. It borrows nothing, so it can be stored and
/// awaited anywhere.
pub type CommitFuture = BoxFuture<'static, Result<Committed, CommitError>>;

/// The parameters of a range read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RangeQuery {
    /// The inclusive lower bound.
    pub begin: Bytes,
    /// The exclusive upper bound.
    pub end: Bytes,
    /// The maximum number of items to return, capped at
    /// [`RANGE_ITEMS_MAX`](crate::limits::RANGE_ITEMS_MAX).
    pub limit: usize,
    /// Whether to scan in descending key order.
    pub reverse: bool,
}

impl RangeQuery {
    /// Creates a query that scans `range` in ascending order.
    #[must_use]
    pub fn forward(range: KeyRange, limit: usize) -> Self {
        Self { begin: range.begin, end: range.end, limit, reverse: false }
    }

    /// Creates a query that scans `range` in descending order.
    #[must_use]
    pub fn backward(range: KeyRange, limit: usize) -> Self {
        Self { begin: range.begin, end: range.end, limit, reverse: true }
    }

    /// Returns the query for the next page, or `None` if `page` is the last page.
    #[must_use]
    pub fn after(&self, page: &RangePage) -> Option<Self> {
        let (last, _) = page.items.last()?;
        if !page.more {
            return None;
        }
        let mut rest = self.clone();
        if self.reverse {
            rest.end = last.clone();
        } else {
            rest.begin = KeyRange::single(last).end;
        }
        Some(rest)
    }

    /// Reads successive pages until the limit or the end of the range is reached.
    ///
    /// # Errors
    /// Returns [`ReadError`] if a page cannot be read.
    pub async fn read(self, snapshot: &dyn Snapshot) -> Result<Vec<KeyValue>, ReadError> {
        let mut items = Vec::new();
        let mut rest = Some(self);
        while let Some(query) = rest {
            let page = snapshot.range(query.clone()).await?;
            let left = query.limit.saturating_sub(page.items.len());
            rest = query.after(&page).filter(|_| left > 0);
            rest.iter_mut().for_each(|next| next.limit = left);
            items.extend(page.items);
        }
        Ok(items)
    }
}

/// One page of a range, in key order (descending for a reverse query). It may contain fewer items
/// than requested even if more follow.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RangePage {
    /// Keys and values.
    pub items: Vec<KeyValue>,
    /// Whether the range may contain further items. If false, there are definitely none.
    pub more: bool,
}

/// A view of the store at one version, intended to be short-lived. Reads fail with `TooOld` once
/// the snapshot is older than the transaction window.
pub trait Snapshot: Send + Sync {
    /// Returns the read version, which corresponds to the data visible in this snapshot.
    fn version(&self) -> Version;

    /// Returns the value of a key.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the snapshot has expired or the read fails.
    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>>;

    /// Returns one page of a range. An empty or inverted range yields an empty page.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the snapshot has expired or the read fails.
    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage>;
}

/// A sequence of dependent commits, for callers that pipeline commits without waiting for each
/// result. Commits in a lane take effect in the order of the [`Store::commit`] calls. Once a commit
/// fails for any reason, all later commits of that generation or an older generation fail with
/// [`CommitError::Abandoned`] and write nothing, until the caller uses a higher generation. The
/// applied commits of a generation are therefore always a prefix of the submitted commits, even
/// after a crash. Commits in other lanes or without a lane are unaffected.
///
/// If the result of a commit is unknown, the results of later commits may be unknown too
/// ([`CommitError::UnknownResult`]), but they never take effect unless that commit did. A store
/// that has stopped permanently may return [`CommitError::Stopped`] instead. The lane id and
/// generation are not persisted and apply only while the store is open. Calls for one lane must be
/// serialised (made from one thread or under one lock).
///
/// If the database provides no such ordering (FoundationDB), the adapter maintains a queue and the
/// failed generation for each lane. It sends a commit only after the previous commit is confirmed,
/// and returns `Abandoned` itself. It first resolves any unknown result through the lane's marker
/// key, which each commit writes and the next commit reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommitLane {
    /// The lane identifier. At most [`LANES_MAX`](crate::limits::LANES_MAX) distinct lanes can be
    /// used while a store is open.
    pub id: u64,
    /// The generation, which the caller increases after a failure. It never decreases within a
    /// lane.
    pub generation: u64,
}

/// The mutations and conflict ranges of a transaction to commit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CommitRequest {
    /// Version at which everything was read; ignored when `read_conflicts` is empty.
    pub read_version: Version,
    /// The ranges that were read. A write to any of them after `read_version` is a conflict.
    pub read_conflicts: Vec<KeyRange>,
    /// Ranges to treat as written, in addition to the keys of the mutations (for a versionstamped
    /// key, the final key).
    pub write_conflicts: Vec<KeyRange>,
    /// The changes, in order.
    pub mutations: Vec<Mutation>,
    /// The lane that this commit belongs to, if any.
    pub lane: Option<CommitLane>,
}

impl CommitRequest {
    /// Returns the size of the request in bytes, as checked against the transaction size limit.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        let ranges = self.read_conflicts.iter().chain(&self.write_conflicts);
        let conflict_bytes: usize = ranges.map(|range| range.begin.len() + range.end.len()).sum();
        conflict_bytes + self.mutations.iter().map(Mutation::size_bytes).sum::<usize>()
    }

    /// Returns whether the request only writes audit records, which is all that a read access
    /// commits. A store reserves some space for such commits, so that reads keep working when its
    /// disk is full.
    #[must_use]
    pub fn is_audit_only(&self) -> bool {
        let families = [Family::AuditLeaf, Family::AuditHead, Family::AuditByEntity];
        self.mutations.iter().all(|mutation| match mutation {
            Mutation::Set { key, .. } | Mutation::Clear { key } => {
                families.iter().any(|family| keys::open(*family, key).is_ok())
            }
            Mutation::ClearRange { .. }
            | Mutation::Add { .. }
            | Mutation::SetVersionstampedKey { .. }
            | Mutation::SetVersionstampedValue { .. } => false,
        })
    }

    /// Checks sizes, offsets and ranges. Adapters call this before queueing the request.
    ///
    /// # Errors
    /// Returns `TooLarge`, `KeyTooLarge` or `ValueTooLarge` if a size limit is exceeded, or
    /// `Invalid` for an invalid range or offset.
    pub fn validate(&self) -> Result<(), CommitError> {
        self.mutations.iter().try_for_each(Mutation::validate)?;
        self.read_conflicts.iter().chain(&self.write_conflicts).try_for_each(check_range)?;
        let bytes = self.size_bytes();
        if bytes > TRANSACTION_BYTES_MAX {
            return Err(CommitError::TooLarge { bytes, bytes_max: TRANSACTION_BYTES_MAX });
        }
        Ok(())
    }
}

/// The result of a durable commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Committed {
    /// The version at which the commit took effect. Several commits can share a version.
    pub version: Version,
    /// The commit's unique, ordered versionstamp, as written into its versionstamped keys.
    pub versionstamp: Versionstamp,
}

/// An ordered key-value store with serializable transactions.
pub trait Store: Send + Sync + 'static {
    /// Returns a snapshot that includes every commit acknowledged before this call.
    ///
    /// # Errors
    /// Returns [`ReadError::Stopped`] if the store has stopped, or [`ReadError::Failed`] if it is
    /// unavailable.
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>>;

    /// Commits a transaction. The request is queued by this call, not when the future is first
    /// polled, so two calls from one thread take effect in order (unless one fails). The future
    /// succeeds only once the commit is durable (ACK-1), and dropping it does not cancel the
    /// commit. A request with no mutations and no write conflict ranges is only checked for
    /// conflicts.
    ///
    /// # Errors
    /// Returns [`CommitError`] if the commit fails or its result is unknown.
    fn commit(&self, request: CommitRequest) -> CommitFuture;
}
