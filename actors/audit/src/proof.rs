//! Inclusion and consistency proofs: generators over any source of leaf hashes, and the verifiers
//! of RFC 9162 sections 2.1.3.2 and 2.1.4.2, which need the proof and two hashes only.

use crate::error::AuditError;
use crate::hash::{Hash, empty_root, node_hash};
use crate::limits::PROOF_HASHES_MAX;

/// A source of leaf hashes for generating proofs.
pub trait LeafHashes {
    /// Returns the number of leaves.
    fn size(&self) -> u64;

    /// Returns the hash of the leaf at `index`, if it exists.
    fn leaf_hash(&self, index: u64) -> Option<Hash>;

    /// Returns the cached root of the perfect subtree of 2^`level` leaves that starts at leaf
    /// `first` (a multiple of 2^`level`). If this returns `None`, the generator computes the root.
    fn subtree_hash(&self, _first: u64, _level: u32) -> Option<Hash> {
        None
    }

    /// Called with the root of each perfect subtree that had to be computed, so that it can be
    /// cached.
    fn cache_subtree(&self, _first: u64, _level: u32, _hash: Hash) {}
}

/// Returns the root of the first `size` leaves. Reads every leaf unless subtree hashes are cached.
///
/// # Errors
/// Returns [`AuditError::OutOfRange`] if `size` exceeds the tree, or [`AuditError::LeafMissing`] if
/// a leaf hash is unavailable.
pub fn root_at(leaves: &impl LeafHashes, size: u64) -> Result<Hash, AuditError> {
    check_range(size, leaves.size())?;
    if size == 0 { Ok(empty_root()) } else { subtree(leaves, 0, size) }
}

/// Generates the proof that the leaf at `index` is in the tree of the first `size` leaves (RFC 9162
/// section 2.1.3.1), nearest sibling first.
///
/// # Errors
/// Returns [`AuditError::OutOfRange`] if `index` or `size` is outside the tree, or
/// [`AuditError::LeafMissing`] if a leaf hash is unavailable.
pub fn inclusion_proof(
    leaves: &impl LeafHashes,
    index: u64,
    size: u64,
) -> Result<Vec<Hash>, AuditError> {
    check_range(size, leaves.size())?;
    if index >= size {
        return Err(AuditError::OutOfRange { value: index, size });
    }
    let (mut low, mut high) = (0, size);
    let mut path = Vec::new();
    while high - low > 1 {
        let count = high - low;
        let middle = low + split(count);
        if index < middle {
            path.push(subtree(leaves, middle, high)?);
            high = middle;
        } else {
            path.push(subtree(leaves, low, middle)?);
            low = middle;
        }
    }
    path.reverse();
    Ok(path)
}

/// Generates the proof that the tree of the first `old` leaves is a prefix of the tree of the first
/// `new` leaves (RFC 9162 section 2.1.4.1). The proof is empty if `old` is 0 or equals `new`.
///
/// # Errors
/// Returns [`AuditError::OutOfRange`] if `new` exceeds the tree or `old` exceeds `new`, or
/// [`AuditError::LeafMissing`] if a leaf hash is unavailable.
pub fn consistency_proof(
    leaves: &impl LeafHashes,
    old: u64,
    new: u64,
) -> Result<Vec<Hash>, AuditError> {
    check_range(new, leaves.size())?;
    check_range(old, new)?;
    if old == 0 || old == new {
        return Ok(Vec::new());
    }
    let (mut low, mut high) = (0, new);
    let mut path = Vec::new();
    while high != old {
        let middle = low + split(high - low);
        if old <= middle {
            path.push(subtree(leaves, middle, high)?);
            high = middle;
        } else {
            path.push(subtree(leaves, low, middle)?);
            low = middle;
        }
    }
    // If the subtree starts at the first leaf, its hash is the old root, which the verifier already
    // has.
    if low > 0 {
        path.push(subtree(leaves, low, high)?);
    }
    path.reverse();
    Ok(path)
}

/// Checks an inclusion proof (RFC 9162 section 2.1.3.2).
///
/// # Errors
/// Returns [`AuditError::OutOfRange`] if `index` is not below `size`, or `AuditError::Proof` if the
/// proof is invalid.
pub fn verify_inclusion(
    leaf_hash: &Hash,
    index: u64,
    size: u64,
    proof: &[Hash],
    root: &Hash,
) -> Result<(), AuditError> {
    expect_proof(root_from_proof(leaf_hash, index, size, proof)? == *root)
}

