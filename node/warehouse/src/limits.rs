//! Every limit of the warehouse, by name.

/// Bytes of a question.
pub const TEXT_BYTES_MAX: usize = 64 * 1024;
/// Rows of an answer, whatever a question says: it is held in memory by whoever gets it.
pub const ROWS_MAX: usize = 100_000;
/// Seconds that a question may take, whatever it says.
pub const SECONDS_MAX: u64 = 600;
/// Questions that are answered at a time; others wait.
pub const QUESTIONS_AT_ONCE_MAX: usize = 4;
/// Questions that wait.
pub const QUESTIONS_WAITING_MAX: usize = 64;
/// People of a group at least, where only groups may be shown and nothing else is said.
pub const PEOPLE_A_GROUP_MIN: u64 = 5;
/// Statistics of one caller with which a new one is compared, where only groups may be shown.
pub const HISTORY_STATISTICS_MAX: usize = 4096;
/// Callers for whom these are remembered.
pub const HISTORIES_MAX: usize = 128;
/// States of tables that are held in memory, so that a question need not read their logs again.
pub const TABLES_HELD_MAX: usize = 64;
/// Memory for the working of questions unless the command says otherwise, in megabytes.
pub const MEMORY_MB: usize = 1024;
/// Address space beside the working of questions: the program, stacks of threads, and what an
/// allocator reserves without using it, in megabytes.
pub const ADDRESS_SPACE_BESIDE_MB: usize = 4096;
/// Bytes at the end of a Parquet file that are read at once, so that one look finds its columns.
pub const FILE_END_BYTES: usize = 64 * 1024;
/// Names that are proposed for one that is unknown.
pub const NEAR_NAMES_MAX: usize = 3;
/// Connections of tools that speak the PostgreSQL protocol.
pub const TOOLS_MAX: usize = 100;
/// Bytes of an answer that a node gives for them.
pub const NODE_ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Seconds until a node has answered them.
pub const NODE_SECONDS_MAX: u64 = 120;
