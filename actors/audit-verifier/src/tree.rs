//! The append-only Merkle tree of RFC 9162 section 2.1.1.

use sha2::{Digest, Sha256};

/// A SHA-256 digest.
pub(crate) type Hash = [u8; 32];

pub(crate) fn leaf(record: &[u8]) -> Hash {
    digest(&[&[0], record])
}

pub(crate) fn node(left: &Hash, right: &Hash) -> Hash {
    digest(&[&[1], left, right])
}

pub(crate) fn digest(parts: &[&[u8]]) -> Hash {
    parts.iter().fold(Sha256::new(), |hasher, part| hasher.chain_update(part)).finalize().into()
}

/// The roots of the perfect subtrees that make up the tree, largest first.
#[derive(Default)]
pub(crate) struct Tree {
    pub(crate) size: u64,
    perfect: Vec<Hash>,
}

impl Tree {
    pub(crate) fn push(&mut self, leaf: Hash) {
        let mut root = leaf;
        for _ in 0..self.size.trailing_ones() {
            root = self.perfect.pop().map_or(root, |left| node(&left, &root));
        }
        self.perfect.push(root);
        self.size += 1;
    }

    pub(crate) fn root(&self) -> Hash {
        let mut smallest_first = self.perfect.iter().rev().copied();
        let last = smallest_first.next();
        last.map_or_else(|| digest(&[]), |last| smallest_first.fold(last, |r, l| node(&l, &r)))
    }
}
