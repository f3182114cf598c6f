//! The wire format of calls between nodes: commands with their attachments, rows with their audit
//! record, and the responses to both. Any node accepts any client's command and forwards it to the
//! shard owner in this format. Connections and shard ownership are handled elsewhere.
//!
//! # Wire format
//!
//! | bytes | content |
//! |---|---|
//! | 1 | format version, [`CALL_FORMAT_VERSION`] |
//! | 1 | message type: a command for an entity kind, rows to record, a group step or a response |
//! | 4 | length of the body, big-endian |
//! | .. | the body: MessagePack, with fields and variants encoded by name |
//!
//! Nodes running adjacent releases can interoperate. Changes in a release must follow these rules:
//!
//! - A new field has `#[serde(default)]`. An older node ignores the field, and messages from an
//!   older node get the default. A field never changes its type or meaning, and a retired name is
//!   never reused.
//! - An older node rejects a new command or reply variant as undecodable, without any effect. Send
//!   the variant only after every node supports it.
//! - An older node interprets a new kind of failure from the fields that accompany it (`failure`).
//! - Increment [`CALL_FORMAT_VERSION`] when these rules are not sufficient. A message with a
//!   different version is rejected with a version error.
//!
//! Both sides enforce size limits (LIM-1). Errors, logs and responses never include undecodable
//! bytes, because they may contain patient data (PHI-1).

pub(super) mod call;
mod failure;
pub(super) mod framing;
pub(super) mod group;
pub(super) mod response;

pub use call::{encode_record, encode_record_touching, encode_submit};
pub use framing::CALL_FORMAT_VERSION;
pub(crate) use group::{decode_prepared, encode_commit, encode_prepare, encode_settle};
pub use response::{decode_record_response, decode_submit_response};

#[cfg(test)]
mod remote_test;
