//! The FoundationDB store: opening it with a client, verifying that it owns its key range, removing
//! the commit marker keys (see `attempt`) left by crashed processes, and closing it gracefully.

use std::sync::Arc;
use std::time::Duration;

use actors_store::{
    CommitError, CommitFuture, CommitRequest, KeyRange, ReadError, ReadFuture, Snapshot, Store,
};
use futures::FutureExt;
use futures::future::ready;

use crate::attempt::{marker_stamp, stamp_version};
use crate::client::{Client, ClientTransaction, ConflictSide, RangeRead, TransactionPurpose};
use crate::code::Code;
use crate::config::{Environment, FdbConfig};
use crate::core::{Core, RetryTimer, with_client_timeout};
use crate::error::FdbError;
use crate::limits::{MARKER_VERSIONS_MAX, PAGE_PART_BYTES, SWEEP_KEYS_MAX};
use crate::queues::Queues;
use crate::stats::FdbStats;
use crate::versions::Versions;

/// A store in a FoundationDB cluster.
pub struct FdbStore {
    core: Arc<Core>,
    versions: Arc<Versions>,
    queues: Arc<Queues>,
}

impl FdbStore {
    /// Opens the store in the configured cluster, creating it if necessary. Must be called within a
    /// Tokio runtime. The first call starts the client's network thread, which runs until
    /// [`stop_network`](crate::stop_network) is called or the process exits.
    ///
    /// # Errors
    /// Returns [`FdbError`] if the store cannot be opened; always [`FdbError::NotBuilt`] without
    /// the `fdb` feature.
    #[cfg_attr(
        not(feature = "fdb"),
        expect(
            clippy::unused_async,
            reason = "the signature is the same with and without the feature"
        )
    )]
    pub async fn open(config: FdbConfig, environment: Environment) -> Result<Arc<Self>, FdbError> {
        config.validate()?;
        #[cfg(feature = "fdb")]
        {
            let clients = crate::native::connect(&config)?;
            Self::open_over(clients, config, environment).await
        }
        #[cfg(not(feature = "fdb"))]
        {
            drop((config, environment));
            Err(FdbError::NotBuilt)
        }
    }

    /// Opens the store with existing client handles. This is the last step of [`FdbStore::open`],
    /// exposed for tests.
    ///
    /// # Errors
    /// Returns [`FdbError`] if the store cannot be opened.
    pub async fn open_over(
        clients: Vec<Arc<dyn Client>>,
        config: FdbConfig,
        environment: Environment,
    ) -> Result<Arc<Self>, FdbError> {
        config.validate()?;
        let core = Arc::new(Core::new(clients, config, environment));
        claim(&core).await?;
        if let Err(code) = sweep(&core).await {
            // Leftover markers are small, and are swept the next time the store is opened.
            tracing::info!(%code, "markers of earlier processes were not swept");
        }
        let versions = Arc::new(Versions::new(Arc::clone(&core)));
        let queues = Arc::new(Queues::new(Arc::clone(&core)));
        Ok(Arc::new(Self { core, versions, queues }))
    }

    /// Returns the counters since the store was opened.
    #[must_use]
    pub fn stats(&self) -> FdbStats {
        self.core.counters.read(self.queues.waiting())
    }

    /// Stops accepting commits, waits for the pending ones, and removes this instance's marker
    /// keys. Reads and later calls fail with `Stopped`. Takes at most about `commit_ms_max`.
    pub async fn close(&self) {
        let limit = Duration::from_millis(self.core.config.commit_ms_max);
        let is_drained = tokio::time::timeout(limit, self.queues.close()).await.is_ok();
        self.core.close();
        let markers = self.core.layout.markers_of(&self.core.instance);
        if !is_drained {
            tracing::warn!("the store was closed with commits in flight or in doubt");
        } else if let Err(code) = clear(&self.core, &markers).await {
            tracing::info!(%code, "markers were not removed");
        }
    }

    /// Deletes all data of the store. For tests and for deliberate use by operators.
    ///
    /// # Errors
    /// Returns [`CommitError::UnknownResult`] if the cluster does not confirm the deletion.
    pub async fn erase(&self) -> Result<(), CommitError> {
        let mut tries = RetryTimer::within_ms(self.core.config.commit_ms_max);
        loop {
            match clear(&self.core, &self.core.layout.all()).await {
                Ok(()) => return Ok(()),
                // Clearing is idempotent, so a retry is safe.
                Err(_) if tries.wait_for_retry(&self.core).await => {}
                Err(code) => return Err(CommitError::UnknownResult { reason: code.to_string() }),
            }
        }
    }
}

