//! The state shared by a client's calls and connections: requests in flight, buffered outgoing
//! bytes, and lanes (ordered commit sequences, see `CommitLane`). A single lock protects this
//! state, so that call order matches wire order and a lost connection fails all requests in flight
//! atomically.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors_store::limits::KEY_BYTES_MAX;
use actors_store::{CommitError, CommitRequest, Lanes, ReadError};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, oneshot, watch};

use crate::client::pending::{
    CommitResponse, CompletedRequest, PendingCommit, PendingRequest, ReadFailure, ReadResponse,
};
use crate::client::snapshot::RemoteSnapshot;
use crate::config::ClientConfig;
use crate::error::{CloseReason, ProtocolError};
use crate::frame::FrameReader;
use crate::gather::{ByteSource, NextBytes};
use crate::limits::{FRAME_BYTES_MAX, ITEMS_MAX, READS_IN_FLIGHT_MAX, RETRY_AFTER_MS};
use crate::message::{self, Reply, Welcome};
use crate::server::{item_count, memory_bytes};

/// The state of the connection to the server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LinkState {
    /// Disconnected and reconnecting, with the reason for the last disconnect.
    Down(Arc<str>),
    /// Connected, with the sequence number of this client's connection.
    Up(u64),
    /// Stopped permanently, with the reason.
    Stopped(Arc<str>),
}

/// Identifies a snapshot and the connection that it belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RemoteSnapshotId {
    pub(crate) connection: u64,
    /// The id of the request that opened the snapshot.
    pub(crate) id: u64,
}

struct ClientState {
    link: LinkState,
    next_id: u64,
    /// Frames waiting to be written to the socket.
    outgoing: Vec<u8>,
    /// Requests below this id have been written to the socket, fully or in part.
    taken_below: u64,
    /// A `begin` request that has not been sent yet, which later calls may share.
    begin: Option<u64>,
    pending: BTreeMap<u64, PendingRequest>,
    commits: usize,
    commit_bytes: usize,
    room: Welcome,
    lanes: Lanes,
    /// The number of connections established.
    connections: u64,
}

/// The state shared by a client's calls and connections.
pub(crate) struct ClientShared {
    pub(crate) config: ClientConfig,
    state: Mutex<ClientState>,
    /// Signalled when there are frames to write.
    ready: Notify,
    link: watch::Sender<LinkState>,
    reads: Arc<Semaphore>,
}

impl ClientShared {
    pub(crate) fn new(config: ClientConfig) -> Self {
        let link = LinkState::Down("not connected yet".into());
        let state = ClientState {
            link: link.clone(),
            next_id: 1,
            outgoing: Vec::new(),
            taken_below: 1,
            begin: None,
            pending: BTreeMap::new(),
            commits: 0,
            commit_bytes: 0,
            room: Welcome { commits_max: 0, commit_bytes_max: 0 },
            lanes: Lanes::default(),
            connections: 0,
        };
        Self {
            config,
            state: Mutex::new(state),
            ready: Notify::new(),
            link: watch::Sender::new(link),
            reads: Arc::new(Semaphore::new(READS_IN_FLIGHT_MAX)),
        }
    }

