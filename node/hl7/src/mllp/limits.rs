//! The fixed limits of the MLLP gateway, which an operator cannot change (LIM-1).

/// The maximum number of bytes read from a connection at a time.
pub const READ_BYTES_MAX: usize = 16 * 1024;
/// The number of bytes of incomplete messages that a connection may buffer without using the shared
/// memory budget.
pub const CONNECTION_FREE_BYTES_MAX: usize = 64 * 1024;
/// The shared memory budget for incomplete messages in bytes, in addition to each connection's free
/// allowance.
pub const UNFINISHED_BYTES_MAX: usize = 512 * 1024 * 1024;
/// The idle time within a frame after which the frame is considered truncated, in seconds.
pub const FRAME_SILENCE_SECONDS_MAX: u64 = 120;
/// The time to wait for the carriage return after an end block before the frame is considered
/// complete, in milliseconds.
pub const CARRIAGE_RETURN_WAIT_MS_MAX: u64 = 200;
/// The time to wait for a message in transit during shutdown, in milliseconds.
pub const LAST_MESSAGE_WAIT_MS_MAX: u64 = 100;
/// The timeout for writing a response to a client, in seconds.
pub const WRITE_SECONDS_MAX: u64 = 30;
/// The time a client has to read the last response before its connection is dropped, in seconds.
pub const LINGER_SECONDS_MAX: u64 = 1;
/// The maximum number of bytes read and discarded while a connection is closing.
pub const LINGER_BYTES_MAX: usize = 1024 * 1024;
/// The maximum number of excess connections that are concurrently sent a rejection. Further
/// connections are closed without one.
pub const REFUSALS_MAX: usize = 64;
/// The backoff after accepting a connection fails, in milliseconds.
pub const ACCEPT_PAUSE_MS: u64 = 100;

const _: () = assert!(READ_BYTES_MAX < CONNECTION_FREE_BYTES_MAX);
