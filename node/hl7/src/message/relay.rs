//! Checks on an accepted message before it is relayed to another system: whether it was fully
//! applied, which patients it concerns, and which security labels it has.

use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::{Snapshot, keys};
use node_gateway::context::Gateway;
use node_gateway::identity::PatientResolver;
use schema_hl7::{DecodedMessage, Header, Message, MessageContent, PatientIdentity};
use schema_types::ids::{EncounterId, EntityId, MessageDigest};
use schema_wire::journal::decode_message;

use super::content::content_digest;
use super::plan::description;
use super::read::ReadableMessage;

/// An accepted message, with the information needed to decide who may receive it.
pub struct AcceptedMessage {
    /// The decoded message header.
    pub header: Header,
    /// The parsed message.
    pub message: Message,
    /// All patients that the message concerns.
    pub people: Vec<EntityId>,
    /// Whether the message concerns several patients and one of them can no longer be resolved, so
    /// that their consent cannot be checked. It is never set for a single patient, who is already
    /// known as the owner of the message.
    pub has_unresolved_patient: bool,
    /// The security labels in the message (ARV-3).
    pub labels: Vec<String>,
    /// The encounters that the message reports on.
    pub stays: Vec<EncounterId>,
}

impl AcceptedMessage {
    /// Parses an archived message. Returns `None` if it can no longer be parsed or decoded.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the store cannot be read.
    pub async fn read(gateway: &Gateway, raw: &[u8]) -> Result<Option<Self>, SubmitError> {
        let Ok(reading) = ReadableMessage::of(gateway, raw, None).await else { return Ok(None) };
        let decoded = reading.decode(gateway, MessageDigest::of(raw), gateway.runtime.now());
        let Ok(DecodedMessage { payload, .. }) = decoded else { return Ok(None) };
        let stays = encounter_ids(&payload);
        let (identities, labels) = identities(payload);
        let snapshot = gateway.runtime.snapshot().await?;
        let resolver = PatientResolver {
            gateway,
            snapshot: &*snapshot,
            knowledge: &reading.knowledge,
            facility: &reading.header.sending_facility,
        };
        let mut people = Vec::with_capacity(identities.len());
        let mut has_unresolved_patient = false;
        for identity in &identities {
            // The message was accepted, but the record may have changed since.
            let input = description(identity, Intent::Superseded);
            let Ok(found) = resolver.resolve(input).await? else {
                has_unresolved_patient = identities.len() > 1;
                continue;
            };
            if found.is_known && !people.contains(&found.patient) {
                people.push(found.patient);
            }
        }
        let ReadableMessage { header, message, .. } = reading;
        Ok(Some(Self { header, message, people, has_unresolved_patient, labels, stays }))
    }
}

fn encounter_ids(payload: &MessageContent) -> Vec<EncounterId> {
    let MessageContent::Adt(people) = payload else { return Vec::new() };
    people.iter().filter_map(|adt| Some(adt.movement.as_ref()?.0.clone())).collect()
}

fn identities(payload: MessageContent) -> (Vec<PatientIdentity>, Vec<String>) {
    let mut labels = Vec::new();
    let people = match payload {
        MessageContent::Adt(people) => {
            let mut identities = Vec::with_capacity(people.len());
            for adt in people {
                labels.extend(adt.labels);
                identities.push(adt.patient);
            }
            identities
        }
        MessageContent::Merge { merges, .. } => {
            merges.into_iter().flat_map(|merge| [merge.survivor, merge.retired]).collect()
        }
        MessageContent::Unlink { first, second, .. } => vec![*first, *second],
        MessageContent::Observations(people) => {
            let mut identities = Vec::with_capacity(people.len());
            for results in people {
                labels.extend(results.labels);
                identities.push(results.patient);
            }
            identities
        }
        MessageContent::Archived | MessageContent::Nothing => Vec::new(),
    };
    (people, labels)
}

/// Returns whether the message was fully applied. Its idempotency record commits with its last
/// command.
///
/// # Errors
/// Returns [`SubmitError`] if the store cannot be read.
pub async fn is_fully_applied(
    snapshot: &dyn Snapshot,
    tenant: &str,
    source: &str,
    control_id: &str,
    raw: &[u8],
) -> Result<bool, SubmitError> {
    let (content, digest) = (content_digest(raw), MessageDigest::of(raw));
    let name = if control_id.is_empty() { content.to_hex() } else { control_id.to_owned() };
    let hex = content.to_hex();
    let other = format!("{name}~{}", hex.get(..16).unwrap_or_default());
    for name in [name, other] {
        let key = keys::message_done(tenant, source, &name);
        let Some(mark) = snapshot.get(&key).await? else { continue };
        let record = decode_message(&mark)
            .map_err(|error| SubmitError::Damaged { place: error.to_string() })?;
        if [content, digest].contains(&record.content) {
            return Ok(true);
        }
    }
    Ok(false)
}
