//! Forwards every audit record to an audit repository (IHE ATNA, ITI-20). The audit log serves as
//! the queue. A cursor is stored for each shard, so that no record is skipped while the repository
//! is down or the shard moves. Records that were in flight when a connection broke are sent again.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use actors_runtime::{Runtime, trail};
use actors_store::{CommitError, KeyRange, Store, Transaction, keys};
use futures::FutureExt;
use node_client::tls::{TlsConfig, shake_hands};
use schema_env::Network;
use schema_env::net::BoxedDuplex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;

use crate::atna;
use crate::environment::Environment;

/// The interval between polls for new records, in milliseconds.
const POLL_INTERVAL_MS: u64 = 1_000;
/// The timeout for the repository to accept a connection or a page of records, in milliseconds.
const SEND_TIMEOUT_MS: u64 = 10_000;
/// The number of records after which the cursor is saved. After a restart, records past the saved
/// cursor are sent again.
const RECORDS_PER_CHECKPOINT: u64 = 1_000;
/// An unreachable repository is logged once in this many attempts.
const ATTEMPTS_BETWEEN_WARNINGS: u64 = 60;

/// The connection settings of the audit repository.
#[derive(Clone)]
pub struct AuditFeedConfig {
    /// The `host:port` of the repository. The conventional port is 6514.
    pub address: String,
    /// The TLS settings for verifying the repository and authenticating to it. `None` means
    /// plaintext, for development.
    pub tls: Option<Arc<TlsConfig>>,
}

impl std::fmt::Debug for AuditFeedConfig {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "AuditFeedConfig({})", self.address)
    }
}

/// The metrics of the audit feed.
#[derive(Debug, Default)]
pub(crate) struct FeedCounters {
    sent: AtomicU64,
    failed: AtomicU64,
}

impl FeedCounters {
    pub(crate) fn snapshot(&self) -> [(&'static str, u64); 2] {
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        [
            ("medulla_audit_feed_records_total", load(&self.sent)),
            ("medulla_audit_feed_failures_total", load(&self.failed)),
        ]
    }
}

/// Sends the audit records of the shards that are open on this node.
pub(crate) struct AuditFeed {
    pub(crate) config: AuditFeedConfig,
    pub(crate) node: String,
    pub(crate) runtime: Runtime,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) network: Arc<dyn Network>,
    pub(crate) counters: Arc<FeedCounters>,
}

fn to_io_error(error: impl std::fmt::Display) -> io::Error {
    io::Error::other(error.to_string())
}

impl AuditFeed {
    pub(crate) fn new(
        config: AuditFeedConfig,
        environment: &Environment,
        node: String,
        runtime: Runtime,
        store: Arc<dyn Store>,
    ) -> Self {
        let network = Arc::clone(&environment.network);
        Self { config, node, runtime, store, network, counters: Arc::default() }
    }

    /// Forwards records until the node stops.
    pub(crate) async fn run(self, mut stopping: watch::Receiver<bool>) {
        let mut connection = None;
        let mut failed_turns = 0_u64;
        let look = Duration::from_millis(POLL_INTERVAL_MS);
        while tokio::time::timeout(look, stopping.wait_for(|stop| *stop)).await.is_err() {
            let turn = tokio::select! {
                turn = self.send_pending(&mut connection) => turn,
                _ = stopping.wait_for(|stop| *stop) => return,
            };
            let Err(error) = turn else {
                failed_turns = 0;
                continue;
            };
            connection = None;
            self.counters.failed.fetch_add(1, Ordering::Relaxed);
            if failed_turns.is_multiple_of(ATTEMPTS_BETWEEN_WARNINGS) {
                tracing::warn!(error = %error, "cannot send to the audit repository; records \
                    remain queued");
            }
            failed_turns += 1;
        }
    }

