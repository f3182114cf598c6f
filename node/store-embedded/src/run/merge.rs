//! A k-way merge of sorted sources, in which the newest source wins for each key. Used by reads,
//! checkpoints and compaction.

use std::cmp::Ordering;

use actors_store::ReadError;

use crate::entry::{Direction, Entry};
use crate::part::PartCursor;
use crate::row::Prefix;
use crate::run::RunCursor;

/// A source in ascending or descending key order, with at most one entry per key. It must initially
/// be positioned on its first entry.
pub(crate) enum MergeSource<'a> {
    Part(PartCursor<'a>),
    Run(RunCursor<'a>),
}

impl MergeSource<'_> {
    /// Returns the prefix of the current key without reading the key's bytes.
    fn prefix(&self) -> Option<Prefix> {
        match self {
            Self::Part(cursor) => cursor.prefix(),
            Self::Run(cursor) => cursor.prefix(),
        }
    }

    fn entry(&self) -> Option<Entry<'_>> {
        match self {
            Self::Part(cursor) => cursor.entry(),
            Self::Run(cursor) => cursor.entry(),
        }
    }

    fn advance(&mut self, direction: Direction) -> Result<(), ReadError> {
        match self {
            Self::Part(cursor) => {
                cursor.advance(direction);
                Ok(())
            }
            Self::Run(cursor) => cursor.advance(direction),
        }
    }
}

/// The merged stream of entries, including tombstones.
pub(crate) struct Merge<'a> {
    sources: Vec<MergeSource<'a>>,
    prefixes: Vec<Prefix>,
    /// A binary min-heap of the indices of sources that still have an entry.
    heap: Vec<usize>,
    direction: Direction,
}

impl<'a> Merge<'a> {
    /// Creates a merge. `sources` must be ordered from newest to oldest.
    pub(crate) fn new(sources: Vec<MergeSource<'a>>, direction: Direction) -> Self {
        let heads: Vec<Option<Prefix>> = sources.iter().map(MergeSource::prefix).collect();
        let heap = (0..sources.len()).filter(|position| heads[*position].is_some()).collect();
        let prefixes = heads.into_iter().map(Option::unwrap_or_default).collect();
        let mut merge = Self { sources, prefixes, heap, direction };
        for position in (0..merge.heap.len() / 2).rev() {
            merge.sift_down(position);
        }
        merge
    }

    /// Returns the current key with its value, or with `None` for a tombstone.
    pub(crate) fn entry(&self) -> Option<Entry<'_>> {
        self.sources[*self.heap.first()?].entry()
    }

    /// Advances to the next key, skipping older entries of the current key.
    pub(crate) fn advance(&mut self) -> Result<(), ReadError> {
        while let Some(position) = self.second() {
            if self.by_key(self.heap[0], self.heap[position]) != Ordering::Equal {
                break;
            }
            self.step(position)?;
        }
        if self.heap.is_empty() { Ok(()) } else { self.step(0) }
    }

    /// Returns the heap position of the root's smaller child, which is the source whose entry
    /// follows the current one.
    fn second(&self) -> Option<usize> {
        match self.heap.len() {
            0 | 1 => None,
            2 => Some(1),
            _more => Some(if self.comes_before(self.heap[2], self.heap[1]) { 2 } else { 1 }),
        }
    }

    fn step(&mut self, position: usize) -> Result<(), ReadError> {
        let source = self.heap[position];
        self.sources[source].advance(self.direction)?;
        match self.sources[source].prefix() {
            Some(prefix) => self.prefixes[source] = prefix,
            None => {
                self.heap.swap_remove(position);
            }
        }
        self.sift_down(position);
        Ok(())
    }

    fn by_key(&self, first: usize, second: usize) -> Ordering {
        self.prefixes[first].cmp(&self.prefixes[second]).then_with(|| {
            let key = |source: usize| self.sources[source].entry().map(|(key, _)| key);
            key(first).cmp(&key(second))
        })
    }

    fn comes_before(&self, first: usize, second: usize) -> bool {
        let by_key = self.by_key(first, second);
        let by_key = match self.direction {
            Direction::Forward => by_key,
            Direction::Backward => by_key.reverse(),
        };
        by_key.then(first.cmp(&second)) == Ordering::Less
    }

    fn sift_down(&mut self, mut position: usize) {
        loop {
            let mut first = position;
            for child in [2 * position + 1, 2 * position + 2] {
                if child < self.heap.len() && self.comes_before(self.heap[child], self.heap[first])
                {
                    first = child;
                }
            }
            if first == position {
                return;
            }
            self.heap.swap(first, position);
            position = first;
        }
    }
}
