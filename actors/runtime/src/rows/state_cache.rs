//! A cache of entity states for readers, which avoids replaying the journal on repeated reads. Each
//! read compares the cached state's last journal row with the store, so a reader never misses a
//! durable event and never sees an erased record (KEY-1).

use std::any::Any;
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use actors_core::Entity;
use actors_store::{RangeQuery, Snapshot, keys};
use schema_types::ids::EntityId;

use crate::error::SubmitError;
use crate::limits::{
    CACHED_STATE_OVERHEAD_BYTES, STATE_CACHE_BYTES_MAX, STATE_CACHE_IDLE_MS_MAX,
    STATE_CACHE_PARTITIONS,
};
use crate::rows::entity_ref;
use crate::rows::load::{self, JournalEnd, Loaded};
use crate::rows::merge::MergeSearch;

/// A cached state and the end of the journal from which it was built.
#[derive(Clone)]
struct CachedState {
    /// `Arc<Loaded<S>>` of the entity's kind.
    loaded: Arc<dyn Any + Send + Sync>,
    end: JournalEnd,
    /// The size charged against the cache's capacity.
    bytes: usize,
}

type States = BTreeMap<EntityId, CachedState>;

/// A cache partition with two generations: states used since the last rotation, and states used
/// only before it. When the partition is full, the older generation is dropped.
#[derive(Default)]
struct Part {
    young: States,
    old: States,
    young_bytes: usize,
}

impl Part {
    fn get(&mut self, entity: &EntityId) -> Option<CachedState> {
        if let Some(known) = self.young.get(entity) {
            return Some(known.clone());
        }
        let known = self.old.remove(entity)?;
        // If this overfills the partition, the next insertion evicts the excess.
        self.young_bytes += known.bytes;
        self.young.insert(entity.clone(), known.clone());
        Some(known)
    }

    /// Inserts a state and returns the evicted states, so that the caller can drop them after
    /// releasing the lock.
    fn keep(&mut self, entity: EntityId, known: CachedState) -> States {
        self.old.remove(&entity);
        self.young_bytes += known.bytes;
        if let Some(earlier) = self.young.insert(entity, known) {
            self.young_bytes = self.young_bytes.saturating_sub(earlier.bytes);
        }
        match self.young_bytes <= STATE_CACHE_BYTES_MAX / STATE_CACHE_PARTITIONS / 2 {
            true => States::new(),
            false => self.age(),
        }
    }

    /// Rotates the generations and returns the states not used since the previous rotation.
    fn age(&mut self) -> States {
        self.young_bytes = 0;
        std::mem::replace(&mut self.old, std::mem::take(&mut self.young))
    }
}

/// Periodically evicts unused states until the cache is dropped. This also removes erased records
/// from memory.
pub(crate) async fn evict_unused_states(known: Weak<StateCache>) {
    loop {
        tokio::time::sleep(Duration::from_millis(STATE_CACHE_IDLE_MS_MAX / 2)).await;
        let Some(known) = known.upgrade() else { return };
        for part in &known.0 {
            drop(part.lock().unwrap_or_else(PoisonError::into_inner).age());
        }
    }
}

/// A node's cache of entity states.
pub(crate) struct StateCache(Vec<Mutex<Part>>);

impl Default for StateCache {
    fn default() -> Self {
        Self((0..STATE_CACHE_PARTITIONS).map(|_| Mutex::default()).collect())
    }
}

