//! Decides an entity's commands and builds everything that must be in the same commit: journal
//! rows, audit record, idempotency record, outbox messages, timers, indexes, resources and
//! snapshot.

mod access;
mod duplicates;
mod erase;
mod idempotency_filter;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use actors_core::{
    AuditDescription, ConsentChange, Context, Decision, Effect, Entity, Envelope, Header,
};
use actors_store::{Mutation, keys};
use bytes::Bytes;
use idempotency_filter::IdempotencyFilter;
use schema_env::always;
use schema_types::audit::{AuditDraft, AuditOutcome};
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use schema_types::time::Timestamp;
use schema_wire::journal::{DedupeOutcome, DedupeRecord};

use crate::commit::held_unit::HeldUnit;
use crate::commit::marks::Guard;
use crate::commit::residency::Residency;
use crate::commit::unit::{Completion, OutboxSend, Precondition, PreparedAudit, Unit};
use crate::entity::command::{Attachments, Outcome};
use crate::entity::context::NodeContext;
use crate::entity::row_builder::{RowBuilder, pack_contiguously, touches_timers};
use crate::error::SubmitError;
use crate::limits::{RECENT_COMMANDS_KEPT, SENDS_PER_COMMAND_MAX};
use crate::metrics::Metrics;
use crate::rows::live::{self, LastRow};
use crate::rows::load::{self, Loaded};
use crate::rows::time_index::JournalWatermark;
use crate::rows::timers::load_timers;
use crate::rows::{blob, entity_ref};

/// An entity's speculative state, which includes events not yet committed, and the data needed to
/// decide commands on it.
pub(crate) struct Decider<E: Entity> {
    residency: Arc<Residency>,
    state: E::State,
    sequence: u64,
    snapshot_interval_events: u32,
    /// Incremented on each reload. Pending writes of an older generation cannot commit.
    pub(crate) generation: u64,
    /// Recently decided commands whose idempotency records may not be durable yet.
    recent: VecDeque<RecentCommand>,
    /// A filter of the commands that may have an idempotency record.
    marked: IdempotencyFilter,
    /// The size in bytes of the journal rows written since the last snapshot, and of that snapshot.
    journal_bytes: usize,
    snapshot_bytes: usize,
    /// The entity's last row in the live query index.
    live_row: LastRow,
    /// The latest in-order effective time in the journal, used to build time index rows.
    line: JournalWatermark,
    /// Due times by timer name, loaded at the first use.
    timers: Option<BTreeMap<String, i64>>,
}

#[derive(Clone)]
struct RecentCommand {
    /// The command's position among the commits (units) that this entity has submitted. The
    /// idempotency record is durable once this many have completed.
    unit: u64,
    source: SourceId,
    command_id: CommandId,
    content: MessageDigest,
    at: Timestamp,
    /// The journal sequence of the command's first event.
    sequence: u64,
}

/// The state to restore if an atomic group fails.
pub(crate) struct Savepoint<S> {
    state: S,
    sequence: u64,
    events_since_snapshot: u32,
    journal_bytes: usize,
    line: JournalWatermark,
    timers: Option<BTreeMap<String, i64>>,
    recent: VecDeque<RecentCommand>,
}

/// The parts of a decision that are written to the store.
pub(crate) struct UnitParts {
    audit: PreparedAudit,
    mutations: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    outbox: Vec<OutboxSend>,
    /// Whether the commit destroys the entity's encryption key.
    erases: bool,
}

/// A decision that is ready for the committer.
pub(crate) struct Decided<R> {
    parts: UnitParts,
    outcome: Result<Outcome<R>, SubmitError>,
}

impl<R> Decided<R> {
    pub(crate) fn into_parts(self) -> (UnitParts, Result<Outcome<R>, SubmitError>) {
        (self.parts, self.outcome)
    }

    pub(crate) const fn is_refused(&self) -> bool {
        self.outcome.is_err()
    }
}

impl UnitParts {
    /// Splits the decision into the writes that another node commits for an atomic group, and the
    /// outbox messages that this node delivers after that commit.
    pub(crate) fn into_held(self, guard: Guard) -> (HeldUnit, Vec<OutboxSend>) {
        let Self { audit, mutations, preconditions, outbox, erases: _ } = self;
        let PreparedAudit { entity, leaf, .. } = audit;
        let record = Bytes::copy_from_slice(leaf.record());
        (HeldUnit::new(entity, record, mutations, preconditions, guard), outbox)
    }

