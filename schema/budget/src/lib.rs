//! The memory budget of one input (LIM-1). A parsed input is larger than its text, and the factor
//! depends on the shape: `"a",` is 4 bytes of JSON and 80 bytes in memory. Each reader charges an
//! estimate of what it builds to a [`Budget`] and rejects the input when the budget is spent.

pub mod json;

/// Bytes of parsed structure per byte of input. The rest of the promised factor of 20 is left for
/// the copies that are made to store the input.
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
    /// The budget of an input of `length` bytes.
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
    /// [`OverBudget`] when fewer remain.
    pub fn charge(&mut self, bytes: usize) -> Result<(), OverBudget> {
        self.remaining = self.remaining.checked_sub(bytes).ok_or(OverBudget)?;
        Ok(())
    }
}
