//! Store limits and the relations between them. They are FoundationDB's limits and apply to every
//! adapter. Exceeding a limit returns an error that names it and never fails silently (LIM-1).

/// Maximum total size of the keys, values and conflict ranges of a transaction, in bytes.
pub const TRANSACTION_BYTES_MAX: usize = 10_000_000;
/// Size in bytes above which a transaction should be split. The store does not enforce this.
pub const TRANSACTION_BYTES_SOFT_MAX: usize = 1_000_000;
/// Maximum age of a read version for reads and commits, in microseconds.
pub const TRANSACTION_WINDOW_MICROS_MAX: u64 = 5_000_000;
/// Maximum key size in bytes.
pub const KEY_BYTES_MAX: usize = 10_000;
/// Maximum value size in bytes.
pub const VALUE_BYTES_MAX: usize = 100_000;
/// Maximum payload of a chunk in bytes, for data that is too large for a single value.
pub const CHUNK_BYTES_MAX: usize = 90_000;
/// Maximum number of distinct commit lanes while a store is open. Commits in additional lanes are
/// rejected.
pub const LANES_MAX: usize = 4_096;
/// Maximum number of items in a range page. Larger query limits are clamped to this value.
pub const RANGE_ITEMS_MAX: usize = 10_000;

const _: () = assert!(TRANSACTION_BYTES_SOFT_MAX <= TRANSACTION_BYTES_MAX);
const _: () = assert!(CHUNK_BYTES_MAX < VALUE_BYTES_MAX);
const _: () = assert!(KEY_BYTES_MAX < VALUE_BYTES_MAX);
