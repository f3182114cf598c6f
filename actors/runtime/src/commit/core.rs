//! What every room above works with: store and clock, the settings and counters of the node, the
//! shards that it has, and the way in and out of the committer.

use std::sync::Arc;

use actors_core::{Entity, RecordForm};
use actors_store::{Mutation, Store};
use bytes::Bytes;
use node_env::Clock;
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, EntityKind, ShardId};
use schema_types::time::Timestamp;
use schema_wire::patient_set::PatientSet;
use tokio::sync::oneshot;

use crate::commit::admission::{Admission, Permit, Urgency};
use crate::commit::committer::CommitterHandle;
use crate::commit::form_barrier::FormBarrier;
use crate::commit::lifecycle::Lifecycle;
use crate::commit::marks::{Marks, Renewal};
use crate::commit::outbox_queue::OutboxQueue;
use crate::commit::shards::Served;
use crate::commit::unit::{CommitFailure, PreparedAudit, Unit, Work};
use crate::config::RuntimeConfig;
use crate::error::SubmitError;
use crate::limits::{GROUP_PAUSE_MS, NAME_BYTES_MAX, TOUCHED_MAX};
use crate::metrics::Metrics;
use crate::rows::disclosed;
use crate::rows::moments::Generation;

/// The core of a node.
pub(crate) struct Core {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) config: RuntimeConfig,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) lifecycle: Arc<Lifecycle>,
    /// The shards that are here.
    pub(crate) served: Arc<Served>,
    /// What groups with members in those shards must find in the store.
    pub(crate) marks: Marks,
    pub(crate) admission: Arc<Admission>,
    pub(crate) committer: CommitterHandle,
    /// Messages whose cause is durable.
    pub(crate) outbox: OutboxQueue,
    /// The generation of rows by time.
    pub(crate) generation: Generation,
    pub(crate) barrier: FormBarrier,
}

