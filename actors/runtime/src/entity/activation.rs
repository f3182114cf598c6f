//! Entity activation: starts an entity's actor from the store, on its first message or after a
//! failure.

use std::marker::PhantomData;
use std::sync::Arc;

use ractor::{Actor, ActorRef};

use crate::entity::actor::{EntityActor, EntityMessage, Start};
use crate::entity::registry::Slot;
use crate::entity::residents::{Entities, HostedEntity};
use crate::error::SubmitError;
use crate::rows::load;

impl Entities {
    /// Returns the actor of a resident entity, starting it if necessary. Only one caller at a time
    /// can start it.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the entity cannot be loaded or the node is shutting down.
    pub(crate) async fn actor<E: HostedEntity>(
        self: &Arc<Self>,
        slot: &Arc<Slot<E>>,
    ) -> Result<ActorRef<EntityMessage<E>>, SubmitError> {
        slot.actor.get_or_try_init(|| self.start(slot)).await.cloned()
    }

    async fn start<E: HostedEntity>(
        self: &Arc<Self>,
        slot: &Arc<Slot<E>>,
    ) -> Result<ActorRef<EntityMessage<E>>, SubmitError> {
        let snapshot = self.core.store.begin().await?;
        let loaded = load::load_alone::<E>(&*snapshot, &slot.residency.entity).await?;
        let (node, residency) = (Arc::clone(&self.context), Arc::clone(&slot.residency));
        let (behaviour, start) = (EntityActor::<E>(PhantomData), Start { node, residency, loaded });
        let Some(supervisor) = self.supervision.supervisor() else {
            return Err(SubmitError::ShuttingDown);
        };
        let started = Actor::spawn_linked(None, behaviour, start, supervisor).await;
        let (actor, _task) = started.map_err(|_| SubmitError::EntityFailed)?;
        let (failed_slot, entities) = (Arc::downgrade(slot), Arc::downgrade(self));
        self.supervision.on_failure(
            actor.get_id(),
            Box::new(move || {
                if let (Some(entities), Some(slot)) = (entities.upgrade(), failed_slot.upgrade()) {
                    slot.residency.mark_failed();
                    tokio::spawn(forget_failed(entities, slot));
                }
            }),
        );
        self.core.metrics.entities_activated.add(1);
        Ok(actor)
    }

    /// Stops the actor of an entity that is no longer resident.
    pub(crate) fn stop<E: HostedEntity>(&self, slot: &Slot<E>) {
        if let Some(actor) = slot.started() {
            self.supervision.forget(actor.get_id());
            actor.stop(None);
        }
    }
}

/// Removes a failed actor from the registry. The writes that it sent to the committer are still
/// valid and must complete before a new actor loads from the store, or the new actor would miss
/// them. Likewise, if the entity was locked for another node's atomic group, that group must first
/// have committed or become unable to commit.
async fn forget_failed<E: HostedEntity>(entities: Arc<Entities>, slot: Arc<Slot<E>>) {
    slot.residency.units_settled().await;
    let entity = &slot.residency.entity;
    if slot.residency.is_held()
        && let Ok(shard) = entities.core.shard_of(entity)
        && !entities.core.fence_pending_groups(shard, None).await
    {
        return;
    }
    E::registry(&entities).remove_any(&slot);
}
