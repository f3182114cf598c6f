//! What has to be known of a message that was taken before it is passed on to another system:
//! whether all of it took effect, whom it is about, and which security labels it has.

use actors_patient::matching::Intent;
use actors_runtime::SubmitError;
use actors_store::{Snapshot, keys};
use schema_hl7::{DecodedMessage, Header, Message, MessageContent, PatientIdentity};
use schema_types::ids::{EncounterId, EntityId, MessageDigest};
use schema_wire::journal::decode_message;

use super::content::content_of;
use super::plan::description;
use super::read::ReadableMessage;
use crate::gateway::Gateway;
use crate::identity::PatientResolver;

/// A message that was taken, with what others may have to be kept from.
pub(crate) struct TakenMessage {
    pub(crate) header: Header,
    pub(crate) message: Message,
    /// Everybody whom it is about.
    pub(crate) people: Vec<EntityId>,
    /// Whether one of several patients can no longer be resolved, so that their consent cannot be
    /// checked. A single patient is the owner of the message.
    pub(crate) has_unresolved_patient: bool,
    /// The security labels that it states (ARV-3).
    pub(crate) labels: Vec<String>,
    /// The stays that it reports on.
    pub(crate) stays: Vec<EncounterId>,
}

impl TakenMessage {
    /// Reads archived bytes; `None` when they can no longer be read as they were.
    ///
    /// # Errors
    /// [`SubmitError`] when the store cannot be read.
    pub(crate) async fn read(gateway: &Gateway, raw: &[u8]) -> Result<Option<Self>, SubmitError> {
        let Ok(reading) = ReadableMessage::of(gateway, raw, None).await else { return Ok(None) };
        let decoded = reading.decode(gateway, MessageDigest::of(raw), gateway.runtime.now());
        let Ok(DecodedMessage { payload, .. }) = decoded else { return Ok(None) };
        let stays = stays(&payload);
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

fn stays(payload: &MessageContent) -> Vec<EncounterId> {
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

/// Whether the whole message took effect: the mark commits with its last command.
///
/// # Errors
/// [`SubmitError`] when the store cannot be read.
pub(crate) async fn is_taken(
    (snapshot, tenant): (&dyn Snapshot, &str),
    (source, control_id): (&str, &str),
    raw: &[u8],
) -> Result<bool, SubmitError> {
    let (content, digest) = (content_of(raw), MessageDigest::of(raw));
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