impl Core {
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.clock.wall_unix_micros())
    }

    /// Notes that the store stopped for good, when an error says so.
    pub(crate) fn note(&self, error: &SubmitError) {
        if let SubmitError::StoreStopped { reason } = error {
            self.lifecycle.note_stopped(reason);
        }
    }

    /// The shard of an entity, if it is here.
    ///
    /// # Errors
    /// [`SubmitError::NotServed`].
    pub(crate) fn shard_of(&self, entity: &EntityId) -> Result<ShardId, SubmitError> {
        let shard = self.served.shard_of(entity.hash());
        shard.ok_or(SubmitError::NotServed { shard: None })
    }

    /// Words a command so that every node that may get it understands it (UPG-1).
    ///
    /// # Errors
    /// [`SubmitError::Rejected`] when it has to wait for the end of an upgrade.
    pub(crate) fn put_in_form<E: Entity>(
        &self,
        command: &mut E::Command,
    ) -> Result<(), SubmitError> {
        match self.barrier.form() {
            RecordForm::Fourth | RecordForm::Fifth => Ok(()),
            form @ (RecordForm::First | RecordForm::Second | RecordForm::Third) => {
                Ok(E::put_in_form(command, form)?)
            }
        }
    }

    /// Admits a command to the node (LIM-1).
    ///
    /// # Errors
    /// [`SubmitError::Overloaded`].
    pub(crate) fn admit(&self, urgency: Urgency) -> Result<Permit, SubmitError> {
        let entered = self.admission.enter(urgency);
        entered.inspect_err(|_| self.metrics.commands_overloaded.add(1))
    }

    /// Commits rows that belong to no decision but to an entity, whose shard must be ours.
    ///
    /// # Errors
    /// [`SubmitError`]; nothing was done unless it is [`SubmitError::OutcomeUnknown`].
    pub(crate) async fn commit_rows(
        &self,
        subject: &EntityId,
        rows: Vec<Mutation>,
    ) -> Result<(), SubmitError> {
        self.commit_unit(Some(subject.clone()), None, rows).await
    }

    /// Commits rows with an audit record (AUD-1) of a shard that is here.
    ///
    /// # Errors
    /// Like [`Core::commit_rows`].
    pub(crate) async fn record(
        &self,
        audit: &AuditDraft,
        rows: Vec<Mutation>,
    ) -> Result<(), SubmitError> {
        self.commit_unit(None, Some(prepare(audit)?), rows).await
    }

    /// Commits an audit record by which several entities are found, of a shard that is here.
    ///
    /// # Errors
    /// Like [`Core::commit_rows`]; [`SubmitError::TooLarge`] beyond [`TOUCHED_MAX`] entities.
    pub(crate) async fn record_touching(
        &self,
        audit: &AuditDraft,
        touched: &[EntityId],
    ) -> Result<(), SubmitError> {
        if touched.len() > TOUCHED_MAX {
            return Err(SubmitError::TooLarge { bytes: touched.len() });
        }
        check_names(audit)?;
        // A node of an earlier release forwards sets that may exceed one record.
        for part in disclosed::parts(touched) {
            let prepared = self.prepare_disclosure(audit, part)?;
            self.commit_unit(None, Some(prepared), Vec::new()).await?;
        }
        Ok(())
    }

    fn prepare_disclosure(
        &self,
        audit: &AuditDraft,
        touched: Vec<EntityId>,
    ) -> Result<PreparedAudit, SubmitError> {
        let is_listed = |one: &EntityId| {
            one.kind() == EntityKind::Patient && one.tenant() == audit.entity.tenant()
        };
        let (patients, mut indexed): (Vec<_>, Vec<_>) =
            touched.into_iter().filter(|one| *one != audit.entity).partition(is_listed);
        let set = PatientSet::of(patients.iter().map(EntityId::key))
            .map_err(|_| SubmitError::TooLarge { bytes: patients.len() })?;
        // Earlier releases ignore the set, and do not look for index rows of buckets (UPG-1).
        let has_buckets = self.barrier.form() >= RecordForm::Fifth;
        indexed.extend(if has_buckets { disclosed::indexed_under(patients) } else { patients });
        let record = schema_wire::audit::encode_disclosure(audit, &set);
        let prepared = PreparedAudit::of_record(audit.entity.clone(), &record)?;
        Ok(PreparedAudit { touched: indexed, ..prepared })
    }

    /// Makes sure that no group commits that relies on a mark, trying until it is so. Without a
    /// `given` mark, on any. `false` when the node ends first.
    pub(crate) async fn stop_waiting(&self, shard: ShardId, given: Option<&Bytes>) -> bool {
        loop {
            match self.marks.renew(&self.store, shard, given).await {
                Ok(Renewal::Done) => {
                    self.metrics.group_marks_renewed.add(1);
                    return true;
                }
                Ok(Renewal::NotOurs) => return true,
                Err(error) => {
                    self.note(&error);
                    tracing::debug!(code = %error.code(), "the mark of a shard is not renewed yet");
                }
            }
            if !self.lifecycle.wait_ms(GROUP_PAUSE_MS).await {
                return false;
            }
        }
    }

    async fn commit_unit(
        &self,
        subject: Option<EntityId>,
        audit: Option<PreparedAudit>,
        mutations: Vec<Mutation>,
    ) -> Result<(), SubmitError> {
        let (sender, settled) = oneshot::channel();
        let unit = Unit {
            origin: None,
            subject,
            home: None,
            audit,
            mutations,
            preconditions: Vec::new(),
            outbox: Vec::new(),
            done: Box::new(move |result: Result<u64, CommitFailure>| drop(sender.send(result))),
        };
        if !self.committer.send(Work::one(unit)).await {
            return Err(SubmitError::ShuttingDown);
        }
        match settled.await {
            Ok(result) => result.map(|_| ()).map_err(SubmitError::from),
            Err(_) => Err(SubmitError::OutcomeUnknown),
        }
    }
}

fn prepare(audit: &AuditDraft) -> Result<PreparedAudit, SubmitError> {
    check_names(audit)?;
    PreparedAudit::new(audit)
}

/// Names go into audit records, which have limits of their own (LIM-1).
fn check_names(audit: &AuditDraft) -> Result<(), SubmitError> {
    let names = [audit.source.as_str(), audit.command_id.as_str(), audit.principal.as_str()];
    let others = [audit.purpose.as_str(), audit.operation.as_str()];
    match names.iter().chain(&others).map(|name| name.len()).max() {
        Some(bytes) if bytes > NAME_BYTES_MAX => Err(SubmitError::TooLarge { bytes }),
        Some(_) | None => Ok(()),
    }
}
