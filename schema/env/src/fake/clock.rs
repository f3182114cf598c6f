//! A clock that advances only when explicitly moved.

use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use crate::clock::Clock;

/// A manually controlled clock. Wall and monotonic time can be moved together or separately.
#[derive(Debug, Default)]
pub struct ManualClock {
    wall_unix_micros: AtomicI64,
    monotonic_micros: AtomicU64,
}

impl ManualClock {
    /// Creates a clock at the given wall time, with a monotonic reading of zero.
    #[must_use]
    pub fn new(wall_unix_micros: i64) -> Self {
        Self {
            wall_unix_micros: AtomicI64::new(wall_unix_micros),
            monotonic_micros: AtomicU64::new(0),
        }
    }

    /// Moves both readings forward.
    pub fn advance_micros(&self, micros: u32) {
        self.wall_unix_micros.fetch_add(i64::from(micros), Ordering::SeqCst);
        self.monotonic_micros.fetch_add(u64::from(micros), Ordering::SeqCst);
    }

    /// Sets only the wall time, to simulate a jump of the system clock.
    pub fn set_wall_unix_micros(&self, micros: i64) {
        self.wall_unix_micros.store(micros, Ordering::SeqCst);
    }
}

impl Clock for ManualClock {
    fn wall_unix_micros(&self) -> i64 {
        self.wall_unix_micros.load(Ordering::SeqCst)
    }

    fn monotonic_micros(&self) -> u64 {
        self.monotonic_micros.load(Ordering::SeqCst)
    }
}
