//! All limits of the warehouse, as named constants.

/// The maximum length of a query, in bytes.
pub const TEXT_BYTES_MAX: usize = 64 * 1024;
/// The maximum number of result rows, regardless of the query's own limit. The recipient holds the
/// result in memory.
pub const ROWS_MAX: usize = 100_000;
/// The maximum run time of a query in seconds, regardless of the query's own limit.
pub const SECONDS_MAX: u64 = 600;
/// The maximum number of concurrent queries. Further queries wait.
pub const QUERIES_RUNNING_MAX: usize = 4;
/// The maximum number of queued queries.
pub const QUERIES_QUEUED_MAX: usize = 64;
/// The default minimum number of people in a group, for aggregate-only queries.
pub const PEOPLE_PER_GROUP_MIN: u64 = 5;
/// The number of a caller's earlier statistics with which a new one is compared, to detect
/// differencing attacks on aggregate-only queries.
pub const HISTORY_STATISTICS_MAX: usize = 4096;
/// The maximum number of callers whose statistics history is kept.
pub const HISTORIES_MAX: usize = 128;
/// The maximum number of cached table states, which save queries from rereading the table logs.
pub const TABLES_CACHED_MAX: usize = 64;
/// The default working memory for queries, in megabytes.
pub const MEMORY_MB: usize = 1024;
/// The address space allowed in addition to query memory, in megabytes. It covers the program,
/// thread stacks, and memory that the allocator reserves without using.
pub const ADDRESS_SPACE_EXTRA_MB: usize = 4096;
/// The number of bytes read from the end of a Parquet file, so that one read returns its column
/// metadata.
pub const PARQUET_FOOTER_BYTES: usize = 64 * 1024;
/// The maximum number of suggestions for an unknown name.
pub const NAME_SUGGESTIONS_MAX: usize = 3;
/// The maximum number of PostgreSQL client connections.
pub const POSTGRES_CONNECTIONS_MAX: usize = 100;
/// The maximum size of a node's response to a PostgreSQL client's query, in bytes.
pub const NODE_RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The timeout for a node's response to a PostgreSQL client's query, in seconds.
pub const NODE_SECONDS_MAX: u64 = 120;
