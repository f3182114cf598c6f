//! The context of one FHIR request, passed from the handlers to the write path: the caller, the
//! idempotency key, the raw bytes to archive, and the preferred response content.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use actors_runtime::{Attachments, Urgency};
use bytes::Bytes;
use node_gateway::context::{Caller, Gateway, Origin};
use node_gateway::ids::{derived_id, uuid_text};
use schema_fhir::{ExtractContext, FhirLimits};
use schema_types::ids::{CommandId, EntityId, MessageDigest, SourceId};
use schema_types::patient::DemographicsPatch;
use schema_types::time::Timestamp;

use crate::backoff::Backoff;

/// The response content that the client requests for a write (`Prefer: return=...`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Prefer {
    /// Headers only.
    Minimal,
    /// The resource as stored.
    Representation,
    /// An OperationOutcome.
    Outcome,
}

/// The context of one FHIR request.
pub struct Exchange {
    /// The gateway of the tenant.
    pub gateway: Gateway,
    /// The caller who sent the request.
    pub caller: Caller,
    /// The source system of the request.
    pub source: SourceId,
    /// The idempotency key supplied by the caller. It makes the request take effect at most once
    /// (ONCE-1).
    pub key: Option<String>,
    /// The command id: the idempotency key if there is one, otherwise a generated id.
    pub command: String,
    /// Digest of method, path and body.
    pub content: MessageDigest,
    /// The bytes as received.
    pub raw: Bytes,
    /// The same content as JSON. Empty if the data did not come from a FHIR client.
    pub body: Bytes,
    /// Digest of [`Exchange::raw`].
    pub message: MessageDigest,
    /// The time at which the request was received.
    pub received_at: Timestamp,
    /// The FHIR base URL for links.
    pub base_url: String,
    /// The return preference from the `Prefer` header, if any.
    pub prefer: Option<Prefer>,
    /// The limits for parsing resources.
    pub limits: FhirLimits,
    /// Whether rejected entries of a batch are quarantined. False when a quarantined message is
    /// replayed, because that message is already in quarantine.
    pub quarantines_rejected: bool,
    /// The backoff policy used while waiting for capacity.
    pub backoff: Backoff,
    /// Whether the raw message is already archived, so that commands need not carry it.
    pub is_archived: AtomicBool,
    /// Whether the request patches a resource that contains texts the caller may not see.
    pub withholds_texts: AtomicBool,
    /// Whether the request only records what already happened in another system, so that its
    /// contents may arrive in any order. True for a batch and for data that did not come from a
    /// FHIR client.
    pub is_record: AtomicBool,
    /// Patient demographics from the source document. Each write to one of these patients is
    /// checked against them (ID-1).
    pub subjects: BTreeMap<EntityId, DemographicsPatch>,
}

impl Exchange {
    /// Creates the context for data that did not come from a FHIR client. `raw` is the original
    /// message.
    pub fn internal(
        gateway: &Gateway,
        caller: &Caller,
        source: SourceId,
        message: MessageDigest,
        received_at: Timestamp,
        raw: Bytes,
    ) -> Self {
        let command = gateway.fresh_id();
        Self {
            gateway: gateway.clone(),
            caller: caller.clone(),
            source,
            key: None,
            content: MessageDigest::of(command.as_bytes()),
            withholds_texts: AtomicBool::new(false),
            command,
            is_archived: AtomicBool::new(raw.is_empty()),
            raw,
            body: Bytes::new(),
            message,
            received_at,
            base_url: String::new(),
            prefer: None,
            limits: FhirLimits::default(),
            quarantines_rejected: false,
            backoff: Backoff::NONE,
            is_record: AtomicBool::new(true),
            subjects: Default::default(),
        }
    }

    /// Returns the id and origin for a command of this request. `part` distinguishes several
    /// commands addressed to the same entity, and is empty if there is only one.
    pub fn origin(&self, part: &str) -> Origin {
        let command_id = format!("{}{part}", self.command);
        Origin {
            source: self.source.clone(),
            command_id: CommandId::new(command_id),
            content: self.content,
            message: (!self.raw.is_empty()).then_some(self.message),
        }
    }

    /// Returns whether an idempotency record is stored for the command, so that a retry has no
    /// further effect.
    pub const fn once(&self) -> bool {
        self.key.is_some()
    }

    /// Returns the attachments for a command. They include the raw message unless it was archived
    /// in advance.
    pub fn attachments(&self) -> Attachments {
        let archives = !self.raw.is_empty() && !self.is_archived.load(Ordering::Relaxed);
        Attachments {
            once: self.once(),
            archive: archives.then(|| self.raw.clone()),
            urgency: Urgency::Bulk,
            ..Attachments::default()
        }
    }

    /// Returns the context for extracting clinical facts from resources.
    pub fn extract_context(&self) -> ExtractContext {
        ExtractContext {
            tenant: self.gateway.tenant.clone(),
            source: self.source.clone(),
            message: self.message,
            received_at: self.received_at,
        }
    }

    /// Returns an id for a new resource. It is derived from the idempotency key if there is one, so
    /// that a retry gets the same id, and is random otherwise.
    pub(crate) fn new_id(&self, resource_type: &str, index: usize) -> String {
        match &self.key {
            Some(key) => {
                let name = format!("{}\n{key}\n{resource_type}\n{index}", self.source);
                derived_id(&[name.as_bytes()])
            }
            None => uuid_text(self.gateway.rng.next_u64(), self.gateway.rng.next_u64(), 4),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_have_the_form_of_a_uuid_and_depend_on_every_part() {
        let id = derived_id(&[b"a", b"b"]);
        assert_eq!(id.len(), 36);
        assert_eq!(id.as_bytes()[14], b'8');
        assert_eq!(id, derived_id(&[b"a", b"b"]));
        assert_ne!(id, derived_id(&[b"a", b"c"]));
        assert_eq!(uuid_text(u64::MAX, u64::MAX, 4), "ffffffff-ffff-4fff-bfff-ffffffffffff");
    }
}
