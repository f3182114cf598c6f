//! A snapshot that the server holds for this client. It is valid only within its session.

use std::sync::Arc;

use actors_store::{RangePage, RangeQuery, ReadError, ReadFuture, Snapshot, Version};
use bytes::Bytes;
use futures::FutureExt;

use crate::client::pending::{PendingRead, PendingRequest, ReadFailure, ReadResponse};
use crate::client::shared::{ClientShared, RemoteSnapshotId};
use crate::message;

/// A handle to a server-side snapshot. Dropping it releases the snapshot with the next message
/// sent.
pub(crate) struct RemoteSnapshot {
    pub(crate) shared: Arc<ClientShared>,
    pub(crate) name: RemoteSnapshotId,
    pub(crate) version: Version,
}

impl RemoteSnapshot {
    /// Sends a read and waits for its response, within the overall read timeout.
    async fn read<T>(
        &self,
        wrap: fn(PendingRead<T>) -> PendingRequest,
        put: impl FnOnce(&mut Vec<u8>, u64) + Send,
    ) -> Result<T, ReadError> {
        let answer = async {
            let place = self.shared.acquire_read_permit().await?;
            let answer = self.shared.queue_read(
                self.name,
                |reply| wrap(PendingRead { reply, _place: place }),
                put,
            )?;
            answer.await.unwrap_or(Err(ReadFailure::Lost)) as ReadResponse<T>
        };
        match self.shared.within_deadline(answer).await? {
            Ok(found) => Ok(found),
            Err(ReadFailure::Read(error)) => Err(error),
            Err(ReadFailure::Lost) => Err(self.shared.lost_read()),
        }
    }
}

impl Snapshot for RemoteSnapshot {
    fn version(&self) -> Version {
        self.version
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        let snapshot = self.name.id;
        self.read(PendingRequest::Get, move |out, id| message::put_get(out, id, snapshot, key))
            .boxed()
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        let snapshot = self.name.id;
        self.read(PendingRequest::Range, move |out, id| {
            message::put_range(out, id, snapshot, &query)
        })
        .boxed()
    }
}

impl Drop for RemoteSnapshot {
    fn drop(&mut self) {
        self.shared.release(self.name);
    }
}
