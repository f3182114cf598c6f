//! The entity contract: pure decision and pure fold, with their stored forms.

use std::collections::BTreeMap;
use std::fmt::Debug;

use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::Facts;
use crate::effect::{Effect, Notice};
use crate::form::RecordForm;

/// What `decide` may know besides state and command.
#[derive(Debug, Clone)]
pub struct Context<'a> {
    /// The entity itself.
    pub entity: &'a EntityId,
    /// The time of the decision, from the envelope (TIME-1).
    pub now: Timestamp,
    /// Where the command comes from.
    pub source: &'a SourceId,
    /// The command's name within the source.
    pub command_id: &'a CommandId,
    /// Who acts.
    pub principal: &'a PrincipalId,
    /// Purpose of use.
    pub purpose: &'a str,
    /// The archived raw message behind the command.
    pub message: Option<MessageDigest>,
    /// The journal sequence number of the last event folded into the state; 0 when none.
    pub sequence: u64,
}

/// How the audit log should describe what was done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditNote {
    /// The kind of action.
    pub action: AuditAction,
    /// The operation, for example `adt-a01` or `fhir-read Observation`; no patient data.
    pub operation: String,
}

impl AuditNote {
    /// A note.
    pub fn new(action: AuditAction, operation: impl Into<String>) -> Self {
        Self { action, operation: operation.into() }
    }

    /// The FHIR type that is read, written or searched, where it is one type alone.
    #[must_use]
    pub fn resource_type(&self) -> Option<&str> {
        resource_type(&self.operation)
    }
}

/// The FHIR type that an operation is about, where it is one type alone: `fhir-read Observation`.
#[must_use]
pub fn resource_type(operation: &str) -> Option<&str> {
    let (verb, resource_type) = operation.split_once(' ')?;
    let is_name = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphabetic());
    (verb.starts_with("fhir-") && is_name(resource_type)).then_some(resource_type)
}

/// The outcome of a decision.
#[derive(Debug)]
pub struct Decision<E: Entity> {
    /// What happened, in order.
    pub events: Vec<E::Event>,
    /// What is to be done in the same commit.
    pub effects: Vec<Effect>,
    /// What the caller gets once the commit is durable (ACK-1).
    pub reply: E::Reply,
    /// How the audit log describes it (AUD-1).
    pub audit: AuditNote,
}

/// A command was refused. The refusal is audited too (AUD-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{code}: {reason}")]
pub struct Rejection {
    /// The stable code.
    pub code: ErrorCode,
    /// What is wrong, without patient data (PHI-1).
    pub reason: String,
    /// `true`: the caller is not allowed; `false`: the command is wrong.
    pub denied: bool,
    /// How the audit log describes what was tried.
    pub audit: AuditNote,
}

impl Rejection {
    /// A command that is wrong.
    pub fn wrong(code: ErrorCode, reason: impl Into<String>, audit: AuditNote) -> Self {
        Self { code, reason: reason.into(), denied: false, audit }
    }

    /// A caller that is not allowed.
    pub fn denied(code: ErrorCode, reason: impl Into<String>, audit: AuditNote) -> Self {
        Self { code, reason: reason.into(), denied: true, audit }
    }
}

/// Stored bytes do not decode: they are damaged or from a newer version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("stored {what} does not decode: {reason}")]
pub struct DecodeError {
    /// What was being decoded, for example `patient event`.
    pub what: &'static str,
    /// Why, without patient data.
    pub reason: String,
}

impl DecodeError {
    /// What does not decode, and what the codec says of it.
    #[must_use]
    pub fn new(what: &'static str, error: &dyn std::error::Error) -> Self {
        Self { what, reason: error.to_string() }
    }
}

/// Whether a command records what somebody decided about who may see an entity. Whom that refuses
/// has no say in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsentChange {
    /// It does not.
    None,
    /// It does that and more.
    Also,
    /// It does nothing else.
    Only,
}

