//! Looks up the stored patients, directory entries and resource versions that a file refers to. A
//! directory entry is a resource that belongs to no patient, such as an Organization.

use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::{DescribedPatient, ResolvedPatient};
use node_gateway::resource_index;
use node_repository::stored;
use node_repository::write::derived;
use schema_conversion::Part;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::Value;

/// The system of the tag that records the sender's timestamp for a resource, in microseconds.
pub const STATED_AT: &str = "urn:medulla:stated-at";

/// Replaces the assigning authorities of patient identifiers with their local names, as mapped by
/// the source's profile.
pub(super) fn rename_authorities(part: &mut Part, called: &dyn Fn(&str) -> Option<String>) {
    let persons = part.drafts.iter_mut().filter(|draft| draft.resource_type() == "Patient");
    for person in persons {
        let mut resource = std::mem::take(&mut person.resource).into_exposed();
        let identifiers = resource.get_mut("identifier").and_then(Value::as_array_mut);
        for identifier in identifiers.into_iter().flatten() {
            let system = identifier.get("system").and_then(Value::as_str).unwrap_or_default();
            if let Some(name) = called(system) {
                identifier["system"] = Value::from(name);
            }
        }
        person.resource = resource.into();
    }
}

/// Performs patient matching for a Patient resource converted from a file (ID-1).
///
/// # Errors
/// Returns `MED-FILE-007` if the draft has no identifier or conflicts with a record.
pub(super) async fn person(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    place: &str,
    described: &DescribedPatient,
) -> Result<ResolvedPatient, ApiError> {
    let reject = |reason: &str| {
        ApiError::from(FhirError::new(ErrorCode::FilePerson, place, reason).with_status(409))
    };
    if described.identifiers.is_empty() {
        return Err(reject("the patient has no identifier to match a record with"));
    }
    described.resolve(gateway, snapshot).await?.map_err(|conflict| reject(conflict.reason()))
}

/// Returns the id of the stored organisation, location, practitioner or device that has one of a
/// draft's identifiers.
///
/// # Errors
/// Fails if the store cannot be read.
pub(super) async fn find_directory_entry(
    gateway: &Gateway,
    resource_type: &str,
    resource: &Value,
) -> Result<Option<String>, ApiError> {
    let identifiers = resource.get("identifier").and_then(Value::as_array);
    for identifier in identifiers.into_iter().flatten() {
        if let Some(id) =
            derived::find_unique_by_identifier(gateway, resource_type, identifier).await?
        {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// How a resource converted from a file (a `Draft`) compares with the stored resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DraftComparison {
    /// The resource does not exist.
    Absent,
    /// The stored resource has different content.
    Differs,
    /// The stored resource has the same content or a later source timestamp.
    Settled,
}

/// Compares a draft with the resource stored under its id.
///
/// # Errors
/// Fails if the store cannot be read.
pub(super) async fn compare_with_stored(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
    resource: &Value,
    stated_at: Option<Timestamp>,
) -> Result<DraftComparison, ApiError> {
    let newest = resource_index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    let Some(body) = newest.and_then(|(_, stored)| stored::json(&stored)) else {
        return Ok(DraftComparison::Absent);
    };
    let written_at = stated_at_tag(&body).and_then(|text| text.parse().ok());
    let written_at = written_at.map(Timestamp::from_unix_micros);
    if let (Some(stated), Some(written)) = (stated_at, written_at)
        && stated < written
    {
        return Ok(DraftComparison::Settled);
    }
    let is_same = comparable_content(&body) == comparable_content(resource);
    Ok(if is_same { DraftComparison::Settled } else { DraftComparison::Differs })
}

/// Returns the source timestamp tag of a stored resource.
pub(super) fn stated_at_tag(resource: &Value) -> Option<&str> {
    let tags = resource.pointer("/meta/tag")?.as_array()?;
    let tag = tags.iter().find(|tag| tag["system"] == STATED_AT)?;
    tag["code"].as_str()
}

/// Returns a resource without `id`, `meta` and `text`, for comparing content.
fn comparable_content(resource: &Value) -> Value {
    let mut plain = resource.clone();
    if let Value::Object(members) = &mut plain {
        members.shift_remove("id");
        members.shift_remove("meta");
        members.shift_remove("text");
    }
    plain
}
