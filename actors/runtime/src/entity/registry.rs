//! The actor registry, which tracks the resident entities of one kind. `activation` starts their
//! actors, and `passivation` decides which to unload.
//!
//! The map is authoritative for residency, so an entity never has two actors. moka only provides
//! the eviction policy.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors_core::Entity;
use moka::notification::RemovalCause;
use moka::sync::Cache;
use ractor::ActorRef;
use schema_types::cluster::HashRange;
use schema_types::ids::EntityId;
use tokio::sync::{Notify, OnceCell, mpsc};

use crate::commit::core::Core;
use crate::commit::residency::{EntityPermit, Residency};
use crate::commit::shards::ServedShards;
use crate::config::RuntimeConfig;
use crate::entity::actor::EntityMessage;
use crate::error::SubmitError;
use crate::limits::{
    CANDIDATE_SHARE_DIVISOR, PASSIVATION_QUEUE_MAX, RESIDENT_MARGIN_DIVISOR, RETRY_AFTER_MS,
};
use crate::metrics::Metrics;

/// The number of map partitions, each with its own lock.
pub(crate) const PARTS: usize = 64;
/// The value of `used_in_turn` for an entity that has not been used since it became a passivation
/// candidate.
const UNUSED: u32 = 0;
/// The limit name reported when an entity cannot be activated for lack of capacity.
pub(crate) const RESIDENT_ENTITIES: &str = "resident entities";

/// A resident entity: its shared counters and, once started, its actor.
pub(crate) struct Slot<E: Entity> {
    pub(crate) residency: Arc<Residency>,
    pub(crate) actor: OnceCell<ActorRef<EntityMessage<E>>>,
    /// The passivator sweep during which a use was last reported to moka.
    used_in_turn: AtomicU32,
}

/// A partition of the map. Keys start with the hash, so that lookups mostly compare integers.
type Part<E> = BTreeMap<(u64, EntityId), Arc<Slot<E>>>;

/// The resident entities of one kind. Public only as a type in `HostedEntity`.
#[doc(hidden)]
pub struct ActorRegistry<E: Entity> {
    parts: Vec<Mutex<Part<E>>>,
    /// The total number of entities in all partitions.
    resident: AtomicUsize,
    capacity: ResidencyLimits,
    /// Notified when the number of resident entities exceeds the target.
    pressed: Notify,
    /// The entities that moka has evicted, which are candidates for passivation.
    evicted: Mutex<Option<mpsc::Receiver<EntityId>>>,
    pub(crate) policy: Cache<EntityId, ()>,
    /// The number of passivator sweeps so far. An entity's use is reported to moka once per sweep,
    /// not once per message.
    turn: AtomicU32,
    served: Arc<ServedShards>,
    metrics: Arc<Metrics>,
}

/// The limits on resident entities (LIM-1).
#[derive(Debug, Clone, Copy)]
struct ResidencyLimits {
    /// The target. Above it, idle entities are passivated.
    wanted: usize,
    /// The hard limit. Once it is reached, no more entities are activated.
    most: usize,
    /// The capacity of moka's cache, which is below the target. Resident entities that are not in
    /// the cache are passivation candidates. The margin lets a newly activated entity finish its
    /// work before it is passivated, even if moka does not admit it to the cache.
    kept: u64,
}

impl ResidencyLimits {
    fn new(config: &RuntimeConfig) -> Self {
        let wanted = config.resident_entities_max;
        let in_flight = u64::try_from(config.in_flight_max).unwrap_or(u64::MAX);
        let most = wanted.saturating_add(in_flight.max(wanted / RESIDENT_MARGIN_DIVISOR));
        let queue = u64::try_from(PASSIVATION_QUEUE_MAX).unwrap_or(u64::MAX);
        let drowsy = (wanted / CANDIDATE_SHARE_DIVISOR).min(queue / 2);
        let count = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
        Self { wanted: count(wanted), most: count(most), kept: wanted - drowsy }
    }
}

/// The result of an attempt to remove a slot from the map.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Removal {
    /// The slot was removed.
    Done,
    /// The slot is in use.
    Needed,
    /// The slot had already been removed.
    Gone,
}

/// The position of a scan over all resident entities.
#[derive(Debug, Default)]
pub(crate) struct Cursor {
    part: usize,
    last: Option<(u64, EntityId)>,
}

