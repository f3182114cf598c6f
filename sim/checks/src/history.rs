//! The client history, with one [`Operation`] per attempt. A retry has the same source, command id
//! and entity as the earlier attempt, and together they form one command.

use std::collections::BTreeMap;

use schema_types::Decimal;
use schema_types::audit::AuditDraft;
use schema_types::clinical::Movement;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EncounterId, EntityId, MessageDigest, ObservationId, SourceId};
use schema_types::measure::Measure;
use schema_types::time::Timestamp;

/// Simulated time since the start of the run, in microseconds. Never taken from a node's clock
/// (TIME-1).
pub type Micros = u64;

/// Identifies a client. Each client must be able to read its own acknowledged writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientId(pub u32);

/// One attempt by a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The client that sent the request.
    pub client: ClientId,
    /// The command's source, as recorded in the audit log.
    pub source: SourceId,
    /// The command's id within the source, as recorded in the audit log.
    pub command_id: CommandId,
    /// The target entity.
    pub entity: EntityId,
    /// Other entities that received the same command in one atomic group. Each must have an audit
    /// record.
    pub others: Vec<EntityId>,
    /// The requested operation.
    pub kind: OperationKind,
    /// The command's position among those that its source sent to the entity over one connection
    /// (ORD-1). `None` if no order is guaranteed, as with retries or multiple connections.
    pub order: Option<u64>,
    /// The time at which the client sent the request.
    pub invoked_at: Micros,
    /// The time at which the client received a response or gave up, or `None` if it was still
    /// waiting when the run ended.
    pub completed_at: Option<Micros>,
    /// The outcome that the client observed.
    pub outcome: Outcome,
}

/// A requested operation, in as much detail as the properties need.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperationKind {
    /// Observations for a patient. Each has an id that is unique within the run, so the command
    /// always changes the state.
    Observe(Vec<ReportedValue>),
    /// An ADT event for an encounter.
    Move {
        /// The encounter.
        encounter: EncounterId,
        /// The ADT event, as the gateway interprets the message.
        movement: Box<Movement>,
    },
    /// Unmerges two patient records. Either of them may be the survivor of the merge.
    Part {
        /// The other record.
        other: EntityId,
    },
    /// Any other change, which may turn out to have no effect.
    Change,
    /// A linearizable read of the entity.
    Read,
}

/// One value that a client reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReportedValue {
    /// The observation id.
    pub observation: ObservationId,
    /// The measured quantity.
    pub measure: Measure,
    /// The value in the measure's unit.
    pub value: Decimal,
    /// The clinically effective time.
    pub effective_at: Timestamp,
}

/// The outcome of an attempt, as observed by the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The command was acknowledged, so its effect must be durable (ACK-1).
    Done(ClientReply),
    /// The command was rejected and has no effect. Errors with an uncertain effect are `Unknown`.
    Refused {
        /// The stable error code.
        code: ErrorCode,
        /// Whether the entity evaluated the command (a rejection, a denial or a reused id), which
        /// requires an audit record (AUD-1). Rejections due to overload or a missing owner do not.
        is_judged: bool,
    },
    /// No response, or an inconclusive one. The command took effect once or not at all.
    Unknown,
}

/// A successful response.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClientReply {
    /// Whether the response is marked as a duplicate of an earlier one.
    pub is_repeated: bool,
    /// The entity's journal sequence after the command, if the response includes it.
    pub version: Option<u64>,
    /// The digest of the content that must be identical in every retry's response (ONCE-1), if the
    /// gateway guarantees that.
    pub digest: Option<MessageDigest>,
    /// The state that a read returned.
    pub seen: Option<ReadState>,
}

/// The patient state that a read returned.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ReadState {
    /// The time and observation id of the latest current value of each measure. Measures without a
    /// value are omitted, and measures that no client in the run reports may be omitted.
    pub newest: BTreeMap<Measure, (Timestamp, ObservationId)>,
    /// The digest of the state in its canonical stored encoding, if the harness can compute it
    /// (DET-1).
    pub state_hash: Option<[u8; 32]>,
}

