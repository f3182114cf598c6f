//! Errors of peer calls, including whether a failed call may have taken effect, and errors of
//! starting a network.

use super::fault::PeerFault;
use super::id::PeerId;

/// Whether a failed call may have had an effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallOutcome {
    /// The peer's handler never received the request. It can safely be sent again to any node.
    NotExecuted,
    /// The request may have taken effect. Retry it only with the same command ID (ONCE-1).
    Unknown,
}

/// The reason why a call to a peer failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The peer is not in the peer list.
    #[error("peer {0} is unknown")]
    UnknownPeer(PeerId),
    /// There is no open session.
    #[error("peer {peer} is not connected: {reason}")]
    NotConnected {
        /// The target of the call.
        peer: PeerId,
        /// The reason why there is no session.
        reason: PeerFault,
    },
    /// The session has reached its limit of requests or bytes in flight, or the peer has no
    /// capacity.
    #[error("overloaded, retry after {retry_after_ms} ms")]
    Overloaded {
        /// The time to wait before retrying, in milliseconds.
        retry_after_ms: u32,
    },
    /// The request exceeds the size limit of one of the two sides.
    #[error("the request has {bytes} bytes; the limit is {bytes_max}")]
    TooLarge {
        /// The size of the request.
        bytes: usize,
        /// The limit of the session.
        bytes_max: u32,
    },
    /// The peer's handler could not decode the request.
    #[error("the peer could not read the request")]
    Malformed,
    /// This network, or the peer's, is shutting down.
    #[error("shutting down")]
    ShuttingDown,
    /// No response arrived before the deadline.
    #[error("no response within the deadline")]
    DeadlineExceeded,
    /// The session ended before the response arrived.
    #[error("the session ended before the response: {0}")]
    ConnectionLost(PeerFault),
    /// The peer's handler panicked.
    #[error("the peer's handler failed")]
    HandlerFailed,
    /// The peer could not send its response, because it was too large or too many responses were
    /// queued.
    #[error("the peer could not send its response")]
    ReplyRefused,
}

impl PeerError {
    /// Returns whether the request may have taken effect.
    #[must_use]
    pub fn outcome(&self) -> CallOutcome {
        match self {
            Self::UnknownPeer(_)
            | Self::NotConnected { .. }
            | Self::Overloaded { .. }
            | Self::TooLarge { .. }
            | Self::Malformed
            | Self::ShuttingDown => CallOutcome::NotExecuted,
            Self::DeadlineExceeded
            | Self::ConnectionLost(_)
            | Self::HandlerFailed
            | Self::ReplyRefused => CallOutcome::Unknown,
        }
    }
}

/// The reason why a network cannot start.
#[derive(Debug, thiserror::Error)]
pub enum PeerStartError {
    /// The configuration is inconsistent.
    #[error("invalid peer network configuration: {0}")]
    Config(&'static str),
    /// Plaintext was configured on a non-loopback address.
    #[error(
        "plaintext peer connections are for development on loopback only, and {0} is not a \
         loopback address"
    )]
    NotLoopback(std::net::SocketAddr),
    /// A certificate or key cannot be used. The message does not include its content.
    #[error("invalid peer certificates: {0}")]
    Certificates(String),
    /// The listen address cannot be bound.
    #[error("cannot listen on {address}")]
    Listen {
        /// The listen address.
        address: std::net::SocketAddr,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// The gateway actor failed to start.
    #[error("the gateway actor failed to start: {0}")]
    Gateway(String),
}
