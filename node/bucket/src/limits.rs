//! The named limits for object stores (LIM-1).

/// The timeout for opening a connection, in seconds.
pub const CONNECT_SECONDS_MAX: u64 = 10;
/// The timeout for sending a request and receiving the start of its response, in seconds.
pub const RESPONSE_SECONDS_MAX: u64 = 30;
/// The timeout for a stalled response body, in seconds.
pub const STALL_SECONDS_MAX: u64 = 30;
/// The maximum number of retries of a request that failed transiently.
pub const RETRIES_MAX: usize = 5;
/// The time after which a request is no longer retried, in seconds.
pub const RETRY_SECONDS_MAX: u64 = 30;
/// The delay before the first retry, in milliseconds.
pub const INITIAL_BACKOFF_MS: u64 = 100;
/// The maximum delay between retries, in seconds.
pub const BACKOFF_SECONDS_MAX: u64 = 5;
/// The maximum number of bytes sent in one request. Larger objects are uploaded in parts of this
/// size.
pub const PART_BYTES: usize = 16 * 1024 * 1024;
/// The maximum number of parts of one object that are uploaded concurrently.
pub const PARTS_AT_ONCE_MAX: usize = 4;
/// The maximum length of a bucket name, in characters.
pub const BUCKET_CHARACTERS_MAX: usize = 63;
/// The maximum length of an object name including its prefix, in bytes.
pub const NAME_BYTES_MAX: usize = 1_024;
/// The maximum length of a store's error code, in characters.
pub const REASON_CHARACTERS_MAX: usize = 64;

// Stores reject parts smaller than 5 MiB, and uploads with more than 10,000 parts.
const _: () = assert!(PART_BYTES >= 5 * 1024 * 1024);
