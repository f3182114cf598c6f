//! Shared read versions. While the maximum number of read version requests is in flight, callers
//! that open a snapshot wait for the next request. They never join a request that was already sent,
//! because its version could miss recent commits. All callers of one request share a snapshot, and
//! therefore one client transaction.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_store::ReadError;
use tokio::sync::oneshot;

use crate::client::TransactionPurpose;
use crate::code::Code;
use crate::core::{Core, RetryTimer, with_client_timeout};
use crate::limits::{BEGINS_WAITING_MAX, READ_VERSIONS_IN_FLIGHT_MAX};
use crate::snapshot::FdbSnapshot;

type Opened = Result<Arc<FdbSnapshot>, ReadError>;

/// Batches read version requests.
pub(crate) struct Versions {
    core: Arc<Core>,
    state: Mutex<VersionsState>,
}

#[derive(Default)]
struct VersionsState {
    in_flight: usize,
    waiting: Vec<oneshot::Sender<Opened>>,
}

impl Versions {
    pub(crate) fn new(core: Arc<Core>) -> Self {
        Self { core, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, VersionsState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a snapshot that includes every commit acknowledged before this call.
    pub(crate) async fn take(self: &Arc<Self>) -> Opened {
        let (reply, answer) = oneshot::channel();
        {
            let mut state = self.state();
            if state.waiting.len() >= BEGINS_WAITING_MAX {
                let reason = "too many snapshots are being opened".to_owned();
                return Err(ReadError::Failed { reason });
            }
            state.waiting.push(reply);
            self.send(&mut state);
        }
        let lost = || ReadError::Failed { reason: "the store is being shut down".to_owned() };
        answer.await.unwrap_or_else(|_| Err(lost()))
    }

    fn send(self: &Arc<Self>, state: &mut VersionsState) {
        if state.in_flight >= READ_VERSIONS_IN_FLIGHT_MAX || state.waiting.is_empty() {
            return;
        }
        state.in_flight += 1;
        let waiting = std::mem::take(&mut state.waiting);
        let versions = Arc::clone(self);
        drop(self.core.runtime.spawn(async move {
            let answer = fetch_snapshot(&versions.core).await;
            for reply in waiting {
                // The caller may be gone.
                let _is_delivered = reply.send(answer.clone()).is_ok();
            }
            let mut state = versions.state();
            state.in_flight = state.in_flight.saturating_sub(1);
            versions.send(&mut state);
        }));
    }
}

async fn fetch_snapshot(core: &Arc<Core>) -> Opened {
    let mut tries = RetryTimer::within_ms(core.config.read_ms_max);
    loop {
        // Read the clock before the response, so that the version is at least this recent.
        let requested_at_micros = core.environment.clock.monotonic_micros();
        match fetch_read_version(core).await {
            Ok(version) => {
                return Ok(Arc::new(FdbSnapshot::new(
                    Arc::clone(core),
                    version,
                    requested_at_micros,
                )));
            }
            Err(code) if code.is_read_retryable() && tries.wait_for_retry(core).await => {}
            Err(code) => return Err(ReadError::Failed { reason: code.to_string() }),
        }
    }
}

pub(crate) async fn fetch_read_version(core: &Core) -> Result<i64, Code> {
    core.counters.read_versions.add();
    let transaction = core.transaction(TransactionPurpose::Read)?;
    let version = with_client_timeout(core.config.read_ms_max, transaction.read_version()).await?;
    core.observe_version(version);
    Ok(version)
}
