//! The server: accepts connections, exchanges greetings, and runs a session for each.

mod connection;
mod counters;
mod gate;
mod lanes;
mod reads;
mod served;
mod session;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use schema_env::Network;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use crate::config::ServerConfig;
use crate::limits::ACCEPT_BACKOFF_MS;
use crate::server::counters::Counters;
use crate::stream::{Acceptor, PlainAcceptor};

pub use counters::ServerStats;
pub use served::ServedStore;
pub(crate) use session::{item_count, memory_bytes};

/// The state shared by the sessions of a server.
pub(crate) struct ServerShared {
    pub(crate) served: Arc<ServedStore>,
    pub(crate) config: ServerConfig,
    pub(crate) counters: Counters,
    /// Bytes of all commits in flight.
    pub(crate) commit_bytes: AtomicUsize,
}

/// A running server. Dropping it stops it like [`RemoteServer::shut_down`], but without waiting.
pub struct RemoteServer {
    shared: Arc<ServerShared>,
    address: Option<SocketAddr>,
    stop: watch::Sender<bool>,
    /// One permit per allowed session.
    room: Arc<Semaphore>,
    accepting: JoinHandle<()>,
}

impl RemoteServer {
    /// Listens on `host:port` and serves in plaintext; port 0 selects a free port. Must be called
    /// within the Tokio runtime that drives the network.
    ///
    /// # Errors
    /// Fails if the address cannot be bound.
    pub async fn listen(
        served: Arc<ServedStore>,
        network: &dyn Network,
        address: &str,
        config: ServerConfig,
    ) -> io::Result<Self> {
        let acceptor = PlainAcceptor::bind(network, address).await?;
        let address = acceptor.local_address()?;
        let mut server = Self::start(served, acceptor, config);
        server.address = Some(address);
        tracing::info!(%address, "serving the store; this server is not highly available");
        Ok(server)
    }

    /// Serves connections from any acceptor. Must be called within a Tokio runtime with timers.
    #[must_use]
    pub fn start(served: Arc<ServedStore>, acceptor: impl Acceptor, config: ServerConfig) -> Self {
        let room = Arc::new(Semaphore::new(config.sessions_max));
        let shared = Arc::new(ServerShared {
            served,
            config,
            counters: Counters::default(),
            commit_bytes: AtomicUsize::new(0),
        });
        let (stop, stopped) = watch::channel(false);
        let accepting = accept(Arc::clone(&shared), acceptor, Arc::clone(&room), stopped);
        let accepting = tokio::spawn(accepting);
        Self { shared, address: None, stop, room, accepting }
    }

    /// Returns the listening address, or `None` if the server was started with an acceptor.
    #[must_use]
    pub fn local_address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Returns the current counters.
    #[must_use]
    pub fn stats(&self) -> ServerStats {
        self.shared.counters.stats()
    }

    /// Returns the served store, which reports whether it has stopped.
    #[must_use]
    pub fn served(&self) -> &Arc<ServedStore> {
        &self.shared.served
    }

    /// Stops accepting connections and requests, replies to the commits in flight, and shuts down.
    /// Returns whether all sessions ended within `drain_ms_max`. Commits of the remaining sessions
    /// continue in the store, and delay the next sessions of their clients.
    pub async fn shut_down(self) -> bool {
        self.stop.send_replace(true);
        let all = u32::try_from(self.shared.config.sessions_max).unwrap_or(u32::MAX);
        let ended = self.room.acquire_many(all);
        let wait = Duration::from_millis(self.shared.config.drain_ms_max);
        tokio::time::timeout(wait, ended).await.is_ok()
    }
}

impl Drop for RemoteServer {
    fn drop(&mut self) {
        self.stop.send_replace(true);
        self.accepting.abort();
    }
}

async fn accept(
    shared: Arc<ServerShared>,
    mut acceptor: impl Acceptor,
    room: Arc<Semaphore>,
    stopped: watch::Receiver<bool>,
) {
    let mut stopping = stopped.clone();
    let mut stopping = std::pin::pin!(until_stopped(&mut stopping));
    loop {
        let accepted = tokio::select! {
            () = &mut stopping => return,
            accepted = acceptor.accept() => accepted,
        };
        match accepted {
            Ok(stream) => {
                let Ok(permit) = Arc::clone(&room).try_acquire_owned() else {
                    connection::reject_at_session_limit(&shared, stream);
                    continue;
                };
                let serving = connection::serve(Arc::clone(&shared), stream, stopped.clone());
                tokio::spawn(async move {
                    serving.await;
                    drop(permit);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "a connection could not be accepted");
                tokio::time::sleep(Duration::from_millis(ACCEPT_BACKOFF_MS)).await;
            }
        }
    }
}

/// Waits until the server is asked to stop.
pub(crate) async fn until_stopped(stopped: &mut watch::Receiver<bool>) {
    // An error means that the server was dropped.
    drop(stopped.wait_for(|stopped| *stopped).await);
}
