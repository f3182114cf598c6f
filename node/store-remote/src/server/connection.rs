//! The server side of one connection: the greeting, waiting for the client's previous session to
//! drain, the session, and the close message.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use schema_env::BoxedDuplex;
use tokio::io::{AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{MissedTickBehavior, interval, timeout};

use crate::error::{CloseReason, LinkError};
use crate::frame::{Frame, FrameReader};
use crate::gather::{Replies, write_gathered};
use crate::limits::FRAME_BYTES_MAX;
use crate::message::{self, Greeting, Hello, Welcome};
use crate::server::counters::add;
use crate::server::served::Admission;
use crate::server::session::StoreSession;
use crate::server::{ServerShared, until_stopped};
use crate::silence::SilenceTimer;

type Input = ReadHalf<BoxedDuplex>;
type Output = WriteHalf<BoxedDuplex>;

/// Notifies a client that the session limit is reached, if that is possible without blocking.
pub(crate) fn reject_at_session_limit(shared: &ServerShared, mut stream: BoxedDuplex) {
    add(&shared.counters.refused);
    let mut out = Vec::new();
    message::put_close_reason(&mut out, CloseReason::TooManySessions);
    drop(stream.write_all(&out).now_or_never());
}

/// Serves a connection until it ends and all its commits have completed.
pub(crate) async fn serve(
    shared: Arc<ServerShared>,
    stream: BoxedDuplex,
    mut stopped: watch::Receiver<bool>,
) {
    let (mut input, output) = tokio::io::split(stream);
    let mut reader = FrameReader::new();
    let greeting = Duration::from_millis(shared.config.greeting_ms_max);
    let hello = match timeout(greeting, first_frame(&mut reader, &mut input)).await {
        Ok(Ok(frame)) => match message::parse_hello(frame) {
            Greeting::Understood(hello) => Ok(hello),
            Greeting::Farewell(farewell, _) => Err(farewell),
        },
        Ok(Err(LinkError::Protocol(_))) => Err(CloseReason::NoGreeting),
        Ok(Err(_)) | Err(_) => Err(CloseReason::Silent),
    };
    let admission = hello.and_then(|hello| shared.served.admit(&hello));
    let admission = match admission {
        Ok(admission) => admission,
        Err(farewell) => return reject_greeting(&shared, output, farewell).await,
    };
    reader.allow(FRAME_BYTES_MAX);
    let waited = wait_for_earlier_sessions(&shared, &admission, &mut stopped).await;
    let admission = match waited {
        Ok(()) => {
            let parts = ConnectionParts { reader, input, output };
            run(&shared, admission, parts, &mut stopped).await
        }
        Err(farewell) => {
            reject_greeting(&shared, output, farewell).await;
            admission
        }
    };
    shared.served.leave(&admission);
}

async fn first_frame(reader: &mut FrameReader, input: &mut Input) -> Result<Frame, LinkError> {
    loop {
        if let Some(frame) = reader.next()? {
            return Ok(frame);
        }
        if reader.fill(input).await? == 0 {
            return Err(LinkError::Closed);
        }
    }
}

async fn reject_greeting(shared: &ServerShared, mut output: Output, farewell: CloseReason) {
    add(&shared.counters.refused);
    tracing::debug!(reason = %farewell, "a connection was rejected");
    let mut out = Vec::new();
    message::put_close_reason(&mut out, farewell);
    let send_close = async {
        output.write_all(&out).await?;
        output.shutdown().await
    };
    // Errors are ignored, since the client may already be gone.
    drop(timeout(shared.config.liveness.silence(), send_close).await);
}

/// Waits until no commit from the client's earlier sessions is in flight (OWN-1).
async fn wait_for_earlier_sessions(
    shared: &ServerShared,
    admission: &Admission,
    stopped: &mut watch::Receiver<bool>,
) -> Result<(), CloseReason> {
    let Admission { gate, session, hello } = admission;
    let drain = Duration::from_millis(shared.config.drain_ms_max);
    tokio::select! {
        biased;
        () = until_stopped(stopped) => Err(CloseReason::ShuttingDown),
        farewell = gate.superseded(*session, hello.incarnation) => Err(farewell),
        drained = timeout(drain, gate.drained()) => drained.map_err(|_| CloseReason::Draining),
    }
}

struct ConnectionParts {
    reader: FrameReader,
    input: Input,
    output: Output,
}

/// Why a session ended.
#[derive(Debug)]
enum SessionEnd {
    /// The server ends the session and sends this reason.
    Farewell(CloseReason),
    /// The client closed the connection, or it was lost.
    Gone,
}

/// Runs the session to its end.
async fn run(
    shared: &Arc<ServerShared>,
    admission: Admission,
    parts: ConnectionParts,
    stopped: &mut watch::Receiver<bool>,
) -> Admission {
    let ConnectionParts { reader, input, mut output } = parts;
    let replies = Arc::new(Replies::default());
    let (commits_max, commit_bytes_max) =
        (shared.config.commits_max, shared.config.commit_bytes_max);
    replies.put(|out| message::put_welcome(out, &Welcome { commits_max, commit_bytes_max }));
    let (silence, outgoing) = (shared.config.liveness.silence(), Arc::clone(&replies));
    let writing = async move { write_gathered(outgoing.as_ref(), &mut output, silence).await };
    let writing = tokio::spawn(writing);
    add(&shared.counters.sessions);
    let Hello { client_id, incarnation, connection, .. } = admission.hello;
    let client = format_args!("{client_id:032x}").to_string();
    tracing::info!(client, incarnation, connection, "store session started");
    let (gate, number) = (Arc::clone(&admission.gate), admission.session);
    let session = StoreSession::new(Arc::clone(shared), admission, Arc::clone(&replies));
    let mut conversation =
        SessionLoop { shared, session, reader, input, replies: &replies, writing };
    let end = tokio::select! {
        biased;
        () = until_stopped(stopped) => SessionEnd::Farewell(CloseReason::ShuttingDown),
        farewell = gate.superseded(number, incarnation) => SessionEnd::Farewell(farewell),
        end = conversation.run() => end,
    };
    tracing::info!(client, incarnation, connection, ?end, "store session ended");
    count_end(shared, &end);
    conversation.finish(&end).await
}

fn count_end(shared: &ServerShared, end: &SessionEnd) {
    let counters = &shared.counters;
    match end {
        SessionEnd::Farewell(CloseReason::Superseded | CloseReason::Reconnected) => {
            add(&counters.superseded)
        }
        SessionEnd::Farewell(CloseReason::Silent) => add(&counters.lost),
        SessionEnd::Farewell(CloseReason::Protocol) => add(&counters.broken),
        SessionEnd::Farewell(_) | SessionEnd::Gone => {}
    }
}

struct SessionLoop<'a> {
    shared: &'a ServerShared,
    session: StoreSession,
    reader: FrameReader,
    input: Input,
    replies: &'a Replies,
    writing: JoinHandle<Result<(), LinkError>>,
}

