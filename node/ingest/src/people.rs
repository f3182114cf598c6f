//! Applies accounts and certificates that administrators store beside the directory file: every
//! node of the site picks up changes within seconds.

use std::collections::BTreeMap;
use std::time::Duration;

use actors_runtime::{SubmitError, notes};
use node_auth::stored_entries::{StoredEntries, StoredEntry};
use tokio::sync::watch;

use crate::authorizations::follow_revocations;
use crate::gateway::Gateway;

/// Rows of another form are under another name.
const KIND: &str = "people1";
/// Milliseconds between two looks for news.
const LOOK_MS: u64 = 1_000;

fn damaged<E>(_: E) -> SubmitError {
    SubmitError::Damaged { place: "a kept account".to_owned() }
}

/// Takes over what is kept, if that changed since `seen`.
async fn take(gateway: &Gateway, seen: &mut Option<u64>) -> Result<(), SubmitError> {
    let Some(security) = &gateway.security else { return Ok(()) };
    let snapshot = gateway.runtime.snapshot().await?;
    let count = notes::count(&*snapshot, KIND).await?;
    if *seen != Some(count) {
        let rows = notes::all(&*snapshot, KIND).await?.into_iter();
        let kept = rows.map(|(name, row)| Ok((name, serde_json::from_slice(&row)?)));
        security.keep(kept.collect::<Result<StoredEntries, serde_json::Error>>().map_err(damaged)?);
        *seen = Some(count);
    }
    Ok(())
}

/// Follows changes until the node stops.
pub async fn run(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let (look, mut seen) = (Duration::from_millis(LOOK_MS), None);
    let mut revoked = BTreeMap::new();
    while tokio::time::timeout(look, stopping.wait_for(|stop| *stop)).await.is_err() {
        let taken = tokio::select! {
            taken = take(&gateway, &mut seen) => taken,
            _ = stopping.wait_for(|stop| *stop) => return,
        };
        if let Err(error) = taken {
            tracing::warn!(error = %error, "accounts stay as they were");
        }
        let followed = tokio::select! {
            followed = follow_revocations(&gateway, &mut revoked) => followed,
            _ = stopping.wait_for(|stop| *stop) => return,
        };
        if let Err(error) = followed {
            tracing::warn!(error = %error, "could not remove authorizations of apps; will retry");
        }
    }
}

/// Takes over what is kept before anybody is served.
pub async fn begin(gateway: &Gateway) {
    if let Err(error) = take(gateway, &mut None).await {
        tracing::warn!(error = %error, "only the accounts of the directory's file are known yet");
    }
}

/// Changes what is kept of a name, for all nodes; this one knows it at once.
pub(crate) async fn change(
    gateway: &Gateway,
    name: &str,
    change: impl Fn(&mut StoredEntry) + Send + Sync,
) -> Result<(), SubmitError> {
    let changed = |before: Option<&[u8]>| {
        let before =
            before.map(serde_json::from_slice::<StoredEntry>).transpose().map_err(damaged)?;
        let mut entry = before.unwrap_or_default();
        change(&mut entry);
        let is_empty = entry == StoredEntry::default();
        let row = if is_empty { None } else { Some(serde_json::to_vec(&entry).map_err(damaged)?) };
        Ok(row)
    };
    gateway.runtime.change_note((KIND, name), &changed).await?;
    take(gateway, &mut None).await
}
