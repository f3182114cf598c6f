//! The client's worker thread, which reconnects automatically and retries calls. Capabilities never
//! leave this thread; handles on other threads send it jobs.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::Future;
use std::hash::{DefaultHasher, Hasher};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use capnp::message::ReaderOptions;
use capnp_rpc::{RpcSystem, rpc_twoparty_capnp, twoparty};
use futures::future::LocalBoxFuture;
use futures::io::BufReader;
use schema_env::Network;
use schema_env::net::{BoxedReader, BoxedWriter};
use schema_wire::rpc_capnp::{gateway, patient, session};
use tokio::sync::{Mutex, Notify, Semaphore, mpsc, oneshot};
use tokio::task::{AbortHandle, LocalSet};
use tokio_util::compat::TokioAsyncReadCompatExt;

use crate::config::{ClientConfig, Credentials};
use crate::error::ClientError;
use crate::limits::{
    BACKOFF_MS_MAX, CALLS_IN_FLIGHT_MAX, CONNECT_MS_MAX, MESSAGE_WORDS_MAX, PATIENTS_HELD_MAX,
};
use crate::tls::{TlsConfig, shake_hands};
use crate::transport::gather;

/// The buffer size of a connection in each direction, in bytes.
const BUFFER_BYTES: usize = 64 * 1024;
/// The maximum pointer nesting depth of a message.
const NESTING_MAX: i32 = 64;

/// A job for the worker thread.
pub(crate) type Job = Box<dyn FnOnce(Rc<Worker>) -> LocalBoxFuture<'static, ()> + Send>;

/// The state of the worker thread.
pub(crate) struct Worker {
    config: ClientConfig,
    links: Vec<Rc<Link>>,
    turn: Cell<usize>,
}

/// One connection, opened lazily.
pub(crate) struct Link {
    network: Arc<dyn Network>,
    address: String,
    credentials: Credentials,
    tls: Option<Arc<TlsConfig>>,
    purpose: String,
    /// Locked while connecting, so that only one attempt runs at a time.
    live: Mutex<Option<LiveConnection>>,
    /// A copy of the current login that can be read without taking the lock.
    current: RefCell<Option<Login>>,
    /// Notified when a connection is lost.
    breaks: Rc<Notify>,
    /// The patient capabilities cached on the current connection.
    patients: RefCell<BTreeMap<String, patient::Client>>,
}

/// A session, bound to the connection on which it was opened.
#[derive(Clone)]
pub(crate) struct Login {
    pub(crate) session: session::Client,
    is_over: Rc<Cell<bool>>,
    breaks: Rc<Notify>,
}

impl Login {
    /// Invalidates this login so that the next call logs in again. Calls that use another login are
    /// unaffected.
    pub(crate) fn invalidate(&self) {
        self.is_over.set(true);
        self.breaks.notify_waiters();
    }
}

struct LiveConnection {
    login: Login,
    system: AbortHandle,
}

/// Closes the connection when it is replaced.
impl Drop for LiveConnection {
    fn drop(&mut self) {
        self.system.abort();
        self.login.invalidate();
    }
}

/// The entry point of the worker thread.
pub(crate) fn run(
    config: ClientConfig,
    queue: mpsc::Receiver<Job>,
    ready: oneshot::Sender<Result<(), ClientError>>,
) {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            drop(ready.send(Err(ClientError::Disconnected { reason: error.to_string() })));
            return;
        }
    };
    LocalSet::new().block_on(&runtime, run_jobs(config, queue, ready));
}

/// Connects and runs jobs in the enclosing `LocalSet`. Returns when the last handle is dropped.
pub(crate) async fn run_jobs(
    config: ClientConfig,
    mut queue: mpsc::Receiver<Job>,
    ready: oneshot::Sender<Result<(), ClientError>>,
) {
    let worker = Rc::new(Worker::new(config));
    let connected = worker.connect_all().await;
    let failed = connected.is_err();
    if ready.send(connected).is_err() || failed {
        return;
    }
    let in_flight = CALLS_IN_FLIGHT_MAX * worker.links.len();
    let in_flight = Arc::new(Semaphore::new(in_flight));
    loop {
        let Ok(permit) = Arc::clone(&in_flight).acquire_owned().await else { return };
        let Some(job) = queue.recv().await else { return };
        let work = job(Rc::clone(&worker));
        tokio::task::spawn_local(async move {
            work.await;
            drop(permit);
        });
    }
}

