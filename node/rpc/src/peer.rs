//! The node-to-node transport. It carries request bytes to a peer's handler and response bytes
//! back, using `ractor_cluster` inside mutual TLS. It does not interpret, route or retry requests.
//!
//! # Guarantees
//!
//! - **At most once.** A request reaches the peer's handler once or not at all. A caller that
//!   retries uses the same command ID (ONCE-1). [`PeerError::outcome`] indicates whether the
//!   request may have been executed, in which case the same ID is required.
//! - **In order.** Within a session, a network's requests to one peer reach the handler in the
//!   order in which [`PeerNetwork::call`] was invoked. The handler's future is polled once before
//!   the next request is dispatched. There is no ordering between sessions: a call that failed with
//!   [`PeerError::ConnectionLost`] may still be running when the next session starts. The layer
//!   above must ensure ORD-1, by allowing one call per source at a time or by using sequence
//!   numbers.
//! - **Responses match their calls.** Each batch carries its session's token, which is derived from
//!   the TLS connection's secret, and call IDs are scoped to a session. A response from an earlier
//!   session or from another party never matches a call.
//! - **Every call terminates.** A call ends by its deadline at the latest, and immediately when its
//!   session ends.
//! - **All resources are bounded** (LIM-1), per peer and in total: requests and bytes in flight per
//!   direction (the lower of the two sides' limits), requests being handled (across all sessions of
//!   a peer), replies waiting to be sent and responses waiting to be collected. The size of a
//!   message, the number of unauthenticated connections and the batches inside `ractor_cluster` are
//!   also bounded. That crate's own queues are unbounded, so this module passes it two batches at a
//!   time and reads at most sixteen ahead. A batch has at most 64 KiB, and larger messages are
//!   split into parts. A handler must bound its own memory use.
//! - **Callers are authenticated.** The ID in the greeting must be a subject alternative name of
//!   the certificate (`medulla-node-<id>`), must be the expected ID and must be in the peer list.
//!   Security does not depend on the cluster cookie, which is generated per connection. Certificate
//!   validity is the only use of the wall clock in this module (TIME-1).
//! - **Request content is never logged** by this module. However, `ractor_cluster` logs entire
//!   frames at debug level, so a process that has peers must filter its log with [`may_be_logged`]
//!   (PHI-1).
//!
//! # Failure modes
//!
//! The request was not executed:
//!
//! | cause | error returned | consequence |
//! |---|---|---|
//! | the peer is not in the list | `UnknownPeer` | |
//! | no open session | `NotConnected`, with the cause | redial, with 50 ms to 2 s backoff |
//! | no credit on either side | `Overloaded`, with a retry hint | the session continues |
//! | the handler rejects it | `Overloaded`, `Malformed` | the session continues |
//! | request larger than the window | `TooLarge` | |
//! | this node shuts down | `ShuttingDown` | running calls get the grace period |
//! | the peer shuts down | `NotConnected(Leaving)` | running calls get its grace period |
//!
//! The outcome is unknown:
//!
//! | cause | error returned | consequence |
//! |---|---|---|
//! | timeout | `DeadlineExceeded` | the peer cancels the work and the credit is released |
//! | the handler panics | `HandlerFailed` | other calls are unaffected |
//! | response too large or over either side's budget | `ReplyRefused` | the session continues |
//! | peer killed, connection closed | `ConnectionLost(Closed)`, immediately | redial |
//! | peer suspended, network down | `ConnectionLost(Dead)` after 2 to 2.5 s | redial |
//! | the local handler blocks reading for 2 s | `ConnectionLost(NoRoom)` | redial |
//! | peer restarted undetected | `ConnectionLost(Replaced)` | the new session takes over |
//! | peer removed from the list | `ConnectionLost(Removed)` | rejected until it is added again |
//! | oversized or invalid frame | `ConnectionLost(OversizedFrame)` or similar | redial |
//!
//! Connections from unknown peers, with invalid or expired certificates, in plaintext or with a
//! slow handshake are closed. They are counted by cause and logged with a one-word reason, at most
//! one warning per second. Idle connections cannot lock out peers: if too many handshakes are
//! pending, the oldest is closed. If both sides dial simultaneously, the connection opened by the
//! smaller ID is kept, and the other carries no calls.
//!
//! # Modules
//!
//! `connect` (socket to session) → `tls`, `hello`, `directory` (duplicate resolution) → `node`
//! (session lifecycle) → `session` (calls, credits) with `budget` (capacity), `envelope` (batches),
//! `assembly` (reassembly of parts), `stream` and `frames` (metering and framing) → `link`
//! (ractor). `handler` serves requests. One process can have several networks, each with its own
//! name, gateway and peer list. They share ractor's registries, which are not used.

mod assembly;
mod budget;
mod config;
mod connect;
mod directory;
mod envelope;
mod error;
mod fault;
mod frames;
mod handler;
mod hello;
mod id;
mod limits;
mod link;
pub(crate) mod metrics;
mod network;
mod node;
pub(crate) mod pending_handshakes;
mod session;
pub(crate) mod stream;
pub(crate) mod tls;

pub use config::{PeerConfig, PeerSecurity, TlsFiles};
pub use error::{CallOutcome, PeerError, PeerStartError};
pub use fault::PeerFault;
pub use handler::{HandlerFuture, HandlerRefusal, HandlerResult, PeerHandler};
pub use id::{CERTIFICATE_NAME_PREFIX, PeerId, STORE_CERTIFICATE_NAME};
pub use limits::{
    BATCH_BYTES, CALL_DEADLINE_MS_MAX, NETWORK_NAME_BYTES_MAX, PeerLimits, PeerTimes,
};
pub use network::{PeerNetwork, PeerState, PeerStatus};

/// Returns whether a log event may be written, regardless of the configured log filter. It
/// suppresses the debug and trace events of `ractor_cluster`, which contain request bytes (PHI-1).
#[must_use]
pub fn may_be_logged(metadata: &tracing::Metadata<'_>) -> bool {
    let is_quoting = metadata.target().starts_with("ractor_cluster");
    !is_quoting || *metadata.level() <= tracing::Level::INFO
}
