//! The passivator: unloads idle entities of one kind to keep the number of resident entities at its
//! target. It never waits for an actor or a commit, so it cannot be blocked (LIM-1).
//!
//! An entity that moka evicts becomes a passivation candidate (`drowsy`). Candidates are passivated
//! in eviction order when capacity is needed, or at the next sweep. An entity is passivated only
//! when it is idle and all its commits have completed, so its state is fully stored and its mailbox
//! is empty.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use schema_types::ids::EntityId;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{MissedTickBehavior, interval};

use crate::entity::actor::{EntityMessage, SnapshotPermits};
use crate::entity::registry::{Cursor, PARTS, Removal, Slot};
use crate::entity::residents::{Entities, HostedEntity};
use crate::limits::{
    PASSIVATION_EVENTS_MAX, PASSIVATION_INTERVAL_MS, PASSIVATION_PAUSE_MS, PASSIVATION_QUEUE_MAX,
    PASSIVATIONS_AT_ONCE_MAX, SWEEP_ITERATIONS, SWEEP_SLOTS_MAX,
};

struct Passivator<E: HostedEntity> {
    entities: Arc<Entities>,
    evicted: mpsc::Receiver<EntityId>,
    drowsy: VecDeque<Arc<Slot<E>>>,
    cursor: Cursor,
    /// Permits to write a snapshot.
    rests: Arc<Semaphore>,
}

/// Passivates idle entities until shutdown.
pub(crate) async fn passivate<E: HostedEntity>(entities: Arc<Entities>) {
    let Some(evicted) = E::registry(&entities).take_evicted() else { return };
    let rests = Arc::new(Semaphore::new(PASSIVATIONS_AT_ONCE_MAX));
    let (drowsy, cursor) = (VecDeque::new(), Cursor::default());
    let mut passivator =
        Passivator::<E> { entities: Arc::clone(&entities), evicted, drowsy, cursor, rests };
    let registry = E::registry(&entities);
    let mut ticks = interval(Duration::from_millis(PASSIVATION_INTERVAL_MS));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let is_tick = tokio::select! {
            biased;
            () = entities.core.lifecycle.ended() => return,
            _ = ticks.tick() => true,
            () = registry.wait_for_excess() => false,
        };
        passivator.passivate_excess();
        if is_tick || registry.excess() > 0 {
            passivator.sweep();
        }
        // The excess remains because all candidates are busy or writing a snapshot, so pause before
        // retrying.
        if registry.excess() > 0 && !entities.core.lifecycle.wait_ms(PASSIVATION_PAUSE_MS).await {
            return;
        }
    }
}

impl<E: HostedEntity> Passivator<E> {
    /// Passivates candidates while the number of resident entities exceeds the target.
    fn passivate_excess(&mut self) {
        let registry = E::registry(&self.entities);
        registry.policy.run_pending_tasks();
        while self.drowsy.len() < PASSIVATION_QUEUE_MAX
            && let Ok(entity) = self.evicted.try_recv()
        {
            if let Some(slot) = registry.find(&entity)
                && !registry.policy.contains_key(&entity)
            {
                slot.mark_passivation_candidate();
                self.drowsy.push_back(slot);
            }
        }
        for _ in 0..self.drowsy.len() {
            if registry.excess() == 0 {
                return;
            }
            // Skip an entity that was used in the meantime. It is back in moka's cache and becomes
            // a candidate again when moka evicts it.
            if let Some(slot) = self.drowsy.pop_front()
                && slot.is_passivation_candidate()
                && !self.try_passivate(&slot)
            {
                self.drowsy.push_back(slot);
            }
        }
    }

    /// Scans some of the resident entities and passivates those that are idle and not in moka's
    /// cache. This finds long-idle entities and those that did not fit in the eviction queue.
    fn sweep(&mut self) {
        let registry = E::registry(&self.entities);
        let mut left = (registry.len().max(PARTS) / SWEEP_ITERATIONS).min(SWEEP_SLOTS_MAX);
        while left > 0 {
            let slots = registry.walk(&mut self.cursor, left);
            // Count an empty partition as one, because it still costs a lock.
            left = left.saturating_sub(slots.len().max(1));
            for slot in slots {
                if slot.residency.is_idle() && !registry.policy.contains_key(&slot.residency.entity)
                {
                    self.try_passivate(&slot);
                }
            }
        }
    }

    /// Passivates an entity in two steps. If loading would be slow, it first writes a snapshot
    /// while it still serves commands. It is then removed, unless it has been used again. Returns
    /// `false` if the caller should retry.
    fn try_passivate(&self, slot: &Arc<Slot<E>>) -> bool {
        if !slot.residency.is_idle() {
            return false;
        }
        if slot.residency.events_since_snapshot() > PASSIVATION_EVENTS_MAX
            && let Some(actor) = slot.started()
        {
            self.request_snapshot(slot, actor);
            return false;
        }
        match E::registry(&self.entities).remove_idle(slot) {
            Removal::Done => {}
            Removal::Needed => return false,
            Removal::Gone => return true,
        }
        self.entities.stop(slot);
        self.entities.core.metrics.entities_passivated.add(1);
        true
    }

    /// Requests a snapshot. The entity is considered again once the snapshot is durable.
    fn request_snapshot(&self, slot: &Slot<E>, actor: &ractor::ActorRef<EntityMessage<E>>) {
        let snapshot = Arc::clone(&self.rests).try_acquire_owned();
        // Acquire an entity permit, as a command does, so that the entity is not passivated before
        // the snapshot is durable.
        let entity = slot.residency.enter(u32::MAX);
        if let (Ok(snapshot), Some(entity)) = (snapshot, entity) {
            let rest = SnapshotPermits { _entity: entity, _snapshot: snapshot };
            drop(actor.send_message(EntityMessage::Rest(rest)));
        }
    }
}
