//! The Patient resource of a person who is known by other interfaces too. What one of them said
//! after the resource was written stands in it: a reader sees the person as they are known by now.

use actors_patient::Patient;
use actors_store::Snapshot;
use schema_fhir::Resource;
use schema_fhir::extract::demographics;
use schema_types::ids::EntityId;
use schema_types::patient::{Demographics, FieldUpdate, PersonName, Stated};
use schema_types::phi::Phi;
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::read::{FoundResource, learned_at, person};
use crate::error::ApiError;
use crate::gateway::Gateway;

/// Members that are lists, of which the first one is what other interfaces know.
const LISTS: [&str; 3] = ["name", "address", "telecom"];

/// Members of a Patient resource, written at a time, for which the record has a newer value.
fn stated_after(person: &Demographics, at: Timestamp, resource: &Value) -> Vec<&'static str> {
    // A document states name, birth date and sex without a time, so that any registration replaces
    // them, even one that was stated before the document arrived.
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

/// Whether a person was described again after their resource was written.
///
/// # Errors
/// When the store cannot be read.
pub(super) async fn has_news(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    patient: &EntityId,
    (written_at, resource): (Timestamp, &Value),
) -> Result<bool, ApiError> {
    let known = gateway.runtime.known_state::<Patient>(snapshot, patient).await?;
    Ok(!stated_after(&known.state.demographics, written_at, resource).is_empty())
}

/// The resource with what was said since. Its version is then that of the person, as for those
/// without a resource.
///
/// # Errors
/// When the store cannot be read.
pub(crate) async fn as_known(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    patient: &EntityId,
    mut written: FoundResource,
) -> Result<FoundResource, ApiError> {
    let loaded = gateway.runtime.known_state::<Patient>(snapshot, patient).await?;
    if let Some((into, _)) = &loaded.state.merged_into {
        add_replaced_by(&mut written.resource, into);
    }
    let newer = stated_after(&loaded.state.demographics, written.updated_at, &written.resource);
    if newer.is_empty() {
        return Ok(written);
    }
    let known = gateway.registry.current(gateway).await?;
    let version = (loaded.sequence, learned_at(snapshot, patient).await?);
    let now = person(patient.key(), &loaded.state, version, &known.authorities);
    let mut resource = written.resource;
    for member in newer {
        renew(&mut resource, member, now.resource.get(member));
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

/// Shows a merge that the resource does not state itself.
fn add_replaced_by(resource: &mut Value, survivor: &EntityId) {
    let Some(members) = resource.as_object_mut() else { return };
    let Value::Array(links) = members.entry("link").or_insert_with(|| json!([])) else { return };
    if links.iter().all(|link| link["type"] != "replaced-by") {
        let other = json!({ "reference": format!("Patient/{}", survivor.key()) });
        links.push(json!({ "other": other, "type": "replaced-by" }));
    }
}

fn renew(resource: &mut Value, member: &str, known: Option<&Value>) {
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
    // What was said beside the earlier value is not about this one.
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
    fn the_first_of_a_list_is_replaced_and_the_others_stay() {
        let mut resource = json!({
            "name": [{ "family": "Old" }, { "use": "maiden", "family": "Maiden" }],
            "birthDate": "1961", "_birthDate": { "id": "b" }, "gender": "male",
        });
        renew(&mut resource, "name", Some(&json!([{ "family": "New" }])));
        renew(&mut resource, "birthDate", Some(&json!("1962-01-01")));
        renew(&mut resource, "gender", None);
        let expected = json!({
            "name": [{ "family": "New" }, { "use": "maiden", "family": "Maiden" }],
            "birthDate": "1962-01-01",
        });
        assert_eq!(resource, expected);
    }
}
