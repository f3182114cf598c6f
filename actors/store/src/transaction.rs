//! A client-side transaction. It provides read-your-writes semantics over a snapshot, collects
//! conflict ranges and commits once at the end. It takes no locks and does not retry.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::error::{CommitError, ReadError};
use crate::limits::RANGE_ITEMS_MAX;
use crate::mutation::{KeyRange, Mutation, add_little_endian};
use crate::port::{CommitRequest, Committed, KeyValue, RangePage, RangeQuery, Snapshot, Store};

/// This transaction's uncommitted change to one key.
#[derive(Debug, Clone)]
enum LocalWrite {
    /// A value that does not depend on the snapshot. `None` means that the key was cleared.
    Known(Option<Bytes>),
    /// The sum of the deltas to add to the value in the snapshot.
    Added(i64),
}

/// A set of reads and writes that commit atomically.
pub struct Transaction {
    store: Arc<dyn Store>,
    snapshot: Arc<dyn Snapshot>,
    request: CommitRequest,
    written: BTreeMap<Bytes, LocalWrite>,
    cleared: Vec<KeyRange>,
}

/// Whether a read adds a conflict range, so that later writes to the data cause a conflict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Isolation {
    Serializable,
    Snapshot,
}

impl Transaction {
    /// Starts a transaction at the latest version.
    ///
    /// # Errors
    /// Returns the errors of [`Store::begin`].
    pub async fn begin(store: &Arc<dyn Store>) -> Result<Self, ReadError> {
        let snapshot = store.begin().await?;
        Ok(Self::at(store, snapshot))
    }

    /// Starts a transaction on an existing snapshot, without waiting.
    #[must_use]
    pub fn at(store: &Arc<dyn Store>, snapshot: Arc<dyn Snapshot>) -> Self {
        let request = CommitRequest { read_version: snapshot.version(), ..Default::default() };
        Self {
            store: Arc::clone(store),
            snapshot,
            request,
            written: BTreeMap::new(),
            cleared: Vec::new(),
        }
    }

    /// Returns the read version.
    #[must_use]
    pub fn read_version(&self) -> u64 {
        self.request.read_version
    }

    /// Returns the value of a key, including this transaction's own writes. Later writes to the key
    /// cause a conflict.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the snapshot read fails.
    pub async fn get(&mut self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.read_key(key, Isolation::Serializable).await
    }

    /// Like [`Transaction::get`], but adds no read conflict range.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the snapshot read fails.
    pub async fn snapshot_get(&mut self, key: &[u8]) -> Result<Option<Bytes>, ReadError> {
        self.read_key(key, Isolation::Snapshot).await
    }

    /// Returns one page of a range, including this transaction's own writes. Later writes to the
    /// part that was read, including inserts, cause a conflict.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the snapshot read fails.
    pub async fn get_range(&mut self, query: RangeQuery) -> Result<RangePage, ReadError> {
        self.read_range(query, Isolation::Serializable).await
    }

    /// Like [`Transaction::get_range`], but adds no read conflict range.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the snapshot read fails.
    pub async fn snapshot_get_range(&mut self, query: RangeQuery) -> Result<RangePage, ReadError> {
        self.read_range(query, Isolation::Snapshot).await
    }

    /// Sets a key.
    pub fn set(&mut self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        let (key, value) = (key.into(), value.into());
        self.written.insert(key.clone(), LocalWrite::Known(Some(value.clone())));
        self.request.mutations.push(Mutation::Set { key, value });
    }

    /// Removes a key.
    pub fn clear(&mut self, key: impl Into<Bytes>) {
        let key = key.into();
        self.written.insert(key.clone(), LocalWrite::Known(None));
        self.request.mutations.push(Mutation::Clear { key });
    }

    /// Removes all keys of a range.
    pub fn clear_range(&mut self, range: KeyRange) {
        self.written.retain(|key, _| !range.contains(key));
        self.cleared.push(range.clone());
        self.request.mutations.push(Mutation::ClearRange { range });
    }

    /// Adds to a little-endian integer without reading it.
    pub fn add(&mut self, key: impl Into<Bytes>, delta: i64) {
        let key = key.into();
        let local = match self.local(&key) {
            None => LocalWrite::Added(delta),
            Some(LocalWrite::Added(before)) => LocalWrite::Added(before.wrapping_add(delta)),
            Some(LocalWrite::Known(value)) => {
                let sum = add_little_endian(value.as_deref(), delta);
                LocalWrite::Known(Some(Bytes::copy_from_slice(&sum)))
            }
        };
        self.written.insert(key.clone(), local);
        self.request.mutations.push(Mutation::Add { key, delta });
    }

    /// Adds a mutation without making it visible to this transaction's reads.
    pub fn push(&mut self, mutation: Mutation) {
        self.request.mutations.push(mutation);
    }

