//! A session with a peer: the calls waiting for responses, the flow-control credits and the send
//! queue. All of it is bounded by the window that both sides agreed on (LIM-1) and is discarded
//! when the session ends, so a response cannot match a call of another session.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, oneshot, watch};

use super::assembly::Assembly;
use super::budget::{Budget, BudgetPermit};
use super::envelope::{BatchItem, Batches, Outgoing, RefusalCode, SessionToken};
use super::error::PeerError;
use super::fault::PeerFault;
use super::handler::{PeerWork, RequestPermit};
use super::hello::ReceiveWindow;
use super::id::PeerId;
use super::limits::{BATCH_BYTES, PeerLimits, RETRY_AFTER_MS};
use super::metrics::PeerCounters;
use super::stream::Meter;

/// The result of a call.
pub(crate) type CallResult = Result<CallReply, PeerError>;

/// A response, with the budget permit that it holds until the caller collects it.
pub(crate) struct CallReply {
    pub(crate) bytes: Vec<u8>,
    pub(crate) room: BudgetPermit,
}

/// The budgets shared by all sessions of a network (LIM-1).
pub(crate) struct NetworkBudgets {
    /// Bytes of outgoing calls in flight.
    pub(crate) calls: Arc<Budget>,
    /// The number of incoming requests in progress.
    pub(crate) work_requests: Arc<Budget>,
    /// Bytes of incoming requests in progress.
    pub(crate) work: Arc<Budget>,
    /// Bytes of replies queued for sending.
    pub(crate) replies: Arc<Budget>,
    /// Bytes of responses that their callers have not collected yet.
    pub(crate) answers: Arc<Budget>,
}

impl NetworkBudgets {
    pub(crate) fn new(limits: &PeerLimits) -> Self {
        Self {
            calls: Budget::new(limits.bytes_in_flight_total_max),
            work_requests: Budget::new(u64::from(limits.requests_in_work_total_max)),
            work: Budget::new(limits.bytes_in_flight_total_max),
            replies: Budget::new(limits.reply_bytes_waiting_total_max),
            answers: Budget::new(limits.reply_bytes_waiting_total_max),
        }
    }
}

/// The components of a session.
pub(crate) struct SessionParts {
    pub(crate) peer: PeerId,
    /// The random number that the peer generated at startup, which reveals a restart.
    pub(crate) incarnation: u64,
    /// The node that opened the connection.
    pub(crate) initiator: PeerId,
    /// The session number, unique in this process. The cluster crate also uses it as the remote
    /// node's number.
    pub(crate) number: u64,
    pub(crate) token: SessionToken,
    /// The limits that both sides agreed on.
    pub(crate) window: ReceiveWindow,
    /// The byte budget for calls to this peer.
    pub(crate) calls: Arc<Budget>,
    /// The byte budget for replies to this peer.
    pub(crate) replies: Arc<Budget>,
    pub(crate) reply_bytes_waiting_max: u32,
    pub(crate) meter: Arc<Meter>,
    pub(crate) wake: Arc<Notify>,
    pub(crate) work: Arc<PeerWork>,
    pub(crate) counters: Arc<PeerCounters>,
}

/// A session with a peer.
pub(crate) struct PeerSession {
    parts: SessionParts,
    state: Mutex<SessionState>,
    inbound: Mutex<Inbound>,
    next_id: AtomicU64,
    ended: watch::Sender<Option<PeerFault>>,
    round_trip_micros: AtomicU64,
}

impl std::ops::Deref for PeerSession {
    type Target = SessionParts;

    fn deref(&self) -> &SessionParts {
        &self.parts
    }
}

/// The lifecycle phase of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Opening,
    Open {
        since_micros: u64,
    },
    /// The peer is shutting down. Running calls finish, but no new calls start.
    Leaving {
        since_micros: u64,
    },
    Ended(PeerFault),
}

struct SessionState {
    phase: Phase,
    calls: BTreeMap<u64, PendingCall>,
    batches: Batches,
    /// The number of batches passed to the cluster crate.
    handed: u64,
}

struct PendingCall {
    answer: oneshot::Sender<CallResult>,
    room: BudgetPermit,
}

impl PendingCall {
    /// Delivers the result. The credit is released first, so that the caller can call again
    /// immediately.
    fn finish(self, result: CallResult) {
        drop(self.room);
        // The receiver is gone if the deadline has expired or the caller dropped the call.
        drop(self.answer.send(result));
    }
}

