//! One entity as a ractor actor: takes commands in mailbox order, decides, evolves speculatively
//! and hands the outcome to the committer with the reply gated on durability (ACK-1, ORD-1).
//!
//! It never waits for a commit of its own, except as a member of an atomic group.

mod hold;

use std::sync::Arc;

use actors_core::Entity;
use node_env::trace::Operation;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::commit::residency::{EntityPermit, Residency};
use crate::commit::unit::{CommitFailure, Unit, Work, traced};
use crate::entity::command::{Outcome, OutcomeSender, PendingCommand, Permits};
use crate::entity::context::NodeContext;
use crate::entity::decide::{Decided, Decider, count};
use crate::error::SubmitError;
use crate::rows::load;

pub(crate) use hold::{HeldMember, HoldRequest};

/// What an entity's actor is sent.
pub(crate) enum EntityMessage<E: Entity> {
    /// Decide a command.
    Submit(Box<PendingCommand<E>>, OutcomeSender<E::Reply>),
    /// Decide a command as a member of an atomic group and wait for the group.
    Prepare(Box<PendingCommand<E>>, OutcomeSender<E::Reply>, oneshot::Sender<Prepared>),
    /// Decide a command as a member of a group that another node puts together.
    Hold(Box<HoldRequest<E>>),
    /// Write a snapshot if there is something new, so that waking is quick.
    Rest(Rest),
    /// Panic, to prove that nobody else notices.
    #[cfg(test)]
    Crash,
}

/// Never remotable: a remotable actor is advertised to, and mirrored on, every peer.
impl<E: Entity> ractor::Message for EntityMessage<E> {}

impl<E: Entity> EntityMessage<E> {
    fn pending(&mut self) -> Option<&mut PendingCommand<E>> {
        match self {
            Self::Submit(pending, _) | Self::Prepare(pending, ..) => Some(pending),
            Self::Hold(request) => Some(&mut request.pending),
            Self::Rest(_) => None,
            #[cfg(test)]
            Self::Crash => None,
        }
    }

    /// Notes the permit of the entity, which the command holds until it is settled.
    pub(crate) fn set_permit(&mut self, permit: EntityPermit) {
        if let Some(pending) = self.pending() {
            pending.permits.entity = Some(permit);
        }
    }

    /// The command, if it is about one.
    pub(crate) fn into_pending(self) -> Option<Box<PendingCommand<E>>> {
        match self {
            Self::Submit(pending, _) | Self::Prepare(pending, ..) => Some(pending),
            Self::Hold(request) => Some(request.pending),
            Self::Rest(_) => None,
            #[cfg(test)]
            Self::Crash => None,
        }
    }
}

/// One member of an atomic group, decided and held until the group is settled.
pub(crate) struct Prepared {
    pub(crate) unit: Unit,
    /// Told by the coordinator whether the group became durable.
    pub(crate) verdict: oneshot::Sender<Result<(), CommitFailure>>,
}

/// What the passivator holds until a snapshot is durable: so that the entity stays resident
/// meanwhile, and only a bounded number rest at once (LIM-1).
pub(crate) struct Rest {
    pub(crate) _entity: EntityPermit,
    pub(crate) _snapshot: OwnedSemaphorePermit,
}

/// The actor behaviour; the state is in [`Resident`].
pub(crate) struct EntityActor<E: Entity>(pub(crate) std::marker::PhantomData<fn() -> E>);

/// What the actor is started with.
pub(crate) struct Start<E: Entity> {
    pub(crate) node: Arc<NodeContext>,
    pub(crate) residency: Arc<Residency>,
    pub(crate) loaded: load::Loaded<E::State>,
}

/// The actor's state.
pub(crate) struct Resident<E: Entity> {
    pub(crate) decider: Decider<E>,
    pub(crate) node: Arc<NodeContext>,
    pub(crate) residency: Arc<Residency>,
}

impl<E: Entity> Actor for EntityActor<E> {
    type Msg = EntityMessage<E>;
    type State = Resident<E>;
    type Arguments = Start<E>;

    async fn pre_start(
        &self,
        _myself: ActorRef<Self::Msg>,
        start: Start<E>,
    ) -> Result<Self::State, ActorProcessingErr> {
        let decider = Decider::new(Arc::clone(&start.residency), start.loaded, &start.node);
        Ok(Resident { decider, node: start.node, residency: start.residency })
    }

    async fn handle(
        &self,
        _myself: ActorRef<Self::Msg>,
        message: Self::Msg,
        resident: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            // On the heap while it is worked on: an actor has room for its longest message, twice,
            // also while it has none.
            EntityMessage::Submit(pending, reply) => {
                Box::pin(resident.submit(*pending, reply)).await;
            }
            EntityMessage::Prepare(pending, reply, prepared) => {
                Box::pin(resident.prepare(*pending, reply, prepared)).await;
            }
            EntityMessage::Hold(request) => Box::pin(resident.hold(*request)).await,
            EntityMessage::Rest(rest) => Box::pin(resident.rest(rest)).await,
            #[cfg(test)]
            EntityMessage::Crash => panic!("crashed by a test"),
        }
        Ok(())
    }
}

impl<E: Entity> Resident<E> {
    /// Drops speculative state that a failed commit made void.
    pub(crate) async fn refresh(&mut self) -> Result<(), SubmitError> {
        if self.residency.is_held() {
            // The node ended before the fate of a group was known.
            return Err(SubmitError::ShuttingDown);
        }
        if self.residency.is_discarded(self.decider.generation) {
            Box::pin(self.reload()).await?;
        }
        Ok(())
    }

