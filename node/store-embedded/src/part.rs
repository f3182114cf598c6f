//! Parts: sorted, immutable pieces of the overlay (memtable). Each committed batch becomes a part,
//! and small parts are merged into larger ones. The overlay manages the list of parts.

use std::ops::Range;
use std::sync::Arc;

use actors_store::{KeyRange, Version};
use bytes::Bytes;

use crate::codec::{index, length32};
use crate::entry::{Direction, Entry};
use crate::limits::CHUNK_KEPT_BYTES;
use crate::row::{Prefix, Row, SearchKey, chunk_of, same_key};
use crate::sort::{prefetch_row, sort};

/// The number of rows per entry of the sparse index `fences`.
const FENCE_ROWS: usize = 64;
/// The maximum number of rows for which searching a part is as cheap as checking a filter.
const UNFILTERED_ROWS_MAX: usize = 16;
/// The number of rows prefetched together, and the number of bytes prefetched from each.
const PREFETCH_ROWS: usize = 8;
const PREFETCH_BYTES: usize = 320;
/// The number of Bloom filter bits per row.
const FILTER_BITS: usize = 16;

/// A sorted, immutable set of rows.
pub(crate) struct Part {
    /// Sorted by key, then by version from newest to oldest.
    rows: Box<[Row]>,
    chunks: Vec<Bytes>,
    filter: Box<[u64]>,
    /// A sparse index: the key prefix of every `FENCE_ROWS`-th row, starting with the first. These
    /// are small enough to stay in the CPU cache.
    fences: Box<[Prefix]>,
    /// The memory usage, in bytes.
    pub(crate) bytes: usize,
}

impl Part {
    /// Creates a part from sorted rows.
    pub(crate) fn new(rows: Vec<Row>, chunks: Vec<Bytes>) -> Self {
        let rows = rows.into_boxed_slice();
        let filter = filter_of(&rows);
        let fences: Box<[Prefix]> = rows.iter().step_by(FENCE_ROWS).map(|row| row.prefix).collect();
        let of_chunks: usize = chunks.iter().map(|chunk| chunk.len() + size_of::<Bytes>()).sum();
        let of_search = size_of_val(&*filter) + size_of_val(&*fences);
        let bytes = size_of_val(&*rows) + of_search + of_chunks + size_of::<Self>();
        Self { rows, chunks, filter, fences, bytes }
    }

    /// Merges parts, given newest first. Drops versions that no reader at `published` or later can
    /// see.
    pub(crate) fn merged(parts: &[Arc<Self>], published: Version) -> Self {
        let count = parts.iter().map(|part| part.len()).sum();
        let mut rows: Vec<Row> = Vec::with_capacity(count);
        let mut copied = Vec::new();
        let mut chunks = vec![Bytes::new()];
        for part in parts {
            let kept: Vec<Option<u32>> =
                part.chunks.iter().map(|chunk| keep(chunk, &mut chunks)).collect();
            rows.extend(part.rows.iter().map(|row| match kept[index(row.chunk)] {
                Some(chunk) => Row { chunk, ..*row },
                None => row.moved(chunk_of(&part.chunks, row.chunk), &mut copied, 0),
            }));
        }
        chunks[0] = Bytes::from(copied);
        sort(&mut rows, |chunk| chunk_of(&chunks, chunk));
        drop_obsolete_versions(&mut rows, &chunks, published);
        rows.shrink_to_fit();
        Self::new(rows, chunks)
    }

    /// Number of rows.
    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    fn key(&self, row: &Row) -> &[u8] {
        row.key(chunk_of(&self.chunks, row.chunk))
    }

    /// Returns the position of the first row that is not less than a key. The fences narrow the
    /// search to a few rows.
    fn lower_bound(&self, prefix: Prefix, key: &[u8]) -> usize {
        let low = self.fences.partition_point(|fence| *fence < prefix);
        let same = match self.fences.get(low) == Some(&prefix) {
            true => self.fences[low..].partition_point(|fence| *fence == prefix),
            false => 0,
        };
        let begin = low.saturating_sub(1) * FENCE_ROWS;
        let end = ((low + same) * FENCE_ROWS).min(self.rows.len());
        begin + self.partition_point(begin..end, prefix, key)
    }

    /// Like [`Part::lower_bound`], for a key that is expected shortly after position `from`.
    fn lower_bound_after(&self, from: usize, prefix: Prefix, key: &[u8]) -> usize {
        let near = (from + FENCE_ROWS).min(self.rows.len());
        let found = from + self.partition_point(from..near, prefix, key);
        if found < near || near == self.rows.len() {
            return found;
        }
        self.lower_bound(prefix, key).max(from)
    }

    fn partition_point(&self, rows: Range<usize>, prefix: Prefix, key: &[u8]) -> usize {
        self.rows[rows].partition_point(|row| {
            row.prefix < prefix || (row.prefix == prefix && self.key(row) < key)
        })
    }

    /// Returns the latest entry for a key up to a version. An inner `None` means that the key was
    /// cleared.
    pub(crate) fn get(&self, wanted: &SearchKey<'_>, version: Version) -> Option<Option<&[u8]>> {
        if !filter_may_contain(&self.filter, wanted.short_hash()) {
            return None;
        }
        let first = self.lower_bound(wanted.prefix, wanted.key);
        let found = self.rows.get(first)?;
        if found.prefix != wanted.prefix || self.key(found) != wanted.key {
            return None;
        }
        let older = self.rows[first + 1..].iter().take_while(|row| row.again);
        let row = std::iter::once(found).chain(older).find(|row| row.version <= version)?;
        Some(row.value(chunk_of(&self.chunks, row.chunk)))
    }

