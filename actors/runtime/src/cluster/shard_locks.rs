//! Per-shard locks that serialise opening and releasing a shard. Without them, a delayed release
//! could undo a newer claim (OWN-1).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use schema_types::ids::ShardId;
use tokio::sync::OwnedMutexGuard;

/// The locks, by shard.
#[derive(Default)]
pub(crate) struct ShardLocks(Mutex<BTreeMap<ShardId, Arc<tokio::sync::Mutex<()>>>>);

impl ShardLocks {
    /// Acquires the exclusive right to open or release a shard.
    pub(crate) async fn lock(&self, shard: ShardId) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(locks.entry(shard).or_default())
        };
        lock.lock_owned().await
    }
}
