//! What is stored of entities and of the shards that they are in: how each row is written and read,
//! from a snapshot of the store alone. Who writes it, and when, is decided in the rooms above.

pub mod alike;
pub(crate) mod audit_heads;
pub mod blob;
pub mod calls;
pub(crate) mod disclosed;
pub mod found;
pub mod found_people;
pub(crate) mod index;
pub(crate) mod known_states;
pub mod live;
pub mod load;
pub(crate) mod merge;
pub mod moments;
pub(crate) mod owners;
pub(crate) mod pages;
pub mod stays;
pub(crate) mod timers;
pub mod ward_load;

use std::sync::Arc;

use actors_store::{Store, keys};
use schema_types::ids::EntityId;

/// A running node, as far as those need it who make rows that older data lack.
pub trait Host: Send + Sync {
    /// The store.
    fn store(&self) -> &Arc<dyn Store>;
    /// Whether the node ends: what is begun is left then.
    fn is_ending(&self) -> bool;
    /// Whether the shard of an entity is here.
    fn has_shard_of(&self, entity: &EntityId) -> bool;
    /// Takes note of a newer generation of rows by time.
    fn note_generation(&self, number: u64);
}

/// The key form of an entity.
#[must_use]
pub fn entity_ref(entity: &EntityId) -> keys::EntityRef<'_> {
    keys::EntityRef {
        hash: entity.hash(),
        tenant: entity.tenant().as_str(),
        kind: entity.kind().number(),
        key: entity.key(),
    }
}
