//! Every limit of the runtime, by name (LIM-1). Past one, callers get `Overloaded`.

/// Commands of one entity that may wait or be in flight at once.
pub const ENTITY_IN_FLIGHT_MAX: u32 = 512;
/// Commands of one node that may wait or be in flight at once.
pub const NODE_IN_FLIGHT_MAX: usize = 16_384;
/// Units that may wait for the committer.
pub const COMMIT_QUEUE_UNITS_MAX: usize = 32_768;
/// Units in one transaction.
pub const BATCH_UNITS_MAX: usize = 4_096;
/// Bytes of mutations after which a batch is closed.
pub const BATCH_BYTES_WANTED_MAX: usize = 1_000_000;
/// Reads of one kind that a batch has under way at once, before it is sent.
pub const BATCH_READS_AT_ONCE_MAX: usize = 256;
/// Owner rows that a batch may read for each that it needs, to get them all with one read.
pub const OWNERS_READ_ALONG_MAX: usize = 16;
/// Time that the store should take for one batch, where smaller ones end sooner, microseconds.
pub const BATCH_MICROS_WANTED_MAX: u64 = 25_000;
/// How long it is believed what batches of a size took, microseconds.
pub const BATCH_TIME_KNOWN_MICROS_MAX: u64 = 10_000_000;
/// Bytes above which bodies are written ahead of the atomic commit that refers to them.
pub const UNIT_INLINE_BYTES_MAX: usize = 2_000_000;
/// Bytes of the rows of one decision up to which they are laid together in memory.
pub const ROWS_TOGETHER_BYTES_MAX: usize = 16_384;
/// Bytes of a value stored in place; longer ones are stored by digest in chunks.
pub const VALUE_INLINE_BYTES_MAX: usize = 90_000;
/// Bytes of one staging transaction.
pub const STAGE_BYTES_MAX: usize = 900_000;
/// Room that an idle actor keeps for the names of commands whose marks are not durable yet.
pub const RECENT_COMMANDS_KEPT: usize = 1;
/// Commands of one entity of which its actor knows that they have a mark, in two bytes each. An
/// entity with more has a mark looked up for every command.
pub const MARKS_KNOWN_MAX: usize = 4_096;
/// Marks that are listed for each that was looked up; so many rows of a range cost about one read.
pub const MARKS_LISTED_PER_READ: usize = 32;
/// Messages that one decision may send.
pub const SENDS_PER_COMMAND_MAX: usize = 1_023;
/// Outbox messages that may wait in one lane in memory; more wait in the store.
pub const OUTBOX_LANE_MAX: usize = 1_024;
/// Commands of one source to one entity that wait for each other on a node that sends them on.
pub const ORDER_LINE_MAX: usize = 1_024;
/// Tables that keep their order, so that few commands meet at one lock.
pub const ORDER_TABLES: usize = 64;
/// Lanes of the outbox dispatcher; messages of one sender share a lane and keep their order.
pub const OUTBOX_LANES: usize = 64;
/// Journal rows that one step of a reattribution of device values reads.
pub const REATTRIBUTION_ROWS_MAX: usize = 256;
/// Values after which such a step reads no further row.
pub const REATTRIBUTION_VALUES_MAX: usize = 512;
/// Bytes of journal rows after which such a step reads no further row.
pub const REATTRIBUTION_BYTES_MAX: usize = 1 << 20;
/// Timers fired per shard and turn.
pub const TIMERS_PER_TURN_MAX: usize = 256;
/// How often a node whose store is full looks whether there is room again, in milliseconds.
pub const ROOM_LOOK_MS: u64 = 1_000;
/// Entities that the passivator may be told about at once; the rest waits for its sweep.
pub const PASSIVATION_QUEUE_MAX: usize = 4_096;
/// Keys of one page when a range is read to its end.
pub const PAGE_ITEMS_MAX: usize = 1_000;
/// Events that are folded again to repeat an answer; behind more of them a repeat is told without.
pub const REPEAT_EVENTS_MAX: u64 = 4_096;
/// Journal rows that a timeline or replay reads for one request.
pub const REPLAY_ROWS_MAX: usize = 1_000_000;
/// Bytes of a source, a command id, a principal, a purpose or an operation, each.
pub const NAME_BYTES_MAX: usize = 2_048;
/// Shortest retry hint that goes with `Overloaded`, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 50;
/// Longest retry hint, in milliseconds.
pub const RETRY_AFTER_MS_MAX: u64 = 2_000;
/// Bulk commands in flight that are always let in, however slow the node was lately.
pub const ADMISSION_BULK_FLOOR: usize = 1_536;
/// Bulk in flight is held to what the node settles in this time, in milliseconds.
pub const ADMISSION_QUEUE_TARGET_MS: u64 = 100;
/// How often the room for bulk is fitted to the node's pace, in milliseconds.
pub const ADMISSION_INTERVAL_MS: u64 = 100;
/// Transactions of the committer in flight at once.
pub const COMMITS_IN_FLIGHT_MAX: usize = 4;
/// Share of the commands in flight that make a batch, as a divisor.
pub const BATCH_SHARE_DIVISOR: usize = 4;
/// Units of a batch that hardly earns the sync that it costs: up to so many, half of the commands
/// in flight make one.
pub const BATCH_UNITS_FEW: usize = 48;
/// Entities that one audit record may point to.
pub const TOUCHED_MAX: usize = 10_000;
/// Bytes of the set of patients in one audit record. The rest of the record's 64 KiB is for its
/// five names.
pub const PATIENT_SET_BYTES_MAX: usize = 48 * 1_024;
/// Patients per bucket from which an audit record is indexed by bucket instead of by patient.
pub const BUCKET_PATIENTS_MIN: usize = 16;
/// Audit leaves between heads that are kept for good.
pub const HEAD_INTERVAL_LEAVES: usize = 1_024;
/// Entities of one kind that write a snapshot before they sleep, at once.
pub const PASSIVATIONS_AT_ONCE_MAX: usize = 256;
/// Events behind its snapshot with which an entity sleeps without writing another: loading reads
/// the journal anyway.
pub const PASSIVATION_EVENTS_MAX: u32 = 32;
/// Share of the resident entities, as a divisor, that are drowsy rather than kept by the policy.
pub const DROWSY_SHARE_DIVISOR: u64 = 16;
/// How often the passivator looks for who is idle when nobody needs room, in milliseconds.
pub const PASSIVATION_TURN_MS: u64 = 250;
/// Pause before the passivator looks again for room that it did not find, in milliseconds.
pub const PASSIVATION_PAUSE_MS: u64 = 10;
/// Turns in which the passivator looks at every resident entity once, if those are not too many.
pub const SWEEP_TURNS: usize = 16;
/// Entities that the passivator looks at in one turn.
pub const SWEEP_SLOTS_MAX: usize = 4_096;
/// Share of the wanted residents, as a divisor, by which they may grow before entities that sleep
/// are refused; or the commands in flight of the node, if those are more.
pub const RESIDENT_MARGIN_DIVISOR: u64 = 4;

