//! Tracks failed commit lanes (see [`CommitLane`]) for adapters that process commits sequentially.
//! Each adapter provides its own queues and threads.

use std::collections::BTreeMap;

use crate::error::CommitError;
use crate::limits::LANES_MAX;
use crate::port::CommitLane;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Lane {
    generation: u64,
    failed: bool,
}

/// The state of every lane used so far, limited to [`LANES_MAX`] lanes (LIM-1).
#[derive(Debug, Default)]
pub struct Lanes {
    lanes: BTreeMap<u64, Lane>,
}

impl Lanes {
    /// Checks whether a commit in this lane may proceed. A commit without a lane is always
    /// admitted.
    ///
    /// # Errors
    /// Returns [`CommitError::Abandoned`] if the generation has failed or been superseded, or
    /// [`CommitError::Invalid`] if there are too many lanes.
    pub fn admit(&mut self, lane: Option<CommitLane>) -> Result<(), CommitError> {
        let Some(CommitLane { id, generation }) = lane else { return Ok(()) };
        let Some(seen) = self.lanes.get_mut(&id) else {
            if self.lanes.len() >= LANES_MAX {
                return Err(CommitError::Invalid { reason: "there are too many lanes" });
            }
            self.lanes.insert(id, Lane { generation, failed: false });
            return Ok(());
        };
        if generation > seen.generation {
            *seen = Lane { generation, failed: false };
        }
        if seen.failed || generation < seen.generation {
            return Err(CommitError::Abandoned);
        }
        Ok(())
    }

    /// Records that a commit of this generation failed. Does nothing if a higher generation has
    /// started.
    pub fn fail(&mut self, lane: Option<CommitLane>) {
        let Some(CommitLane { id, generation }) = lane else { return };
        if let Some(seen) = self.lanes.get_mut(&id)
            && seen.generation == generation
        {
            seen.failed = true;
        }
    }

    /// Returns `result` unchanged, calling [`Lanes::fail`] first if it is an error.
    ///
    /// # Errors
    /// Returns the error in `result`, if any.
    pub fn record_result<T>(
        &mut self,
        lane: Option<CommitLane>,
        result: Result<T, CommitError>,
    ) -> Result<T, CommitError> {
        if result.is_err() {
            self.fail(lane);
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lane(id: u64, generation: u64) -> Option<CommitLane> {
        Some(CommitLane { id, generation })
    }

    #[test]
    fn a_failed_generation_stays_failed_until_a_higher_one() {
        let mut lanes = Lanes::default();
        for (step, (of, fails, expected)) in [
            (lane(1, 5), false, Ok(())),
            (lane(1, 5), true, Ok(())),
            (lane(1, 5), false, Err(CommitError::Abandoned)),
            (lane(1, 4), false, Err(CommitError::Abandoned)),
            (lane(2, 5), false, Ok(())),
            (None, true, Ok(())),
            (None, false, Ok(())),
            (lane(1, 6), false, Ok(())),
            (lane(1, 5), true, Err(CommitError::Abandoned)),
            (lane(1, 6), false, Ok(())),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(lanes.admit(of), expected, "step {step}");
            if fails {
                let lost: Result<(), _> = lanes.record_result(of, Err(CommitError::NoSpace));
                assert_eq!(lost, Err(CommitError::NoSpace));
            }
        }
    }

    #[test]
    fn lanes_are_bounded() {
        let mut lanes = Lanes::default();
        for id in 0..LANES_MAX as u64 {
            assert_eq!(lanes.admit(lane(id, 0)), Ok(()));
        }
        let one_more = lanes.admit(lane(u64::MAX, 0));
        assert!(matches!(one_more, Err(CommitError::Invalid { .. })));
        assert_eq!(lanes.admit(lane(0, 0)), Ok(()));
    }
}
