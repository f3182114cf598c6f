//! The connection to a broker, using the node's own network and TLS implementations.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use node_client::tls::{TlsConfig, shake_hands};
use schema_env::Network;
use schema_env::net::BoxedDuplex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::packet_limit::PacketLimit;

/// The size of one socket read, in bytes.
const READ_BYTES: usize = 16 * 1024;

/// Connects to `host:port`.
///
/// # Errors
/// Fails on a network error or if the broker's certificate is invalid.
pub(crate) async fn connect(
    network: Arc<dyn Network>,
    address: String,
    tls: Option<Arc<TlsConfig>>,
) -> io::Result<Connection> {
    let stream = network.connect(&address).await?;
    let stream: BoxedDuplex = match &tls {
        Some(tls) => shake_hands(tls, &address, stream).await?,
        None => Box::new(stream),
    };
    let (limit, ready) = (PacketLimit::default(), BytesMut::new());
    Ok(Connection { stream: Mutex::new(stream), limit, ready })
}

/// A stream that is `Sync`, as the MQTT client requires. It has only one user, so the lock is never
/// contended.
pub(crate) struct Connection {
    stream: Mutex<BoxedDuplex>,
    limit: PacketLimit,
    /// Received bytes that the MQTT client has not read yet.
    ready: BytesMut,
}

impl Connection {
    fn stream(self: Pin<&mut Self>) -> Pin<&mut BoxedDuplex> {
        Pin::new(self.get_mut().stream.get_mut().unwrap_or_else(PoisonError::into_inner))
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        while self.ready.is_empty() {
            let mut space = [0; READ_BYTES];
            let mut input = ReadBuf::new(&mut space);
            ready!(self.as_mut().stream().poll_read(context, &mut input))?;
            if input.filled().is_empty() {
                break;
            }
            let Self { limit, ready, .. } = &mut *self;
            limit.push(input.filled(), ready);
        }
        let length = self.ready.len().min(buffer.remaining());
        buffer.put_slice(&self.ready.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_shutdown(context)
    }
}
