//! The public handle of a peer network, used to start it, set its peers, call them, inspect them
//! and stop it.

use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ractor::{Actor, ActorRef};
use tokio::sync::oneshot;
use tokio::task::AbortHandle;

use super::config::{PeerConfig, PeerSecurity};
use super::connect;
use super::directory::{PeerDirectory, PeerRecord};
use super::envelope::BatchItem;
use super::error::{PeerError, PeerStartError};
use super::fault::PeerFault;
use super::handler::{PeerHandler, PeerWork};
use super::id::PeerId;
use super::limits::{
    CALL_DEADLINE_MS_MAX, DRAIN_POLL_INTERVAL_MS, NETWORK_NAME_BYTES_MAX, TASK_END_MS_MAX,
};
use super::link::{Gateway, GatewayMessage, NodeSlot};
use super::metrics::PeerCounters;
use super::node::Node;
use super::pending_handshakes::PendingHandshakes;
use super::session::{CallReply, CallResult, NetworkBudgets, PeerSession, Phase};
use super::tls::{CertificateRole, Protection};

/// The ALPN name of the protocol.
const PROTOCOL: &[u8] = b"medulla-peer/1";

/// A running peer network. Dropping it closes every session immediately. Use
/// [`shut_down`](Self::shut_down) for a graceful shutdown.
pub struct PeerNetwork {
    node: Arc<Node>,
    gateway: ActorRef<GatewayMessage>,
    listener: AbortHandle,
    address: SocketAddr,
}

/// The status of a peer, as seen by this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerStatus {
    /// The peer's ID.
    pub peer: PeerId,
    /// The address at which the peer is dialled.
    pub address: String,
    /// The state of the connection to the peer.
    pub state: PeerState,
    /// The number of this peer's requests that this node is processing.
    pub requests_in_work: u32,
}

/// The state of the connection to a peer. Times are monotonic microseconds of the network's clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerState {
    /// The peer has an open session.
    Connected {
        /// The time at which the session opened.
        since_micros: u64,
        /// The time at which data was last received from the peer.
        heard_at_micros: u64,
        /// The latest measured round-trip time, or zero before the first heartbeat.
        round_trip_micros: u64,
        /// The number of calls waiting for a response from the peer.
        calls_in_flight: usize,
        /// Whether the peer has announced that it is shutting down and accepts no more calls.
        is_leaving: bool,
    },
    /// The peer has no open session and cannot be called.
    Disconnected {
        /// The time since which there has been no session.
        since_micros: u64,
        /// The number of failed dials since the last session.
        attempts: u32,
        /// The reason why the last session or dial ended.
        reason: PeerFault,
    },
}

impl PeerNetwork {
    /// Starts the listener and the gateway. Must be called on the runtime on which handlers should
    /// run. No peer is dialled or accepted before [`set_peers`](Self::set_peers) is called.
    ///
    /// # Errors
    /// Returns [`PeerStartError`] if the configuration, the certificates or the address cannot be
    /// used.
    pub async fn start(
        config: PeerConfig,
        handler: Arc<dyn PeerHandler>,
    ) -> Result<Self, PeerStartError> {
        check(&config)?;
        let own = CertificateRole::Node(config.id);
        let protection = Protection::new(&config.security, own, PROTOCOL, &config.clock)?;
        let failed = |source| PeerStartError::Listen { address: config.listen, source };
        let wanted = config.listen.to_string();
        let listener = config.carrier.listen(&wanted).await.map_err(failed)?;
        let address = listener.local_address().map_err(failed)?;
        let slot = NodeSlot::default();
        let (gateway, _) = Actor::spawn(None, Gateway, Arc::clone(&slot))
            .await
            .map_err(|error| PeerStartError::Gateway(error.to_string()))?;
        let node = Arc::new(Node {
            protection,
            handler,
            counters: Arc::default(),
            totals: Arc::new(NetworkBudgets::new(&config.limits)),
            directory: PeerDirectory::default(),
            incarnation: config.rng.next_u64(),
            gateway: gateway.get_id().pid(),
            is_draining: AtomicBool::new(false),
            strangers: PendingHandshakes::new(config.limits.handshakes_max),
            running: AtomicUsize::new(0),
            config,
        });
        // This is the only place that sets the slot, and no peer knows the gateway yet.
        drop(slot.set(Arc::downgrade(&node)));
        let listening = tokio::spawn(connect::listen(Arc::clone(&node), listener));
        Ok(Self { node, gateway, listener: listening.abort_handle(), address })
    }

