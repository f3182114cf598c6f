//! The RPC listener and its workers. Each worker has its own executor because capabilities cannot
//! move between threads. Connections are assigned round robin. In production the workers are
//! threads; without threads, a single worker runs as a local task of the caller.

use std::future::Future;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use capnp::message::ReaderOptions;
use capnp_rpc::{RpcSystem, rpc_twoparty_capnp, twoparty};
use futures::io::BufReader;
use node_client::transport::gather;
use node_gateway::context::Gateway;
use schema_env::net::Detached;
use schema_env::{BoxedStream, Listener, SpawnError, Spawner};
use schema_wire::rpc_capnp::gateway;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::task::LocalSet;
use tokio::time::Instant;
use tokio_util::compat::TokioAsyncReadCompatExt;

use crate::auth::Authenticator;
use crate::connection::RpcConnection;
use crate::gate::GatewayServer;
use crate::limits::{HANDOVER_QUEUE_MAX, RpcLimits};
use crate::service::{Counters, Service};

/// The buffer size of a connection in each direction, in bytes.
const BUFFER_BYTES: usize = 64 * 1024;
/// How long shutdown waits for calls in flight, in milliseconds.
const DRAIN_MS_MAX: u64 = 5_000;
/// The polling interval while the server drains.
const DRAIN_POLL_MS: u64 = 5;

/// The dependencies of the server.
pub struct RpcParts {
    /// The gateway to the actors and their tenant.
    pub gateway: Gateway,
    /// Authenticates logins.
    pub authenticator: Arc<dyn Authenticator>,
    /// The server's limits.
    pub limits: RpcLimits,
    /// The node's name.
    pub node: String,
    /// Where connections are served.
    pub execution: RpcExecution,
}

/// The execution mode of the connection workers.
#[derive(Clone)]
pub enum RpcExecution {
    /// Dedicated threads, for production.
    Threads {
        /// Spawns the threads.
        spawner: Arc<dyn Spawner>,
        /// The number of threads; at least one is started.
        count: usize,
    },
    /// A local task of the caller, for the single-threaded simulation.
    Inline,
}

/// An RPC server that is ready to accept connections.
pub struct RpcServer {
    service: Arc<Service>,
    lanes: Vec<WorkerLane>,
}

/// The channel to a worker thread, or to the task that replaces it.
struct WorkerLane {
    connections: mpsc::Sender<IncomingConnection>,
    ended: oneshot::Receiver<()>,
}

struct IncomingConnection {
    stream: Box<dyn Detached>,
    /// The permit that counts this connection against the node's limit.
    _permit: OwnedSemaphorePermit,
}

impl RpcServer {
    /// Starts the workers. Must be called within the runtime that hosts the entities.
    ///
    /// # Errors
    /// Returns [`SpawnError`] if a thread cannot be started.
    ///
    /// # Panics
    /// Panics if [`RpcExecution::Inline`] is used outside a [`LocalSet`].
    pub fn start(parts: RpcParts) -> Result<Self, SpawnError> {
        let RpcParts { gateway, authenticator, limits, node, execution } = parts;
        let service =
            Arc::new(Service::new(gateway, authenticator, limits, node, Handle::current()));
        let count = match &execution {
            RpcExecution::Threads { count, .. } => (*count).max(1),
            RpcExecution::Inline => 1,
        };
        let lanes = (0..count).map(|number| WorkerLane::start(number, &service, &execution));
        Ok(Self { lanes: lanes.collect::<Result<_, _>>()?, service })
    }

    /// Returns a function that reports the names and values of the server's counters.
    #[must_use]
    pub fn metrics(&self) -> Arc<dyn Fn() -> Vec<(String, u64)> + Send + Sync> {
        let service = Arc::clone(&self.service);
        Arc::new(move || service.counters.snapshot())
    }

