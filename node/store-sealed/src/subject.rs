//! The owner of an encryption key: an entity, a tenant or the entire store.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::tree::TreePath;

/// The owner of a key, as identified in the key tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Subject {
    pub(crate) class: u8,
    pub(crate) tenant: u64,
    pub(crate) entity: u64,
}

impl Subject {
    /// Returns the key's path in the tree. A record recreated after its key was destroyed has a new
    /// incarnation, and therefore a new path.
    pub(crate) fn path(self, incarnation: u8) -> TreePath {
        let entity = match incarnation {
            0 => self.entity,
            _ => {
                let again = Sha256::new().chain_update(self.entity.to_be_bytes());
                first_eight(&again.chain_update([incarnation]).finalize())
            }
        };
        let steps = (u128::from(self.tenant) << 64) | u128::from(entity);
        std::array::from_fn(|depth| match depth {
            0 => self.class,
            _ => u8::try_from((steps >> (128 - 4 * depth)) & 0xF).unwrap_or(0),
        })
    }
}

pub(crate) fn first_eight(digest: &[u8]) -> u64 {
    digest.iter().take(8).fold(0, |hash, byte| (hash << 8) | u64::from(*byte))
}
