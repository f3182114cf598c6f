//! Collects the other records of a merge, whose consents and labels apply to every access decision.
//! They are read rather than copied between records, so a change takes effect as soon as it is
//! committed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors_core::Entity;
use schema_types::ids::EntityId;

use crate::limits::MERGED_RECORDS_MAX;
use crate::rows::load::Loaded;

/// A search for the records that an entity is merged with, directly or through others.
pub(crate) struct MergeSearch<E: Entity> {
    entity: EntityId,
    waiting: BTreeSet<EntityId>,
    found: BTreeMap<EntityId, Arc<Loaded<E::State>>>,
}

impl<E: Entity> MergeSearch<E> {
    /// Returns `None` if the entity is not merged.
    pub(crate) fn begin(entity: &EntityId, state: &E::State) -> Option<Self> {
        let waiting: BTreeSet<EntityId> = E::merged_with(state).into_iter().collect();
        (!waiting.is_empty()).then(|| Self {
            entity: entity.clone(),
            waiting,
            found: BTreeMap::new(),
        })
    }

    /// Returns the next record to load and [`add`](Self::add).
    pub(crate) fn next_to_load(&mut self) -> Option<EntityId> {
        if self.found.len() < MERGED_RECORDS_MAX { self.waiting.pop_first() } else { None }
    }

    pub(crate) fn add(&mut self, record: EntityId, loaded: Arc<Loaded<E::State>>) {
        let others = E::merged_with(&loaded.state).into_iter();
        self.found.insert(record, loaded);
        let new = others.filter(|other| *other != self.entity && !self.found.contains_key(other));
        self.waiting.extend(new);
    }

    /// Attaches the collected records to the entity's state.
    pub(crate) fn attach(&self, state: &mut E::State) {
        let others = self.found.iter().map(|(id, loaded)| (id, &loaded.state)).collect();
        E::attach_merged(&self.entity, state, self.waiting.is_empty().then_some(&others));
    }
}
