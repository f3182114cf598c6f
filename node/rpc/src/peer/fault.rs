//! The reasons why a peer connection fails. Each has a one-word name that is used in the peer's
//! state, the log and a counter. They contain no data sent by an unauthenticated client.

use std::fmt;

use tokio_rustls::rustls::{self, CertificateError};

/// The reason why there is no session with a peer, or why an unauthenticated connection was closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerFault {
    /// The peer has not been dialled yet.
    NotYetDialled,
    /// The session is being opened.
    Opening,
    /// The address cannot be resolved or connected to.
    Unreachable,
    /// A plaintext connection involves a non-loopback address.
    NotLoopback,
    /// The received data is not TLS.
    NotTls,
    /// The other side presented no certificate.
    NoCertificate,
    /// The certificate was not issued by a trusted CA.
    ForeignAuthority,
    /// The certificate has expired or is not yet valid.
    Expired,
    /// The certificate does not match the claimed or expected identity.
    WrongIdentity,
    /// TLS failed for another reason.
    TlsFailed,
    /// The other side rejected this node's certificate or greeting.
    RefusedByPeer,
    /// The greeting cannot be decoded.
    MalformedHello,
    /// The other side uses a different protocol version.
    OtherVersion,
    /// The greeting is for another network (for example the Raft network) or another node.
    OtherNetwork,
    /// The other node is not in the peer list.
    UnknownPeer,
    /// The two nodes have two connections, and the other one is kept.
    Duplicate,
    /// The handshake took too long.
    Timeout,
    /// There are too many concurrent unauthenticated connections.
    NoRoom,
    /// A frame exceeds the agreed size.
    OversizedFrame,
    /// The data is not a valid frame, or a batch cannot be decoded.
    MalformedFrame,
    /// The connection was closed.
    Closed,
    /// Nothing was received for too long.
    Dead,
    /// A newer session replaced this one.
    Replaced,
    /// The peer was removed from the list.
    Removed,
    /// The peer announced that it is shutting down.
    Leaving,
    /// This network is shutting down.
    ShuttingDown,
}

/// Each fault with its name in counters and logs.
pub(crate) const FAULTS: [(PeerFault, &str); 26] = [
    (PeerFault::NotYetDialled, "not_yet_dialled"),
    (PeerFault::Opening, "opening"),
    (PeerFault::Unreachable, "unreachable"),
    (PeerFault::NotLoopback, "not_loopback"),
    (PeerFault::NotTls, "not_tls"),
    (PeerFault::NoCertificate, "no_certificate"),
    (PeerFault::ForeignAuthority, "foreign_authority"),
    (PeerFault::Expired, "expired"),
    (PeerFault::WrongIdentity, "wrong_identity"),
    (PeerFault::TlsFailed, "tls_failed"),
    (PeerFault::RefusedByPeer, "refused_by_peer"),
    (PeerFault::MalformedHello, "malformed_hello"),
    (PeerFault::OtherVersion, "other_version"),
    (PeerFault::OtherNetwork, "other_network"),
    (PeerFault::UnknownPeer, "unknown_peer"),
    (PeerFault::Duplicate, "duplicate"),
    (PeerFault::Timeout, "timeout"),
    (PeerFault::NoRoom, "no_room"),
    (PeerFault::OversizedFrame, "oversized_frame"),
    (PeerFault::MalformedFrame, "malformed_frame"),
    (PeerFault::Closed, "closed"),
    (PeerFault::Dead, "dead"),
    (PeerFault::Replaced, "replaced"),
    (PeerFault::Removed, "removed"),
    (PeerFault::Leaving, "leaving"),
    (PeerFault::ShuttingDown, "shutting_down"),
];

impl PeerFault {
    /// Returns the fault's one-word name.
    #[must_use]
    pub fn word(self) -> &'static str {
        FAULTS.iter().find(|(fault, _)| *fault == self).map_or("unknown", |(_, word)| word)
    }

    /// Returns whether the fault indicates an attack or a misconfiguration and should be logged as
    /// a warning.
    pub(crate) fn is_alarming(self) -> bool {
        matches!(
            self,
            Self::NotTls
                | Self::NoCertificate
                | Self::ForeignAuthority
                | Self::Expired
                | Self::WrongIdentity
                | Self::TlsFailed
                | Self::MalformedHello
                | Self::UnknownPeer
                | Self::OversizedFrame
                | Self::MalformedFrame
        )
    }

    /// Classifies the error of a failed read, write or TLS handshake.
    pub(crate) fn of_io(error: &std::io::Error) -> Self {
        let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
        if let Some(error) = inner {
            return Self::of_tls(error);
        }
        Self::Closed
    }

    fn of_tls(error: &rustls::Error) -> Self {
        if let rustls::Error::InvalidCertificate(error) = error {
            return Self::of_certificate(error);
        }
        if matches!(error, rustls::Error::NoCertificatesPresented) {
            Self::NoCertificate
        } else if matches!(error, rustls::Error::InvalidMessage(_)) {
            Self::NotTls
        } else if matches!(error, rustls::Error::AlertReceived(_)) {
            Self::RefusedByPeer
        } else {
            Self::TlsFailed
        }
    }

    fn of_certificate(error: &CertificateError) -> Self {
        if matches!(error, CertificateError::UnknownIssuer | CertificateError::BadSignature) {
            Self::ForeignAuthority
        } else if matches!(
            error,
            CertificateError::Expired
                | CertificateError::ExpiredContext { .. }
                | CertificateError::NotValidYet
                | CertificateError::NotValidYetContext { .. }
        ) {
            Self::Expired
        } else if matches!(
            error,
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. }
        ) {
            Self::WrongIdentity
        } else {
            Self::TlsFailed
        }
    }
}

impl fmt::Display for PeerFault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.word().replace('_', " "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_has_a_unique_name() {
        for (index, (fault, word)) in FAULTS.iter().enumerate() {
            assert_eq!(*fault as usize, index, "{word}");
            assert_eq!(fault.word(), *word);
        }
    }
}
