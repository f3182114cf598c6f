//! A batch under construction: its write-ahead log record and the rows that it adds to the overlay
//! (the in-memory layer of recent versions). Rows refer to their bytes by position in numbered
//! buffers, called chunks. Commits and recovery use the same code, so both produce the same rows.

use std::ops::Range;

use actors_store::mutation::add_little_endian;
use actors_store::{KeyRange, Mutation, ReadError, Version, Versionstamp};
use bytes::Bytes;

use crate::codec::{index, length32};
use crate::entry::Direction;
use crate::limits::{BATCH_UNSORTED_MAX, CHUNK_KEPT_BYTES};
use crate::part::Part;
use crate::record::{self, Change};
use crate::row::{Row, SearchKey, append, same_key};
use crate::sort::sort;
use crate::view::Layers;

/// The index of the chunk that contains the log record being written.
const RECORD: u32 = 0;
/// The chunk for bytes that are not in any log record: the sums computed by `Add` mutations, and
/// the keys found in a cleared range.
const EXTRA: u32 = 1;
/// The index of the first chunk copied from an existing record.
const FIRST_IMPORTED: u32 = 2;

/// A log record under construction, with its overlay rows.
#[derive(Default)]
pub(crate) struct Batch {
    /// The log record; its header is filled in when it is written.
    pub(crate) record: Vec<u8>,
    extra: Vec<u8>,
    taken: Vec<Bytes>,
    rows: Vec<Row>,
    /// The length of the sorted prefix of `rows`. Among rows with the same key, the later one is
    /// newer.
    sorted: usize,
    /// Hashes of the keys written since the last call to `written_hashes`.
    hashes: Vec<u32>,
}

/// The location of encoded changes: a chunk, and the base offset of their positions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChangeLocation {
    chunk: u32,
    base: usize,
}

impl Batch {
    /// Creates an empty batch that reuses `buffer` and has capacity for `rows` rows.
    pub(crate) fn new(buffer: Vec<u8>, rows: usize) -> Self {
        let (rows, hashes) = (Vec::with_capacity(rows), Vec::with_capacity(rows));
        let mut batch = Self { record: buffer, rows, hashes, ..Self::default() };
        record::start(&mut batch.record);
        batch
    }

    fn bytes(&self, chunk: u32) -> &[u8] {
        bytes_of(&self.record[..], &self.extra[..], &self.taken[..], chunk)
    }

    /// Returns the number of rows, counting each version of a key.
    pub(crate) fn len(&self) -> usize {
        self.rows.len()
    }

    /// Returns the size of the extra chunk: copies of small records, and computed results of
    /// changes.
    pub(crate) fn extra_bytes(&self) -> usize {
        self.extra.len()
    }

