//! The client: a `Store` implementation backed by a remote server.

mod link;
mod pending;
mod shared;
mod snapshot;

use std::sync::Arc;
use std::time::Duration;

use actors_store::{
    CommitError, CommitFuture, CommitRequest, ReadError, ReadFuture, Snapshot, Store,
};
use futures::FutureExt;
use futures::future::ready;
use schema_env::Network;
use tokio::task::JoinHandle;

use crate::client::pending::ReadFailure;
use crate::client::shared::{ClientShared, LinkState};
use crate::config::ClientConfig;
use crate::error::ConnectError;
use crate::stream::{Connector, PlainConnector};

/// A remote store with automatic reconnection. Reads must be polled on a Tokio runtime with timers;
/// `commit` may be called from anywhere. Dropping it closes the connection, which leaves the
/// results of commits in flight unknown.
pub struct RemoteStore {
    shared: Arc<ClientShared>,
    connecting: JoinHandle<()>,
}

impl RemoteStore {
    /// Connects to `host:port` in plaintext and waits for the protocol handshake. Must be called
    /// within the Tokio runtime that drives the network.
    ///
    /// # Errors
    /// Returns [`ConnectError`] if the server is unreachable or rejects this client.
    pub async fn connect(
        network: Arc<dyn Network>,
        address: &str,
        config: ClientConfig,
    ) -> Result<Arc<Self>, ConnectError> {
        let store = Self::start(Arc::new(PlainConnector::new(network, address)), config);
        store.wait_connected().await?;
        Ok(store)
    }

    /// Starts connecting through any connector, without waiting. Must be called within a Tokio
    /// runtime with timers.
    #[must_use]
    pub fn start(connector: Arc<dyn Connector>, config: ClientConfig) -> Arc<Self> {
        let shared = Arc::new(ClientShared::new(config));
        let connecting = tokio::spawn(link::maintain_connection(Arc::clone(&shared), connector));
        Arc::new(Self { shared, connecting })
    }

    /// Waits until there is a connection.
    ///
    /// # Errors
    /// Returns [`ConnectError`] after `first_connect_ms_max`, or if the server rejects this client
    /// permanently.
    pub async fn wait_connected(&self) -> Result<(), ConnectError> {
        let waited_ms = self.shared.config.first_connect_ms_max;
        let settled = self.shared.wait_for_link(|link| !matches!(link, LinkState::Down(_)));
        let waited = tokio::time::timeout(Duration::from_millis(waited_ms), settled).await;
        match waited.unwrap_or_else(|_| self.shared.link()) {
            LinkState::Up(_) => Ok(()),
            LinkState::Stopped(reason) => {
                Err(ConnectError::Refused { reason: reason.as_ref().to_owned() })
            }
            LinkState::Down(reason) => {
                Err(ConnectError::Unreachable { waited_ms, reason: reason.as_ref().to_owned() })
            }
        }
    }

    /// Whether there is a connection right now.
    #[must_use]
    pub fn is_connected(&self) -> bool {
        matches!(self.shared.link(), LinkState::Up(_))
    }

    /// Returns the number of connections established so far.
    #[must_use]
    pub fn connections(&self) -> u64 {
        self.shared.connections()
    }

    /// Returns the reason if this client has stopped permanently because the server rejected it. A
    /// stopped store on the server is instead reported to each call.
    #[must_use]
    pub fn stopped(&self) -> Option<String> {
        match self.shared.link() {
            LinkState::Stopped(reason) => Some(reason.as_ref().to_owned()),
            LinkState::Up(_) | LinkState::Down(_) => None,
        }
    }

    async fn begin_within_deadline(&self) -> Result<Arc<dyn Snapshot>, ReadError> {
        self.shared.within_deadline(self.begin_when_connected()).await?
    }

    async fn begin_when_connected(&self) -> Result<Arc<dyn Snapshot>, ReadError> {
        loop {
            let link = self.shared.wait_for_link(|link| !matches!(link, LinkState::Down(_))).await;
            if let LinkState::Stopped(reason) = link {
                return Err(ReadError::Stopped { reason: reason.as_ref().to_owned() });
            }
            let _place = self.shared.acquire_read_permit().await;
            let answer = match self.shared.queue_begin() {
                Ok(answer) => answer.await.unwrap_or(Err(ReadFailure::Lost)),
                Err(why) => Err(why),
            };
            match answer {
                Ok(snapshot) => return Ok(snapshot),
                Err(ReadFailure::Read(error)) => return Err(error),
                // The request had no effect, so retry it on the next connection.
                Err(ReadFailure::Lost) => {}
            }
        }
    }
}

impl Drop for RemoteStore {
    fn drop(&mut self) {
        self.connecting.abort();
        self.shared.disconnected(LinkState::Stopped("the client is closed".into()));
    }
}

impl Store for RemoteStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        self.begin_within_deadline().boxed()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        match self.shared.queue_commit(&request) {
            Ok(answer) => {
                answer.map(|answer| answer.unwrap_or_else(|_| Err(lost_reply_error()))).boxed()
            }
            Err(error) => ready(Err(error)).boxed(),
        }
    }
}

/// Returns the error for a commit whose reply channel was dropped.
fn lost_reply_error() -> CommitError {
    CommitError::UnknownResult {
        reason: "the client shut down before the server responded".to_owned(),
    }
}