    /// Adds the precondition that the journal has not grown since the decision, so that no sequence
    /// is written twice.
    pub(crate) fn require_journal_end<S>(&mut self, entity: &EntityId, before: &Savepoint<S>) {
        let next = keys::journal(entity_ref(entity), before.sequence + 1);
        self.preconditions.push(Precondition::Absent(next));
    }

    pub(crate) fn into_unit(
        self,
        residency: &Arc<Residency>,
        generation: u64,
        done: Completion,
    ) -> Unit {
        Unit {
            origin: Some((Arc::clone(residency), generation)),
            subject: None,
            home: None,
            audit: Some(self.audit),
            mutations: self.mutations,
            preconditions: self.preconditions,
            outbox: self.outbox,
            done,
        }
    }
}

impl<E: Entity> Decider<E> {
    pub(crate) fn new(
        residency: Arc<Residency>,
        loaded: Loaded<E::State>,
        node: &NodeContext,
    ) -> Self {
        residency.set_events_since_snapshot(loaded.events_since_snapshot);
        Self {
            residency,
            state: loaded.state,
            sequence: loaded.sequence,
            snapshot_interval_events: node.core.config.snapshot_interval_events,
            generation: 1,
            recent: VecDeque::new(),
            marked: IdempotencyFilter::default(),
            journal_bytes: 0,
            snapshot_bytes: 0,
            live_row: LastRow::Unknown,
            line: JournalWatermark::default(),
            timers: None,
        }
    }

    /// Resets to the state loaded from the store after a failed commit.
    pub(crate) fn reset(&mut self, loaded: Loaded<E::State>) {
        self.state = loaded.state;
        self.sequence = loaded.sequence;
        self.residency.set_events_since_snapshot(loaded.events_since_snapshot);
        self.generation += 1;
        self.live_row = LastRow::Unknown;
        self.recent.clear();
        self.line = JournalWatermark::default();
        self.timers = None;
        self.marked = IdempotencyFilter::default();
    }

    fn entity(&self) -> &EntityId {
        &self.residency.entity
    }

    pub(crate) fn savepoint(&self) -> Savepoint<E::State> {
        Savepoint {
            state: self.state.clone(),
            sequence: self.sequence,
            events_since_snapshot: self.residency.events_since_snapshot(),
            journal_bytes: self.journal_bytes,
            line: self.line,
            timers: self.timers.clone(),
            recent: self.recent.clone(),
        }
    }

    pub(crate) fn restore(&mut self, mark: Savepoint<E::State>) {
        self.state = mark.state;
        self.sequence = mark.sequence;
        self.residency.set_events_since_snapshot(mark.events_since_snapshot);
        self.journal_bytes = mark.journal_bytes;
        self.live_row = LastRow::Unknown;
        self.line = mark.line;
        self.timers = mark.timers;
        self.recent = mark.recent;
    }

    /// Decides a command and folds its events into the speculative state.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read or bodies cannot be staged. The command
    /// then has no effect.
    pub(crate) async fn decide(
        &mut self,
        node: &NodeContext,
        envelope: Envelope<E::Command>,
        attachments: Attachments,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let Envelope { header, command } = envelope;
        let consent_change = E::consent_change(&command);
        if let Some(search) = self.merge_to_read(&header) {
            Box::pin(self.read_merge(node, search)).await?;
        }
        let done_key = attachments.once.then(|| self.idempotency_key(&header));
        if let Some(key) = &done_key
            && let Some(known) = self.find_prior_execution(node, &header, key).await?
        {
            return Box::pin(self.handle_duplicate(node, &header, command, known)).await;
        }
        let context = Context {
            entity: self.entity(),
            now: header.now,
            source: &header.source,
            command_id: &header.command_id,
            principal: &header.principal,
            purpose: &header.purpose,
            message: header.message,
            sequence: self.sequence,
        };
        let withheld = match E::is_question(&command) {
            true => self.redacted_state(node, &header),
            false => None,
        };
        let written = E::labels_written(&self.state, &command);
        // Skip the check for withheld data if the command changes only consents: the policies alone
        // decide who may record a consent, even in a labelled record.
        let is_blind =
            consent_change != ConsentChange::Only && self.changes_withheld(node, &header, &command);
        let command = self.with_labels_kept(node, &header, command);
        let state = withheld.as_ref().unwrap_or(&self.state);
        let decided = E::decide_in_format(state, &context, command, node.core.barrier.form());
        // Check access even if the command was rejected, because the rejection could reveal data.
        let note = decided.as_ref().map_or_else(|rejection| &rejection.audit, |one| &one.audit);
        if consent_change != ConsentChange::Only
            && let Err(denied) = self.check_access_to(node, &header, note, written)
        {
            return self.build_denial(node, &header, denied);
        }
        if is_blind {
            return self.denied_by_label(node, &header, note);
        }
        if consent_change != ConsentChange::None
            && let Err(denied) = self.check_consent_change(node, &header, note)
        {
            return match self.may_know_entity_exists(node, &header) {
                true => self.build_rejection(&header, denied),
                false => self.build_denial(node, &header, denied),
            };
        }
        let decision = match decided {
            Ok(decision) => self.with_visible_alerts(node, &header, decision),
            Err(rejection) => return self.build_rejection(&header, rejection),
        };
        if erase::erases(&decision)
            && let Some(rejection) =
                Box::pin(self.check_erasable(node, decision.audit.clone())).await?
        {
            return self.build_rejection(&header, rejection);
        }
        self.take_effect(node, header, done_key, decision, attachments).await
    }