/// The partially received messages from the peer.
#[derive(Default)]
pub(crate) struct Inbound {
    pub(crate) requests: Assembly<RequestPermit>,
    pub(crate) replies: Assembly<BudgetPermit>,
}

/// The response to a request.
pub(crate) enum RequestResponse<'a> {
    Reply(&'a [u8]),
    Refusal { code: RefusalCode, retry_after_ms: u32 },
}

impl PeerSession {
    pub(crate) fn new(parts: SessionParts) -> Self {
        let state = SessionState {
            phase: Phase::Opening,
            calls: BTreeMap::new(),
            batches: Batches::new(parts.token),
            handed: 0,
        };
        Self {
            parts,
            state: Mutex::new(state),
            inbound: Mutex::default(),
            next_id: AtomicU64::new(1),
            ended: watch::Sender::new(None),
            round_trip_micros: AtomicU64::new(0),
        }
    }

    fn lock(&self) -> MutexGuard<'_, SessionState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the partially received messages. Only the gateway and the code that ends the session
    /// use them.
    pub(crate) fn inbound(&self) -> MutexGuard<'_, Inbound> {
        self.inbound.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn phase(&self) -> Phase {
        self.lock().phase
    }

    /// Returns the number of calls waiting for a response.
    pub(crate) fn calls_in_flight(&self) -> usize {
        self.lock().calls.len()
    }

    /// Returns whether all queued batches have been written.
    pub(crate) fn is_flushed(&self) -> bool {
        let state = self.lock();
        state.batches.is_empty() && self.meter.batches_written() >= state.handed
    }

    /// Returns the number of batches passed to the transport but not yet written.
    pub(crate) fn batches_unwritten(&self) -> u64 {
        self.lock().handed.saturating_sub(self.meter.batches_written())
    }

    /// Returns the latest measured round-trip time, or zero before the first measurement.
    pub(crate) fn round_trip_micros(&self) -> u64 {
        self.round_trip_micros.load(Ordering::Relaxed)
    }

    pub(crate) fn set_round_trip(&self, micros: u64) {
        self.round_trip_micros.store(micros, Ordering::Relaxed);
    }

    /// Opens the session for calls. Returns `false` if the session has already ended.
    pub(crate) fn open(&self, since_micros: u64) -> bool {
        let mut state = self.lock();
        if state.phase == Phase::Opening {
            state.phase = Phase::Open { since_micros };
        }
        matches!(state.phase, Phase::Open { .. } | Phase::Leaving { .. })
    }

    /// Records that the peer is shutting down.
    pub(crate) fn set_leaving(&self) {
        let mut state = self.lock();
        if let Phase::Open { since_micros } = state.phase {
            state.phase = Phase::Leaving { since_micros };
        }
    }

    /// Queues a request. Requests are sent in the order in which this is called.
    pub(crate) fn call(
        &self,
        request: &[u8],
        deadline_ms: u32,
    ) -> Result<oneshot::Receiver<CallResult>, PeerError> {
        let window = self.window;
        if request.len() > usize::try_from(window.message_bytes_max).unwrap_or(usize::MAX) {
            let bytes_max = window.message_bytes_max;
            return Err(PeerError::TooLarge { bytes: request.len(), bytes_max });
        }
        let overloaded = || {
            PeerCounters::add(&self.counters.calls_overloaded);
            PeerError::Overloaded { retry_after_ms: RETRY_AFTER_MS }
        };
        let room =
            self.parts.calls.try_reserve_permit(request.len() as u64).ok_or_else(overloaded)?;
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let item = BatchItem::Request { id, deadline_ms, bytes: request };
        let cargo = Outgoing::new(self.token, item, None);
        let mut state = self.lock();
        let not_connected = |reason| Err(PeerError::NotConnected { peer: self.peer, reason });
        match state.phase {
            Phase::Open { .. } => {}
            Phase::Opening => return not_connected(PeerFault::Opening),
            Phase::Leaving { .. } => return not_connected(PeerFault::Leaving),
            Phase::Ended(fault) => return not_connected(fault),
        }
        if state.calls.len() as u64 >= u64::from(window.requests_max) {
            return Err(overloaded());
        }
        let (answer, answered) = oneshot::channel();
        state.calls.insert(id, PendingCall { answer, room });
        state.batches.push(cargo);
        drop(state);
        self.wake.notify_one();
        Ok(answered)
    }

