//! The transport abstraction, which opens and accepts byte streams. TLS is implemented below this
//! interface; framing, the handshake and requests are in `net`.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

use schema_env::{BoxedDuplex, Listener, Network};
use schema_types::cluster::NodeId;

/// A connection to a peer.
pub struct Connection {
    /// The stream.
    pub stream: BoxedDuplex,
    /// The peer's identity, if the transport authenticated it (the name in its certificate). The
    /// peer's handshake must match it.
    pub proved_peer: Option<NodeId>,
}

/// The future returned by the methods of [`Transport`].
pub type Connecting<'a> = Pin<Box<dyn Future<Output = io::Result<Connection>> + Send + 'a>>;

/// Opens and accepts connections. Both methods are called on the node's runtime, and their futures
/// may be dropped at any time.
pub trait Transport: Send + Sync + 'static {
    /// Connects to a node.
    fn connect<'a>(&'a self, peer: NodeId, address: &'a str) -> Connecting<'a>;

    /// Waits for the next inbound connection from another node.
    fn accept(&self) -> Connecting<'_>;
}

/// A transport without encryption or authentication, for a single machine or a network that is
/// secured by other means.
pub struct PlainTransport {
    network: Arc<dyn Network>,
    listener: Box<dyn Listener>,
}

impl PlainTransport {
    /// Binds the address; port 0 selects a free port. Must be called on the node's runtime.
    ///
    /// # Errors
    /// Returns the network's I/O error if the address cannot be bound.
    pub async fn bind(network: Arc<dyn Network>, address: &str) -> io::Result<Self> {
        let listener = network.listen(address).await?;
        Ok(Self { network, listener })
    }

    /// Returns the bound address.
    ///
    /// # Errors
    /// Returns the listener's I/O error if the address is unavailable.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.listener.local_address()
    }
}

fn unauthenticated(stream: BoxedDuplex) -> Connection {
    Connection { stream, proved_peer: None }
}

impl Transport for PlainTransport {
    fn connect<'a>(&'a self, _peer: NodeId, address: &'a str) -> Connecting<'a> {
        Box::pin(async move { Ok(unauthenticated(self.network.connect(address).await?)) })
    }

    fn accept(&self) -> Connecting<'_> {
        Box::pin(async move { Ok(unauthenticated(self.listener.accept().await?)) })
    }
}