    fn idempotency_key(&self, header: &Header) -> Bytes {
        let id = header.command_id.as_str().as_bytes();
        keys::command_done(entity_ref(self.entity()), header.source.as_str(), id)
    }

    /// Builds the audit record of a decision. It is encoded and hashed here to offload the
    /// committer.
    fn audit(
        &self,
        header: &Header,
        note: AuditDescription,
        outcome: AuditOutcome,
        sequence: u64,
        events: usize,
    ) -> Result<PreparedAudit, SubmitError> {
        PreparedAudit::new(&AuditDraft {
            at: header.now,
            principal: header.principal.clone(),
            purpose: header.purpose.clone(),
            action: note.action,
            entity: self.entity().clone(),
            operation: note.operation,
            outcome,
            source: header.source.clone(),
            command_id: header.command_id.clone(),
            message: header.message,
            sequence,
            events: u32::try_from(events).unwrap_or(u32::MAX),
            client: header.client,
        })
    }

    async fn take_effect(
        &mut self,
        node: &NodeContext,
        header: Header,
        done_key: Option<Bytes>,
        decision: Decision<E>,
        attachments: Attachments,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let erases = erase::erases(&decision);
        let Decision { events, effects, reply, audit: note } = decision;
        let count = events.len();
        let sends = effects.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count();
        debug_assert!(sends <= SENDS_PER_COMMAND_MAX || count > 1);
        let sends = sends > 0;
        // An outbox message's id is derived from the sequence of its command's first event.
        always!(count > 0 || !sends, "ONCE-1", "what sends a message has an event to name it by");
        let sequence = self.sequence + u64::try_from(count).unwrap_or(0);
        // Run all fallible steps first, so that a failure cannot leave the state partly updated.
        let audit = self.audit(&header, note, AuditOutcome::Done, sequence, count)?;
        let touches_timers = touches_timers(&effects);
        let mut timers = match &self.timers {
            Some(timers) if touches_timers => timers.clone(),
            None if touches_timers => {
                let snapshot = node.core.store.begin().await?;
                Box::pin(load_timers(&*snapshot, self.entity())).await?
            }
            Some(_) | None => BTreeMap::new(),
        };
        let entity = self.entity().clone();
        if self.line.is_worth_looking_up() {
            let snapshot = node.core.store.begin().await?;
            Box::pin(self.line.look_up::<E>(&*snapshot, &entity)).await?;
        }
        let mut builder = RowBuilder::new(&entity, node.core.shard_of(&entity)?, self.sequence + 1);
        // Add the attached rows first. They clear the row of a fired timer, and the timer's own
        // command must be able to set the timer again afterwards.
        builder.extend(attachments.rows);
        builder.journal::<E>(&header, &events);
        builder.effects(header.now, effects, &mut timers);
        if let Some(key) = done_key {
            builder.push(Mutation::set(key, encode_idempotency_record(&header, self.sequence + 1)));
        }
        if let (Some(raw), Some(digest)) = (&attachments.archive, header.message) {
            builder.archive(digest, raw);
        }
        let (mut mutations, staged, outbox) = builder.finish();
        if !staged.is_empty() {
            Box::pin(blob::stage(&node.core.store, staged)).await?;
        }
        if touches_timers {
            self.timers = Some(timers);
        }
        for event in &events {
            E::evolve(&mut self.state, event);
        }
        mutations.extend(self.event_index_rows(node, header.now, &events));
        let first_sequence = std::mem::replace(&mut self.sequence, sequence) + 1;
        let behind = self.residency.events_since_snapshot();
        let behind = behind.saturating_add(u32::try_from(count).unwrap_or(u32::MAX));
        self.residency.set_events_since_snapshot(behind);
        node.core.metrics.events_recorded.add(u64::try_from(count).unwrap_or(0));
        self.journal_bytes += mutations.iter().map(Mutation::size_bytes).sum::<usize>();
        if self.is_snapshot_due() {
            mutations.extend(self.snapshot_rows().unwrap_or_default());
            node.core.metrics.snapshots_written.add(1);
        }
        if attachments.once {
            self.remember(&header, first_sequence);
        }
        let (mutations, preconditions) = (pack_contiguously(mutations), attachments.preconditions);
        let parts = UnitParts { audit, mutations, preconditions, outbox, erases };
        Ok(Decided { parts, outcome: Ok(Outcome::Done { reply, sequence: self.sequence }) })
    }

