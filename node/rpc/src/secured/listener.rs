//! Authenticated incoming and outgoing connections. The listener runs handshakes concurrently and
//! returns the first to complete.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use schema_env::{BoxedDuplex, BoxedStream, Clock, Listener};
use tokio::time::timeout;

use super::{SecuredConfig, io_error};
use crate::peer::metrics::FaultCounters;
use crate::peer::pending_handshakes::{PendingHandshake, PendingHandshakes};
use crate::peer::tls::{CertificateRole, Protected, Protection};
use crate::peer::{PeerFault, PeerId, PeerSecurity, PeerStartError};

/// The network that a connection belongs to.
#[derive(Debug, Clone, Copy)]
pub(super) struct NetworkKind {
    /// The name used in logs and counters.
    pub(super) name: &'static str,
    /// The ALPN protocol name.
    pub(super) protocol: &'static [u8],
}

/// A connection with an authenticated peer.
pub(super) struct AuthenticatedConnection {
    pub(super) stream: BoxedDuplex,
    /// `None` for plaintext connections and for peers that are not nodes.
    pub(super) peer: Option<PeerId>,
}

/// The state needed for client and server handshakes.
pub(super) struct Handshaker {
    network: NetworkKind,
    protection: Protection,
    handshake: Duration,
    strangers: Arc<PendingHandshakes>,
    faults: FaultCounters,
    clock: Arc<dyn Clock>,
    carrier: Arc<dyn schema_env::Network>,
}

impl Handshaker {
    pub(super) fn new(
        network: NetworkKind,
        own: CertificateRole,
        config: SecuredConfig,
    ) -> Result<Arc<Self>, PeerStartError> {
        let times = config.handshake_ms_max;
        if times == 0 || config.handshakes_max == 0 {
            return Err(PeerStartError::Config(
                "handshake_ms_max and handshakes_max must be greater than 0",
            ));
        }
        Ok(Arc::new(Self {
            network,
            protection: Protection::new(&config.security, own, network.protocol, &config.clock)?,
            handshake: Duration::from_millis(u64::from(times)),
            strangers: PendingHandshakes::new(config.handshakes_max),
            faults: FaultCounters::default(),
            clock: config.clock,
            carrier: config.carrier,
        }))
    }

    /// Connects to the server with this certificate name.
    pub(super) async fn connect(&self, address: &str, name: &str) -> Result<Protected, PeerFault> {
        let connecting = async {
            let dialled = self.carrier.connect(address).await;
            let stream = dialled.map_err(|_| PeerFault::Unreachable)?;
            let reached = stream.peer_address().map_err(|_| PeerFault::Closed)?;
            self.protection.check_plaintext_peer(reached)?;
            self.protection.connect(stream, name).await
        };
        let connected = timeout(self.handshake, connecting).await;
        let connected = connected.unwrap_or(Err(PeerFault::Timeout));
        connected.inspect_err(|fault| self.record_fault(*fault, &address))
    }

    /// Counts and logs a failed connection.
    pub(super) fn record_fault(&self, fault: PeerFault, whom: &dyn std::fmt::Display) {
        self.faults.note(fault, self.network.name, whom, self.clock.monotonic_micros());
    }

    /// Returns the names and values of the counters.
    pub(super) fn metrics(&self) -> Vec<(String, u64)> {
        let name = |word| format!("medulla_{}_fault_{word}_total", self.network.name);
        self.faults.snapshot().map(|(word, count)| (name(word), count)).collect()
    }

    async fn accept_handshake(
        self: Arc<Self>,
        stream: BoxedStream,
        address: SocketAddr,
        mut stranger: PendingHandshake,
    ) -> Result<AuthenticatedConnection, (PeerFault, SocketAddr)> {
        let proving = async {
            self.protection.check_plaintext_peer(address)?;
            let protected = self.protection.accept(stream).await?;
            let peer = protected.peer()?;
            Ok(AuthenticatedConnection { stream: protected.stream, peer })
        };
        let proven = tokio::select! {
            proven = timeout(self.handshake, proving) => proven.unwrap_or(Err(PeerFault::Timeout)),
            () = stranger.wait_for_eviction() => Err(PeerFault::NoRoom),
        };
        proven.map_err(|fault| (fault, address))
    }
}

/// Rejects plaintext on a non-loopback address.
pub(super) fn check_address(
    security: &PeerSecurity,
    address: SocketAddr,
) -> Result<(), PeerStartError> {
    let is_plain = matches!(security, PeerSecurity::InsecureDevelopment);
    if is_plain && !address.ip().is_loopback() {
        return Err(PeerStartError::NotLoopback(address));
    }
    Ok(())
}

/// Listens on the configured address.
pub(super) async fn listen(
    gate: &Handshaker,
    address: SocketAddr,
) -> Result<BoundListener, PeerStartError> {
    let failed = |source| PeerStartError::Listen { address, source };
    let listener = gate.carrier.listen(&address.to_string()).await.map_err(failed)?;
    let address = listener.local_address().map_err(failed)?;
    Ok(BoundListener { listener, address })
}

/// A listener and its local address.
pub(super) struct BoundListener {
    pub(super) listener: Box<dyn Listener>,
    pub(super) address: SocketAddr,
}

/// A listener that authenticates connections. Handshakes only make progress while
/// [`accept`](Self::accept) is awaited.
pub(super) struct SecureListener {
    listener: Box<dyn Listener>,
    gate: Arc<Handshaker>,
    shaking: FuturesUnordered<
        BoxFuture<'static, Result<AuthenticatedConnection, (PeerFault, SocketAddr)>>,
    >,
}

impl SecureListener {
    pub(super) fn new(listener: Box<dyn Listener>, gate: Arc<Handshaker>) -> Self {
        Self { listener, gate, shaking: FuturesUnordered::new() }
    }

    /// Returns the next authenticated connection. Cancel safe: dropping the future loses no
    /// connection.
    pub(super) async fn accept(&mut self) -> io::Result<AuthenticatedConnection> {
        loop {
            let shaken = tokio::select! {
                Some(shaken) = self.shaking.next() => shaken,
                accepted = self.listener.accept() => {
                    let stream = accepted?;
                    // Skip a connection that has already closed.
                    let Ok(address) = stream.peer_address() else { continue };
                    let stranger = self.gate.strangers.enter();
                    let shaking =
                        Arc::clone(&self.gate).accept_handshake(stream, address, stranger);
                    self.shaking.push(Box::pin(shaking));
                    continue;
                }
            };
            match shaken {
                Ok(proven) => return Ok(proven),
                Err((fault, address)) => self.gate.record_fault(fault, &address),
            }
        }
    }
}

/// Connects to a node and verifies its identity.
pub(super) async fn dial_node(
    gate: &Handshaker,
    peer: PeerId,
    address: &str,
) -> io::Result<Protected> {
    let protected = gate.connect(address, &peer.certificate_name()).await.map_err(io_error)?;
    protected.verify_peer(peer).map_err(|fault| {
        gate.record_fault(fault, &peer);
        io_error(fault)
    })?;
    Ok(protected)
}
