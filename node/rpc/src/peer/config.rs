//! The configuration of a peer network.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use schema_env::{Clock, Network, Rng};

use super::id::PeerId;
use super::limits::{PeerLimits, PeerTimes};

/// How the connections between nodes are protected.
#[derive(Debug, Clone)]
pub enum PeerSecurity {
    /// Mutual TLS 1.3. The only mode for use outside development.
    MutualTls(TlsFiles),
    /// No encryption, and peer IDs are not verified. Allowed only on loopback addresses.
    InsecureDevelopment,
}

/// The contents of the certificate files, in PEM format.
#[derive(Clone)]
pub struct TlsFiles {
    /// The CA certificates of this cluster. They must not be used for anything else, because any
    /// holder of a certificate that they issued for `medulla-node-<id>` is accepted as that node.
    pub authorities_pem: String,
    /// The node's certificate, followed by any intermediates. It must be issued for
    /// [`PeerId::certificate_name`]. If it restricts its usage, it must allow both server and
    /// client authentication.
    pub certificate_chain_pem: String,
    /// The certificate's private key.
    pub private_key_pem: String,
}

impl fmt::Debug for TlsFiles {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("TlsFiles(..)")
    }
}

/// The configuration of a peer network.
#[derive(Clone)]
pub struct PeerConfig {
    /// The id of this node.
    pub id: PeerId,
    /// The network's name, at most [`super::NETWORK_NAME_BYTES_MAX`] bytes. Networks with different
    /// names do not connect, so the Raft network never connects to the entity network.
    pub network: String,
    /// The underlying network that provides the connections.
    pub carrier: Arc<dyn Network>,
    /// The listen address for peers. Port 0 selects a free port.
    pub listen: SocketAddr,
    /// How connections are protected.
    pub security: PeerSecurity,
    /// Timeouts and intervals.
    pub times: PeerTimes,
    /// Resource limits.
    pub limits: PeerLimits,
    /// The clock for peer state timestamps and certificate validity.
    pub clock: Arc<dyn Clock>,
    /// The source of nonces, backoff jitter and the incarnation number, by which peers detect a
    /// restart.
    pub rng: Arc<dyn Rng>,
}
