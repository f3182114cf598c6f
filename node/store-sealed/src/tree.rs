//! A key tree that derives a key for every path from one seed, and in which any key can be
//! destroyed. It is the tree of Goldreich, Goldwasser and Micali ("How to construct random
//! functions", 1986) with puncturing (Boneh and Waters, 2013).
//!
//! A node's sixteen children are digests of it, so a leaf can be derived only from its ancestors.
//! To destroy a leaf, its stored ancestor is replaced by the siblings along the path to the leaf.

use std::collections::BTreeMap;
use std::ops::Bound;

use sha2::{Digest, Sha256};
use zeroize::Zeroize;

use crate::secret::Secret;

/// The number of steps from the root to a leaf: one for the class, sixteen for the tenant, and
/// sixteen for the entity.
pub(crate) const DEPTH: usize = 33;
const CHILDREN: u8 = 16;
const DOMAIN: &[u8] = b"medulla key";

/// The path to a leaf. Each step is between 0 and 15.
pub(crate) type TreePath = [u8; DEPTH];

/// A seed with its path.
pub(crate) type TreeNode = (Vec<u8>, Secret);

/// The remaining nodes of a tree: seeds by path, none of which is an ancestor of another.
#[derive(Clone, Default)]
pub(crate) struct KeyTree {
    nodes: BTreeMap<Vec<u8>, Secret>,
}

fn child(seed: &Secret, step: u8) -> Secret {
    let mut hasher = Sha256::new();
    hasher.update(DOMAIN);
    hasher.update(seed.expose());
    hasher.update([step]);
    let mut digest: [u8; 32] = hasher.finalize().into();
    let child = Secret::new(digest);
    digest.zeroize();
    child
}

impl KeyTree {
    /// Creates a complete tree from its root seed.
    pub(crate) fn from_root_seed(seed: Secret) -> Self {
        Self { nodes: BTreeMap::from([(Vec::new(), seed)]) }
    }

    pub(crate) fn from_nodes(nodes: Vec<TreeNode>) -> Self {
        Self { nodes: nodes.into_iter().collect() }
    }

    pub(crate) fn nodes(&self) -> Vec<TreeNode> {
        self.nodes.iter().map(|(place, seed)| (place.clone(), seed.clone())).collect()
    }

    /// Returns the stored ancestor of a path. Stored nodes are never nested, so it is the last node
    /// that does not sort after the path.
    fn stored_ancestor(&self, path: &TreePath) -> Option<(&Vec<u8>, &Secret)> {
        let upto = (Bound::Unbounded, Bound::Included(&path[..]));
        self.nodes.range::<[u8], _>(upto).next_back().filter(|(place, _)| path.starts_with(place))
    }

    /// Derives the key of a path, or returns `None` if it was destroyed. `last` must only be used
    /// with this tree.
    pub(crate) fn leaf(&self, path: &TreePath, last: &mut TreeDescent) -> Option<Secret> {
        if !last.go_back_to(path) {
            let (place, seed) = self.stored_ancestor(path)?;
            *last = TreeDescent { path: *path, top: place.len(), seeds: vec![seed.clone()] };
        }
        last.path = *path;
        for step in &path[last.top + last.seeds.len() - 1..] {
            let next = child(last.seeds.last()?, *step);
            last.seeds.push(next);
        }
        last.seeds.last().cloned()
    }

    /// Returns whether the key of a path still exists.
    pub(crate) fn has(&self, path: &TreePath) -> bool {
        self.stored_ancestor(path).is_some()
    }

    /// Destroys the key of a path without affecting any other.
    pub(crate) fn destroy(&mut self, path: &TreePath) {
        let Some((place, seed)) = self.stored_ancestor(path) else { return };
        let (place, mut seed) = (place.clone(), seed.clone());
        self.nodes.remove(&place);
        for depth in place.len()..DEPTH {
            for step in (0..CHILDREN).filter(|step| *step != path[depth]) {
                let mut sibling = path[..depth].to_vec();
                sibling.push(step);
                self.nodes.insert(sibling, child(&seed, step));
            }
            seed = child(&seed, path[depth]);
        }
    }
}

/// The cached seeds along the path to the last derived leaf. The next leaf often shares most of
/// that path.
#[derive(Clone)]
pub(crate) struct TreeDescent {
    path: TreePath,
    top: usize,
    seeds: Vec<Secret>,
}

impl Default for TreeDescent {
    fn default() -> Self {
        Self { path: [0; DEPTH], top: 0, seeds: Vec::new() }
    }
}

impl TreeDescent {
    /// Drops the seeds that are not on `path`. Returns `false` if none can be reused.
    fn go_back_to(&mut self, path: &TreePath) -> bool {
        let shared = self.path.iter().zip(path).take_while(|(one, other)| one == other).count();
        if self.seeds.is_empty() || shared < self.top {
            return false;
        }
        self.seeds.truncate(shared - self.top + 1);
        true
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn path(steps: u64) -> TreePath {
        // Paths share many steps, so that destroyed leaves have neighbours.
        std::array::from_fn(|depth| u8::try_from((steps >> (depth % 16)) & 1).unwrap_or(0))
    }

    fn key(tree: &KeyTree, path: &TreePath) -> Option<Secret> {
        tree.leaf(path, &mut TreeDescent::default())
    }

    proptest! {
        /// KEY-1: a destroyed key is gone, and all others are unchanged.
        #[test]
        fn one_key_is_destroyed_and_no_other(
            destroyed in proptest::collection::vec(any::<u16>(), 1..12),
            others in proptest::collection::vec(any::<u16>(), 1..40),
        ) {
            let whole = KeyTree::from_root_seed(Secret::new([7; 32]));
            let mut tree = whole.clone();
            destroyed.iter().for_each(|steps| tree.destroy(&path((*steps).into())));
            let tree = KeyTree::from_nodes(tree.nodes());
            let mut last = TreeDescent::default();
            for steps in destroyed.iter().chain(&others) {
                let place = path((*steps).into());
                let is_gone = destroyed.iter().any(|gone| path((*gone).into()) == place);
                let before = key(&whole, &place);
                prop_assert!(before.is_some());
                let now = if is_gone { None } else { before };
                prop_assert_eq!(tree.has(&place), !is_gone);
                prop_assert_eq!(tree.leaf(&place, &mut last), now.clone());
                prop_assert_eq!(key(&tree, &place), now);
            }
        }
    }

    #[test]
    fn neighbours_have_different_keys() {
        let tree = KeyTree::from_root_seed(Secret::new([7; 32]));
        let (mut one, mut other) = ([0; DEPTH], [0; DEPTH]);
        other[DEPTH - 1] = 1;
        assert_ne!(key(&tree, &one), key(&tree, &other));
        one[0] = 1;
        assert_ne!(key(&tree, &one), key(&tree, &[0; DEPTH]));
    }
}
