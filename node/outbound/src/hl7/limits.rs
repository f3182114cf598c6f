//! The limits of outbound HL7 v2 (LIM-1).

/// The maximum number of receivers on one node.
pub const RECEIVERS_MAX: usize = 100;
/// The maximum number of messages queued for one receiver. Above it the oldest are lost, which the
/// receiver's status reports.
pub(crate) const WAITING_MAX: u64 = 1_000_000;
/// The maximum number of rejected messages set aside for one receiver. Once it is reached, the next
/// rejected message stays at the head of the queue.
pub(crate) const ASIDE_MAX: usize = 1_000;
/// The number of recent events scanned to check whether a message about several patients is already
/// queued.
pub(crate) const RECENT_EVENTS: u64 = 100;
/// The maximum size of an acknowledgement, in bytes.
pub(crate) const ACK_BYTES_MAX: usize = 1024 * 1024;
/// The number of seconds for which an idle connection is kept open.
pub(crate) const IDLE_SECONDS: u64 = 30;
/// The backoff after the first failure, in milliseconds. It doubles with each further failure.
pub(crate) const BACKOFF_MS_MIN: u64 = 1_000;
/// The maximum backoff, in milliseconds.
pub(crate) const BACKOFF_MS_MAX: u64 = 60_000;
/// The maximum number of score alerts and other alerts reported for one command.
pub(crate) const SCORES_MAX: usize = 1_000;
