//! The `Client` handle: its public methods, and the dispatch of calls to the worker thread.

use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::future::{FutureExt, LocalBoxFuture};
use schema_wire::rpc_capnp::session;
use tokio::sync::{mpsc, oneshot};
use tokio::task::LocalSet;

use crate::calls;
use crate::config::{ClientConfig, Execution};
use crate::error::ClientError;
use crate::limits::{BATCH_ITEMS_MAX, CALLS_QUEUED_MAX};
use crate::model::{
    AlertSummary, CensusView, Explained, LiveState, NodeStatus, Position, QueryRow, Receipt,
    TimelinePage,
};
use crate::observation::NewObservation;
use crate::stream::AlertStream;
use crate::subscriber;
use crate::worker::{self, Job, Worker};

/// A client for one node. Clones are cheap and share connections, which close when the last clone
/// is dropped. Calls must be made from a Tokio runtime with timers enabled.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
}

struct Shared {
    jobs: mpsc::Sender<Job>,
    deadline_ms: u64,
    /// A random value chosen once. Combined with a counter, it forms generated command IDs.
    nonce: u64,
    named: AtomicU64,
}

impl Client {
    /// Connects and logs in. If the connection is lost later, the client reconnects transparently.
    ///
    /// # Errors
    /// Returns [`ClientError::Disconnected`] if the node is unreachable, or
    /// [`ClientError::Refused`] if the login is denied.
    ///
    /// # Panics
    /// Panics if [`Execution::Inline`] is used outside a [`LocalSet`].
    pub async fn connect(config: ClientConfig) -> Result<Self, ClientError> {
        let (jobs, queue) = mpsc::channel(CALLS_QUEUED_MAX);
        let shared = Shared {
            jobs,
            deadline_ms: config.deadline_ms,
            nonce: config.rng.next_u64(),
            named: AtomicU64::new(0),
        };
        let (ready, is_ready) = oneshot::channel();
        // The worker is detached. It exits when the last handle is dropped.
        match config.execution.clone() {
            Execution::Thread(spawner) => {
                let body = Box::new(move || worker::run(config, queue, ready));
                let thread = spawner.spawn_thread("medulla-rpc", body);
                drop(thread.map_err(|error| ClientError::Disconnected { reason: error.reason })?);
            }
            Execution::Inline => drop(tokio::task::spawn_local(async move {
                // Use a separate `LocalSet` so that connections close with the client, as they do
                // on a dedicated thread.
                LocalSet::new().run_until(worker::run_jobs(config, queue, ready)).await;
            })),
        }
        is_ready.await.map_err(|_| ClientError::Closed)??;
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Runs `work` on the worker thread, with retries and within the deadline.
    async fn call<T, W, F>(&self, work: W) -> Result<T, ClientError>
    where
        T: Send + 'static,
        W: Fn(Rc<worker::Link>, session::Client) -> F + Send + 'static,
        F: Future<Output = Result<T, ClientError>> + 'static,
    {
        self.run(move |worker: Rc<Worker>| async move { worker.with_retries(None, work).await })
            .await
    }

    /// Like [`Client::call`], but for calls that address a single patient.
    async fn call_patient<T, W, F>(&self, patient: &str, work: W) -> Result<T, ClientError>
    where
        T: Send + 'static,
        W: Fn(Rc<worker::Link>, session::Client) -> F + Send + 'static,
        F: Future<Output = Result<T, ClientError>> + 'static,
    {
        let patient = patient.to_owned();
        self.run(move |worker: Rc<Worker>| async move {
            worker.with_retries(Some(&patient), work).await
        })
        .await
    }

    async fn run<T, W, F>(&self, work: W) -> Result<T, ClientError>
    where
        T: Send + 'static,
        W: FnOnce(Rc<Worker>) -> F + Send + 'static,
        F: Future<Output = Result<T, ClientError>> + 'static,
    {
        let (reply, settled) = oneshot::channel();
        let job = Box::new(move |worker: Rc<Worker>| -> LocalBoxFuture<'static, ()> {
            let mut reply = reply;
            async move {
                let limit = Duration::from_millis(worker.deadline_ms());
                let work = tokio::time::timeout(limit, work(worker));
                tokio::select! {
                    // The caller has stopped waiting for the result.
                    () = reply.closed() => {}
                    result = work => {
                        let result = result.unwrap_or(Err(ClientError::Deadline));
                        drop(reply.send(result));
                    }
                }
            }
            .boxed_local()
        });
        self.enqueue(job).await?;
        settled.await.map_err(|_| ClientError::Closed)?
    }

    async fn enqueue(&self, job: Job) -> Result<(), ClientError> {
        match self.shared.jobs.try_send(job) {
            Ok(()) => Ok(()),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(ClientError::Closed),
            Err(mpsc::error::TrySendError::Full(job)) => {
                let limit = Duration::from_millis(self.shared.deadline_ms);
                let sent = tokio::time::timeout(limit, self.shared.jobs.send(job)).await;
                sent.map_err(|_| ClientError::Deadline)?.map_err(|_| ClientError::Closed)
            }
        }
    }

