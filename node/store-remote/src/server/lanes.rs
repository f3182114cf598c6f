//! Maps session lanes to lanes of the served store. Clients choose lane ids freely. Each (session,
//! lane) pair gets an exclusive store lane, which is returned to the pool with a higher generation
//! when the session ends.
//!
//! A lane is a sequence of commits that take effect in order. After one fails, the rest are
//! rejected until the caller increases the lane's generation (see `CommitLane`).

use std::collections::BTreeMap;

use actors_store::limits::LANES_MAX;
use actors_store::{CommitError, CommitLane, Committed, Lanes};

use crate::limits::RETRY_AFTER_MS;

/// The store lanes not assigned to any session.
#[derive(Debug, Default)]
pub(crate) struct LanePool {
    /// Previously used lanes, each with its next generation.
    free: Vec<CommitLane>,
    /// The lowest lane id that has never been used.
    fresh: u64,
}

impl LanePool {
    /// Allocates a lane, for [`SessionLanes::admit`].
    pub(crate) fn lend(&mut self) -> Option<CommitLane> {
        if let Some(lane) = self.free.pop() {
            return Some(lane);
        }
        if self.fresh >= LANES_MAX as u64 {
            return None;
        }
        let id = self.fresh;
        self.fresh += 1;
        Some(CommitLane { id, generation: 0 })
    }
}

#[derive(Debug)]
struct MappedLane {
    /// The client generation that the store lane currently represents.
    generation: u64,
    store: CommitLane,
}

/// The lanes of one session.
#[derive(Debug, Default)]
pub(crate) struct SessionLanes {
    lanes: Lanes,
    mapped: BTreeMap<u64, MappedLane>,
}

impl SessionLanes {
    /// Returns the store lane for a client lane.
    ///
    /// # Errors
    /// Same as [`Lanes::admit`]. Also returns `Overloaded` if the store has no free lane.
    pub(crate) fn admit(
        &mut self,
        lane: Option<CommitLane>,
        pool: impl FnOnce() -> Option<CommitLane>,
    ) -> Result<Option<CommitLane>, CommitError> {
        self.lanes.admit(lane)?;
        let Some(CommitLane { id, generation }) = lane else { return Ok(None) };
        if let Some(mapped) = self.mapped.get_mut(&id) {
            if generation > mapped.generation {
                mapped.generation = generation;
                mapped.store.generation += 1;
            }
            return Ok(Some(mapped.store));
        }
        let Some(store) = pool() else {
            self.lanes.fail(lane);
            return Err(CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS });
        };
        self.mapped.insert(id, MappedLane { generation, store });
        Ok(Some(store))
    }

    /// Records a failure, like `Lanes::record_result`.
    pub(crate) fn settle(
        &mut self,
        lane: Option<CommitLane>,
        result: Result<Committed, CommitError>,
    ) -> Result<Committed, CommitError> {
        self.lanes.record_result(lane, result)
    }

    /// Returns all lanes to the pool. The session must have no commits in flight.
    pub(crate) fn release(&mut self, pool: &mut LanePool) {
        for (_, mapped) in std::mem::take(&mut self.mapped) {
            let CommitLane { id, generation } = mapped.store;
            pool.free.push(CommitLane { id, generation: generation + 1 });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lane(id: u64, generation: u64) -> Option<CommitLane> {
        Some(CommitLane { id, generation })
    }

    #[test]
    fn sessions_with_the_same_lane_get_different_lanes_of_the_store() {
        let mut pool = LanePool::default();
        let (mut first, mut second) = (SessionLanes::default(), SessionLanes::default());
        assert_eq!(first.admit(lane(7, 40), || pool.lend()), Ok(lane(0, 0)));
        assert_eq!(second.admit(lane(7, 40), || pool.lend()), Ok(lane(1, 0)));
        assert_eq!(first.admit(lane(7, 44), || pool.lend()), Ok(lane(0, 1)));
        assert_eq!(first.admit(lane(7, 44), || pool.lend()), Ok(lane(0, 1)));
        assert_eq!(first.admit(lane(7, 40), || pool.lend()), Err(CommitError::Abandoned));
        assert_eq!(first.admit(None, || pool.lend()), Ok(None));
        first.release(&mut pool);
        let mut third = SessionLanes::default();
        assert_eq!(third.admit(lane(9, 1), || pool.lend()), Ok(lane(0, 2)), "used again, higher");
    }

    #[test]
    fn a_rejection_by_the_server_ends_the_generation() {
        let mut pool = LanePool::default();
        let mut lanes = SessionLanes::default();
        assert_eq!(lanes.admit(lane(1, 1), || pool.lend()), Ok(lane(0, 0)));
        let refused = lanes.settle(lane(1, 1), Err(CommitError::NoSpace));
        assert_eq!(refused, Err(CommitError::NoSpace));
        assert_eq!(lanes.admit(lane(1, 1), || pool.lend()), Err(CommitError::Abandoned));
        assert_eq!(lanes.admit(lane(1, 2), || pool.lend()), Ok(lane(0, 1)));
    }

    #[test]
    fn lanes_are_bounded_over_all_sessions_lim_1() {
        let mut pool = LanePool::default();
        let (mut first, mut second) = (SessionLanes::default(), SessionLanes::default());
        for id in 0..LANES_MAX as u64 {
            assert!(first.admit(lane(id, 1), || pool.lend()).is_ok());
        }
        let refused = second.admit(lane(1, 1), || pool.lend());
        assert!(matches!(refused, Err(CommitError::Overloaded { .. })));
        assert_eq!(second.admit(lane(1, 1), || pool.lend()), Err(CommitError::Abandoned));
        first.release(&mut pool);
        assert!(second.admit(lane(1, 2), || pool.lend()).is_ok());
    }
}