impl StateCache {
    fn with<T>(&self, entity: &EntityId, work: impl FnOnce(&mut Part) -> T) -> Option<T> {
        let mut hasher = DefaultHasher::new();
        entity.key().hash(&mut hasher);
        let parts = u64::try_from(self.0.len()).unwrap_or(1);
        let place = usize::try_from(hasher.finish() % parts.max(1)).unwrap_or(0);
        let part = self.0.get(place)?;
        // Poisoning can be ignored, because a partition is consistent between operations.
        Some(work(&mut part.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Loads the state as of the snapshot, or a newer durable state, together with the access
    /// restrictions of any merged records.
    pub(crate) async fn load<E: Entity>(
        &self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
    ) -> Result<Arc<Loaded<E::State>>, SubmitError> {
        let mut loaded = self.load_alone::<E>(snapshot, entity).await?;
        if let Some(search) = MergeSearch::<E>::begin(entity, &loaded.state) {
            let search = Box::pin(self.complete(snapshot, search)).await?;
            search.attach(&mut Arc::make_mut(&mut loaded).state);
        }
        Ok(loaded)
    }

    /// Loads the merged records that `MergeSearch` has not visited yet.
    pub(crate) async fn complete<E: Entity>(
        &self,
        snapshot: &dyn Snapshot,
        mut search: MergeSearch<E>,
    ) -> Result<MergeSearch<E>, SubmitError> {
        while let Some(other) = search.next_to_load() {
            let loaded = self.load_alone::<E>(snapshot, &other).await?;
            search.add(other, loaded);
        }
        Ok(search)
    }

    async fn load_alone<E: Entity>(
        &self,
        snapshot: &dyn Snapshot,
        entity: &EntityId,
    ) -> Result<Arc<Loaded<E::State>>, SubmitError> {
        let known = self.with(entity, |part| part.get(entity)).flatten();
        if let Some(CachedState { loaded, end, .. }) = known
            && let Ok(loaded) = loaded.downcast::<Loaded<E::State>>()
        {
            let from = keys::journal_from(entity_ref(entity), end.sequence);
            let rows = snapshot.range(RangeQuery::forward(from, 2)).await?.items;
            let is_same = rows.first().is_some_and(|(_, row)| *row == end.row);
            if is_same && rows.len() == 1 {
                return Ok(loaded);
            }
            if is_same {
                let mut newer = Loaded::clone(&loaded);
                let behind = load::fold::<E>(snapshot, entity, &mut newer).await?;
                return Ok(self.keep::<E>(entity, newer, behind.unwrap_or(end)));
            }
        }
        Ok(match load::load_to_end::<E>(snapshot, entity).await? {
            (loaded, Some(end)) => self.keep::<E>(entity, loaded, end),
            (loaded, None) => Arc::new(loaded),
        })
    }

    fn keep<E: Entity>(
        &self,
        entity: &EntityId,
        loaded: Loaded<E::State>,
        end: JournalEnd,
    ) -> Arc<Loaded<E::State>> {
        let (bytes, loaded) = (loaded.bytes + CACHED_STATE_OVERHEAD_BYTES, Arc::new(loaded));
        let known = CachedState { loaded: Arc::clone(&loaded) as _, end, bytes };
        drop(self.with(entity, |part| part.keep(entity.clone(), known)));
        loaded
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use schema_types::ids::{EntityKind, TenantId};

    use super::*;

    fn known(number: u64, bytes: usize) -> CachedState {
        let end = JournalEnd { sequence: number, row: Bytes::new() };
        CachedState { loaded: Arc::new(number), end, bytes }
    }

    fn patient(number: u64) -> EntityId {
        EntityId::new(TenantId::new("t"), EntityKind::Patient, &format!("p{number}"))
    }

    #[test]
    fn used_states_stay_cached_and_others_are_evicted() {
        let (mut part, each) =
            (Part::default(), STATE_CACHE_BYTES_MAX / STATE_CACHE_PARTITIONS / 20);
        for number in 0..200 {
            drop(part.keep(patient(number), known(number, each)));
            let favourite = part.get(&patient(0)).expect("a frequently read entry stays cached");
            assert_eq!(favourite.end.sequence, 0);
        }
        assert!(part.get(&patient(1)).is_none());
        assert!(part.get(&patient(199)).is_some());
        let held = part.young.len() + part.old.len();
        assert!((5..=21).contains(&held), "{held}");
    }
}