/// Journal bytes of the states that readers can look at again without folding them anew.
pub const KNOWN_STATES_BYTES_MAX: usize = 16 << 20;
/// What a known state counts for besides its journal, bytes.
pub const KNOWN_STATE_BYTES: usize = 1 << 10;
/// Longest time for which a state is known that nobody looks at, milliseconds.
pub const KNOWN_STATE_MS_MAX: u64 = 120_000;
/// Parts of the known states, each behind a lock of its own.
pub const KNOWN_STATES_PARTS: usize = 16;

/// Shards of which a node may have to hear at once that they are another's: as many as there are.
pub const SHARDS_LOST_MAX: usize = 1 << 16;
/// First pause before a command for a shard on the move is tried again, milliseconds.
pub const FORWARD_PAUSE_MS: u64 = 2;
/// Longest such pause, milliseconds.
pub const FORWARD_PAUSE_MS_MAX: u64 = 100;
/// How often a shard that closes looks whether its last commands are settled, milliseconds.
pub const CLOSE_PAUSE_MS: u64 = 5;

/// Bytes of a call to another node: a bundle of the largest size, and what was read from it.
pub const REMOTE_CALL_BYTES_MAX: usize = 128 << 20;
/// Bytes of an answer to another node: the whole state of the largest entity.
pub const REMOTE_ANSWER_BYTES_MAX: usize = 128 << 20;

/// Entities of this node that may be held for groups of other nodes at once.
pub const GROUP_HOLDS_MAX: usize = 4_096;
/// Names of holds that are over and are still known, so that a late call for one does nothing.
pub const GROUP_HOLDS_REMEMBERED_MAX: usize = 8_192;
/// Bytes of the name of a hold.
pub const GROUP_HOLD_NAME_BYTES_MAX: usize = 256;
/// Members of one group that are held on other nodes.
pub const GROUP_MEMBERS_MAX: usize = 1_024;
/// Bytes that the members of one group write, if some of them are on other nodes.
pub const GROUP_BYTES_MAX: usize = 8_000_000;
/// How long an entity is held before its owner stops waiting for the group, milliseconds.
pub const GROUP_HOLD_MS_MAX: u64 = 10_000;
/// How long a group takes to hold all its members from the first one on another node on,
/// milliseconds.
pub const GROUP_PREPARE_MS_MAX: u64 = 6_000;
/// How long an entity of a shard that closes is still held, milliseconds.
pub const GROUP_CLOSING_MS_MAX: u64 = 250;
/// How often an owner that holds an entity looks whether its shard closes, and pause before a mark
/// is renewed again, milliseconds.
pub const GROUP_PAUSE_MS: u64 = 50;
/// Other records of a merge that are read for an access decision. Beyond that access is refused.
pub const MERGED_RECORDS_MAX: usize = 1_024;

const _: () = assert!(GROUP_PREPARE_MS_MAX < GROUP_HOLD_MS_MAX);
const _: () = assert!(GROUP_BYTES_MAX < actors_store::limits::TRANSACTION_BYTES_MAX);
const _: () = assert!(NODE_IN_FLIGHT_MAX < COMMIT_QUEUE_UNITS_MAX);
const _: () = assert!(VALUE_INLINE_BYTES_MAX < actors_store::limits::VALUE_BYTES_MAX);
const _: () = assert!(
    UNIT_INLINE_BYTES_MAX + BATCH_BYTES_WANTED_MAX < actors_store::limits::TRANSACTION_BYTES_MAX
);
