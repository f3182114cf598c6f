//! The keys trusted to sign audit tree heads (AUD-2): this node's key, and the keys of nodes that
//! may have owned its shards before.

use std::sync::Arc;

use actors_audit::{HeadSigner, SignedTreeHead};
use arc_swap::ArcSwap;

/// This node's signer and the public keys of the other nodes.
pub(crate) struct HeadKeys {
    pub(crate) signer: Arc<HeadSigner>,
    others: ArcSwap<Vec<[u8; 32]>>,
}

impl HeadKeys {
    pub(crate) fn new(signer: Arc<HeadSigner>, others: Vec<[u8; 32]>) -> Self {
        Self { signer, others: ArcSwap::from_pointee(others) }
    }

    pub(crate) fn trust(&self, key: [u8; 32]) {
        if self.others.load().contains(&key) {
            return;
        }
        self.others.rcu(|others| {
            let mut others = Vec::clone(others);
            if !others.contains(&key) {
                others.push(key);
            }
            others
        });
    }

    /// Returns all trusted keys, starting with this node's.
    pub(crate) fn all(&self) -> Vec<[u8; 32]> {
        let mut keys = vec![self.signer.public()];
        keys.extend(self.others.load().iter());
        keys
    }

    pub(crate) fn accepts(&self, head: &SignedTreeHead) -> bool {
        self.all().iter().any(|key| head.verify(key).is_ok())
    }
}
