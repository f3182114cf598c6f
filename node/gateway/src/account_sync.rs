//! Synchronises the accounts and certificates that administrators manage at runtime. They are kept
//! in the store and supplement those in the user directory file. Every node of the site applies
//! changes within seconds.

use std::collections::BTreeMap;
use std::time::Duration;

use actors_runtime::{SubmitError, notes};
use node_auth::stored_entries::{StoredEntries, StoredEntry};
use tokio::sync::watch;

use crate::authorizations::follow_revocations;
use crate::context::Gateway;

/// The namespace of the rows that store accounts. A new row format would use a different one.
const KIND: &str = "people1";
/// The interval between polls for changes, in milliseconds.
const POLL_MS: u64 = 1_000;

fn corrupt_account<E>(_: E) -> SubmitError {
    SubmitError::Damaged { place: "stored account".to_owned() }
}

/// Loads the stored accounts if they have changed since `seen`.
async fn load_accounts(gateway: &Gateway, seen: &mut Option<u64>) -> Result<(), SubmitError> {
    let Some(security) = &gateway.security else { return Ok(()) };
    let snapshot = gateway.runtime.snapshot().await?;
    let count = notes::count(&*snapshot, KIND).await?;
    if *seen != Some(count) {
        let rows = notes::all(&*snapshot, KIND).await?.into_iter();
        let kept = rows.map(|(name, row)| Ok((name, serde_json::from_slice(&row)?)));
        security.set_stored_entries(
            kept.collect::<Result<StoredEntries, serde_json::Error>>().map_err(corrupt_account)?,
        );
        *seen = Some(count);
    }
    Ok(())
}

/// Polls for changes until the node stops.
pub async fn run(gateway: Gateway, mut stopping: watch::Receiver<bool>) {
    let (look, mut seen) = (Duration::from_millis(POLL_MS), None);
    let mut revoked = BTreeMap::new();
    while tokio::time::timeout(look, stopping.wait_for(|stop| *stop)).await.is_err() {
        let taken = tokio::select! {
            taken = load_accounts(&gateway, &mut seen) => taken,
            _ = stopping.wait_for(|stop| *stop) => return,
        };
        if let Err(error) = taken {
            tracing::warn!(error = %error, "could not refresh stored accounts; keeping the \
                previous ones");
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

/// Loads the stored accounts before the node serves requests.
pub async fn begin(gateway: &Gateway) {
    if let Err(error) = load_accounts(gateway, &mut None).await {
        tracing::warn!(error = %error, "could not load stored accounts; only those in the \
            directory file are available so far");
    }
}

/// Updates the stored account `name` for all nodes. This node applies the change immediately.
///
/// # Errors
///
/// Fails if a stored account is corrupt or the store cannot be read or written.
pub async fn change(
    gateway: &Gateway,
    name: &str,
    change: impl Fn(&mut StoredEntry) + Send + Sync,
) -> Result<(), SubmitError> {
    let changed = |before: Option<&[u8]>| {
        let before = before
            .map(serde_json::from_slice::<StoredEntry>)
            .transpose()
            .map_err(corrupt_account)?;
        let mut entry = before.unwrap_or_default();
        change(&mut entry);
        let is_empty = entry == StoredEntry::default();
        let row = if is_empty {
            None
        } else {
            Some(serde_json::to_vec(&entry).map_err(corrupt_account)?)
        };
        Ok(row)
    };
    gateway.runtime.change_note(KIND, name, &changed).await?;
    load_accounts(gateway, &mut None).await
}
