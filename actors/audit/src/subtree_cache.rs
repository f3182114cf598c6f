//! A cache for the roots of perfect subtrees computed while generating proofs. A perfect subtree of
//! an append-only log never changes, so entries are never invalidated.

use std::cell::RefCell;
use std::collections::BTreeMap;

use crate::hash::Hash;
use crate::limits::SUBTREES_CACHED_MAX;
use crate::proof::LeafHashes;

/// The level of the smallest cached subtree (2^6 leaves). Smaller subtrees are cheaper to compute
/// than to cache.
const LEVEL_MIN: u32 = 6;

/// A source of leaf hashes that caches subtree roots. Use it only while the underlying leaves are
/// trusted: an altered leaf below a cached root is not detected.
#[derive(Debug)]
pub struct SubtreeCache<L> {
    leaves: L,
    known: RefCell<BTreeMap<(u32, u64), Hash>>,
}

impl<L: LeafHashes> SubtreeCache<L> {
    /// Creates an empty cache over `leaves`.
    #[must_use]
    pub const fn new(leaves: L) -> Self {
        Self { leaves, known: RefCell::new(BTreeMap::new()) }
    }
}

impl<L: LeafHashes> LeafHashes for SubtreeCache<L> {
    fn size(&self) -> u64 {
        self.leaves.size()
    }

    fn leaf_hash(&self, index: u64) -> Option<Hash> {
        self.leaves.leaf_hash(index)
    }

    fn subtree_hash(&self, first: u64, level: u32) -> Option<Hash> {
        let known = self.known.borrow().get(&(level, first)).copied();
        known.or_else(|| self.leaves.subtree_hash(first, level))
    }

    fn cache_subtree(&self, first: u64, level: u32, hash: Hash) {
        let mut known = self.known.borrow_mut();
        if level >= LEVEL_MIN && known.len() < SUBTREES_CACHED_MAX {
            known.insert((level, first), hash);
        }
    }
}
