//! Limits that a simulation run lowers at random, like FoundationDB's knobs. A few patients can
//! then fill pages, queues, lanes and batches that would otherwise need a hospital's load. Without
//! the `squeeze` feature, every limit keeps its declared value.

#[cfg(feature = "squeeze")]
use std::sync::OnceLock;

#[cfg(feature = "squeeze")]
static LIMIT_SEED: OnceLock<u64> = OnceLock::new();

/// In a seeded process, one in this many limits is lowered.
#[cfg(feature = "squeeze")]
const ONE_IN: u64 = 3;
/// A lowered limit is at most this multiple of its minimum useful value.
#[cfg(feature = "squeeze")]
const TIMES_MAX: u64 = 8;

/// Sets the seed from which this process's limits are derived. Only the first call has an effect.
/// Without a seed, limits are unchanged.
#[cfg(feature = "squeeze")]
pub fn draw_from(seed: u64) {
    let _is_first = LIMIT_SEED.set(seed);
}

/// Returns the effective value of a named limit: either `limit` or a lower value of at least
/// `least`. A name keeps the same value for the life of the process.
#[cfg(feature = "squeeze")]
#[must_use]
pub fn squeezed(name: &'static str, limit: usize, least: usize) -> usize {
    LIMIT_SEED.get().map_or(limit, |seed| lower(*seed, name, limit, least))
}

/// Returns `limit` unchanged. This version is used in production builds and is inlined away.
#[cfg(not(feature = "squeeze"))]
#[must_use]
#[inline(always)]
pub fn squeezed(_name: &'static str, limit: usize, _least: usize) -> usize {
    limit
}

#[cfg(feature = "squeeze")]
fn lower(seed: u64, name: &str, limit: usize, least: usize) -> usize {
    // FNV-1a has weak low bits, so the hash is mixed again before use.
    let hash = name.bytes().fold(seed ^ 0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    let drawn = (hash ^ (hash >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16;
    if !drawn.is_multiple_of(ONE_IN) {
        return limit;
    }
    let times = 1 + usize::try_from(drawn / ONE_IN % TIMES_MAX).unwrap_or(0);
    least.saturating_mul(times).min(limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn some_limits_are_lowered_but_never_below_their_minimum() {
        let drawn: Vec<usize> = (0..300).map(|seed| lower(seed, "page", 1_000, 2)).collect();
        let lowered = drawn.iter().filter(|limit| **limit < 1_000).count();
        assert!((60..140).contains(&lowered), "{lowered} of 300");
        assert!(drawn.iter().all(|limit| *limit == 1_000 || (2..=16).contains(limit)));
        assert!((0..300).all(|seed| lower(seed, "one", 1, 5) == 1), "never above the limit");
        assert_eq!(squeezed("page", 1_000, 2), 1_000, "limits are not randomised without a seed");
    }
}
