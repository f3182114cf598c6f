//! Commands that were decided before: found by their name, answered as the first time (ONCE-1).

use actors_core::{AuditNote, Context, Decision, Entity, Header};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::ids::MessageDigest;
use schema_types::time::Timestamp;
use schema_wire::journal::DedupeRecord;

use super::{Decided, Decider, Remembered, UnitParts};
use crate::entity::command::Outcome;
use crate::entity::context::NodeContext;
use crate::error::SubmitError;
use crate::rows::load;

/// A command that was decided before.
pub(super) struct Known {
    content: MessageDigest,
    at: Timestamp,
    /// The place of its first event; 0 when that was not noted.
    sequence: u64,
}

impl<E: Entity> Decider<E> {
    /// Whether a command of this name was decided before, and with which content (ONCE-1).
    pub(super) async fn done_before(
        &mut self,
        node: &NodeContext,
        header: &Header,
        key: &[u8],
    ) -> Result<Option<Known>, SubmitError> {
        if self.marked.takes_as_new(key) {
            return Ok(None);
        }
        let same = |known: &&Remembered| {
            known.command_id == header.command_id && known.source == header.source
        };
        if let Some(known) = self.recent.iter().find(same) {
            let Remembered { content, at, sequence, .. } = *known;
            return Ok(Some(Known { content, at, sequence }));
        }
        let snapshot = node.core.store.begin().await?;
        if let Some(limit) = self.marked.count_read() {
            Box::pin(self.marked.list(&*snapshot, &self.residency.entity, limit)).await?;
        }
        let Some(value) = snapshot.get(key).await? else { return Ok(None) };
        let record = schema_wire::journal::decode_dedupe(&value)
            .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
        let DedupeRecord { content, at, sequence, .. } = record;
        Ok(Some(Known { content, at, sequence }))
    }

    pub(super) async fn repeated(
        &self,
        node: &NodeContext,
        header: &Header,
        command: E::Command,
        known: Known,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let note = AuditNote::new(AuditAction::Execute, "repeat");
        if let Err(denied) = self.check_access(node, header, &note) {
            return self.denied(node, header, denied);
        }
        let at = known.at;
        if known.content == header.content {
            let audit = self.audit(header, note, AuditOutcome::Repeated, (self.sequence, 0))?;
            let again = self.decided_again(node, header, command, &known).await?;
            let (reply, sequence) = again.map_or((None, 0), |(reply, end)| (Some(reply), end));
            return Ok(Decided {
                parts: UnitParts::audit_only(audit),
                outcome: Ok(Outcome::Repeated { at, reply, sequence }),
            });
        }
        let error = SubmitError::CommandIdReused;
        let audit =
            self.audit(header, note, AuditOutcome::Rejected(error.code()), (self.sequence, 0))?;
        Ok(Decided { parts: UnitParts::audit_only(audit), outcome: Err(error) })
    }

    /// What a command was answered the first time: decided again on the state that it met, since
    /// the same arguments give the same decision (DET-1). Costs nothing where nobody repeats.
    async fn decided_again(
        &self,
        node: &NodeContext,
        header: &Header,
        command: E::Command,
        known: &Known,
    ) -> Result<Option<(E::Reply, u64)>, SubmitError> {
        let Some(sequence) = known.sequence.checked_sub(1) else { return Ok(None) };
        // What is still in flight is not in the store.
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
        // Refused now, though done then: a newer release decides otherwise, and the answer is lost.
        let decision = E::decide_in_form(&state, &context, command, node.core.barrier.form()).ok();
        let count = |events: &[E::Event]| u64::try_from(events.len()).unwrap_or(0);
        Ok(decision.map(|Decision { events, reply, .. }| (reply, sequence + count(&events))))
    }
}
