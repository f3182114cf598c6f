//! Node metrics and resource usage, for operators.

use super::Runtime;
use crate::metrics::Metrics;
use crate::read::pace::Pace;
use crate::read::usage::{self, Usage};

impl Runtime {
    /// Returns the runtime's counters.
    #[must_use]
    pub fn metrics(&self) -> &Metrics {
        &self.node.core.metrics
    }

    /// Returns the numbers of resident patients, devices and facilities.
    #[must_use]
    pub fn resident(&self) -> (usize, usize, usize) {
        let entities = &self.node.entities;
        (entities.patients.len(), entities.devices.len(), entities.facilities.len())
    }

    /// Returns the monotonic time in microseconds, for measuring durations.
    #[must_use]
    pub fn monotonic_micros(&self) -> u64 {
        self.node.core.clock.monotonic_micros()
    }

    /// Returns the node's queue depths as metric names and values.
    #[must_use]
    pub fn queues(&self) -> [(&'static str, u64); 4] {
        usage::queues(&self.node.core)
    }

    /// Returns the usage of all bounded resources. Locks each registry partition in turn.
    #[must_use]
    pub fn usage(&self) -> Vec<Usage> {
        usage::all(&self.node.entities)
    }

    /// Returns this node's recent activity. Scans all resident entities, at most twice per second.
    #[must_use]
    pub fn pace(&self) -> Pace {
        self.pace.pace(&self.node.entities)
    }
}
