//! Views and snapshots. A view pairs a version with the data needed to read it (active overlay,
//! frozen overlay and runs). It is published as a single value, so the version and the data are
//! always consistent.

use std::sync::Arc;

use actors_store::limits::{RANGE_ITEMS_MAX, TRANSACTION_WINDOW_MICROS_MAX};
use actors_store::{
    KeyRange, KeyValue, RangePage, RangeQuery, ReadError, ReadFuture, Snapshot, Version,
};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::ready;
use schema_env::{Clock, squeezed};

use crate::entry::Direction;
use crate::index::RunSet;
use crate::limits::PAGE_CHUNK_BYTES;
use crate::overlay::Overlay;
use crate::row::SearchKey;
use crate::run::merge::{Merge, MergeSource};

/// The store's data: in-memory overlays (memtables), which take precedence over the on-disk runs
/// (SSTables).
#[derive(Clone, Default)]
pub(crate) struct Layers {
    pub(crate) active: Arc<Overlay>,
    /// Overlay that is being written to a run.
    pub(crate) frozen: Option<Arc<Overlay>>,
    pub(crate) runs: Arc<RunSet>,
}

impl Layers {
    fn overlays(&self) -> impl Iterator<Item = &Overlay> {
        std::iter::once(&self.active).chain(&self.frozen).map(Arc::as_ref)
    }

    /// Returns the value of a key at a version. The value is copied out of the overlay, so a
    /// long-lived value does not keep other memory alive.
    pub(crate) fn get(
        &self,
        wanted: &SearchKey<'_>,
        version: Version,
    ) -> Result<Option<Bytes>, ReadError> {
        for part in self.overlays().flat_map(Overlay::parts) {
            if let Some(found) = part.get(wanted, version) {
                return Ok(found.map(Bytes::copy_from_slice));
            }
        }
        Ok(self.runs.get(wanted)?.flatten())
    }

    /// Returns the entries of a range at a version, including tombstones.
    pub(crate) fn merged<'a>(
        &'a self,
        range: &'a KeyRange,
        version: Version,
        direction: Direction,
    ) -> Result<Merge<'a>, ReadError> {
        let parts = self.overlays().flat_map(Overlay::parts);
        let cursors = parts.map(|part| MergeSource::Part(part.cursor(range, version, direction)));
        let mut sources: Vec<MergeSource<'a>> = cursors.collect();
        self.runs.sources(range, direction, &mut sources)?;
        Ok(Merge::new(sources, direction))
    }

    /// One page of a range at a version.
    pub(crate) fn page(
        &self,
        query: &RangeQuery,
        version: Version,
    ) -> Result<RangePage, ReadError> {
        let range = KeyRange { begin: query.begin.clone(), end: query.end.clone() };
        if range.is_empty() {
            return Ok(RangePage::default());
        }
        let limit = squeezed("page-items", query.limit.min(RANGE_ITEMS_MAX), 1);
        let direction = if query.reverse { Direction::Backward } else { Direction::Forward };
        let mut page = PageBuilder::default();
        let mut merged = self.merged(&range, version, direction)?;
        let mut more = false;
        while let Some((key, value)) = merged.entry() {
            if page.count >= limit && value.is_some() {
                more = true;
                break;
            }
            if let Some(value) = value {
                page.push(key, value);
            }
            merged.advance()?;
        }
        Ok(RangePage { items: page.finish(), more })
    }
}

/// Copies items into chunks of a few kilobytes. That needs two allocations for many items instead
/// of two per item, while no item keeps much extra memory alive.
#[derive(Default)]
struct PageBuilder {
    items: Vec<KeyValue>,
    chunk: Vec<u8>,
    /// The end offsets of each item's key and value in the current chunk.
    ends: Vec<(usize, usize)>,
    count: usize,
}

impl PageBuilder {
    fn push(&mut self, key: &[u8], value: &[u8]) {
        if self.chunk.len() + key.len() + value.len() > PAGE_CHUNK_BYTES {
            self.seal();
            self.chunk.reserve(PAGE_CHUNK_BYTES);
        }
        self.chunk.extend_from_slice(key);
        let middle = self.chunk.len();
        self.chunk.extend_from_slice(value);
        self.ends.push((middle, self.chunk.len()));
        self.count += 1;
    }

    fn seal(&mut self) {
        let chunk = Bytes::from(std::mem::take(&mut self.chunk));
        let mut begin = 0;
        for (middle, end) in self.ends.drain(..) {
            self.items.push((chunk.slice(begin..middle), chunk.slice(middle..end)));
            begin = end;
        }
    }

    fn finish(mut self) -> Vec<KeyValue> {
        self.seal();
        self.items
    }
}

/// A version and the data needed to read it.
#[derive(Clone, Default)]
pub(crate) struct View {
    pub(crate) version: Version,
    pub(crate) layers: Layers,
}

/// A view held by a caller.
pub(crate) struct ViewSnapshot {
    view: Arc<View>,
    /// The clock and start time of the snapshot. If `None`, the snapshot never expires.
    started: Option<(Arc<dyn Clock>, u64)>,
}

impl ViewSnapshot {
    pub(crate) fn new(view: Arc<View>, clock: &Arc<dyn Clock>) -> Self {
        let started = Some((Arc::clone(clock), clock.monotonic_micros()));
        Self { view, started }
    }

    pub(crate) fn without_expiry(view: Arc<View>) -> Self {
        Self { view, started: None }
    }

    fn check_age(&self) -> Result<(), ReadError> {
        let Some((clock, started_at)) = &self.started else { return Ok(()) };
        let age = clock.monotonic_micros().saturating_sub(*started_at);
        if age > TRANSACTION_WINDOW_MICROS_MAX { Err(ReadError::TooOld) } else { Ok(()) }
    }
}

impl Snapshot for ViewSnapshot {
    fn version(&self) -> Version {
        self.view.version
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        let get = || self.view.layers.get(&SearchKey::new(key), self.view.version);
        ready(self.check_age().and_then(|()| get())).boxed()
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        let page = self.check_age().and_then(|()| self.view.layers.page(&query, self.view.version));
        ready(page).boxed()
    }
}
