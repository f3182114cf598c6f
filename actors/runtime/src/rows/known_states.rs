//! States as readers found them last: a record that is looked at again is not folded anew. Each
//! look compares the newest journal row that a state has with what is stored, so nobody sees less
//! than is durable, and of an erased record nothing is seen (KEY-1).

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
    KNOWN_STATE_BYTES, KNOWN_STATE_MS_MAX, KNOWN_STATES_BYTES_MAX, KNOWN_STATES_PARTS,
};
use crate::rows::entity_ref;
use crate::rows::load::{self, JournalEnd, Loaded};
use crate::rows::merge::MergeSearch;

/// A state with the journal that it was made of.
#[derive(Clone)]
struct KnownState {
    /// `Arc<Loaded<S>>` of the entity's kind.
    loaded: Arc<dyn Any + Send + Sync>,
    end: JournalEnd,
    /// What it counts for.
    bytes: usize,
}

type States = BTreeMap<EntityId, KnownState>;

/// What was used since the last change of guard, and what was used only before. When there is too
/// much, the latter goes.
#[derive(Default)]
struct Part {
    young: States,
    old: States,
    young_bytes: usize,
}

impl Part {
    fn get(&mut self, entity: &EntityId) -> Option<KnownState> {
        if let Some(known) = self.young.get(entity) {
            return Some(known.clone());
        }
        let known = self.old.remove(entity)?;
        // What this pushes out is dropped by whoever keeps the next state.
        self.young_bytes += known.bytes;
        self.young.insert(entity.clone(), known.clone());
        Some(known)
    }

    /// Gives what goes for it, to be dropped when nobody waits for the lock.
    fn keep(&mut self, entity: EntityId, known: KnownState) -> States {
        self.old.remove(&entity);
        self.young_bytes += known.bytes;
        if let Some(earlier) = self.young.insert(entity, known) {
            self.young_bytes = self.young_bytes.saturating_sub(earlier.bytes);
        }
        match self.young_bytes <= KNOWN_STATES_BYTES_MAX / KNOWN_STATES_PARTS / 2 {
            true => States::new(),
            false => self.age(),
        }
    }

    /// Takes out what was not used since the last change of guard.
    fn age(&mut self) -> States {
        self.young_bytes = 0;
        std::mem::replace(&mut self.old, std::mem::take(&mut self.young))
    }
}

/// Lets go of states at which nobody looked for a while, until the node is gone: of an erased
/// record nothing stays in memory either.
pub(crate) async fn forget(known: Weak<KnownStates>) {
    loop {
        tokio::time::sleep(Duration::from_millis(KNOWN_STATE_MS_MAX / 2)).await;
        let Some(known) = known.upgrade() else { return };
        for part in &known.0 {
            drop(part.lock().unwrap_or_else(PoisonError::into_inner).age());
        }
    }
}

/// What readers of a node know.
pub(crate) struct KnownStates(Vec<Mutex<Part>>);

impl Default for KnownStates {
    fn default() -> Self {
        Self((0..KNOWN_STATES_PARTS).map(|_| Mutex::default()).collect())
    }
}

impl KnownStates {
    fn with<T>(&self, entity: &EntityId, work: impl FnOnce(&mut Part) -> T) -> Option<T> {
        let mut hasher = DefaultHasher::new();
        entity.key().hash(&mut hasher);
        let parts = u64::try_from(self.0.len()).unwrap_or(1);
        let place = usize::try_from(hasher.finish() % parts.max(1)).unwrap_or(0);
        let part = self.0.get(place)?;
        // A part is whole between any two steps.
        Some(work(&mut part.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// The state as a snapshot of the store has it, or a newer one that is durable as well, with
    /// what the other records of its merge say about access.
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

    /// Reads the records that a search still wants.
    pub(crate) async fn complete<E: Entity>(
        &self,
        snapshot: &dyn Snapshot,
        mut search: MergeSearch<E>,
    ) -> Result<MergeSearch<E>, SubmitError> {
        while let Some(other) = search.wanted() {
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
        if let Some(KnownState { loaded, end, .. }) = known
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
        let (bytes, loaded) = (loaded.bytes + KNOWN_STATE_BYTES, Arc::new(loaded));
        let known = KnownState { loaded: Arc::clone(&loaded) as _, end, bytes };
        drop(self.with(entity, |part| part.keep(entity.clone(), known)));
        loaded
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use schema_types::ids::{EntityKind, TenantId};

    use super::*;

    fn known(number: u64, bytes: usize) -> KnownState {
        let end = JournalEnd { sequence: number, row: Bytes::new() };
        KnownState { loaded: Arc::new(number), end, bytes }
    }

    fn patient(number: u64) -> EntityId {
        EntityId::new(TenantId::new("t"), EntityKind::Patient, &format!("p{number}"))
    }

    #[test]
    fn what_is_looked_at_stays_and_the_rest_goes() {
        let (mut part, each) = (Part::default(), KNOWN_STATES_BYTES_MAX / KNOWN_STATES_PARTS / 20);
        for number in 0..200 {
            drop(part.keep(patient(number), known(number, each)));
            let favourite = part.get(&patient(0)).expect("looked at all the time");
            assert_eq!(favourite.end.sequence, 0);
        }
        assert!(part.get(&patient(1)).is_none());
        assert!(part.get(&patient(199)).is_some());
        let held = part.young.len() + part.old.len();
        assert!((5..=21).contains(&held), "{held}");
    }
}
