//! Protects other patients in content that is released with one patient's record: archived
//! messages, corrections and the patient's copy (ACC-1, AUD-1).

use actors_runtime::SubmitError;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::disclosure::{Disclosure, Permit};
use node_gateway::identity::{NameMatch, resolve_patient_name};
use node_gateway::merged;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use schema_fhir::Resource;
use schema_fhir_r4::xml::from_xml;
use schema_types::ids::EntityId;
use serde_json::Value;

use crate::linked::mentions::mentioned_patients;
use crate::linked::patients::{self, Names};
use crate::linked::redact;

/// Like [`Disclosure::check`], but also returns `None` for a record that does not exist, because it
/// may have been erased together with its consents.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn check_existing(
    gateway: &Gateway,
    disclosure: &Disclosure,
    patient: &EntityId,
) -> Result<Option<Permit>, SubmitError> {
    let snapshot = gateway.runtime.snapshot().await?;
    let named = resolve_patient_name(gateway, &*snapshot, patient.key()).await?;
    if !matches!(named, NameMatch::Found(found) if found == *patient) {
        return Ok(None);
    }
    disclosure.check(&*snapshot, patient).await
}

/// Returns the patients other than `owner` that an archived FHIR message concerns, or `None` if one
/// of them cannot be identified, as after an erasure. Other formats yield no patients.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn in_message(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    owner: &EntityId,
    content: &[u8],
    base_url: &str,
) -> Result<Option<Vec<EntityId>>, SubmitError> {
    let message = parse(content, base_url);
    let found = patients::at(gateway, snapshot, owner, &message).await?;
    let entries = message["entry"].as_array().into_iter().flatten();
    let mut resources = entries.map(|entry| &entry["resource"]).chain([&message]);
    let has_unidentified = !found.absent.is_empty()
        || (found.has_unknown && resources.any(|one| mentions_others(owner, one)));
    if has_unidentified {
        return Ok(None);
    }
    Ok(Some(found.known.into_keys().filter(|patient| patient != owner).collect()))
}

/// Parses JSON or FHIR XML. Returns null for any other format.
fn parse(content: &[u8], base_url: &str) -> Value {
    let content = content.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(content);
    let json = schema_budget::json::parse_unchecked(content);
    let message = json.or_else(|_| from_xml(content)).unwrap_or_default();
    let Ok(mut resource) = Resource::from_value(message.clone()) else { return message };
    resource.localise_references(base_url);
    resource.into_value()
}

fn mentions_others(owner: &EntityId, resource: &Value) -> bool {
    !mentioned_patients(owner, resource).others.is_empty()
}

/// Masks the references to all patients other than `owner` and the records merged with it.
///
/// # Errors
/// Fails if the store cannot be read.
pub async fn mask(
    gateway: &Gateway,
    owner: &EntityId,
    resources: &mut [Value],
) -> Result<(), SubmitError> {
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let own = merged::records(&snapshot, owner).await?;
    for resource in resources {
        if !mentions_others(owner, resource) {
            continue;
        }
        let mut known = patients::at(gateway, &snapshot, owner, resource).await?.known;
        known.retain(|patient, _| !own.contains(patient));
        let names: Names = known.into_values().flatten().collect();
        if !names.is_empty() {
            *resource = redact::without(resource.take(), &names);
            if !redact::is_labelled(resource) {
                redact::label(resource);
            }
        }
    }
    Ok(())
}
