//! One message from bytes to durable effect: parse, look whether it came before, decode, find the
//! people, submit. Nothing is answered here; what of a message could not be read goes into
//! quarantine before the rest is taken.
//!
//! The mark that a message was taken commits with its last command, and every command requires that
//! the mark is absent, so that a message has one effect (ONCE-1) whatever came between. What is a
//! repeat is judged by content and sender: senders count control ids from 1 again.
//!
//! What few messages need is awaited on the heap: a future has room for its largest branch.

mod resources;

use actors_patient::Patient;
use actors_patient::command::{Changes, Command, Reply};
use actors_runtime::{Attachments, Outcome, Precondition, SubmitError, Urgency};
use actors_store::{Mutation, keys};
use bytes::Bytes;
use schema_hl7::time::SourceZone;
use schema_hl7::{DecodedMessage, Header, Hl7Error, MessagePosition};
use schema_types::audit::{AuditAction, AuditOutcome};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, MessageDigest};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use schema_wire::journal::{MessageRecord, decode_message, encode_message};

use super::as_fhir::{MessageAtHand, add_resources};
use super::content::content_of;
use super::failure::MessageFailure;
use super::limits::{SOURCE_BYTES_MAX, TWINS_MAX};
use super::plan::{MessagePlan, PlannedCommand, Planner};
use super::read::ReadableMessage;
use super::{CONTENT_TYPE, bounded_source, removed_results};
use crate::device_feed;
use crate::fhir::claim::MadeClaims;
use crate::gateway::{Caller, Gateway, Origin};
use crate::identity::{Knowledge, PatientResolver, authority_row, source_rows, suspect_rows};
use crate::quarantine::{self, RefusedInput};

/// Begins the reason of a quarantine item whose message was accepted in part.
pub(super) const PARTLY_TAKEN: &str = "taken without this: ";
/// Begins the suffix under which such a message is processed again although it has a mark.
pub(super) const COMPLETION: &str = ".repair-rest-";

/// A message that was taken.
#[derive(Debug)]
pub(super) enum IntakeOutcome {
    /// By this call.
    Accepted(Vec<(EntityId, Changes)>),
    /// By an earlier call; that it came again is audited.
    Duplicate,
}

/// What became of a message, and its header as far as it could be read.
pub(super) struct Attempt {
    pub(super) header: Option<Header>,
    pub(super) result: Result<IntakeOutcome, MessageFailure>,
    /// What was odd about a message that was taken, what is missing from the record first.
    pub(super) warnings: Vec<Hl7Error>,
    /// The item of quarantine that keeps what is missing.
    pub(super) kept: Option<u64>,
}

impl Attempt {
    pub(super) fn failed(header: Option<Header>, failure: impl Into<MessageFailure>) -> Self {
        Self { header, result: Err(failure.into()), warnings: Vec::new(), kept: None }
    }
}

/// Takes one message. `suffix` tells the commands of repaired bytes from those that the same
/// control id may have named before. `channel` is where it came in.
pub(super) async fn take(
    gateway: &Gateway,
    caller: &Caller,
    (raw, channel): (&[u8], &'static str),
    suffix: &str,
) -> Attempt {
    let reading = match ReadableMessage::of(gateway, raw, None).await {
        Ok(reading) => reading,
        Err(unread) => return Attempt::failed(unread.header, unread.failure),
    };
    let digest = MessageDigest::of(raw);
    let content = content_of(raw);
    let sent = ReceivedMessage { raw, channel, digest, content, suffix };
    let intake = Intake { gateway, caller, reading: &reading, sent };
    let mut odd = Oddities::default();
    let result = intake.take(&mut odd).await;
    let Oddities { warnings, kept } = odd;
    Attempt { header: Some(reading.header), result, warnings, kept }
}

/// Whether a message came before.
enum EarlierMessage {
    /// Never under this control id, or never with this content: then the names of its commands get
    /// this suffix.
    Never {
        mark: Bytes,
        suffix: String,
    },
    Same(MessageRecord),
}

/// What was odd about a message.
#[derive(Default)]
struct Oddities {
    warnings: Vec<Hl7Error>,
    kept: Option<u64>,
}

/// How one command ended.
enum CommandEffect {
    Now(Changes),
    Before,
}

/// The bytes of a message and what names them.
struct ReceivedMessage<'a> {
    raw: &'a [u8],
    channel: &'static str,
    digest: MessageDigest,
    content: MessageDigest,
    suffix: &'a str,
}

/// What goes with the commands of a message.
struct CommandContext {
    mark: Bytes,
    suffix: String,
    /// Rows that the message teaches, with its first command.
    learned: Vec<Mutation>,
}

/// What goes into the commit of a command, and what must hold for it.
#[derive(Clone)]
struct CommandRows {
    rows: Vec<Mutation>,
    preconditions: Vec<Precondition>,
    /// Distinguishes the commands that store the remaining resources of a step; otherwise empty.
    continuation: String,
}

struct Intake<'a> {
    gateway: &'a Gateway,
    caller: &'a Caller,
    reading: &'a ReadableMessage,
    sent: ReceivedMessage<'a>,
}

