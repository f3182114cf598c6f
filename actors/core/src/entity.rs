//! The entity contract: a pure decision function, a pure event fold, and the encodings of events
//! and state.

use std::collections::BTreeMap;
use std::fmt::Debug;

use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, PrincipalId, SourceId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::access::Facts;
use crate::effect::{Effect, Notice};
use crate::record_format::RecordFormat;

/// The inputs to `decide` other than the state and the command.
#[derive(Debug, Clone)]
pub struct Context<'a> {
    /// The entity itself.
    pub entity: &'a EntityId,
    /// The time of the decision, from the envelope (TIME-1).
    pub now: Timestamp,
    /// The source of the command.
    pub source: &'a SourceId,
    /// The command's id, unique within its source.
    pub command_id: &'a CommandId,
    /// The caller.
    pub principal: &'a PrincipalId,
    /// Purpose of use.
    pub purpose: &'a str,
    /// The archived raw message that produced the command.
    pub message: Option<MessageDigest>,
    /// The journal sequence number of the last event folded into the state; 0 when none.
    pub sequence: u64,
}

/// The description of an action for the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditDescription {
    /// The kind of action.
    pub action: AuditAction,
    /// The operation, for example `adt-a01` or `fhir-read Observation`; no patient data.
    pub operation: String,
}

impl AuditDescription {
    /// Creates an audit description.
    pub fn new(action: AuditAction, operation: impl Into<String>) -> Self {
        Self { action, operation: operation.into() }
    }

    /// Returns the FHIR resource type that is read, written or searched, if the operation concerns
    /// a single type.
    #[must_use]
    pub fn resource_type(&self) -> Option<&str> {
        resource_type(&self.operation)
    }
}

/// Returns the FHIR resource type of an operation that concerns a single type, such as `fhir-read
/// Observation`.
#[must_use]
pub fn resource_type(operation: &str) -> Option<&str> {
    let (verb, resource_type) = operation.split_once(' ')?;
    let is_name = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_alphabetic());
    (verb.starts_with("fhir-") && is_name(resource_type)).then_some(resource_type)
}

/// The outcome of a decision.
#[derive(Debug)]
pub struct Decision<E: Entity> {
    /// The resulting events, in order.
    pub events: Vec<E::Event>,
    /// The effects to apply in the same commit.
    pub effects: Vec<Effect>,
    /// The reply sent to the caller once the commit is durable (ACK-1).
    pub reply: E::Reply,
    /// The description for the audit log (AUD-1).
    pub audit: AuditDescription,
}

/// The rejection of a command. Rejections are also audited (AUD-1).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{code}: {reason}")]
pub struct Rejection {
    /// The stable code.
    pub code: ErrorCode,
    /// The reason for the rejection, without patient data (PHI-1).
    pub reason: String,
    /// `true` if access was denied, `false` if the command is invalid.
    pub denied: bool,
    /// The description of the attempt for the audit log.
    pub audit: AuditDescription,
}

impl Rejection {
    /// Creates the rejection for an invalid command.
    pub fn invalid(code: ErrorCode, reason: impl Into<String>, audit: AuditDescription) -> Self {
        Self { code, reason: reason.into(), denied: false, audit }
    }

    /// Creates the rejection for a caller who is denied access.
    pub fn denied(code: ErrorCode, reason: impl Into<String>, audit: AuditDescription) -> Self {
        Self { code, reason: reason.into(), denied: true, audit }
    }
}

/// Stored bytes cannot be decoded: they are corrupt or were written by a newer release.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot decode stored {what}: {reason}")]
pub struct DecodeError {
    /// The kind of value being decoded, for example `patient event`.
    pub what: &'static str,
    /// The reason, without patient data.
    pub reason: String,
}

impl DecodeError {
    /// Creates an error from the kind of value and the codec's error.
    #[must_use]
    pub fn new(what: &'static str, error: &dyn std::error::Error) -> Self {
        Self { what, reason: error.to_string() }
    }
}

/// Whether a command changes the consents of an entity. A caller whom those consents deny may not
/// change them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsentChange {
    /// The command does not change consents.
    None,
    /// The command changes consents and other data.
    Also,
    /// The command changes only consents.
    Only,
}

