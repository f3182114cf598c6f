//! A self-renewing snapshot for reads that outlast the lifetime of a store version, such as
//! planning a large bundle. When its version expires, it switches to the latest one. Correctness
//! does not depend on reading a single version, because the resulting writes have preconditions
//! that recheck what was read when they commit.

use std::sync::{Arc, Mutex, PoisonError};

use actors_runtime::{Runtime, SubmitError};
use actors_store::{RangePage, RangeQuery, ReadError, ReadFuture, Snapshot, Version};
use bytes::Bytes;

/// A snapshot that switches to the latest store version when its own expires.
pub struct RenewedSnapshot {
    runtime: Runtime,
    current: Mutex<Arc<dyn Snapshot>>,
}

impl RenewedSnapshot {
    /// Opens a snapshot at the latest store version.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn begin(runtime: &Runtime) -> Result<Self, SubmitError> {
        let current = Mutex::new(runtime.snapshot().await?);
        Ok(Self { runtime: runtime.clone(), current })
    }

    fn current(&self) -> Arc<dyn Snapshot> {
        // The lock guards a single pointer, so poisoning cannot leave inconsistent state.
        Arc::clone(&self.current.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Switches to the latest store version.
    ///
    /// # Errors
    /// Returns [`ReadError`] if the store cannot be read.
    pub async fn renew(&self) -> Result<Arc<dyn Snapshot>, ReadError> {
        let newest = self.runtime.snapshot().await;
        let newest = newest.map_err(|error| ReadError::Failed { reason: error.to_string() })?;
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) = Arc::clone(&newest);
        Ok(newest)
    }
}

impl Snapshot for RenewedSnapshot {
    fn version(&self) -> Version {
        self.current().version()
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        Box::pin(async move {
            let current = self.current();
            match current.get(key).await {
                Err(ReadError::TooOld) => self.renew().await?.get(key).await,
                read => read,
            }
        })
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        Box::pin(async move {
            let current = self.current();
            match current.range(query.clone()).await {
                Err(ReadError::TooOld) => self.renew().await?.range(query).await,
                read => read,
            }
        })
    }
}
