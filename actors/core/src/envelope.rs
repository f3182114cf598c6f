//! The envelope of a command: its sender, id, principal and time. The same envelope travels from
//! the gateway to the entity that decides the command.

mod wire_format;

use std::net::IpAddr;

use schema_types::ids::{CommandId, EntityId, MessageDigest, PrincipalId, SourceId};
use schema_types::time::Timestamp;
use serde::Deserialize;

use crate::access::Authority;

/// The metadata common to all commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// The target entity.
    pub entity: EntityId,
    /// The source of the command. Together with `command_id` it identifies the command (ONCE-1).
    pub source: SourceId,
    /// The command's id, unique within its source.
    pub command_id: CommandId,
    /// The digest of the content. A command that reuses an id with a different digest is rejected.
    pub content: MessageDigest,
    /// The caller.
    pub principal: PrincipalId,
    /// Purpose of use (HL7 v3 PurposeOfUse code).
    pub purpose: String,
    /// The caller's credentials.
    pub authority: Authority,
    /// The client's network address, as seen by the gateway.
    pub client: Option<IpAddr>,
    /// The time of the decision, read once at the gateway (TIME-1).
    pub now: Timestamp,
    /// The archived raw message that produced the command, if any.
    pub message: Option<MessageDigest>,
}

/// A command with its header. Between nodes, both are serialised into one flat map.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "wire_format::Flat<'static, C>")]
pub struct Envelope<C> {
    /// The command's sender, target and other metadata.
    pub header: Header,
    /// The command itself.
    pub command: C,
}
