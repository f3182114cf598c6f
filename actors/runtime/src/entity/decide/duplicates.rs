//! Duplicate commands: detects them by command id and returns the original reply (ONCE-1).

use actors_core::{AuditDescription, Context, Decision, Entity, Header};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::MessageDigest;
use schema_types::time::Timestamp;
use schema_wire::journal::DedupeRecord;

use super::{Decided, Decider, RecentCommand, UnitParts};
use crate::entity::command::Outcome;
use crate::entity::context::NodeContext;
use crate::error::SubmitError;
use crate::rows::load;

/// An earlier execution of a command.
pub(super) struct PriorExecution {
    content: MessageDigest,
    at: Timestamp,
    /// The journal sequence of the command's first event, or 0 if it was not recorded.
    sequence: u64,
}

impl<E: Entity> Decider<E> {
    /// Looks up an earlier command with the same id, including its content digest (ONCE-1).
    pub(super) async fn find_prior_execution(
        &mut self,
        node: &NodeContext,
        header: &Header,
        key: &[u8],
    ) -> Result<Option<PriorExecution>, SubmitError> {
        if self.marked.insert_and_check_new(key) {
            return Ok(None);
        }
        let same = |known: &&RecentCommand| {
            known.command_id == header.command_id && known.source == header.source
        };
        if let Some(known) = self.recent.iter().find(same) {
            let RecentCommand { content, at, sequence, .. } = *known;
            return Ok(Some(PriorExecution { content, at, sequence }));
        }
        let snapshot = node.core.store.begin().await?;
        if let Some(limit) = self.marked.count_read() {
            Box::pin(self.marked.list(&*snapshot, &self.residency.entity, limit)).await?;
        }
        let Some(value) = snapshot.get(key).await? else { return Ok(None) };
        let record = schema_wire::journal::decode_dedupe(&value)
            .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
        let DedupeRecord { content, at, sequence, .. } = record;
        Ok(Some(PriorExecution { content, at, sequence }))
    }

    pub(super) async fn handle_duplicate(
        &self,
        node: &NodeContext,
        header: &Header,
        command: E::Command,
        known: PriorExecution,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let note = AuditDescription::new(AuditAction::Execute, "repeat");
        if let Err(denied) = self.check_access(node, header, &note) {
            return self.build_denial(node, header, denied);
        }
        let at = known.at;
        if known.content == header.content {
            let audit = self.audit(header, note, AuditOutcome::Repeated, self.sequence, 0)?;
            let again = self.reconstruct_reply(node, header, command, &known).await?;
            let (reply, sequence) = again.map_or((None, 0), |(reply, end)| (Some(reply), end));
            return Ok(Decided {
                parts: UnitParts::audit_only(audit),
                outcome: Ok(Outcome::Repeated { at, reply, sequence }),
            });
        }
        let error = SubmitError::CommandIdReused;
        let audit =
            self.audit(header, note, AuditOutcome::Rejected(error.code()), self.sequence, 0)?;
        Ok(Decided { parts: UnitParts::audit_only(audit), outcome: Err(error) })
    }

    /// Reconstructs a command's original reply by deciding it again on the state at that time. The
    /// same inputs give the same decision (DET-1), so there is no cost unless a duplicate arrives.
    async fn reconstruct_reply(
        &self,
        node: &NodeContext,
        header: &Header,
        command: E::Command,
        known: &PriorExecution,
    ) -> Result<Option<(E::Reply, u64)>, SubmitError> {
        let Some(sequence) = known.sequence.checked_sub(1) else { return Ok(None) };
        // Wait for this entity's pending commits, which are not in the store yet.
        self.residency.units_settled().await;
        let snapshot = node.core.store.begin().await?;
        let entity = self.entity();
        let Some(state) = load::load_until::<E>(&*snapshot, entity, sequence).await? else {
            return Ok(None);
        };
        let context = Context {
            entity,
            now: known.at,
            source: &header.source,
            command_id: &header.command_id,
            principal: &header.principal,
            purpose: &header.purpose,
            message: header.message,
            sequence,
        };
        // A newer release may reject a command that was originally accepted. The reply is then
        // unavailable.
        let decision =
            E::decide_in_format(&state, &context, command, node.core.barrier.form()).ok();
        let count = |events: &[E::Event]| u64::try_from(events.len()).unwrap_or(0);
        Ok(decision.map(|Decision { events, reply, .. }| (reply, sequence + count(&events))))
    }
}
