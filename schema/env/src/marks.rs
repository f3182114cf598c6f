//! Assertion counters for tests, simulation and operators. `always!` checks an invariant: a
//! violation increments a counter in production and panics in debug builds. `sometimes!` records
//! that a rare branch was reached. The metrics exporter is elsewhere and reads [`snapshot`].

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// The macro that created a counter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AssertionKind {
    /// `always!`: counts violations, of which there should be none.
    Always,
    /// `sometimes!`: counts how often the branch was reached.
    Sometimes,
}

/// The counter for one call site. The macros declare it as a `static`.
#[derive(Debug)]
pub struct Mark {
    kind: AssertionKind,
    id: &'static str,
    message: &'static str,
    count: AtomicU64,
    registered: AtomicBool,
}

/// A snapshot of one counter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct AssertionCount {
    /// The kind of counter.
    pub kind: AssertionKind,
    /// Invariant id such as `ACK-1`, or the name given to `sometimes!`.
    pub id: &'static str,
    /// The constant message of the call site. It is empty for `sometimes!`.
    pub message: &'static str,
    /// The number of violations (`always!`) or occurrences (`sometimes!`).
    pub count: u64,
}

static REGISTRY: Mutex<Vec<&'static Mark>> = Mutex::new(Vec::new());

impl Mark {
    /// Creates a counter at zero. This is `const` so that the counter can be a `static`.
    #[must_use]
    pub const fn new(kind: AssertionKind, id: &'static str, message: &'static str) -> Self {
        Self { kind, id, message, count: AtomicU64::new(0), registered: AtomicBool::new(false) }
    }

    /// Counts one occurrence. The first one registers the counter for [`snapshot`].
    pub fn hit(&'static self) {
        self.count.fetch_add(1, Ordering::Relaxed);
        if !self.registered.swap(true, Ordering::AcqRel) {
            REGISTRY.lock().unwrap_or_else(PoisonError::into_inner).push(self);
        }
    }
}

/// Returns all counters that were hit at least once, sorted.
#[must_use]
pub fn snapshot() -> Vec<AssertionCount> {
    let marks = REGISTRY.lock().unwrap_or_else(PoisonError::into_inner);
    let mut counts: Vec<AssertionCount> = marks
        .iter()
        .map(|mark| AssertionCount {
            kind: mark.kind,
            id: mark.id,
            message: mark.message,
            count: mark.count.load(Ordering::Relaxed),
        })
        .collect();
    counts.sort_unstable();
    counts
}

/// Checks an invariant: `always!(condition, "ACK-1", "reply before its commit")`. A violation is
/// counted in production and panics in debug builds.
#[macro_export]
macro_rules! always {
    ($condition:expr, $id:literal, $message:literal) => {{
        static MARK: $crate::marks::Mark =
            $crate::marks::Mark::new($crate::marks::AssertionKind::Always, $id, $message);
        if !$condition {
            MARK.hit();
            debug_assert!(false, concat!($id, ": ", $message));
        }
    }};
}

/// Records coverage of a rare branch: `sometimes!(condition, "log.torn_tail")` counts each time the
/// condition is true.
#[macro_export]
macro_rules! sometimes {
    ($condition:expr, $name:literal) => {{
        static MARK: $crate::marks::Mark =
            $crate::marks::Mark::new($crate::marks::AssertionKind::Sometimes, $name, "");
        if $condition {
            MARK.hit();
        }
    }};
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(id: &str) -> u64 {
        snapshot().iter().filter(|mark| mark.id == id).map(|mark| mark.count).sum()
    }

    #[test]
    fn sometimes_counts_only_when_true() {
        for seen in [false, true, true] {
            crate::sometimes!(seen, "marks.test_seen");
        }
        assert_eq!(count("marks.test_seen"), 2);
    }

    #[test]
    fn always_counts_nothing_when_the_invariant_holds() {
        crate::always!(1 + 1 == 2, "TEST-1", "arithmetic");
        assert_eq!(count("TEST-1"), 0);
    }

    #[test]
    fn a_violated_invariant_panics_in_debug_and_counts() {
        let violated = std::panic::catch_unwind(|| {
            let sum = 2;
            crate::always!(sum == 3, "TEST-2", "arithmetic");
        });
        assert_eq!(violated.is_err(), cfg!(debug_assertions));
        assert_eq!(count("TEST-2"), 1);
    }
}