    /// Returns the address on which the network listens for peers.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets the peers and their addresses. New peers are dialled, and the sessions of peers that
    /// are no longer listed end with [`PeerFault::Removed`]. A changed address is used at the next
    /// dial. This node's own entry is ignored. Must be called on the runtime.
    pub fn set_peers(&self, peers: &BTreeMap<PeerId, String>) {
        let node = &self.node;
        let now_micros = node.now_micros();
        let mut removed = Vec::new();
        let mut records = node.directory.peers_mut();
        if node.is_draining.load(Ordering::Acquire) {
            return;
        }
        records.retain(|peer, record| {
            let is_kept = peers.contains_key(peer);
            if !is_kept {
                removed.extend(record.session.take());
                if let Some(dialer) = record.dialer.take() {
                    dialer.abort();
                }
            }
            is_kept
        });
        for (peer, address) in peers.iter().filter(|(peer, _)| **peer != node.config.id) {
            let record = records.entry(*peer).or_insert_with(|| {
                let work = PeerWork::new(&node.totals, &node.config.limits);
                PeerRecord::new(address.clone(), work, now_micros)
            });
            record.address.clone_from(address);
            if record.dialer.is_none() {
                let dialer = tokio::spawn(connect::keep_connected(Arc::clone(node), *peer));
                record.dialer = Some(dialer.abort_handle());
            }
        }
        drop(records);
        for session in removed {
            session.end(PeerFault::Removed);
        }
    }

    /// Calls a peer's handler. The request is queued before this function returns, so within a
    /// session requests reach the handler in call order, regardless of when the futures are polled.
    /// Dropping the future discards the response but does not cancel the request.
    ///
    /// The future must be polled on the runtime. It completes within `deadline`, which is capped at
    /// [`CALL_DEADLINE_MS_MAX`].
    ///
    /// # Errors
    /// Returns a [`PeerError`], whose [`outcome`](PeerError::outcome) indicates whether the request
    /// may have taken effect.
    pub fn call(
        &self,
        peer: PeerId,
        request: &[u8],
        deadline: Duration,
    ) -> impl Future<Output = Result<Vec<u8>, PeerError>> + Send + 'static + use<> {
        let counters = Arc::clone(&self.node.counters);
        PeerCounters::add(&counters.calls);
        let deadline_ms = u32::try_from(deadline.as_millis()).unwrap_or(u32::MAX);
        let deadline_ms = deadline_ms.clamp(1, CALL_DEADLINE_MS_MAX);
        let started = self.begin(peer, request, deadline_ms);
        async move {
            let result = finish(started?, Duration::from_millis(u64::from(deadline_ms))).await;
            PeerCounters::add(match &result {
                Ok(_) => &counters.calls_answered,
                Err(PeerError::DeadlineExceeded) => &counters.calls_late,
                // This call was already counted when the session ended.
                Err(PeerError::ConnectionLost(_)) => return result,
                Err(_) => &counters.calls_refused,
            });
            result
        }
    }

    fn begin(
        &self,
        peer: PeerId,
        request: &[u8],
        deadline_ms: u32,
    ) -> Result<oneshot::Receiver<CallResult>, PeerError> {
        if self.node.is_draining.load(Ordering::Acquire) {
            return Err(PeerError::ShuttingDown);
        }
        let session = {
            let peers = self.node.directory.peers();
            let record = peers.get(&peer).ok_or(PeerError::UnknownPeer(peer))?;
            let reason = record.fault;
            record.session.clone().ok_or(PeerError::NotConnected { peer, reason })?
        };
        session.call(request, deadline_ms)
    }

    /// Returns the status of every peer.
    #[must_use]
    pub fn peers(&self) -> Vec<PeerStatus> {
        let peers = self.node.directory.peers();
        let status = |(peer, record): (&PeerId, &PeerRecord)| PeerStatus {
            peer: *peer,
            address: record.address.clone(),
            state: state(record),
            requests_in_work: u32::try_from(record.work.requests()).unwrap_or(u32::MAX),
        };
        peers.iter().map(status).collect()
    }

    /// Returns a function that reads the names and values of the network's counters.
    #[must_use]
    pub fn metrics(&self) -> Arc<dyn Fn() -> Vec<(String, u64)> + Send + Sync> {
        let counters = Arc::clone(&self.node.counters);
        Arc::new(move || counters.snapshot())
    }

    /// Shuts down gracefully: stops accepting connections, notifies the peers, waits up to `grace`
    /// for calls and requests in progress, and closes all sessions. Remaining calls fail with an
    /// unknown outcome.
    pub async fn shut_down(&self, grace: Duration) {
        self.node.is_draining.store(true, Ordering::Release);
        self.listener.abort();
        self.stop_dialers();
        for session in self.node.directory.sessions() {
            session.send(BatchItem::Leaving);
        }
        let look = Duration::from_millis(DRAIN_POLL_INTERVAL_MS);
        let idle = async {
            while !self.is_idle() {
                tokio::time::sleep(look).await;
            }
        };
        drop(tokio::time::timeout(grace, idle).await);
        self.end_sessions();
        let ended = async {
            while self.node.running.load(Ordering::Acquire) > 0 {
                tokio::time::sleep(look).await;
            }
        };
        drop(tokio::time::timeout(Duration::from_millis(TASK_END_MS_MAX), ended).await);
        self.gateway.stop(None);
    }

    fn is_idle(&self) -> bool {
        let peers = self.node.directory.peers();
        peers.values().all(|record| {
            let is_quiet = |session: &Arc<PeerSession>| {
                let is_opening = session.phase() == Phase::Opening;
                is_opening || (session.calls_in_flight() == 0 && session.is_flushed())
            };
            record.work.requests() == 0 && record.session.as_ref().is_none_or(is_quiet)
        })
    }

    fn stop_dialers(&self) {
        for record in self.node.directory.peers_mut().values_mut() {
            if let Some(dialer) = record.dialer.take() {
                dialer.abort();
            }
        }
    }

    fn end_sessions(&self) {
        for session in self.node.directory.sessions() {
            session.end(PeerFault::ShuttingDown);
        }
    }
}

