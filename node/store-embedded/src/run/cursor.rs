//! A cursor over the entries of a run in either direction. It reads block by block and parses only
//! the entry offsets.

use std::ops::Range;

use actors_store::{KeyRange, ReadError};
use bytes::Bytes;

use super::CLEARED;
use super::reader::{Run, RunReadError};
use crate::codec::{Fields, index};
use crate::entry::{Direction, Entry};
use crate::row::Prefix;

/// The position of an entry in its block.
#[derive(Debug, Clone, Copy)]
pub(super) struct EntrySpan {
    key_at: usize,
    value_at: usize,
    value_bytes: u32,
}

impl EntrySpan {
    fn key<'a>(&self, block: &'a [u8]) -> &'a [u8] {
        &block[self.key_at..self.value_at]
    }

    fn value<'a>(&self, block: &'a [u8]) -> Option<&'a [u8]> {
        let present = self.value_bytes != CLEARED;
        present.then(|| &block[self.value_at..self.value_at + index(self.value_bytes)])
    }
}

/// Locates the entries of a block. Returns `None` if they do not fill it exactly.
pub(super) fn parse(block: &[u8], spans: &mut Vec<EntrySpan>) -> Option<()> {
    spans.clear();
    let mut fields = Fields::new(block, 0);
    while !fields.is_empty() {
        let (key_bytes, value_bytes) = (fields.u32()?, fields.u32()?);
        let key_at = fields.skip(index(key_bytes))?;
        let stored_bytes = if value_bytes == CLEARED { 0 } else { index(value_bytes) };
        let value_at = fields.skip(stored_bytes)?;
        spans.push(EntrySpan { key_at, value_at, value_bytes });
    }
    Some(())
}

/// See [`Run::cursor`].
pub(crate) struct RunCursor<'a> {
    run: &'a Run,
    range: &'a KeyRange,
    /// Whether to skip corrupt blocks instead of failing.
    lenient: bool,
    /// The blocks not yet visited.
    blocks: Range<usize>,
    /// The current block; empty before the first is loaded.
    block: Bytes,
    spans: Vec<EntrySpan>,
    /// The remaining entries of the current block.
    left: Range<usize>,
    present: Option<(Prefix, EntrySpan)>,
}

impl<'a> RunCursor<'a> {
    pub(super) fn new(
        run: &'a Run,
        range: &'a KeyRange,
        blocks: Range<usize>,
        lenient: bool,
    ) -> Self {
        let (block, spans) = (Bytes::new(), Vec::new());
        Self { run, range, lenient, blocks, block, spans, left: 0..0, present: None }
    }

    /// Returns the prefix of the current key.
    pub(crate) fn prefix(&self) -> Option<Prefix> {
        self.present.as_ref().map(|(prefix, _)| *prefix)
    }

    /// Returns the current entry.
    pub(crate) fn entry(&self) -> Option<Entry<'_>> {
        let (_, span) = self.present.as_ref()?;
        Some((span.key(&self.block), span.value(&self.block)))
    }

    /// Advances to the next entry. After a corrupt block fails the read, the cursor is exhausted.
    pub(crate) fn advance(&mut self, direction: Direction) -> Result<(), ReadError> {
        loop {
            let next = match direction {
                Direction::Forward => self.left.next(),
                Direction::Backward => self.left.next_back(),
            };
            self.present = next.map(|position| {
                let span = self.spans[position];
                (Prefix::of(span.key(&self.block)), span)
            });
            if self.present.is_some() {
                return Ok(());
            }
            let next = match direction {
                Direction::Forward => self.blocks.next(),
                Direction::Backward => self.blocks.next_back(),
            };
            let Some(position) = next else { return Ok(()) };
            match self.load(position) {
                Ok(()) => {}
                Err(_damage) if self.lenient => {}
                Err(damage) => {
                    self.blocks = 0..0;
                    return Err(self.run.read_error(damage));
                }
            }
        }
    }

    fn load(&mut self, position: usize) -> Result<(), RunReadError> {
        self.left = 0..0;
        // Cache the first block: most scans, such as for the latest audit tree head or a timer,
        // stay within it.
        self.block = match self.block.is_empty() {
            true => self.run.cached_block(position)?,
            false => self.run.payload(position)?,
        };
        let block: &[u8] = &self.block;
        parse(block, &mut self.spans).ok_or_else(|| self.run.inconsistent(position))?;
        let begin = self.spans.partition_point(|span| *span.key(block) < *self.range.begin);
        let end = self.spans.partition_point(|span| *span.key(block) < *self.range.end);
        self.left = begin..end.max(begin);
        Ok(())
    }
}