    fn state(&self) -> MutexGuard<'_, ClientState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn link(&self) -> LinkState {
        self.link.borrow().clone()
    }

    /// Returns the number of connections established so far.
    pub(crate) fn connections(&self) -> u64 {
        self.state().connections
    }

    /// Waits until the connection state satisfies `wanted`.
    pub(crate) async fn wait_for_link(&self, wanted: impl FnMut(&LinkState) -> bool) -> LinkState {
        let mut link = self.link.subscribe();
        let found = link.wait_for(wanted).await.map(|link| link.clone());
        found.unwrap_or_else(|_| self.link())
    }

    /// Records that a connection has completed the greeting.
    pub(crate) fn connected(&self, connection: u64, welcome: &Welcome) {
        let mut state = self.state();
        if matches!(state.link, LinkState::Stopped(_)) {
            return;
        }
        state.room = Welcome {
            commits_max: welcome.commits_max.min(self.config.commits_max),
            commit_bytes_max: welcome.commit_bytes_max.min(self.config.commit_bytes_max),
        };
        state.connections += 1;
        state.link = LinkState::Up(connection);
        self.link.send_replace(state.link.clone());
    }

    /// Records that the connection is lost or permanently stopped, and fails all requests in
    /// flight.
    pub(crate) fn disconnected(&self, link: LinkState) {
        let mut state = self.state();
        if matches!(state.link, LinkState::Stopped(_)) {
            return;
        }
        let reason = match &link {
            LinkState::Down(reason) | LinkState::Stopped(reason) => Arc::clone(reason),
            LinkState::Up(_) => return,
        };
        let answered = state.lose_all(&reason, self.retry_after_ms());
        state.link = link;
        self.link.send_replace(state.link.clone());
        drop(state);
        // Wake the writer so that it notices the disconnect.
        self.ready.notify_one();
        answered.into_iter().for_each(CompletedRequest::deliver);
    }

    fn retry_after_ms(&self) -> u64 {
        self.config.backoff_ms_max
    }

    /// Acquires a permit for a read in flight (LIM-1).
    pub(crate) async fn acquire_read_permit(&self) -> ReadResponse<OwnedSemaphorePermit> {
        // The semaphore is never closed.
        Arc::clone(&self.reads).acquire_owned().await.map_err(|_| ReadFailure::Lost)
    }

    /// Applies the read timeout to a read.
    pub(crate) async fn within_deadline<T>(
        &self,
        read: impl Future<Output = T>,
    ) -> Result<T, ReadError> {
        let ms = self.config.read_ms_max;
        tokio::time::timeout(Duration::from_millis(ms), read).await.map_err(|_| {
            let reason = match self.link() {
                LinkState::Up(_) => format!("no response within {ms} ms"),
                LinkState::Down(reason) | LinkState::Stopped(reason) => {
                    format!("no connection to the store server for {ms} ms: {reason}")
                }
            };
            ReadError::Failed { reason }
        })
    }

    /// Returns the error for a read whose connection was lost.
    pub(crate) fn lost_read(&self) -> ReadError {
        match self.link() {
            LinkState::Stopped(reason) => ReadError::Stopped { reason: reason.as_ref().to_owned() },
            LinkState::Up(_) | LinkState::Down(_) => ReadError::Failed {
                reason: "the connection to the store server was lost".to_owned(),
            },
        }
    }

    /// Requests a snapshot. It only shares a request that has not been sent yet, since a sent one
    /// could miss recent commits.
    pub(crate) fn queue_begin(
        &self,
    ) -> ReadResponse<oneshot::Receiver<ReadResponse<Arc<RemoteSnapshot>>>> {
        let (reply, answer) = oneshot::channel();
        let mut state = self.state();
        let LinkState::Up(_) = state.link else { return Err(ReadFailure::Lost) };
        let shared = state.begin.and_then(|id| state.pending.get_mut(&id));
        if let Some(PendingRequest::Begin(waiting)) = shared {
            waiting.push(reply);
            return Ok(answer);
        }
        let id = state.take_id();
        message::put_begin(&mut state.outgoing, id);
        state.pending.insert(id, PendingRequest::Begin(vec![reply]));
        state.begin = Some(id);
        drop(state);
        self.ready.notify_one();
        Ok(answer)
    }

    pub(crate) fn queue_read<T>(
        &self,
        snapshot: RemoteSnapshotId,
        pending: impl FnOnce(oneshot::Sender<ReadResponse<T>>) -> PendingRequest,
        put: impl FnOnce(&mut Vec<u8>, u64),
    ) -> ReadResponse<oneshot::Receiver<ReadResponse<T>>> {
        let (reply, answer) = oneshot::channel();
        let mut state = self.state();
        match &state.link {
            LinkState::Stopped(_) => return Err(ReadFailure::Lost),
            // The server dropped the snapshot when the connection closed.
            LinkState::Down(_) => return Err(ReadFailure::Read(ReadError::TooOld)),
            LinkState::Up(connection) if *connection != snapshot.connection => {
                return Err(ReadFailure::Read(ReadError::TooOld));
            }
            LinkState::Up(_) => {}
        }
        let id = state.take_id();
        put(&mut state.outgoing, id);
        state.pending.insert(id, pending(reply));
        drop(state);
        self.ready.notify_one();
        Ok(answer)
    }

    /// Releases a snapshot. The message is sent with the next request or heartbeat.
    pub(crate) fn release(&self, snapshot: RemoteSnapshotId) {
        let mut state = self.state();
        if state.link == LinkState::Up(snapshot.connection) {
            message::put_release(&mut state.outgoing, snapshot.id);
        }
    }

    pub(crate) fn heartbeat(&self) {
        message::put_heartbeat(&mut self.state().outgoing);
        self.ready.notify_one();
    }

    /// Queues a commit or rejects it immediately. After a rejection, later commits of the same lane
    /// generation are rejected too.
    pub(crate) fn queue_commit(
        &self,
        request: &CommitRequest,
    ) -> Result<oneshot::Receiver<CommitResponse>, CommitError> {
        let checked = request.validate().and_then(|()| check_items(request));
        let (lane, bytes) = (request.lane, memory_bytes(request));
        let mut state = self.state();
        if let LinkState::Stopped(reason) = &state.link {
            return Err(CommitError::Stopped { reason: reason.as_ref().to_owned() });
        }
        state.lanes.admit(lane)?;
        let taken = checked.and_then(|()| state.check_capacity(bytes, self.retry_after_ms()));
        state.lanes.record_result(lane, taken)?;
        let (reply, answer) = oneshot::channel();
        let id = state.take_id();
        message::put_commit(&mut state.outgoing, id, request);
        state.pending.insert(id, PendingRequest::Commit(PendingCommit { reply, lane, bytes }));
        state.commits += 1;
        state.commit_bytes += bytes;
        drop(state);
        self.ready.notify_one();
        Ok(answer)
    }

    /// Matches received replies with their requests. Returns the server's close reason, if it sent
    /// one.
    pub(crate) fn take_replies(
        self: &Arc<Self>,
        connection: u64,
        reader: &mut FrameReader,
    ) -> Result<Option<CloseReason>, ProtocolError> {
        let mut answered = Vec::new();
        let end = self.pair_replies(connection, reader, &mut answered);
        // Deliver outside the lock: a snapshot whose caller has gone is dropped here, and dropping
        // it acquires the lock.
        answered.into_iter().for_each(CompletedRequest::deliver);
        end
    }

    fn pair_replies(
        self: &Arc<Self>,
        connection: u64,
        reader: &mut FrameReader,
        answered: &mut Vec<CompletedRequest>,
    ) -> Result<Option<CloseReason>, ProtocolError> {
        let mut state = self.state();
        while let Some(frame) = reader.next()? {
            let (id, reply) = message::reply(frame)?;
            match reply {
                Reply::Heartbeat => continue,
                Reply::Farewell(farewell) => return Ok(Some(farewell)),
                Reply::Began { .. }
                | Reply::Value(_)
                | Reply::Page(_)
                | Reply::ReadFailed(_)
                | Reply::Committed(_)
                | Reply::CommitFailed(_) => {}
            }
            let pending = state.take_pending(id).ok_or(ProtocolError::Malformed {
                what: "a reply does not match any pending request",
            })?;
            state.record_lane_failure(&pending, &reply);
            let name = RemoteSnapshotId { connection, id };
            let snapshot =
                |version| Arc::new(RemoteSnapshot { shared: Arc::clone(self), name, version });
            answered.push(pending.complete_with(reply, snapshot)?);
        }
        Ok(None)
    }
}

