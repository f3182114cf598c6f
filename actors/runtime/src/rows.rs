//! The stored rows of entities and shards, and how to write them and read them from a store
//! snapshot. Higher layers decide who writes them and when.

pub(crate) mod audit_heads;
pub mod blob;
pub mod calls;
pub mod demographics_index;
pub(crate) mod disclosures;
pub mod encounter_backfill;
pub(crate) mod index;
pub mod live;
pub mod load;
pub mod match_index;
pub(crate) mod merge;
pub(crate) mod owners;
pub(crate) mod pages;
pub mod resource_index;
pub(crate) mod state_cache;
pub mod time_index;
pub(crate) mod timers;
pub mod ward_load;

use std::sync::Arc;

use actors_store::{Store, keys};
use schema_types::ids::EntityId;

/// The view of a running node that backfill tasks need.
pub trait Host: Send + Sync {
    /// Returns the store.
    fn store(&self) -> &Arc<dyn Store>;
    /// Returns whether the node is shutting down, in which case work in progress is abandoned.
    fn is_ending(&self) -> bool;
    /// Returns whether this node serves the entity's shard.
    fn has_shard_of(&self, entity: &EntityId) -> bool;
    /// Records a newer generation of the time index.
    fn record_generation(&self, number: u64);
}

/// Returns the representation of an entity used in keys.
#[must_use]
pub fn entity_ref(entity: &EntityId) -> keys::EntityRef<'_> {
    keys::EntityRef {
        hash: entity.hash(),
        tenant: entity.tenant().as_str(),
        kind: entity.kind().number(),
        key: entity.key(),
    }
}
