//! Handles a full disk. The store's reserved space is used only for audit records of reads, so
//! reads continue (AUD-1). The node detects automatically when space is available again (LIVE-1).

use std::sync::Arc;

use actors_store::{CommitError, CommitRequest, Committed, Mutation, Store, keys};

use crate::commit::lifecycle::Lifecycle;
use crate::commit::unit::{Unit, Work};
use crate::limits::FREE_SPACE_PROBE_MS;
use crate::metrics::Metrics;

/// Returns whether the work consists only of audit records of reads.
pub(super) fn only_reads(work: &Work) -> bool {
    let is_read = |unit: &Unit| unit.mutations.is_empty() && unit.outbox.is_empty();
    work.units.iter().all(is_read)
}

/// Updates the disk-full flag from the result of a batch.
pub(super) fn update_disk_full_flag(
    metrics: &Metrics,
    result: &Result<Committed, CommitError>,
    only_reads: bool,
) {
    match result {
        Ok(_) if !only_reads => metrics.store_is_full.set(false),
        Err(CommitError::NoSpace) => {
            if metrics.store_is_full.get() == 0 {
                tracing::warn!("the store's disk is full: reads continue, writes are rejected");
            }
            metrics.store_is_full.set(true);
        }
        Ok(_) | Err(_) => {}
    }
}

/// Periodically probes a full store for free space, so that it recovers even without writes. Runs
/// until shutdown.
pub(crate) async fn probe_for_free_space(
    store: Arc<dyn Store>,
    metrics: Arc<Metrics>,
    lifecycle: Arc<Lifecycle>,
) {
    while lifecycle.wait_ms(FREE_SPACE_PROBE_MS).await {
        if metrics.store_is_full.get() == 0 {
            continue;
        }
        let row = Mutation::set(keys::meta("room"), Vec::new());
        let tried = CommitRequest { mutations: vec![row], ..CommitRequest::default() };
        if store.commit(tried).await.is_ok() {
            metrics.store_is_full.set(false);
            tracing::info!("the store's disk has free space again");
        }
    }
}