/// Computes the root implied by an inclusion proof.
pub(crate) fn root_from_proof(
    leaf_hash: &Hash,
    index: u64,
    size: u64,
    proof: &[Hash],
) -> Result<Hash, AuditError> {
    if index >= size {
        return Err(AuditError::OutOfRange { value: index, size });
    }
    let mut place = NodePosition { node: index, last: size - 1 };
    let mut hash = *leaf_hash;
    for sibling in proof {
        if place.last == 0 {
            return Err(AuditError::Proof);
        }
        hash = if place.is_right_child() {
            node_hash(sibling, &hash)
        } else {
            node_hash(&hash, sibling)
        };
        place.move_to_parent();
    }
    expect_proof(place.last == 0)?;
    Ok(hash)
}

/// Checks a consistency proof (RFC 9162 section 2.1.4.2) between `(old size, old root)` and
/// `(new size, new root)`. An old size of 0 is consistent with everything and needs no hashes.
///
/// # Errors
/// Returns [`AuditError::OutOfRange`] if the old tree is larger than the new tree, or
/// `AuditError::Proof` if the proof is invalid.
pub fn verify_consistency(
    old: (u64, &Hash),
    new: (u64, &Hash),
    proof: &[Hash],
) -> Result<(), AuditError> {
    let ((old_size, old_root), (new_size, new_root)) = (old, new);
    check_range(old_size, new_size)?;
    if old_size == 0 {
        let new_fits = new_size > 0 || *new_root == empty_root();
        return expect_proof(proof.is_empty() && *old_root == empty_root() && new_fits);
    }
    if old_size == new_size {
        return expect_proof(proof.is_empty() && old_root == new_root);
    }
    if proof.is_empty() || proof.len() > PROOF_HASHES_MAX {
        return Err(AuditError::Proof);
    }
    let (start, path) =
        if old_size.is_power_of_two() { (old_root, proof) } else { (&proof[0], &proof[1..]) };
    let mut place = NodePosition { node: old_size - 1, last: new_size - 1 };
    place.shift(place.node.trailing_ones());
    let (mut old_hash, mut new_hash) = (*start, *start);
    for sibling in path {
        if place.last == 0 {
            return Err(AuditError::Proof);
        }
        if place.is_right_child() {
            old_hash = node_hash(sibling, &old_hash);
            new_hash = node_hash(sibling, &new_hash);
        } else {
            new_hash = node_hash(&new_hash, sibling);
        }
        place.move_to_parent();
    }
    expect_proof(place.last == 0 && old_hash == *old_root && new_hash == *new_root)
}

/// The index of a node and the index of the last node on its level (`fn` and `sn` in the RFC).
struct NodePosition {
    node: u64,
    last: u64,
}

impl NodePosition {
    /// Returns whether the sibling is on the left. A last node without a sibling is promoted until
    /// it has a left sibling.
    const fn is_right_child(&self) -> bool {
        self.node & 1 == 1 || self.node == self.last
    }

    fn move_to_parent(&mut self) {
        if self.node & 1 == 0 && self.node == self.last {
            self.shift(self.node.trailing_zeros());
        }
        self.shift(1);
    }

    fn shift(&mut self, levels: u32) {
        self.node = self.node.checked_shr(levels).unwrap_or(0);
        self.last = self.last.checked_shr(levels).unwrap_or(0);
    }
}

const fn expect_proof(holds: bool) -> Result<(), AuditError> {
    if holds { Ok(()) } else { Err(AuditError::Proof) }
}

const fn check_range(value: u64, size: u64) -> Result<(), AuditError> {
    if value <= size { Ok(()) } else { Err(AuditError::OutOfRange { value, size }) }
}

/// Returns the largest power of two below `count`, which must be at least two.
const fn split(count: u64) -> u64 {
    1 << (63 - (count - 1).leading_zeros())
}

/// Returns the root over the non-empty leaf range `low..high`. `low` is aligned by construction.
fn subtree(leaves: &impl LeafHashes, low: u64, high: u64) -> Result<Hash, AuditError> {
    let count = high - low;
    if count == 1 {
        return leaves.leaf_hash(low).ok_or(AuditError::LeafMissing { index: low });
    }
    let level = count.trailing_zeros();
    let is_perfect = count.is_power_of_two();
    if is_perfect && let Some(known) = leaves.subtree_hash(low, level) {
        return Ok(known);
    }
    let middle = low + split(count);
    let hash = node_hash(&subtree(leaves, low, middle)?, &subtree(leaves, middle, high)?);
    if is_perfect {
        leaves.cache_subtree(low, level, hash);
    }
    Ok(hash)
}
