//! Capacity budgets, per peer and for the entire network (LIM-1).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// A limit on the amount in use at one time. Usage also counts against the parent budget, if any.
#[derive(Debug)]
pub(crate) struct Budget {
    used: AtomicU64,
    max: u64,
    whole: Option<Arc<Budget>>,
}

/// A reserved amount, which is released on drop.
#[derive(Debug)]
pub(crate) struct BudgetPermit {
    budget: Arc<Budget>,
    amount: u64,
}

impl Budget {
    pub(crate) fn new(max: u64) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), max, whole: None })
    }

    /// Creates a child budget whose usage also counts against this budget.
    pub(crate) fn part(self: &Arc<Self>, max: u64) -> Arc<Self> {
        Arc::new(Self { used: AtomicU64::new(0), max, whole: Some(Arc::clone(self)) })
    }

    /// Reserves `amount` if it is available.
    pub(crate) fn try_reserve_permit(self: &Arc<Self>, amount: u64) -> Option<BudgetPermit> {
        self.take(amount).then(|| BudgetPermit { budget: Arc::clone(self), amount })
    }

    /// Returns the amount currently reserved.
    pub(crate) fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    fn take(&self, amount: u64) -> bool {
        let more = |used: u64| used.checked_add(amount).filter(|sum| *sum <= self.max);
        if self.used.fetch_update(Ordering::Relaxed, Ordering::Relaxed, more).is_err() {
            return false;
        }
        let fits = self.whole.as_ref().is_none_or(|whole| whole.take(amount));
        if !fits {
            self.used.fetch_sub(amount, Ordering::Relaxed);
        }
        fits
    }

    fn release_amount(&self, amount: u64) {
        self.used.fetch_sub(amount, Ordering::Relaxed);
        if let Some(whole) = &self.whole {
            whole.release_amount(amount);
        }
    }
}

impl Drop for BudgetPermit {
    fn drop(&mut self) {
        self.budget.release_amount(self.amount);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permits_count_against_child_and_parent_budgets() {
        let whole = Budget::new(10);
        let (one, two) = (whole.part(8), whole.part(8));
        let large = one.try_reserve_permit(8).unwrap();
        assert!(one.try_reserve_permit(1).is_none(), "the part is full");
        assert!(two.try_reserve_permit(3).is_none(), "the total budget is exhausted");
        assert_eq!((one.used(), two.used(), whole.used()), (8, 0, 8));
        let small = two.try_reserve_permit(2).unwrap();
        assert!(two.try_reserve_permit(u64::MAX).is_none(), "sums do not wrap");
        drop(large);
        assert_eq!((one.used(), two.used(), whole.used()), (0, 2, 2));
        drop(small);
        assert_eq!(whole.used(), 0);
    }
}