impl<E: Entity> ActorRegistry<E> {
    pub(crate) fn new(core: &Core) -> Self {
        let config = &core.config;
        let (candidates, evicted) = mpsc::channel(PASSIVATION_QUEUE_MAX);
        let capacity = ResidencyLimits::new(config);
        let policy = Cache::builder()
            .max_capacity(capacity.kept)
            .time_to_idle(Duration::from_secs(config.idle_seconds_max))
            .eviction_listener(move |entity: Arc<EntityId>, (), cause| {
                // A full queue is harmless, because the passivator's periodic scan finds resident
                // entities that are not in moka's cache.
                if cause != RemovalCause::Replaced && cause != RemovalCause::Explicit {
                    drop(candidates.try_send((*entity).clone()));
                }
            })
            .build();
        Self {
            parts: (0..PARTS).map(|_| Mutex::new(BTreeMap::new())).collect(),
            resident: AtomicUsize::new(0),
            capacity,
            pressed: Notify::new(),
            evicted: Mutex::new(Some(evicted)),
            policy,
            turn: AtomicU32::new(1),
            served: Arc::clone(&core.served),
            metrics: Arc::clone(&core.metrics),
        }
    }

    fn part(&self, entity: &EntityId) -> MutexGuard<'_, Part<E>> {
        let parts = u64::try_from(PARTS).unwrap_or(1);
        self.part_at(usize::try_from(entity.hash() % parts).unwrap_or(0))
    }

    fn part_at(&self, index: usize) -> MutexGuard<'_, Part<E>> {
        // Poisoning can be ignored, because the map is consistent between statements. A panic
        // elsewhere must not make it unusable.
        self.parts[index].lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the number of resident entities.
    pub(crate) fn len(&self) -> usize {
        self.resident.load(Ordering::Acquire)
    }

    /// Returns the maximum number of resident entities.
    pub(crate) const fn max_residents(&self) -> usize {
        self.capacity.most
    }

    /// Counts the entities in all partitions. The result must always equal [`ActorRegistry::len`].
    pub(crate) fn count_residents(&self) -> usize {
        (0..self.parts.len()).map(|at| self.part_at(at).len()).sum()
    }

    /// Calls a function with the hash of each resident entity.
    pub(crate) fn each_hash(&self, mut take: impl FnMut(u64)) {
        (0..self.parts.len())
            .for_each(|at| self.part_at(at).keys().for_each(|(hash, _)| take(*hash)));
    }

    /// Returns the number of resident entities in shards that this node does not serve.
    pub(crate) fn count_unserved(&self) -> usize {
        let is_stranger = |(hash, _): &&(u64, EntityId)| self.served.admit(*hash).is_err();
        (0..self.parts.len()).map(|at| self.part_at(at).keys().filter(is_stranger).count()).sum()
    }

    /// Returns the number of resident entities above the target.
    pub(crate) fn excess(&self) -> usize {
        self.len().saturating_sub(self.capacity.wanted)
    }

    /// Waits until the number of resident entities exceeds the target.
    pub(crate) async fn wait_for_excess(&self) {
        while self.excess() == 0 {
            self.pressed.notified().await;
        }
    }

    /// Acquires a permit for an entity, making it resident first if necessary.
    pub(crate) fn enter(
        &self,
        entity: &EntityId,
        in_flight_max: u32,
    ) -> Result<(Arc<Slot<E>>, EntityPermit), SubmitError> {
        let (slot, permit) = {
            let mut part = self.part(entity);
            // Check that the shard is served while holding the lock. A shard is closed first and
            // then scanned for resident entities, so the scan cannot miss an entity added here.
            self.served.admit(entity.hash())?;
            let slot = match part.entry((entity.hash(), entity.clone())) {
                Entry::Occupied(entry) => Arc::clone(entry.get()),
                Entry::Vacant(entry) => {
                    self.reserve_resident_slot()?;
                    Arc::clone(entry.insert(Arc::new(Slot::new(entity.clone()))))
                }
            };
            // Acquire the permit under the lock, or the entity could be passivated in between.
            let permit = slot.residency.enter(in_flight_max);
            (slot, permit)
        };
        let Some(permit) = permit else { return Err(overloaded("commands of one entity")) };
        let turn = self.turn.load(Ordering::Relaxed);
        let is_first = slot.used_in_turn.swap(turn, Ordering::Relaxed) != turn;
        if is_first && self.policy.get(entity).is_none() {
            self.policy.insert(entity.clone(), ());
        }
        Ok((slot, permit))
    }

    /// Increments the resident count, unless it is at the limit.
    fn reserve_resident_slot(&self) -> Result<(), SubmitError> {
        let one_more = |count: usize| (count < self.capacity.most).then_some(count + 1);
        let taken = self.resident.fetch_update(Ordering::AcqRel, Ordering::Acquire, one_more);
        if taken.is_ok_and(|before| before < self.capacity.wanted) {
            return Ok(());
        }
        self.pressed.notify_one();
        taken.map(|_| ()).map_err(|_| {
            self.metrics.entities_refused.add(1);
            overloaded(RESIDENT_ENTITIES)
        })
    }

    /// Removes a slot from the map unless it is in use.
    pub(crate) fn remove_idle(&self, slot: &Arc<Slot<E>>) -> Removal {
        self.remove_if(slot, |slot| slot.residency.is_idle())
    }

    fn remove_if(&self, slot: &Arc<Slot<E>>, condition: impl Fn(&Slot<E>) -> bool) -> Removal {
        let entity = &slot.residency.entity;
        let mut part = self.part(entity);
        let key = (entity.hash(), entity.clone());
        if !part.get(&key).is_some_and(|found| Arc::ptr_eq(found, slot)) {
            return Removal::Gone;
        }
        if !condition(slot) {
            return Removal::Needed;
        }
        part.remove(&key);
        self.resident.fetch_sub(1, Ordering::AcqRel);
        Removal::Done
    }

    /// Takes the receiver of moka's eviction queue, for the single passivator.
    pub(crate) fn take_evicted(&self) -> Option<mpsc::Receiver<EntityId>> {
        self.evicted.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Removes a slot from the map even if it is in use.
    pub(crate) fn remove_any(&self, slot: &Arc<Slot<E>>) -> Removal {
        self.remove_if(slot, |_| true)
    }

    /// Returns the resident entities whose hash is in `range`.
    pub(crate) fn in_range(&self, range: HashRange) -> Vec<Arc<Slot<E>>> {
        let mut found = Vec::new();
        for part in 0..PARTS {
            let part = self.part_at(part);
            let slots = part.iter().filter(|((hash, _), _)| range.contains(*hash));
            found.extend(slots.map(|(_, slot)| Arc::clone(slot)));
        }
        found
    }

    pub(crate) fn find(&self, entity: &EntityId) -> Option<Arc<Slot<E>>> {
        self.part(entity).get(&(entity.hash(), entity.clone())).cloned()
    }

    /// Returns the next resident entities of a scan, up to the given limit and from a single
    /// partition, so that no lock is held for long. After the last partition the cursor wraps
    /// around, which completes a sweep.
    pub(crate) fn walk(&self, cursor: &mut Cursor, most: usize) -> Vec<Arc<Slot<E>>> {
        let begin = cursor.last.take().map_or(Bound::Unbounded, Bound::Excluded);
        let part = self.part_at(cursor.part);
        let mut found = part.range((begin, Bound::Unbounded)).take(most).peekable();
        let mut slots = Vec::with_capacity(most.min(part.len()));
        while let Some((key, slot)) = found.next() {
            slots.push(Arc::clone(slot));
            if found.peek().is_none() && slots.len() == most {
                cursor.last = Some(key.clone());
            }
        }
        if cursor.last.is_none() {
            cursor.part = (cursor.part + 1) % PARTS;
            if cursor.part == 0 {
                self.turn.fetch_add(1, Ordering::Relaxed);
            }
        }
        slots
    }
}

