//! Resource limits for expressions. Exceeding a limit is always an error and never yields a partial
//! result.

use std::cell::Cell;

/// Maximum length of an expression, in bytes.
pub(super) const TEXT_BYTES_MAX: usize = 65_536;
/// Maximum nesting depth of parentheses, arguments and operands.
pub(super) const NESTING_MAX: u32 = 48;
/// Maximum number of items visited in one evaluation.
pub(super) const STEPS_MAX: u64 = 4_000_000;
/// Maximum number of items in a collection.
pub(super) const ITEMS_MAX: usize = 1_000_000;
/// Maximum length of a computed string, in bytes.
pub(super) const STRING_BYTES_MAX: usize = 1_048_576;
/// Maximum size of a compiled regular expression, in bytes.
pub(super) const PATTERN_BYTES_MAX: usize = 1_048_576;

/// The step counter of one evaluation.
#[derive(Debug, Default)]
pub(crate) struct Work {
    steps: Cell<u64>,
}

impl Work {
    pub(super) fn add(&self, steps: usize) {
        self.steps.set(self.steps.get().saturating_add(steps as u64));
    }

    /// Returns whether the step limit is exceeded. An operation in progress may then stop early
    /// with a wrong result. That result is never used, because the next step of the expression
    /// fails.
    pub(super) fn is_over(&self) -> bool {
        self.steps.get() > STEPS_MAX
    }
}
