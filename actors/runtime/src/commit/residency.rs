//! State shared by an entity's actor, its callers, the committer and the passivator: counters that
//! determine whether the entity can be passivated, and the generation of its speculative state.
//! That state includes uncommitted events, so a failed commit forces a reload, which starts a new
//! generation.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

use schema_types::ids::EntityId;
use tokio::sync::Notify;

/// The shared counters and flags of one in-memory entity.
#[derive(Debug)]
pub(crate) struct Residency {
    pub(crate) entity: EntityId,
    /// The number of commands waiting or in flight.
    in_flight: AtomicU32,
    /// The numbers of units (each one command's writes) sent to the committer and completed by it.
    /// Units complete in order.
    units_sent: AtomicU64,
    units_settled: AtomicU64,
    /// Generations up to and including this one were discarded by a failed commit.
    discarded_generation: AtomicU64,
    /// The number of events since the last snapshot. Only the actor writes it.
    events_since_snapshot: AtomicU32,
    failed: AtomicBool,
    /// Whether the entity is locked for another node's atomic group whose outcome is not yet known.
    held: AtomicBool,
    settled: Notify,
}

impl Residency {
    pub(crate) fn new(entity: EntityId) -> Self {
        Self {
            entity,
            in_flight: AtomicU32::new(0),
            units_sent: AtomicU64::new(0),
            units_settled: AtomicU64::new(0),
            discarded_generation: AtomicU64::new(0),
            events_since_snapshot: AtomicU32::new(0),
            failed: AtomicBool::new(false),
            held: AtomicBool::new(false),
            settled: Notify::new(),
        }
    }

    /// Acquires one of the entity's permits. Returns `None` if none is available (LIM-1).
    pub(crate) fn enter(self: &Arc<Self>, in_flight_max: u32) -> Option<EntityPermit> {
        let before = self.in_flight.fetch_add(1, Ordering::AcqRel);
        if before >= in_flight_max {
            self.in_flight.fetch_sub(1, Ordering::AcqRel);
            return None;
        }
        Some(EntityPermit(Arc::clone(self)))
    }

    pub(crate) fn unit_sent(&self) {
        self.units_sent.fetch_add(1, Ordering::AcqRel);
    }

    pub(crate) fn unit_settled(&self) {
        self.units_settled.fetch_add(1, Ordering::AcqRel);
        self.settled.notify_waiters();
    }

    /// Returns the numbers of units sent to the committer and completed by it.
    pub(crate) fn units(&self) -> (u64, u64) {
        let settled = self.units_settled.load(Ordering::Acquire);
        (self.units_sent.load(Ordering::Acquire), settled)
    }

    fn has_units(&self) -> bool {
        let (sent, settled) = self.units();
        sent != settled
    }

    /// Waits until the committer has no pending unit of this entity.
    pub(crate) async fn units_settled(&self) {
        loop {
            let notified = self.settled.notified();
            if !self.has_units() {
                return;
            }
            notified.await;
        }
    }

    pub(crate) fn is_idle(&self) -> bool {
        let is_settled = !self.has_units();
        let is_unused = self.in_flight.load(Ordering::Acquire) == 0;
        is_unused && is_settled
    }

    /// Records that a commit of this generation failed, which invalidates all later units of the
    /// generation (ACK-1).
    pub(crate) fn discard(&self, generation: u64) {
        self.discarded_generation.fetch_max(generation, Ordering::AcqRel);
    }

    pub(crate) fn is_discarded(&self, generation: u64) -> bool {
        self.discarded_generation.load(Ordering::Acquire) >= generation
    }

    /// Marks the entity as evicted while busy. None of its further decisions on this node take
    /// effect.
    pub(crate) fn abandon(&self) {
        self.discard(u64::MAX);
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        self.is_discarded(u64::MAX)
    }

    pub(crate) fn events_since_snapshot(&self) -> u32 {
        self.events_since_snapshot.load(Ordering::Acquire)
    }

    pub(crate) fn set_events_since_snapshot(&self, events: u32) {
        self.events_since_snapshot.store(events, Ordering::Release);
    }

    pub(crate) fn set_held(&self, held: bool) {
        self.held.store(held, Ordering::Release);
    }

    pub(crate) fn is_held(&self) -> bool {
        self.held.load(Ordering::Acquire)
    }

    pub(crate) fn mark_failed(&self) {
        self.failed.store(true, Ordering::Release);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failed.load(Ordering::Acquire)
    }
}

/// A permit for one in-flight command on an entity. It is released on drop.
#[derive(Debug)]
pub(crate) struct EntityPermit(Arc<Residency>);

impl Drop for EntityPermit {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::AcqRel);
    }
}
