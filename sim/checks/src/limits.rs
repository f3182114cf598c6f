//! Limits of the checkers (LIM-1). Anything that exceeds a limit is reported as unchecked or
//! dropped, never skipped silently.

/// Maximum number of commands per patient for the linearizability check. Longer histories are
/// reported as unchecked.
pub const LINEARIZABLE_COMMANDS_MAX: usize = 200;
/// Maximum number of search steps per patient. Beyond this, the search stops and reports that it
/// was abandoned.
pub const LINEARIZABLE_STEPS_MAX: usize = 100_000;
/// Maximum number of violations retained per property. Further violations are only counted.
pub const VIOLATIONS_KEPT_MAX: usize = 100;
/// Maximum number of commits in a [`crate::CommitLog`]. Further commits are only counted and make
/// the log incomplete.
pub const COMMITS_MAX: usize = 1_000_000;
/// Number of keys per page when reading an entire range.
pub const PAGE_ITEMS_MAX: usize = 1_000;
/// Minimum canary length in bytes. Shorter canaries would match by chance.
pub const CANARY_BYTES_MIN: usize = 6;
/// Minimum number of operations before the first fault for goodput to be compared.
pub const GOODPUT_OPERATIONS_MIN: usize = 50;

const _: () = assert!(PAGE_ITEMS_MAX <= actors_store::limits::RANGE_ITEMS_MAX);
