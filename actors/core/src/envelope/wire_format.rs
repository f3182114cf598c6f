//! The wire format of the envelope between nodes: the header fields and the command in one map.
//! Nodes of adjacent releases read it, so fields must never be renamed.

use std::borrow::Cow;
use std::net::IpAddr;

use schema_types::ids::{CommandId, EntityId, MessageDigest, PrincipalId, SourceId};
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize, Serializer};

use super::{Envelope, Header};
use crate::access::Authority;

#[derive(Serialize, Deserialize)]
pub(super) struct Flat<'a, C> {
    entity: Cow<'a, EntityId>,
    source: Cow<'a, SourceId>,
    command_id: Cow<'a, CommandId>,
    content: MessageDigest,
    principal: Cow<'a, PrincipalId>,
    purpose: Cow<'a, str>,
    #[serde(default, skip_serializing_if = "Authority::is_unproven")]
    authority: Cow<'a, Authority>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    client: Option<IpAddr>,
    now: Timestamp,
    message: Option<MessageDigest>,
    command: C,
}

impl<C: Serialize> Serialize for Envelope<C> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { header, command } = self;
        let flat = Flat {
            entity: Cow::Borrowed(&header.entity),
            source: Cow::Borrowed(&header.source),
            command_id: Cow::Borrowed(&header.command_id),
            content: header.content,
            principal: Cow::Borrowed(&header.principal),
            purpose: Cow::Borrowed(&header.purpose),
            authority: Cow::Borrowed(&header.authority),
            client: header.client,
            now: header.now,
            message: header.message,
            command,
        };
        flat.serialize(serializer)
    }
}

impl<C> From<Flat<'_, C>> for Envelope<C> {
    fn from(flat: Flat<'_, C>) -> Self {
        let header = Header {
            entity: flat.entity.into_owned(),
            source: flat.source.into_owned(),
            command_id: flat.command_id.into_owned(),
            content: flat.content,
            principal: flat.principal.into_owned(),
            purpose: flat.purpose.into_owned(),
            authority: flat.authority.into_owned(),
            client: flat.client,
            now: flat.now,
            message: flat.message,
        };
        Self { header, command: flat.command }
    }
}
