//! Named limits and timeouts of the node-to-node transport (LIM-1). When a limit is exceeded,
//! callers receive `Overloaded` or `TooLarge`, and unauthenticated connections are closed.

/// The maximum size of one cluster message, in bytes. Requests and replies that are ready at the
/// same time share a message, and larger ones are split into parts.
pub const BATCH_BYTES: usize = 64 * 1024;
/// The maximum number of bytes of a request or reply in one batch.
pub(crate) const PART_BYTES_MAX: usize = BATCH_BYTES - 64;
/// The maximum number of cluster messages passed to the transport but not yet written. Items that
/// become ready in the meantime are added to the next batch, so the transport's own queues never
/// exceed this length.
pub(crate) const BATCHES_UNWRITTEN_MAX: u64 = 2;
/// The maximum number of cluster messages read but not yet processed by the gateway. At this limit
/// reading pauses, which applies backpressure to the peer instead of consuming memory.
pub(crate) const BATCHES_UNPROCESSED_MAX: u64 = 16;
/// The maximum size of a cluster frame, in bytes: a batch plus the cluster crate's overhead.
pub(crate) const FRAME_BYTES_MAX: u64 = BATCH_BYTES as u64 + 1_024;
/// The minimum interval between two warnings about rejected connections, in microseconds. All
/// rejections are still counted.
pub(crate) const WARNING_PAUSE_MICROS: u64 = 1_000_000;
/// The delay after a failure to accept a connection, in milliseconds.
pub(crate) const ACCEPT_PAUSE_MS: u64 = 100;
/// The maximum size of a greeting, in bytes.
pub(crate) const HELLO_BYTES_MAX: usize = 256;
/// The maximum length of a network name, in bytes.
pub const NETWORK_NAME_BYTES_MAX: usize = 32;
/// The retry hint when a peer has no capacity, in milliseconds.
pub(crate) const RETRY_AFTER_MS: u32 = 20;
/// The maximum deadline that a caller may request, in milliseconds.
pub const CALL_DEADLINE_MS_MAX: u32 = 120_000;
/// The interval at which a draining network checks whether its calls have finished, in
/// milliseconds.
pub(crate) const DRAIN_POLL_INTERVAL_MS: u64 = 5;
/// The time to wait for a network's tasks during shutdown, in milliseconds.
pub(crate) const TASK_END_MS_MAX: u64 = 5_000;
/// The time allowed for a session's actors to stop before they are killed, in milliseconds.
pub(crate) const LINK_END_MS_MAX: u64 = 1_000;

/// Limits that an operator can configure. Both sides of a session use the smaller of their two
/// values for each per-peer request limit.
///
/// A network's memory use is bounded by the four totals (outgoing calls, requests in progress,
/// queued replies and uncollected responses), which sum to 1 GiB by default, plus less than 2 MiB
/// per peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerLimits {
    /// The maximum number of requests in flight per peer, in each direction. Default 1 024.
    pub requests_in_flight_max: u32,
    /// The maximum number of requests in progress from all peers together. Default 8 192.
    pub requests_in_work_total_max: u32,
    /// The maximum size of the requests in flight per peer, in each direction, in bytes. Default
    /// 128 MiB.
    pub bytes_in_flight_max: u32,
    /// The maximum size of the requests in flight for all peers together, in each direction, in
    /// bytes. Default 256 MiB.
    pub bytes_in_flight_total_max: u64,
    /// The maximum size of one request or reply, in bytes. A large message is sent in parts.
    /// Default 128 MiB, the size of the largest call and response of `actors/runtime`.
    pub message_bytes_max: u32,
    /// The maximum size of the replies queued for one peer, in bytes. A reply that exceeds it is
    /// replaced by a refusal. Default 128 MiB.
    pub reply_bytes_waiting_max: u32,
    /// The maximum size of the replies queued for all peers together, in bytes. The same limit
    /// applies to responses that have arrived but that their callers have not collected yet.
    /// Default 256 MiB.
    pub reply_bytes_waiting_total_max: u64,
    /// The maximum number of concurrent handshakes. A further handshake closes the oldest. Default
    /// 64.
    pub handshakes_max: u32,
}

impl Default for PeerLimits {
    fn default() -> Self {
        Self {
            requests_in_flight_max: 1_024,
            requests_in_work_total_max: 8_192,
            bytes_in_flight_max: 128 << 20,
            bytes_in_flight_total_max: 256 << 20,
            message_bytes_max: 128 << 20,
            reply_bytes_waiting_max: 128 << 20,
            reply_bytes_waiting_total_max: 256 << 20,
            handshakes_max: 64,
        }
    }
}

/// Timeouts and intervals that an operator can configure, all in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerTimes {
    /// The interval at which each side of a session sends a heartbeat. Default 500.
    pub ping_every_ms: u32,
    /// The time without any received data after which a peer is considered dead. Its session is
    /// then closed and its calls fail with an unknown outcome. Default 2 000.
    pub dead_after_ms: u32,
    /// The total time allowed for connecting, TLS, the greeting and opening the session. Default 5
    /// 000.
    pub handshake_ms_max: u32,
    /// The initial backoff before a peer is dialled again. It doubles with each failure. Default
    /// 50.
    pub redial_ms: u32,
    /// The maximum backoff before a peer is dialled again. Default 2 000.
    pub redial_ms_max: u32,
}

impl Default for PeerTimes {
    fn default() -> Self {
        Self {
            ping_every_ms: 500,
            dead_after_ms: 2_000,
            handshake_ms_max: 5_000,
            redial_ms: 50,
            redial_ms_max: 2_000,
        }
    }
}

impl PeerTimes {
    /// Returns the number of heartbeat ticks without data after which a peer is considered dead, at
    /// least two. Ticks are used instead of elapsed time so that a process that was itself
    /// suspended listens again before declaring its peers dead.
    pub(crate) fn silent_ticks_max(&self) -> u32 {
        self.dead_after_ms.div_ceil(self.ping_every_ms.max(1)).max(2)
    }
}

const _: () = assert!(PART_BYTES_MAX < BATCH_BYTES);
const _: () = assert!(NETWORK_NAME_BYTES_MAX + 128 <= HELLO_BYTES_MAX);