/// Identifies a command. Fields are compared in order, and the command id is first because it is
/// the most likely to differ.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CommandKey<'a> {
    pub(crate) command_id: &'a CommandId,
    pub(crate) source: &'a SourceId,
    pub(crate) entity: &'a EntityId,
}

impl Operation {
    /// Returns the key of the command that this attempt belongs to.
    pub(crate) const fn key(&self) -> CommandKey<'_> {
        let Self { command_id, source, entity, .. } = self;
        CommandKey { command_id, source, entity }
    }

    /// Returns whether the operation is a write.
    pub(crate) const fn is_change(&self) -> bool {
        !matches!(self.kind, OperationKind::Read)
    }

    /// Returns the response if the attempt succeeded.
    pub(crate) const fn reply(&self) -> Option<&ClientReply> {
        match &self.outcome {
            Outcome::Done(reply) => Some(reply),
            Outcome::Refused { .. } | Outcome::Unknown => None,
        }
    }

    /// Returns the time of the successful response.
    pub(crate) fn done_at(&self) -> Option<Micros> {
        self.reply().and(self.completed_at)
    }

    /// Describes the command and its entity, without patient data.
    #[must_use]
    pub fn label(&self) -> String {
        label(self.key())
    }
}

/// Returns the key of the command that an audit record describes.
pub(crate) const fn key_of(record: &AuditDraft) -> CommandKey<'_> {
    let AuditDraft { command_id, source, entity, .. } = record;
    CommandKey { command_id, source, entity }
}

/// Describes a command and its entity, without patient data (PHI-1).
pub(crate) fn label(CommandKey { command_id, source, entity }: CommandKey<'_>) -> String {
    format!("{source}/{command_id} on {entity:?}")
}

/// All attempts of one command.
#[derive(Debug)]
pub(crate) struct CommandAttempts<'a> {
    /// The attempts in history order. Never empty.
    pub(crate) attempts: Vec<&'a Operation>,
}

impl<'a> CommandAttempts<'a> {
    pub(crate) fn invoked_at(&self) -> Micros {
        self.attempts.iter().map(|attempt| attempt.invoked_at).min().unwrap_or(0)
    }

    /// Returns the time of the first acknowledgement.
    pub(crate) fn acknowledged_at(&self) -> Option<Micros> {
        self.attempts.iter().filter_map(|attempt| attempt.done_at()).min()
    }

    pub(crate) fn is_change(&self) -> bool {
        self.attempts.iter().any(|attempt| attempt.is_change())
    }

    /// Returns the operation of the first attempt.
    pub(crate) fn kind(&self) -> Option<&'a OperationKind> {
        self.attempts.first().map(|attempt| &attempt.kind)
    }

    /// Returns the version from the first response that is not a duplicate.
    pub(crate) fn version(&self) -> Option<u64> {
        let answers = self.attempts.iter().filter_map(|attempt| attempt.reply());
        answers.filter(|reply| !reply.is_repeated).find_map(|reply| reply.version)
    }

    /// Returns what the client knows about the command's effect.
    pub(crate) fn certainty(&self) -> Certainty {
        if self.attempts.iter().any(|attempt| attempt.reply().is_some()) {
            Certainty::Acknowledged
        } else if self.attempts.iter().any(|attempt| attempt.outcome == Outcome::Unknown) {
            Certainty::Unknown
        } else {
            Certainty::Refused
        }
    }
}

/// The client's knowledge of whether its command took effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Certainty {
    /// The command was acknowledged.
    Acknowledged,
    /// The client received no conclusive response.
    Unknown,
    /// The command was rejected and had no effect.
    Refused,
}

/// Groups the attempts of a history by command.
pub(crate) fn commands(history: &[Operation]) -> BTreeMap<CommandKey<'_>, CommandAttempts<'_>> {
    let mut commands: BTreeMap<CommandKey<'_>, CommandAttempts<'_>> = BTreeMap::new();
    for operation in history {
        let command = commands
            .entry(operation.key())
            .or_insert_with(|| CommandAttempts { attempts: Vec::with_capacity(1) });
        command.attempts.push(operation);
    }
    commands
}
