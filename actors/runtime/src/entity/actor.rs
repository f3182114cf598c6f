//! The ractor actor for one entity. It decides commands in mailbox order, updates its state
//! speculatively and passes the result to the committer. The reply is sent only once the result is
//! durable (ACK-1, ORD-1).
//!
//! The actor never waits for its own commits, except as a member of an atomic group.

mod hold;

use std::sync::Arc;

use actors_core::Entity;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use schema_env::trace::Operation;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::commit::residency::{EntityPermit, Residency};
use crate::commit::unit::{CommitFailure, Unit, Work, commit_span_outcome};
use crate::entity::command::{Outcome, OutcomeSender, PendingCommand, Permits};
use crate::entity::context::NodeContext;
use crate::entity::decide::{Decided, Decider, count};
use crate::error::SubmitError;
use crate::rows::load;

pub(crate) use hold::{HeldMember, HoldRequest};

/// A message to an entity's actor.
pub(crate) enum EntityMessage<E: Entity> {
    /// Decide a command.
    Submit(Box<PendingCommand<E>>, OutcomeSender<E::Reply>),
    /// Decide a command as a member of an atomic group and wait for the group.
    Prepare(Box<PendingCommand<E>>, OutcomeSender<E::Reply>, oneshot::Sender<Prepared>),
    /// Decide a command as a member of a group coordinated by another node.
    Hold(Box<HoldRequest<E>>),
    /// Write a snapshot if the state has changed, so that reactivation is fast.
    Rest(SnapshotPermits),
    /// Panic, to test that the failure is isolated.
    #[cfg(test)]
    Crash,
}

/// These messages must never be remotable, because a remotable actor is advertised to and mirrored
/// on every peer.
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

    /// Attaches the entity permit, which the command keeps until it completes.
    pub(crate) fn set_permit(&mut self, permit: EntityPermit) {
        if let Some(pending) = self.pending() {
            pending.permits.entity = Some(permit);
        }
    }

    /// Returns the command in this message, if any.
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

/// A member of an atomic group that has been decided and is held until the group commits or aborts.
pub(crate) struct Prepared {
    pub(crate) unit: Unit,
    /// The channel on which the coordinator reports whether the group became durable.
    pub(crate) verdict: oneshot::Sender<Result<(), CommitFailure>>,
}

/// The permits that the passivator keeps until a snapshot is durable. They keep the entity resident
/// and limit the number of concurrent snapshots (LIM-1).
pub(crate) struct SnapshotPermits {
    pub(crate) _entity: EntityPermit,
    pub(crate) _snapshot: OwnedSemaphorePermit,
}

/// The actor behaviour; the state is in [`Resident`].
pub(crate) struct EntityActor<E: Entity>(pub(crate) std::marker::PhantomData<fn() -> E>);

/// The actor's startup arguments.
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
            // Box the futures. Otherwise every actor would reserve twice the size of the largest
            // one, even while idle.
            EntityMessage::Submit(pending, reply) => {
                Box::pin(resident.submit(*pending, reply)).await;
            }
            EntityMessage::Prepare(pending, reply, prepared) => {
                Box::pin(resident.prepare(*pending, reply, prepared)).await;
            }
            EntityMessage::Hold(request) => Box::pin(resident.hold(*request)).await,
            EntityMessage::Rest(rest) => Box::pin(resident.write_idle_snapshot(rest)).await,
            #[cfg(test)]
            EntityMessage::Crash => panic!("crashed by a test"),
        }
        Ok(())
    }
}

impl<E: Entity> Resident<E> {
    /// Reloads the state if a failed commit invalidated the speculative state.
    pub(crate) async fn refresh(&mut self) -> Result<(), SubmitError> {
        if self.residency.is_held() {
            // The node shut down before the group's verdict was known.
            return Err(SubmitError::ShuttingDown);
        }
        if self.residency.is_discarded(self.decider.generation) {
            Box::pin(self.reload()).await?;
        }
        Ok(())
    }

    async fn reload(&mut self) -> Result<(), SubmitError> {
        // Wait for the queued commits that build on the invalid state to fail. The store is then up
        // to date.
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
            return send_outcome(reply, Err(error));
        }
        let Some(permit) = self.node.core.committer.reserve().await else {
            return send_outcome(reply, Err(SubmitError::ShuttingDown));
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
                        span.end(commit_span_outcome(&committed));
                    }
                    let result = committed.map_err(SubmitError::from).and(outcome);
                    count(&metrics, &result);
                    send_outcome(reply, result);
                });
                let erases = parts.erases();
                let mut unit = parts.into_unit(&self.residency, self.decider.generation, done);
                if is_recorded {
                    // The access was already audited, so no audit record is written. The reply
                    // still waits until the state that it reports is durable (ACK-1).
                    unit.audit = None;
                }
                self.residency.unit_sent();
                permit.send(Work::one(unit));
                if erases {
                    // Force the next command to reload from the store, where the entity no longer
                    // exists.
                    self.residency.units_settled().await;
                    self.residency.discard(self.decider.generation);
                }
            }
            Err(error) => send_outcome(reply, Err(error)),
        }
    }

    /// Decides a command and passes its writes to the group's coordinator. Blocks until the group
    /// commits or aborts, so that no other command is decided on state that may be rolled back.
    async fn prepare(
        &mut self,
        pending: PendingCommand<E>,
        reply: OutcomeSender<E::Reply>,
        prepared: oneshot::Sender<Prepared>,
    ) {
        let PendingCommand { envelope, attachments, permits, .. } = pending;
        if let Err(error) = self.refresh().await {
            return send_outcome(reply, Err(error));
        }
        let before = self.decider.savepoint();
        let decided = match self.decider.decide(&self.node, envelope, attachments).await {
            Ok(decided) => decided,
            Err(error) => return send_outcome(reply, Err(error)),
        };
        if decided.is_refused() {
            return self.commit_rejection(decided, reply, permits).await;
        }
        let (parts, outcome) = decided.into_parts();
        let (verdict, settled) = oneshot::channel();
        let unit = parts.into_unit(&self.residency, self.decider.generation, Box::new(|_| {}));
        if prepared.send(Prepared { unit, verdict }).is_err() {
            self.decider.restore(before);
            return send_outcome(reply, Err(SubmitError::OutcomeUnknown));
        }
        let result = match settled.await {
            Ok(Ok(())) => outcome,
            Ok(Err(failure)) => {
                self.decider.restore(before);
                Err(failure.into())
            }
            // The coordinator was dropped before it submitted the group, so nothing took effect.
            Err(_) => {
                self.decider.restore(before);
                Err(SubmitError::OutcomeUnknown)
            }
        };
        drop(permits);
        count(&self.node.core.metrics, &result);
        send_outcome(reply, result);
    }

    /// Commits a rejection outside the group. It has no effect, and the reply is sent once its
    /// audit record is durable (AUD-1).
    pub(crate) async fn commit_rejection(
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
            send_outcome(reply, result);
        });
        let unit = parts.into_unit(&self.residency, self.decider.generation, done);
        self.residency.unit_sent();
        if !self.node.core.committer.send(Work::one(unit)).await {
            self.residency.unit_settled();
        }
    }

    async fn write_idle_snapshot(&mut self, rest: SnapshotPermits) {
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

/// Sends a reply. The caller may have stopped waiting, which does not affect the commit.
pub(crate) fn send_outcome<R>(reply: OutcomeSender<R>, result: Result<Outcome<R>, SubmitError>) {
    drop(reply.send(result));
}
