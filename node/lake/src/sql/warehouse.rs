//! The node's client for the warehouse program. It starts the program on first use, restarts it
//! after it exits, and routes each result to its caller.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use schema_types::error_code::ErrorCode;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};

use super::limits::{FRESH_WAIT_MS, QUERIES_QUEUED_MAX, REPLY_GRACE_MS};
use super::program::{PROGRAM, StartWarehouse};
use super::protocol::{Answer, Question, Reply, Request};
use crate::cdc::LakeRefresher;

/// An error from running a query.
#[derive(Debug, thiserror::Error)]
pub enum WarehouseQueryError {
    /// The program is not installed.
    #[error(
        "SQL needs the program {PROGRAM}, which is not installed on the node (next to medulla or \
         on PATH): run `cargo install --locked --path node/warehouse` in a checkout, or install \
         the Debian package; the node needs no restart"
    )]
    NotInstalled,
    /// The program cannot be started.
    #[error("cannot start the program {PROGRAM}: {0}")]
    NotStarted(io::Error),
    /// The program exited during the query.
    #[error("the query exceeded its memory limit: select fewer days or groups")]
    Ended,
    /// The program did not respond in time.
    #[error("the query timed out")]
    Silent,
    /// The program rejected the query.
    #[error("{message}")]
    Refused {
        /// The stable error code.
        code: ErrorCode,
        /// The reason.
        message: String,
    },
}

impl WarehouseQueryError {
    /// Returns the stable error code.
    #[must_use]
    pub const fn code(&self) -> ErrorCode {
        match self {
            Self::NotInstalled | Self::NotStarted(_) => ErrorCode::NotAvailable,
            Self::Ended => ErrorCode::QueryLimit,
            Self::Silent => ErrorCode::QueryTooLong,
            Self::Refused { code, .. } => *code,
        }
    }
}

/// The reply channels of pending queries, by id. `None` once the program has exited.
type PendingReplies = Arc<Mutex<Option<BTreeMap<u64, oneshot::Sender<Reply>>>>>;

/// The connection to a started program.
#[derive(Clone)]
struct ProgramConnection {
    requests: mpsc::Sender<Request>,
    waiting: PendingReplies,
}

impl ProgramConnection {
    fn has_exited(&self) -> bool {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).is_none()
    }
}

/// A guard that cancels the query when dropped, unless its reply has arrived.
struct CancelOnDrop {
    id: u64,
    connection: ProgramConnection,
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        let mut waiting = self.connection.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let is_open = waiting.as_mut().is_some_and(|open| open.remove(&self.id).is_some());
        if is_open && self.connection.requests.try_send(Request::Cancel(self.id)).is_err() {
            tracing::debug!("cannot cancel an abandoned query; it runs until its time limit");
        }
    }
}

/// The warehouse of one lake.
pub struct Warehouse {
    program: Option<Arc<dyn StartWarehouse>>,
    refresher: LakeRefresher,
    connection: tokio::sync::Mutex<Option<ProgramConnection>>,
    next: AtomicU64,
}

impl Warehouse {
    /// Creates a warehouse for the lake that `refresher` refreshes. Without a program, every query
    /// fails with `NotInstalled`.
    #[must_use]
    pub fn new(program: Option<Arc<dyn StartWarehouse>>, refresher: LakeRefresher) -> Self {
        Self {
            program,
            refresher,
            connection: tokio::sync::Mutex::default(),
            next: AtomicU64::new(1),
        }
    }

