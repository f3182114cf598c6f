//! The hash functions of the log: the leaf hash, the node hash and the root of the empty tree, as
//! defined in RFC 9162 section 2.1.1.

use sha2::{Digest, Sha256};

/// A SHA-256 digest.
pub type Hash = [u8; 32];

const LEAF_PREFIX: u8 = 0;
const NODE_PREFIX: u8 = 1;

/// Returns the hash of a leaf: the SHA-256 of the byte `0x00` followed by the leaf.
#[must_use]
pub fn leaf_hash(leaf: &[u8]) -> Hash {
    let mut hasher = Sha256::new();
    hasher.update([LEAF_PREFIX]);
    hasher.update(leaf);
    hasher.finalize().into()
}

/// Returns the hash of an inner node: the SHA-256 of the byte `0x01` followed by the hashes of its
/// two children.
#[must_use]
pub fn node_hash(left: &Hash, right: &Hash) -> Hash {
    tagged_pair(NODE_PREFIX, left, right)
}

/// Returns the root of the empty tree: the SHA-256 of the empty string.
#[must_use]
pub fn empty_root() -> Hash {
    Sha256::digest([]).into()
}

pub(crate) fn tagged_pair(prefix: u8, left: &Hash, right: &Hash) -> Hash {
    let mut input = [prefix; 65];
    input[1..33].copy_from_slice(left);
    input[33..].copy_from_slice(right);
    Sha256::digest(input).into()
}
