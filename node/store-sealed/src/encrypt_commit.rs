//! Translates a commit for the underlying store: encrypts its rows and maps its ranges to the
//! stored keys.

use std::borrow::Cow;
use std::ops::Range;

use actors_store::{CommitRequest, KeyRange, Mutation};
use bytes::Bytes;

use crate::blinding::{UnknownLayout, is_clear, is_data_key};
use crate::keys::{Keys, KeysToDestroy};
use crate::limits::{OVERHEAD_BYTES_MAX, ROW_BUFFER_BYTES};
use crate::sealer::{RowSpan, SealMemo, Sealer};

pub(crate) struct SealedCommit<'a> {
    sealer: &'a Sealer,
    keys: Cow<'a, Keys>,
    memo: SealMemo,
    /// The encryption keys that this commit schedules for destruction.
    pub(crate) to_destroy: Vec<KeysToDestroy>,
    /// Whether the commit depends on the current encryption keys.
    pub(crate) needs_keys: bool,
}

enum BufferedMutation {
    Row(RowSpan),
    Clear(Range<usize>),
    Whole(Mutation),
}

/// Mutations that share one buffer.
#[derive(Default)]
struct SealedRows {
    out: Vec<u8>,
    pieces: Vec<BufferedMutation>,
}

impl SealedRows {
    fn has_capacity_for(&self, bytes: usize) -> bool {
        self.out.capacity() - self.out.len() >= bytes
    }

    /// Returns the buffered mutations and starts a new buffer with capacity for `bytes` bytes.
    fn flush_buffer(&mut self, bytes: usize) -> impl Iterator<Item = Mutation> {
        let out = Bytes::from(std::mem::replace(&mut self.out, Vec::with_capacity(bytes)));
        self.pieces.drain(..).map(move |piece| match piece {
            BufferedMutation::Row(RowSpan { key, value }) => {
                Mutation::set(out.slice(key), out.slice(value))
            }
            BufferedMutation::Clear(key) => Mutation::clear(out.slice(key)),
            BufferedMutation::Whole(mutation) => mutation,
        })
    }
}

/// Returns an upper estimate of a mutation's encrypted size. The strings of the key are also stored
/// in the value.
fn sealed_bytes(mutation: &Mutation) -> usize {
    let texts = if let Mutation::Set { key, .. } = mutation { key.len() } else { 0 };
    mutation.size_bytes() + texts + OVERHEAD_BYTES_MAX
}

impl<'a> SealedCommit<'a> {
    pub(crate) fn new(sealer: &'a Sealer, keys: &'a Keys) -> Self {
        let (memo, to_destroy) = (SealMemo::default(), Vec::new());
        Self { sealer, keys: Cow::Borrowed(keys), memo, to_destroy, needs_keys: false }
    }

    pub(crate) fn request(
        &mut self,
        request: CommitRequest,
    ) -> Result<CommitRequest, UnknownLayout> {
        let CommitRequest { read_version, read_conflicts, write_conflicts, mutations, lane } =
            request;
        let mut left_bytes: usize = mutations.iter().map(sealed_bytes).sum();
        let (mut sheet, mut sealed) = (SealedRows::default(), Vec::with_capacity(mutations.len()));
        for mutation in mutations {
            let bytes = sealed_bytes(&mutation);
            if !sheet.has_capacity_for(bytes) {
                sealed.extend(sheet.flush_buffer(left_bytes.min(ROW_BUFFER_BYTES.max(bytes))));
            }
            left_bytes -= bytes;
            sheet.pieces.push(self.encrypt_mutation(mutation, &mut sheet.out)?);
        }
        sealed.extend(sheet.flush_buffer(0));
        let mutations = sealed;
        let read_conflicts = self.ranges(read_conflicts)?;
        let write_conflicts = self.ranges(write_conflicts)?;
        Ok(CommitRequest { read_version, read_conflicts, write_conflicts, mutations, lane })
    }

    fn ranges(&self, ranges: Vec<KeyRange>) -> Result<Vec<KeyRange>, UnknownLayout> {
        ranges.into_iter().map(|range| self.range(range)).collect()
    }

    fn range(&self, range: KeyRange) -> Result<KeyRange, UnknownLayout> {
        if is_clear(&range.begin) {
            return Ok(range);
        }
        let places = self.sealer.blinder();
        if range.is_single() {
            return places.bound(&range.begin).map(|place| KeyRange::single(&place));
        }
        Ok(KeyRange { begin: places.bound(&range.begin)?, end: places.bound(&range.end)? })
    }

    fn encrypt_mutation(
        &mut self,
        mutation: Mutation,
        out: &mut Vec<u8>,
    ) -> Result<BufferedMutation, UnknownLayout> {
        let piece = match mutation {
            Mutation::Set { key, value } if !is_clear(&key) => {
                if is_data_key(&key) {
                    return Err(UnknownLayout);
                }
                self.needs_keys = true;
                let row = self.sealer.seal(&mut self.memo, &self.keys, &key, &value, out)?;
BufferedMutation::Row(row)
            }
            Mutation::Clear { key } if is_data_key(&key) =>
                { return self.schedule_key_destruction(&key); }
            Mutation::Clear { key } if !is_clear(&key) => {
                let (begin, mut texts) = (out.len(), Vec::new());
                self.sealer.blinder().blind_key(&key, out, &mut texts)?;
                BufferedMutation::Clear(begin..out.len())
            }
            Mutation::ClearRange { range } => {
                BufferedMutation::Whole(Mutation::ClearRange { range: self.range(range)? })
            }
            Mutation::Add { ref key, .. }
            | Mutation::SetVersionstampedKey { ref key, .. }
            | Mutation::SetVersionstampedValue { ref key, .. }
                // These mutations require the underlying store to interpret the row, so they are
                // rejected for encrypted rows.
                if !is_clear(key) =>
            {
                return Err(UnknownLayout);
            }
            clear @ (Mutation::Set { .. }
            | Mutation::Clear { .. }
            | Mutation::Add { .. }
            | Mutation::SetVersionstampedKey { .. }
            | Mutation::SetVersionstampedValue { .. }) => BufferedMutation::Whole(clear),
        };
        Ok(piece)
    }

    /// Schedules the destruction of an entity's encryption key, which callers request by clearing
    /// its `Family::DataKey` row. The commit stores a row that lists the key to destroy, so that
    /// the destruction completes even if the process exits first. Later rows of the entity are
    /// encrypted with a new key and remain readable.
    fn schedule_key_destruction(&mut self, key: &[u8]) -> Result<BufferedMutation, UnknownLayout> {
        let (place, subject) = self.sealer.subject(&mut self.memo, key)?;
        let to_destroy = self.keys.keys_to_destroy(subject);
        let row = postcard::to_stdvec(&to_destroy).map_err(|_| UnknownLayout)?;
        let left = self.keys.without(std::slice::from_ref(&to_destroy));
        self.keys = Cow::Owned(self.sealer.assign_edition(left));
        self.memo.forget_keys();
        self.to_destroy.push(to_destroy);
        self.needs_keys = true;
        Ok(BufferedMutation::Whole(Mutation::set(place, row)))
    }
}
