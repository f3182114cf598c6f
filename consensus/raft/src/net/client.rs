//! The RPC client. Each peer has one connection, which is re-established when it fails. A request
//! that was never sent is distinguished from one whose response was lost, because only the former
//! is always safe to retry.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use schema_env::BoxedDuplex;
use schema_types::cluster::NodeId;
use tokio::io::{AsyncWriteExt, BufWriter, ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::frame::{self, Frame};
use super::hello::{self, HelloError, LocalIdentity};
use super::message::{Request, Response};
use crate::codec;
use crate::config::Incarnation;
use crate::limits::{
    HELLO_TIMEOUT_MS, PEER_PENDING_MAX, PEER_QUEUE_MAX, RECONNECT_PAUSE_MS, RECONNECT_PAUSE_MS_MAX,
    SILENCE_MS_MAX,
};
use crate::transport::{Connection, Transport};

/// The reason why a call received no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    /// The request was not sent and had no effect.
    #[error("not sent: {0}")]
    NotSent(String),
    /// The request was sent, but the response was lost or timed out.
    #[error("no response")]
    NoAnswer,
}

struct OutgoingCall {
    body: Vec<u8>,
    answer: oneshot::Sender<Result<Response, CallError>>,
}

type PendingResponses = BTreeMap<u64, oneshot::Sender<Result<Response, CallError>>>;

/// The id, address and incarnation of a peer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PeerAddress {
    pub(crate) node: NodeId,
    pub(crate) address: String,
    /// The incarnation (the random id of its Raft directory) that the peer must have.
    pub(crate) incarnation: Incarnation,
}

struct PeerConnection {
    address: PeerAddress,
    calls: mpsc::Sender<OutgoingCall>,
}

/// The connections to the other nodes. Dropping this value closes them.
pub(crate) struct Peers {
    me: LocalIdentity,
    transport: Arc<dyn Transport>,
    on_reused: Box<dyn Fn(crate::error::IdReused) + Send + Sync>,
    state: Mutex<PeersState>,
}

#[derive(Default)]
struct PeersState {
    peers: BTreeMap<NodeId, PeerConnection>,
    tasks: JoinSet<()>,
}

impl Peers {
    /// Creates the connection set. `on_reused` is called if a peer reports that this node's id is
    /// bound to another disk.
    pub(crate) fn new(
        me: LocalIdentity,
        transport: Arc<dyn Transport>,
        on_reused: impl Fn(crate::error::IdReused) + Send + Sync + 'static,
    ) -> Arc<Self> {
        let state = Mutex::default();
        Arc::new(Self { me, transport, on_reused: Box::new(on_reused), state })
    }

    fn state(&self) -> MutexGuard<'_, PeersState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a request to a peer and waits for the response.
    pub(crate) async fn call(
        self: &Arc<Self>,
        to: &PeerAddress,
        request: &Request,
        timeout: Duration,
    ) -> Result<Response, CallError> {
        let body = codec::encode(request).map_err(|error| CallError::NotSent(error.to_string()))?;
        if body.len() > crate::limits::FRAME_BYTES_MAX {
            return Err(CallError::NotSent("request exceeds the size limit".to_owned()));
        }
        let (answer, answered) = oneshot::channel();
        let queued = self.queue_of(to).try_send(OutgoingCall { body, answer });
        queued.map_err(|_full| CallError::NotSent("too many requests are queued".to_owned()))?;
        let waited = tokio::time::timeout(timeout, answered).await;
        waited.unwrap_or(Ok(Err(CallError::NoAnswer))).unwrap_or(Err(CallError::NoAnswer))
    }

    /// Connects to a node and returns its disk incarnation.
    pub(crate) async fn fetch_incarnation(
        &self,
        node: NodeId,
        address: &str,
    ) -> Result<Incarnation, HelloError> {
        let mut connection = self.connect(node, address).await?;
        hello::dial(&mut connection, &self.me, node, None).await
    }

    /// Closes the connections to nodes that are no longer members.
    pub(crate) fn retain(&self, keep: impl Fn(NodeId) -> bool) {
        self.state().peers.retain(|&node, _| keep(node));
    }

    fn queue_of(self: &Arc<Self>, to: &PeerAddress) -> mpsc::Sender<OutgoingCall> {
        let mut state = self.state();
        if let Some(peer) = state.peers.get(&to.node).filter(|peer| peer.address == *to) {
            return peer.calls.clone();
        }
        let (calls, waiting) = mpsc::channel(PEER_QUEUE_MAX);
        let task = serve_peer(Arc::downgrade(self), to.clone(), waiting);
        while state.tasks.try_join_next().is_some() {}
        state.tasks.spawn(task);
        state.peers.insert(to.node, PeerConnection { address: to.clone(), calls: calls.clone() });
        calls
    }

    async fn connect(&self, node: NodeId, address: &str) -> Result<Connection, HelloError> {
        let connecting = self.transport.connect(node, address);
        let timeout = Duration::from_millis(HELLO_TIMEOUT_MS);
        let connected = tokio::time::timeout(timeout, connecting).await;
        Ok(connected.map_err(|_elapsed| HelloError::Timeout)??)
    }

