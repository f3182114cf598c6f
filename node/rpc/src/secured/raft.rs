//! The transport for Raft messages between nodes. It is separate from entity traffic so that large
//! messages cannot delay heartbeats.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use consensus_raft::{Connecting, Connection, Transport};
use schema_types::cluster::NodeId;
use tokio::sync::Mutex;

use super::SecuredConfig;
use super::listener::{Handshaker, NetworkKind, SecureListener, check_address, dial_node, listen};
use crate::peer::tls::CertificateRole;
use crate::peer::{PeerId, PeerStartError};

const NETWORK: NetworkKind = NetworkKind { name: "raft", protocol: b"medulla-raft/1" };

/// Raft connections between nodes, over mutual TLS.
pub struct RaftTransport {
    gate: Arc<Handshaker>,
    address: SocketAddr,
    listener: Mutex<SecureListener>,
}

impl RaftTransport {
    /// Binds the node's address; port 0 selects a free port. Must be called within the runtime.
    ///
    /// # Errors
    /// Returns [`PeerStartError`] if the configuration, the certificates or the address cannot be
    /// used.
    pub async fn bind(
        own: NodeId,
        address: SocketAddr,
        config: SecuredConfig,
    ) -> Result<Self, PeerStartError> {
        check_address(&config.security, address)?;
        let gate = Handshaker::new(NETWORK, CertificateRole::Node(PeerId::from(own)), config)?;
        let bound = listen(&gate, address).await?;
        let listener = Mutex::new(SecureListener::new(bound.listener, Arc::clone(&gate)));
        Ok(Self { gate, address: bound.address, listener })
    }

    /// The address that was bound.
    #[must_use]
    pub fn local_address(&self) -> SocketAddr {
        self.address
    }

    /// Returns a function that reports the failed-connection counters, one per cause, as names and
    /// values.
    #[must_use]
    pub fn metrics(&self) -> Arc<dyn Fn() -> Vec<(String, u64)> + Send + Sync> {
        let gate = Arc::clone(&self.gate);
        Arc::new(move || gate.metrics())
    }

    async fn next(&self) -> io::Result<Connection> {
        let proven = self.listener.lock().await.accept().await?;
        let proved_peer = proven.peer.map(NodeId::from);
        Ok(Connection { stream: proven.stream, proved_peer })
    }
}

impl Transport for RaftTransport {
    fn connect<'a>(&'a self, peer: NodeId, address: &'a str) -> Connecting<'a> {
        Box::pin(async move {
            let protected = dial_node(&self.gate, PeerId::from(peer), address).await?;
            // A plaintext connection has no authenticated peer.
            let proved_peer = protected.peer().ok().flatten().map(NodeId::from);
            Ok(Connection { stream: protected.stream, proved_peer })
        })
    }

    fn accept(&self) -> Connecting<'_> {
        Box::pin(self.next())
    }
}