impl ByteSource for ClientShared {
    fn ready(&self) -> &Notify {
        &self.ready
    }

    fn take(&self, batch: &mut Vec<u8>) -> NextBytes {
        let mut state = self.state();
        if !matches!(state.link, LinkState::Up(_)) {
            return NextBytes::Closed;
        }
        if state.outgoing.is_empty() {
            return NextBytes::Nothing;
        }
        std::mem::swap(batch, &mut state.outgoing);
        state.taken_below = state.next_id;
        state.begin = None;
        NextBytes::Bytes
    }

    fn written(&self) {}
}

impl ClientState {
    fn take_id(&mut self) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    fn take_pending(&mut self, id: u64) -> Option<PendingRequest> {
        // A request that has not been sent cannot have a reply.
        if id >= self.taken_below {
            return None;
        }
        let pending = self.pending.remove(&id)?;
        if let PendingRequest::Commit(commit) = &pending {
            self.commits = self.commits.saturating_sub(1);
            self.commit_bytes = self.commit_bytes.saturating_sub(commit.bytes);
        }
        Some(pending)
    }

    /// Records on the client too that a commit failed, so that later commits of the same lane
    /// generation are rejected. The server loses its lane state with the connection.
    fn record_lane_failure(&mut self, pending: &PendingRequest, reply: &Reply) {
        if let (PendingRequest::Commit(commit), Reply::CommitFailed(_)) = (pending, reply) {
            self.lanes.fail(commit.lane);
        }
    }