    /// Generates a command ID if the observation has none, so that all retries use the same ID.
    fn assign_command_id(&self, observation: &mut NewObservation) {
        if observation.command_id.is_none() {
            let count = self.shared.named.fetch_add(1, Ordering::Relaxed);
            observation.command_id = Some(format!("{:016x}-{count:x}", self.shared.nonce));
        }
    }

    /// Records one observation. It is durable when this method returns (ACK-1).
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails. After [`ClientError::Deadline`] or
    /// [`ClientError::Disconnected`], retry with the same command ID.
    pub async fn observe(
        &self,
        patient: &str,
        mut observation: NewObservation,
    ) -> Result<Receipt, ClientError> {
        self.assign_command_id(&mut observation);
        let arguments = Arc::new((patient.to_owned(), observation));
        self.call_patient(patient, move |link, session| {
            calls::observe(link, session, Arc::clone(&arguments))
        })
        .await
    }

    /// Records a batch of observations in one call and returns a result for each. Items that fail
    /// with a transient error are retried.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the entire call fails.
    pub async fn observe_many(
        &self,
        mut items: Vec<(String, NewObservation)>,
    ) -> Result<Vec<Result<Receipt, ClientError>>, ClientError> {
        check_batch(items.len())?;
        for (_, observation) in &mut items {
            self.assign_command_id(observation);
        }
        self.run(move |worker| calls::observe_many(worker, items)).await
    }

    /// Returns the live state of a patient. The read is audited.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn read(&self, patient: &str) -> Result<LiveState, ClientError> {
        let arguments: Arc<str> = patient.into();
        self.call_patient(patient, move |link, session| {
            calls::read(link, session, Arc::clone(&arguments))
        })
        .await
    }

    /// Returns the live state of several patients, with a result for each. Each read is audited.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the entire call fails.
    pub async fn read_many(
        &self,
        patients: Vec<String>,
    ) -> Result<Vec<Result<LiveState, ClientError>>, ClientError> {
        check_batch(patients.len())?;
        let patients = Arc::new(patients);
        self.call(move |_, session| calls::read_many(session, Arc::clone(&patients))).await
    }

    /// Runs a query over all entities. Returns the column names and at most `rows_max` rows.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn query(
        &self,
        expression: &str,
        rows_max: u32,
    ) -> Result<(Vec<String>, Vec<QueryRow>), ClientError> {
        let expression: Arc<str> = expression.into();
        self.call(move |_, session| calls::query(session, Arc::clone(&expression), rows_max)).await
    }

    /// Subscribes to the alerts of all patients, starting at `from`, or at the current position if
    /// it is `None`. The stream resumes after a lost connection without gaps or duplicates.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the subscription cannot be started.
    pub async fn subscribe_alerts(
        &self,
        from: Option<Position>,
    ) -> Result<AlertStream, ClientError> {
        self.run(move |worker| subscriber::subscribe(worker, from)).await
    }

    /// Returns the breakdown of a patient's scores, for all models or for the model with the given
    /// label.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn explain(
        &self,
        patient: &str,
        model: Option<&str>,
    ) -> Result<Vec<Explained>, ClientError> {
        let arguments = Arc::new((patient.to_owned(), model.unwrap_or_default().to_owned()));
        self.call_patient(patient, move |link, session| {
            calls::explain(link, session, Arc::clone(&arguments))
        })
        .await
    }

    /// Returns a page of a patient's timeline, most recent first.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn timeline(
        &self,
        patient: &str,
        limit: u32,
        cursor: Option<Vec<u8>>,
    ) -> Result<TimelinePage, ClientError> {
        let arguments = Arc::new((patient.to_owned(), limit, cursor.unwrap_or_default()));
        self.call_patient(patient, move |link, session| {
            calls::timeline(link, session, Arc::clone(&arguments))
        })
        .await
    }

    /// Returns the bed occupancy of a facility.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn census(&self, facility: &str) -> Result<CensusView, ClientError> {
        let facility: Arc<str> = facility.into();
        self.call(move |_, session| calls::census(session, Arc::clone(&facility))).await
    }

    /// Acknowledges an open alert. Returns the alert, or `None` if an earlier attempt already
    /// acknowledged it.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn acknowledge(
        &self,
        patient: &str,
        alert: &str,
    ) -> Result<Option<AlertSummary>, ClientError> {
        let count = self.shared.named.fetch_add(1, Ordering::Relaxed);
        let command_id = format!("{:016x}-{count:x}", self.shared.nonce);
        let arguments = Arc::new((patient.to_owned(), alert.to_owned(), command_id));
        self.call(move |_, session| calls::acknowledge(session, Arc::clone(&arguments))).await
    }

    /// Returns the status and metrics of the connected node.
    ///
    /// # Errors
    /// Returns [`ClientError`] if the call fails.
    pub async fn status(&self) -> Result<NodeStatus, ClientError> {
        self.call(|_, session| calls::status(session)).await
    }
}

fn check_batch(length: usize) -> Result<(), ClientError> {
    if length <= BATCH_ITEMS_MAX {
        return Ok(());
    }
    Err(ClientError::Protocol { reason: "a batch must contain at most 1024 items".to_owned() })
}
