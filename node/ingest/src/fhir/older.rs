//! Resources that earlier releases stored without some or all rows of `found`: the rows are added
//! in the background from the start of the node. While a few are missing, searches are answered
//! with a warning; without any rows they get "try again" (LOSS-1). What nodes of such a release
//! store concurrently gets its rows before each search (UPG-1).

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use actors_core::RecordForm;
use actors_runtime::{SubmitError, found as rows_of, found_people, older, older_writers, reindex};
use bytes::Bytes;
use schema_types::ids::EntityId;
use schema_wire::journal::StoredResource;

use super::{found, stored};
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::limits::RETRY_AFTER_MS;
use crate::limits::{CATCH_UP_WAIT_MS, OLDER_WRITERS_LOOK_MS};

/// Whether rows are being made.
static FILLING: AtomicBool = AtomicBool::new(false);

/// Whether that started so recently that searches wait for its end.
static IS_AWAITED: AtomicBool = AtomicBool::new(false);
/// Milliseconds from the start for which they wait: enough for a small store.
const AWAITED_MS: u64 = 10_000;
/// Milliseconds between two polls of a waiting search.
const POLL_MS: u64 = 10;

/// How complete the search index is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Coverage {
    /// Any resource may have no rows.
    Missing,
    /// It is as an earlier release left it: a few resources lack some rows.
    Reindexing,
    Complete,
}

/// Clears the flags, also when the task is dropped half way because the node stops.
struct Filling;

impl Drop for Filling {
    fn drop(&mut self) {
        IS_AWAITED.store(false, Ordering::SeqCst);
        FILLING.store(false, Ordering::SeqCst);
    }
}

async fn coverage(gateway: &Gateway) -> Result<Coverage, SubmitError> {
    let mut snapshot = gateway.runtime.snapshot().await?;
    if older_writers::are_followed(&*snapshot).await? {
        let caught_up = Box::pin(older_writers::catch_up(&gateway.runtime, &rows));
        match tokio::time::timeout(Duration::from_millis(CATCH_UP_WAIT_MS), caught_up).await {
            Ok(caught_up) => caught_up?,
            Err(_) => return Ok(Coverage::Missing),
        }
        snapshot = gateway.runtime.snapshot().await?;
    }
    Ok(if !found_people::is_complete(&*snapshot).await? {
        Coverage::Missing
    } else if rows_of::is_complete(&*snapshot).await? {
        Coverage::Complete
    } else if rows_of::has_first_rows(&*snapshot).await? {
        Coverage::Reindexing
    } else {
        Coverage::Missing
    })
}

/// The search index rows of a stored resource, as keys; none for a deletion.
///
/// # Errors
/// [`SubmitError::Damaged`] when the stored body is not a resource.
pub fn search_index_rows(
    owner: &EntityId,
    stored: &StoredResource,
) -> Result<Vec<Bytes>, SubmitError> {
    let resource = stored::shown(stored, owner)?;
    Ok(resource.iter().flat_map(|resource| found::rows(owner, resource)).collect())
}

/// A corrupt resource has no rows: it cannot be returned, and must not block all searches.
fn rows(owner: &EntityId, stored: &StoredResource) -> Vec<Bytes> {
    search_index_rows(owner, stored).unwrap_or_else(|error| {
        tracing::error!(code = %error.code(), "a corrupt resource cannot be indexed");
        Vec::new()
    })
}

fn rows_to_reindex(owner: &EntityId, stored: &StoredResource) -> Vec<Bytes> {
    stored::json(stored).iter().flat_map(|body| found::rows_to_reindex(owner, body)).collect()
}

/// Makes sure that everything can be found.
///
/// # Errors
/// `MED-NODE-001` with a hint when to come again, while rows are being made.
pub(crate) async fn complete(gateway: &Gateway) -> Result<(), ApiError> {
    if prepare_search(gateway).await? { Ok(()) } else { Err(not_ready()) }
}

fn not_ready() -> ApiError {
    ApiError::overloaded("older data is being made ready for searches", RETRY_AFTER_MS)
}

/// Makes sure that a search can be answered; returns whether the index is complete.
///
/// # Errors
/// `MED-NODE-001` with a retry hint while any resource may be missing from the index.
pub(super) async fn prepare_search(gateway: &Gateway) -> Result<bool, ApiError> {
    let mut state = coverage(gateway).await?;
    // Twice: the task that was running may have failed.
    for _ in 0..2 {
        if state == Coverage::Complete {
            break;
        }
        start_filling(gateway);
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

/// Starts to make the missing rows, unless that is in progress.
fn start_filling(gateway: &Gateway) {
    if FILLING.swap(true, Ordering::SeqCst) {
        return;
    }
    IS_AWAITED.store(true, Ordering::SeqCst);
    let (over, runtime) = (Filling, gateway.runtime.clone());
    tokio::spawn(async move {
        let mut filling = Box::pin(async {
            found_people::fill(&runtime).await?;
            older::fill(&runtime, &rows).await?;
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
            tracing::warn!(error = %error, "older resources cannot all be found yet");
        }
        drop(over);
    });
}

/// Completes the index, then follows what nodes of an earlier version store, until there are none
/// any more.
pub async fn follow_older_writers(gateway: &Gateway) {
    while Box::pin(complete(gateway)).await.is_err() {
        tokio::time::sleep(Duration::from_millis(RETRY_AFTER_MS)).await;
    }
    loop {
        match follow_once(gateway).await {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => {
                tracing::warn!(code = %error.code(), "what older nodes store lags behind")
            }
        }
        tokio::time::sleep(Duration::from_millis(OLDER_WRITERS_LOOK_MS)).await;
    }
}

/// Whether it is over.
async fn follow_once(gateway: &Gateway) -> Result<bool, SubmitError> {
    let runtime = &gateway.runtime;
    // Before the logs are read: nothing older is written behind it.
    let is_over = runtime.record_form() >= RecordForm::Fourth;
    if !older_writers::are_followed(&*runtime.snapshot().await?).await? {
        return Ok(is_over);
    }
    older_writers::catch_up(runtime, &rows).await?;
    if is_over {
        older_writers::end(runtime).await?;
    }
    Ok(false)
}
