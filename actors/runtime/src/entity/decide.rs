//! One entity's decisions with everything that must be in the same commit: journal, audit record,
//! dedupe mark, outbox, timers, indexes, resources, snapshot.

mod access;
mod erase;
mod marked;
mod repeats;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use actors_core::{AuditNote, ConsentChange, Context, Decision, Effect, Entity, Envelope, Header};
use actors_store::{Mutation, keys};
use bytes::Bytes;
use marked::Marked;
use node_env::always;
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
use crate::entity::row_builder::{RowBuilder, laid_together, touches_timers};
use crate::error::SubmitError;
use crate::limits::{RECENT_COMMANDS_KEPT, SENDS_PER_COMMAND_MAX};
use crate::metrics::Metrics;
use crate::rows::blob;
use crate::rows::entity_ref;
use crate::rows::live::{self, LastRow};
use crate::rows::load::{self, Loaded};
use crate::rows::moments::Line;
use crate::rows::timers::load_timers;

/// The speculative state of an entity and what is needed to decide on it.
pub(crate) struct Decider<E: Entity> {
    residency: Arc<Residency>,
    state: E::State,
    sequence: u64,
    snapshot_interval_events: u32,
    /// Counts reloads; units of an older generation are void.
    pub(crate) generation: u64,
    /// Commands decided here whose marks may not be durable yet.
    recent: VecDeque<Remembered>,
    /// Which commands may have a mark.
    marked: Marked,
    /// Bytes of journal rows behind the snapshot, and those of the snapshot.
    journal_bytes: usize,
    snapshot_bytes: usize,
    /// What live queries are told of the entity.
    live_row: LastRow,
    /// How far the journal has come in time.
    line: Line,
    /// Due times by timer name, loaded at the first use.
    timers: Option<BTreeMap<String, i64>>,
}

#[derive(Clone)]
struct Remembered {
    /// The number of its unit; the mark is durable when as many are settled.
    unit: u64,
    source: SourceId,
    command_id: CommandId,
    content: MessageDigest,
    at: Timestamp,
    /// The place of its first event.
    sequence: u64,
}

/// What to go back to when an atomic group fails.
pub(crate) struct Mark<S> {
    state: S,
    sequence: u64,
    events_since_snapshot: u32,
    journal_bytes: usize,
    line: Line,
    timers: Option<BTreeMap<String, i64>>,
    recent: VecDeque<Remembered>,
}

/// The store's part of a decision.
pub(crate) struct UnitParts {
    audit: PreparedAudit,
    mutations: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    outbox: Vec<OutboxSend>,
    /// Whether the entity's key is destroyed with it.
    erases: bool,
}

