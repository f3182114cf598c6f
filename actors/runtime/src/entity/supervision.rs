//! The supervisor of all entity actors. It does not restart them: a failed entity is removed from
//! the registry, and its next message reloads it from the store. Other entities are unaffected.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};

use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, SupervisionEvent};

use crate::metrics::Metrics;

/// A callback invoked when an actor fails.
pub(crate) type FailureHook = Box<dyn FnOnce() + Send>;

/// Failure hooks by actor, and the supervisor that calls them.
#[derive(Default)]
pub(crate) struct Supervision {
    hooks: Mutex<BTreeMap<ActorId, FailureHook>>,
    supervisor: OnceLock<ActorCell>,
}

impl Supervision {
    /// Starts the supervisor. Called once at node startup.
    ///
    /// # Errors
    /// Returns [`ractor::SpawnErr`] if the supervisor cannot be spawned.
    pub(crate) async fn start(
        self: &Arc<Self>,
        metrics: &Arc<Metrics>,
    ) -> Result<(), ractor::SpawnErr> {
        let supervision = Arc::downgrade(self);
        let supervised = Supervised { supervision, metrics: Arc::clone(metrics) };
        let (supervisor, _task) = Actor::spawn(None, EntitySupervisor, supervised).await?;
        drop(self.supervisor.set(supervisor.get_cell()));
        Ok(())
    }

    pub(crate) fn supervisor(&self) -> Option<ActorCell> {
        self.supervisor.get().cloned()
    }

    /// Stops the supervisor and all its actors.
    pub(crate) fn stop(&self) {
        if let Some(supervisor) = self.supervisor.get() {
            supervisor.stop(None);
        }
    }

    pub(crate) fn on_failure(&self, actor: ActorId, hook: FailureHook) {
        self.hooks.lock().unwrap_or_else(PoisonError::into_inner).insert(actor, hook);
    }

    /// Removes the failure hook of an actor that is being stopped deliberately.
    pub(crate) fn forget(&self, actor: ActorId) {
        drop(self.take(actor));
    }

    fn take(&self, actor: ActorId) -> Option<FailureHook> {
        self.hooks.lock().unwrap_or_else(PoisonError::into_inner).remove(&actor)
    }
}

/// The supervisor's behaviour.
struct EntitySupervisor;

/// The supervisor's state.
struct Supervised {
    supervision: Weak<Supervision>,
    metrics: Arc<Metrics>,
}

/// An empty type, because the supervisor receives no messages of its own.
enum SupervisorMessage {}

impl ractor::Message for SupervisorMessage {}

impl Actor for EntitySupervisor {
    type Msg = SupervisorMessage;
    type State = Supervised;
    type Arguments = Supervised;

    async fn pre_start(
        &self,
        _myself: ActorRef<Self::Msg>,
        supervised: Supervised,
    ) -> Result<Self::State, ActorProcessingErr> {
        Ok(supervised)
    }

    async fn handle_supervisor_evt(
        &self,
        _myself: ActorRef<Self::Msg>,
        event: SupervisionEvent,
        supervised: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        let Some(supervision) = supervised.supervision.upgrade() else { return Ok(()) };
        // The failure's text may quote data and is not logged (PHI-1).
        if let SupervisionEvent::ActorFailed(actor, _) = &event {
            supervised.metrics.entities_failed.add(1);
            tracing::warn!(actor = %actor.get_id(), "entity failed");
            if let Some(hook) = supervision.take(actor.get_id()) {
                hook();
            }
        } else if let SupervisionEvent::ActorTerminated(actor, ..) = &event {
            supervision.forget(actor.get_id());
        }
        Ok(())
    }
}