    async fn open(&self, to: &PeerAddress) -> Result<Connection, HelloError> {
        let mut connection = self.connect(to.node, &to.address).await?;
        let dialled = hello::dial(&mut connection, &self.me, to.node, Some(to.incarnation)).await;
        if let Err(HelloError::IdReused(reused)) = &dialled
            && reused.node == self.me.node.0
        {
            (self.on_reused)(*reused);
        }
        dialled.map(|_incarnation| connection)
    }
}

/// Sends the calls for one peer until all senders are dropped. Uses a weak reference to `Peers`, so
/// that dropping `Peers` ends this task.
async fn serve_peer(
    peers: std::sync::Weak<Peers>,
    to: PeerAddress,
    mut calls: mpsc::Receiver<OutgoingCall>,
) {
    let mut pause = Duration::from_millis(RECONNECT_PAUSE_MS);
    while let Some(first) = calls.recv().await {
        let Some(strong) = peers.upgrade() else { return };
        let opened = strong.open(&to).await;
        drop(strong);
        match opened {
            Ok(connection) => {
                pause = Duration::from_millis(RECONNECT_PAUSE_MS);
                use_connection(connection, first, &mut calls).await;
            }
            Err(error) => {
                tracing::debug!(peer = %to.node, %error, "peer cannot be reached");
                reject_during_backoff(pause, &error, first, &mut calls).await;
                pause = (pause * 2).min(Duration::from_millis(RECONNECT_PAUSE_MS_MAX));
            }
        }
    }
}

/// Rejects all calls for the duration of the backoff.
async fn reject_during_backoff(
    pause: Duration,
    error: &HelloError,
    first: OutgoingCall,
    calls: &mut mpsc::Receiver<OutgoingCall>,
) {
    let refuse = |call: OutgoingCall| {
        // The send fails if the caller has already given up.
        let _gone = call.answer.send(Err(CallError::NotSent(error.to_string())));
    };
    refuse(first);
    let until = Instant::now() + pause;
    while let Ok(Some(call)) = tokio::time::timeout_at(until, calls.recv()).await {
        refuse(call);
    }
}

/// The state shared by the reader and writer of a connection.
struct ConnectionShared {
    answers: Mutex<PendingResponses>,
    heard_at: Mutex<Instant>,
}

impl ConnectionShared {
    fn lock_pending_responses(&self) -> MutexGuard<'_, PendingResponses> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn heard_at(&self) -> MutexGuard<'_, Instant> {
        self.heard_at.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Sends calls on a connection until it fails. Calls that are still awaiting a response then fail.
async fn use_connection(
    connection: Connection,
    first: OutgoingCall,
    calls: &mut mpsc::Receiver<OutgoingCall>,
) {
    let (reader, writer) = tokio::io::split(connection.stream);
    let shared =
        ConnectionShared { answers: Mutex::default(), heard_at: Mutex::new(Instant::now()) };
    tokio::select! {
        biased;
        () = write_calls(writer, first, calls, &shared) => {}
        () = read_responses(reader, &shared) => {}
    }
    for answer in std::mem::take(&mut *shared.lock_pending_responses()).into_values() {
        let _gone = answer.send(Err(CallError::NoAnswer));
    }
}

async fn read_responses(mut reader: ReadHalf<BoxedDuplex>, shared: &ConnectionShared) {
    while let Ok(frame) = frame::read(&mut reader).await {
        *shared.heard_at() = Instant::now();
        let waiting = shared.lock_pending_responses().remove(&frame.id);
        let Ok(response) = codec::decode::<Response>(&frame.body) else { return };
        if let Some(waiting) = waiting {
            let _gone = waiting.send(Ok(response));
        }
    }
}

async fn write_calls(
    writer: WriteHalf<BoxedDuplex>,
    first: OutgoingCall,
    calls: &mut mpsc::Receiver<OutgoingCall>,
    shared: &ConnectionShared,
) {
    let mut writer = BufWriter::new(writer);
    let mut next = Some(first);
    let mut id = 0;
    loop {
        let call = match next.take() {
            Some(call) => call,
            None => match calls.recv().await {
                Some(call) => call,
                None => return,
            },
        };
        id += 1;
        if !register_pending_call(id, call.answer, shared) {
            continue;
        }
        if frame::write(&mut writer, &Frame { id, body: call.body }).await.is_err() {
            return;
        }
        next = calls.try_recv().ok();
        let flushed = next.is_some() || writer.flush().await.is_ok();
        if !flushed || is_unresponsive(shared) {
            return;
        }
    }
}

/// Registers a caller as awaiting a response. If too many are already waiting, fails the call and
/// returns false.
fn register_pending_call(
    id: u64,
    answer: oneshot::Sender<Result<Response, CallError>>,
    shared: &ConnectionShared,
) -> bool {
    let mut answers = shared.lock_pending_responses();
    if answers.is_empty() {
        // The inactivity timeout starts with the first outstanding request.
        *shared.heard_at() = Instant::now();
    }
    if answers.len() >= PEER_PENDING_MAX {
        answers.retain(|_, waiting| !waiting.is_closed());
    }
    if answers.len() >= PEER_PENDING_MAX {
        let _gone = answer
            .send(Err(CallError::NotSent("too many requests are awaiting a response".to_owned())));
        return false;
    }
    answers.insert(id, answer);
    true
}

fn is_unresponsive(shared: &ConnectionShared) -> bool {
    let open = !shared.lock_pending_responses().is_empty();
    open && shared.heard_at().elapsed() > Duration::from_millis(SILENCE_MS_MAX)
}
