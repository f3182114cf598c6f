//! The runtime's limits (LIM-1). Callers that exceed a limit get `Overloaded`.

/// The maximum number of commands waiting or in flight per entity.
pub const ENTITY_IN_FLIGHT_MAX: u32 = 512;
/// The maximum number of commands waiting or in flight per node.
pub const NODE_IN_FLIGHT_MAX: usize = 16_384;
/// The maximum number of units queued for the committer. A unit is the writes of one command.
pub const COMMIT_QUEUE_UNITS_MAX: usize = 32_768;
/// The maximum number of units in one transaction.
pub const BATCH_UNITS_MAX: usize = 4_096;
/// The total size of mutations, in bytes, at which a batch is closed.
pub const BATCH_BYTES_TARGET: usize = 1_000_000;
/// The maximum number of concurrent reads of one kind while a batch is prepared.
pub const BATCH_READS_AT_ONCE_MAX: usize = 256;
/// A batch reads the owner rows of its shards with a single range read if that range has at most
/// this many rows for each row needed.
pub const OWNER_READ_AMPLIFICATION_MAX: usize = 16;
/// The target commit time for one batch, in microseconds. It applies only if smaller batches
/// complete sooner.
pub const BATCH_MICROS_TARGET: u64 = 25_000;
/// The time for which the measured cost of a batch size remains valid, in microseconds.
pub const BATCH_COST_AGE_MICROS_MAX: u64 = 10_000_000;
/// The size in bytes above which bodies are written before the atomic commit that refers to them.
pub const UNIT_INLINE_BYTES_MAX: usize = 2_000_000;
/// The maximum size in bytes of a decision's rows that are copied into one contiguous allocation.
pub const ROWS_CONTIGUOUS_BYTES_MAX: usize = 16_384;
/// The maximum size in bytes of an inline value. Larger values are stored in chunks, addressed by
/// digest.
pub const VALUE_INLINE_BYTES_MAX: usize = 90_000;
/// The maximum size in bytes of a transaction that writes the chunks of large values ahead of the
/// commit that refers to them.
pub const STAGE_BYTES_MAX: usize = 900_000;
/// The number of entries that an idle actor keeps allocated in its list of commands whose
/// idempotency records are not yet durable.
pub const RECENT_COMMANDS_KEPT: usize = 1;
/// The maximum number of idempotency keys that an actor caches, at two bytes each. An entity with
/// more keys needs a store lookup for every command.
pub const IDEMPOTENCY_KEYS_CACHED_MAX: usize = 4_096;
/// When an actor lists its idempotency records, it reads at most this many for each individual
/// lookup made so far. A range read of this many rows costs about as much as one lookup.
pub const IDEMPOTENCY_ROWS_PER_READ: usize = 32;
/// The maximum number of messages that one decision may send.
pub const SENDS_PER_COMMAND_MAX: usize = 1_023;
/// The maximum number of outbox messages queued in memory per lane. Further messages wait in the
/// store.
pub const OUTBOX_LANE_MAX: usize = 1_024;
/// The maximum number of commands from one source to one entity that a forwarding node queues to
/// preserve their order.
pub const ORDER_QUEUE_MAX: usize = 1_024;
/// The number of tables of command queues. Several tables reduce lock contention.
pub const ORDER_TABLES: usize = 64;
/// Lanes of the outbox dispatcher; messages of one sender share a lane and keep their order.
pub const OUTBOX_LANES: usize = 64;
/// The maximum number of journal rows read in one step of reattributing device values.
pub const REATTRIBUTION_ROWS_MAX: usize = 256;
/// The number of values after which a reattribution step stops reading.
pub const REATTRIBUTION_VALUES_MAX: usize = 512;
/// The number of journal bytes after which a reattribution step stops reading.
pub const REATTRIBUTION_BYTES_MAX: usize = 1 << 20;
/// The maximum number of timers fired per shard and iteration.
pub const TIMERS_PER_POLL_MAX: usize = 256;
/// The interval at which a node with a full store probes for free space, in milliseconds.
pub const FREE_SPACE_PROBE_MS: u64 = 1_000;
/// The capacity of the passivator's eviction queue. Entities that do not fit are found by its
/// sweep.
pub const PASSIVATION_QUEUE_MAX: usize = 4_096;
/// The page size, in keys, for reading an entire range.
pub const PAGE_ITEMS_MAX: usize = 1_000;
/// The maximum number of events replayed to reconstruct the reply to a duplicate command. If more
/// are needed, the duplicate is reported without a reply.
pub const DUPLICATE_REPLAY_EVENTS_MAX: u64 = 4_096;
/// The maximum number of journal rows read for one timeline or replay request.
pub const REPLAY_ROWS_MAX: usize = 1_000_000;
/// The maximum length in bytes of a source, command id, principal, purpose or operation.
pub const NAME_BYTES_MAX: usize = 2_048;
/// The shortest retry hint returned with `Overloaded`, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 50;
/// Longest retry hint, in milliseconds.
pub const RETRY_AFTER_MS_MAX: u64 = 2_000;
/// The minimum in-flight limit for bulk commands, regardless of recent throughput.
pub const ADMISSION_BULK_FLOOR: usize = 1_536;
/// The target queueing time, in milliseconds. Bulk commands in flight are limited to the number
/// that the node completes in this time.
pub const ADMISSION_QUEUE_TARGET_MS: u64 = 100;
/// The interval at which the bulk limit is adjusted to the node's throughput, in milliseconds.
pub const ADMISSION_INTERVAL_MS: u64 = 100;
/// The maximum number of transactions that the committer has in flight.
pub const COMMITS_IN_FLIGHT_MAX: usize = 4;
/// The divisor applied to the number of commands in flight to get the target batch size.
pub const BATCH_SHARE_DIVISOR: usize = 4;
/// The smallest batch, in units, that justifies a disk sync. Up to this size, the target batch is
/// half of the commands in flight.
pub const BATCH_UNITS_FEW: usize = 48;
/// The maximum number of entities that one audit record may refer to.
pub const TOUCHED_MAX: usize = 10_000;
/// The maximum size in bytes of the patient set in one audit record. The rest of the record's 64
/// KiB is reserved for its source, command id, principal, purpose and operation.
pub const PATIENT_SET_BYTES_MAX: usize = 48 * 1_024;
/// An audit record that lists many patients is indexed by hash bucket instead of by patient if it
/// averages at least this many patients per bucket.
pub const BUCKET_PATIENTS_MIN: usize = 16;
/// The number of audit leaves between permanently retained tree heads.
pub const HEAD_INTERVAL_LEAVES: usize = 1_024;
/// The maximum number of entities of one kind that concurrently write a snapshot before
/// passivation.
pub const PASSIVATIONS_AT_ONCE_MAX: usize = 256;
/// An entity with at most this many events since its last snapshot is passivated without a new
/// snapshot. Loading reads the journal in any case.
pub const PASSIVATION_EVENTS_MAX: u32 = 32;
/// Sets the headroom for passivation: the eviction cache is smaller than the target number of
/// resident entities by the target divided by this value. Resident entities outside the cache are
/// passivation candidates.
pub const CANDIDATE_SHARE_DIVISOR: u64 = 16;
/// The interval at which the passivator scans for idle entities when no capacity is needed, in
/// milliseconds.
pub const PASSIVATION_INTERVAL_MS: u64 = 250;
/// The delay before the passivator retries after failing to free enough capacity, in milliseconds.
pub const PASSIVATION_PAUSE_MS: u64 = 10;
/// The number of iterations in which the passivator scans all resident entities once, subject to
/// the limit per iteration.
pub const SWEEP_ITERATIONS: usize = 16;
/// The maximum number of entities that the passivator scans in one iteration.
pub const SWEEP_SLOTS_MAX: usize = 4_096;
/// The divisor that gives the margin by which resident entities may exceed their target before
/// activations are rejected. The margin is at least the node's limit on commands in flight.
pub const RESIDENT_MARGIN_DIVISOR: u64 = 4;

