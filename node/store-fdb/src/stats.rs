//! Counters of a store's activity since it was opened. The node exports them.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counts since the store was opened. Each counter is read separately, so they are not an atomic
/// snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FdbStats {
    /// Snapshots opened.
    pub begins: u64,
    /// Read versions requested; fewer than snapshots if they were shared.
    pub read_versions: u64,
    /// Requests for a key or for one page of a range that were sent to the cluster.
    pub reads: u64,
    /// Commits that took effect.
    pub commits: u64,
    /// Commits that returned `Conflict`.
    pub conflicts: u64,
    /// Retries of reads, read versions and commits.
    pub retries: u64,
    /// Commit attempts with an unknown outcome.
    pub unknown: u64,
    /// Unknown outcomes resolved as committed.
    pub found_done: u64,
    /// Unknown outcomes resolved as not committed, and prevented from committing later.
    pub found_void: u64,
    /// Commits that returned `UnknownResult`.
    pub unknown_answered: u64,
    /// Commits rejected or abandoned with `Overloaded`.
    pub overloaded: u64,
    /// Commits currently queued or in flight.
    pub commits_waiting: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) begins: Counter,
    pub(crate) read_versions: Counter,
    pub(crate) reads: Counter,
    pub(crate) commits: Counter,
    pub(crate) conflicts: Counter,
    pub(crate) retries: Counter,
    pub(crate) unknown: Counter,
    pub(crate) found_done: Counter,
    pub(crate) found_void: Counter,
    pub(crate) unknown_answered: Counter,
    pub(crate) overloaded: Counter,
}

#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl Counters {
    pub(crate) fn read(&self, commits_waiting: usize) -> FdbStats {
        FdbStats {
            begins: self.begins.get(),
            read_versions: self.read_versions.get(),
            reads: self.reads.get(),
            commits: self.commits.get(),
            conflicts: self.conflicts.get(),
            retries: self.retries.get(),
            unknown: self.unknown.get(),
            found_done: self.found_done.get(),
            found_void: self.found_void.get(),
            unknown_answered: self.unknown_answered.get(),
            overloaded: self.overloaded.get(),
            commits_waiting: u64::try_from(commits_waiting).unwrap_or(u64::MAX),
        }
    }
}
