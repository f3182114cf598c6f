//! The context of one FHIR request behind the handlers: the caller, the idempotency key, the
//! archived bytes, and the preferred form of the answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};

use actors_runtime::{Attachments, SubmitError, Urgency};
use bytes::Bytes;
use schema_fhir::{ExtractContext, FhirLimits};
use schema_types::ids::{CommandId, EntityId, EntityKind, MessageDigest, SourceId};
use schema_types::patient::DemographicsPatch;
use schema_types::time::Timestamp;

use super::backoff::Backoff;
use super::plan::PlannedWrite;
use crate::gateway::{Caller, Gateway, Origin};
use crate::http::limits::ARCHIVE_INLINE_BYTES_MAX;

/// What the client wants back after a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Prefer {
    /// Headers only.
    Minimal,
    /// The resource as stored.
    Representation,
    /// An OperationOutcome.
    Outcome,
}

/// One request.
pub(crate) struct Exchange {
    pub(crate) gateway: Gateway,
    pub(crate) caller: Caller,
    pub(crate) source: SourceId,
    /// The command id that the caller chose: makes the request have one effect (ONCE-1).
    pub(crate) key: Option<String>,
    /// The name of the command: the key, or one of our own.
    pub(crate) command: String,
    /// Digest of method, path and body.
    pub(crate) content: MessageDigest,
    /// The bytes as received.
    pub(crate) raw: Bytes,
    /// The same content as JSON.
    pub(crate) body: Bytes,
    /// Digest of [`Exchange::raw`].
    pub(crate) message: MessageDigest,
    pub(crate) received_at: Timestamp,
    pub(crate) base_url: String,
    pub(crate) prefer: Option<Prefer>,
    pub(crate) limits: FhirLimits,
    /// Whether refused entries of a batch go into quarantine; a replay is there already.
    pub(crate) keeps_refused: bool,
    /// How long it waits for room.
    pub(crate) patience: Backoff,
    /// Whether commands need not bring the message along.
    pub(crate) is_archived: AtomicBool,
    /// Whether it patches a resource with texts that the caller may not see.
    pub(crate) withholds_texts: AtomicBool,
    /// Whether it brings what others decided, in any order: a batch, or what no FHIR client sent.
    pub(crate) is_record: AtomicBool,
    /// The patients as a source document describes them; each write to one is checked (ID-1).
    pub(crate) subjects: BTreeMap<EntityId, DemographicsPatch>,
}

impl Exchange {
    /// For what no FHIR client sent: `raw` as it came, `body` as FHIR.
    pub(crate) fn internal(
        (gateway, caller): (&Gateway, &Caller),
        (source, message, received_at): (SourceId, MessageDigest, Timestamp),
        (raw, body): (Bytes, Bytes),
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
            body,
            message,
            received_at,
            base_url: String::new(),
            prefer: None,
            limits: FhirLimits::default(),
            keeps_refused: false,
            patience: Backoff::NONE,
            is_record: AtomicBool::new(true),
            subjects: Default::default(),
        }
    }

    /// The name and origin of a command of this request; `part` tells commands apart that are
    /// addressed to one entity, and is empty when there is only one.
    pub(crate) fn origin(&self, part: &str) -> Origin {
        let command_id = format!("{}{part}", self.command);
        Origin {
            source: self.source.clone(),
            command_id: CommandId::new(command_id),
            content: self.content,
            message: (!self.raw.is_empty()).then_some(self.message),
        }
    }

    /// Whether the command is remembered, so that a repeat has no second effect.
    pub(crate) const fn once(&self) -> bool {
        self.key.is_some()
    }

    /// What goes with a command; the raw message only when it is short.
    pub(crate) fn attachments(&self) -> Attachments {
        let archives = !self.raw.is_empty() && !self.is_archived.load(Ordering::Relaxed);
        Attachments {
            once: self.once(),
            archive: archives.then(|| self.raw.clone()),
            urgency: Urgency::Bulk,
            ..Attachments::default()
        }
    }

    /// Archives a message ahead of the commands that refer to it when it is long, or when they are
    /// several: what is about one patient is kept for that patient, and nobody else has a copy.
    pub(crate) async fn archive_ahead(&self, planned: &[PlannedWrite]) -> Result<(), SubmitError> {
        let all = planned.iter().flat_map(|one| std::iter::once(one).chain(&one.companions));
        let owners: BTreeSet<&EntityId> = all.map(|one| &one.owner).collect();
        // A move into or out of a record is a command to both owners; only the new one keeps it.
        let changes_kind = planned.iter().any(|one| {
            one.moved_from.as_ref().is_some_and(|former| former.entity.kind() != one.owner.kind())
        });
        let is_several = owners.len() > 1 || (changes_kind && !self.raw.is_empty());
        if self.raw.len() <= ARCHIVE_INLINE_BYTES_MAX && !is_several {
            return Ok(());
        }
        let mut patients = owners.iter().filter(|owner| owner.kind() == EntityKind::Patient);
        let of = match (patients.next(), patients.next()) {
            (Some(patient), None) => Some(*patient),
            (None, _) if owners.len() == 1 => owners.first().copied(),
            _ => None,
        };
        self.gateway.runtime.archive(of, &self.raw).await?;
        self.is_archived.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// For reading facts out of resources.
    pub(crate) fn extract_context(&self) -> ExtractContext {
        ExtractContext {
            tenant: self.gateway.tenant.clone(),
            source: self.source.clone(),
            message: self.message,
            received_at: self.received_at,
        }
    }

    /// An id for a new resource: random, or derived from the command id that the caller chose, so
    /// that a retry names the same resource.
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

/// An id that depends on the parts alone.
pub(crate) fn derived_id(parts: &[&[u8]]) -> String {
    let digest = MessageDigest::of(&parts.join(&b'\n')).0;
    let half = |range: std::ops::Range<usize>| {
        digest[range].iter().fold(0_u64, |number, byte| (number << 8) | u64::from(*byte))
    };
    uuid_text(half(0..8), half(8..16), 8)
}

/// Two numbers in the form of a UUID of a version (RFC 9562).
fn uuid_text(high: u64, low: u64, version: u64) -> String {
    let high = (high & !0xF000) | (version << 12);
    let low = (low & 0x3FFF_FFFF_FFFF_FFFF) | 0x8000_0000_0000_0000;
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        high >> 32,
        (high >> 16) & 0xFFFF,
        high & 0xFFFF,
        low >> 48,
        low & 0xFFFF_FFFF_FFFF,
    )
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
