//! The live encryption keys and those scheduled for destruction. Each key rotation starts a new
//! generation of keys. A subject is the owner of a key: an entity, a tenant or the store. Wrapping
//! and storage are handled in `keyring` and `keyring_storage`.

use actors_store::{Version, Versionstamp};
use serde::{Deserialize, Serialize};

use crate::error::SealError;
use crate::limits::{GENERATIONS_MAX, INCARNATIONS_MAX};
use crate::secret::Secret;
use crate::subject::Subject;
use crate::tree::{KeyTree, TreeNode};

/// The number of a key generation. All rows are written with the latest generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub(crate) struct GenerationNumber(pub(crate) u8);

/// A generation in its stored form.
pub(crate) type Generation = (GenerationNumber, Vec<TreeNode>);

/// A store version, and the versionstamp of the last key rotation or destruction as of that
/// version. Use only the version to decide which value is newer: a restored store may contain
/// versionstamps from another cluster.
pub(crate) type LastKeyChange = (Version, Versionstamp);

/// All keys that were not destroyed.
#[derive(Clone)]
pub(crate) struct Keys {
    /// A number that `Sealer` changes after every key rotation or destruction, to invalidate its
    /// cache of derived keys.
    pub(crate) edition: u64,
    /// The last key change that these keys include, if nodes share the store.
    pub(crate) key_change: Option<LastKeyChange>,
    /// Ordered from oldest to newest; never empty.
    generations: Vec<(GenerationNumber, KeyTree)>,
}

impl Keys {
    /// Creates the initial keys of a store.
    pub(crate) fn first(seed: Secret) -> Self {
        let generations = vec![(GenerationNumber(1), KeyTree::from_root_seed(seed))];
        Self { edition: 0, key_change: None, generations }
    }

    /// Restores keys from their stored form. Returns `None` if there are none.
    pub(crate) fn from_stored(kept: Vec<Generation>) -> Option<Self> {
        let trees = kept.into_iter().map(|(number, nodes)| (number, KeyTree::from_nodes(nodes)));
        let generations: Vec<_> = trees.collect();
        (!generations.is_empty()).then_some(Self { edition: 0, key_change: None, generations })
    }

    /// Returns the same keys with another edition.
    pub(crate) fn with_edition(self, edition: u64) -> Self {
        Self { edition, ..self }
    }

    /// Returns the same keys, marked as current as of a key change.
    pub(crate) fn with_last_change(self, key_change: Option<LastKeyChange>) -> Self {
        Self { key_change, ..self }
    }

    /// Returns whether these keys are current if `last` is the latest key change.
    pub(crate) fn are_as_of(&self, last: Versionstamp) -> bool {
        self.key_change.is_some_and(|(_, stamp)| stamp == last)
    }

    pub(crate) fn to_stored(&self) -> Vec<Generation> {
        self.generations.iter().map(|(number, tree)| (*number, tree.nodes())).collect()
    }

    pub(crate) fn newest(&self) -> GenerationNumber {
        self.generations.last().map_or_else(GenerationNumber::default, |(number, _)| *number)
    }

    /// Returns whether older key generations are still in use.
    pub(crate) fn is_renewing(&self) -> bool {
        self.generations.len() > 1
    }

    pub(crate) fn tree(&self, wanted: GenerationNumber) -> Option<&KeyTree> {
        self.generations.iter().find(|(number, _)| *number == wanted).map(|(_, tree)| tree)
    }

    /// Returns the incarnation of a subject's current key, which starts at 0 and increases with
    /// each destruction. Returns `None` if all its keys have been destroyed.
    pub(crate) fn incarnation(&self, of: GenerationNumber, subject: Subject) -> Option<u8> {
        let tree = self.tree(of)?;
        (0..=INCARNATIONS_MAX).find(|incarnation| tree.has(&subject.path(*incarnation)))
    }

    /// Returns a subject's current and former keys, for destruction. The row that records this
    /// destruction replaces the subject's earlier destruction row, which some nodes may not have
    /// applied yet, so the former keys are listed again.
    pub(crate) fn keys_to_destroy(&self, subject: Subject) -> KeysToDestroy {
        let generations = self.generations.iter().map(|(number, _)| *number);
        let keys = generations
            .filter_map(|number| Some((number, self.incarnation(number, subject)?)))
            .flat_map(|(number, last)| (0..=last).map(move |incarnation| (number, incarnation)))
            .collect();
        KeysToDestroy { subject, keys }
    }

    /// Returns these keys without the given ones (KEY-1). Idempotent.
    pub(crate) fn without(&self, to_destroy: &[KeysToDestroy]) -> Self {
        let mut keys = self.clone();
        for KeysToDestroy { subject, keys: named } in to_destroy {
            for (number, incarnation) in named {
                let tree = keys.generations.iter_mut().find(|(known, _)| known == number);
                if let Some((_, tree)) = tree {
                    tree.destroy(&subject.path(*incarnation));
                }
            }
        }
        keys
    }

    /// Returns these keys with a new generation, which is used for all later writes.
    pub(crate) fn with_new_generation(&self, seed: Secret) -> Result<Self, SealError> {
        if self.generations.len() >= GENERATIONS_MAX {
            return Err(SealError::GenerationsFull);
        }
        let mut keys = self.clone();
        let number = GenerationNumber(self.newest().0.wrapping_add(1));
        keys.generations.push((number, KeyTree::from_root_seed(seed)));
        Ok(keys)
    }

    /// Returns these keys without the generations before `first`, or unchanged if `first` is not
    /// present.
    pub(crate) fn since(&self, first: GenerationNumber) -> Self {
        let mut keys = self.clone();
        let known = keys.generations.iter().position(|(number, _)| *number == first);
        keys.generations.drain(..known.unwrap_or(0));
        keys
    }
}

/// Keys scheduled for destruction. They are listed individually because a recreated record gets a
/// new key, which a delayed destruction must not affect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeysToDestroy {
    subject: Subject,
    keys: Vec<(GenerationNumber, u8)>,
}
