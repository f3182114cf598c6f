//! Fixed limits of the HTTP gateway, by name (LIM-1). Those that an operator may change are in
//! `crate::limits`.

use crate::limits::BODY_BYTES_MAX;

/// Connections at once; a further one is closed.
pub const CONNECTIONS_MAX: usize = 8_192;
/// Requests in work on one connection of HTTP/2.
pub const STREAMS_MAX: u32 = 128;
/// Milliseconds for the line and headers of a request, from the one before or the beginning.
pub const HEAD_MS_MAX: u64 = 60_000;
/// Bytes of the line and headers of a request.
pub const HEAD_BYTES_MAX: usize = 64 * 1024;
/// Milliseconds without anything of a body that is not yet whole.
pub const BODY_PAUSE_MS_MAX: u64 = 30_000;
/// Bytes of request bodies held in memory at once, over all requests.
pub const BODY_BYTES_IN_FLIGHT_MAX: usize = 512 * 1024 * 1024;
/// Factor by which a gzip body may expand.
pub const GZIP_RATIO_MAX: usize = 200;
/// Bytes to which any gzip body may expand.
pub const GZIP_ALLOWANCE_BYTES: usize = 4 * 1024 * 1024;
/// Bytes kept of a body that is larger than the limit; the rest is never read.
pub const REFUSED_PREFIX_BYTES_MAX: usize = 64 * 1024;
/// Bytes of an answer that is written in XML, for people or packed.
pub const ANSWER_BYTES_MAX: usize = 512 * 1024 * 1024;
/// Resources that one conditional deletion may take, where the client says that there are several.
pub const CONDITIONAL_DELETES_MAX: usize = 100;
/// Versions on one page of a history.
pub const HISTORY_ENTRIES_MAX: usize = 1_000;
/// Versions on a page of a history that names no number.
pub const HISTORY_ENTRIES: usize = 50;
/// Versions that are looked at for one page of a history.
pub const HISTORY_LOOKED_AT_MAX: usize = 10_000;
/// Owners that are asked at the same time about what a history shows.
pub const OWNERS_ASKED_AT_ONCE_MAX: usize = 16;
/// Requests of which the answer is fetched later: those in work and those that wait.
pub const LATER_ANSWERS_MAX: usize = 256;
/// Bytes of an answer that is kept until somebody fetches it.
pub const LATER_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Seconds that it is kept.
pub const LATER_SECONDS_MAX: i64 = 3_600;
/// Bytes of a form in a `POST _search`.
pub const FORM_BYTES_MAX: usize = 60 * 1024;
/// Bytes of the principal's name, the purpose or a command id in a header.
pub const HEADER_BYTES_MAX: usize = 256;
/// Alert watchers at once.
pub const WATCHERS_MAX: usize = 64;
/// Resources that a search looks at for one page; it goes on with the next one.
pub const SEARCH_LOOKED_AT_MAX: usize = 20_000;
/// Matches up to which a search counts all of them without being asked to.
pub const SEARCH_COUNTED_MAX: usize = 50;
/// Matches that a search puts into an order of which there are no rows, or counts.
pub const SEARCH_SORTED_MAX: usize = 100_000;
/// Resources to which a chain leads that are looked up one by one; of more, each is asked.
pub const CHAIN_MATCHES_MAX: usize = 200;
/// Resources that come along with a page of matches.
pub const INCLUDED_MAX: usize = 5_000;
/// Codes of observations whose rows are read side by side.
pub const CODES_TOGETHER_MAX: usize = 4_096;
/// Resources in an answer with everything of a patient.
pub const EVERYTHING_RESOURCES_MAX: usize = 20_000;
/// Records joined into one patient that a read follows.
pub const JOINED_RECORDS_MAX: usize = 64;
/// Writes of one command of a batch.
pub const BATCH_WRITES_MAX: usize = 500;
/// Owners that a batch is stored at, at the same time.
pub const BATCH_OWNERS_AT_ONCE_MAX: usize = 16;
/// Milliseconds from the arrival of a bundle in which its entries wait for room on a full node.
pub const BUNDLE_ROOM_MS_MAX: u64 = 60_000;
/// Bytes of a body from which on it is parsed outside the tasks that answer requests.
pub const PARSE_INLINE_BYTES_MAX: usize = 256 * 1024;
/// Bytes of a body that goes into the commit of its command; a longer one is archived before.
pub const ARCHIVE_INLINE_BYTES_MAX: usize = 64 * 1024;
/// Items of one timeline.
pub const TIMELINE_ITEMS_MAX: usize = 10_000;
/// Items of one kind of resource in a summary of a patient.
pub const SUMMARY_ITEMS_MAX: usize = 50;
/// Audit records that one request reads of one entity.
pub const TRAIL_RECORDS_MAX: usize = 100_000;
/// Patients on one page of the breach list.
pub const BREACH_PATIENTS_MAX: usize = 1_000_000;
/// Records that are judged for one page of the list of patients; the next page continues there.
pub const LIST_LOOKED_AT_MAX: usize = 5_000;
/// Patients of a disclosure that an AuditEvent names, besides those that a search asks for.
pub const EVENT_PATIENTS_MAX: usize = 100;
/// Audit records that a review looks at.
pub const REVIEW_RECORDS_MAX: usize = 500_000;
/// Audit records behind the last reader that a question of unusual accesses reads itself.
pub const HABIT_RECORDS_MAX: usize = 200_000;
/// Audit records that are read in one turn for what people usually do.
pub const HABIT_RECORDS_PER_TURN_MAX: usize = 50_000;
/// Milliseconds between two such turns.
pub const HABIT_INTERVAL_MS: u64 = 5_000;
/// Audit records that a report or an accounting looks at; it holds a page of them.
pub const REPORT_RECORDS_MAX: usize = 5_000_000;
/// Recipients in one accounting of disclosures.
pub const RECIPIENTS_MAX: usize = 10_000;
/// Audit records that a watcher looks at in one turn, per shard; past it the watcher starts over.
pub const WATCH_RECORDS_MAX: usize = 10_000;
/// Changes that wait for one watcher.
pub const WATCH_QUEUE_MAX: usize = 256;
/// Milliseconds between two looks of a watcher for alerts that came, went or changed hands.
pub const WATCH_ALERTS_INTERVAL_MS: u64 = 200;
/// Patients that a watcher reads or asks at once.
pub const WATCH_PATIENTS_AT_ONCE_MAX: usize = 64;
/// Milliseconds between two looks of a watcher for everything else.
pub const WATCH_INTERVAL_MS: u64 = 1_000;
/// Milliseconds that requests in work have after the end of serving was asked for.
pub const SHUTDOWN_GRACE_MS: u64 = 5_000;
/// Pause after the system could not accept a connection, milliseconds.
pub const ACCEPT_PAUSE_MS: u64 = 1_000;
/// Retry hint of a refused request, milliseconds.
pub const RETRY_AFTER_MS: u64 = 1_000;

const _: () = assert!(BODY_BYTES_IN_FLIGHT_MAX >= BODY_BYTES_MAX);
const _: () = assert!(ARCHIVE_INLINE_BYTES_MAX < PARSE_INLINE_BYTES_MAX);
