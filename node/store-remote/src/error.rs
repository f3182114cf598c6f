//! Connection errors. Reads and commits use the errors of the store interface. No message contains
//! a key or a value (PHI-1).

use std::fmt;
use std::io;

/// The reason why one side closes or declines a connection. It is sent to the other side as one
/// byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CloseReason {
    /// The two sides speak different versions of the protocol.
    Version,
    /// The first frame was not a handshake message.
    NoGreeting,
    /// A more recently started process (a higher incarnation) has connected with the same client
    /// id.
    Superseded,
    /// Another process has connected with the same client id and the same incarnation.
    SameIncarnation,
    /// The same process has connected again.
    Reconnected,
    /// Commits from the client's previous connection are still in flight.
    Draining,
    /// The server has reached its client limit.
    TooManyClients,
    /// The server has reached its session limit.
    TooManySessions,
    /// The server is being shut down.
    ShuttingDown,
    /// The peer violated the protocol.
    Protocol,
    /// The connection timed out without receiving data.
    Silent,
}

impl CloseReason {
    const ALL: [(u8, Self, &'static str); 11] = [
        (1, Self::Version, "the server speaks another version of the protocol"),
        (2, Self::NoGreeting, "the first frame is not a greeting"),
        (3, Self::Superseded, "a newer incarnation of this client has connected"),
        (4, Self::SameIncarnation, "another process uses this client id and incarnation"),
        (5, Self::Reconnected, "this client has connected again"),
        (6, Self::Draining, "commits from the previous connection are still in flight"),
        (7, Self::TooManyClients, "the server has reached its client limit"),
        (8, Self::TooManySessions, "the server has reached its session limit"),
        (9, Self::ShuttingDown, "the server is being shut down"),
        (10, Self::Protocol, "the data received violates the protocol"),
        (11, Self::Silent, "no data was received before the timeout"),
    ];

    pub(crate) fn code(self) -> u8 {
        Self::ALL.iter().find(|(_, farewell, _)| *farewell == self).map_or(0, |(code, _, _)| *code)
    }

    pub(crate) fn from_code(code: u8) -> Option<Self> {
        let found = Self::ALL.iter().find(|(known, _, _)| *known == code);
        found.map(|(_, farewell, _)| *farewell)
    }

    /// Returns whether the problem is permanent, so that the client must not retry.
    #[must_use]
    pub fn is_final(self) -> bool {
        match self {
            Self::Version | Self::NoGreeting | Self::Superseded | Self::SameIncarnation => true,
            Self::Reconnected
            | Self::Draining
            | Self::TooManyClients
            | Self::TooManySessions
            | Self::ShuttingDown
            | Self::Protocol
            | Self::Silent => false,
        }
    }
}

impl fmt::Display for CloseReason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let found = Self::ALL.iter().find(|(_, farewell, _)| farewell == self);
        formatter.write_str(found.map_or("", |(_, _, text)| text))
    }
}

/// A protocol violation in a stream.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProtocolError {
    /// A frame exceeds the size limit.
    #[error("frame of {bytes} bytes exceeds {bytes_max}")]
    FrameTooLarge {
        /// Announced length.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A frame does not match its checksum.
    #[error("a frame does not match its checksum")]
    Checksum,
    /// A frame has an invalid length or content.
    #[error("malformed: {what}")]
    Malformed {
        /// A description of the problem.
        what: &'static str,
    },
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LinkError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
    #[error("{0}")]
    Farewell(CloseReason),
    #[error("the server speaks version {theirs} of the protocol, this client {ours}")]
    Version { theirs: u16, ours: u16 },
    #[error("the other side closed the connection")]
    Closed,
    #[error("no data was received for {0} ms")]
    Silent(u64),
    #[error("the other side accepted no data for {0} ms")]
    Stalled(u64),
    #[error("no connection within {0} ms")]
    ConnectTimeout(u64),
}

impl LinkError {
    /// Returns whether the error is permanent.
    pub(crate) fn is_final(&self) -> bool {
        match self {
            Self::Farewell(farewell) => farewell.is_final(),
            Self::Version { .. } => true,
            Self::Io(_)
            | Self::Protocol(_)
            | Self::Closed
            | Self::Silent(_)
            | Self::Stalled(_)
            | Self::ConnectTimeout(_) => false,
        }
    }
}

/// Why a client could not be connected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConnectError {
    /// The server rejected this client permanently.
    #[error("the store server rejected this client: {reason}")]
    Refused {
        /// The server's reason.
        reason: String,
    },
    /// No connection was established before the timeout.
    #[error("the store server could not be reached within {waited_ms} ms: {reason}")]
    Unreachable {
        /// The time spent trying, in milliseconds.
        waited_ms: u64,
        /// The last error.
        reason: String,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_close_reason_has_a_unique_code() {
        for (code, farewell, text) in CloseReason::ALL {
            assert_eq!(farewell.code(), code);
            assert_eq!(CloseReason::from_code(code), Some(farewell));
            assert_eq!(farewell.to_string(), text);
        }
        assert_eq!(CloseReason::from_code(0), None);
        assert_eq!(CloseReason::from_code(200), None);
    }
}
