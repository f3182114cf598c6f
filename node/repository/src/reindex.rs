//! Search index backfill for resources that earlier releases stored with missing index rows. The
//! rows are added in the background when the node starts. While only a few rows are missing,
//! searches return results with a warning. While resources may have no rows at all, searches fail
//! with a retryable error (LOSS-1). If nodes of an earlier release are still running, the resources
//! that they store are indexed before each search (UPG-1).

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actors_core::RecordFormat;
use actors_runtime::{
    SubmitError, demographics_index, index_backfill, legacy_writers, reindex,
    resource_index as rows_of,
};
use bytes::Bytes;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::limits::{CATCH_UP_WAIT_MS, LEGACY_WRITERS_POLL_MS, RETRY_AFTER_MS};
use schema_types::ids::EntityId;
use schema_wire::journal::StoredResource;

use crate::{search_index, stored};

/// Whether the backfill is running.
static FILLING: AtomicBool = AtomicBool::new(false);

/// Whether the backfill started recently enough that searches wait for it to finish.
static IS_AWAITED: AtomicBool = AtomicBool::new(false);
/// How long after the start of the backfill searches wait for it, in milliseconds. This is enough
/// for a small store.
const AWAITED_MS: u64 = 10_000;
/// The polling interval of a waiting search, in milliseconds.
const POLL_MS: u64 = 10;

/// How complete the search index is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Coverage {
    /// Any resource may have no rows.
    Missing,
    /// The index is as an earlier release left it: a few resources lack some rows.
    Reindexing,
    Complete,
}

/// Clears the backfill flags on drop, including when the task is cancelled because the node stops.
struct BackfillGuard;

impl Drop for BackfillGuard {
    fn drop(&mut self) {
        IS_AWAITED.store(false, Ordering::SeqCst);
        FILLING.store(false, Ordering::SeqCst);
    }
}

async fn coverage(gateway: &Gateway) -> Result<Coverage, SubmitError> {
    let mut snapshot = gateway.runtime.snapshot().await?;
    if legacy_writers::are_followed(&*snapshot).await? {
        let caught_up = Box::pin(legacy_writers::catch_up(&gateway.runtime, &rows));
        match tokio::time::timeout(Duration::from_millis(CATCH_UP_WAIT_MS), caught_up).await {
            Ok(caught_up) => caught_up?,
            Err(_) => return Ok(Coverage::Missing),
        }
        snapshot = gateway.runtime.snapshot().await?;
    }
    Ok(if !demographics_index::is_complete(&*snapshot).await? {
        Coverage::Missing
    } else if rows_of::is_complete(&*snapshot).await? {
        Coverage::Complete
    } else if rows_of::is_initial_backfill_done(&*snapshot).await? {
        Coverage::Reindexing
    } else {
        Coverage::Missing
    })
}

/// Returns the keys of the search index rows of a stored resource. A deletion has none.
///
/// # Errors
/// Returns [`SubmitError::Damaged`] if the stored body is not a valid resource.
pub fn search_index_rows(
    owner: &EntityId,
    stored: &StoredResource,
) -> Result<Vec<Bytes>, SubmitError> {
    let resource = stored::to_client_json(stored, owner)?;
    Ok(resource.iter().flat_map(|resource| search_index::rows(owner, resource)).collect())
}

/// Returns the index row keys of a resource, or none if it is corrupt. A corrupt resource cannot be
/// returned anyway and must not block all searches.
fn rows(owner: &EntityId, stored: &StoredResource) -> Vec<Bytes> {
    search_index_rows(owner, stored).unwrap_or_else(|error| {
        tracing::error!(code = %error.code(), "a corrupt resource cannot be indexed");
        Vec::new()
    })
}

fn rows_to_reindex(owner: &EntityId, stored: &StoredResource) -> Vec<Bytes> {
    stored::json(stored)
        .iter()
        .flat_map(|body| search_index::rows_to_reindex(owner, body))
        .collect()
}

/// Ensures that the search index is complete.
///
/// # Errors
/// Returns `MED-NODE-001` with a retry hint while the backfill is running.
pub(crate) async fn require_complete_index(gateway: &Gateway) -> Result<(), ApiError> {
    if prepare_search(gateway).await? { Ok(()) } else { Err(not_ready()) }
}

fn not_ready() -> ApiError {
    ApiError::overloaded("data from an earlier release is being indexed for search", RETRY_AFTER_MS)
}

/// Ensures that a search can be served. Returns whether the index is complete.
///
/// # Errors
/// Returns `MED-NODE-001` with a retry hint while any resource may be missing from the index.
pub(crate) async fn prepare_search(gateway: &Gateway) -> Result<bool, ApiError> {
    let mut state = coverage(gateway).await?;
    // Try twice, because a backfill task that was already running may have failed.
    for _ in 0..2 {
        if state == Coverage::Complete {
            break;
        }
        start_backfill(gateway);
        if !IS_AWAITED.load(Ordering::SeqCst) {
            break;
        }
        while IS_AWAITED.load(Ordering::SeqCst) {
            tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
        }
        state = coverage(gateway).await?;
    }
    if state == Coverage::Missing { Err(not_ready()) } else { Ok(state == Coverage::Complete) }
}

/// Starts the backfill unless it is already running.
fn start_backfill(gateway: &Gateway) {
    if FILLING.swap(true, Ordering::SeqCst) {
        return;
    }
    IS_AWAITED.store(true, Ordering::SeqCst);
    let (over, runtime) = (BackfillGuard, gateway.runtime.clone());
    tokio::spawn(async move {
        let mut filling = Box::pin(async {
            demographics_index::fill(&runtime).await?;
            index_backfill::fill(&runtime, &rows).await?;
            reindex::run(&runtime, &rows_to_reindex).await
        });
        let filled =
            match tokio::time::timeout(Duration::from_millis(AWAITED_MS), &mut filling).await {
                Ok(filled) => filled,
                Err(_) => {
                    IS_AWAITED.store(false, Ordering::SeqCst);
                    filling.await
                }
            };
        if let Err(error) = filled {
            tracing::warn!(error = %error, "search index backfill failed; some resources from an \
                earlier release are not searchable yet");
        }
        drop(over);
    });
}

/// Completes the index, then keeps indexing resources stored by nodes of an earlier release until
/// no such nodes remain.
pub async fn follow_older_writers(gateway: &Gateway) {
    while Box::pin(require_complete_index(gateway)).await.is_err() {
        tokio::time::sleep(Duration::from_millis(RETRY_AFTER_MS)).await;
    }
    loop {
        match follow_once(gateway).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(code = %error.code(), "indexing of resources stored by nodes of an \
                    earlier release is lagging")
            }
        }
        tokio::time::sleep(Duration::from_millis(LEGACY_WRITERS_POLL_MS)).await;
    }
}

/// Indexes recent writes by nodes of an earlier release. Returns true once there is nothing left to
/// follow.
async fn follow_once(gateway: &Gateway) -> Result<bool, SubmitError> {
    let runtime = &gateway.runtime;
    // Check this before reading the logs: once it is true, no node of an earlier release can write
    // again.
    let is_over = runtime.record_form() >= RecordFormat::Fourth;
    if !legacy_writers::are_followed(&*runtime.snapshot().await?).await? {
        return Ok(is_over);
    }
    legacy_writers::catch_up(runtime, &rows).await?;
    if is_over {
        legacy_writers::end(runtime).await?;
    }
    Ok(false)
}
