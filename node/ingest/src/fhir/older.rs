//! Resources that earlier releases stored without some or all rows of `found`: the rows are added
//! in the background from the start of the node. Until all are there searches are answered with
//! "try again", because they would omit stored resources (LOSS-1). What nodes of such a release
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
use crate::limits::{CATCH_UP_WAIT_MS, FILL_WAIT_MS, OLDER_WRITERS_LOOK_MS};

/// Whether rows are being made.
static FILLING: AtomicBool = AtomicBool::new(false);

/// Clears the flag, also when the task is dropped half way because the node stops.
struct Filling;

impl Drop for Filling {
    fn drop(&mut self) {
        FILLING.store(false, Ordering::SeqCst);
    }
}

async fn has_all(gateway: &Gateway) -> Result<bool, SubmitError> {
    let mut snapshot = gateway.runtime.snapshot().await?;
    if older_writers::are_followed(&*snapshot).await? {
        let caught_up = Box::pin(older_writers::catch_up(&gateway.runtime, &rows));
        match tokio::time::timeout(Duration::from_millis(CATCH_UP_WAIT_MS), caught_up).await {
            Ok(caught_up) => caught_up?,
            Err(_) => return Ok(false),
        }
        snapshot = gateway.runtime.snapshot().await?;
    }
    Ok(rows_of::is_complete(&*snapshot).await? && found_people::is_complete(&*snapshot).await?)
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
    if has_all(gateway).await? {
        return Ok(());
    }
    if !FILLING.swap(true, Ordering::SeqCst) {
        let (over, runtime) = (Filling, gateway.runtime.clone());
        let filling = tokio::spawn(async move {
            let filled = async {
                found_people::fill(&runtime).await?;
                older::fill(&runtime, &rows).await?;
                reindex::run(&runtime, &rows_to_reindex).await
            };
            if let Err(error) = filled.await {
                tracing::warn!(error = %error, "older resources cannot all be found yet");
            }
            drop(over);
        });
        let _goes_on = tokio::time::timeout(Duration::from_millis(FILL_WAIT_MS), filling).await;
    }
    if has_all(gateway).await? {
        return Ok(());
    }
    Err(ApiError::overloaded("older data is being made ready for searches", RETRY_AFTER_MS))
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
    let is_over = runtime.record_form() == RecordForm::NEWEST;
    if !older_writers::are_followed(&*runtime.snapshot().await?).await? {
        return Ok(is_over);
    }
    older_writers::catch_up(runtime, &rows).await?;
    if is_over {
        older_writers::end(runtime).await?;
    }
    Ok(false)
}
