//! Named limits of the RPC server (LIM-1). A caller that exceeds a limit receives `Overloaded` or
//! is disconnected.

/// The maximum number of items in a batch.
pub const BATCH_ITEMS_MAX: usize = 1_024;
/// The maximum number of items of an observation stream whose outcome is pending.
pub const STREAM_ITEMS_MAX: usize = 2_048;
/// The maximum number of failures that an observation stream retains.
pub const STREAM_FAILURES_MAX: usize = 1_024;
/// The maximum number of connections queued for one RPC thread.
pub const HANDOVER_QUEUE_MAX: usize = 64;
/// The maximum size of an identifier, code or key in a request, in bytes.
pub const TEXT_BYTES_MAX: usize = 512;
/// The maximum size of an observation's text value, in bytes.
pub const VALUE_TEXT_BYTES_MAX: usize = 16 * 1024;
/// The maximum number of items in a push.
pub const PUSH_ITEMS_MAX: usize = 64;
/// The maximum number of unacknowledged pushes per subscription.
pub const PUSHES_UNACKNOWLEDGED_MAX: usize = 4;
/// The maximum number of journal rows read concurrently in one poll of the audit log.
pub const JOURNAL_READS_AT_ONCE_MAX: usize = 16;
/// The maximum number of patients that a lagging subscription queries concurrently.
pub const CONCURRENT_PATIENT_QUERIES_MAX: usize = 16;
/// The maximum number of audit records that a subscription reads before yielding.
pub const FOLLOW_RECORDS_PER_TURN_MAX: usize = 512;
/// The number of changes that the audit log follower buffers for subscribers. A subscriber that
/// lags further behind reads from the store.
pub const FOLLOWER_CHANGES_MAX: usize = 1_024;
/// The interval at which the audit log follower polls for new commits, in milliseconds.
pub const FOLLOW_INTERVAL_MS: u64 = 50;
/// The maximum number of existing patient keys cached in memory. Beyond it, keys are looked up
/// again.
pub const KNOWN_KEYS_MAX: usize = 65_536;
/// The maximum number of items in a timeline page.
pub const TIMELINE_ITEMS_MAX: usize = 1_000;
/// The maximum number of merged records in one patient's timeline, the same as over HTTP. Exceeding
/// it is an error.
pub const JOINED_RECORDS_MAX: usize = node_gateway::limits::MERGED_RECORDS_MAX;
/// The maximum number of patients in a page of alerts.
pub const ALERT_PATIENTS_MAX: usize = 1_000;
/// The default number of patients in a page of alerts.
pub const ALERT_PATIENTS_DEFAULT: usize = 100;
/// The timeout for the final message to a subscriber that is being disconnected, in milliseconds.
pub const FINAL_MESSAGE_TIMEOUT_MS: u64 = 500;
/// The maximum deadline that a caller may request, in milliseconds.
pub const DEADLINE_MS_MAX: u32 = 120_000;
/// The retry hint for a connection that has reached a limit, in milliseconds.
pub const RETRY_AFTER_MS: u64 = 50;

/// Limits that an operator can configure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RpcLimits {
    /// The maximum number of connections to the node. Default 1 024.
    pub connections_max: usize,
    /// The maximum number of calls in flight per connection. Default 1 024.
    pub calls_in_flight_max: usize,
    /// The maximum number of batch items in flight per connection. Default 4 096.
    pub items_in_flight_max: usize,
    /// The maximum number of capabilities per connection. Default 65 536.
    pub capabilities_max: usize,
    /// The maximum number of subscriptions per connection. Default 16.
    pub subscriptions_max: usize,
    /// The maximum size of a message, in 8-byte words. Also the traversal limit for reading it.
    /// Default 1 Mi.
    pub message_words_max: usize,
    /// The maximum nesting depth of pointers in a message. Default 32.
    pub nesting_max: i32,
    /// Time within which a connection must log in, milliseconds. Default 5 000.
    pub login_ms_max: u64,
    /// Time without a call or a push after which a connection is closed, milliseconds. Default
    /// 600 000.
    pub idle_ms_max: u64,
    /// The deadline of a call if the caller specifies none, in milliseconds. Default 10 000.
    pub deadline_ms: u32,
    /// The lifetime of a session unless it is renewed, in milliseconds. Default 43 200 000 (12 h).
    pub session_ms: u64,
    /// The time within which a subscriber must acknowledge a push, in milliseconds. Default 10 000.
    pub subscriber_stall_ms_max: u64,
}

impl Default for RpcLimits {
    fn default() -> Self {
        Self {
            connections_max: 1_024,
            calls_in_flight_max: 1_024,
            items_in_flight_max: 4_096,
            capabilities_max: 65_536,
            subscriptions_max: 16,
            message_words_max: 1 << 20,
            nesting_max: 32,
            login_ms_max: 5_000,
            idle_ms_max: 600_000,
            deadline_ms: 10_000,
            session_ms: 12 * 3_600_000,
            subscriber_stall_ms_max: 10_000,
        }
    }
}

const _: () = assert!(PUSH_ITEMS_MAX * PUSHES_UNACKNOWLEDGED_MAX <= FOLLOWER_CHANGES_MAX);
const _: () = assert!(BATCH_ITEMS_MAX <= STREAM_ITEMS_MAX);