    /// Completes a call with the peer's response and releases its credit.
    pub(crate) fn complete_call(&self, id: u64, result: CallResult) {
        let waiting = self.lock().calls.remove(&id);
        match waiting {
            Some(waiting) => waiting.finish(result),
            None => PeerCounters::add(&self.counters.answers_unmatched),
        }
    }

    /// Queues a response. A reply that exceeds the budget is replaced by a refusal.
    pub(crate) fn answer(
        &self,
        id: u64,
        answer: RequestResponse<'_>,
        permit: Option<RequestPermit>,
    ) {
        let refusal = |code, retry_after_ms| {
            let item = BatchItem::Refusal { id, code, retry_after_ms };
            Outgoing::new(self.token, item, None)
        };
        let cargo = match answer {
            RequestResponse::Refusal { code, retry_after_ms } => refusal(code, retry_after_ms),
            RequestResponse::Reply(bytes) => match self.reserve_reply_budget(bytes.len()) {
                Some(room) => Outgoing::new(self.token, BatchItem::Reply { id, bytes }, Some(room)),
                None => {
                    PeerCounters::add(&self.counters.replies_refused);
                    refusal(RefusalCode::ReplyRefused, RETRY_AFTER_MS)
                }
            },
        };
        self.put(cargo, permit);
    }

    fn reserve_reply_budget(&self, bytes: usize) -> Option<BudgetPermit> {
        let max = usize::try_from(self.window.message_bytes_max).unwrap_or(usize::MAX);
        if bytes > max { None } else { self.replies.try_reserve_permit(bytes as u64) }
    }

    /// Queues a small item.
    pub(crate) fn send(&self, item: BatchItem<'_>) {
        self.put(Outgoing::new(self.token, item, None), None);
    }

    /// Queues an item. Disconnects a peer that triggers responses without reading them (LIM-1).
    fn put(&self, cargo: Outgoing<'_>, permit: Option<RequestPermit>) {
        let mut state = self.lock();
        if matches!(state.phase, Phase::Ended(_)) {
            return;
        }
        state.batches.push(cargo);
        let is_flooded = state.batches.bytes() > self.flood_bytes();
        // The permit must be released exactly here. If it were released after the response can be
        // sent, the peer's next request might find it still held. If it were released before the
        // response is queued, a network that is shutting down could conclude too early that it is
        // idle.
        drop(permit);
        drop(state);
        if is_flooded {
            self.end(PeerFault::NoRoom);
        }
        self.wake.notify_one();
    }

    /// Returns a queue size that well-behaved peers never exceed: all calls and replies, plus the
    /// overhead of each item and part.
    fn flood_bytes(&self) -> usize {
        let bytes = u64::from(self.window.bytes_max) + u64::from(self.reply_bytes_waiting_max);
        let items = (u64::from(self.window.requests_max) * 128).max(BATCH_BYTES as u64);
        usize::try_from(bytes + bytes / 512 + items).unwrap_or(usize::MAX)
    }

    /// Sends a heartbeat, unless queued data will reach the peer anyway.
    pub(crate) fn ping(&self, now_micros: u64) {
        let is_idle = self.lock().batches.is_empty();
        if is_idle {
            self.send(BatchItem::Ping { sent_at_micros: now_micros });
        }
    }

    /// Removes and returns the next batch to send.
    pub(crate) fn next_batch(&self) -> Option<Vec<u8>> {
        let mut state = self.lock();
        let batch = state.batches.pop()?;
        state.handed += 1;
        Some(batch)
    }

    /// Ends the session. Only the first reason is recorded. Pending calls fail with an unknown
    /// outcome.
    pub(crate) fn end(&self, fault: PeerFault) {
        // Prefer the stream's own fault, which is more specific.
        let fault = self.meter.fault().unwrap_or(fault);
        let calls = {
            let mut state = self.lock();
            if matches!(state.phase, Phase::Ended(_)) {
                return;
            }
            state.phase = Phase::Ended(fault);
            state.batches.clear();
            std::mem::take(&mut state.calls)
        };
        for waiting in calls.into_values() {
            PeerCounters::add(&self.counters.calls_lost);
            waiting.finish(Err(PeerError::ConnectionLost(fault)));
        }
        *self.inbound() = Inbound::default();
        self.meter.cut();
        self.ended.send_replace(Some(fault));
    }

    /// Waits until the session has ended.
    pub(crate) async fn ended(&self) -> PeerFault {
        let mut ended = self.ended.subscribe();
        let fault = ended.wait_for(Option::is_some).await.map(|fault| *fault);
        fault.ok().flatten().unwrap_or(PeerFault::Closed)
    }
}
