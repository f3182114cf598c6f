//! The latency, loss and bandwidth that a segment experiences between two hosts.

use schema_env::fake::SeededRng;
use serde::{Deserialize, Serialize};

/// The behaviour of the network without faults, generated once per run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Minimum latency, in microseconds. This is also the simulation step, so a larger value
    /// simulates faster.
    pub latency_min_micros: u64,
    /// Maximum random latency above the minimum, in microseconds.
    pub latency_spread_micros: u64,
    /// The per mille of segments with tail latency.
    pub tail_permille: u64,
    /// Maximum additional tail latency, in microseconds.
    pub tail_max_micros: u64,
    /// The per mille of segments that are lost and retransmitted.
    pub loss_permille: u64,
}

impl Profile {
    /// A good local network.
    pub const CALM: Self = Self {
        latency_min_micros: 1_000,
        latency_spread_micros: 1_000,
        tail_permille: 2,
        tail_max_micros: 30_000,
        loss_permille: 0,
    };

    /// Draws the latency of one segment, in microseconds.
    pub(super) fn draw_micros(&self, rng: &SeededRng) -> u64 {
        let mut micros = self.latency_min_micros + rng.below(self.latency_spread_micros + 1);
        if rng.chance_permille(self.tail_permille) {
            micros += rng.below(self.tail_max_micros + 1);
        }
        if rng.chance_permille(self.loss_permille) {
            micros += RETRANSMIT_MICROS + rng.below(RETRANSMIT_MICROS);
        }
        micros
    }
}

/// The initial retransmission timeout, in microseconds (RFC 6298; at least 200 ms in common
/// implementations).
pub(super) const RETRANSMIT_MICROS: u64 = 200_000;
/// Maximum retransmission timeout, in microseconds.
pub(super) const RETRANSMIT_MICROS_MAX: u64 = 2_000_000;
/// The number of retransmissions after which a stream is considered broken.
pub(super) const RETRANSMITS_MAX: u32 = 12;

/// The state of the link from one host to another. The reverse direction is a separate link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Link {
    /// Whether all traffic is dropped.
    pub is_cut: bool,
    /// Additional latency, in microseconds.
    pub delay_micros: u64,
    /// The bandwidth in bytes per second, or 0 for no limit.
    pub bytes_per_second: u64,
}

/// Returns the delay before retransmission number `attempt`, in microseconds.
pub(super) fn retransmit_micros(attempt: u32) -> u64 {
    RETRANSMIT_MICROS.saturating_mul(1 << attempt.min(8)).min(RETRANSMIT_MICROS_MAX)
}
