//! The shared state of a peer network, the processing of incoming batches, and the session
//! lifecycle: opening, sending, heartbeats, timeout and closing.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ractor::{Actor, ActorRef};
use tokio::sync::oneshot;
use tokio::time::{Instant, MissedTickBehavior};

use super::assembly::MessagePart;
use super::budget::BudgetPermit;
use super::config::PeerConfig;
use super::directory::PeerDirectory;
use super::envelope::{BatchItem, BatchReader, MalformedBatch, RefusalCode};
use super::error::PeerError;
use super::fault::PeerFault;
use super::handler::{self, IncomingRequest, PeerHandler, RequestContext};
use super::hello::ReceiveWindow;
use super::limits::{BATCHES_UNWRITTEN_MAX, LINK_END_MS_MAX};
use super::link::{GatewayMessage, HostStart, SessionHost};
use super::metrics::PeerCounters;
use super::pending_handshakes::PendingHandshakes;
use super::session::{CallReply, NetworkBudgets, PeerSession};
use super::tls::Protection;

/// The state shared by all parts of a network.
pub(crate) struct Node {
    pub(crate) config: PeerConfig,
    pub(crate) protection: Protection,
    pub(crate) handler: Arc<dyn PeerHandler>,
    pub(crate) counters: Arc<PeerCounters>,
    pub(crate) directory: PeerDirectory,
    pub(crate) totals: Arc<NetworkBudgets>,
    /// A random number generated when the network started.
    pub(crate) incarnation: u64,
    /// The actor ID of this node's gateway.
    pub(crate) gateway: u64,
    pub(crate) is_draining: AtomicBool,
    pub(crate) strangers: Arc<PendingHandshakes>,
    /// The number of sessions that have not been cleaned up yet.
    pub(crate) running: AtomicUsize,
}

/// A session that both sides have agreed on, but whose cluster session has not started yet.
pub(crate) struct AgreedSession {
    pub(crate) session: Arc<PeerSession>,
    pub(crate) start: HostStart,
    pub(crate) ready: oneshot::Receiver<ActorRef<GatewayMessage>>,
    /// The deadline of the entire handshake.
    pub(crate) open_by: Instant,
}

impl Node {
    pub(crate) fn now_micros(&self) -> u64 {
        self.config.clock.monotonic_micros()
    }

    /// Returns the limits that this node applies to each peer.
    pub(crate) fn window(&self) -> ReceiveWindow {
        let limits = &self.config.limits;
        ReceiveWindow {
            requests_max: limits.requests_in_flight_max,
            bytes_max: limits.bytes_in_flight_max,
            message_bytes_max: limits.message_bytes_max,
        }
    }

    /// Counts and logs a failed connection or the end of a session.
    pub(crate) fn note(&self, fault: PeerFault, whom: &dyn std::fmt::Display) {
        self.counters.faults.note(fault, &self.config.network, whom, self.now_micros());
    }

    /// Processes a batch received by the gateway.
    pub(crate) fn receive(&self, batch: &[u8]) {
        PeerCounters::add(&self.counters.batches_received);
        let Ok((token, reader)) = BatchReader::new(batch) else {
            return PeerCounters::add(&self.counters.batches_stale);
        };
        // The token is unknown or belongs to an ended session, so no response can be sent.
        let Some(session) = self.directory.session_of(token) else {
            return PeerCounters::add(&self.counters.batches_stale);
        };
        // A panic must not stop the gateway, which would disconnect all peers (LIVE-1).
        let take = AssertUnwindSafe(|| self.process_items(&session, reader));
        if !matches!(catch_unwind(take), Ok(Ok(()))) {
            session.end(PeerFault::MalformedFrame);
        }
        session.meter.take_batch();
    }