/// The capacity of the entity state cache, in journal bytes. Readers use cached states without
/// replaying their events.
pub const STATE_CACHE_BYTES_MAX: usize = 16 << 20;
/// The fixed cost of a cached state in addition to its journal, in bytes.
pub const CACHED_STATE_OVERHEAD_BYTES: usize = 1 << 10;
/// The maximum time for which an unused state stays cached, in milliseconds.
pub const STATE_CACHE_IDLE_MS_MAX: u64 = 120_000;
/// The number of partitions of the state cache, each with its own lock.
pub const STATE_CACHE_PARTITIONS: usize = 16;

/// The capacity of the channel that reports lost shards. It equals the number of possible shards.
pub const SHARDS_LOST_MAX: usize = 1 << 16;
/// The initial backoff before retrying a command for a moving shard, in milliseconds.
pub const FORWARD_BACKOFF_MS: u64 = 2;
/// The maximum backoff for such retries, in milliseconds.
pub const FORWARD_BACKOFF_MS_MAX: u64 = 100;
/// The interval at which a closing shard checks whether its remaining commands have completed, in
/// milliseconds.
pub const CLOSE_PAUSE_MS: u64 = 5;

/// The maximum size in bytes of a call to another node. It fits the largest bundle together with
/// the data parsed from it.
pub const REMOTE_CALL_BYTES_MAX: usize = 128 << 20;
/// The maximum size in bytes of a response to another node. It fits the complete state of the
/// largest entity.
pub const REMOTE_RESPONSE_BYTES_MAX: usize = 128 << 20;