    /// Hashes of the keys written since the last call.
    pub(crate) fn written_hashes(&mut self) -> std::vec::Drain<'_, u32> {
        self.hashes.drain(..)
    }

    /// Appends a mutation to the log record and creates its rows. Existing data that the mutation
    /// depends on is read from the older layers in `below`.
    ///
    /// # Errors
    /// Fails if the layers cannot be read.
    pub(crate) fn push(
        &mut self,
        version: Version,
        mutation: &Mutation,
        stamp: &Versionstamp,
        below: &Layers,
    ) -> Result<(), ReadError> {
        let at = self.record.len();
        record::push(&mut self.record, mutation, stamp);
        let Some((change, _)) = record::change(&self.record, at) else {
            return Err(inconsistent());
        };
        self.apply(version, ChangeLocation { chunk: RECORD, base: 0 }, &change, below)
    }

    /// Copies the payload of a record read from the log. Sharing it would keep the entire log
    /// segment in memory. Small payloads are packed into one chunk.
    pub(crate) fn import_payload(&mut self, payload: &[u8]) -> ChangeLocation {
        if payload.len() >= CHUNK_KEPT_BYTES {
            self.taken.push(Bytes::copy_from_slice(payload));
            return ChangeLocation {
                chunk: FIRST_IMPORTED + length32(self.taken.len() - 1),
                base: 0,
            };
        }
        let base = self.extra.len();
        self.extra.extend_from_slice(payload);
        ChangeLocation { chunk: EXTRA, base }
    }

    /// Creates the rows of one change. Existing data that the change depends on is read from the
    /// older layers in `below`.
    ///
    /// # Errors
    /// Fails if the layers cannot be read, in which case no rows are added.
    pub(crate) fn apply(
        &mut self,
        version: Version,
        place: ChangeLocation,
        change: &Change,
        below: &Layers,
    ) -> Result<(), ReadError> {
        let ChangeLocation { chunk, base } = place;
        let of = |range: &Range<usize>| base + range.start..base + range.end;
        match change {
            Change::Set { key } => self.row(version, chunk, of(key), false),
            Change::Clear { key } => self.row(version, chunk, of(key), true),
            Change::Add { key, delta } => {
                let key = self.bytes(chunk)[of(key)].to_vec();
                let wanted = SearchKey::new(&key);
                let stored = match self.latest_row(&wanted) {
                    Some(row) => row.value(self.bytes(row.chunk)).map(Bytes::copy_from_slice),
                    None => below.get(&wanted, Version::MAX)?,
                };
                let sum = add_little_endian(stored.as_deref(), *delta);
                self.extra_row(version, &key, Some(&sum))
            }
            Change::ClearRange { begin, end } => {
                let bytes = self.bytes(chunk);
                let bound = |range| Bytes::copy_from_slice(&bytes[of(range)]);
                let range = KeyRange { begin: bound(begin), end: bound(end) };
                self.clear_range(version, &range, below)
            }
        }
    }

    fn clear_range(
        &mut self,
        version: Version,
        range: &KeyRange,
        below: &Layers,
    ) -> Result<(), ReadError> {
        if range.is_empty() {
            return Ok(());
        }
        let inside = self.rows.iter().map(|row| (row, row.key(self.bytes(row.chunk))));
        let inside = inside.filter(|(row, key)| !row.cleared && range.contains(key));
        let mut present: Vec<Vec<u8>> = inside.map(|(_, key)| key.to_vec()).collect();
        let mut stored = below.merged(range, Version::MAX, Direction::Forward)?;
        while let Some((key, value)) = stored.entry() {
            if value.is_some() {
                present.push(key.to_vec());
            }
            stored.advance()?;
        }
        present.iter().try_for_each(|key| self.extra_row(version, key, None))
    }

    fn extra_row(
        &mut self,
        version: Version,
        key: &[u8],
        value: Option<&[u8]>,
    ) -> Result<(), ReadError> {
        append(&mut self.extra, key, value);
        let end = self.extra.len() - value.map_or(0, <[u8]>::len);
        self.row(version, EXTRA, end - key.len()..end, value.is_none())
    }

    fn row(
        &mut self,
        version: Version,
        chunk: u32,
        key: Range<usize>,
        cleared: bool,
    ) -> Result<(), ReadError> {
        let at = key.start;
        let row = Row::new(version, chunk, at, &self.bytes(chunk)[key], cleared);
        let row = row.ok_or_else(inconsistent)?;
        self.hashes.push(row.hash);
        self.rows.push(row);
        Ok(())
    }

    /// Returns the latest row for a key in this batch.
    fn latest_row(&mut self, wanted: &SearchKey<'_>) -> Option<Row> {
        self.sort_unless_few();
        let bytes = |chunk| bytes_of(&self.record[..], &self.extra[..], &self.taken[..], chunk);
        let is =
            |row: &&Row| row.hash == wanted.short_hash() && row.key(bytes(row.chunk)) == wanted.key;
        let (sorted, recent) = self.rows.split_at(self.sorted);
        let found = recent.iter().rev().find(is).or_else(|| {
            let end = sorted.partition_point(|row| {
                row.prefix < wanted.prefix
                    || (row.prefix == wanted.prefix && row.key(bytes(row.chunk)) <= wanted.key)
            });
            sorted[..end].last().filter(is)
        });
        found.copied()
    }

    /// Whether any key of a range was written in this batch.
    pub(crate) fn writes_in_range(&mut self, range: &KeyRange) -> bool {
        self.sort_unless_few();
        let bytes = |chunk| bytes_of(&self.record[..], &self.extra[..], &self.taken[..], chunk);
        let key = |row: &Row| row.key(bytes(row.chunk));
        let (sorted, recent) = self.rows.split_at(self.sorted);
        let first = sorted.partition_point(|row| *key(row) < *range.begin);
        sorted.get(first).is_some_and(|row| *key(row) < *range.end)
            || recent.iter().any(|row| range.contains(key(row)))
    }

    fn sort_unless_few(&mut self) {
        if self.rows.len() - self.sorted > BATCH_UNSORTED_MAX {
            self.sort();
        }
    }

    /// Sorts by key. Rows with the same key keep their insertion order.
    fn sort(&mut self) {
        sort(&mut self.rows, |chunk| {
            bytes_of(&self.record[..], &self.extra[..], &self.taken[..], chunk)
        });
        self.sorted = self.rows.len();
    }

    /// Converts the batch to a `Part` (a sorted, immutable set of overlay rows), and returns a
    /// buffer for the next batch. Only the latest row of each key is kept. `unpadded_bytes` is the
    /// length of the record without padding.
    pub(crate) fn finish(mut self, unpadded_bytes: usize) -> (Part, Vec<u8>) {
        if self.sorted < self.rows.len() {
            self.sort();
        }
        let mut kept = 0;
        for position in 0..self.rows.len() {
            let row = self.rows[position];
            let next = self.rows.get(position + 1);
            let same = |next: &Row| {
                same_key(&row, next, |chunk| {
                    bytes_of(&self.record[..], &self.extra[..], &self.taken[..], chunk)
                })
            };
            if !next.is_some_and(same) {
                self.rows[kept] = row;
                kept += 1;
            }
        }
        self.rows.truncate(kept);
        // A buffer with a lot of spare capacity is reused for the next record.
        let tight = self.record.capacity() / 2 <= unpadded_bytes;
        let (record, buffer) = if tight && unpadded_bytes >= CHUNK_KEPT_BYTES {
            (Bytes::from(self.record), Vec::new())
        } else {
            (Bytes::copy_from_slice(&self.record[..unpadded_bytes]), self.record)
        };
        let mut chunks = vec![record, Bytes::from(self.extra)];
        chunks.append(&mut self.taken);
        (Part::new(self.rows, chunks), buffer)
    }
}

fn bytes_of<'a>(record: &'a [u8], extra: &'a [u8], taken: &'a [Bytes], chunk: u32) -> &'a [u8] {
    match chunk {
        RECORD => record,
        EXTRA => extra,
        taken_over => &taken[index(taken_over - FIRST_IMPORTED)],
    }
}

fn inconsistent() -> ReadError {
    ReadError::Failed { reason: "a change exceeds the limits of the store".to_owned() }
}
