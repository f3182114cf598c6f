//! Finds the stored items that an archived message states. A message that repeats an allergy writes
//! no version of it, so the journal does not connect the two.

use actors_runtime::{SubmitError, blob};
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, MessageDigest};

use super::made::{Draft, Drafts};
use super::{MessageAtHand, ResourceMaker, people_of};
use crate::fhir::renewed_snapshot::RenewedSnapshot;
use crate::gateway::{Caller, Gateway};
use crate::hl7::read::ReadableMessage;

/// The allergies, next of kin, coverages and diagnoses outside an encounter that a message states
/// and a record has. Empty unless it is an HL7 v2 message about one person.
///
/// # Errors
/// The store cannot be read.
pub(crate) async fn stated_items(
    (gateway, caller): (&Gateway, &Caller),
    patient: &EntityId,
    digest: MessageDigest,
) -> Result<Vec<ResourceKey>, SubmitError> {
    // Loaded first, so that a failure to load it is not mistaken for an unreadable message.
    gateway.registry.current(gateway).await?;
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let Some(raw) = blob::read_archive(&snapshot, digest).await? else { return Ok(Vec::new()) };
    let Ok(reading) = &ReadableMessage::of(gateway, &raw, None).await else {
        return Ok(Vec::new());
    };
    let people = people_of(&reading.message);
    let [segments] = &people[..] else { return Ok(Vec::new()) };
    let (zone, received_at, is_rehearsal) = (reading.zone, gateway.runtime.now(), true);
    let at_hand =
        MessageAtHand { gateway, caller, reading, digest, zone, received_at, is_rehearsal };
    let mut drafts = Drafts::new(patient, &[], false);
    ResourceMaker::of(&at_hand, &snapshot).add_findings(&mut drafts, segments, "").await?;
    let key = |draft: &Draft| ResourceKey {
        resource_type: draft.text("resourceType").to_owned(),
        id: draft.text("id").to_owned(),
    };
    Ok(drafts.stored().map(key).collect())
}