/// A decision on its way to the committer.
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
    /// The form in which a group elsewhere commits them, and the messages that are delivered here
    /// once it did.
    pub(crate) fn into_held(self, guard: Guard) -> (HeldUnit, Vec<OutboxSend>) {
        let Self { audit, mutations, preconditions, outbox, erases: _ } = self;
        let PreparedAudit { entity, leaf, .. } = audit;
        let record = Bytes::copy_from_slice(leaf.record());
        (HeldUnit::new(entity, record, (mutations, preconditions), guard), outbox)
    }

    /// The entity's journal must end where it was decided: never two rows of one sequence.
    pub(crate) fn require_journal_end<S>(&mut self, entity: &EntityId, before: &Mark<S>) {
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
            marked: Marked::default(),
            journal_bytes: 0,
            snapshot_bytes: 0,
            live_row: LastRow::Unknown,
            line: Line::default(),
            timers: None,
        }
    }

    /// Starts over from the store after a failed commit.
    pub(crate) fn reset(&mut self, loaded: Loaded<E::State>) {
        self.state = loaded.state;
        self.sequence = loaded.sequence;
        self.residency.set_events_since_snapshot(loaded.events_since_snapshot);
        self.generation += 1;
        self.live_row = LastRow::Unknown;
        self.recent.clear();
        self.line = Line::default();
        self.timers = None;
        self.marked = Marked::default();
    }

    fn entity(&self) -> &EntityId {
        &self.residency.entity
    }

    pub(crate) fn mark(&self) -> Mark<E::State> {
        Mark {
            state: self.state.clone(),
            sequence: self.sequence,
            events_since_snapshot: self.residency.events_since_snapshot(),
            journal_bytes: self.journal_bytes,
            line: self.line,
            timers: self.timers.clone(),
            recent: self.recent.clone(),
        }
    }

    pub(crate) fn restore(&mut self, mark: Mark<E::State>) {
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
    /// [`SubmitError`] when the store cannot be read or bodies cannot be staged; nothing happened.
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
        let done_key = attachments.once.then(|| self.done_key(&header));
        if let Some(key) = &done_key
            && let Some(known) = self.done_before(node, &header, key).await?
        {
            return Box::pin(self.repeated(node, &header, command, known)).await;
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
            true => self.withheld(node, &header),
            false => None,
        };
        let written = E::labels_written(&self.state, &command);
        // Policies decide who records a consent in a labelled record.
        let is_blind =
            consent_change != ConsentChange::Only && self.changes_withheld(node, &header, &command);
        let command = self.with_labels_kept(node, &header, command);
        let state = withheld.as_ref().unwrap_or(&self.state);
        let decided = E::decide_in_form(state, &context, command, node.core.barrier.form());
        // Also before a rejection: it would tell what there is.
        let note = decided.as_ref().map_or_else(|rejection| &rejection.audit, |one| &one.audit);
        if consent_change != ConsentChange::Only
            && let Err(denied) = self.check_access_to(node, &header, note, written)
        {
            return self.denied(node, &header, denied);
        }
        if is_blind {
            return self.denied_by_label(node, &header, note);
        }
        if consent_change != ConsentChange::None
            && let Err(denied) = self.check_consent_change(node, &header, note)
        {
            return match self.may_look(node, &header) {
                true => self.refused(&header, denied),
                false => self.denied(node, &header, denied),
            };
        }
        let decision = match decided {
            Ok(decision) => self.with_visible_alerts(node, &header, decision),
            Err(rejection) => return self.refused(&header, rejection),
        };
        if erase::erases(&decision)
            && let Some(rejection) =
                Box::pin(self.not_erasable(node, decision.audit.clone())).await?
        {
            return self.refused(&header, rejection);
        }
        self.take_effect(node, (header, done_key), decision, attachments).await
    }

    fn done_key(&self, header: &Header) -> Bytes {
        let id = header.command_id.as_str().as_bytes();
        keys::command_done(entity_ref(self.entity()), header.source.as_str(), id)
    }

    /// The audit record of a decision, encoded and hashed here so that the committer need not.
    fn audit(
        &self,
        header: &Header,
        note: AuditNote,
        outcome: AuditOutcome,
        (sequence, events): (u64, usize),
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
        (header, done_key): (Header, Option<Bytes>),
        decision: Decision<E>,
        attachments: Attachments,
    ) -> Result<Decided<E::Reply>, SubmitError> {
        let erases = erase::erases(&decision);
        let Decision { events, effects, reply, audit: note } = decision;
        let count = events.len();
        let sends = effects.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count();
        debug_assert!(sends <= SENDS_PER_COMMAND_MAX || count > 1);
        let sends = sends > 0;
        // A message has the name of its command's first event.
        always!(count > 0 || !sends, "ONCE-1", "what sends a message has an event to name it by");
        let sequence = self.sequence + u64::try_from(count).unwrap_or(0);
        // What can fail comes first: a state that was folded ahead of a failure would be wrong.
        let audit = self.audit(&header, note, AuditOutcome::Done, (sequence, count))?;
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
        // First, so that a timer that fires can be set again by its own command.
        builder.extend(attachments.rows);
        builder.journal::<E>(&header, &events);
        builder.effects(header.now, effects, &mut timers);
        if let Some(key) = done_key {
            builder.push(Mutation::set(key, done_mark(&header, self.sequence + 1)));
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
        mutations.extend(self.finding_rows(node, header.now, &events));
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
        let (mutations, preconditions) = (laid_together(mutations), attachments.preconditions);
        let parts = UnitParts { audit, mutations, preconditions, outbox, erases };
        Ok(Decided { parts, outcome: Ok(Outcome::Done { reply, sequence: self.sequence }) })
    }

    /// The rows that find what was just folded: by time, and by what the entity is.
    fn finding_rows(
        &mut self,
        node: &NodeContext,
        now: Timestamp,
        events: &[E::Event],
    ) -> Vec<Mutation> {
        if events.is_empty() {
            return Vec::new();
        }
        let entity = &self.residency.entity;
        let place = (self.sequence + 1, now, node.core.generation.number());
        let mut rows = self.line.rows::<E>(entity, place, events);
        rows.extend(live::changed_row::<E>(entity, &self.state, &mut self.live_row));
        rows
    }

    /// Enough events since the last snapshot, and as many bytes as it had: so snapshots at most
    /// double what the journal writes, and loading reads at most about twice the state.
    fn is_snapshot_due(&self) -> bool {
        self.residency.events_since_snapshot() >= self.snapshot_interval_events
            && self.journal_bytes >= self.snapshot_bytes
    }

    /// Remembers a command until its mark is in the store. Entities have a bound of commands in
    /// flight, and so has this.
    fn remember(&mut self, header: &Header, sequence: u64) {
        let (sent, settled) = self.residency.units();
        while self.recent.front().is_some_and(|known| known.unit <= settled) {
            self.recent.pop_front();
        }
        if self.recent.is_empty() {
            self.recent.shrink_to(RECENT_COMMANDS_KEPT);
        }
        self.recent.push_back(Remembered {
            unit: sent + 1,
            source: header.source.clone(),
            command_id: header.command_id.clone(),
            content: header.content,
            at: header.now,
            sequence,
        });
    }

    /// The rows of a snapshot of the present state; `None` when the stored one is current.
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
    /// Whether nothing but the audit record is to be committed.
    pub(crate) const fn is_audit_only(&self) -> bool {
        self.mutations.is_empty() && self.preconditions.is_empty()
    }

    /// Whether nothing that is known of the entity holds once this is durable.
    pub(crate) const fn erases(&self) -> bool {
        self.erases
    }

    fn audit_only(audit: PreparedAudit) -> Self {
        let (preconditions, outbox) = (Vec::new(), Vec::new());
        Self { audit, mutations: Vec::new(), preconditions, outbox, erases: false }
    }
}

fn done_mark(header: &Header, sequence: u64) -> Vec<u8> {
    schema_wire::journal::encode_dedupe(&DedupeRecord {
        content: header.content,
        outcome: DedupeOutcome::Accepted,
        reply: Vec::new(),
        at: header.now,
        sequence,
    })
}

/// Counts a settled command.
pub(crate) fn count<R>(metrics: &Metrics, result: &Result<Outcome<R>, SubmitError>) {
    match result {
        Ok(Outcome::Done { .. }) => metrics.commands_accepted.add(1),
        Ok(Outcome::Repeated { .. }) => metrics.commands_repeated.add(1),
        Err(_) => metrics.commands_rejected.add(1),
    }
}