impl SessionLoop<'_> {
    /// Processes requests and replies until either side ends the session. Cancel safe: commits in
    /// flight remain in the session.
    async fn run(&mut self) -> SessionEnd {
        let liveness = self.shared.config.liveness;
        let mut heartbeat = interval(liveness.heartbeat());
        heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut silence = SilenceTimer::new(liveness);
        loop {
            if let Err(error) = self.session.process_requests(&mut self.reader) {
                tracing::warn!(%error, "a store client violated the protocol");
                return SessionEnd::Farewell(CloseReason::Protocol);
            }
            let has_capacity = self.session.has_request_capacity();
            tokio::select! {
                biased;
                _ = heartbeat.tick() => {
                    self.session.tick();
                    if !has_capacity {
                        // The server has stopped reading, so the silence is not the client's fault.
                        silence.record_activity();
                    }
                    if silence.is_too_long() {
                        return SessionEnd::Farewell(CloseReason::Silent);
                    }
                }
                _ended = &mut self.writing => {
                    add(&self.shared.counters.lost);
                    return SessionEnd::Gone;
                }
                () = self.session.progress(), if self.session.is_busy() => {}
                read = self.reader.fill(&mut self.input), if has_capacity => match read {
                    Ok(0) | Err(_) => return SessionEnd::Gone,
                    Ok(_) => silence.record_activity(),
                },
                () = self.replies.wait_for_capacity(), if !has_capacity => {}
            }
        }
    }

    /// Sends the close reason and waits for the commits in flight. If the client can still use the
    /// results of those commits, the close reason is sent only after they complete.
    async fn finish(self, end: &SessionEnd) -> Admission {
        let Self { session, replies, writing, .. } = self;
        let admission = match end {
            SessionEnd::Farewell(
                CloseReason::ShuttingDown | CloseReason::Superseded | CloseReason::Reconnected,
            ) => {
                let admission = session.drain().await;
                send_close_reason(replies, end);
                admission
            }
            SessionEnd::Farewell(_) | SessionEnd::Gone => {
                send_close_reason(replies, end);
                session.drain().await
            }
        };
        if !writing.is_finished() {
            drop(writing.await);
        }
        admission
    }
}

fn send_close_reason(replies: &Replies, end: &SessionEnd) {
    if let SessionEnd::Farewell(farewell) = end {
        replies.put(|out| message::put_close_reason(out, *farewell));
    }
    replies.close();
}
