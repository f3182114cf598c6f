//! Caches the key change row, which records when any node last rotated or destroyed an encryption
//! key, so that the row is read once per store version. Every command opens a snapshot, many at the
//! same version, and without the cache all would read the same row from the same server.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use actors_store::{ReadError, Snapshot, Version, Versionstamp};
use tokio::sync::OnceCell;

use crate::keyring_storage::read_last_key_change;
use crate::limits::KEY_CHANGE_VERSIONS_MAX;

/// The value of the key change row at the most recent versions. The value at a given version never
/// changes.
#[derive(Default)]
pub(crate) struct KeyChangeCache(Mutex<BTreeMap<Version, Arc<OnceCell<Versionstamp>>>>);

impl KeyChangeCache {
    pub(crate) async fn at(&self, snapshot: &dyn Snapshot) -> Result<Versionstamp, ReadError> {
        let key_change = {
            let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            let key_change = Arc::clone(recent.entry(snapshot.version()).or_default());
            if recent.len() > KEY_CHANGE_VERSIONS_MAX {
                recent.pop_first();
            }
            key_change
        };
        key_change.get_or_try_init(|| read_last_key_change(snapshot)).await.copied()
    }
}