    fn process_items(
        &self,
        session: &Arc<PeerSession>,
        mut reader: BatchReader<'_>,
    ) -> Result<(), MalformedBatch> {
        let is_draining = self.is_draining.load(Ordering::Acquire);
        let desk =
            RequestContext { handler: &*self.handler, counters: &self.counters, is_draining };
        while let Some(item) = reader.next()? {
            match item {
                BatchItem::RequestPart(part) => self.take_request_part(session, part)?,
                BatchItem::Request { id, deadline_ms, bytes } => {
                    let admit = |bytes| session.work.enter(bytes);
                    let kept = session.inbound().requests.finish(id, bytes, admit)?;
                    handler::dispatch_request(
                        &desk,
                        session,
                        IncomingRequest { id, deadline_ms, kept },
                    );
                }
                BatchItem::ReplyPart(part) => self.take_reply_part(session, part)?,
                BatchItem::Reply { id, bytes } => {
                    let admit = |bytes| self.totals.answers.try_reserve_permit(bytes as u64);
                    let kept = session.inbound().replies.finish(id, bytes, admit)?;
                    self.take_reply(session, id, kept);
                }
                BatchItem::Refusal { id, code, retry_after_ms } => {
                    session.complete_call(id, Err(refusal_to_error(code, retry_after_ms)));
                }
                BatchItem::Ping { sent_at_micros } => {
                    session.send(BatchItem::Pong { sent_at_micros })
                }
                BatchItem::Pong { sent_at_micros } => {
                    session.set_round_trip(self.now_micros().saturating_sub(sent_at_micros));
                }
                BatchItem::Leaving => session.set_leaving(),
            }
        }
        Ok(())
    }

    fn take_request_part(
        &self,
        session: &PeerSession,
        part: MessagePart<'_>,
    ) -> Result<(), MalformedBatch> {
        let admit = |bytes| session.work.enter(bytes);
        let bytes_max = self.config.limits.message_bytes_max;
        session.inbound().requests.part(part, bytes_max, admit)
    }

    fn take_reply_part(
        &self,
        session: &PeerSession,
        part: MessagePart<'_>,
    ) -> Result<(), MalformedBatch> {
        let admit = |bytes| self.totals.answers.try_reserve_permit(bytes as u64);
        let bytes_max = self.config.limits.message_bytes_max;
        session.inbound().replies.part(part, bytes_max, admit)
    }

    fn take_reply(&self, session: &PeerSession, id: u64, kept: Option<(Vec<u8>, BudgetPermit)>) {
        let result = match kept {
            Some((bytes, room)) => Ok(CallReply { bytes, room }),
            None => {
                PeerCounters::add(&self.counters.answers_refused);
                Err(PeerError::ReplyRefused)
            }
        };
        session.complete_call(id, result);
    }

    /// Runs a session until it has ended and been cleaned up.
    pub(crate) async fn run(self: Arc<Self>, agreed: AgreedSession) {
        let AgreedSession { session, start, ready, open_by } = agreed;
        let host = Actor::spawn(None, SessionHost, start).await;
        let fault = match host {
            Ok((host, mut link)) => {
                let opened = tokio::time::timeout_at(open_by, ready).await;
                match opened {
                    Ok(Ok(gateway)) => self.drive_session(&session, &gateway, &mut link).await,
                    Ok(Err(_)) => session.end(PeerFault::Closed),
                    Err(_) => session.end(PeerFault::Timeout),
                }
                let fault = session.ended().await;
                let close_timeout = Duration::from_millis(LINK_END_MS_MAX);
                // Closing the stream stops the actors cleanly. Kill them only as a last resort.
                if !link.is_finished()
                    && tokio::time::timeout(close_timeout, &mut link).await.is_err()
                {
                    host.kill();
                }
                fault
            }
            Err(_) => {
                session.end(PeerFault::Closed);
                PeerFault::Closed
            }
        };
        self.directory.closed(&session, fault, self.now_micros());
        PeerCounters::add(&self.counters.sessions_ended);
        self.note(fault, &session.peer);
        let (number, reason) = (session.number, fault.word());
        tracing::info!(peer = %session.peer, session = number, reason, "peer session ended");
        self.running.fetch_sub(1, Ordering::AcqRel);
    }

