//! The type configuration for openraft. Nothing here is public, so that openraft remains internal
//! to this crate.

use std::io::Cursor;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use openraft::{ErrorSubject, ErrorVerb, StorageError, StorageIOError};

use crate::config::Incarnation;
use crate::runtime::NodeRuntime;

/// The commands of one entry.
#[derive(Debug, Clone)]
pub(crate) struct Batch {
    /// Encoded list of encoded commands.
    pub(crate) commands: Arc<[u8]>,
    /// Set when the entry is appended to the local log. From then on it may be committed,
    /// regardless of any error reported. openraft returns the same error for an entry that was
    /// never appended and for one that a later leader overwrote.
    pub(crate) logged: Option<Arc<AtomicBool>>,
}

/// Encoded outcomes of the commands of one entry, in order.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outcomes(pub(crate) Vec<Vec<u8>>);

/// The address and disk identity of a member.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Member {
    pub(crate) address: String,
    pub(crate) incarnation: Incarnation,
}

openraft::declare_raft_types!(
    /// The openraft type configuration. Node ids are plain integers internally.
    pub(crate) TypeConfig:
        D = Batch,
        R = Outcomes,
        NodeId = u64,
        Node = Member,
        Entry = openraft::Entry<TypeConfig>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = NodeRuntime,
);

pub(crate) type Raft = openraft::Raft<TypeConfig>;
pub(crate) type Entry = openraft::Entry<TypeConfig>;
pub(crate) type Metrics = openraft::RaftMetrics<u64, Member>;

/// Converts a log or snapshot error to an openraft storage error, which stops openraft permanently.
pub(crate) fn storage_error(
    subject: ErrorSubject<u64>,
    verb: ErrorVerb,
    reason: impl std::fmt::Display,
) -> StorageError<u64> {
    let source = openraft::AnyError::error(reason);
    StorageError::IO { source: StorageIOError::new(subject, verb, source) }
}