impl Worker {
    fn new(config: ClientConfig) -> Self {
        let link = |_| {
            Rc::new(Link {
                network: Arc::clone(&config.network),
                address: config.address.clone(),
                credentials: config.credentials.clone(),
                tls: config.tls.clone(),
                purpose: config.purpose.clone(),
                live: Mutex::new(None),
                current: RefCell::new(None),
                breaks: Rc::new(Notify::new()),
                patients: RefCell::default(),
            })
        };
        let links = (0..config.connections.max(1)).map(link).collect();
        Self { links, turn: Cell::new(0), config }
    }

    /// Opens all connections and waits for the logins, so that a denied login is reported
    /// immediately.
    async fn connect_all(&self) -> Result<(), ClientError> {
        for link in &self.links {
            let session = link.login().await?.session;
            let renewed = tokio::time::timeout(
                Duration::from_millis(CONNECT_MS_MAX),
                session.renew_request().send().promise,
            );
            renewed.await.map_err(|_| ClientError::Deadline)??;
        }
        Ok(())
    }

    pub(crate) const fn deadline_ms(&self) -> u64 {
        self.config.deadline_ms
    }

    /// Returns the next connection in round-robin order.
    pub(crate) fn link(&self) -> Rc<Link> {
        let turn = self.turn.get();
        self.turn.set(turn.wrapping_add(1));
        Rc::clone(&self.links[turn % self.links.len()])
    }

    /// Returns the connection for calls to a patient. The first attempt always uses the same
    /// connection, so the capability is requested only once. Retries rotate through the other
    /// connections.
    fn link_for_patient(&self, patient: &str, tries: u32) -> Rc<Link> {
        let mut hasher = DefaultHasher::new();
        hasher.write(patient.as_bytes());
        let links = u64::try_from(self.links.len()).unwrap_or(1);
        let turn = hasher.finish().wrapping_add(u64::from(tries)) % links;
        Rc::clone(&self.links[usize::try_from(turn).unwrap_or(0)])
    }

    /// Makes a call and retries transient failures according to the retry policy.
    pub(crate) async fn with_retries<T, W, F>(
        &self,
        patient: Option<&str>,
        work: W,
    ) -> Result<T, ClientError>
    where
        W: Fn(Rc<Link>, session::Client) -> F,
        F: Future<Output = Result<T, ClientError>>,
    {
        let mut tries = 0;
        loop {
            let link = patient
                .map_or_else(|| self.link(), |patient| self.link_for_patient(patient, tries));
            let login = link.login().await;
            let result = match &login {
                Ok(login) => work(link, login.session.clone()).await,
                Err(error) => Err(error.clone()),
            };
            tries += 1;
            match result {
                Err(error) if self.should_retry(login.as_ref().ok(), &error, tries) => {
                    self.back_off(tries, error.retry_after_ms()).await;
                }
                result => return result,
            }
        }
    }

    /// Returns whether the error is retryable and the policy allows another attempt. Invalidates an
    /// ended session so that the next call logs in again.
    pub(crate) fn should_retry(
        &self,
        login: Option<&Login>,
        error: &ClientError,
        tries: u32,
    ) -> bool {
        let is_over = error.is_session_error();
        if let Some(login) = login.filter(|_| is_over || error.is_login_error()) {
            login.invalidate();
        }
        (is_over || error.is_transient()) && tries < self.config.retry.tries_max
    }

    /// Sleeps before the next attempt, using exponential backoff or the server's suggested delay if
    /// that is longer.
    pub(crate) async fn back_off(&self, tries: u32, hint_ms: Option<u64>) {
        let doubled = self.config.retry.backoff_ms.saturating_mul(1 << tries.min(16));
        let ms = doubled.max(hint_ms.unwrap_or(0)).min(BACKOFF_MS_MAX);
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }
}

impl Link {
    /// Returns a live session, connecting first if necessary. On a new connection, the login is
    /// pipelined with the first call in one round trip.
    pub(crate) async fn login(&self) -> Result<Login, ClientError> {
        let is_live = |login: &&Login| !login.is_over.get();
        if let Some(login) = self.current.borrow().as_ref().filter(is_live) {
            return Ok(login.clone());
        }
        let mut live = self.live.lock().await;
        if let Some(login) = live.as_ref().map(|live| &live.login).filter(is_live) {
            return Ok(login.clone());
        }
        self.patients.borrow_mut().clear();
        let limit = Duration::from_millis(CONNECT_MS_MAX);
        // Box this large, rarely used future so that it does not enlarge the future of every call.
        let connecting = tokio::time::timeout(limit, Box::pin(self.connect()));
        let fresh = connecting.await.map_err(|_| disconnected("connection timed out"))??;
        let login = fresh.login.clone();
        self.current.replace(Some(login.clone()));
        *live = Some(fresh);
        Ok(login)
    }

