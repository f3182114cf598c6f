//! Independent random number streams, one per concern, so that an extra draw from one stream does
//! not affect the others.

use schema_env::fake::SeededRng;

/// FNV-1a, 64 bit (Fowler, Noll, Vo).
const FNV_OFFSET: u64 = 0xCBF2_9CE4_8422_2325;
const FNV_PRIME: u64 = 0x0000_0100_0000_01B3;

/// The seed that determines an entire run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Seed(pub u64);

impl Seed {
    /// Returns the random stream of a concern such as `net.latency`. Every call returns the same
    /// sequence.
    #[must_use]
    pub fn stream(self, concern: &str) -> SeededRng {
        SeededRng::new(self.number(concern))
    }

    /// Derives a number from the seed and a concern.
    #[must_use]
    pub fn number(self, concern: &str) -> u64 {
        let bytes = self.0.to_le_bytes().into_iter().chain(concern.bytes());
        bytes.fold(FNV_OFFSET, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME))
    }
}

#[cfg(test)]
mod tests {
    use schema_env::Rng;

    use super::*;

    #[test]
    fn each_seed_and_concern_has_its_own_stream() {
        let draw = |seed: u64, concern| Seed(seed).stream(concern).next_u64();
        assert_eq!(draw(7, "net"), draw(7, "net"));
        assert_ne!(draw(7, "net"), draw(7, "disk"));
        assert_ne!(draw(7, "net"), draw(8, "net"));
    }
}
