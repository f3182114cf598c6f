//! The frontier (right edge) of a growing Merkle tree: the roots of the perfect subtrees that make
//! up the tree. It is sufficient for appending leaves and computing the current root.

use crate::cursor::Cursor;
use crate::error::AuditError;
use crate::hash::{Hash, empty_root, leaf_hash, node_hash};
use crate::limits::LEVELS_MAX;

const FORMAT: u8 = 1;

/// The state needed to append to a Merkle tree (RFC 9162 section 2.1.1): at most [`LEVELS_MAX`]
/// hashes. Cloning is cheap, so a batch can be built on a clone and discarded.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Frontier {
    size: u64,
    /// Roots of the perfect subtrees, largest (leftmost) first: one per set bit of `size`.
    peaks: Vec<Hash>,
}

impl Frontier {
    /// Creates an empty tree.
    #[must_use]
    pub const fn new() -> Self {
        Self { size: 0, peaks: Vec::new() }
    }

    /// Returns the number of leaves in the tree.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.size
    }

    /// Appends a leaf and returns its index. Costs the leaf's hash and, amortised, one node hash.
    pub fn append(&mut self, leaf: &[u8]) -> u64 {
        self.append_hash(leaf_hash(leaf))
    }

    /// Appends a leaf by its hash and returns its index. Costs, amortised, one node hash.
    pub fn append_hash(&mut self, leaf_hash: Hash) -> u64 {
        let index = self.size;
        let mut node = leaf_hash;
        for _ in 0..index.trailing_ones() {
            if let Some(left) = self.peaks.pop() {
                node = node_hash(&left, &node);
            }
        }
        self.peaks.push(node);
        self.size += 1;
        debug_assert_eq!(self.peaks.len(), peak_count(self.size));
        index
    }

    /// Returns the root of the tree. Costs one node hash per subtree, at most [`LEVELS_MAX`].
    #[must_use]
    pub fn root(&self) -> Hash {
        let mut from_the_right = self.peaks.iter().rev();
        from_the_right.next().map_or_else(empty_root, |last| {
            from_the_right.fold(*last, |right, left| node_hash(left, &right))
        })
    }

    /// Encodes the frontier as: format version byte, size (8 bytes, big-endian), subtree roots.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(9 + self.peaks.len() * 32);
        bytes.push(FORMAT);
        bytes.extend_from_slice(&self.size.to_be_bytes());
        bytes.extend(self.peaks.iter().flatten());
        bytes
    }

    /// Decodes the output of [`Self::encode`].
    ///
    /// # Errors
    /// Returns [`AuditError::Malformed`] if the length does not match the size or the format
    /// version is unknown. Altered hashes are not detected here; compare [`Self::root`] with a
    /// signed head.
    pub fn decode(bytes: &[u8]) -> Result<Self, AuditError> {
        let mut cursor = Cursor::new(bytes, "frontier");
        cursor.expect_byte(FORMAT)?;
        let size = u64::from_be_bytes(cursor.take()?);
        if size == u64::MAX {
            return Err(AuditError::Malformed { what: "frontier" });
        }
        let mut peaks = Vec::with_capacity(LEVELS_MAX);
        for _ in 0..peak_count(size) {
            peaks.push(cursor.take()?);
        }
        cursor.end()?;
        Ok(Self { size, peaks })
    }
}

/// Returns the number of perfect subtrees in a tree of `size` leaves.
fn peak_count(size: u64) -> usize {
    usize::try_from(size.count_ones()).unwrap_or(LEVELS_MAX)
}
