//! Processes requests from peers in order and within limits. Every request that produces no reply
//! receives a refusal.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures::FutureExt;

use super::budget::{Budget, BudgetPermit};
use super::envelope::RefusalCode;
use super::id::PeerId;
use super::limits::{CALL_DEADLINE_MS_MAX, PeerLimits, RETRY_AFTER_MS};
use super::metrics::PeerCounters;
use super::session::{NetworkBudgets, PeerSession, RequestResponse};

/// The result of a handler's future.
pub type HandlerResult = Result<Vec<u8>, HandlerRefusal>;
/// The future of a handler.
pub type HandlerFuture = Pin<Box<dyn Future<Output = HandlerResult> + Send>>;

/// The reason why a handler rejects a request. In both cases the request had no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HandlerRefusal {
    /// The handler has no capacity.
    Overloaded {
        /// The time to wait before retrying, in milliseconds.
        retry_after_ms: u32,
    },
    /// The request cannot be decoded.
    Malformed,
}

/// Handles requests from peers.
///
/// `call` is invoked for the requests of a session in the order in which the peer sent them, and
/// each future is polled once before the next request is dispatched. Work that a handler does
/// before it first suspends therefore happens in order. A handler must not block, because that
/// stalls all peers. The futures then run concurrently and are dropped when their request's
/// deadline expires. Work that must outlive the deadline belongs in a separate task.
pub trait PeerHandler: Send + Sync + 'static {
    /// Starts handling a request from the authenticated peer `from`.
    fn call(&self, from: PeerId, request: Vec<u8>) -> HandlerFuture;
}

/// The budgets for one peer's in-progress requests, across all of its sessions. A peer that
/// reconnects does not get a fresh budget while requests from its previous session are still
/// running (LIM-1).
pub(crate) struct PeerWork {
    requests: Arc<Budget>,
    bytes: Arc<Budget>,
}

impl PeerWork {
    pub(crate) fn new(totals: &NetworkBudgets, limits: &PeerLimits) -> Self {
        Self {
            requests: totals.work_requests.part(u64::from(limits.requests_in_flight_max)),
            bytes: totals.work.part(u64::from(limits.bytes_in_flight_max)),
        }
    }

    /// Returns the number of requests in progress.
    pub(crate) fn requests(&self) -> u64 {
        self.requests.used()
    }

    /// Acquires a permit for a request of `bytes` bytes, if capacity is available.
    pub(crate) fn enter(&self, bytes: usize) -> Option<RequestPermit> {
        let rooms =
            [self.requests.try_reserve_permit(1)?, self.bytes.try_reserve_permit(bytes as u64)?];
        Some(RequestPermit { _rooms: rooms })
    }
}

/// The permit of a request, released when the response is queued.
pub(crate) struct RequestPermit {
    _rooms: [BudgetPermit; 2],
}

/// A request that the handler is processing. If it is dropped without a response (because its task
/// was cancelled with the runtime), it sends a refusal, unless the session has ended.
struct PendingRequest {
    session: Arc<PeerSession>,
    counters: Arc<PeerCounters>,
    id: u64,
    /// The permit, held until the response is queued.
    permit: Option<RequestPermit>,
}

impl PendingRequest {
    fn answer(&mut self, answer: RequestResponse<'_>) {
        self.session.answer(self.id, answer, self.permit.take());
    }

    fn refuse(&mut self, code: RefusalCode, retry_after_ms: u32) {
        self.answer(RequestResponse::Refusal { code, retry_after_ms });
    }

    fn finish(mut self, result: std::thread::Result<HandlerResult>) {
        match result {
            Ok(Ok(bytes)) => self.answer(RequestResponse::Reply(&bytes)),
            Ok(Err(HandlerRefusal::Overloaded { retry_after_ms })) => {
                self.refuse(RefusalCode::Overloaded, retry_after_ms);
            }
            Ok(Err(HandlerRefusal::Malformed)) => self.refuse(RefusalCode::Malformed, 0),
            Err(_) => {
                // The panic message is not logged, because it may contain request data (PHI-1).
                PeerCounters::add(&self.counters.handlers_failed);
                tracing::warn!(peer = %self.session.peer, "the handler of a peer's request failed");
                self.refuse(RefusalCode::HandlerFailed, 0);
            }
        }
    }
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        if self.permit.is_some() {
            self.refuse(RefusalCode::HandlerFailed, 0);
        }
    }
}

/// The state needed to handle a request.
pub(crate) struct RequestContext<'a> {
    pub(crate) handler: &'a dyn PeerHandler,
    pub(crate) counters: &'a Arc<PeerCounters>,
    pub(crate) is_draining: bool,
}

/// A completely received request.
pub(crate) struct IncomingRequest {
    pub(crate) id: u64,
    pub(crate) deadline_ms: u32,
    /// The request's bytes and permit, or `None` if there was no capacity for it.
    pub(crate) kept: Option<(Vec<u8>, RequestPermit)>,
}

/// Dispatches a peer's request to the handler, or rejects it.
pub(crate) fn dispatch_request(
    desk: &RequestContext<'_>,
    session: &Arc<PeerSession>,
    arrived: IncomingRequest,
) {
    let IncomingRequest { id, deadline_ms, kept } = arrived;
    let counters = desk.counters;
    PeerCounters::add(&counters.requests);
    let refuse = |code, retry_after_ms| {
        PeerCounters::add(&counters.requests_refused);
        session.answer(id, RequestResponse::Refusal { code, retry_after_ms }, None);
    };
    if desk.is_draining {
        return refuse(RefusalCode::ShuttingDown, 0);
    }
    let Some((bytes, permit)) = kept else {
        return refuse(RefusalCode::Overloaded, RETRY_AFTER_MS);
    };
    let request = PendingRequest {
        session: Arc::clone(session),
        counters: Arc::clone(counters),
        id,
        permit: Some(permit),
    };
    let begin = AssertUnwindSafe(|| desk.handler.call(session.peer, bytes));
    let mut future = match catch_unwind(begin) {
        Ok(future) => AssertUnwindSafe(future).catch_unwind(),
        Err(panic) => return request.finish(Err(panic)),
    };
    // Poll once here, so that requests run in order until they first suspend. The layer above
    // relies on this for ORD-1. A handler that never suspends needs no task.
    match Pin::new(&mut future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => request.finish(result),
        Poll::Pending => drop(tokio::spawn(finish_later(request, future, deadline_ms))),
    }
}

async fn finish_later(
    mut request: PendingRequest,
    future: impl Future<Output = std::thread::Result<HandlerResult>>,
    deadline_ms: u32,
) {
    // Cap the peer's deadline, so that a request cannot hold its permit indefinitely (LIM-1).
    let deadline = Duration::from_millis(u64::from(deadline_ms.min(CALL_DEADLINE_MS_MAX)));
    match tokio::time::timeout(deadline, future).await {
        Ok(result) => request.finish(result),
        Err(_) => {
            // The caller has timed out. Send a refusal anyway, so that the caller stops counting
            // the request against its in-flight limit.
            PeerCounters::add(&request.counters.requests_late);
            request.refuse(RefusalCode::DeadlineExceeded, 0);
        }
    }
}
