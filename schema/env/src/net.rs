//! An injectable network: traits for listening, connecting and byte streams. TLS and protocols are
//! layered on top. A simulated network or a proxy can replace the real one.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};

use tokio::io::{AsyncRead, AsyncWrite};

/// A boxed network future. It is cancel-safe: dropping it loses no connection and no data.
pub type NetFuture<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// The reading half of a connection.
pub type BoxedReader = Box<dyn AsyncRead + Send + Unpin>;
/// The writing half of a connection. Dropping it sends the end of the stream.
pub type BoxedWriter = Box<dyn AsyncWrite + Send + Unpin>;
/// A connection of any kind.
pub type BoxedStream = Box<dyn Stream>;
/// A connection, or a layer such as TLS on top of one.
pub type BoxedDuplex = Box<dyn Duplex>;

/// The name in the peer's certificate, once the handshake has completed.
pub type AuthenticatedPeerName = Arc<OnceLock<String>>;

/// An ordered, bidirectional byte stream on which protocols run: a connection, or TLS over one.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Duplex for T {}

/// A connection: an ordered, bidirectional byte stream that does not delay small writes.
pub trait Stream: Duplex {
    /// Returns the peer's address.
    ///
    /// # Errors
    /// Fails if the connection has ended.
    fn peer_address(&self) -> io::Result<SocketAddr>;

    /// Returns the peer's authenticated name, which is set once data has been received. Returns
    /// `None` if this stream does not authenticate peers.
    fn proven_name(&self) -> Option<AuthenticatedPeerName> {
        None
    }

    /// Splits the stream into halves for two tasks on the same executor.
    fn split(self: Box<Self>) -> (BoxedReader, BoxedWriter);

    /// Corks the stream (`TCP_CORK`), if supported, so that further writes are sent together with
    /// the end of the stream. This is only a hint: without it, the end follows shortly afterwards.
    fn hold_back(&self) {}

    /// Detaches the connection from its executor so that it can move to another thread's executor.
    ///
    /// # Errors
    /// Fails if the executor cannot deregister the connection.
    fn detach(self: Box<Self>) -> io::Result<Box<dyn Detached>>;
}

/// A connection that is being moved between executors.
pub trait Detached: Send + 'static {
    /// Attaches the connection to the current executor.
    ///
    /// # Errors
    /// Fails if the executor cannot register the connection.
    fn attach(self: Box<Self>) -> io::Result<BoxedStream>;
}

/// A socket that accepts connections. Dropping it releases the address.
pub trait Listener: Send + Sync + 'static {
    /// Returns the bound address.
    ///
    /// # Errors
    /// Fails if the operating system cannot report the address.
    fn local_address(&self) -> io::Result<SocketAddr>;

    /// Accepts the next connection. An error affects only this connection, and the next call may
    /// succeed.
    fn accept(&self) -> NetFuture<'_, BoxedStream>;
}

/// Opens listeners and connections. Its methods must be called on the executor that will drive the
/// connections.
pub trait Network: Send + Sync + 'static {
    /// Listens on `host:port`. Port 0 selects any free port.
    fn listen<'a>(&'a self, address: &'a str) -> NetFuture<'a, Box<dyn Listener>>;

    /// Connects to `host:port`, resolving the name on every call. There is no timeout, so the
    /// caller must apply one.
    fn connect<'a>(&'a self, address: &'a str) -> NetFuture<'a, BoxedStream>;
}
