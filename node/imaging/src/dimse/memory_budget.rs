//! Limits the total memory that all associations may use for partially received instances (LIM-1).

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::ARRIVING_KILOBYTES_MAX;

/// Minimum amount by which a reservation grows, in kilobytes.
const STEP_KILOBYTES: usize = 1_024;

/// The memory budget shared by all associations.
#[derive(Debug, Clone)]
pub(super) struct MemoryBudget(Arc<Semaphore>);

impl Default for MemoryBudget {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(ARRIVING_KILOBYTES_MAX)))
    }
}

impl MemoryBudget {
    /// Returns an empty reservation, which grows as an instance is received.
    pub(super) fn new_reservation(&self) -> MemoryReservation {
        MemoryReservation { room: Arc::clone(&self.0), taken: None }
    }
}

/// The part of the memory budget that is reserved for one instance.
#[derive(Debug)]
pub(super) struct MemoryReservation {
    room: Arc<Semaphore>,
    taken: Option<OwnedSemaphorePermit>,
}

impl MemoryReservation {
    /// Grows the reservation to `bytes` in total. Returns `false` if the budget is exhausted.
    pub(super) fn try_grow_to(&mut self, bytes: usize) -> bool {
        let has = self.taken.as_ref().map_or(0, OwnedSemaphorePermit::num_permits);
        // Instances smaller than one kilobyte need no permit.
        let needs = bytes / 1_024;
        if needs <= has {
            return true;
        }
        let more = u32::try_from((needs - has).max(STEP_KILOBYTES)).unwrap_or(u32::MAX);
        let Ok(permit) = Arc::clone(&self.room).try_acquire_many_owned(more) else { return false };
        match &mut self.taken {
            Some(taken) => taken.merge(permit),
            None => self.taken = Some(permit),
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn budget_is_shared_and_released_on_drop() {
        let room = MemoryBudget(Arc::new(Semaphore::new(3_000)));
        let (mut first, mut second) = (room.new_reservation(), room.new_reservation());
        assert!(first.try_grow_to(100) && first.try_grow_to(2_000_000));
        assert!(!second.try_grow_to(2_000_000));
        drop(first);
        assert!(second.try_grow_to(2_000_000));
    }
}