    async fn send_pending(&self, connection: &mut Option<BoxedDuplex>) -> io::Result<()> {
        // Send only up to each shard's signed tree head, because those records are durable.
        let heads = self.runtime.anchor_heads().await.map_err(to_io_error)?;
        for head in heads {
            let (shard, size) = (head.head.shard.0, head.head.size);
            let mut noted = self.load_cursor(shard).await?;
            let mut next = noted;
            while next < size {
                let snapshot = self.runtime.snapshot().await.map_err(to_io_error)?;
                let page = trail::page(&*snapshot, shard, next..size).await.map_err(to_io_error)?;
                drop(snapshot);
                let Some(last) = page.last().map(|entry| entry.index) else { break };
                let frames: Vec<u8> =
                    page.iter().flat_map(|entry| atna::frame(entry, &self.node)).collect();
                let time_limit = Duration::from_millis(SEND_TIMEOUT_MS);
                tokio::time::timeout(time_limit, self.send(connection, &frames)).await??;
                next = last + 1;
                let count = u64::try_from(page.len()).unwrap_or(u64::MAX);
                self.counters.sent.fetch_add(count, Ordering::Relaxed);
                if next - noted >= RECORDS_PER_CHECKPOINT {
                    self.save_cursor(shard, noted, next).await?;
                    noted = next;
                }
            }
            if next > noted {
                self.save_cursor(shard, noted, next).await?;
            }
        }
        Ok(())
    }

    /// Sends `frames`, connecting if necessary. Syslog has no acknowledgements, so a closed stream
    /// is the only sign that the repository is gone. The stream is therefore checked before and
    /// after the write.
    async fn send(&self, connection: &mut Option<BoxedDuplex>, frames: &[u8]) -> io::Result<()> {
        let known =
            connection.take().and_then(|mut open| (!is_stream_closed(&mut open)).then_some(open));
        let open = match known {
            Some(open) => open,
            None => self.connect().await?,
        };
        let open = connection.insert(open);
        open.write_all(frames).await?;
        open.flush().await?;
        if is_stream_closed(open) { Err(io::ErrorKind::ConnectionReset.into()) } else { Ok(()) }
    }

    async fn connect(&self) -> io::Result<BoxedDuplex> {
        let AuditFeedConfig { address, tls } = &self.config;
        let stream = self.network.connect(address).await?;
        match tls {
            Some(tls) => shake_hands(tls, address, stream).await,
            None => Ok(Box::new(stream)),
        }
    }

    async fn load_cursor(&self, shard: u16) -> io::Result<u64> {
        let snapshot = self.store.begin().await.map_err(to_io_error)?;
        let row = snapshot.get(&cursor_key(shard)).await.map_err(to_io_error)?;
        let row = row.and_then(|row| <[u8; 8]>::try_from(&row[..]).ok());
        Ok(row.map_or(0, u64::from_be_bytes))
    }

    /// Saves the cursor of a shard. It is harmless if another node has sent the same records in the
    /// meantime.
    async fn save_cursor(&self, shard: u16, from: u64, to: u64) -> io::Result<()> {
        let snapshot = self.store.begin().await.map_err(to_io_error)?;
        let key = cursor_key(shard);
        let known = snapshot.get(&key).await.map_err(to_io_error)?;
        let known = known.and_then(|row| <[u8; 8]>::try_from(&row[..]).ok());
        if known.map_or(0, u64::from_be_bytes) > from {
            return Ok(());
        }
        let mut transaction = Transaction::at(&self.store, snapshot);
        transaction.add_read_conflict(KeyRange::single(&key));
        transaction.set(key, to.to_be_bytes().to_vec());
        match self.store.commit(transaction.into_request()).await {
            Ok(_) | Err(CommitError::Conflict) => Ok(()),
            Err(error) => Err(to_io_error(error)),
        }
    }
}

fn is_stream_closed(open: &mut BoxedDuplex) -> bool {
    let mut byte = [0];
    let read = open.read(&mut byte).now_or_never();
    matches!(read, Some(Ok(0) | Err(_)))
}

fn cursor_key(shard: u16) -> bytes::Bytes {
    keys::meta(&format!("audit-feed-{shard}"))
}
