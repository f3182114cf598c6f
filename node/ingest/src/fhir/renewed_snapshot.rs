//! A snapshot for readers that take longer than a version is readable, such as the planning of a
//! large bundle: when its version expires, the next one is read. Correctness does not depend on one
//! version: what a plan assumes is checked by its preconditions.

use std::sync::{Arc, Mutex, PoisonError};

use actors_runtime::{Runtime, SubmitError};
use actors_store::{RangePage, RangeQuery, ReadError, ReadFuture, Snapshot, Version};
use bytes::Bytes;

/// The newest version that was needed.
pub struct RenewedSnapshot {
    runtime: Runtime,
    current: Mutex<Arc<dyn Snapshot>>,
}

impl RenewedSnapshot {
    /// Begins at what is stored now.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub async fn begin(runtime: &Runtime) -> Result<Self, SubmitError> {
        let current = Mutex::new(runtime.snapshot().await?);
        Ok(Self { runtime: runtime.clone(), current })
    }

    fn current(&self) -> Arc<dyn Snapshot> {
        // One pointer: there is nothing half done.
        Arc::clone(&self.current.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Goes on with what is stored now.
    ///
    /// # Errors
    /// [`ReadError`] when the store cannot be read.
    pub(crate) async fn renew(&self) -> Result<Arc<dyn Snapshot>, ReadError> {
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
