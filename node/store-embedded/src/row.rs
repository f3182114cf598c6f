//! Rows: small, movable references to a version of a key in memory. The bytes are stored in chunks,
//! most of which are log records as written; a row only points into a chunk.

use actors_store::Version;
use bytes::Bytes;

use crate::codec::{hash64, index, length32};

/// The size of the value-length field that precedes a key with a value, in bytes.
pub(crate) const LENGTH_BYTES: usize = 4;

/// The first bytes of a key as integers, so that most comparisons need no other memory access.
/// Shorter keys are padded with zeros, so equal prefixes do not imply equal keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Prefix(u64, u64);

impl Prefix {
    pub(crate) fn of(key: &[u8]) -> Self {
        let filled = key.first_chunk::<16>().copied().unwrap_or_else(|| {
            let mut filled = [0; 16];
            filled[..key.len()].copy_from_slice(key);
            filled
        });
        let (words, _) = filled.as_chunks::<8>();
        Self(u64::from_be_bytes(words[0]), u64::from_be_bytes(words[1]))
    }
}

/// A lookup key with its precomputed prefix and hash.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SearchKey<'a> {
    pub(crate) key: &'a [u8],
    pub(crate) prefix: Prefix,
    pub(crate) hash: u64,
}

impl<'a> SearchKey<'a> {
    pub(crate) fn new(key: &'a [u8]) -> Self {
        Self { key, prefix: Prefix::of(key), hash: hash64(key) }
    }

    /// Returns the upper 32 bits of the key's hash, as stored in a `Row`.
    pub(crate) fn short_hash(&self) -> u32 {
        short(self.hash)
    }
}

/// Returns the upper 32 bits of a hash, as stored in a `Row`.
fn short(hash: u64) -> u32 {
    u32::try_from(hash >> 32).unwrap_or(0)
}

/// One version of one key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Row {
    pub(crate) prefix: Prefix,
    pub(crate) version: Version,
    /// The chunk, and the offset of the key in it. Unless the key is cleared, the value's length
    /// precedes the key and the value follows it.
    pub(crate) chunk: u32,
    pub(crate) at: u32,
    /// The upper 32 bits of the key's hash.
    pub(crate) hash: u32,
    pub(crate) key_bytes: u16,
    pub(crate) cleared: bool,
    /// Whether the previous row has the same key and a newer version.
    pub(crate) again: bool,
}

const _: () = assert!(size_of::<Row>() == 40, "the row size is the overlay's overhead per entry");
const _: () =
    assert!(actors_store::limits::KEY_BYTES_MAX <= 65_535, "key lengths must fit in 16 bits");

impl Row {
    /// Creates a row for a key stored in a chunk. Returns `None` if the offset or key length is too
    /// large.
    pub(crate) fn new(
        version: Version,
        chunk: u32,
        at: usize,
        key: &[u8],
        cleared: bool,
    ) -> Option<Self> {
        Some(Self {
            prefix: Prefix::of(key),
            version,
            chunk,
            at: u32::try_from(at).ok()?,
            hash: short(hash64(key)),
            key_bytes: u16::try_from(key.len()).ok()?,
            cleared,
            again: false,
        })
    }

    /// The key, in the bytes of the row's chunk.
    pub(crate) fn key<'a>(&self, bytes: &'a [u8]) -> &'a [u8] {
        let at = index(self.at);
        &bytes[at..at + usize::from(self.key_bytes)]
    }

    /// Returns the value from the bytes of the row's chunk, or `None` if the key is cleared.
    pub(crate) fn value<'a>(&self, bytes: &'a [u8]) -> Option<&'a [u8]> {
        if self.cleared {
            return None;
        }
        let at = index(self.at);
        let length = bytes[..at].last_chunk::<LENGTH_BYTES>().copied();
        let length = index(u32::from_le_bytes(length.unwrap_or_default()));
        let begin = at + usize::from(self.key_bytes);
        Some(&bytes[begin..begin + length])
    }

    /// Copies the key and value to the end of another chunk, and returns a row that points there.
    pub(crate) fn moved(self, from: &[u8], to: &mut Vec<u8>, chunk: u32) -> Self {
        let value = self.value(from);
        append(to, self.key(from), value);
        let behind = usize::from(self.key_bytes) + value.map_or(0, <[u8]>::len);
        Self { chunk, at: length32(to.len() - behind), ..self }
    }
}

/// Appends a key and its value (`None` if cleared) in the layout that rows expect.
pub(crate) fn append(to: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) {
    if let Some(value) = value {
        to.extend_from_slice(&length32(value.len()).to_le_bytes());
    }
    to.extend_from_slice(key);
    to.extend_from_slice(value.unwrap_or_default());
}

/// Whether two rows have the same key.
pub(crate) fn same_key<'a>(first: &Row, second: &Row, bytes: impl Fn(u32) -> &'a [u8]) -> bool {
    first.hash == second.hash
        && first.prefix == second.prefix
        && first.key(bytes(first.chunk)) == second.key(bytes(second.chunk))
}

/// The bytes of a chunk.
pub(crate) fn chunk_of(chunks: &[Bytes], chunk: u32) -> &[u8] {
    &chunks[index(chunk)]
}
