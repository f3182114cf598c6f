//! Finds the stored resources, such as allergies, that an archived message contains. The journal
//! cannot show this: a message that repeats an allergy writes no new version of it, so nothing
//! links the message to the allergy.

use actors_runtime::{SubmitError, blob};
use node_gateway::context::{Caller, Gateway};
use node_gateway::identity;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_types::clinical::ResourceKey;
use schema_types::ids::{EntityId, MessageDigest};

use super::resource_set::{Draft, Drafts};
use super::{MessageContext, ResourceBuilder, segments_by_pid};
use crate::message::read::ReadableMessage;

/// Returns the allergies, next of kin, coverages and diagnoses outside an encounter that are in
/// both a message and a record. The result is empty unless the message is HL7 v2 and about one
/// patient.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn stored_items_in_message(
    gateway: &Gateway,
    caller: &Caller,
    patient: &EntityId,
    digest: MessageDigest,
) -> Result<Vec<ResourceKey>, SubmitError> {
    // Load the source profiles first, so that a failure to load it is not mistaken for an
    // unreadable message.
    identity::knowledge(gateway).await?;
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let Some(raw) = blob::read_archive(&snapshot, digest).await? else { return Ok(Vec::new()) };
    let Ok(reading) = &ReadableMessage::of(gateway, &raw, None).await else {
        return Ok(Vec::new());
    };
    let people = segments_by_pid(&reading.message);
    let [segments] = &people[..] else { return Ok(Vec::new()) };
    let (zone, received_at, is_dry_run) = (reading.zone, gateway.runtime.now(), true);
    let incoming =
        MessageContext { gateway, caller, reading, digest, zone, received_at, is_dry_run };
    let mut drafts = Drafts::new(patient, &[], false);
    ResourceBuilder::of(&incoming, &snapshot).add_findings(&mut drafts, segments, "").await?;
    let key = |draft: &Draft| ResourceKey {
        resource_type: draft.text("resourceType").to_owned(),
        id: draft.text("id").to_owned(),
    };
    Ok(drafts.stored().map(key).collect())
}