/// The maximum number of local entities locked ("held") at one time for atomic groups that other
/// nodes coordinate.
pub const GROUP_HOLDS_MAX: usize = 4_096;
/// The maximum number of finished hold names that are retained so that late calls for them have no
/// effect.
pub const GROUP_HOLDS_REMEMBERED_MAX: usize = 8_192;
/// The maximum length in bytes of a hold name.
pub const GROUP_HOLD_NAME_BYTES_MAX: usize = 256;
/// The maximum number of remote members in one group.
pub const GROUP_MEMBERS_MAX: usize = 1_024;
/// The maximum number of bytes written by a group that has remote members.
pub const GROUP_BYTES_MAX: usize = 8_000_000;
/// The time for which an entity is held before its owner stops waiting for the group, in
/// milliseconds.
pub const GROUP_HOLD_MS_MAX: u64 = 10_000;
/// The maximum time for a group to hold all its members, measured from its first remote member, in
/// milliseconds.
pub const GROUP_PREPARE_MS_MAX: u64 = 6_000;
/// The time for which an entity remains held after its shard starts closing, in milliseconds.
pub const GROUP_CLOSING_MS_MAX: u64 = 250;
/// The interval at which the owner of a held entity checks whether its shard is closing, and the
/// delay before retrying a fencing mark renewal, in milliseconds.
pub const GROUP_PAUSE_MS: u64 = 50;
/// The maximum number of other merged records read for an access decision. Access is denied if
/// there are more.
pub const MERGED_RECORDS_MAX: usize = 1_024;

const _: () = assert!(GROUP_PREPARE_MS_MAX < GROUP_HOLD_MS_MAX);
const _: () = assert!(GROUP_BYTES_MAX < actors_store::limits::TRANSACTION_BYTES_MAX);
const _: () = assert!(NODE_IN_FLIGHT_MAX < COMMIT_QUEUE_UNITS_MAX);
const _: () = assert!(VALUE_INLINE_BYTES_MAX < actors_store::limits::VALUE_BYTES_MAX);
const _: () = assert!(
    UNIT_INLINE_BYTES_MAX + BATCH_BYTES_TARGET < actors_store::limits::TRANSACTION_BYTES_MAX
);
