//! Write coalescing for both ends of a connection: all data that becomes ready in one executor
//! iteration is sent in one system call. The caller supplies the source of the bytes.

use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;

use crate::error::LinkError;
use crate::limits::{REPLIES_WAITING_BYTES_MAX, WRITE_BUFFER_KEPT_BYTES};

/// The result of polling a source for output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NextBytes {
    /// The batch now contains bytes.
    Bytes,
    /// No bytes yet. The source signals its `Notify` when there are some.
    Nothing,
    /// The source is closed.
    Closed,
}

/// A source of outgoing bytes.
pub(crate) trait ByteSource {
    /// Returns the `Notify` that is signalled when bytes are available.
    fn ready(&self) -> &Notify;
    /// Moves the pending bytes into an empty batch.
    fn take(&self, batch: &mut Vec<u8>) -> NextBytes;
    /// Called after the batch has been written to the socket.
    fn written(&self);
}

/// Writes until the source is closed, the socket fails, or a write stalls for too long.
pub(crate) async fn write_gathered(
    outgoing: &impl ByteSource,
    socket: &mut (impl AsyncWrite + Unpin),
    stall: Duration,
) -> Result<(), LinkError> {
    let mut batch = Vec::new();
    loop {
        match outgoing.take(&mut batch) {
            NextBytes::Bytes => {}
            NextBytes::Closed => break,
            NextBytes::Nothing => {
                outgoing.ready().notified().await;
                // Let all other ready tasks queue their output first.
                tokio::task::yield_now().await;
                continue;
            }
        }
        write_all(&batch, socket, stall).await?;
        outgoing.written();
        batch.clear();
        batch.shrink_to(WRITE_BUFFER_KEPT_BYTES);
    }
    // Signal the end of the stream. Errors are ignored, since the peer may already be gone.
    drop(tokio::time::timeout(stall, socket.shutdown()).await);
    Ok(())
}

async fn write_all(
    mut bytes: &[u8],
    socket: &mut (impl AsyncWrite + Unpin),
    stall: Duration,
) -> Result<(), LinkError> {
    while !bytes.is_empty() {
        let written = tokio::time::timeout(stall, socket.write(bytes)).await;
        let stalled = |_| LinkError::Stalled(u64::try_from(stall.as_millis()).unwrap_or(u64::MAX));
        match written.map_err(stalled)?? {
            0 => return Err(io::Error::from(io::ErrorKind::WriteZero).into()),
            count => bytes = bytes.split_at_checked(count).map_or(&[], |(_, rest)| rest),
        }
    }
    Ok(())
}

/// The replies of a session that are waiting to be written.
#[derive(Debug, Default)]
pub(crate) struct Replies {
    state: Mutex<QueuedReplies>,
    ready: Notify,
    room: Notify,
}

#[derive(Debug, Default)]
struct QueuedReplies {
    bytes: Vec<u8>,
    /// The number of bytes currently being written to the socket.
    leaving_bytes: usize,
    is_closed: bool,
}

impl Replies {
    fn state(&self) -> MutexGuard<'_, QueuedReplies> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Queues a reply, or drops it if the queue is closed.
    pub(crate) fn put(&self, put: impl FnOnce(&mut Vec<u8>)) {
        let mut state = self.state();
        if state.is_closed {
            return;
        }
        put(&mut state.bytes);
        drop(state);
        self.ready.notify_one();
    }

    /// Returns whether there is capacity for the reply to one more request (LIM-1).
    pub(crate) fn has_capacity(&self) -> bool {
        let state = self.state();
        state.bytes.len() + state.leaving_bytes < REPLIES_WAITING_BYTES_MAX
    }

    /// Waits until capacity may be available again.
    pub(crate) async fn wait_for_capacity(&self) {
        self.room.notified().await;
    }

    /// Stops accepting replies. Queued replies are still sent.
    pub(crate) fn close(&self) {
        self.state().is_closed = true;
        self.ready.notify_one();
    }
}

impl ByteSource for Replies {
    fn ready(&self) -> &Notify {
        &self.ready
    }

    fn take(&self, batch: &mut Vec<u8>) -> NextBytes {
        let mut state = self.state();
        if state.bytes.is_empty() {
            return if state.is_closed { NextBytes::Closed } else { NextBytes::Nothing };
        }
        std::mem::swap(batch, &mut state.bytes);
        state.leaving_bytes = batch.len();
        NextBytes::Bytes
    }

    fn written(&self) {
        self.state().leaving_bytes = 0;
        self.room.notify_one();
    }
}
