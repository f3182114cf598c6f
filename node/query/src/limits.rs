//! Named limits of queries (LIM-1). A caller that exceeds a limit receives an error that names it.

/// The maximum size of a query's text, in bytes.
pub const TEXT_BYTES_MAX: usize = 4_096;
/// The maximum nesting depth of parentheses and functions, as counted by the parser.
pub const PARSE_DEPTH_MAX: usize = 32;
/// The maximum depth of a compiled expression.
pub const EXPRESSION_DEPTH_MAX: usize = 64;
/// The maximum number of columns in a result.
pub const OUTPUTS_MAX: usize = 128;
/// The maximum number of expressions in `group by`.
pub const GROUP_KEYS_MAX: usize = 8;
/// The maximum number of distinct aggregates in a query.
pub const AGGREGATES_MAX: usize = 64;
/// The maximum number of expressions in `order by`.
pub const ORDERS_MAX: usize = 8;
/// The row limit of a query without a `limit` clause.
pub const ROWS_DEFAULT: usize = 1_000;
/// The maximum number of rows in a result.
pub const ROWS_MAX: usize = 10_000;
/// The maximum number of groups in a query.
pub const GROUPS_MAX: usize = 100_000;
/// The minimum group size. A statistic over fewer patients is treated as disclosing them. The lake
/// uses the same minimum.
pub const GROUP_PATIENTS_MIN: usize = 5;
/// Maximum number of patients whose consents are read concurrently by one scan task of a device
/// query.
pub const PATIENTS_AT_ONCE_MAX: usize = 64;
/// The maximum number of facilities for which a query computes rows.
pub const FACILITIES_MAX: usize = 1_000;
/// The number of rows read before yielding to other tasks.
pub const PAGE_ROWS: usize = 1_000;
/// A query reads one more page between yields for each such interval that it has been running, in
/// milliseconds.
pub const EXTRA_PAGE_INTERVAL_MS: i64 = 250;
/// The maximum number of key ranges that one scan reads concurrently.
pub const PARTS_MAX: usize = 8;
/// The maximum number of concurrent queries per process. Further queries are rejected with a retry
/// hint.
pub const QUERIES_IN_FLIGHT_MAX: usize = 16;
/// The retry hint for a query rejected because of overload, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 200;
/// The maximum duration of a query, in milliseconds. It is shorter than the lifetime of a snapshot,
/// so a result always comes from one version.
pub const DEADLINE_MS: u64 = 4_500;
/// The time that the first query waits for the backfill of missing entity summary rows, in
/// milliseconds.
pub const FILL_WAIT_MS: u64 = 250;
/// The maximum size of the query text in an audit record, in bytes.
pub const AUDIT_TEXT_BYTES_MAX: usize = 1_024;

const _: () = assert!(DEADLINE_MS * 1_000 < actors_store::limits::TRANSACTION_WINDOW_MICROS_MAX);
const _: () = assert!(ROWS_DEFAULT <= ROWS_MAX);
const _: () = assert!(PAGE_ROWS <= actors_store::limits::RANGE_ITEMS_MAX);
const _: () = assert!(AUDIT_TEXT_BYTES_MAX + 256 < actors_runtime::limits::NAME_BYTES_MAX);

/// The resource limits of one query. They are capped by the constants in this module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueryLimits {
    /// The maximum number of result rows.
    pub rows_max: usize,
    /// The maximum number of groups.
    pub groups_max: usize,
    /// The maximum duration, in milliseconds.
    pub deadline_ms: u64,
}

impl Default for QueryLimits {
    fn default() -> Self {
        Self { rows_max: ROWS_MAX, groups_max: GROUPS_MAX, deadline_ms: DEADLINE_MS }
    }
}

impl QueryLimits {
    /// Clamps these limits to the constants in this module.
    #[must_use]
    pub(crate) fn bounded(self) -> Self {
        Self {
            rows_max: self.rows_max.clamp(1, ROWS_MAX),
            groups_max: self.groups_max.clamp(1, GROUPS_MAX),
            deadline_ms: self.deadline_ms.clamp(1, DEADLINE_MS),
        }
    }
}
