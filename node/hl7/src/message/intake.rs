//! HL7 message ingestion, from bytes to a durable commit: parse, check for a duplicate, decode,
//! resolve the patients and submit. This module sends no acknowledgements. If part of a message
//! cannot be read, the message is quarantined before the rest is ingested.
//!
//! The idempotency record of a message commits with its last command, and every command requires
//! that record to be absent, so a message takes effect only once (ONCE-1) whatever happens in
//! between. Duplicates are detected by content and sender, because senders reuse control ids.
//!
//! Futures for rare cases are boxed, because a future is as large as its largest branch.

mod resources;

use actors_patient::Patient;
use actors_patient::command::{Changes, Command, Reply};
use actors_runtime::{Attachments, Outcome, Precondition, SubmitError, Urgency};
use actors_store::{Mutation, keys};
use bytes::Bytes;
use node_files::device_feed;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::identity::{
    self, PatientResolver, SourceCatalog, authority_row, source_rows, suspect_rows,
};
use node_gateway::quarantine::{self, RejectedInput};
use node_gateway::waveforms::Waveforms;
use node_repository::write::conditional_create::UsedClaims;
use schema_hl7::time::SourceZone;
use schema_hl7::{DecodedMessage, Header, Hl7Error, MessagePosition};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use schema_wire::journal::{MessageRecord, decode_message, encode_message};

use super::content::content_digest;
use super::failure::MessageFailure;
use super::limits::{INTAKE_ATTEMPTS_MAX, SOURCE_BYTES_MAX};
use super::plan::{MessagePlan, PlannedCommand, Planner};
use super::read::ReadableMessage;
use super::to_fhir::{MessageContext, add_resources};
use super::{CONTENT_TYPE, bounded_source, removed_results};

/// The prefix of a quarantine item's reason if the message was partially accepted.
pub(super) const PARTLY_ACCEPTED_PREFIX: &str = "taken without this: ";
/// The start of the command id suffix that lets a partially accepted message be reprocessed despite
/// its idempotency record.
pub(super) const COMPLETION: &str = ".repair-rest-";

/// The outcome for an accepted message.
#[derive(Debug)]
pub(super) enum IntakeOutcome {
    /// The message was ingested by this call.
    Accepted(Vec<(EntityId, Changes)>),
    /// The message was ingested by an earlier call. The duplicate is audited.
    Duplicate,
}

/// The result of processing a message, with its header if that could be parsed.
pub(super) struct Attempt {
    pub(super) header: Option<Header>,
    pub(super) result: Result<IntakeOutcome, MessageFailure>,
    /// Warnings for an accepted message. Those about skipped content come first.
    pub(super) warnings: Vec<Hl7Error>,
    /// The quarantine item that preserves the skipped content.
    pub(super) kept: Option<u64>,
}

impl Attempt {
    pub(super) fn failed(header: Option<Header>, failure: impl Into<MessageFailure>) -> Self {
        Self { header, result: Err(failure.into()), warnings: Vec::new(), kept: None }
    }
}

/// Ingests one message. `suffix` distinguishes the commands of a repaired message from earlier
/// commands with the same control id. `channel` is the channel on which the message was received.
pub(super) async fn ingest_message(
    gateway: &Gateway,
    caller: &Caller,
    raw: &[u8],
    channel: &'static str,
    suffix: &str,
) -> Attempt {
    let reading = match ReadableMessage::of(gateway, raw, None).await {
        Ok(reading) => reading,
        Err(unread) => return Attempt::failed(unread.header, unread.failure),
    };
    let digest = MessageDigest::of(raw);
    let content = content_digest(raw);
    let sent = ReceivedMessage { raw, channel, digest, content, suffix };
    let intake = Intake { gateway, caller, reading: &reading, sent };
    let mut issues = IntakeWarnings::default();
    let result = intake.ingest_with_retries(&mut issues).await;
    let IntakeWarnings { warnings, kept } = issues;
    Attempt { header: Some(reading.header), result, warnings, kept }
}

