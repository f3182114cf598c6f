//! Preconditions for destroying an entity's encryption key (KEY-1).

use actors_core::{AuditDescription, Decision, Effect, Entity, Rejection};
use actors_store::RangeQuery;
use actors_store::keys::{self, Family};
use schema_types::error_code::ErrorCode;

use super::Decider;
use crate::entity::context::NodeContext;
use crate::error::SubmitError;
use crate::rows::entity_ref;

/// Returns whether a decision destroys the entity's encryption key.
pub(super) fn erases<E: Entity>(decision: &Decision<E>) -> bool {
    decision.effects.contains(&Effect::Erase)
}

impl<E: Entity> Decider<E> {
    /// Returns the reason why the key cannot be destroyed now, or `None` if it can.
    pub(super) async fn check_erasable(
        &self,
        node: &NodeContext,
        note: AuditDescription,
    ) -> Result<Option<Rejection>, SubmitError> {
        // The entity's pending outbox messages must be delivered first, because no other copy of
        // them exists.
        self.residency.units_settled().await;
        let entity = entity_ref(self.entity());
        let snapshot = node.core.store.begin().await?;
        let refused = |code, reason: &str| Ok(Some(Rejection::invalid(code, reason, note)));
        if snapshot.get(&keys::data_key(entity)).await?.is_none() {
            let reason = "the store is not encrypted: there is no key to destroy";
            return refused(ErrorCode::KeysRefused, reason);
        }
        let sent = RangeQuery::forward(keys::entity_range(Family::Outbox, entity), 1);
        if !snapshot.range(sent).await?.items.is_empty() {
            let reason = "messages to other entities are still being delivered: try again";
            return refused(ErrorCode::ErasureRefused, reason);
        }
        Ok(None)
    }
}
