//! The wire format for the writes of an atomic group member that another node will commit.

use actors_store::Mutation;
use bytes::Bytes;
use schema_types::ids::{EntityId, ShardId};
use serde::{Deserialize, Serialize};

use crate::commit::marks::Guard;
use crate::commit::unit::{Precondition, PreparedAudit, Unit};
use crate::error::SubmitError;

/// One command's writes, decided on the node that owns the entity, to be committed by another node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HeldUnit {
    pub(crate) entity: EntityId,
    /// The encoded audit record. The committer assigns its position in a log.
    record: Bytes,
    mutations: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    shard: u16,
    /// The owner and fencing token that must still be stored for the entity's shard when the writes
    /// commit. See [`Guard`].
    owner_row: Bytes,
    mark: Bytes,
}

impl HeldUnit {
    pub(crate) fn new(
        entity: EntityId,
        record: Bytes,
        mutations: Vec<Mutation>,
        preconditions: Vec<Precondition>,
        guard: Guard,
    ) -> Self {
        let Guard { shard: ShardId(shard), owner_row, mark } = guard;
        Self { entity, record, mutations, preconditions, shard, owner_row, mark }
    }

    /// Returns the size that counts towards the group's size limit.
    pub(crate) fn size_bytes(&self) -> usize {
        self.record.len() + self.mutations.iter().map(Mutation::size_bytes).sum::<usize>()
    }

    /// Converts this into a unit and its guard. The audit record will be stored in the log of
    /// `home`, a local shard.
    ///
    /// # Errors
    /// Returns [`SubmitError::TooLarge`] if the record does not fit in a row.
    pub(crate) fn into_unit(self, home: ShardId) -> Result<(Unit, Guard), SubmitError> {
        let Self { entity, record, mutations, preconditions, shard, owner_row, mark } = self;
        let audit = PreparedAudit::of_record(entity.clone(), &record)?;
        let unit = Unit {
            origin: None,
            subject: Some(entity),
            home: Some(home),
            audit: Some(audit),
            mutations,
            preconditions,
            // The entity's owner delivers the outbox messages.
            outbox: Vec::new(),
            done: Box::new(|_| {}),
        };
        Ok((unit, Guard { shard: ShardId(shard), owner_row, mark }))
    }
}