    async fn reload(&mut self) -> Result<(), SubmitError> {
        // Units of the void state that still wait fail by themselves; then the store is current.
        self.residency.units_settled().await;
        let snapshot = self.node.core.store.begin().await?;
        let loaded = load::load_alone::<E>(&*snapshot, &self.residency.entity).await?;
        self.decider.reset(loaded);
        self.node.core.metrics.entities_reloaded.add(1);
        Ok(())
    }

    async fn submit(&mut self, pending: PendingCommand<E>, reply: OutcomeSender<E::Reply>) {
        let PendingCommand { envelope, attachments, permits, trace } = pending;
        if let Err(error) = self.refresh().await {
            return answer(reply, Err(error));
        }
        let Some(permit) = self.node.core.committer.reserve().await else {
            return answer(reply, Err(SubmitError::ShuttingDown));
        };
        let is_recorded = attachments.recorded;
        match self.decider.decide(&self.node, envelope, attachments).await {
            Ok(decided) => {
                let metrics = Arc::clone(&self.node.core.metrics);
                let (parts, outcome) = decided.into_parts();
                let is_recorded = is_recorded && parts.is_audit_only() && outcome.is_ok();
                let span = trace.child(Operation::Commit);
                let done = Box::new(move |committed: Result<u64, CommitFailure>| {
                    let _until_now = permits;
                    if let Some(span) = span {
                        span.end(traced(&committed));
                    }
                    let result = committed.map_err(SubmitError::from).and(outcome);
                    count(&metrics, &result);
                    answer(reply, result);
                });
                let erases = parts.erases();
                let mut unit = parts.into_unit(&self.residency, self.decider.generation, done);
                if is_recorded {
                    // It still waits for what the answer tells to be durable (ACK-1).
                    unit.audit = None;
                }
                self.residency.unit_sent();
                permit.send(Work::one(unit));
                if erases {
                    // The next command finds what the store has then: nobody.
                    self.residency.units_settled().await;
                    self.residency.discard(self.decider.generation);
                }
            }
            Err(error) => answer(reply, Err(error)),
        }
    }

    /// Decides, hands the unit to the group's coordinator and holds still until the group is
    /// settled, so that nothing else is decided on a state that may be taken back.
    async fn prepare(
        &mut self,
        pending: PendingCommand<E>,
        reply: OutcomeSender<E::Reply>,
        prepared: oneshot::Sender<Prepared>,
    ) {
        let PendingCommand { envelope, attachments, permits, .. } = pending;
        if let Err(error) = self.refresh().await {
            return answer(reply, Err(error));
        }
        let before = self.decider.mark();
        let decided = match self.decider.decide(&self.node, envelope, attachments).await {
            Ok(decided) => decided,
            Err(error) => return answer(reply, Err(error)),
        };
        if decided.is_refused() {
            return self.answer_alone(decided, reply, permits).await;
        }
        let (parts, outcome) = decided.into_parts();
        let (verdict, settled) = oneshot::channel();
        let unit = parts.into_unit(&self.residency, self.decider.generation, Box::new(|_| {}));
        if prepared.send(Prepared { unit, verdict }).is_err() {
            self.decider.restore(before);
            return answer(reply, Err(SubmitError::OutcomeUnknown));
        }
        let result = match settled.await {
            Ok(Ok(())) => outcome,
            Ok(Err(failure)) => {
                self.decider.restore(before);
                Err(failure.into())
            }
            // The coordinator is gone before it handed the group in: nothing took effect.
            Err(_) => {
                self.decider.restore(before);
                Err(SubmitError::OutcomeUnknown)
            }
        };
        drop(permits);
        count(&self.node.core.metrics, &result);
        answer(reply, result);
    }

    /// A refusal: it has no effect, and is told when its record is durable (AUD-1).
    pub(crate) async fn answer_alone(
        &self,
        decided: Decided<E::Reply>,
        reply: OutcomeSender<E::Reply>,
        permits: Permits,
    ) {
        let (parts, outcome) = decided.into_parts();
        let metrics = Arc::clone(&self.node.core.metrics);
        let done = Box::new(move |committed: Result<u64, CommitFailure>| {
            let _until_now = permits;
            let result = committed.map_err(SubmitError::from).and(outcome);
            count(&metrics, &result);
            answer(reply, result);
        });
        let unit = parts.into_unit(&self.residency, self.decider.generation, done);
        self.residency.unit_sent();
        if !self.node.core.committer.send(Work::one(unit)).await {
            self.residency.unit_settled();
        }
    }

    async fn rest(&mut self, rest: Rest) {
        if self.refresh().await.is_err() {
            return;
        }
        let Some(rows) = self.decider.snapshot_rows() else { return };
        let metrics = Arc::clone(&self.node.core.metrics);
        let unit = Unit {
            origin: Some((Arc::clone(&self.residency), self.decider.generation)),
            subject: None,
            home: None,
            audit: None,
            mutations: rows,
            preconditions: Vec::new(),
            outbox: Vec::new(),
            done: Box::new(move |committed| {
                let _until_now = rest;
                metrics.snapshots_written.add(u64::from(committed.is_ok()));
            }),
        };
        self.residency.unit_sent();
        if !self.node.core.committer.send(Work::one(unit)).await {
            self.residency.unit_settled();
        }
    }
}

/// A caller that is gone needs no answer; the commit stands either way.
pub(crate) fn answer<R>(reply: OutcomeSender<R>, result: Result<Outcome<R>, SubmitError>) {
    drop(reply.send(result));
}
