//! The limits of subscriptions (LIM-1).

/// The maximum number of subscriptions per tenant.
pub(crate) const SUBSCRIPTIONS_MAX: usize = 1_000;
/// The maximum number of events stored per subscription, whether delivered or not. Older events are
/// dropped, and the subscription enters the error state if they were undelivered.
pub const EVENTS_STORED_MAX: u64 = 10_000;
/// The maximum number of events in one notification, regardless of the subscription's setting.
pub(crate) const EVENTS_PER_NOTIFICATION_MAX: u64 = 100;
/// The total size of resources in bytes at which a notification is closed. Remaining events go in
/// the next one.
pub const NOTIFICATION_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The maximum number of events in one `$events` response.
pub const EVENTS_PER_RESPONSE_MAX: u64 = 1_000;
/// The number of delivery attempts before the subscription enters the error state.
pub const ATTEMPTS_MAX: u32 = 12;
/// The base backoff in milliseconds, which doubles with each failure.
pub const BACKOFF_MS_MIN: u64 = 500;
/// The maximum backoff, in milliseconds.
pub const BACKOFF_MS_MAX: u64 = 300_000;
/// The default timeout for a receiver's response, in seconds.
pub(crate) const TIMEOUT_SECONDS: u32 = 10;
/// The maximum timeout that a subscription can specify, in seconds.
pub(crate) const TIMEOUT_SECONDS_MAX: u32 = 60;
/// The maximum heartbeat period, in seconds.
pub(crate) const HEARTBEAT_SECONDS_MAX: u32 = 7 * 86_400;
/// The maximum number of filters per subscription.
pub(crate) const FILTERS_MAX: usize = 50;
/// The maximum number of headers that a subscription adds to its notifications.
pub(crate) const HEADERS_MAX: usize = 20;
/// The maximum size of one such header, in bytes.
pub(crate) const HEADER_BYTES_MAX: usize = 4_096;
/// The interval between polls for events, in milliseconds.
pub const POLL_MS: u64 = 200;
/// The maximum number of audit records read in one batch.
pub const RECORDS_PER_BATCH_MAX: usize = 5_000;
/// The maximum number of events written in one batch.
pub const EVENTS_PER_BATCH_MAX: usize = 5_000;
/// The maximum number of concurrent deliveries.
pub const DELIVERIES_MAX: usize = 64;
/// The maximum number of concurrent WebSockets.
pub const SOCKETS_MAX: usize = 1_024;
/// The maximum number of subscriptions bound to one WebSocket.
pub const BOUND_MAX: usize = 64;
/// The maximum size of a message from a WebSocket client, in bytes.
pub const SOCKET_MESSAGE_BYTES_MAX: usize = 16 * 1024;
/// The lifetime of a WebSocket binding token, in seconds.
pub const TOKEN_SECONDS: i64 = 300;
/// The number of seconds after which an unresponsive WebSocket is closed.
pub const SOCKET_SILENCE_SECONDS_MAX: i64 = 60;
