//! Raw messages as received. Each is encrypted with a per-patient key that exists only in the
//! store, so erasing the record makes the message unreadable without rewriting any file (KEY-1).

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::{SubmitError, entity_ref, secrets};
use actors_store::{Snapshot, keys};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use schema_env::Rng;
use schema_types::ids::{EntityId, MessageDigest};
use schema_wire::journal::JournalRecord;

use super::LakeWriter;
use crate::date::Day;
use crate::limits::{MESSAGES_CACHED_MAX, PATIENTS_CACHED_MAX};
use crate::rows::{Cell, Row};

/// The name of the per-patient secret that encrypts messages.
const SECRET: &str = "lake-message";

/// Caches patients' encryption keys and tracks which messages are already in the lake.
#[derive(Default)]
pub(super) struct MessageEncryptor {
    keys: BTreeMap<EntityId, LessSafeKey>,
    /// Total size of the messages in the current batch, in bytes.
    pub(super) bytes: usize,
    /// Whether rows get an empty payload, because reconciliation only compares them and does not
    /// write them.
    pub(super) omits_payloads: bool,
    /// Messages already written. Several commands can refer to the same message.
    known: BTreeSet<(EntityId, MessageDigest)>,
}

impl MessageEncryptor {
    pub(super) fn without_payloads() -> Self {
        Self { omits_payloads: true, ..Self::default() }
    }

    pub(super) fn forget(&mut self, patient: &EntityId) {
        self.keys.remove(patient);
    }
}

/// Encrypts a message. The output is the nonce, the ciphertext and the tag.
fn encrypt_message(key: &LessSafeKey, rng: &dyn Rng, mut message: Vec<u8>) -> Option<Vec<u8>> {
    let mut nonce = [0; NONCE_LEN];
    rng.fill(&mut nonce);
    let unique = Nonce::assume_unique_for_key(nonce);
    key.seal_in_place_append_tag(unique, Aad::empty(), &mut message).ok()?;
    let mut sealed = nonce.to_vec();
    sealed.append(&mut message);
    Some(sealed)
}

fn corrupt_key_error() -> SubmitError {
    SubmitError::Damaged { place: "encryption key of a patient's messages".to_owned() }
}

/// Detects the format of a message from its first bytes.
fn format(message: &[u8]) -> &'static str {
    let begin = message.trim_ascii_start();
    if begin.starts_with(b"MSH") || begin.starts_with(&[0x0b]) {
        "hl7v2"
    } else if begin.starts_with(b"{") || begin.starts_with(b"[") {
        "json"
    } else if begin.starts_with(b"<") || begin.starts_with(b"\xef\xbb\xbf<") {
        "xml"
    } else if begin.starts_with(b"ISA") {
        "x12"
    } else {
        "other"
    }
}

async fn read_archived_message(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    digest: MessageDigest,
) -> Result<Option<Vec<u8>>, SubmitError> {
    let mut content = Vec::new();
    for number in 0.. {
        let key = keys::raw_chunk(&digest.0, Some(entity_ref(patient)), number);
        let Some(chunk) = snapshot.get(&key).await? else { break };
        content.extend_from_slice(&chunk);
    }
    Ok((!content.is_empty()).then_some(content))
}

impl LakeWriter {
    /// Returns the row for a command's raw message. Returns `None` if the lake already has the
    /// message, or if the message concerns several patients.
    pub(super) async fn message(
        &mut self,
        snapshot: &dyn Snapshot,
        patient: &EntityId,
        record: &JournalRecord,
        version: i64,
    ) -> Result<Option<Row>, SubmitError> {
        let Some(digest) = record.message else { return Ok(None) };
        if self.sealer.known.len() >= MESSAGES_CACHED_MAX {
            self.sealer.known.clear();
        }
        if !self.sealer.known.insert((patient.clone(), digest)) {
            return Ok(None);
        }
        let Some(message) = read_archived_message(snapshot, patient, digest).await? else {
            return Ok(None);
        };
        let format = format(&message);
        let sealed = match self.sealer.omits_payloads {
            true => Vec::new(),
            false => self.encrypt(patient, message).await?,
        };
        let (sha256, owner) = (hex::encode(digest.0), self.names.entity(patient));
        Ok(Some(Row {
            day: Day::of(record.recorded_at),
            key: self.names.owned_row(&owner, &["message", &sha256]),
            order: record.sequence,
            patient: owner,
            cells: vec![
                Cell::Instant(record.recorded_at),
                Cell::text(record.source.as_str()),
                Cell::text(format),
                Cell::text(record.command_id.as_str()),
                Cell::text(sha256),
                Cell::Bytes(sealed),
                Cell::Whole(version),
            ],
        }))
    }

    async fn encrypt(
        &mut self,
        patient: &EntityId,
        message: Vec<u8>,
    ) -> Result<Vec<u8>, SubmitError> {
        self.sealer.bytes = self.sealer.bytes.saturating_add(message.len());
        if !self.sealer.keys.contains_key(patient) {
            let (runtime, rng) = (&self.gateway.runtime, &*self.gateway.rng);
            let secret = secrets::of_entity(runtime, rng, patient, SECRET).await?;
            let key = UnboundKey::new(&AES_256_GCM, &secret).map_err(|_| corrupt_key_error())?;
            if self.sealer.keys.len() >= PATIENTS_CACHED_MAX {
                self.sealer.keys.pop_first();
            }
            self.sealer.keys.insert(patient.clone(), LessSafeKey::new(key));
        }
        let key = self.sealer.keys.get(patient);
        key.and_then(|key| encrypt_message(key, &*self.gateway.rng, message))
            .ok_or_else(corrupt_key_error)
    }
}
