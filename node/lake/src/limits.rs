//! Every limit of the lake, by name.

/// Rows of one file at most. A file is held in memory while it is written or merged.
pub const FILE_ROWS_MAX: usize = 400_000;
/// So many files of one day are merged when there are as many of about one size.
pub const FILES_ALIKE_MAX: usize = 6;
/// A file of a day gone by is merged with the others when nothing was written for so long.
pub const DAY_QUIET_MS: i64 = 10 * 60 * 1000;
/// Days that are merged after one batch, so that the next one need not wait.
pub const MERGES_AT_ONCE_MAX: usize = 4;
/// Commits between two checkpoints of a log: as many files an outside query reads at most.
pub const COMMITS_TO_CHECKPOINT: u64 = 20;
/// Keys of rows that are held in memory to find what a new statement replaces; those of further
/// files are read from them.
pub const KEYS_HELD_MAX: usize = 8_000_000;
/// Bytes of files that are merged into one. What is sealed takes as much memory as it has bytes.
pub const FILE_BYTES_MAX: i64 = 128 * 1024 * 1024;
/// Bytes that one batch holds in memory, about. One that would be larger is made of fewer records.
pub const BATCH_BYTES_MAX: usize = 128 * 1024 * 1024;
/// What a row takes of them, about, besides a message.
pub const ROW_BYTES: usize = 512;
/// Audit records of the first batch. Each that fits lets the next one have twice as many.
pub const BATCH_RECORDS_FIRST: u64 = 500;
/// Audit records that one batch covers at most.
pub const BATCH_RECORDS_MAX: u64 = 20_000;
/// Records that are read from one snapshot of the store, which lives for seconds only.
pub const ENTITIES_A_SNAPSHOT: usize = 20;
/// Rows of a copy for research that are written together.
pub const RESEARCH_ROWS_AT_ONCE: usize = 200_000;
/// Between two batches, when there is news.
pub const BATCH_INTERVAL_MS: u64 = 3_000;
/// How long an erasure waits for a lake before it reports the lake as not reached.
pub const ERASURE_WAIT_MS: u64 = 10_000;
/// How long a failed batch rests before it is tried again.
pub const RETRY_INTERVAL_MS: u64 = 30_000;
/// Rows of a hospital's census that are told at once: hours of the past times wards.
pub const CENSUS_ROWS_MAX: i64 = 500_000;
/// The census of these last hours is told with every batch, microseconds.
pub const CENSUS_SOON_MICROS: i64 = 48 * 3_600 * 1_000_000;
/// The census of the time before is told so often at most, microseconds.
pub const CENSUS_REST_MICROS: i64 = 60 * 1_000_000;
/// Patients whose places are held in memory, so that their values need no look at the record.
pub const WHEREABOUTS_HELD_MAX: usize = 20_000;
/// Versions stay readable for so long, unless the site says otherwise.
pub const HISTORY_HOURS: u64 = 7 * 24;
/// How often old files and versions are looked for.
pub const FORGET_INTERVAL_MS: i64 = 3_600 * 1000;
/// Questions that wait for news at a time.
pub const ASKED_MAX: usize = 64;
/// Messages that are remembered as being in the lake, so that further commands of them cost
/// nothing.
pub const MESSAGES_HELD_MAX: usize = 200_000;
/// Records of one person that are followed through merges.
pub const JOINED_RECORDS_MAX: usize = 100;
/// Entities that reconciliation lists in memory at a time, unless one partition has more.
pub const RECONCILE_ENTITIES_MAX: usize = 200_000;
/// Journal events that one pass of reconciliation compares, unless one partition has more.
pub const RECONCILE_EVENTS_MAX: u64 = 1_000_000;
/// Journal events of one entity that reconciliation turns into rows at a time.
pub const RECONCILE_CHUNK_EVENTS: u64 = 10_000;
/// Attempts of a pass that erasures or transient errors interrupt.
pub const RECONCILE_ATTEMPTS_MAX: usize = 5;
/// Changes of files that wait for being copied into a bucket. Beyond them all is compared anew.
pub const COPY_CHANGES_MAX: usize = 20_000;
/// Bytes of files that may be written over by others: they are held until they are copied.
pub const REPLACED_BYTES_MAX: usize = 1024;
/// Seconds after which a copy that failed goes on.
pub const COPY_RETRY_SECONDS: u64 = 30;
