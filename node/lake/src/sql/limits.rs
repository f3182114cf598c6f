//! Every limit of questions in SQL, by name.

/// Questions on their way to the program.
pub const QUESTIONS_SENT_MAX: usize = 64;
/// How long a question waits for the newest changes; a lake that is being made takes longer.
pub const FRESH_WAIT_MS: u64 = 10_000;
/// How much longer than its own time a question may take, for waiting its turn and its answer.
pub const REPLY_GRACE_MS: u64 = 30_000;
/// Bytes of a question with all around it.
pub const QUESTION_BYTES_MAX: usize = 128 * 1024;
/// Rows of an answer over HTTP.
pub const ANSWER_ROWS_MAX: usize = 50_000;
/// Seconds that a question over HTTP may take.
pub const ANSWER_SECONDS_MAX: u64 = 60;
/// People of a group at least, where only groups may be shown.
pub const PEOPLE_A_GROUP_MIN: u64 = 5;
/// Records with consents or labels that are read at a time for one query.
pub const DECISIONS_AT_ONCE_MAX: usize = 32;
/// Bytes of a question in its audit record.
pub const AUDIT_TEXT_BYTES_MAX: usize = 1_024;

const _: () = assert!(AUDIT_TEXT_BYTES_MAX + 256 < actors_runtime::limits::NAME_BYTES_MAX);