impl Intake<'_> {
    /// A message that was taken while this one was on its way may have been this one, or another
    /// under the same id.
    async fn take(&self, odd: &mut Oddities) -> Result<IntakeOutcome, MessageFailure> {
        let message = &self.reading.message;
        if self.reading.header.source.as_str().len() > SOURCE_BYTES_MAX {
            let position = MessagePosition::segment("MSH", 1).with_field(3);
            return Err(Hl7Error::data_type(position, "the sender's name is too long").into());
        }
        let received_at = self.gateway.runtime.now();
        let (mut is_name_taken, mut may_defer_identity) = (false, true);
        let mut has_removed_items = false;
        for _ in 0..TWINS_MAX {
            let (mark, suffix) = match self.look(is_name_taken).await? {
                EarlierMessage::Same(record) => return Box::pin(self.repeated(record)).await,
                EarlierMessage::Never { mark, suffix } => (mark, suffix),
            };
            let incoming = self.reading.decode(self.gateway, self.sent.digest, received_at)?;
            let learned = self.learned(&incoming, received_at);
            let knowledge = self.reading.knowledge_with(&incoming.authorities);
            let DecodedMessage { payload, warnings: found, zone, .. } = incoming;
            odd.warnings = message.warnings().iter().cloned().chain(found).collect();
            // A conflict must be known before the message is quarantined as accepted in part.
            may_defer_identity &= !odd.warnings.iter().any(Hl7Error::is_left_out);
            let mut plan = self.plan(payload, &knowledge, may_defer_identity).await?;
            if has_removed_items {
                Box::pin(removed_results::leave_out(self.gateway, &mut plan)).await?;
            }
            match self.add_resources(&mut plan, (zone, received_at)).await {
                Err(SubmitError::Precondition) => continue,
                result => result?,
            }
            odd.warnings.append(&mut plan.left);
            odd.warnings.sort_by_key(|warning| !warning.is_left_out());
            if odd.kept.is_none() {
                odd.kept = self.keep_left_out(&odd.warnings).await?;
            }
            let named = CommandContext { mark, suffix, learned };
            match self.submit(plan, &named, received_at).await {
                Err(SubmitError::Precondition) => {}
                // Another message of this name is on its way, or was never finished.
                Err(SubmitError::CommandIdReused) if !is_name_taken => is_name_taken = true,
                // The demographics may be those of a merged record, which the actor does not know.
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
        knowledge: &Knowledge,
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
                Box::pin(self.gateway.check_retires(self.caller, retired)).await?;
            }
        }
        Ok(plan)
    }

    /// What it says as FHIR resources, in the same commits.
    async fn add_resources(
        &self,
        plan: &mut MessagePlan,
        (zone, received_at): (SourceZone, Timestamp),
    ) -> Result<(), SubmitError> {
        let Self { gateway, caller, reading, sent } = self;
        let digest = sent.digest;
        let is_rehearsal = false;
        let at_hand =
            MessageAtHand { gateway, caller, reading, digest, zone, received_at, is_rehearsal };
        add_resources(&at_hand, plan).await
    }

    /// What the message teaches of its sender and of authorities.
    fn learned(&self, incoming: &DecodedMessage, now: Timestamp) -> Vec<Mutation> {
        let (tenant, authorities) = (&self.gateway.tenant, &self.reading.knowledge.authorities);
        let mut rows = Vec::new();
        if authorities.len() < crate::identity::AUTHORITY_NAMES_MAX {
            let facility = &self.reading.header.sending_facility;
            let names = incoming.authorities.iter();
            let learned = names.filter_map(|names| authorities.learned(names, facility));
            rows.extend(learned.map(|(name, root)| authority_row(tenant, &name, &root)));
        }
        let source = self.reading.header.source.as_str();
        let record = self.reading.knowledge.sources.get(source);
        let is_new = record.is_none_or(|record| record.first_heard_at.is_none());
        if is_new && self.reading.knowledge.sources.len() < crate::identity::SOURCES_MAX {
            let known = record.cloned().unwrap_or_default();
            let heard = known.heard(self.reading.header.sent_at, now);
            rows.extend(source_rows(tenant, source, &heard));
        }
        rows
    }

    /// Keeps the message for a person when a part of it is not taken: the same bytes wait once.
    async fn keep_left_out(&self, warnings: &[Hl7Error]) -> Result<Option<u64>, MessageFailure> {
        let Some(first) = warnings.iter().find(|warning| warning.is_left_out()) else {
            return Ok(None);
        };
        let more = warnings.iter().filter(|warning| warning.is_left_out()).count() - 1;
        let further = if more > 0 { format!("; {more} more") } else { String::new() };
        let refused = RefusedInput {
            source: bounded_source(&self.reading.header.source),
            channel: self.sent.channel,
            code: first.code,
            reason: format!("{PARTLY_TAKEN}{}{further}", first.reason),
            location: first.position.to_string(),
            raw: Phi::new(self.sent.raw.to_vec()),
            content_type: CONTENT_TYPE.to_owned(),
        };
        let kept = quarantine::keep_or_refile(self.gateway, self.caller, refused, true);
        Ok(Some(Box::pin(kept).await?))
    }

    /// The name of the message: its control id, or what it says when it has none.
    fn name(&self) -> String {
        let control_id = &self.reading.header.control_id;
        if control_id.is_empty() { self.sent.content.to_hex() } else { control_id.clone() }
    }

    fn mark_key(&self, name: &str) -> Bytes {
        let source = self.reading.header.source.as_str();
        keys::message_done(self.gateway.tenant.as_str(), source, name)
    }

    /// Looks for the mark of this message: under its control id, or with its content when that id
    /// named another message before.
    async fn look(&self, is_name_taken: bool) -> Result<EarlierMessage, SubmitError> {
        let mut name = self.name();
        if self.sent.suffix.starts_with(COMPLETION) {
            name.push_str(self.sent.suffix);
        }
        let snapshot = self.gateway.runtime.snapshot().await?;
        let content = &self.sent.content.to_hex()[..16];
        let suffixes = [String::new(), format!("~{content}")];
        for suffix in suffixes.into_iter().skip(usize::from(is_name_taken)) {
            let mark = self.mark_key(&format!("{name}{suffix}"));
            let Some(value) = snapshot.get(&mark).await? else {
                return Ok(EarlierMessage::Never { mark, suffix });
            };
            let record = decode_message(&value)
                .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
            // Earlier versions marked a message with the digest of its bytes.
            if [self.sent.content, self.sent.digest].contains(&record.content) {
                return Ok(EarlierMessage::Same(record));
            }
        }
        Err(SubmitError::CommandIdReused)
    }

    /// A repeat is answered like the first time, once that it came is on record (AUD-1).
    async fn repeated(&self, record: MessageRecord) -> Result<IntakeOutcome, MessageFailure> {
        let entity = record.entity.unwrap_or_else(|| self.gateway.facility("messages"));
        let what = (AuditAction::Execute, "repeat", AuditOutcome::Repeated);
        let draft = self.gateway.draft(self.caller, &self.origin("", 0), entity, what);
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
            self.gateway.registry.forget(&self.gateway.tenant);
        }
        if steps.is_empty() {
            return Box::pin(self.note_only(named, mark, is_archived)).await;
        }
        let count = steps.len();
        let of = |step: &PlannedCommand| device_feed::curves_of(&step.patient, step.observations());
        let curves: Vec<_> = steps.iter().flat_map(of).collect();
        let (mut changed, mut made) = (Vec::new(), MadeClaims::default());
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
            match self.submit_step((step, index), named, (with, mark)).await? {
                CommandEffect::Now(changes) => changed.push((patient, changes)),
                CommandEffect::Before => {}
            }
        }
        self.gateway.registry.waveforms.note(&curves);
        // Commands that were done before are audited as repeats by their entities.
        Ok(if changed.is_empty() {
            IntakeOutcome::Duplicate
        } else {
            IntakeOutcome::Accepted(changed)
        })
    }

    /// A message that changes nothing: that it came is on record, and it is archived if it is worth
    /// that.
    async fn note_only(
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
        let what = (AuditAction::Execute, "message without effect", AuditOutcome::Done);
        let entity = self.gateway.facility("messages");
        let draft = self.gateway.draft(self.caller, &origin, entity, what);
        let rows = named.learned.iter().cloned().chain([mark]).collect();
        self.gateway.runtime.record(draft, rows).await?;
        Ok(IntakeOutcome::Accepted(Vec::new()))
    }

    /// A command that was not done, or nobody knows, is asked for once more under its name.
    async fn submit_command(
        &self,
        what: (&EntityId, &Command),
        index: usize,
        with: (&CommandContext, &CommandRows),
    ) -> Result<CommandEffect, SubmitError> {
        match self.submit_once(what, index, with).await {
            Err(error)
                if error.was_given_back()
                    || matches!(error, SubmitError::EntityFailed | SubmitError::OutcomeUnknown) =>
            {
                match self.submit_once(what, index, with).await {
                    // By the first try.
                    Ok(CommandEffect::Before) => Ok(CommandEffect::Now(Changes::default())),
                    other => other,
                }
            }
            other => other,
        }
    }

    async fn submit_once(
        &self,
        (patient, command): (&EntityId, &Command),
        index: usize,
        (named, with): (&CommandContext, &CommandRows),
    ) -> Result<CommandEffect, SubmitError> {
        let origin = self.origin(&[&*named.suffix, &with.continuation].concat(), index);
        let envelope =
            self.gateway.envelope(self.caller, &origin, patient.clone(), command.clone());
        let report = if let Command::ReportWithResources { report, .. } = command {
            report
        } else {
            command
        };
        let is_bulk = matches!(report, Command::RecordObservations(_));
        let urgency = if is_bulk { Urgency::Bulk } else { Urgency::Routine };
        let attachments = Attachments {
            once: true,
            // With the first effect that refers to it.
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
