//! An MLLP connection. Each frame is processed and acknowledged before the next one (ORD-1). An
//! `AA` is written only after the commit (ACK-1).

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use node_auth::Refusal;
use node_gateway::context::{Caller, Gateway};
use schema_env::BoxedStream;
use schema_env::net::AuthenticatedPeerName;
use schema_env::trace::{Operation, Outcome};
use schema_hl7::ack;
use schema_hl7::mllp::{
    Frame, FrameDecoder, FrameError, FrameProblem, encode_frame, is_confirmation,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::watch;
use tokio::time::timeout;

use super::counters::Counters;
use super::limits::{
    CARRIAGE_RETURN_WAIT_MS_MAX, FRAME_SILENCE_SECONDS_MAX, LAST_MESSAGE_WAIT_MS_MAX,
    LINGER_BYTES_MAX, LINGER_SECONDS_MAX, READ_BYTES_MAX, WRITE_SECONDS_MAX,
};
use super::memory_budget::MessageBudget;
use super::overloaded;
use crate::message::{self, MessageFailure};

/// The client has disconnected or is not reading its responses.
struct ClientGone;

/// The event that ended a wait for input.
enum ReadEvent {
    Bytes(usize),
    /// The stream ended or the idle timeout expired.
    End,
    /// No carriage return followed an end block in time.
    Silence,
    /// The gateway has started to shut down.
    Stopping,
    /// The gateway is shutting down and no message is in transit.
    Stop,
}

pub(super) struct MllpConnection {
    stream: BoxedStream,
    decoder: FrameDecoder,
    room: MessageBudget,
    gateway: Gateway,
    counters: Arc<Counters>,
    stop: watch::Receiver<bool>,
    input: Vec<u8>,
    /// The name in the client's certificate.
    proven: Option<AuthenticatedPeerName>,
    /// The client's network address.
    client: Option<IpAddr>,
}

impl MllpConnection {
    pub(super) fn new(
        stream: BoxedStream,
        gateway: Gateway,
        counters: Arc<Counters>,
        room: MessageBudget,
        stop: watch::Receiver<bool>,
    ) -> Self {
        let proven = stream.proven_name();
        let client = stream.peer_address().ok().map(|address| address.ip());
        Self {
            client,
            proven,
            stream,
            decoder: FrameDecoder::new(gateway.limits.message_bytes_max),
            room,
            gateway,
            counters,
            stop,
            input: vec![0; READ_BYTES_MAX],
        }
    }

    /// Serves the connection until it closes.
    pub(super) async fn run(mut self) {
        if self.serve().await.is_ok() {
            linger(&mut self.stream).await;
        }
    }

    async fn serve(&mut self) -> Result<(), ClientGone> {
        loop {
            while let Some(piece) = self.decoder.next() {
                let is_last = *self.stop.borrow();
                if is_last {
                    // Cork the socket so that the ACK and the end of the stream arrive together.
                    // The client then sends its remaining messages elsewhere.
                    self.stream.hold_back();
                }
                self.handle_frame(piece).await?;
                if is_last {
                    return Ok(());
                }
            }
            match self.wait().await {
                ReadEvent::Bytes(read) => self.receive_bytes(read).await?,
                ReadEvent::Silence => {
                    if let Some(piece) = self.decoder.end_of_burst() {
                        self.handle_frame(piece).await?;
                    }
                }
                ReadEvent::End => {
                    let empty = FrameDecoder::new(0);
                    if let Some(piece) = std::mem::replace(&mut self.decoder, empty).finish() {
                        self.handle_frame(piece).await?;
                    }
                    return Ok(());
                }
                ReadEvent::Stopping => {}
                // The sender must resend any unacknowledged message.
                ReadEvent::Stop => return Ok(()),
            }
        }
    }

    async fn wait(&mut self) -> ReadEvent {
        if *self.stop.borrow() {
            return self.wait_last().await;
        }
        let is_silence_an_end = !self.decoder.is_waiting_for_carriage_return();
        let idle = self.gateway.limits.mllp_idle_seconds_max;
        let patience = if !is_silence_an_end {
            Duration::from_millis(CARRIAGE_RETURN_WAIT_MS_MAX)
        } else if self.room.bytes() > 0 {
            Duration::from_secs(idle.min(FRAME_SILENCE_SECONDS_MAX))
        } else {
            Duration::from_secs(idle)
        };
        let stop = &mut self.stop;
        tokio::select! {
            read = timeout(patience, self.stream.read(&mut self.input)) => match read {
                Ok(Ok(0) | Err(_)) => ReadEvent::End,
                Ok(Ok(read)) => ReadEvent::Bytes(read),
                Err(_) if is_silence_an_end => ReadEvent::End,
                Err(_) => ReadEvent::Silence,
            },
            _ = stop.wait_for(|stop| *stop) => ReadEvent::Stopping,
        }
    }

    /// Waits briefly during shutdown, so that a message in transit is still acknowledged.
    async fn wait_last(&mut self) -> ReadEvent {
        let patience = Duration::from_millis(LAST_MESSAGE_WAIT_MS_MAX);
        match timeout(patience, self.stream.read(&mut self.input)).await {
            Ok(Ok(0) | Err(_)) => ReadEvent::End,
            Ok(Ok(read)) => ReadEvent::Bytes(read),
            Err(_) => ReadEvent::Stop,
        }
    }

    /// Passes the bytes read to the decoder if the memory budget allows (LIM-1).
    async fn receive_bytes(&mut self, read: usize) -> Result<(), ClientGone> {
        let bytes = &self.input[..read];
        self.counters.received_bytes.add(u64::try_from(read).unwrap_or(0));
        let has_room = self.room.add(bytes);
        self.counters.record_buffered(self.room.bytes());
        if has_room {
            self.decoder.push(bytes);
            return Ok(());
        }
        let failure = overloaded("bytes of unfinished messages");
        let reply = message::refusal(&self.gateway, &failure);
        self.write(&reply).await?;
        linger(&mut self.stream).await;
        Err(ClientGone)
    }

    /// Authenticates the sender by its client certificate, on nodes that require authentication,
    /// and switches the connection to the sender's tenant.
    fn caller(&mut self) -> Result<Option<Caller>, Refusal> {
        let Some(security) = &self.gateway.security else { return Ok(None) };
        let proven = self.proven.as_ref().and_then(|name| name.get()).ok_or(Refusal::Missing)?;
        let identity = security.authenticate_certificate(proven)?;
        if self.gateway.tenant != identity.grant.tenant {
            self.gateway = self.gateway.of_tenant(&identity.grant.tenant);
        }
        Ok(Some(Caller::authenticated(&identity, "TREAT").from(self.client)))
    }

    async fn handle_frame(&mut self, piece: Result<Frame, FrameError>) -> Result<(), ClientGone> {
        if piece.as_ref().is_ok_and(|frame| is_confirmation(frame.bytes.expose())) {
            self.room.release(false);
            return Ok(());
        }
        let began = self.gateway.runtime.monotonic_micros();
        let (reply, was_too_large) = match piece {
            Ok(frame) => {
                let caller = match self.caller() {
                    Ok(caller) => caller,
                    Err(refusal) => {
                        let failure = MessageFailure::unauthenticated(refusal);
                        let reply = message::refusal(&self.gateway, &failure);
                        self.room.release(false);
                        return self.write(&reply).await;
                    }
                };
                let bytes = frame.bytes.expose();
                let work =
                    message::receive_frame(&self.gateway, caller.as_ref(), self.client, bytes);
                let work = Box::pin(work);
                let tracer = self.gateway.runtime.tracer();
                let answered = match tracer.request(Operation::MllpMessage, None) {
                    None => work.await,
                    Some(span) => {
                        let answered = span.around(work).await;
                        span.end(Outcome::Done("answered"));
                        answered
                    }
                };
                for received in &answered.received {
                    self.counters.note(received);
                }
                (answered.reply, false)
            }
            Err(error) => {
                let raw = error.bytes.expose();
                let caller = message::sender(raw, "mllp").from(self.client);
                let work = message::refuse(&self.gateway, &caller, raw, "mllp", error.error());
                let received = Box::pin(work).await;
                self.counters.note(&received);
                (received.reply, error.problem == FrameProblem::TooLarge)
            }
        };
        self.room.release(was_too_large);
        let written = self.write(&reply).await;
        let now = self.gateway.runtime.monotonic_micros();
        self.counters.answers.observe_micros(now.saturating_sub(began));
        written
    }

    /// Writes each message of a response in its own frame. An empty response writes nothing.
    async fn write(&mut self, reply: &[u8]) -> Result<(), ClientGone> {
        for message in ack::messages(reply) {
            write_frame(&mut self.stream, message).await?;
            self.counters.sent_bytes.add(u64::try_from(message.len()).unwrap_or(0));
        }
        Ok(())
    }
}

async fn write_frame(
    stream: &mut (impl AsyncWrite + Unpin),
    reply: &[u8],
) -> Result<(), ClientGone> {
    let frame = encode_frame(reply);
    let write = async {
        stream.write_all(&frame).await?;
        stream.flush().await
    };
    match timeout(Duration::from_secs(WRITE_SECONDS_MAX), write).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) | Err(_) => Err(ClientGone),
    }
}

/// Sends the reason a connection is rejected, and closes it.
pub(super) async fn refuse_connection(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    reply: Vec<u8>,
) {
    if write_frame(&mut stream, &reply).await.is_ok() {
        linger(&mut stream).await;
    }
}

/// Shuts down the write side and briefly drains input. Closing with unread bytes could cause the
/// client to lose the last response.
async fn linger(stream: &mut (impl AsyncRead + AsyncWrite + Unpin)) {
    let rest = async {
        if stream.shutdown().await.is_err() {
            return;
        }
        let mut thrown_away = vec![0; READ_BYTES_MAX];
        let mut room = LINGER_BYTES_MAX;
        while let Ok(read) = stream.read(&mut thrown_away).await
            && read > 0
            && read <= room
        {
            room -= read;
        }
    };
    let is_over = timeout(Duration::from_secs(LINGER_SECONDS_MAX), rest).await;
    if is_over.is_err() {
        tracing::debug!("a client kept its connection open after the last response");
    }
}
