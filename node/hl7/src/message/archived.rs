//! Re-reads the patient identification from an archived message.

use actors_runtime::{SubmitError, blob};
use node_gateway::context::Gateway;
use node_gateway::identity;
use schema_hl7::{MessageContent, PatientIdentity};
use schema_types::ids::MessageDigest;
use schema_types::patient::DemographicsPatch;
use schema_types::time::Timestamp;

use super::read::ReadableMessage;

/// The patient that a message concerns.
pub struct ArchivedPerson {
    /// The key that a new record for this patient would get.
    pub key: String,
    pub patch: DemographicsPatch,
    pub stated_at: Timestamp,
    /// Whether the message merges records or changes an identifier.
    pub is_merge: bool,
}

/// Returns the patient of an archived message, or `None` unless the archive contains it and it is
/// an HL7 v2 message about exactly one patient.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn archived_person(
    gateway: &Gateway,
    digest: MessageDigest,
) -> Result<Option<ArchivedPerson>, SubmitError> {
    // Load the source profiles first, so that a failure to load it is not mistaken for an
    // unreadable message.
    let knowledge = identity::knowledge(gateway).await?;
    let snapshot = gateway.runtime.snapshot().await?;
    let Some(raw) = blob::read_archive(&*snapshot, digest).await? else { return Ok(None) };
    let Ok(reading) = ReadableMessage::of(gateway, &raw, None).await else { return Ok(None) };
    let Ok(decoded) = reading.decode(gateway, digest, gateway.runtime.now()) else {
        return Ok(None);
    };
    let is_merge = matches!(decoded.payload, MessageContent::Merge { .. });
    let mut people: Vec<PatientIdentity> = match decoded.payload {
        MessageContent::Adt(all) => all.into_iter().map(|adt| adt.patient).collect(),
        MessageContent::Observations(all) => all.into_iter().map(|one| one.patient).collect(),
        MessageContent::Merge { merges, .. } => {
            merges.into_iter().map(|merge| merge.survivor).collect()
        }
        MessageContent::Unlink { .. } | MessageContent::Archived | MessageContent::Nothing => {
            Vec::new()
        }
    };
    people.dedup_by(|one, other| one.key == other.key);
    let Ok([person]) = <[PatientIdentity; 1]>::try_from(people) else { return Ok(None) };
    let PatientIdentity { key, mut patch, stated_at, .. } = person;
    for identifier in &mut patch.identifiers {
        let facility = &reading.header.sending_facility;
        identifier.system = knowledge.authorities.stored_system(&identifier.system, facility);
    }
    Ok(Some(ArchivedPerson { key: key.into_exposed(), patch, stated_at, is_merge }))
}