fn overloaded(what: &'static str) -> SubmitError {
    SubmitError::Overloaded { what, retry_after_ms: RETRY_AFTER_MS }
}

impl<E: Entity> Slot<E> {
    fn new(entity: EntityId) -> Self {
        Self {
            residency: Arc::new(Residency::new(entity)),
            actor: OnceCell::new(),
            used_in_turn: AtomicU32::new(UNUSED),
        }
    }

    /// Marks the entity as evicted by moka, so that its next use is reported to moka immediately.
    pub(crate) fn mark_passivation_candidate(&self) {
        self.used_in_turn.store(UNUSED, Ordering::Relaxed);
    }

    /// Returns whether the entity has not been used since it was marked as a passivation candidate.
    pub(crate) fn is_passivation_candidate(&self) -> bool {
        self.used_in_turn.load(Ordering::Relaxed) == UNUSED
    }

    /// Returns the actor if it was ever started, even if it has since failed.
    pub(crate) fn started(&self) -> Option<&ActorRef<EntityMessage<E>>> {
        self.actor.get()
    }

    /// Returns the entity's actor if it is running.
    pub(crate) fn running(&self) -> Option<&ActorRef<EntityMessage<E>>> {
        if self.residency.has_failed() { None } else { self.actor.get() }
    }
}