    /// Returns whether the part contains any key of a range, in any version.
    pub(crate) fn contains_any_in(&self, range: &KeyRange) -> bool {
        let first = self.lower_bound(Prefix::of(&range.begin), &range.begin);
        self.rows.get(first).is_some_and(|row| *self.key(row) < *range.end)
    }

    /// Returns a cursor over the latest entry, up to a version, of each key in a range, including
    /// tombstones.
    pub(crate) fn cursor(
        &self,
        range: &KeyRange,
        version: Version,
        direction: Direction,
    ) -> PartCursor<'_> {
        let begin = self.lower_bound(Prefix::of(&range.begin), &range.begin);
        let end = self.lower_bound_after(begin, Prefix::of(&range.end), &range.end);
        // Short ranges do not prefetch.
        let touched = begin + PREFETCH_ROWS;
        let left = begin..end;
        let mut cursor = PartCursor { part: self, version, left, touched, present: None };
        cursor.advance(direction);
        cursor
    }
}

/// Retains a large chunk (a buffer of keys and values) and returns its new index. Returns `None`
/// for a small chunk, whose rows should be copied instead.
fn keep(chunk: &Bytes, chunks: &mut Vec<Bytes>) -> Option<u32> {
    if chunk.len() < CHUNK_KEPT_BYTES {
        return None;
    }
    chunks.push(chunk.clone());
    Some(length32(chunks.len() - 1))
}

/// Drops versions older than the latest one visible to all readers, and flags rows that repeat the
/// previous key.
fn drop_obsolete_versions(rows: &mut Vec<Row>, chunks: &[Bytes], published: Version) {
    let mut before: Option<Row> = None;
    let mut seen_by_all = false;
    rows.retain_mut(|row| {
        let again =
            before.is_some_and(|before| same_key(&before, row, |chunk| chunk_of(chunks, chunk)));
        let needed = !(again && seen_by_all);
        seen_by_all = (again && seen_by_all) || row.version <= published;
        before = Some(*row);
        row.again = again;
        needed
    });
}

/// Builds a Bloom filter that keeps all bits of a key in one 64-bit word, so looking up an absent
/// key costs one memory access.
fn filter_of(rows: &[Row]) -> Box<[u64]> {
    if rows.len() <= UNFILTERED_ROWS_MAX {
        return Box::default();
    }
    let bits = usize::try_from(u64::BITS).unwrap_or(64);
    let mut filter = vec![0; (rows.len() * FILTER_BITS).div_ceil(bits)].into_boxed_slice();
    for row in rows {
        let (word, mask) = probe(filter.len(), row.hash);
        filter[word] |= mask;
    }
    filter
}

fn probe(words: usize, hash: u32) -> (usize, u64) {
    let word = (u64::from(hash) * words as u64) >> u32::BITS;
    let bits = hash.wrapping_mul(0x9E37_79B9);
    let mask = [8, 14, 20, 26].iter().fold(0, |mask, shift| mask | 1 << ((bits >> shift) & 63));
    (usize::try_from(word).unwrap_or(0), mask)
}

fn filter_may_contain(filter: &[u64], hash: u32) -> bool {
    if filter.is_empty() {
        return true;
    }
    let (word, mask) = probe(filter.len(), hash);
    filter[word] & mask == mask
}

/// See [`Part::cursor`].
pub(crate) struct PartCursor<'a> {
    part: &'a Part,
    version: Version,
    /// The rows not yet visited. The end from which the cursor takes rows always lies between two
    /// keys, never between versions of one key.
    left: Range<usize>,
    /// The row at which the next prefetch is due.
    touched: usize,
    present: Option<usize>,
}

impl<'a> PartCursor<'a> {
    /// Advances to the next entry.
    pub(crate) fn advance(&mut self, direction: Direction) {
        self.present = match direction {
            Direction::Forward => self.forward(),
            Direction::Backward => self.backward(),
        };
    }

    fn forward(&mut self) -> Option<usize> {
        if self.left.start >= self.touched {
            self.prefetch_ahead();
        }
        let rows = &self.part.rows[..self.left.end];
        let mut at = self.left.start;
        while rows.get(at)?.version > self.version {
            at += 1;
        }
        let mut next = at + 1;
        while rows.get(next).is_some_and(|row| row.again) {
            next += 1;
        }
        self.left.start = next;
        Some(at)
    }

    /// Prefetches the second group of `PREFETCH_ROWS` rows ahead of the cursor.
    fn prefetch_ahead(&mut self) {
        let begin = self.left.start + PREFETCH_ROWS;
        let end = (begin + PREFETCH_ROWS).min(self.left.end);
        self.touched = self.left.start + PREFETCH_ROWS;
        for row in self.part.rows.get(begin..end).unwrap_or_default() {
            prefetch_row(row, chunk_of(&self.part.chunks, row.chunk), PREFETCH_BYTES);
        }
    }

    fn backward(&mut self) -> Option<usize> {
        while !self.left.is_empty() {
            let end = self.left.end;
            let mut first = end - 1;
            while self.part.rows[first].again {
                first -= 1;
            }
            self.left.end = first;
            let mut versions = first..end;
            if let Some(found) = versions.find(|at| self.part.rows[*at].version <= self.version) {
                return Some(found);
            }
        }
        None
    }

    /// Returns the prefix of the current key.
    pub(crate) fn prefix(&self) -> Option<Prefix> {
        self.present.map(|present| self.part.rows[present].prefix)
    }

    /// Returns the current entry.
    pub(crate) fn entry(&self) -> Option<Entry<'a>> {
        let part = self.part;
        let row = &part.rows[self.present?];
        let bytes = chunk_of(&part.chunks, row.chunk);
        Some((row.key(bytes), row.value(bytes)))
    }
}