    async fn open(&self) -> std::io::Result<(BoxedReader, BoxedWriter)> {
        let stream = self.network.connect(&self.address).await?;
        let Some(tls) = &self.tls else { return Ok(stream.split()) };
        let (reader, writer) = tokio::io::split(shake_hands(tls, &self.address, stream).await?);
        Ok((Box::new(reader), Box::new(writer)))
    }

    async fn connect(&self) -> Result<LiveConnection, ClientError> {
        let failed = |error: std::io::Error| match &self.tls {
            None => disconnected(&error.kind().to_string()),
            // The full message describes any certificate problem.
            Some(_) => disconnected(&error.to_string()),
        };
        let (reader, writer) = self.open().await.map_err(failed)?;
        let options = ReaderOptions {
            traversal_limit_in_words: Some(MESSAGE_WORDS_MAX),
            nesting_limit: NESTING_MAX,
        };
        let (gathered, writes) = gather();
        tokio::task::spawn_local(writes.run(writer));
        let network = twoparty::VatNetwork::new(
            BufReader::with_capacity(BUFFER_BYTES, reader.compat()),
            gathered,
            rpc_twoparty_capnp::Side::Client,
            options,
        );
        let mut system = RpcSystem::new(Box::new(network), None);
        let gateway: gateway::Client = system.bootstrap(rpc_twoparty_capnp::Side::Server);
        let mut login = gateway.login_request();
        let mut params = login.get();
        let wire_credentials = params.reborrow().init_credentials();
        match &self.credentials {
            Credentials::Unproven(name) => {
                let mut development = wire_credentials.init_development();
                development.set_principal(&name[..]);
                development.set_purpose(&self.purpose[..]);
            }
            Credentials::Bearer(source) => {
                let mut bearer = wire_credentials.init_bearer();
                bearer.set_token(&source.token()[..]);
                bearer.set_purpose(&self.purpose[..]);
            }
        }
        let mut client = params.init_client();
        client.set_name("medulla-client");
        client.set_version(env!("CARGO_PKG_VERSION"));
        let session = login.send().pipeline.get_session();
        let (is_over, breaks) = (Rc::new(Cell::new(false)), Rc::clone(&self.breaks));
        let login = Login { session, is_over, breaks };
        let ending = login.clone();
        let running = tokio::task::spawn_local(async move {
            // The error is reported through the calls that were in flight.
            drop(system.await);
            ending.invalidate();
        });
        Ok(LiveConnection { login, system: running.abort_handle() })
    }

    /// Returns the capability for a patient, which is requested once per connection and cached.
    pub(crate) fn patient(&self, session: &session::Client, key: &str) -> patient::Client {
        let mut held = self.patients.borrow_mut();
        if let Some(patient) = held.get(key) {
            return patient.clone();
        }
        if held.len() >= PATIENTS_HELD_MAX {
            held.clear();
        }
        let mut request = session.patient_request();
        request.get().set_key(key);
        let patient = request.send().pipeline.get_patient();
        held.insert(key.to_owned(), patient.clone());
        patient
    }

    /// Evicts the cached capability for a patient after a failed call.
    pub(crate) fn evict_patient(&self, key: &str) {
        self.patients.borrow_mut().remove(key);
    }

    /// Waits until the current connection is lost.
    pub(crate) async fn wait_until_lost(&self) {
        let lost = self.current.borrow().as_ref().map(|login| Rc::clone(&login.is_over));
        if let Some(is_over) = lost {
            while !is_over.get() {
                self.breaks.notified().await;
            }
        }
    }

    /// Invalidates the current login so that the next call logs in again.
    pub(crate) fn log_out(&self) {
        if let Some(login) = &*self.current.borrow() {
            login.invalidate();
        }
    }
}

fn disconnected(reason: &str) -> ClientError {
    ClientError::Disconnected { reason: reason.to_owned() }
}