    /// Sends batches and heartbeats until the session ends.
    async fn drive_session(
        &self,
        session: &Arc<PeerSession>,
        gateway: &ActorRef<GatewayMessage>,
        link: &mut tokio::task::JoinHandle<()>,
    ) {
        if self.is_draining.load(Ordering::Acquire) {
            // The session was accepted just before the network started to shut down.
            return session.end(PeerFault::ShuttingDown);
        }
        if !session.open(self.now_micros()) {
            return;
        }
        self.directory.opened(session);
        PeerCounters::add(&self.counters.sessions_opened);
        tracing::info!(peer = %session.peer, session = session.number, "peer session opened");
        let every = Duration::from_millis(u64::from(self.config.times.ping_every_ms.max(1)));
        let mut beats = tokio::time::interval(every);
        beats.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut silence = SilenceTimer::new(session, self.config.times.silent_ticks_max());
        let mut ended = std::pin::pin!(session.ended());
        session.wake.notify_one();
        loop {
            tokio::select! {
                _ = &mut ended => return,
                _ = &mut *link => return session.end(PeerFault::Closed),
                () = session.wake.notified() => {
                    // Yield, so that other tasks that are about to call can join this batch.
                    tokio::task::yield_now().await;
                    if !self.send_ready(session, gateway) {
                        return session.end(PeerFault::Closed);
                    }
                }
                _ = beats.tick() => {
                    if silence.is_over(session) {
                        return session.end(silence.cause(session));
                    }
                    session.ping(self.now_micros());
                }
            }
        }
    }

    /// Passes batches to the transport until the limit of unwritten batches is reached. Returns
    /// `false` if the link is down.
    fn send_ready(&self, session: &PeerSession, gateway: &ActorRef<GatewayMessage>) -> bool {
        while session.batches_unwritten() < BATCHES_UNWRITTEN_MAX {
            let Some(batch) = session.next_batch() else { return true };
            PeerCounters::add(&self.counters.batches_sent);
            self.counters.batch_bytes_sent.fetch_add(batch.len() as u64, Ordering::Relaxed);
            if gateway.cast(GatewayMessage(batch)).is_err() {
                return false;
            }
        }
        true
    }
}

fn refusal_to_error(code: RefusalCode, retry_after_ms: u32) -> PeerError {
    match code {
        RefusalCode::Overloaded => PeerError::Overloaded { retry_after_ms },
        RefusalCode::Malformed => PeerError::Malformed,
        RefusalCode::ShuttingDown => PeerError::ShuttingDown,
        RefusalCode::HandlerFailed => PeerError::HandlerFailed,
        RefusalCode::DeadlineExceeded => PeerError::DeadlineExceeded,
        RefusalCode::ReplyRefused => PeerError::ReplyRefused,
    }
}

/// Counts the heartbeat ticks since data was last received.
struct SilenceTimer {
    reads: u64,
    ticks: u32,
    ticks_max: u32,
}

impl SilenceTimer {
    fn new(session: &PeerSession, ticks_max: u32) -> Self {
        Self { reads: session.meter.reads(), ticks: 0, ticks_max }
    }

    /// Returns the cause of the silence: either the peer sent nothing, or this node paused reading.
    fn cause(&self, session: &PeerSession) -> PeerFault {
        if session.meter.is_behind() { PeerFault::NoRoom } else { PeerFault::Dead }
    }

    fn is_over(&mut self, session: &PeerSession) -> bool {
        let reads = session.meter.reads();
        if reads == self.reads {
            self.ticks += 1;
        } else {
            self.reads = reads;
            self.ticks = 0;
        }
        self.ticks > self.ticks_max
    }
}
