//! The transport interface beneath the protocol: traits for opening and accepting connections.
//! Plaintext implementations are provided here, and can be replaced by TLS or a proxy.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use schema_env::{BoxedDuplex, Listener, Network};

/// Opens connections to one server.
pub trait Connector: Send + Sync + 'static {
    /// Opens a new connection. The caller applies the timeout.
    ///
    /// # Errors
    /// Fails if no connection can be made. The caller retries later.
    fn connect(&self) -> BoxFuture<'_, io::Result<BoxedDuplex>>;
}

/// Accepts connections from clients.
pub trait Acceptor: Send + 'static {
    /// Returns the next connection. Cancel safe: dropping the future loses no connection.
    ///
    /// # Errors
    /// Fails if a connection cannot be accepted. Later calls may succeed.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<BoxedDuplex>>;
}

/// A plaintext connector.
pub struct PlainConnector {
    network: Arc<dyn Network>,
    address: String,
}

impl PlainConnector {
    /// Creates a connector for `host:port`. The host name is resolved for each connection.
    #[must_use]
    pub fn new(network: Arc<dyn Network>, address: impl Into<String>) -> Self {
        Self { network, address: address.into() }
    }
}

impl Connector for PlainConnector {
    fn connect(&self) -> BoxFuture<'_, io::Result<BoxedDuplex>> {
        async { Ok(self.network.connect(&self.address).await? as BoxedDuplex) }.boxed()
    }
}

/// A plaintext acceptor.
pub struct PlainAcceptor {
    listener: Box<dyn Listener>,
}

impl PlainAcceptor {
    /// Listens on `host:port`; port 0 selects a free port.
    ///
    /// # Errors
    /// Fails if the address cannot be bound.
    pub async fn bind(network: &dyn Network, address: &str) -> io::Result<Self> {
        Ok(Self { listener: network.listen(address).await? })
    }

    /// Returns the listening address.
    ///
    /// # Errors
    /// Fails if the operating system cannot report the address.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.listener.local_address()
    }
}

impl Acceptor for PlainAcceptor {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<BoxedDuplex>> {
        async { Ok(self.listener.accept().await? as BoxedDuplex) }.boxed()
    }
}
