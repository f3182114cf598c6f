//! A node's side of the warehouse: starts the program when it is first needed, again when it ended,
//! and brings each answer to whoever asked.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use schema_types::error_code::ErrorCode;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::{mpsc, oneshot};

use super::limits::{FRESH_WAIT_MS, QUESTIONS_SENT_MAX, REPLY_GRACE_MS};
use super::program::{PROGRAM, StartWarehouse};
use super::protocol::{Answer, Question, Reply, Request};
use crate::harvest::Freshener;

/// Why a question has no answer.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// The program is not there.
    #[error("SQL needs the program {PROGRAM} beside medulla or on PATH: it is not installed")]
    NotInstalled,
    /// It does not start.
    #[error("the program {PROGRAM} does not start: {0}")]
    NotStarted(io::Error),
    /// It ended amid the question.
    #[error("the question took more memory than there is for it: ask for fewer days or groups")]
    Ended,
    /// It does not answer.
    #[error("the question was not answered in its time")]
    Silent,
    /// It refused.
    #[error("{message}")]
    Refused {
        /// The stable code.
        code: ErrorCode,
        /// The reason.
        message: String,
    },
}

impl AskError {
    /// The stable code.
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

/// Those who wait for replies; `None`: the program has ended.
type Waiting = Arc<Mutex<Option<BTreeMap<u64, oneshot::Sender<Reply>>>>>;

/// A program that was started.
#[derive(Clone)]
struct Talk {
    requests: mpsc::Sender<Request>,
    waiting: Waiting,
}

impl Talk {
    fn is_over(&self) -> bool {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner).is_none()
    }
}

/// Says that nobody waits any more, unless the answer came.
struct Asked {
    id: u64,
    talk: Talk,
}

impl Drop for Asked {
    fn drop(&mut self) {
        let mut waiting = self.talk.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let is_open = waiting.as_mut().is_some_and(|open| open.remove(&self.id).is_some());
        if is_open && self.talk.requests.try_send(Request::Cancel(self.id)).is_err() {
            tracing::debug!("a question goes on that nobody waits for; its time ends it");
        }
    }
}

/// The warehouse of one lake.
pub struct Warehouse {
    program: Option<Arc<dyn StartWarehouse>>,
    freshener: Freshener,
    talk: tokio::sync::Mutex<Option<Talk>>,
    next: AtomicU64,
}

impl Warehouse {
    /// The warehouse over the lake that a freshener knows; without a program it says so to whoever
    /// asks.
    #[must_use]
    pub fn new(program: Option<Arc<dyn StartWarehouse>>, freshener: Freshener) -> Self {
        Self { program, freshener, talk: tokio::sync::Mutex::default(), next: AtomicU64::new(1) }
    }

    /// Answers a query. One that is dropped is cancelled.
    ///
    /// # Errors
    /// [`AskError`].
    pub(crate) async fn ask(&self, mut question: Question) -> Result<Answer, AskError> {
        let talk = self.talk().await?;
        question.id = self.next.fetch_add(1, Ordering::Relaxed);
        let patience = Duration::from_secs(question.seconds_max)
            .saturating_add(Duration::from_millis(REPLY_GRACE_MS));
        let (tell, told) = oneshot::channel();
        let asked = Asked { id: question.id, talk: talk.clone() };
        match &mut *talk.waiting.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(open) => drop(open.insert(question.id, tell)),
            None => return Err(AskError::Ended),
        }
        talk.requests.send(Request::Ask(question)).await.map_err(|_| AskError::Ended)?;
        let reply = tokio::time::timeout(patience, told).await.map_err(|_| AskError::Silent)?;
        drop(asked);
        match reply.map_err(|_| AskError::Ended)? {
            Reply::Answer(answer) => Ok(answer),
            Reply::Refused(refusal) => {
                Err(AskError::Refused { code: refusal.code, message: refusal.message })
            }
        }
    }

    /// Starts the program, and waits for the lake to contain every acknowledged write. Returns that
    /// version, or `None` if the lake does not catch up in time.
    pub(crate) async fn refresh(&self) -> Result<Option<i64>, AskError> {
        self.talk().await?;
        let wait = Duration::from_millis(FRESH_WAIT_MS);
        Ok(tokio::time::timeout(wait, self.freshener.refresh()).await.ok().and_then(Result::ok))
    }

    async fn talk(&self) -> Result<Talk, AskError> {
        let mut talk = self.talk.lock().await;
        if let Some(known) = talk.as_ref().filter(|known| !known.is_over()) {
            return Ok(known.clone());
        }
        let program = self.program.as_ref().ok_or(AskError::NotInstalled)?;
        let running = program.start().map_err(|error| {
            let is_missing = error.kind() == io::ErrorKind::NotFound;
            if is_missing { AskError::NotInstalled } else { AskError::NotStarted(error) }
        })?;
        let waiting: Waiting = Arc::new(Mutex::new(Some(BTreeMap::new())));
        let (requests, sent) = mpsc::channel(QUESTIONS_SENT_MAX);
        let started = Talk { requests, waiting: Arc::clone(&waiting) };
        tokio::spawn(async move {
            let (questions, answers, process) =
                (running.questions, running.answers, running.process);
            tokio::select! {
                () = write(questions, sent) => {}
                () = read(answers, &waiting) => {}
            }
            // Whoever still waits is told by the end of the channel.
            drop(waiting.lock().unwrap_or_else(PoisonError::into_inner).take());
            drop(process);
        });
        Ok(talk.insert(started).clone())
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

async fn read(answers: Box<dyn AsyncRead + Send + Unpin>, waiting: &Waiting) {
    let mut lines = BufReader::new(answers).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let reply = match serde_json::from_str::<Reply>(&line) {
            Ok(reply) => reply,
            Err(error) => {
                tracing::warn!(%error, "the program of the warehouse is of another version");
                return;
            }
        };
        let id = match &reply {
            Reply::Answer(answer) => answer.id,
            Reply::Refused(refusal) => refusal.id,
        };
        let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let asked = waiting.as_mut().and_then(|open| open.remove(&id));
        if asked.is_some_and(|asked| asked.send(reply).is_err()) {
            tracing::debug!("an answer came after its question was dropped");
        }
    }
}
