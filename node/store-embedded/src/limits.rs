//! Limits and sizes of the embedded store, and the relations between them (LIM-1). The limits of
//! the store interface (keys, values, transactions, the version window) are in
//! `actors_store::limits`.
//!
//! The overlay is the store's memtable and consists of parts, which are sorted, immutable sets of
//! rows. A checkpoint writes the overlay to a run (SSTable).

/// The maximum number of commits queued for the log. Beyond it, callers get `Overloaded`.
pub const QUEUE_COMMITS_MAX: usize = 8_192;
/// The maximum size of commits queued for the log, in bytes. Beyond it, callers get `Overloaded`.
pub const QUEUE_BYTES_MAX: usize = 64 << 20;
/// The maximum number of commits in a batch (one log record, one sync).
pub const BATCH_COMMITS_MAX: usize = 4_096;
/// The size in bytes at which a batch is closed. A single larger commit is still accepted.
pub const BATCH_BYTES_MAX: usize = 1 << 20;
/// The maximum number of batches awaiting a sync. Beyond it, the writer blocks.
pub const SYNC_BATCHES_MAX: usize = 4;
/// The maximum number of commits in a batch that the writer syncs itself when the store is
/// otherwise idle, which saves a thread switch.
pub const SYNC_AT_ONCE_COMMITS_MAX: usize = 2;
/// The maximum size of a batch that the writer syncs itself, in bytes.
pub const SYNC_AT_ONCE_BYTES_MAX: usize = 64 << 10;
/// The delay before retrying a checkpoint that ran out of disk space, in microseconds.
pub const CHECKPOINT_RETRY_MICROS: u64 = 1_000_000;
/// The retry delay suggested to callers during overload, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 10;
/// The maximum number of keys retained for conflict detection. Beyond it, the oldest writes are
/// dropped early, which shortens the time in which a transaction can commit.
pub const RESOLVER_KEYS_MAX: usize = 1 << 20;
/// The maximum number of bytes retained for conflict detection. Beyond it, the oldest writes are
/// dropped early, which shortens the time in which a transaction can commit.
pub const RESOLVER_BYTES_MAX: usize = 256 << 20;
/// The maximum number of unsorted rows that are searched linearly in a batch under construction.
pub const BATCH_UNSORTED_MAX: usize = 64;
/// The number of slots in the pre-filter for conflict detection; a power of two.
pub const RESOLVER_FILTER_SLOTS: usize = 1 << 18;
/// Default length of a log segment, in bytes.
pub const SEGMENT_BYTES_DEFAULT: u64 = 16 << 20;
/// Default size of the overlay at which it is written to the index, in bytes.
pub const OVERLAY_BYTES_DEFAULT: usize = 192 << 20;
/// The factor by which the active overlay may exceed its normal size while the frozen overlay is
/// being written.
pub const OVERLAY_GROWTH_MAX: usize = 3;
/// The number of similar-sized overlay parts that are merged into one.
pub const PARTS_MERGED: usize = 8;
/// The maximum number of rows in a merged part. Larger merges cost more than they save.
pub const PART_ROWS_MAX: usize = 1 << 18;
/// The maximum number of rows that the writer merges itself while a sync is in progress.
pub const PART_ROWS_AT_ONCE_MAX: usize = 4 << 10;
/// The maximum number of parts in the active overlay. Beyond it, the writer merges before
/// continuing.
pub const PARTS_MAX: usize = 48;
/// The number of rows that recovery collects before sorting them into a part.
pub const RECOVERED_ROWS_MAX: usize = 1 << 17;
/// Recovered data is checkpointed immediately if it reaches the overlay size divided by this value.
/// That frees the memory, and the next startup need not replay the data again.
pub const RECOVERED_SHARE_DIVISOR: usize = 8;
/// The maximum number of bytes of small records that recovery collects before creating a part.
pub const RECOVERED_EXTRA_BYTES_MAX: usize = 16 << 20;
/// The minimum size in bytes of a chunk (a buffer of keys and values in the overlay) that is kept
/// unchanged when parts are merged. Rows of smaller chunks are packed into a new chunk.
pub const CHUNK_KEPT_BYTES: usize = 32 << 10;
/// The size of the buffers into which a range read copies its keys and values, in bytes.
pub const PAGE_CHUNK_BYTES: usize = 16 << 10;
/// The number of preallocated log segments kept ready for the writer.
pub const READY_SEGMENTS: usize = 1;
/// The maximum number of finished log segments kept for reuse.
pub const SPARE_SEGMENTS_MAX: usize = 24;
/// The number of log segments since the last checkpoint that triggers the next one.
pub const LOG_SEGMENTS_MAX: u64 = 16;
/// Target size of a block of a run, in bytes.
pub const RUN_BLOCK_BYTES: usize = 8 << 10;
/// The maximum number of blocks per run that are cached after key lookups.
pub const RUN_BLOCKS_CACHED: usize = 16;
/// The number of similar-sized runs that are merged into one.
pub const RUNS_MERGED: usize = 6;
/// The alignment of log records, in bytes. It ensures that no write touches a page that contains an
/// acknowledged record.
pub const RECORD_ALIGNMENT_BYTES: usize = 4_096;

const _: () = assert!(RESOLVER_FILTER_SLOTS.is_power_of_two());
const _: () = assert!(PART_ROWS_AT_ONCE_MAX <= PART_ROWS_MAX);
const _: () = assert!(BATCH_COMMITS_MAX <= 1 << 16, "the order in a batch is 16 bits wide");
const _: () = assert!(BATCH_COMMITS_MAX <= QUEUE_COMMITS_MAX);
const _: () = assert!(BATCH_BYTES_MAX <= QUEUE_BYTES_MAX);
const _: () = assert!(actors_store::limits::TRANSACTION_BYTES_MAX <= QUEUE_BYTES_MAX);
/// The maximum number of attempts to copy a store's log. An attempt fails if a checkpoint releases
/// log segments during the copy.
pub const COPY_TRIES_MAX: usize = 8;
/// The chunk size for copying files, in bytes.
pub const COPY_CHUNK_BYTES: usize = 1 << 20;
/// The size at which a WAL archive file is closed, in bytes.
pub const WAL_ARCHIVE_PART_BYTES: u64 = 256 << 20;
/// The number of WAL archive bytes that are replayed onto a backup between two checkpoints.
pub const REPLAY_BYTES_MAX: usize = 64 << 20;
