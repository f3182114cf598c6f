//! State shared by all higher layers: the store, clock, configuration, metrics and local shards,
//! and the committer's input and output queues.

use std::sync::Arc;

use actors_core::{Entity, RecordFormat};
use actors_store::{Mutation, Store};
use bytes::Bytes;
use schema_env::Clock;
use schema_types::audit::AuditDraft;
use schema_types::ids::{EntityId, EntityKind, ShardId};
use schema_types::time::Timestamp;
use schema_wire::patient_set::PatientSet;
use tokio::sync::oneshot;

use crate::commit::admission::{Admission, Permit, Urgency};
use crate::commit::committer::CommitterHandle;
use crate::commit::form_barrier::FormatBarrier;
use crate::commit::lifecycle::Lifecycle;
use crate::commit::marks::{Marks, Renewal};
use crate::commit::outbox_queue::OutboxQueue;
use crate::commit::shards::ServedShards;
use crate::commit::unit::{CommitFailure, PreparedAudit, Unit, Work};
use crate::config::RuntimeConfig;
use crate::error::SubmitError;
use crate::limits::{GROUP_PAUSE_MS, NAME_BYTES_MAX, TOUCHED_MAX};
use crate::metrics::Metrics;
use crate::rows::disclosures;
use crate::rows::time_index::Generation;

/// The core of a node.
pub(crate) struct Core {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) config: RuntimeConfig,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) lifecycle: Arc<Lifecycle>,
    /// The shards that this node serves.
    pub(crate) served: Arc<ServedShards>,
    /// The fencing tokens ("marks") of the served shards. An atomic group with a member in one of
    /// these shards commits only if the stored mark still matches.
    pub(crate) marks: Marks,
    pub(crate) admission: Arc<Admission>,
    pub(crate) committer: CommitterHandle,
    /// Messages whose originating transaction is durable.
    pub(crate) outbox: OutboxQueue,
    /// The current generation of the time index (see `rows/time_index/generation.rs`).
    pub(crate) generation: Generation,
    pub(crate) barrier: FormatBarrier,
}

impl Core {
    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::from_unix_micros(self.clock.wall_unix_micros())
    }

    /// Records that the store has stopped permanently, if the error indicates this.
    pub(crate) fn record_store_stop(&self, error: &SubmitError) {
        if let SubmitError::StoreStopped { reason } = error {
            self.lifecycle.record_stopped(reason);
        }
    }

    /// Returns the shard of a local entity.
    ///
    /// # Errors
    /// Returns [`SubmitError::NotServed`] if this node does not serve the entity's shard.
    pub(crate) fn shard_of(&self, entity: &EntityId) -> Result<ShardId, SubmitError> {
        let shard = self.served.shard_of(entity.hash());
        shard.ok_or(SubmitError::NotServed { shard: None })
    }

    /// Converts a command to a format version that every node in the cluster can read (UPG-1).
    ///
    /// # Errors
    /// Returns [`SubmitError::Rejected`] if the command cannot be used until the upgrade has
    /// finished.
    pub(crate) fn convert_to_format<E: Entity>(
        &self,
        command: &mut E::Command,
    ) -> Result<(), SubmitError> {
        match self.barrier.form() {
            RecordFormat::Fourth | RecordFormat::Fifth => Ok(()),
            form @ (RecordFormat::First | RecordFormat::Second | RecordFormat::Third) => {
                Ok(E::convert_to_format(command, form)?)
            }
        }
    }

    /// Admits a command to the node (LIM-1).
    ///
    /// # Errors
    /// Returns [`SubmitError::Overloaded`] if the node has no capacity.
    pub(crate) fn admit(&self, urgency: Urgency) -> Result<Permit, SubmitError> {
        let entered = self.admission.enter(urgency);
        entered.inspect_err(|_| self.metrics.commands_overloaded.add(1))
    }

    /// Commits rows that belong to an entity but are not part of a decision. This node must own the
    /// entity's shard.
    ///
    /// # Errors
    /// Returns [`SubmitError`] on failure. Nothing was written unless the error is
    /// [`SubmitError::OutcomeUnknown`].
    pub(crate) async fn commit_rows(
        &self,
        subject: &EntityId,
        rows: Vec<Mutation>,
    ) -> Result<(), SubmitError> {
        self.commit_unit(Some(subject.clone()), None, rows).await
    }

    /// Commits rows with an audit record (AUD-1) to a local shard.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Core::commit_rows`].
    pub(crate) async fn record(
        &self,
        audit: &AuditDraft,
        rows: Vec<Mutation>,
    ) -> Result<(), SubmitError> {
        self.commit_unit(None, Some(prepare(audit)?), rows).await
    }

    /// Commits an audit record, indexed under several entities, to a local shard.
    ///
    /// # Errors
    /// Fails under the same conditions as [`Core::commit_rows`], or with [`SubmitError::TooLarge`]
    /// if there are more than [`TOUCHED_MAX`] entities.
    pub(crate) async fn record_touching(
        &self,
        audit: &AuditDraft,
        touched: &[EntityId],
    ) -> Result<(), SubmitError> {
        if touched.len() > TOUCHED_MAX {
            return Err(SubmitError::TooLarge { bytes: touched.len() });
        }
        check_names(audit)?;
        // Split the set of entities: a node of an earlier release may forward a set that is too
        // large for one audit record.
        for part in disclosures::parts(touched) {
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
        // Earlier releases ignore the patient set and do not read the bucket index rows, so index
        // the record under each patient while such a release may be running (UPG-1).
        let has_buckets = self.barrier.form() >= RecordFormat::Fifth;
        indexed.extend(if has_buckets { disclosures::indexed_under(patients) } else { patients });
        let record = schema_wire::audit::encode_disclosure(audit, &set);
        let prepared = PreparedAudit::of_record(audit.entity.clone(), &record)?;
        Ok(PreparedAudit { touched: indexed, ..prepared })
    }

    /// Fences off pending atomic groups by replacing a shard's fencing token. Retries until no
    /// group prepared under the token `given` can commit or, if that is `None`, no group prepared
    /// so far. Returns `false` if the node shuts down first.
    pub(crate) async fn fence_pending_groups(&self, shard: ShardId, given: Option<&Bytes>) -> bool {
        loop {
            match self.marks.renew(&self.store, shard, given).await {
                Ok(Renewal::Done) => {
                    self.metrics.group_marks_renewed.add(1);
                    return true;
                }
                Ok(Renewal::NotOurs) => return true,
                Err(error) => {
                    self.record_store_stop(&error);
                    tracing::debug!(code = %error.code(), "failed to renew the fencing mark of a \
                        shard; retrying");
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

/// Checks the lengths of names against the limit for audit records (LIM-1).
fn check_names(audit: &AuditDraft) -> Result<(), SubmitError> {
    let names = [audit.source.as_str(), audit.command_id.as_str(), audit.principal.as_str()];
    let others = [audit.purpose.as_str(), audit.operation.as_str()];
    match names.iter().chain(&others).map(|name| name.len()).max() {
        Some(bytes) if bytes > NAME_BYTES_MAX => Err(SubmitError::TooLarge { bytes }),
        Some(_) | None => Ok(()),
    }
}
