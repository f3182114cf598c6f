//! Commands within a node: the caller's input, the outcome, and the in-flight representation.

use actors_core::{Entity, Envelope, Header};
use actors_store::Mutation;
use bytes::Bytes;
use schema_env::trace::{self, Carried};
use schema_types::ids::EntityId;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::commit::admission::{Permit, Urgency};
use crate::commit::residency::EntityPermit;
use crate::commit::unit::Precondition;
use crate::error::SubmitError;
use crate::limits::NAME_BYTES_MAX;

/// Data and options that are committed together with a command's effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Attachments {
    /// Whether the command is deduplicated by its id, so that a retry has no second effect
    /// (ONCE-1). Reads leave this unset, because each read is a separate access.
    pub once: bool,
    /// The raw message to archive under its digest.
    pub archive: Option<Bytes>,
    /// Additional rows to write.
    pub rows: Vec<Mutation>,
    /// The conditions that must be met for the command to take effect.
    pub preconditions: Vec<Precondition>,
    /// The priority that determines which commands are rejected first under overload (LIM-1).
    pub urgency: Urgency,
    /// Whether this query is part of an access that has already been audited. If it succeeds, it
    /// gets no audit record of its own (AUD-1).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recorded: bool,
}

/// The result of a command that took effect in this call or an earlier one.
#[derive(Debug, Serialize, Deserialize)]
pub enum Outcome<R> {
    /// The command was executed by this call.
    Done {
        /// The entity's reply.
        reply: R,
        /// The journal sequence after the command.
        sequence: u64,
    },
    /// The command was executed by an earlier call with the same id and content (ONCE-1).
    Repeated {
        /// The time of the original execution.
        at: Timestamp,
        /// The reply to the original call, or `None` if the entity has changed too much since then
        /// for the reply to be reconstructed.
        reply: Option<R>,
        /// The journal sequence after the command; 0 without a reply.
        #[serde(default)]
        sequence: u64,
    },
}

impl<R> Outcome<R> {
    /// Returns the command's reply, whether it was executed by this call or an earlier one
    /// (ONCE-1).
    #[must_use]
    pub fn into_reply(self) -> Option<R> {
        match self {
            Self::Done { reply, .. } => Some(reply),
            Self::Repeated { reply, .. } => reply,
        }
    }
}

/// Converts a command result to the outcome of its trace span.
pub(crate) fn command_span_outcome<R>(result: &Result<Outcome<R>, SubmitError>) -> trace::Outcome {
    match result {
        Ok(Outcome::Done { .. }) => trace::Outcome::Done("done"),
        Ok(Outcome::Repeated { .. }) => trace::Outcome::Done("repeated"),
        Err(error) => trace::Outcome::Failed(error.code().as_str()),
    }
}

pub(crate) type OutcomeSender<R> = oneshot::Sender<Result<Outcome<R>, SubmitError>>;

/// The permits that a command keeps until it completes (LIM-1).
#[derive(Debug, Default)]
pub(crate) struct Permits {
    /// The node's admission permit. Internal commands do not need one.
    pub(crate) node: Option<Permit>,
    /// The entity's in-flight permit.
    pub(crate) entity: Option<EntityPermit>,
}

/// A command in transit to its actor. It is built once, when the node accepts it, and passed on
/// unchanged: to the shard owner, into the actor's mailbox, and back for a retry.
pub(crate) struct PendingCommand<E: Entity> {
    pub(crate) envelope: Envelope<E::Command>,
    pub(crate) attachments: Attachments,
    pub(crate) permits: Permits,
    /// The trace span to which the command belongs.
    pub(crate) trace: Carried,
}

impl<E: Entity> PendingCommand<E> {
    pub(crate) fn new(
        envelope: Envelope<E::Command>,
        attachments: Attachments,
        permit: Option<Permit>,
    ) -> Box<Self> {
        let permits = Permits { node: permit, entity: None };
        Box::new(Self { envelope, attachments, permits, trace: Carried::default() })
    }

    /// Returns the target entity.
    pub(crate) const fn entity(&self) -> &EntityId {
        &self.envelope.header.entity
    }
}

impl<E: Entity<Command: Clone>> PendingCommand<E> {
    /// Copies the command for a retry, without its permits.
    pub(crate) fn copy(&self) -> Box<Self> {
        Self::new(self.envelope.clone(), self.attachments.clone(), None)
    }
}

/// Checks the lengths of names against the limit for keys and audit records (LIM-1).
///
/// # Errors
/// Returns [`SubmitError::TooLarge`] if a name is too long.
pub(crate) fn check_names(header: &Header) -> Result<(), SubmitError> {
    let Header { source, command_id, principal, purpose, .. } = header;
    let names = [source.as_str(), command_id.as_str(), principal.as_str(), purpose];
    match names.iter().map(|name| name.len()).max() {
        Some(bytes) if bytes > NAME_BYTES_MAX => Err(SubmitError::TooLarge { bytes }),
        Some(_) | None => Ok(()),
    }
}
