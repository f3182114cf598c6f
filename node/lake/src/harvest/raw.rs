//! Messages as they came. Each is sealed with a key of its patient that is in the store alone, so
//! that it is lost with the record and no file has to be written again (KEY-1).

use std::collections::{BTreeMap, BTreeSet};

use actors_runtime::{SubmitError, entity_ref, secrets};
use actors_store::{Snapshot, keys};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use node_env::Rng;
use schema_types::ids::{EntityId, MessageDigest};
use schema_wire::journal::JournalRecord;

use super::Harvester;
use crate::limits::{MESSAGES_HELD_MAX, WHEREABOUTS_HELD_MAX};
use crate::rows::{Cell, Day, Row};

/// What the keys of messages are for.
const SECRET: &str = "lake-message";

/// Keys of patients, and which messages are in the lake.
#[derive(Default)]
pub(super) struct Sealer {
    keys: BTreeMap<EntityId, LessSafeKey>,
    /// Bytes of the messages in the batch that is being made.
    pub(super) bytes: usize,
    /// Whether rows get an empty payload, because they are only compared.
    pub(super) omits_payloads: bool,
    /// Several commands of one message name it.
    known: BTreeSet<(EntityId, MessageDigest)>,
}

impl Sealer {
    pub(super) fn without_payloads() -> Self {
        Self { omits_payloads: true, ..Self::default() }
    }

    pub(super) fn forget(&mut self, patient: &EntityId) {
        self.keys.remove(patient);
    }
}

/// Seals a message: nonce, content, tag.
fn seal(key: &LessSafeKey, rng: &dyn Rng, mut message: Vec<u8>) -> Option<Vec<u8>> {
    let mut nonce = [0; NONCE_LEN];
    rng.fill(&mut nonce);
    let unique = Nonce::assume_unique_for_key(nonce);
    key.seal_in_place_append_tag(unique, Aad::empty(), &mut message).ok()?;
    let mut sealed = nonce.to_vec();
    sealed.append(&mut message);
    Some(sealed)
}

fn unsealable() -> SubmitError {
    SubmitError::Damaged { place: "encryption key of a patient's messages".to_owned() }
}

/// What a message is written in, by how it begins.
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

async fn archived(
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

impl Harvester {
    /// The message of a command as a row; nothing when the lake has it, or when it is of several
    /// people.
    pub(super) async fn message(
        &mut self,
        snapshot: &dyn Snapshot,
        (patient, record): (&EntityId, &JournalRecord),
        version: i64,
    ) -> Result<Option<Row>, SubmitError> {
        let Some(digest) = record.message else { return Ok(None) };
        if self.sealer.known.len() >= MESSAGES_HELD_MAX {
            self.sealer.known.clear();
        }
        if !self.sealer.known.insert((patient.clone(), digest)) {
            return Ok(None);
        }
        let Some(message) = archived(snapshot, patient, digest).await? else { return Ok(None) };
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
            let secret = secrets::of_entity(runtime, rng, (patient, SECRET)).await?;
            let key = UnboundKey::new(&AES_256_GCM, &secret).map_err(|_| unsealable())?;
            if self.sealer.keys.len() >= WHEREABOUTS_HELD_MAX {
                self.sealer.keys.pop_first();
            }
            self.sealer.keys.insert(patient.clone(), LessSafeKey::new(key));
        }
        let key = self.sealer.keys.get(patient);
        key.and_then(|key| seal(key, &*self.gateway.rng, message)).ok_or_else(unsealable)
    }
}