/// The result of the duplicate check.
enum EarlierMessage {
    /// The control id is new, or was used only with different content. `suffix` is appended to the
    /// command ids to distinguish the second case.
    Never {
        mark: Bytes,
        suffix: String,
    },
    Same(MessageRecord),
}

/// The warnings for a message, and its quarantine item if content was skipped.
#[derive(Default)]
struct IntakeWarnings {
    warnings: Vec<Hl7Error>,
    kept: Option<u64>,
}

/// The outcome of one command.
enum CommandEffect {
    Now(Changes),
    Before,
}

/// The bytes of a message and the values that identify it.
struct ReceivedMessage<'a> {
    raw: &'a [u8],
    channel: &'static str,
    digest: MessageDigest,
    content: MessageDigest,
    suffix: &'a str,
}

/// Data shared by all commands of a message.
struct CommandContext {
    mark: Bytes,
    suffix: String,
    /// Source and assigning authority rows derived from the message, committed with its first
    /// command.
    learned: Vec<Mutation>,
}

/// The extra rows and preconditions for the commit of a command.
#[derive(Clone)]
struct CommandRows {
    rows: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    /// The command id suffix of a follow-up commit that stores further FHIR resources. Empty for
    /// the main command.
    continuation: String,
}

struct Intake<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    reading: &'a ReadableMessage,
    sent: ReceivedMessage<'a>,
}

