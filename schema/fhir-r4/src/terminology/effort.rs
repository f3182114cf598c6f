//! The work budget of one terminology request. A short crafted definition can require an enormous
//! number of comparisons, so comparisons are counted.

use std::cell::Cell;

use super::refusal::TerminologyError;

/// Maximum number of comparisons per request, which take one or two seconds.
const STEPS_MAX: usize = 20_000_000;

/// Counts the steps of a request.
#[derive(Debug, Default)]
pub(super) struct Effort {
    steps: Cell<usize>,
}

impl Effort {
    /// Charges `steps` to the budget.
    ///
    /// # Errors
    /// Fails if the request has exceeded its budget.
    pub(super) fn spend(&self, steps: usize) -> Result<(), TerminologyError> {
        let sum = self.steps.get().saturating_add(steps);
        self.steps.set(sum);
        if sum > STEPS_MAX {
            return Err(TerminologyError::too_costly(
                "the definitions require too many comparisons",
            ));
        }
        Ok(())
    }
}
