//! The marker row that shows whether a store is encrypted.

use actors_store::{KeyRange, RangeQuery, ReadError, Snapshot, keys};
use bytes::Bytes;

/// Returns the key of the metadata row that identifies the store's keyring.
pub(crate) fn marker_key() -> Bytes {
    keys::meta("sealed")
}

/// The encryption state of a store before it is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EncryptionState {
    /// The store is empty.
    New,
    /// The store contains plaintext data.
    Plain,
    /// The store is encrypted.
    Sealed,
}

/// Returns the encryption state as of a snapshot, with the id of the store's keyring.
pub(crate) async fn condition_at(
    snapshot: &dyn Snapshot,
) -> Result<(EncryptionState, Option<Bytes>), ReadError> {
    if let Some(marker) = snapshot.get(&marker_key()).await? {
        return Ok((EncryptionState::Sealed, Some(marker)));
    }
    let all = RangeQuery::forward(KeyRange::prefix(&[]), 1);
    let is_empty = snapshot.range(all).await?.items.is_empty();
    Ok((if is_empty { EncryptionState::New } else { EncryptionState::Plain }, None))
}