    /// Returns the index rows for newly applied events: the time index and the live query index.
    fn event_index_rows(
        &mut self,
        node: &NodeContext,
        now: Timestamp,
        events: &[E::Event],
    ) -> Vec<Mutation> {
        if events.is_empty() {
            return Vec::new();
        }
        let entity = &self.residency.entity;
        let mut rows = self.line.rows::<E>(
            entity,
            self.sequence + 1,
            now,
            node.core.generation.number(),
            events,
        );
        rows.extend(live::changed_row::<E>(entity, &self.state, &mut self.live_row));
        rows
    }

    /// Returns whether a snapshot is due. This requires enough events since the last snapshot, and
    /// the journal must have grown by at least that snapshot's size. Snapshots therefore at most
    /// double the bytes written, and loading reads at most about twice the size of the state.
    fn is_snapshot_due(&self) -> bool {
        self.residency.events_since_snapshot() >= self.snapshot_interval_events
            && self.journal_bytes >= self.snapshot_bytes
    }

    /// Caches a command until its idempotency record is stored. The entity's in-flight limit bounds
    /// the cache.
    fn remember(&mut self, header: &Header, sequence: u64) {
        let (sent, settled) = self.residency.units();
        while self.recent.front().is_some_and(|known| known.unit <= settled) {
            self.recent.pop_front();
        }
        if self.recent.is_empty() {
            self.recent.shrink_to(RECENT_COMMANDS_KEPT);
        }
        self.recent.push_back(RecentCommand {
            unit: sent + 1,
            source: header.source.clone(),
            command_id: header.command_id.clone(),
            content: header.content,
            at: header.now,
            sequence,
        });
    }

    /// Returns the rows for a snapshot of the current state, or `None` if the stored snapshot is up
    /// to date.
    pub(crate) fn snapshot_rows(&mut self) -> Option<Vec<Mutation>> {
        if self.residency.events_since_snapshot() == 0 {
            return None;
        }
        self.residency.set_events_since_snapshot(0);
        self.journal_bytes = 0;
        let record = load::snapshot_record::<E>(&self.state, self.sequence);
        let content = schema_wire::journal::encode_snapshot(&record);
        self.snapshot_bytes = content.len();
        let (value, mut rows) = blob::pack(self.entity(), &content);
        rows.push(Mutation::set(keys::snapshot(entity_ref(self.entity())), value));
        Some(rows)
    }
}

impl UnitParts {
    /// Returns whether the audit record is the only thing to commit.
    pub(crate) const fn is_audit_only(&self) -> bool {
        self.mutations.is_empty() && self.preconditions.is_empty()
    }

    /// Returns whether the commit erases the entity, which invalidates its in-memory state.
    pub(crate) const fn erases(&self) -> bool {
        self.erases
    }

    fn audit_only(audit: PreparedAudit) -> Self {
        let (preconditions, outbox) = (Vec::new(), Vec::new());
        Self { audit, mutations: Vec::new(), preconditions, outbox, erases: false }
    }
}

fn encode_idempotency_record(header: &Header, sequence: u64) -> Vec<u8> {
    schema_wire::journal::encode_dedupe(&DedupeRecord {
        content: header.content,
        outcome: DedupeOutcome::Accepted,
        reply: Vec::new(),
        at: header.now,
        sequence,
    })
}

/// Updates the metrics for a completed command.
pub(crate) fn count<R>(metrics: &Metrics, result: &Result<Outcome<R>, SubmitError>) {
    match result {
        Ok(Outcome::Done { .. }) => metrics.commands_accepted.add(1),
        Ok(Outcome::Repeated { .. }) => metrics.commands_repeated.add(1),
        Err(_) => metrics.commands_rejected.add(1),
    }
}
