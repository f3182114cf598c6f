//! The lease and failure-detection timeouts of a cluster.

use serde::{Deserialize, Serialize};

use crate::limits::{LEASE_MS_MAX, LEASE_MS_MIN, STEP_TIMEOUT_MS_MAX, STEP_TIMEOUT_MS_MIN};

/// The lease and hand-off timeouts of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeouts {
    /// How long a lease counter must be unchanged before the lease expires, in milliseconds.
    pub lease_ms: u64,
    /// The time after which a hand-off step is overdue, in milliseconds.
    pub step_patience_ms: u64,
}

impl Timeouts {
    pub(crate) fn is_within_limits(self) -> bool {
        (LEASE_MS_MIN..=LEASE_MS_MAX).contains(&self.lease_ms)
            && (STEP_TIMEOUT_MS_MIN..=STEP_TIMEOUT_MS_MAX).contains(&self.step_patience_ms)
    }
}

impl Default for Timeouts {
    fn default() -> Self {
        Self { lease_ms: 1_500, step_patience_ms: 5_000 }
    }
}
