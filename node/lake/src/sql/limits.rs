//! Limits on SQL queries.

/// Maximum number of queries queued for the warehouse program (`medulla-warehouse`).
pub const QUERIES_QUEUED_MAX: usize = 64;
/// How long a query waits for the lake to catch up, in milliseconds. A lake that is still being
/// built will not catch up within this time.
pub const FRESH_WAIT_MS: u64 = 10_000;
/// Time allowed beyond a query's own time limit, for queueing and for the response, in
/// milliseconds.
pub const REPLY_GRACE_MS: u64 = 30_000;
/// Maximum size of a query request, in bytes.
pub const QUERY_BYTES_MAX: usize = 128 * 1024;
/// Maximum number of result rows over HTTP.
pub const RESULT_ROWS_MAX: usize = 50_000;
/// Time limit of a query over HTTP, in seconds.
pub const QUERY_SECONDS_MAX: u64 = 60;
/// Minimum number of people per group when only aggregates may be returned.
pub const GROUP_SIZE_MIN: u64 = 5;
/// Maximum number of records with consents or labels that one query loads concurrently.
pub const DECISIONS_AT_ONCE_MAX: usize = 32;
/// Maximum length of the query text in an audit record, in bytes.
pub const AUDIT_TEXT_BYTES_MAX: usize = 1_024;

const _: () = assert!(AUDIT_TEXT_BYTES_MAX + 256 < actors_runtime::limits::NAME_BYTES_MAX);
