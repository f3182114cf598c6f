//! Commit units: one command's contribution to a transaction, and the result reported to its
//! waiter.

use std::sync::Arc;

use actors_audit::PreparedLeaf;
use actors_store::{CommitError, Mutation, Version};
use bytes::Bytes;
use schema_env::trace;
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, ShardId};
use serde::{Deserialize, Serialize};

use crate::commit::marks::Guard;
use crate::commit::residency::Residency;
use crate::commit::shards::ServedShards;
use crate::error::SubmitError;

/// A row that must exist, or must not exist, for the unit to take effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Precondition {
    /// The key must have no value.
    Absent(Bytes),
    /// The key must have a value.
    Present(Bytes),
}

impl Precondition {
    pub(crate) fn key(&self) -> &Bytes {
        match self {
            Self::Absent(key) | Self::Present(key) => key,
        }
    }
}

/// The reason why a unit failed to commit.
#[derive(Debug, Clone)]
pub(crate) enum CommitFailure {
    /// A precondition was not met.
    Precondition,
    /// An earlier unit decided on the same speculative state failed, which invalidates all later
    /// units (ACK-1).
    Discarded,
    /// This node does not own the shard (OWN-1).
    NotServed(Option<ShardId>),
    /// The store returned an error.
    Store(CommitError),
}

impl From<CommitFailure> for SubmitError {
    fn from(failure: CommitFailure) -> Self {
        match failure {
            CommitFailure::Precondition => Self::Precondition,
            CommitFailure::Discarded => Self::conflicting(),
            CommitFailure::NotServed(shard) => {
                Self::NotServed { shard: shard.map(|shard| shard.0) }
            }
            CommitFailure::Store(error) => error.into(),
        }
    }
}

/// Converts a commit result to the outcome of its trace span.
pub(crate) fn commit_span_outcome<T>(result: &Result<T, CommitFailure>) -> trace::Outcome {
    match result {
        Ok(_) => trace::Outcome::Done("done"),
        Err(CommitFailure::Precondition) => trace::Outcome::Failed("precondition"),
        Err(CommitFailure::Discarded) => trace::Outcome::Failed("discarded"),
        Err(CommitFailure::NotServed(_)) => trace::Outcome::Failed("not-served"),
        Err(CommitFailure::Store(_)) => trace::Outcome::Failed("store"),
    }
}

/// A message that the outbox dispatcher delivers once its originating transaction is durable.
#[derive(Debug, Clone)]
pub(crate) struct OutboxSend {
    pub(crate) key: Bytes,
    pub(crate) sender: EntityId,
    pub(crate) record: Bytes,
}

/// A callback invoked when the unit becomes durable or fails.
pub(crate) type Completion = Box<dyn FnOnce(Result<Version, CommitFailure>) + Send>;

/// An audit record that its producer has already encoded and hashed, so that the committer only
/// assigns its index (AUD-1).
#[derive(Debug)]
pub(crate) struct PreparedAudit {
    /// The entity whose shard stores the record and under which the record is indexed.
    pub(crate) entity: EntityId,
    pub(crate) leaf: PreparedLeaf,
    /// Other entities under which the record is indexed.
    pub(crate) touched: Vec<EntityId>,
}

impl PreparedAudit {
    /// # Errors
    /// Returns [`SubmitError::TooLarge`] if the record does not fit in a row.
    pub(crate) fn new(draft: &AuditDraft) -> Result<Self, SubmitError> {
        Self::of_record(draft.entity.clone(), &schema_wire::audit::encode_record(draft))
    }

    /// Prepares a record that is already encoded.
    ///
    /// # Errors
    /// Fails under the same conditions as [`PreparedAudit::new`].
    pub(crate) fn of_record(entity: EntityId, record: &[u8]) -> Result<Self, SubmitError> {
        let leaf =
            PreparedLeaf::new(record).map_err(|_| SubmitError::TooLarge { bytes: record.len() })?;
        Ok(Self { entity, leaf, touched: Vec::new() })
    }
}

/// One command's contribution to a transaction.
pub(crate) struct Unit {
    /// The entity whose actor produced the unit, and the generation of its in-memory state at that
    /// time. The unit fails if a failed commit has invalidated that generation.
    pub(crate) origin: Option<(Arc<Residency>, u64)>,
    /// The entity that determines the shard, for a unit that no actor produced.
    pub(crate) subject: Option<EntityId>,
    /// For a remote group member, the local shard whose log stores its audit record. If `None`, the
    /// entity's own shard is used.
    pub(crate) home: Option<ShardId>,
    pub(crate) audit: Option<PreparedAudit>,
    pub(crate) mutations: Vec<Mutation>,
    pub(crate) preconditions: Vec<Precondition>,
    pub(crate) outbox: Vec<OutboxSend>,
    pub(crate) done: Completion,
}

impl Unit {
    /// Returns the entity that determines the unit's shard, if any.
    pub(crate) fn entity(&self) -> Option<&EntityId> {
        let origin = self.origin.as_ref().map(|(residency, _)| &residency.entity);
        origin.or(self.subject.as_ref()).or(self.audit.as_ref().map(|audit| &audit.entity))
    }

    /// Returns the local shard under which the unit is committed: `home` if set, otherwise the
    /// entity's shard.
    pub(crate) fn shard(&self, served: &ServedShards) -> Option<ShardId> {
        self.home.or_else(|| served.shard_of(self.entity()?.hash()))
    }

    pub(crate) fn size_bytes(&self) -> usize {
        // The approximate size of the keys of an audit leaf and its by-entity index row.
        const POINTER_BYTES: usize = 200;
        let audit = self.audit.as_ref();
        let audit = audit
            .map_or(0, |audit| audit.leaf.row_bytes() + POINTER_BYTES * (1 + audit.touched.len()));
        self.mutations.iter().map(Mutation::size_bytes).sum::<usize>() + audit
    }
}

/// Units that take effect together or not at all.
pub(crate) struct Work {
    pub(crate) units: Vec<Unit>,
    /// The ownership checks for the shards of atomic group members on other nodes.
    pub(crate) guards: Vec<Guard>,
}

impl Work {
    pub(crate) fn one(unit: Unit) -> Self {
        Self { units: vec![unit], guards: Vec::new() }
    }
}
