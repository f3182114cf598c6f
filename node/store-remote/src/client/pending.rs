//! Pending requests, and how they complete when the connection is lost.

use std::sync::Arc;

use actors_store::{CommitError, CommitLane, Committed, RangePage, ReadError};
use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::client::snapshot::RemoteSnapshot;
use crate::error::ProtocolError;
use crate::message::Reply;

/// The reason why a read failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ReadFailure {
    /// The server returned an error.
    Read(ReadError),
    /// The connection was lost or is not established.
    Lost,
}

pub(crate) type ReadResponse<T> = Result<T, ReadFailure>;
pub(crate) type CommitResponse = Result<Committed, CommitError>;

/// A pending read. It holds its read permit until it completes.
pub(crate) struct PendingRead<T> {
    pub(crate) reply: oneshot::Sender<ReadResponse<T>>,
    pub(crate) _place: OwnedSemaphorePermit,
}

/// A request awaiting its reply.
pub(crate) enum PendingRequest {
    /// The callers of `begin` that will all receive the snapshot opened by this request.
    Begin(Vec<oneshot::Sender<ReadResponse<Arc<RemoteSnapshot>>>>),
    Get(PendingRead<Option<Bytes>>),
    Range(PendingRead<RangePage>),
    Commit(PendingCommit),
}

pub(crate) struct PendingCommit {
    pub(crate) reply: oneshot::Sender<CommitResponse>,
    pub(crate) lane: Option<CommitLane>,
    pub(crate) bytes: usize,
}

/// A result and its recipient. It is delivered outside all locks: a result whose caller has gone is
/// dropped during delivery, and dropping a snapshot takes the client's state lock.
pub(crate) enum CompletedRequest {
    Begin(
        Vec<oneshot::Sender<ReadResponse<Arc<RemoteSnapshot>>>>,
        ReadResponse<Arc<RemoteSnapshot>>,
    ),
    Get(PendingRead<Option<Bytes>>, ReadResponse<Option<Bytes>>),
    Range(PendingRead<RangePage>, ReadResponse<RangePage>),
    Commit(oneshot::Sender<CommitResponse>, CommitResponse),
}

impl CompletedRequest {
    /// Sends the result to the callers that are still waiting.
    pub(crate) fn deliver(self) {
        match self {
            Self::Begin(waiting, answer) => {
                for reply in waiting {
                    drop(reply.send(answer.clone()));
                }
            }
            Self::Get(waiting, answer) => drop(waiting.reply.send(answer)),
            Self::Range(waiting, answer) => drop(waiting.reply.send(answer)),
            Self::Commit(reply, answer) => drop(reply.send(answer)),
        }
    }
}

const MISMATCH: ProtocolError =
    ProtocolError::Malformed { what: "a reply does not match its request" };

impl PendingRequest {
    /// Pairs a request with its reply.
    pub(crate) fn complete_with(
        self,
        reply: Reply,
        snapshot: impl FnOnce(u64) -> Arc<RemoteSnapshot>,
    ) -> Result<CompletedRequest, ProtocolError> {
        Ok(match (self, reply) {
            (Self::Begin(waiting), Reply::Began { version }) => {
                CompletedRequest::Begin(waiting, Ok(snapshot(version)))
            }
            (Self::Get(waiting), Reply::Value(value)) => CompletedRequest::Get(waiting, Ok(value)),
            (Self::Range(waiting), Reply::Page(page)) => CompletedRequest::Range(waiting, Ok(page)),
            (Self::Commit(commit), Reply::Committed(committed)) => {
                CompletedRequest::Commit(commit.reply, Ok(committed))
            }
            (Self::Commit(commit), Reply::CommitFailed(error)) => {
                CompletedRequest::Commit(commit.reply, Err(error))
            }
            (Self::Commit(_), _) => return Err(MISMATCH),
            (read, Reply::ReadFailed(error)) => {
                read.fail_read(ReadFailure::Read(error)).ok_or(MISMATCH)?
            }
            (_, _) => return Err(MISMATCH),
        })
    }

    /// Fails a read. Returns `None` for a commit.
    pub(crate) fn fail_read(self, why: ReadFailure) -> Option<CompletedRequest> {
        match self {
            Self::Begin(waiting) => Some(CompletedRequest::Begin(waiting, Err(why))),
            Self::Get(waiting) => Some(CompletedRequest::Get(waiting, Err(why))),
            Self::Range(waiting) => Some(CompletedRequest::Range(waiting, Err(why))),
            Self::Commit(_) => None,
        }
    }
}
