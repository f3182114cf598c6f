//! Overlays a stored Patient resource with demographics that other interfaces reported after it was
//! written, so that a read returns the patient's current demographics.

use actors_patient::Patient;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity;
use schema_fhir::Resource;
use schema_fhir::extract::demographics;
use schema_types::ids::EntityId;
use schema_types::patient::{Demographics, FieldUpdate, PersonName, Stated};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::{FoundResource, last_recorded_at, person};

/// List elements whose first item corresponds to the value maintained by other interfaces.
const LISTS: [&str; 3] = ["name", "address", "telecom"];

/// Returns the elements of a Patient resource written at `at` for which the patient record has a
/// newer value.
fn outdated_elements(person: &Demographics, at: Timestamp, resource: &Value) -> Vec<&'static str> {
    // Name, birth date and sex taken from a document have no source timestamp. Any registration
    // therefore replaces them, even one dated before the document was received.
    fn time<T>(field: &Stated<T>, written: &FieldUpdate<T>, same: fn(&T, &T) -> bool) -> Timestamp {
        let is_outdated = match (&field.value, written) {
            (Some(value), FieldUpdate::Set(written)) => !same(value, written),
            (Some(_), FieldUpdate::Keep | FieldUpdate::Clear) => field.stated_at == Timestamp::MIN,
            (None, _) => false,
        };
        if is_outdated { Timestamp::MAX } else { field.stated_at }
    }
    let written = demographics(resource);
    let is_same_name = |a: &Phi<PersonName>, b: &Phi<PersonName>| {
        let (a, b) = (a.expose(), b.expose());
        a.family == b.family && a.given == b.given
    };
    let stated = [
        (time(&person.name, &written.name, is_same_name), &["name"][..]),
        (time(&person.birth_date, &written.birth_date, PartialEq::eq), &["birthDate"]),
        (time(&person.sex, &written.sex, PartialEq::eq), &["gender"]),
        (person.address.stated_at, &["address"]),
        (person.phone.stated_at, &["telecom"]),
        (person.deceased_at.stated_at, &["deceasedBoolean", "deceasedDateTime"]),
    ];
    let newer = stated.into_iter().filter(|(stated_at, _)| *stated_at > at);
    newer.flat_map(|(_, members)| members.iter().copied()).collect()
}

/// Returns whether a patient's demographics were updated after the Patient resource was written.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn has_newer_demographics(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    written_at: Timestamp,
    resource: &Value,
) -> Result<bool, ApiError> {
    let known = gateway.runtime.cached_state::<Patient>(snapshot, patient).await?;
    Ok(!outdated_elements(&known.state.demographics, written_at, resource).is_empty())
}

/// Returns the Patient resource with newer demographics applied. If any are applied, its version is
/// that of the patient record, as for patients without a stored resource.
///
/// # Errors
/// Fails if the store cannot be read.
pub(crate) async fn with_current_demographics(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    mut written: FoundResource,
) -> Result<FoundResource, ApiError> {
    let loaded = gateway.runtime.cached_state::<Patient>(snapshot, patient).await?;
    if let Some((into, _)) = &loaded.state.merged_into {
        add_replaced_by(&mut written.resource, into);
    }
    let newer =
        outdated_elements(&loaded.state.demographics, written.updated_at, &written.resource);
    if newer.is_empty() {
        return Ok(written);
    }
    let known = identity::knowledge(gateway).await?;
    let recorded_at = last_recorded_at(snapshot, patient).await?;
    let now =
        person(patient.key(), &loaded.state, loaded.sequence, recorded_at, &known.authorities);
    let mut resource = written.resource;
    for member in newer {
        overlay_element(&mut resource, member, now.resource.get(member));
    }
    let updated_at = now.updated_at.max(written.updated_at);
    let resource = match Resource::from_value(resource.clone()) {
        Ok(mut whole) => {
            whole.set_version(now.version, updated_at);
            whole.into_value()
        }
        Err(_) => resource,
    };
    Ok(FoundResource { resource, version: now.version, updated_at })
}

/// Adds a `replaced-by` link for a merge that the resource does not record itself.
fn add_replaced_by(resource: &mut Value, survivor: &EntityId) {
    let Some(members) = resource.as_object_mut() else { return };
    let Value::Array(links) = members.entry("link").or_insert_with(|| json!([])) else { return };
    if links.iter().all(|link| link["type"] != "replaced-by") {
        let other = json!({ "reference": format!("Patient/{}", survivor.key()) });
        links.push(json!({ "other": other, "type": "replaced-by" }));
    }
}

fn overlay_element(resource: &mut Value, member: &str, known: Option<&Value>) {
    let Some(map) = resource.as_object_mut() else { return };
    let mut others = Vec::new();
    if LISTS.contains(&member) {
        let written = map.get(member).and_then(Value::as_array);
        others = written.into_iter().flatten().skip(1).cloned().collect();
    }
    let value = match known.cloned() {
        Some(Value::Array(mut items)) => {
            items.append(&mut others);
            Some(Value::Array(items))
        }
        None if !others.is_empty() => Some(Value::Array(others)),
        known => known,
    };
    // The extensions of the previous value do not apply to the new one.
    map.shift_remove(&format!("_{member}"));
    match value {
        Some(value) => map.insert(member.to_owned(), value),
        None => map.shift_remove(member),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlay_replaces_only_the_first_item_of_a_list() {
        let mut resource = json!({
            "name": [{ "family": "Old" }, { "use": "maiden", "family": "Maiden" }],
            "birthDate": "1961", "_birthDate": { "id": "b" }, "gender": "male",
        });
        overlay_element(&mut resource, "name", Some(&json!([{ "family": "New" }])));
        overlay_element(&mut resource, "birthDate", Some(&json!("1962-01-01")));
        overlay_element(&mut resource, "gender", None);
        let expected = json!({
            "name": [{ "family": "New" }, { "use": "maiden", "family": "Maiden" }],
            "birthDate": "1962-01-01",
        });
        assert_eq!(resource, expected);
    }
}