impl Drop for PeerNetwork {
    fn drop(&mut self) {
        self.node.is_draining.store(true, Ordering::Release);
        self.listener.abort();
        self.stop_dialers();
        self.end_sessions();
        self.gateway.stop(None);
    }
}

async fn finish(
    answered: oneshot::Receiver<CallResult>,
    deadline: Duration,
) -> Result<Vec<u8>, PeerError> {
    match tokio::time::timeout(deadline, answered).await {
        Ok(Ok(result)) => result.map(|CallReply { bytes, room }| {
            // The caller now owns the bytes, so they no longer count against the budget.
            drop(room);
            bytes
        }),
        Ok(Err(_)) => Err(PeerError::ConnectionLost(PeerFault::Closed)),
        // The call's share of the send window stays reserved until the peer reports that it has
        // also timed out.
        Err(_) => Err(PeerError::DeadlineExceeded),
    }
}

fn state(record: &PeerRecord) -> PeerState {
    let phase = record.session.as_ref().map(|session| (session, session.phase()));
    let (session, since_micros, is_leaving) = match phase {
        Some((session, Phase::Open { since_micros })) => (session, since_micros, false),
        Some((session, Phase::Leaving { since_micros })) => (session, since_micros, true),
        Some((_, Phase::Opening)) => return disconnected(record, PeerFault::Opening),
        Some((_, Phase::Ended(fault))) => return disconnected(record, fault),
        None => return disconnected(record, record.fault),
    };
    PeerState::Connected {
        since_micros,
        heard_at_micros: session.meter.heard_at_micros(),
        round_trip_micros: session.round_trip_micros(),
        calls_in_flight: session.calls_in_flight(),
        is_leaving,
    }
}

fn disconnected(record: &PeerRecord, reason: PeerFault) -> PeerState {
    PeerState::Disconnected { since_micros: record.since_micros, attempts: record.attempts, reason }
}

fn check(config: &PeerConfig) -> Result<(), PeerStartError> {
    let is_plain = matches!(config.security, PeerSecurity::InsecureDevelopment);
    if is_plain && !config.listen.ip().is_loopback() {
        return Err(PeerStartError::NotLoopback(config.listen));
    }
    let (limits, times) = (&config.limits, &config.times);
    let faults = [
        (config.network.is_empty(), "the network needs a name"),
        (config.network.len() > NETWORK_NAME_BYTES_MAX, "the network's name is too long"),
        (limits.requests_in_flight_max == 0, "requests_in_flight_max must not be 0"),
        (limits.message_bytes_max == 0, "message_bytes_max must not be 0"),
        (
            limits.message_bytes_max > limits.bytes_in_flight_max,
            "message_bytes_max must not exceed bytes_in_flight_max",
        ),
        (
            limits.message_bytes_max > limits.reply_bytes_waiting_max,
            "message_bytes_max must not exceed reply_bytes_waiting_max",
        ),
        (
            u64::from(limits.bytes_in_flight_max) > limits.bytes_in_flight_total_max,
            "bytes_in_flight_max must not exceed bytes_in_flight_total_max",
        ),
        (
            u64::from(limits.reply_bytes_waiting_max) > limits.reply_bytes_waiting_total_max,
            "reply_bytes_waiting_max must not exceed reply_bytes_waiting_total_max",
        ),
        (limits.requests_in_work_total_max == 0, "requests_in_work_total_max must not be 0"),
        (limits.handshakes_max == 0, "handshakes_max must not be 0"),
        (times.ping_every_ms == 0, "ping_every_ms must not be 0"),
        (
            times.dead_after_ms < times.ping_every_ms.saturating_mul(2),
            "dead_after_ms must be at least twice ping_every_ms",
        ),
        (times.handshake_ms_max == 0, "handshake_ms_max must not be 0"),
        (times.redial_ms == 0, "redial_ms must not be 0"),
    ];
    match faults.into_iter().find(|(is_wrong, _)| *is_wrong) {
        Some((_, text)) => Err(PeerStartError::Config(text)),
        None => Ok(()),
    }
}
