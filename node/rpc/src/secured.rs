//! Mutual TLS transport for components that have their own protocol: Raft between nodes, and the
//! development store. It uses the same certificates as [`crate::peer`]. This module provides
//! authenticated streams; authorisation, framing and retries are left to the protocols that use
//! them.
//!
//! # Guarantees
//!
//! - An outgoing stream reaches the intended node or store, and an accepted stream comes from the
//!   node that its [`PeerId`](crate::peer::PeerId) names. This relies on a single CA, one node per
//!   certificate, mutual TLS 1.3, and an ALPN protocol name that keeps the networks separate.
//! - Idle, slow or unauthenticated clients cannot block others (LIVE-1). Handshakes run
//!   concurrently, each times out after `handshake_ms_max`, and the oldest is closed when there are
//!   more than `handshakes_max` (LIM-1).
//! - Without certificates (development only), both ends must be loopback addresses.
//! - Each failure is counted and logged as a one-word cause, with at most one warning per second.
//!   Data from unauthenticated peers never appears in counters or logs.
//!
//! Certificate validity is checked against the wall clock, which is not used for anything else here
//! (TIME-1).

mod listener;
mod raft;
mod store;

use std::io;
use std::sync::Arc;

use schema_env::{Clock, Network};

use crate::peer::{PeerFault, PeerSecurity};

pub use raft::RaftTransport;
pub use store::{StoreAcceptor, StoreConnector};

/// The configuration of a secured listener or connector.
#[derive(Clone)]
pub struct SecuredConfig {
    /// How connections are protected.
    pub security: PeerSecurity,
    /// The timeout for connecting and completing the TLS handshake, in milliseconds. Default 5 000.
    pub handshake_ms_max: u32,
    /// The maximum number of concurrent handshakes; exceeding it closes the oldest. Default 64.
    pub handshakes_max: u32,
    /// The clock used to check certificate validity.
    pub clock: Arc<dyn Clock>,
    /// The underlying network.
    pub carrier: Arc<dyn Network>,
}

impl SecuredConfig {
    /// Creates a configuration with the default limits.
    #[must_use]
    pub fn new(security: PeerSecurity, clock: Arc<dyn Clock>, carrier: Arc<dyn Network>) -> Self {
        Self { security, handshake_ms_max: 5_000, handshakes_max: 64, clock, carrier }
    }
}

/// Converts a fault to the I/O error that higher-level protocols receive.
fn io_error(fault: PeerFault) -> io::Error {
    let kinds = [
        (fault == PeerFault::Unreachable, io::ErrorKind::ConnectionRefused),
        (fault == PeerFault::Timeout, io::ErrorKind::TimedOut),
        (fault == PeerFault::Closed, io::ErrorKind::ConnectionReset),
        (fault.is_alarming(), io::ErrorKind::PermissionDenied),
    ];
    let known = kinds.into_iter().find(|(is_this, _)| *is_this);
    let kind = known.map_or(io::ErrorKind::ConnectionAborted, |(_, kind)| kind);
    io::Error::new(kind, fault.to_string())
}