/// A pure entity core with its stored forms.
pub trait Entity: Sized + Send + Sync + 'static {
    /// What it can be asked.
    type Command: Send + Debug + 'static;
    /// What can happen to it.
    type Event: Clone + Send + Sync + Debug + PartialEq + 'static;
    /// What it is.
    type State: Clone + Default + Send + Sync + Debug + PartialEq + 'static;
    /// What it answers.
    type Reply: Send + Debug + 'static;

    /// Which kind of entity it is.
    const KIND: EntityKind;

    /// Decides a command. Pure: the same arguments give the same decision.
    ///
    /// # Errors
    /// [`Rejection`] when the command is wrong or not allowed; nothing happens then, but the
    /// attempt is audited.
    fn decide(
        state: &Self::State,
        context: &Context<'_>,
        command: Self::Command,
    ) -> Result<Decision<Self>, Rejection>;

    /// The same without what a form of records does not have: that is left undone, as the release
    /// of that form leaves it (UPG-1).
    ///
    /// # Errors
    /// Like [`Entity::decide`].
    fn decide_in_form(
        state: &Self::State,
        context: &Context<'_>,
        command: Self::Command,
        _form: RecordForm,
    ) -> Result<Decision<Self>, Rejection> {
        Self::decide(state, context, command)
    }

    /// Words a command so that the release of a form understands it rightly (UPG-1).
    ///
    /// # Errors
    /// [`Rejection`] when it has no words for it: the command waits for the end of the upgrade.
    fn put_in_form(_command: &mut Self::Command, _form: RecordForm) -> Result<(), Rejection> {
        Ok(())
    }

    /// Folds one event into the state. Pure and total (DET-1).
    fn evolve(state: &mut Self::State, event: &Self::Event);

    /// The command that a fired timer means; `None` when the name is unknown.
    fn timer_command(name: &str, due: Timestamp) -> Option<Self::Command>;

    /// The command that a notice means; `None` when it is addressed to another kind.
    fn notice_command(notice: Notice) -> Option<Self::Command>;

    /// The stored form of an event.
    fn encode_event(event: &Self::Event) -> Vec<u8>;

    /// An event from its stored form.
    ///
    /// # Errors
    /// [`DecodeError`] when the bytes do not decode.
    fn decode_event(bytes: &[u8]) -> Result<Self::Event, DecodeError>;

    /// The canonical stored form of a state; equal states have equal bytes (DET-1).
    fn encode_state(state: &Self::State) -> Vec<u8>;

    /// A state from its stored form.
    ///
    /// # Errors
    /// [`DecodeError`] when the bytes do not decode.
    fn decode_state(bytes: &[u8]) -> Result<Self::State, DecodeError>;

    /// What policies are told of the entity when somebody wants something of it.
    fn facts(_entity: &EntityId, _state: &Self::State) -> Facts {
        Facts::default()
    }

    /// The entities that this one is directly merged with.
    fn merged_with(_state: &Self::State) -> Vec<EntityId> {
        Vec::new()
    }

    /// Attaches to a state what the other entities of its merge say about access, replacing what
    /// was attached before. `others` are all that [`Entity::merged_with`] leads to, or `None` if
    /// they are too many to read. Changes nothing that is stored.
    fn attach_merged(
        _entity: &EntityId,
        _state: &mut Self::State,
        _others: Option<&BTreeMap<&EntityId, &Self::State>>,
    ) {
    }

    /// The labels of the parts that a command replaces or deletes.
    fn labels_written(_state: &Self::State, _command: &Self::Command) -> Vec<String> {
        Vec::new()
    }

    /// Whether a command only asks. What such a command is shown may be less than the whole.
    fn is_question(_command: &Self::Command) -> bool {
        false
    }

    /// Whether a command records what somebody decided about who may see the entity.
    fn consent_change(_command: &Self::Command) -> ConsentChange {
        ConsentChange::None
    }

    /// The command of somebody who may not see what carries one of these labels: what carries them
    /// keeps them.
    fn with_labels_kept(
        _state: &Self::State,
        command: Self::Command,
        _labels: &[String],
    ) -> Self::Command {
        command
    }

    /// Security labels within a state; each is judged by itself.
    fn labels(_state: &Self::State) -> Vec<String> {
        Vec::new()
    }

    /// The labelled parts of a state, each with a name for [`Entity::without`] and the facts by
    /// which access to it is judged.
    fn labelled_parts(_state: &Self::State) -> Vec<(String, Facts)> {
        Vec::new()
    }

    /// Whether a command would change or delete something in these labelled parts.
    fn changes_parts(_state: &Self::State, _command: &Self::Command, _parts: &[String]) -> bool {
        false
    }

    /// The state as somebody sees it who may not see what carries one of these labels.
    fn without(state: &Self::State, _labels: &[String]) -> Self::State {
        state.clone()
    }

    /// Removes all alerts that are not critical from a reply.
    fn retain_critical_alerts(_reply: &mut Self::Reply) {}

    /// What somebody is told who may not know of the entity: the same as when there were none.
    const UNKNOWN: (ErrorCode, &'static str) = (ErrorCode::AccessDenied, "no policy allows this");

    /// The row that live queries read instead of waking the entity, in the stored form that
    /// `schema/wire` gives it; `None` when there is to be none. Pure, and made with every event.
    fn live_row(_entity: &EntityId, _state: &Self::State) -> Option<Vec<u8>> {
        None
    }

    /// Whether what happened is also found by the time when it was true.
    const HAS_MOMENTS: bool = false;

    /// Names each time at which something of an event was true, and whether it is of the kind that
    /// comes all the time, mostly as it happens. Pure, and never changed for an event that is
    /// recorded: by these times the event is found.
    fn moments(
        _event: &Self::Event,
        _recorded_at: Timestamp,
        _found: &mut dyn FnMut(Timestamp, bool),
    ) {
    }
}
