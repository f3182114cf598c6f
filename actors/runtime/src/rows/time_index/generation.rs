//! Generations of the time index, which determine the rows that can be trusted. A node of an
//! earlier release writes no index rows. When another node takes over from it, a new generation
//! starts and earlier completeness markers become invalid. An invalid index is rebuilt on the next
//! read.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use actors_store::{KeyRange, ReadError, Snapshot, Store, Transaction, keys};
use bytes::Bytes;

use crate::error::SubmitError;

const GENERATION: &str = "moments-generation";

/// The latest generation known to this node.
#[derive(Debug)]
pub(crate) struct Generation(AtomicU64);

/// Returns the key that stores the incarnation number of the node's last process that maintained
/// the time index.
fn written_key(node: &str) -> Bytes {
    keys::meta(&format!("moments-written:{node}"))
}

/// Returns the key that stores a node's incarnation number, which increases at each start.
pub(crate) fn run_key(node: &str) -> Bytes {
    keys::meta(&format!("incarnation:{node}"))
}

/// Returns whether a node's last run maintained the time index.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub(crate) async fn last_run_wrote_index(
    snapshot: &dyn Snapshot,
    node: &str,
) -> Result<bool, ReadError> {
    let written = snapshot.get(&written_key(node)).await?;
    Ok(written.is_some() && written == snapshot.get(&run_key(node)).await?)
}

/// Starts a new generation in a transaction.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
async fn begin(snapshot: &dyn Snapshot, transaction: &mut Transaction) -> Result<(), ReadError> {
    let (key, next) = (keys::meta(GENERATION), current(snapshot).await? + 1);
    transaction.add_read_conflict(KeyRange::single(&key));
    transaction.set(key, next.to_be_bytes().to_vec());
    Ok(())
}

/// Records in a transaction that this run of a node maintains the time index. Starts a new
/// generation if the previous run did not.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub(crate) async fn join(
    snapshot: &dyn Snapshot,
    transaction: &mut Transaction,
    node: &str,
    run: u64,
) -> Result<(), ReadError> {
    let is_first = snapshot.get(&run_key(node)).await?.is_none();
    if !is_first && !last_run_wrote_index(snapshot, node).await? {
        begin(snapshot, transaction).await?;
    }
    transaction.set(written_key(node), run.to_be_bytes().to_vec());
    Ok(())
}

/// Starts a new generation in a transaction that claims shards, if any previous owner did not
/// maintain the time index.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub(crate) async fn take_over(
    snapshot: &dyn Snapshot,
    transaction: &mut Transaction,
    owners: &[String],
) -> Result<(), ReadError> {
    for owner in owners {
        if !last_run_wrote_index(snapshot, owner).await? {
            return begin(snapshot, transaction).await;
        }
    }
    Ok(())
}

impl Generation {
    /// Reads the current generation.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub(crate) async fn read(store: &Arc<dyn Store>) -> Result<Self, SubmitError> {
        Ok(Self(AtomicU64::new(current(&*store.begin().await?).await?)))
    }

    /// Returns the generation for new rows. A stale value only causes the index to be rebuilt.
    pub(crate) fn number(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Advances to `number` if it is newer.
    pub(crate) fn note(&self, number: u64) {
        self.0.fetch_max(number, Ordering::Relaxed);
    }
}

/// Returns the current generation in the store.
///
/// # Errors
/// Returns [`ReadError`] if the store cannot be read.
pub(super) async fn current(snapshot: &dyn Snapshot) -> Result<u64, ReadError> {
    let value = snapshot.get(&keys::meta(GENERATION)).await?;
    Ok(value.as_deref().map_or(0, number))
}

/// Decodes a stored generation. An invalid value is treated as the oldest generation.
pub(super) fn number(value: &[u8]) -> u64 {
    <[u8; 8]>::try_from(value).map_or(0, u64::from_be_bytes)
}
