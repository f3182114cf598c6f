//! `Patient/$everything` (FHIR R4): returns a patient and all their stored resources, including
//! those of merged records. Each resource type is authorised and audited separately, so types that
//! the caller may not read are omitted (AUD-1).

use std::collections::{BTreeSet, VecDeque};

use actors_patient::Patient;
use actors_runtime::load;
use node_gateway::error::ApiError;
use node_gateway::limits::MERGED_RECORDS_MAX;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use super::search::{Searcher, all_rows, list_patient_resources, too_many};
use crate::backfill::ensure_encounters;
use crate::limits::EVERYTHING_RESOURCES_MAX;
use crate::{patient_reference, read, stored};

/// Returns the Patient followed by the patient's resources. A non-empty `types` restricts the
/// result to those types.
///
/// # Errors
/// Fails if reading the Patient fails. Returns a too-costly error above
/// [`EVERYTHING_RESOURCES_MAX`] resources or [`MERGED_RECORDS_MAX`] records, because a truncated
/// result could be mistaken for a complete one.
pub async fn everything(
    searcher: &Searcher<'_>,
    id: &str,
    types: &[&'static str],
) -> Result<Vec<Value>, ApiError> {
    let (gateway, caller) = (searcher.gateway, searcher.caller);
    let key = ResourceKey { resource_type: "Patient".to_owned(), id: id.to_owned() };
    let person = read::read(gateway, caller, key, None).await?;
    let patient = patient_reference::resolve_patient_id(gateway, id).await?;
    let mut found = vec![person.resource];
    let mut seen = BTreeSet::new();
    let mut waiting = VecDeque::from([patient]);
    while let Some(patient) = waiting.pop_front() {
        if !seen.insert(patient.clone()) {
            continue;
        }
        if seen.len() > MERGED_RECORDS_MAX {
            return Err(too_many());
        }
        let kept = load_record_contents(searcher, &patient).await?;
        waiting.extend(kept.retired);
        for kind in kept.types {
            if types.is_empty() || types.contains(&kind.as_str()) {
                found.extend(of_type(searcher, &patient, &kind).await?);
            }
            if found.len() > EVERYTHING_RESOURCES_MAX {
                return Err(too_many());
            }
        }
    }
    Ok(found)
}

/// The resource types in a patient record, and the records merged into it.
struct RecordContents {
    types: BTreeSet<String>,
    retired: Vec<EntityId>,
}

async fn load_record_contents(
    searcher: &Searcher<'_>,
    patient: &EntityId,
) -> Result<RecordContents, ApiError> {
    ensure_encounters(searcher.gateway, patient).await?;
    let snapshot = searcher.gateway.runtime.snapshot().await?;
    let state = load::load::<Patient>(&*snapshot, patient).await?.state;
    let mut types: BTreeSet<String> =
        state.resources.keys().map(|key| key.resource_type.clone()).collect();
    types.remove("Patient");
    // Observations that were not received as FHIR exist only in the journal, so always include this
    // type.
    types.insert("Observation".to_owned());
    Ok(RecordContents { types, retired: state.links.into_keys().collect() })
}

async fn of_type(
    searcher: &Searcher<'_>,
    patient: &EntityId,
    resource_type: &str,
) -> Result<Vec<Value>, ApiError> {
    match list_patient_resources(searcher, patient, resource_type).await {
        Ok(Some(_)) => {}
        Ok(None) => return Ok(Vec::new()),
        // The caller may have access to some resource types but not to others.
        Err(error) if error.code == ErrorCode::AccessDenied => return Ok(Vec::new()),
        Err(error) => return Err(error),
    }
    let mut visible = Vec::new();
    for stored in all_rows(searcher, patient, resource_type).await? {
        let resource = stored::to_client_json(&stored, patient)?;
        let purpose = &searcher.caller.purpose;
        visible.extend(resource.map(|resource| stored::for_purpose(resource, purpose)));
    }
    Ok(visible)
}

/// Builds a Bundle entry for a search match, with a `fullUrl` made from the resource's type and id.
pub fn entry(base_url: &str, resource: Value) -> Value {
    let name = |key: &str| resource[key].as_str().unwrap_or_default().to_owned();
    let url = format!("{base_url}/{}/{}", name("resourceType"), name("id"));
    json!({ "fullUrl": url, "resource": resource, "search": { "mode": "match" } })
}
