//! Named constants for all limits of the client (LIM-1).

/// The maximum number of calls queued for the worker thread. Further calls wait for capacity until
/// their deadline.
pub const CALLS_QUEUED_MAX: usize = 4_096;
/// The maximum number of calls in flight on one connection.
pub const CALLS_IN_FLIGHT_MAX: usize = 1_024;
/// The maximum number of items in a batch. The server rejects larger batches.
pub const BATCH_ITEMS_MAX: usize = 1_024;
/// The maximum number of pushes (batches of alert changes) that a subscription buffers for the
/// application. A full buffer applies backpressure to the server.
pub const SUBSCRIPTION_PUSHES_MAX: usize = 4;
/// The keepalive interval of a subscription, in milliseconds. The client waits this long again for
/// the response before it reconnects.
pub const SILENCE_MS_MAX: u64 = 5_000;
/// The maximum number of patient capabilities cached per connection. The node allows 65,536.
pub const PATIENTS_HELD_MAX: usize = 16_384;
/// The maximum backoff between attempts, in milliseconds.
pub const BACKOFF_MS_MAX: u64 = 5_000;
/// The timeout for connecting and logging in, in milliseconds.
pub const CONNECT_MS_MAX: u64 = 5_000;
/// The maximum size of a message from the server, in Cap'n Proto words. A larger message closes the
/// connection.
pub const MESSAGE_WORDS_MAX: usize = 8 * 1024 * 1024;