    /// Accepts connections until `stopped`; then finishes the calls in flight and closes.
    pub async fn serve(self, listener: Box<dyn Listener>, stopped: impl Future<Output = ()>) {
        let permits = Arc::new(Semaphore::new(self.service.limits.connections_max));
        let mut stopped = std::pin::pin!(stopped);
        let mut turn = 0_usize;
        loop {
            let accepted = tokio::select! {
                () = &mut stopped => break,
                accepted = listener.accept() => accepted,
            };
            let stream = match accepted {
                Ok(stream) => stream,
                Err(error) => {
                    tracing::warn!(error = %error, "a connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(DRAIN_POLL_MS)).await;
                    continue;
                }
            };
            turn = turn.wrapping_add(1);
            self.hand_over(stream, &permits, turn);
        }
        drop(listener);
        self.drain().await;
    }

    /// Passes a connection to a worker. Without capacity the connection is closed immediately, and
    /// the client backs off.
    fn hand_over(&self, stream: BoxedStream, permits: &Arc<Semaphore>, turn: usize) {
        let lane = &self.lanes[turn % self.lanes.len()];
        let permit = Arc::clone(permits).try_acquire_owned().ok();
        let stream = stream.detach().ok();
        let sent = match (permit, stream) {
            (Some(permit), Some(stream)) => {
                lane.connections.try_send(IncomingConnection { stream, _permit: permit }).is_ok()
            }
            (_, _) => false,
        };
        let counters = &self.service.counters;
        Counters::add(if sent { &counters.connections } else { &counters.refused_connections });
    }

    async fn drain(self) {
        let idle = async {
            while self.service.in_flight.load(Ordering::Relaxed) > 0 {
                tokio::time::sleep(Duration::from_millis(DRAIN_POLL_MS)).await;
            }
        };
        drop(tokio::time::timeout(Duration::from_millis(DRAIN_MS_MAX), idle).await);
        let ends = self.lanes.into_iter().map(|lane| {
            drop(lane.connections);
            lane.ended
        });
        drop(futures::future::join_all(ends).await);
    }
}

impl WorkerLane {
    fn start(
        number: usize,
        service: &Arc<Service>,
        execution: &RpcExecution,
    ) -> Result<Self, SpawnError> {
        let (connections, incoming) = mpsc::channel(HANDOVER_QUEUE_MAX);
        let (end, ended) = oneshot::channel();
        let service = Arc::clone(service);
        match execution {
            RpcExecution::Threads { spawner, .. } => {
                let body = Box::new(move || {
                    run_thread(service, incoming);
                    drop(end);
                });
                // Completion is signalled through `end`, so that a hung thread cannot block its
                // owner.
                drop(spawner.spawn_thread(&format!("rpc-{number}"), body)?);
            }
            RpcExecution::Inline => drop(tokio::task::spawn_local(async move {
                // Use a separate `LocalSet` so that connections end with their worker, as they do
                // on a thread.
                LocalSet::new().run_until(serve_all(service, incoming)).await;
                drop(end);
            })),
        }
        Ok(Self { connections, ended })
    }
}

fn run_thread(service: Arc<Service>, incoming: mpsc::Receiver<IncomingConnection>) {
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            tracing::error!(error = %error, "failed to create the executor of an RPC thread");
            return;
        }
    };
    LocalSet::new().block_on(&runtime, serve_all(service, incoming));
}

/// Serves each connection as a task of the enclosing `LocalSet` until the channel closes. Dropping
/// that set closes all connections.
async fn serve_all(service: Arc<Service>, mut incoming: mpsc::Receiver<IncomingConnection>) {
    while let Some(IncomingConnection { stream, _permit }) = incoming.recv().await {
        let service = Arc::clone(&service);
        tokio::task::spawn_local(async move {
            let _permit = _permit;
            let served = async { serve_connection(service, stream.attach()?).await };
            if let Err(error) = served.await {
                // This is routine: the peer disconnected or sent invalid data.
                tracing::debug!(error = %error, "a connection ended");
            }
        });
    }
}

async fn serve_connection(service: Arc<Service>, stream: BoxedStream) -> Result<(), capnp::Error> {
    let opened_at = Instant::now();
    let client = stream.peer_address().ok().map(|address| address.ip());
    let (reader, writer) = stream.split();
    let options = ReaderOptions {
        traversal_limit_in_words: Some(service.limits.message_words_max),
        nesting_limit: service.limits.nesting_max,
    };
    let (gathered, writes) = gather();
    tokio::task::spawn_local(writes.run(writer));
    let network = twoparty::VatNetwork::new(
        BufReader::with_capacity(BUFFER_BYTES, reader.compat()),
        gathered,
        rpc_twoparty_capnp::Side::Server,
        options,
    );
    let connection = RpcConnection::new(service, client);
    let bootstrap: gateway::Client = capnp_rpc::new_client(GatewayServer(Rc::clone(&connection)));
    let system = RpcSystem::new(Box::new(network), Some(bootstrap.client));
    tokio::select! {
        result = system => result,
        () = wait_until_idle(&connection, opened_at) => Ok(()),
    }
}

/// Completes when the connection exceeds its idle timeout or its login timeout.
async fn wait_until_idle(connection: &RpcConnection, opened_at: Instant) {
    loop {
        let end = connection.ends_at(opened_at);
        if Instant::now() >= end {
            return;
        }
        tokio::time::sleep_until(end).await;
    }
}