impl Intake<'_> {
    /// Ingests the message, retrying on conflict: a concurrently accepted message may be a copy of
    /// this one, or a different message with the same control id.
    async fn ingest_with_retries(
        &self,
        issues: &mut IntakeWarnings,
    ) -> Result<IntakeOutcome, MessageFailure> {
        let message = &self.reading.message;
        if self.reading.header.source.as_str().len() > SOURCE_BYTES_MAX {
            let position = MessagePosition::segment("MSH", 1).with_field(3);
            return Err(Hl7Error::data_type(position, "the sender's name is too long").into());
        }
        let received_at = self.gateway.runtime.now();
        let (mut is_name_taken, mut may_defer_identity) = (false, true);
        let mut has_removed_items = false;
        for _ in 0..INTAKE_ATTEMPTS_MAX {
            let (mark, suffix) = match self.check_duplicate(is_name_taken).await? {
                EarlierMessage::Same(record) => {
                    return Box::pin(self.audit_duplicate(record)).await;
                }
                EarlierMessage::Never { mark, suffix } => (mark, suffix),
            };
            let incoming = self.reading.decode(self.gateway, self.sent.digest, received_at)?;
            let learned = self.discovered_rows(&incoming, received_at);
            let knowledge = self.reading.catalog_with_aliases(&incoming.authorities);
            let DecodedMessage { payload, warnings: found, zone, .. } = incoming;
            issues.warnings = message.warnings().iter().cloned().chain(found).collect();
            // If the message will be quarantined as partially accepted, an identity conflict must
            // be detected first, so the identity check is not deferred to the actor.
            may_defer_identity &= !issues.warnings.iter().any(Hl7Error::is_content_dropped);
            let mut plan = self.plan(payload, &knowledge, may_defer_identity).await?;
            if has_removed_items {
                Box::pin(removed_results::skip_removed(self.gateway, &mut plan)).await?;
            }
            match self.add_resources(&mut plan, zone, received_at).await {
                Err(SubmitError::Precondition) => continue,
                result => result?,
            }
            issues.warnings.append(&mut plan.left);
            issues.warnings.sort_by_key(|warning| !warning.is_content_dropped());
            if issues.kept.is_none() {
                issues.kept = self.quarantine_skipped(&issues.warnings).await?;
            }
            let named = CommandContext { mark, suffix, learned };
            match self.submit(plan, &named, received_at).await {
                Err(SubmitError::Precondition) => {}
                // Another message with this control id is in progress or was never completed.
                Err(SubmitError::CommandIdReused) if !is_name_taken => is_name_taken = true,
                // The demographics may be those of a merged record, which the actor cannot see.
                // Retry with the identity check in the gateway.
                Err(SubmitError::Rejected(rejection))
                    if rejection.code == ErrorCode::PatientMismatch && may_defer_identity =>
                {
                    may_defer_identity = false;
                }
                Err(SubmitError::Rejected(rejection))
                    if rejection.code == ErrorCode::CorrectionRefused && !has_removed_items =>
                {
                    has_removed_items = true;
                }
                result => return Ok(result?),
            }
        }
        Err(SubmitError::Precondition.into())
    }

    async fn plan(
        &self,
        payload: schema_hl7::MessageContent,
        knowledge: &SourceCatalog,
        may_defer_identity: bool,
    ) -> Result<MessagePlan, MessageFailure> {
        let snapshot = self.gateway.runtime.snapshot().await?;
        let resolver = PatientResolver {
            gateway: self.gateway,
            snapshot: &*snapshot,
            knowledge,
            facility: &self.reading.header.sending_facility,
        };
        let (header, digest) = (&self.reading.header, self.sent.digest);
        let (message, plan) = (&self.reading.message, MessagePlan::default());
        let planner = Planner { resolver, header, message, digest, plan, may_defer_identity };
        let plan = planner.plan(payload).await?;
        for step in &plan.steps {
            if let Command::Merge { retired, .. } = &step.command {
                Box::pin(self.gateway.check_may_merge(self.caller, retired)).await?;
            }
        }
        Ok(plan)
    }

    /// Converts the message to FHIR resources and attaches them to the planned commands.
    async fn add_resources(
        &self,
        plan: &mut MessagePlan,
        zone: SourceZone,
        received_at: Timestamp,
    ) -> Result<(), SubmitError> {
        let Self { gateway, caller, reading, sent } = self;
        let digest = sent.digest;
        let is_dry_run = false;
        let inputs =
            MessageContext { gateway, caller, reading, digest, zone, received_at, is_dry_run };
        add_resources(&inputs, plan).await
    }

    /// Returns the rows for new information about the source system and assigning authorities.
    fn discovered_rows(&self, incoming: &DecodedMessage, now: Timestamp) -> Vec<Mutation> {
        let (tenant, authorities) = (&self.gateway.tenant, &self.reading.knowledge.authorities);
        let mut rows = Vec::new();
        if authorities.name_count() < identity::AUTHORITY_NAMES_MAX {
            let facility = &self.reading.header.sending_facility;
            let names = incoming.authorities.iter();
            let learned = names.filter_map(|names| authorities.discovered_alias(names, facility));
            rows.extend(learned.map(|(name, root)| authority_row(tenant, &name, &root)));
        }
        let source = self.reading.header.source.as_str();
        let record = self.reading.knowledge.sources.get(source);
        let is_new = record.is_none_or(|record| record.first_heard_at.is_none());
        if is_new && self.reading.knowledge.sources.len() < identity::SOURCES_MAX {
            let known = record.cloned().unwrap_or_default();
            let heard = known.with_first_message(self.reading.header.sent_at, now);
            rows.extend(source_rows(tenant, source, &heard));
        }
        rows
    }

    /// Quarantines the message for review if part of it is skipped. Identical bytes are quarantined
    /// only once.
    async fn quarantine_skipped(
        &self,
        warnings: &[Hl7Error],
    ) -> Result<Option<u64>, MessageFailure> {
        let Some(first) = warnings.iter().find(|warning| warning.is_content_dropped()) else {
            return Ok(None);
        };
        let more = warnings.iter().filter(|warning| warning.is_content_dropped()).count() - 1;
        let further = if more > 0 { format!("; {more} more") } else { String::new() };
        let refused = RejectedInput {
            source: bounded_source(&self.reading.header.source),
            channel: self.sent.channel,
            code: first.code,
            reason: format!("{PARTLY_ACCEPTED_PREFIX}{}{further}", first.reason),
            location: first.position.to_string(),
            raw: Phi::new(self.sent.raw.to_vec()),
            content_type: CONTENT_TYPE.to_owned(),
        };
        let kept = quarantine::store_or_reclassify(self.gateway, self.caller, refused, true);
        Ok(Some(Box::pin(kept).await?))
    }

    /// Returns the key of the message: its control id, or its content digest if it has none.
    fn name(&self) -> String {
        let control_id = &self.reading.header.control_id;
        if control_id.is_empty() { self.sent.content.to_hex() } else { control_id.clone() }
    }

    fn idempotency_key(&self, name: &str) -> Bytes {
        let source = self.reading.header.source.as_str();
        keys::message_done(self.gateway.tenant.as_str(), source, name)
    }

    /// Looks up the idempotency record of this message by control id, or by control id and content
    /// digest if a different message already used that id.
    async fn check_duplicate(&self, is_name_taken: bool) -> Result<EarlierMessage, SubmitError> {
        let mut name = self.name();
        if self.sent.suffix.starts_with(COMPLETION) {
            name.push_str(self.sent.suffix);
        }
        let snapshot = self.gateway.runtime.snapshot().await?;
        let content = &self.sent.content.to_hex()[..16];
        let suffixes = [String::new(), format!("~{content}")];
        for suffix in suffixes.into_iter().skip(usize::from(is_name_taken)) {
            let mark = self.idempotency_key(&format!("{name}{suffix}"));
            let Some(value) = snapshot.get(&mark).await? else {
                return Ok(EarlierMessage::Never { mark, suffix });
            };
            let record = decode_message(&value)
                .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
            // Earlier releases recorded the digest of the raw bytes.
            if [self.sent.content, self.sent.digest].contains(&record.content) {
                return Ok(EarlierMessage::Same(record));
            }
        }
        Err(SubmitError::CommandIdReused)
    }

    /// Audits a duplicate (AUD-1), which is then acknowledged like the original.
    async fn audit_duplicate(
        &self,
        record: MessageRecord,
    ) -> Result<IntakeOutcome, MessageFailure> {
        let entity = record.entity.unwrap_or_else(|| self.gateway.facility("messages"));
        let (origin, action) = (self.origin("", 0), AuditAction::Execute);
        let outcome = AuditOutcome::Repeated;
        let draft = self.gateway.draft(self.caller, &origin, entity, action, "repeat", outcome);
        self.gateway.runtime.record(draft, Vec::new()).await?;
        Ok(IntakeOutcome::Duplicate)
    }

    async fn submit(
        &self,
        plan: MessagePlan,
        named: &CommandContext,
        at: Timestamp,
    ) -> Result<IntakeOutcome, SubmitError> {
        let MessagePlan { steps, is_archived, suspects, mut claims, .. } = plan;
        let entity = steps.first().map(|step| step.patient.clone());
        let reply_code = "AA".to_owned();
        let content = self.sent.content;
        let mark = MessageRecord { content, first_seen_at: at, reply_code, entity };
        let mark = Mutation::set(named.mark.clone(), encode_message(&mark));
        if !named.learned.is_empty() {
            identity::invalidate_source_catalog(self.gateway);
        }
        if steps.is_empty() {
            return Box::pin(self.record_without_effect(named, mark, is_archived)).await;
        }
        let count = steps.len();
        let of = |step: &PlannedCommand| {
            device_feed::patient_waveforms(&step.patient, step.observations())
        };
        let curves: Vec<_> = steps.iter().flat_map(of).collect();
        let (mut changed, mut made) = (Vec::new(), UsedClaims::default());
        for (index, step) in steps.into_iter().enumerate() {
            let mark = (index + 1 == count).then_some(&mark);
            let mut rows = Vec::new();
            if index == 0 {
                rows.extend(named.learned.iter().cloned());
                rows.extend(suspects.iter().flat_map(|(one, other)| suspect_rows(one, other)));
            }
            let patient = step.patient.clone();
            let mut with = CommandRows::new(named, rows);
            let claims = claims.remove(&patient).into_iter().flatten();
            for claim in claims.filter(|claim| made.insert(claim)) {
                with.rows.push(claim.row);
                with.preconditions.push(claim.precondition);
            }
            match self.submit_step(step, index, named, with, mark).await? {
                CommandEffect::Now(changes) => changed.push((patient, changes)),
                CommandEffect::Before => {}
            }
        }
        self.gateway.shared.get::<Waveforms>().note(&curves);
        // Commands that were already applied are audited as duplicates by their entities.
        Ok(if changed.is_empty() {
            IntakeOutcome::Duplicate
        } else {
            IntakeOutcome::Accepted(changed)
        })
    }

    /// Audits the receipt of a message that changes nothing, and archives it if `is_archived` is
    /// set.
    async fn record_without_effect(
        &self,
        named: &CommandContext,
        mark: Mutation,
        is_archived: bool,
    ) -> Result<IntakeOutcome, SubmitError> {
        let mut origin = self.origin("", 0);
        match is_archived {
            true => self.gateway.runtime.archive(None, self.sent.raw).await?,
            false => origin.message = None,
        }
        let entity = self.gateway.facility("messages");
        let (action, outcome) = (AuditAction::Execute, AuditOutcome::Done);
        let operation = "message without effect";
        let draft = self.gateway.draft(self.caller, &origin, entity, action, operation, outcome);
        let rows = named.learned.iter().cloned().chain([mark]).collect();
        self.gateway.runtime.record(draft, rows).await?;
        Ok(IntakeOutcome::Accepted(Vec::new()))
    }

    /// Submits a command, and retries once with the same command id if it was not executed or its
    /// outcome is unknown.
    async fn submit_command(
        &self,
        patient: &EntityId,
        command: &Command,
        index: usize,
        named: &CommandContext,
        with: &CommandRows,
    ) -> Result<CommandEffect, SubmitError> {
        let submit = || self.submit_once(patient, command, index, named, with);
        match submit().await {
            Err(SubmitError::EntityFailed | SubmitError::OutcomeUnknown) => {}
            Err(error) if error.should_resubmit() => {}
            other => return other,
        }
        match submit().await {
            // The first attempt applied the command.
            Ok(CommandEffect::Before) => Ok(CommandEffect::Now(Changes::default())),
            other => other,
        }
    }

    async fn submit_once(
        &self,
        patient: &EntityId,
        command: &Command,
        index: usize,
        named: &CommandContext,
        with: &CommandRows,
    ) -> Result<CommandEffect, SubmitError> {
        let origin = self.origin(&[&*named.suffix, &with.continuation].concat(), index);
        let envelope =
            self.gateway.envelope(self.caller, &origin, patient.clone(), command.clone());
        let is_results = |command: &Command| matches!(command, Command::RecordObservations(_));
        let is_bulk = is_results(command)
            || matches!(command, Command::ReportWithResources { report, .. } if is_results(report));
        let urgency = if is_bulk { Urgency::Bulk } else { Urgency::Routine };
        let attachments = Attachments {
            once: true,
            // The message is archived with the first commit that refers to it.
            archive: (index == 0 && with.continuation.is_empty())
                .then(|| Bytes::copy_from_slice(self.sent.raw)),
            rows: with.rows.clone(),
            preconditions: with.preconditions.clone(),
            urgency,
            recorded: false,
        };
        match self.gateway.runtime.submit::<Patient>(envelope, attachments).await? {
            Outcome::Done { reply: Reply::Done(changes), .. } => Ok(CommandEffect::Now(changes)),
            Outcome::Done { .. } => Ok(CommandEffect::Now(Changes::default())),
            Outcome::Repeated { .. } => Ok(CommandEffect::Before),
        }
    }

    fn origin(&self, fresh: &str, index: usize) -> Origin {
        let name = format!("{}{fresh}{}", self.name(), self.sent.suffix);
        let name = match index {
            further if further > 0 => {
                format!("{name}.{further}")
            }
            _ => name,
        };
        Origin {
            source: self.reading.header.source.clone(),
            command_id: CommandId::new(name),
            content: self.sent.content,
            message: Some(self.sent.digest),
        }
    }
}
