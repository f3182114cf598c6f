//! A TLS stream that performs its handshake on the first read or write. Until then it can be moved
//! to another executor.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use schema_env::net::{
    AuthenticatedPeerName, BoxedReader, BoxedStream, BoxedWriter, Detached, Stream,
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream as Open;

use super::name_of;

type Handshake = Pin<Box<dyn Future<Output = io::Result<Open<BoxedStream>>> + Send>>;

enum HandshakeState {
    /// No read or write has happened yet.
    Waiting(Option<(BoxedStream, TlsAcceptor)>),
    Shaking(Handshake),
    Open(Box<Open<BoxedStream>>),
}

pub(super) struct TlsStream {
    state: HandshakeState,
    peer: io::Result<SocketAddr>,
    proven: AuthenticatedPeerName,
    handshake_timeout: Duration,
}

impl TlsStream {
    pub(super) fn new(
        stream: BoxedStream,
        acceptor: TlsAcceptor,
        handshake_timeout: Duration,
    ) -> Self {
        let peer = stream.peer_address();
        let state = HandshakeState::Waiting(Some((stream, acceptor)));
        Self { state, peer, proven: Arc::new(OnceLock::new()), handshake_timeout }
    }

    /// Completes the handshake if necessary and returns the TLS stream.
    fn poll_open(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<Pin<&mut Open<BoxedStream>>>> {
        if let HandshakeState::Waiting(waiting) = &mut self.state {
            let Some((stream, acceptor)) = waiting.take() else {
                return Poll::Ready(Err(io::ErrorKind::NotConnected.into()));
            };
            let (accepting, handshake_timeout) = (acceptor.accept(stream), self.handshake_timeout);
            self.state = HandshakeState::Shaking(Box::pin(async move {
                tokio::time::timeout(handshake_timeout, accepting).await?
            }));
        }
        if let HandshakeState::Shaking(handshake) = &mut self.state {
            let opened = ready!(handshake.as_mut().poll(context));
            let open = opened.inspect_err(|_| self.state = HandshakeState::Waiting(None))?;
            let presented = open.get_ref().1.peer_certificates().and_then(|chain| chain.first());
            if let Some(name) = presented.and_then(name_of) {
                let _is_first = self.proven.set(name);
            }
            self.state = HandshakeState::Open(Box::new(open));
        }
        match &mut self.state {
            HandshakeState::Open(open) => Poll::Ready(Ok(Pin::new(open))),
            HandshakeState::Waiting(_) | HandshakeState::Shaking(_) => {
                Poll::Ready(Err(io::ErrorKind::NotConnected.into()))
            }
        }
    }
}

impl AsyncRead for TlsStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_open(context))?.poll_read(context, buffer)
    }
}

impl AsyncWrite for TlsStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_open(context))?.poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_open(context))?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.state {
            HandshakeState::Open(open) => Pin::new(open).poll_shutdown(context),
            // A connection without a handshake gets no closing alert.
            HandshakeState::Waiting(_) | HandshakeState::Shaking(_) => {
                self.state = HandshakeState::Waiting(None);
                Poll::Ready(Ok(()))
            }
        }
    }
}

impl Stream for TlsStream {
    fn peer_address(&self) -> io::Result<SocketAddr> {
        self.peer.as_ref().copied().map_err(|error| error.kind().into())
    }

    fn proven_name(&self) -> Option<AuthenticatedPeerName> {
        Some(Arc::clone(&self.proven))
    }

    fn split(self: Box<Self>) -> (BoxedReader, BoxedWriter) {
        let (reader, writer) = tokio::io::split(*self);
        (Box::new(reader), Box::new(writer))
    }

    fn hold_back(&self) {
        if let HandshakeState::Open(open) = &self.state {
            open.get_ref().0.hold_back();
        }
    }

    fn detach(self: Box<Self>) -> io::Result<Box<dyn Detached>> {
        let Self { state, peer, proven, handshake_timeout } = *self;
        let HandshakeState::Waiting(Some((stream, acceptor))) = state else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        let stream = stream.detach()?;
        Ok(Box::new(DetachedTls { stream, acceptor, peer, proven, handshake_timeout }))
    }
}

/// A connection that is being moved between executors before its handshake.
struct DetachedTls {
    stream: Box<dyn Detached>,
    acceptor: TlsAcceptor,
    peer: io::Result<SocketAddr>,
    proven: AuthenticatedPeerName,
    handshake_timeout: Duration,
}

impl Detached for DetachedTls {
    fn attach(self: Box<Self>) -> io::Result<BoxedStream> {
        let Self { stream, acceptor, peer, proven, handshake_timeout } = *self;
        let state = HandshakeState::Waiting(Some((stream.attach()?, acceptor)));
        Ok(Box::new(TlsStream { state, peer, proven, handshake_timeout }))
    }
}
