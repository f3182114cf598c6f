//! What is there already of what a file speaks of.

use actors_store::Snapshot;
use schema_drafts::Part;
use schema_fhir::FhirError;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::Value;

use crate::error::ApiError;
use crate::fhir::{derived, index, stored};
use crate::gateway::Gateway;
use crate::identity::{DescribedPatient, ResolvedPatient};

/// The system of the tag that says when a sender wrote what a resource says, in microseconds.
pub(crate) const STATED_AT: &str = "urn:medulla:stated-at";

/// Calls the authorities that number persons by their names here, where the profile of the source
/// knows them under others.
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

/// The identity decision for a Patient draft (ID-1).
///
/// # Errors
/// `MED-FILE-007` when the draft has no identifier or conflicts with a record.
pub(super) async fn person(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (place, described): (&str, &DescribedPatient),
) -> Result<ResolvedPatient, ApiError> {
    let reject = |reason: &str| {
        ApiError::from(FhirError::new(ErrorCode::FilePerson, place, reason).with_status(409))
    };
    if described.identifiers.is_empty() {
        return Err(reject("the person has no identifier by which a record could be found"));
    }
    described.resolve(gateway, snapshot).await?.map_err(|conflict| reject(conflict.reason()))
}

/// The organisation, place, person of the staff or device that carries an identifier of a draft.
///
/// # Errors
/// When the store cannot be read.
pub(super) async fn listed(
    gateway: &Gateway,
    resource_type: &str,
    resource: &Value,
) -> Result<Option<String>, ApiError> {
    let identifiers = resource.get("identifier").and_then(Value::as_array);
    for identifier in identifiers.into_iter().flatten() {
        if let Some(id) = derived::namesake(gateway, resource_type, identifier).await? {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

/// What a draft would change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// There is no such resource.
    Absent,
    /// There is one that says something else.
    Differs,
    /// It says the same, or was written later.
    Settled,
}

/// How a draft stands to what is stored under its id.
///
/// # Errors
/// When the store cannot be read.
pub(super) async fn standing(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (resource_type, id): (&str, &str),
    (resource, stated_at): (&Value, Option<Timestamp>),
) -> Result<Standing, ApiError> {
    let newest = index::newest(snapshot, &gateway.tenant, resource_type, id).await?;
    let Some(body) = newest.and_then(|(_, stored)| stored::json(&stored)) else {
        return Ok(Standing::Absent);
    };
    let written_at = tag(&body).and_then(|text| text.parse().ok());
    let written_at = written_at.map(Timestamp::from_unix_micros);
    if let (Some(stated), Some(written)) = (stated_at, written_at)
        && stated < written
    {
        return Ok(Standing::Settled);
    }
    let is_same = plain(&body) == plain(resource);
    Ok(if is_same { Standing::Settled } else { Standing::Differs })
}

/// When the sender wrote what a stored resource says.
pub(super) fn tag(resource: &Value) -> Option<&str> {
    let tags = resource.pointer("/meta/tag")?.as_array()?;
    let tag = tags.iter().find(|tag| tag["system"] == STATED_AT)?;
    tag["code"].as_str()
}

/// A resource without what tells versions apart.
fn plain(resource: &Value) -> Value {
    let mut plain = resource.clone();
    if let Value::Object(members) = &mut plain {
        members.shift_remove("id");
        members.shift_remove("meta");
        members.shift_remove("text");
    }
    plain
}
