//! Named constants for all limits of the lake.

/// Maximum number of rows per file. A file is held in memory while it is written or compacted.
pub const FILE_ROWS_MAX: usize = 400_000;
/// Number of similarly sized files of one day that triggers compaction.
pub const SIMILAR_FILES_MAX: usize = 6;
/// Idle time after which the files of a past day are compacted, in milliseconds.
pub const DAY_QUIET_MS: i64 = 10 * 60 * 1000;
/// Maximum number of a table's partitions (one per day or month) that are compacted after one
/// batch, so that the next batch is not delayed.
pub const MERGES_AT_ONCE_MAX: usize = 4;
/// Number of commits between checkpoints, which bounds the log files that an external query reads.
pub const COMMITS_TO_CHECKPOINT: u64 = 20;
/// Maximum number of row keys cached for finding the rows that an update replaces. The keys of
/// files that are not cached are read from disk.
pub const KEYS_CACHED_MAX: usize = 8_000_000;
/// Maximum total size of the files compacted into one. Encrypted data does not compress, so it
/// needs as much memory as its file size.
pub const FILE_BYTES_MAX: i64 = 128 * 1024 * 1024;
/// Approximate memory limit of one batch, in bytes. A larger batch is replanned with fewer records.
pub const BATCH_BYTES_MAX: usize = 128 * 1024 * 1024;
/// Estimated memory per row in bytes, excluding any raw message.
pub const ROW_BYTES: usize = 512;
/// Maximum number of audit records in the first batch. The limit doubles after each batch that fits
/// in memory.
pub const BATCH_RECORDS_FIRST: u64 = 500;
/// Maximum number of audit records per batch.
pub const BATCH_RECORDS_MAX: u64 = 20_000;
/// Number of entities read from one store snapshot, which is valid for only a few seconds.
pub const ENTITIES_PER_SNAPSHOT: usize = 20;
/// Number of rows of a research export that are written together.
pub const RESEARCH_ROWS_AT_ONCE: usize = 200_000;
/// Interval between batches when there are new changes, in milliseconds.
pub const BATCH_INTERVAL_MS: u64 = 3_000;
/// How long an erasure waits for a lake to apply it before reporting that the lake was not reached,
/// in milliseconds.
pub const ERASURE_WAIT_MS: u64 = 10_000;
/// Delay before a failed batch is retried, in milliseconds.
pub const RETRY_INTERVAL_MS: u64 = 30_000;
/// Maximum number of census rows (past hours times wards) written at once for a hospital.
pub const CENSUS_ROWS_MAX: i64 = 500_000;
/// The recent period whose census is rewritten with every batch, in microseconds.
pub const CENSUS_RECENT_MICROS: i64 = 48 * 3_600 * 1_000_000;
/// Minimum interval between rewrites of census hours older than `CENSUS_RECENT_MICROS`, in
/// microseconds.
pub const CENSUS_BACKFILL_GAP_MICROS: i64 = 60 * 1_000_000;
/// Maximum number of patients whose location history is cached, so that their observations can be
/// written without loading the record.
pub const PATIENTS_CACHED_MAX: usize = 20_000;
/// Default retention of table versions, in hours. The site can configure another value.
pub const HISTORY_HOURS: u64 = 7 * 24;
/// Interval between deletions of expired files and versions, in milliseconds.
pub const VACUUM_INTERVAL_MS: i64 = 3_600 * 1000;
/// Maximum number of queued refresh requests.
pub const REFRESH_REQUESTS_MAX: usize = 64;
/// Maximum number of raw messages remembered as already written, so that a message that produced
/// several commands is written only once.
pub const MESSAGES_CACHED_MAX: usize = 200_000;
/// Maximum number of records of one person that are followed through merges.
pub const MERGED_RECORDS_MAX: usize = 100;
/// Maximum number of entities that reconciliation lists in memory at a time. A hash partition of
/// entities is never split, so a single large partition can exceed this limit.
pub const RECONCILE_ENTITIES_MAX: usize = 200_000;
/// Maximum number of journal events that one pass of reconciliation compares. A hash partition of
/// entities is never split, so a single large partition can exceed this limit.
pub const RECONCILE_EVENTS_MAX: u64 = 1_000_000;
/// Journal events of one entity that reconciliation turns into rows at a time.
pub const RECONCILE_CHUNK_EVENTS: u64 = 10_000;
/// Maximum number of attempts at a reconciliation pass. A pass is retried when an erasure or a
/// transient error interrupts it.
pub const RECONCILE_ATTEMPTS_MAX: usize = 5;
/// Maximum number of file changes queued for replication to a bucket. On overflow, all tables are
/// compared again.
pub const COPY_CHANGES_MAX: usize = 20_000;
/// Maximum size of a file that may later be overwritten. The content of such files is kept in
/// memory until it is replicated.
pub const REPLACED_BYTES_MAX: usize = 1024;
/// Delay before failed replication is retried, in seconds.
pub const COPY_RETRY_SECONDS: u64 = 30;