    /// Makes the transaction conflict with later writes in the range.
    pub fn add_read_conflict(&mut self, range: KeyRange) {
        self.request.read_conflicts.push(range);
    }

    /// Makes later transactions that read in the range conflict with this one.
    pub fn add_write_conflict(&mut self, range: KeyRange) {
        self.request.write_conflicts.push(range);
    }

    /// Returns the current size of the transaction in bytes, as checked against the size limit.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.request.size_bytes()
    }

    /// Converts the transaction into its commit request, for callers that submit it themselves.
    #[must_use]
    pub fn into_request(self) -> CommitRequest {
        self.request
    }

    /// Commits the transaction and waits until the changes are durable.
    ///
    /// # Errors
    /// Returns [`CommitError`] if the commit fails or its result is unknown.
    pub async fn commit(self) -> Result<Committed, CommitError> {
        self.store.commit(self.request).await
    }

    fn local(&self, key: &[u8]) -> Option<LocalWrite> {
        if let Some(local) = self.written.get(key) {
            return Some(local.clone());
        }
        let cleared = self.cleared.iter().any(|range| range.contains(key));
        cleared.then_some(LocalWrite::Known(None))
    }

    async fn read_key(
        &mut self,
        key: &[u8],
        isolation: Isolation,
    ) -> Result<Option<Bytes>, ReadError> {
        let local = self.local(key);
        if let Some(LocalWrite::Known(value)) = local {
            return Ok(value);
        }
        let stored = self.snapshot.get(key).await?;
        if isolation == Isolation::Serializable {
            self.request.read_conflicts.push(KeyRange::single(key));
        }
        Ok(match local {
            Some(LocalWrite::Added(delta)) => {
                Some(Bytes::copy_from_slice(&add_little_endian(stored.as_deref(), delta)))
            }
            Some(LocalWrite::Known(_)) | None => stored,
        })
    }

    async fn read_range(
        &mut self,
        query: RangeQuery,
        isolation: Isolation,
    ) -> Result<RangePage, ReadError> {
        let page = self.merged_page(&query).await?;
        if isolation == Isolation::Serializable && query.begin < query.end {
            let mut read = KeyRange::new(query.begin.clone(), query.end.clone());
            if let Some(rest) = query.after(&page) {
                if query.reverse {
                    read.begin = rest.end;
                } else {
                    read.end = rest.begin;
                }
            }
            self.request.read_conflicts.push(read);
        }
        Ok(page)
    }

    async fn merged_page(&self, query: &RangeQuery) -> Result<RangePage, ReadError> {
        let limit = query.limit.min(RANGE_ITEMS_MAX);
        if query.begin >= query.end {
            return Ok(RangePage::default());
        }
        let mut items: Vec<KeyValue> = Vec::new();
        let mut rest = Some(RangeQuery { limit: limit.max(1), ..query.clone() });
        while let Some(wanted) = rest {
            let page = self.snapshot.range(wanted.clone()).await?;
            rest = wanted.after(&page);
            let covered = covered_range(&wanted, rest.as_ref());
            items.extend(self.overlay(&covered, page.items, query.reverse));
            if items.len() >= limit {
                break;
            }
        }
        let more = items.len() > limit || rest.is_some();
        items.truncate(limit);
        Ok(RangePage { items, more })
    }

    /// Applies this transaction's own changes to the stored items of the range `covered`.
    fn overlay(&self, covered: &KeyRange, stored: Vec<KeyValue>, reverse: bool) -> Vec<KeyValue> {
        if self.written.is_empty() && self.cleared.is_empty() {
            return stored;
        }
        let mut merged: BTreeMap<Bytes, Bytes> = BTreeMap::new();
        for (key, value) in stored {
            if !self.cleared.iter().any(|range| range.contains(&key)) {
                merged.insert(key, value);
            }
        }
        let bounds = (Bound::Included(&covered.begin), Bound::Excluded(&covered.end));
        for (key, local) in self.written.range::<Bytes, _>(bounds) {
            match local {
                LocalWrite::Known(Some(value)) => {
                    merged.insert(key.clone(), value.clone());
                }
                LocalWrite::Known(None) => {
                    merged.remove(key);
                }
                LocalWrite::Added(delta) => {
                    let before = merged.get(key).map(Bytes::as_ref);
                    let sum = add_little_endian(before, *delta);
                    merged.insert(key.clone(), Bytes::copy_from_slice(&sum));
                }
            }
        }
        if reverse { merged.into_iter().rev().collect() } else { merged.into_iter().collect() }
    }
}

fn covered_range(wanted: &RangeQuery, rest: Option<&RangeQuery>) -> KeyRange {
    match rest {
        None => KeyRange::new(wanted.begin.clone(), wanted.end.clone()),
        Some(rest) if wanted.reverse => KeyRange::new(rest.end.clone(), wanted.end.clone()),
        Some(rest) => KeyRange::new(wanted.begin.clone(), rest.begin.clone()),
    }
}