/// The pure logic of an entity, and the encodings of its events and state.
pub trait Entity: Sized + Send + Sync + 'static {
    /// The commands that the entity accepts.
    type Command: Send + Debug + 'static;
    /// The events that the entity records.
    type Event: Clone + Send + Sync + Debug + PartialEq + 'static;
    /// The entity's state.
    type State: Clone + Default + Send + Sync + Debug + PartialEq + 'static;
    /// The entity's replies to commands.
    type Reply: Send + Debug + 'static;

    /// The kind of entity.
    const KIND: EntityKind;

    /// Decides a command. Pure: the same arguments give the same decision.
    ///
    /// # Errors
    /// Returns a [`Rejection`] if the command is invalid or not allowed. Nothing changes, but the
    /// attempt is audited.
    fn decide(
        state: &Self::State,
        context: &Context<'_>,
        command: Self::Command,
    ) -> Result<Decision<Self>, Rejection>;

    /// Decides a command using only the features of the given record format version. Newer features
    /// are skipped, matching the behaviour of the release that introduced that version (UPG-1).
    ///
    /// # Errors
    /// Fails under the same conditions as [`Entity::decide`].
    fn decide_in_format(
        state: &Self::State,
        context: &Context<'_>,
        command: Self::Command,
        _form: RecordFormat,
    ) -> Result<Decision<Self>, Rejection> {
        Self::decide(state, context, command)
    }

    /// Rewrites a command so that a release with the given format version interprets it correctly
    /// (UPG-1).
    ///
    /// # Errors
    /// Returns a [`Rejection`] if that version cannot express the command, which must then wait
    /// until the upgrade completes.
    fn convert_to_format(
        _command: &mut Self::Command,
        _form: RecordFormat,
    ) -> Result<(), Rejection> {
        Ok(())
    }

    /// Folds one event into the state. Pure and total (DET-1).
    fn evolve(state: &mut Self::State, event: &Self::Event);

    /// Returns the command for a fired timer, or `None` if the timer name is unknown.
    fn timer_command(name: &str, due: Timestamp) -> Option<Self::Command>;

    /// Returns the command for a notice, or `None` if the notice is for another kind of entity.
    fn notice_command(notice: Notice) -> Option<Self::Command>;

    /// Encodes an event for storage.
    fn encode_event(event: &Self::Event) -> Vec<u8>;

    /// Decodes a stored event.
    ///
    /// # Errors
    /// Returns [`DecodeError`] if the bytes cannot be decoded.
    fn decode_event(bytes: &[u8]) -> Result<Self::Event, DecodeError>;

    /// Encodes a state canonically for storage: equal states have equal bytes (DET-1).
    fn encode_state(state: &Self::State) -> Vec<u8>;

    /// Decodes a stored state.
    ///
    /// # Errors
    /// Returns [`DecodeError`] if the bytes cannot be decoded.
    fn decode_state(bytes: &[u8]) -> Result<Self::State, DecodeError>;

    /// Returns the entity's attributes for policy evaluation.
    fn facts(_entity: &EntityId, _state: &Self::State) -> Facts {
        Facts::default()
    }

    /// Returns the entities that this entity is directly merged with.
    fn merged_with(_state: &Self::State) -> Vec<EntityId> {
        Vec::new()
    }

    /// Adds the consents and security labels of merged entities to an in-memory state, replacing
    /// any added earlier. `others` contains every entity reachable through [`Entity::merged_with`],
    /// or is `None` if there are too many to read. Stored data is not changed.
    fn attach_merged(
        _entity: &EntityId,
        _state: &mut Self::State,
        _others: Option<&BTreeMap<&EntityId, &Self::State>>,
    ) {
    }

    /// Returns the security labels of the data that a command replaces or deletes.
    fn labels_written(_state: &Self::State, _command: &Self::Command) -> Vec<String> {
        Vec::new()
    }

    /// Returns whether a command is a read-only query. A query may be evaluated against a filtered
    /// view of the state.
    fn is_question(_command: &Self::Command) -> bool {
        false
    }

    /// Returns whether a command changes the entity's consents.
    fn consent_change(_command: &Self::Command) -> ConsentChange {
        ConsentChange::None
    }

    /// Rewrites a command so that it cannot remove any of `labels`, the security labels whose data
    /// the caller may not see.
    fn with_labels_kept(
        _state: &Self::State,
        command: Self::Command,
        _labels: &[String],
    ) -> Self::Command {
        command
    }

    /// Returns the security labels present in a state. Each label is authorised separately.
    fn labels(_state: &Self::State) -> Vec<String> {
        Vec::new()
    }

    /// Groups a state's labelled data by security label. Each group (a "labelled part") is returned
    /// as the name to pass to [`Entity::without`] and the attributes used to authorise access to
    /// it.
    fn labelled_parts(_state: &Self::State) -> Vec<(String, Facts)> {
        Vec::new()
    }

    /// Returns whether a command would change or delete data in the named groups of labelled data
    /// (see `labelled_parts`).
    fn changes_parts(_state: &Self::State, _command: &Self::Command, _parts: &[String]) -> bool {
        false
    }

    /// Returns a copy of the state without the data that carries any of `labels`.
    fn without(state: &Self::State, _labels: &[String]) -> Self::State {
        state.clone()
    }

    /// Removes all alerts that are not critical from a reply.
    fn retain_critical_alerts(_reply: &mut Self::Reply) {}

    /// The error returned to a caller who must not learn that the entity exists. It is the same as
    /// for a nonexistent entity.
    const UNKNOWN: (ErrorCode, &'static str) = (ErrorCode::AccessDenied, "no policy allows this");

    /// Returns the summary row that live queries (queries across current entity states) read
    /// instead of activating the entity, encoded as defined in `schema/wire`, or `None` if there
    /// should be no row. Pure, and recomputed after every event.
    fn live_row(_entity: &EntityId, _state: &Self::State) -> Option<Vec<u8>> {
        None
    }

    /// Whether events are also indexed by their effective time.
    const HAS_TIME_INDEX: bool = false;

    /// Calls `found` with each effective time in an event. The second argument is true if the data
    /// is of a high-frequency kind, such as measurements, that mostly arrives in real time. Pure.
    /// The result must never change for a recorded event, because the event is indexed by these
    /// times.
    fn moments(
        _event: &Self::Event,
        _recorded_at: Timestamp,
        _found: &mut dyn FnMut(Timestamp, bool),
    ) {
    }
}
