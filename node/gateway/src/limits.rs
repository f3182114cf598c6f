//! The limits of the gateways (LIM-1).

/// The maximum number of groups of differences that a reconciliation lists for one component.
/// Further groups are only counted.
pub const RECONCILE_GROUPS_MAX: usize = 1_000;
/// The maximum number of attempts for a search index repair that conflicts with concurrent commits.
pub const RECONCILE_ATTEMPTS_MAX: usize = 8;
/// The number of index rows that a reconciliation reads concurrently, or repairs in one
/// transaction.
pub const RECONCILE_ROWS_AT_ONCE: usize = 200;

/// The maximum size of an HL7 v2 message, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The maximum size of an HTTP request body, in bytes.
pub const BODY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The maximum number of concurrent MLLP connections.
pub const MLLP_CONNECTIONS_MAX: usize = 1_024;
/// The maximum number of concurrent HTTP requests.
pub const HTTP_IN_FLIGHT_MAX: usize = 4_096;
/// The maximum number of messages per device per minute. At 100 per second, this is more than
/// monitors send.
pub const DEVICE_MESSAGES_PER_MINUTE_MAX: u32 = 6_000;
/// The idle timeout of an MLLP connection, in seconds.
pub const MLLP_IDLE_SECONDS_MAX: u64 = 3_600;
/// The size in bytes of the largest quarantined item under the default limits. Quarantine itself
/// never truncates.
pub const QUARANTINE_BYTES_MAX: usize = BODY_BYTES_MAX;
/// The maximum number of items on a page of a listing.
pub const PAGE_ITEMS_MAX: usize = 1_000;
/// The maximum number of entries in a bundle.
pub const BUNDLE_ENTRIES_MAX: usize = 20_000;
/// The maximum number of quarantined items scanned per page when filtering by patient.
pub const QUARANTINE_SCANNED_MAX: usize = 1_000;
/// The maximum number of candidates per blocking key that a patient is compared with.
pub const BLOCKING_CANDIDATES_MAX: usize = 200;
/// The maximum number of records that a duplicate search caches in memory.
pub const MATCH_RECORDS_CACHED_MAX: usize = 20_000;
/// The maximum number of patients scanned for one page of possible duplicates.
pub const DUPLICATES_SCANNED_MAX: usize = 1_000;
/// The maximum number of patients in a `$match` response.
pub const MATCHES_MAX: usize = 100;
/// The interval between automatic merge runs, if enabled, in seconds.
pub const AUTO_MERGE_INTERVAL_SECONDS: u64 = 600;
/// How long a query waits for the index backfill of legacy records, in milliseconds. The backfill
/// continues afterwards.
pub const FILL_WAIT_MS: u64 = 1_000;
/// How long a search waits for data just stored by nodes of an earlier release to be indexed, in
/// milliseconds.
pub const CATCH_UP_WAIT_MS: u64 = 5_000;
/// The interval in milliseconds between polls for data stored by nodes of an earlier release, while
/// no search is running.
pub const LEGACY_WRITERS_POLL_MS: u64 = 500;

const _: () = assert!(QUARANTINE_BYTES_MAX >= MESSAGE_BYTES_MAX);

/// The maximum number of merged records that a read of one patient follows.
pub const MERGED_RECORDS_MAX: usize = 64;

/// The maximum number of audit records read in one batch to update the access baseline.
pub const BASELINE_RECORDS_PER_BATCH_MAX: usize = 50_000;

/// The interval between access baseline batches, in milliseconds.
pub const BASELINE_INTERVAL_MS: u64 = 5_000;

/// The maximum number of audit records that a watcher (an alert feed subscriber) scans per shard in
/// one poll. If there are more, it is sent all open alerts again instead.
pub const WATCH_RECORDS_MAX: usize = 10_000;

/// The maximum number of changes queued for one watcher.
pub const WATCH_QUEUE_MAX: usize = 256;

/// The interval in milliseconds at which a watcher polls for raised, closed or reassigned alerts.
pub const WATCH_ALERTS_INTERVAL_MS: u64 = 200;

/// The maximum number of patients that a watcher reads or queries concurrently.
pub const WATCH_PATIENTS_AT_ONCE_MAX: usize = 64;

/// The interval in milliseconds at which a watcher polls for all other changes.
pub const WATCH_INTERVAL_MS: u64 = 1_000;

/// The retry hint for a rejected request, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 1_000;
