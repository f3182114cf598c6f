//! Random choices, drawn from the generator that the test supplies.

use std::sync::Arc;

use schema_env::Rng;

/// A source of random numbers.
#[derive(Clone)]
pub(super) struct Dice(pub(super) Arc<dyn Rng>);

impl Dice {
    /// A number below a bound; 0 for the bound 0.
    pub(super) fn below(&self, bound: u64) -> u64 {
        self.0.next_u64().checked_rem(bound).unwrap_or(0)
    }

    /// Returns `true` with the given probability, in per mille.
    pub(super) fn chance_permille(&self, permille: u64) -> bool {
        self.below(1_000) < permille
    }
}
