//! Requests to the committer, and the bounded queue that carries them (LIM-1).

use schema_types::ids::ShardId;
use tokio::sync::{mpsc, oneshot};

use crate::commit::audit_log::ShardLog;
use crate::commit::ownership::HeldShard;
use crate::commit::unit::Work;
use crate::limits::COMMIT_QUEUE_UNITS_MAX;

/// A request to the committer.
pub(crate) enum Request {
    /// Commits the writes of one command or of one atomic group.
    Commit(Work),
    /// Starts committing to a newly claimed shard, continuing its stored audit log.
    Open(Box<(HeldShard, ShardLog)>, oneshot::Sender<()>),
    /// Completes a shard's in-flight work and accepts no more for that shard.
    Close(ShardId, oneshot::Sender<()>),
}

/// A handle for submitting writes to the committer.
#[derive(Clone)]
pub(crate) struct CommitterHandle {
    queue: mpsc::Sender<Request>,
}

/// A reserved slot in the committer's queue.
pub(crate) struct Reserved<'a>(mpsc::Permit<'a, Request>);

impl Reserved<'_> {
    pub(crate) fn send(self, work: Work) {
        self.0.send(Request::Commit(work));
    }
}

impl CommitterHandle {
    /// Returns the number of queued requests.
    pub(crate) fn waiting(&self) -> usize {
        self.queue.max_capacity() - self.queue.capacity()
    }

    /// Waits for a slot in the bounded queue. Admission control keeps the wait short.
    pub(crate) async fn reserve(&self) -> Option<Reserved<'_>> {
        self.queue.reserve().await.ok().map(Reserved)
    }

    /// Submits work. Returns `false` if the committer has stopped.
    pub(crate) async fn send(&self, work: Work) -> bool {
        self.queue.send(Request::Commit(work)).await.is_ok()
    }

    /// Starts committing to a shard. Returns `false` if the committer has stopped.
    pub(crate) async fn open(&self, held: HeldShard, log: ShardLog) -> bool {
        let (done, opened) = oneshot::channel();
        let request = Request::Open(Box::new((held, log)), done);
        self.queue.send(request).await.is_ok() && opened.await.is_ok()
    }

    /// Stops committing to a shard and waits for its in-flight batches. Returns `false` if the
    /// committer has stopped.
    pub(crate) async fn close(&self, shard: ShardId) -> bool {
        let (done, closed) = oneshot::channel();
        self.queue.send(Request::Close(shard, done)).await.is_ok() && closed.await.is_ok()
    }
}

/// Creates the queue and returns its handle and the receiver for [`run`].
pub(crate) fn queue() -> (CommitterHandle, mpsc::Receiver<Request>) {
    let (sender, receiver) = mpsc::channel(COMMIT_QUEUE_UNITS_MAX);
    (CommitterHandle { queue: sender }, receiver)
}