impl Store for FdbStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        let core = &self.core;
        let beginning = async move {
            core.counters.begins.add();
            core.wait_until_resolved().await;
            if core.is_closed() {
                return Err(ReadError::Stopped { reason: "the store was closed".to_owned() });
            }
            Ok::<Arc<dyn Snapshot>, ReadError>(self.versions.take().await?)
        };
        let limit_ms = core.config.read_ms_max;
        let limited = tokio::time::timeout(Duration::from_millis(limit_ms), beginning);
        let late =
            move || ReadError::Failed { reason: format!("no response within {limit_ms} ms") };
        limited.map(move |started| started.unwrap_or_else(|_| Err(late()))).boxed()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        match self.queues.push(request) {
            Err(error) => ready(Err(error)).boxed(),
            Ok(answer) => {
                let lost = || CommitError::UnknownResult {
                    reason: "the runtime of the store has ended".to_owned(),
                };
                answer.map(move |answer| answer.unwrap_or_else(|_| Err(lost()))).boxed()
            }
        }
    }
}

/// Verifies that the key range belongs to this store, and writes the header if the range is unused.
async fn claim(core: &Arc<Core>) -> Result<(), FdbError> {
    let limit_ms = core.config.open_ms_max;
    let mut tries = RetryTimer::within_ms(limit_ms);
    loop {
        // The client's call timeouts may exceed the open timeout, so enforce it here.
        let limit = Duration::from_millis(limit_ms);
        let claimed = tokio::time::timeout(limit, claim_once(core)).await;
        let code = match claimed.unwrap_or(Err(Code::TRANSACTION_TIMED_OUT)) {
            Ok(found) => return found.map_err(|reason| FdbError::Foreign { reason }),
            Err(code) => code,
        };
        if !tries.wait_for_retry(core).await {
            let reason = code.to_string();
            return Err(FdbError::Unreachable { waited_ms: limit_ms, reason });
        }
    }
}

/// Makes one attempt to claim the key range. The inner error describes what was found instead of
/// the expected header.
async fn claim_once(core: &Core) -> Result<Result<(), String>, Code> {
    let limit_ms = core.config.commit_try_ms_max;
    let transaction = core.transaction(TransactionPurpose::Commit)?;
    core.observe_version(with_client_timeout(limit_ms, transaction.read_version()).await?);
    let (key, value) = (core.layout.header(), core.layout.header_value());
    let all = core.layout.all();
    match with_client_timeout(limit_ms, transaction.get(&key)).await? {
        Some(found) if found == value => return Ok(Ok(())),
        Some(_) => return Ok(Err("the header has a different store name or format".to_owned())),
        None => {}
    }
    let rows = with_client_timeout(limit_ms, transaction.get_range(&part(&all, 1))).await?;
    if !rows.items.is_empty() {
        return Ok(Err("keys without a header".to_owned()));
    }
    transaction.add_conflict(ConflictSide::Read, &all.begin, &all.end)?;
    transaction.set(&key, &value);
    with_client_timeout(limit_ms, transaction.commit()).await.map(|_| Ok(()))
}

fn part(range: &KeyRange, limit: usize) -> RangeRead {
    let (begin, end) = (range.begin.clone(), range.end.clone());
    RangeRead { begin, end, limit, target_bytes: PAGE_PART_BYTES, reverse: false }
}

/// Removes markers left by processes that did not close the store, once the markers are older than
/// `MARKER_VERSIONS_MAX` versions (about a week).
async fn sweep(core: &Core) -> Result<(), Code> {
    let limit_ms = core.config.commit_try_ms_max;
    let transaction = core.transaction(TransactionPurpose::Commit)?;
    let now = with_client_timeout(limit_ms, transaction.read_version()).await?;
    let mut read = part(&core.layout.markers(), SWEEP_KEYS_MAX);
    let (mut swept, mut more) = (0_usize, true);
    while more && read.limit > 0 {
        let rows = with_client_timeout(limit_ms, transaction.get_range(&read)).await?;
        let Some((last, _)) = rows.items.last() else { break };
        read.begin = KeyRange::single(last).end;
        read.limit = read.limit.saturating_sub(rows.items.len());
        more = rows.more;
        for (key, value) in &rows.items {
            let age = marker_stamp(value).map(|stamp| now.saturating_sub(stamp_version(&stamp)));
            if age.is_some_and(|age| age > MARKER_VERSIONS_MAX) {
                remove(&*transaction, key)?;
                swept += 1;
            }
        }
    }
    if swept > 0 {
        with_client_timeout(limit_ms, transaction.commit()).await?;
        tracing::info!(swept, "markers of earlier processes were swept");
    }
    Ok(())
}

/// Removes a marker unless it changes concurrently.
fn remove(transaction: &dyn ClientTransaction, key: &bytes::Bytes) -> Result<(), Code> {
    let range = KeyRange::single(key);
    transaction.add_conflict(ConflictSide::Read, &range.begin, &range.end)?;
    transaction.clear_range(&range.begin, &range.end);
    Ok(())
}

/// Clears a range. The range is also a read conflict range, so an attempt with an unknown outcome
/// cannot take effect after its retry.
async fn clear(core: &Core, range: &KeyRange) -> Result<(), Code> {
    let transaction = core.transaction(TransactionPurpose::Commit)?;
    transaction.add_conflict(ConflictSide::Read, &range.begin, &range.end)?;
    transaction.clear_range(&range.begin, &range.end);
    with_client_timeout(core.config.commit_try_ms_max, transaction.commit()).await.map(|_| ())
}
