//! The keys with which nodes sign audit tree heads (AUD-2), and heads for external anchoring.
//!
//! Public keys are registered in the shared store, so that the process that serves the store, which
//! has no signing key of its own, can verify the logs. Nodes do not trust these rows. A node trusts
//! only keys from its own disk, its configuration and its cluster.

use std::sync::Arc;

use actors_audit::SignedTreeHead;
use actors_store::{CommitRequest, KeyRange, Mutation, RangeQuery, Snapshot, Store, keys};
use schema_types::ids::ShardId;

use super::Runtime;
use crate::error::SubmitError;
use crate::limits::PAGE_ITEMS_MAX;
use crate::rows::audit_heads::newest_head;

/// The name of the key index. In an encrypted store its rows are encrypted, so a key cannot be
/// added without the root key.
const INDEX: &str = "audit-key";

/// Returns the public keys registered in a store.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn registered_audit_keys(snapshot: &dyn Snapshot) -> Result<Vec<[u8; 32]>, SubmitError> {
    let range = KeyRange::prefix(&keys::index(INDEX, "").finish());
    let page = snapshot.range(RangeQuery::forward(range, PAGE_ITEMS_MAX)).await?;
    let damaged = |_| SubmitError::Damaged { place: "registered audit key".to_owned() };
    page.items.iter().map(|(_, key)| (&key[..]).try_into().map_err(damaged)).collect()
}

/// Registers the keys that are not registered yet.
pub(super) async fn register_missing_keys(
    store: &Arc<dyn Store>,
    wanted: &[[u8; 32]],
) -> Result<(), SubmitError> {
    let noted = registered_audit_keys(&*store.begin().await?).await?;
    let missing = wanted.iter().filter(|key| !noted.contains(key));
    let row =
        |key: &[u8; 32]| Mutation::set(keys::index(INDEX, "").bytes(key).finish(), key.to_vec());
    let mutations: Vec<Mutation> = missing.map(row).collect();
    if !mutations.is_empty() {
        store.commit(CommitRequest { mutations, ..CommitRequest::default() }).await?;
    }
    Ok(())
}

impl Runtime {
    /// Registers the public keys with which the nodes of this cluster sign audit tree heads.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store is unavailable.
    pub async fn register_audit_keys(&self) -> Result<(), SubmitError> {
        register_missing_keys(&self.node.core.store, &self.audit_public_keys()).await
    }

    /// Returns the latest tree head of every open local shard, each with its own signature (AUD-2).
    ///
    /// # Errors
    /// Returns [`SubmitError::Damaged`] if a stored head is not signed by a trusted key.
    pub async fn anchor_heads(&self) -> Result<Vec<SignedTreeHead>, SubmitError> {
        let head_keys = &self.node.head_keys;
        let snapshot = self.snapshot().await?;
        let mut heads = Vec::new();
        for ShardId(shard) in self.open_shards() {
            let Some(stored) = newest_head(&*snapshot, shard).await? else { continue };
            if !head_keys.accepts(&stored) {
                let place = format!("audit head signature of shard {shard}");
                return Err(SubmitError::Damaged { place });
            }
            heads.push(head_keys.signer.sign(stored.head));
        }
        Ok(heads)
    }

    /// Returns this node's public key for verifying audit tree heads (AUD-2).
    #[must_use]
    pub fn audit_public_key(&self) -> [u8; 32] {
        self.node.head_keys.signer.public()
    }

    /// Returns all public keys trusted to sign this store's audit tree heads, starting with this
    /// node's.
    #[must_use]
    pub fn audit_public_keys(&self) -> Vec<[u8; 32]> {
        self.node.head_keys.all()
    }

    /// Accepts heads signed by another node, whose shards this node may take over.
    pub fn trust_audit_key(&self, key: [u8; 32]) {
        self.node.head_keys.trust(key);
    }
}
