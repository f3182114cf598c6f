//! The transport for the development store. The server presents a certificate for
//! [`STORE_CERTIFICATE_NAME`], and clients authenticate as nodes of the cluster. An authenticated
//! node is trusted to send its own client id in the greeting.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use node_store_remote::{Acceptor, Connector};
use schema_env::BoxedDuplex;

use super::listener::{Handshaker, NetworkKind, SecureListener, check_address, listen};
use super::{SecuredConfig, io_error};
use crate::peer::tls::CertificateRole;
use crate::peer::{PeerId, PeerStartError, STORE_CERTIFICATE_NAME};

const NETWORK: NetworkKind = NetworkKind { name: "store", protocol: b"medulla-store/1" };

/// Connects a node to the development store.
pub struct StoreConnector {
    gate: Arc<Handshaker>,
    address: String,
}

impl StoreConnector {
    /// Creates a connector for `host:port`. The host name is resolved for each connection.
    ///
    /// # Errors
    /// Returns [`PeerStartError`] if the configuration or the certificates cannot be used.
    pub fn new(
        own: PeerId,
        address: impl Into<String>,
        config: SecuredConfig,
    ) -> Result<Self, PeerStartError> {
        let gate = Handshaker::new(NETWORK, CertificateRole::Node(own), config)?;
        Ok(Self { gate, address: address.into() })
    }
}

impl Connector for StoreConnector {
    fn connect(&self) -> BoxFuture<'_, io::Result<BoxedDuplex>> {
        async {
            let connected = self.gate.connect(&self.address, STORE_CERTIFICATE_NAME).await;
            Ok(connected.map_err(io_error)?.stream)
        }
        .boxed()
    }
}

/// Accepts connections from nodes to the development store.
pub struct StoreAcceptor {
    listener: SecureListener,
    gate: Arc<Handshaker>,
    address: SocketAddr,
}

impl StoreAcceptor {
    /// Starts listening; port 0 selects a free port. Must be called within the runtime.
    ///
    /// # Errors
    /// Returns [`PeerStartError`] if the configuration, the certificates or the address cannot be
    /// used.
    pub async fn bind(address: SocketAddr, config: SecuredConfig) -> Result<Self, PeerStartError> {
        check_address(&config.security, address)?;
        let gate = Handshaker::new(NETWORK, CertificateRole::Store, config)?;
        let bound = listen(&gate, address).await?;
        let listener = SecureListener::new(bound.listener, Arc::clone(&gate));
        Ok(Self { listener, gate, address: bound.address })
    }

    /// Returns the listening address.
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
}

impl Acceptor for StoreAcceptor {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<BoxedDuplex>> {
        async { Ok(self.listener.accept().await?.stream) }.boxed()
    }
}