    fn check_capacity(&self, bytes: usize, retry_after_ms: u64) -> Result<(), CommitError> {
        let LinkState::Up(_) = self.link else {
            // Nothing was sent, so nothing was written.
            return Err(CommitError::Overloaded { retry_after_ms });
        };
        let fits = self.commits == 0 || self.commit_bytes + bytes <= self.room.commit_bytes_max;
        if self.commits < self.room.commits_max && fits {
            return Ok(());
        }
        Err(CommitError::Overloaded { retry_after_ms: RETRY_AFTER_MS })
    }

    /// Fails all requests in flight. A commit with any byte written to the socket may take effect;
    /// an unsent commit will not. In both cases its lane can only continue with a higher
    /// generation.
    fn lose_all(&mut self, reason: &str, retry_after_ms: u64) -> Vec<CompletedRequest> {
        self.outgoing.clear();
        self.begin = None;
        self.commits = 0;
        self.commit_bytes = 0;
        let mut answered = Vec::new();
        for (id, pending) in std::mem::take(&mut self.pending) {
            match pending {
                PendingRequest::Commit(commit) => {
                    let was_sent = id < self.taken_below;
                    let result = self.lose_commit(&commit, was_sent, reason, retry_after_ms);
                    answered.push(CompletedRequest::Commit(commit.reply, Err(result)));
                }
                read @ (PendingRequest::Begin(_)
                | PendingRequest::Get(_)
                | PendingRequest::Range(_)) => {
                    answered.extend(read.fail_read(ReadFailure::Lost));
                }
            }
        }
        answered
    }

    fn lose_commit(
        &mut self,
        commit: &PendingCommit,
        was_sent: bool,
        reason: &str,
        retry_after_ms: u64,
    ) -> CommitError {
        let admitted = self.lanes.admit(commit.lane);
        self.lanes.fail(commit.lane);
        match (was_sent, admitted) {
            (true, _) => CommitError::UnknownResult { reason: reason.to_owned() },
            (false, Err(abandoned)) => abandoned,
            (false, Ok(())) => CommitError::Overloaded { retry_after_ms },
        }
    }
}

/// Checks the number of mutations and conflict ranges. The wire protocol limits this number,
/// although the store interface does not.
fn check_items(request: &CommitRequest) -> Result<(), CommitError> {
    let items = item_count(request);
    if items > ITEMS_MAX {
        let bytes = request.size_bytes().saturating_add(items.saturating_mul(KEY_BYTES_MAX));
        return Err(CommitError::TooLarge { bytes, bytes_max: FRAME_BYTES_MAX });
    }
    Ok(())
}
