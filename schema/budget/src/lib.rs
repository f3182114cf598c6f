//! The memory budget of one input (LIM-1). A parsed input is larger than its text, by a factor that
//! depends on its shape: `"a",` is 4 bytes of JSON and 80 bytes in memory. Each parser charges the
//! estimated size of its output to a [`Budget`] and rejects the input when the budget is exhausted.

pub mod json;

/// The maximum bytes of parsed structure per byte of input. An input is guaranteed to use at most
/// 20 times its size in memory; the rest of that factor is reserved for the copies made to store
/// the input.
pub const PARSED_RATIO_MAX: usize = 14;
/// Bytes of parsed structure that any input may use, however short it is.
pub const PARSED_ALLOWANCE_BYTES: usize = 16 << 20;

/// The input has too many elements for its size.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{}", Self::REASON)]
pub struct OverBudget;

impl OverBudget {
    /// The message for the sender.
    pub const REASON: &'static str = "the input has too many elements for its size and would \
        exceed the memory limit of one input; send it in smaller parts";
}

/// The memory that remains for one input.
#[derive(Debug, Clone)]
pub struct Budget {
    remaining: usize,
}

impl Budget {
    /// Creates the budget for an input of `length` bytes.
    #[must_use]
    pub fn for_input(length: usize) -> Self {
        Self { remaining: length.saturating_mul(PARSED_RATIO_MAX).max(PARSED_ALLOWANCE_BYTES) }
    }

    /// The bytes that can still be charged.
    #[must_use]
    pub const fn remaining(&self) -> usize {
        self.remaining
    }

    /// Charges `bytes`.
    ///
    /// # Errors
    /// Returns [`OverBudget`] if fewer bytes remain.
    pub fn charge(&mut self, bytes: usize) -> Result<(), OverBudget> {
        self.remaining = self.remaining.checked_sub(bytes).ok_or(OverBudget)?;
        Ok(())
    }
}