    /// Runs a query. Dropping the future cancels the query.
    ///
    /// # Errors
    /// Returns [`WarehouseQueryError`] if the program is unavailable, exits, times out or rejects
    /// the query.
    pub(crate) async fn run_query(
        &self,
        mut question: Question,
    ) -> Result<Answer, WarehouseQueryError> {
        let connection = self.connect().await?;
        question.id = self.next.fetch_add(1, Ordering::Relaxed);
        let time_limit = Duration::from_secs(question.seconds_max)
            .saturating_add(Duration::from_millis(REPLY_GRACE_MS));
        let (reply_sender, reply_receiver) = oneshot::channel();
        let pending = CancelOnDrop { id: question.id, connection: connection.clone() };
        match &mut *connection.waiting.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(open) => drop(open.insert(question.id, reply_sender)),
            None => return Err(WarehouseQueryError::Ended),
        }
        connection
            .requests
            .send(Request::Ask(question))
            .await
            .map_err(|_| WarehouseQueryError::Ended)?;
        let reply = tokio::time::timeout(time_limit, reply_receiver)
            .await
            .map_err(|_| WarehouseQueryError::Silent)?;
        drop(pending);
        match reply.map_err(|_| WarehouseQueryError::Ended)? {
            Reply::Answer(answer) => Ok(answer),
            Reply::Refused(refusal) => {
                Err(WarehouseQueryError::Refused { code: refusal.code, message: refusal.message })
            }
        }
    }

    /// Starts the program, and waits for the lake to contain every acknowledged write. Returns the
    /// resulting store version, or `None` if the lake does not catch up in time.
    pub(crate) async fn refresh(&self) -> Result<Option<i64>, WarehouseQueryError> {
        self.connect().await?;
        let wait = Duration::from_millis(FRESH_WAIT_MS);
        Ok(tokio::time::timeout(wait, self.refresher.refresh()).await.ok().and_then(Result::ok))
    }

    async fn connect(&self) -> Result<ProgramConnection, WarehouseQueryError> {
        let mut connection = self.connection.lock().await;
        if let Some(known) = connection.as_ref().filter(|known| !known.has_exited()) {
            return Ok(known.clone());
        }
        let program = self.program.as_ref().ok_or(WarehouseQueryError::NotInstalled)?;
        let running = program.start().map_err(|error| {
            let is_missing = error.kind() == io::ErrorKind::NotFound;
            if is_missing {
                WarehouseQueryError::NotInstalled
            } else {
                WarehouseQueryError::NotStarted(error)
            }
        })?;
        let waiting: PendingReplies = Arc::new(Mutex::new(Some(BTreeMap::new())));
        let (requests, sent) = mpsc::channel(QUERIES_QUEUED_MAX);
        let started = ProgramConnection { requests, waiting: Arc::clone(&waiting) };
        tokio::spawn(async move {
            let (questions, answers, process) =
                (running.questions, running.answers, running.process);
            tokio::select! {
                () = write(questions, sent) => {}
                () = read(answers, &waiting) => {}
            }
            // Dropping the reply channels notifies all pending callers.
            drop(waiting.lock().unwrap_or_else(PoisonError::into_inner).take());
            drop(process);
        });
        Ok(connection.insert(started).clone())
    }
}

async fn write(
    mut questions: Box<dyn AsyncWrite + Send + Unpin>,
    mut sent: mpsc::Receiver<Request>,
) {
    while let Some(request) = sent.recv().await {
        let Ok(mut line) = serde_json::to_vec(&request) else { continue };
        line.push(b'\n');
        if questions.write_all(&line).await.is_err() {
            return;
        }
    }
}

async fn read(answers: Box<dyn AsyncRead + Send + Unpin>, waiting: &PendingReplies) {
    let mut lines = BufReader::new(answers).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let reply = match serde_json::from_str::<Reply>(&line) {
            Ok(reply) => reply,
            Err(error) => {
                tracing::warn!(%error, "cannot parse a reply of the warehouse program; it is from \
                    a different release");
                return;
            }
        };
        let id = match &reply {
            Reply::Answer(answer) => answer.id,
            Reply::Refused(refusal) => refusal.id,
        };
        let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let pending = waiting.as_mut().and_then(|open| open.remove(&id));
        if pending.is_some_and(|pending| pending.send(reply).is_err()) {
            tracing::debug!("a result arrived after its query was dropped");
        }
    }
}
