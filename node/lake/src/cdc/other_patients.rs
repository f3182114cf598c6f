//! Removal of other patients that a resource references, such as the second participant of an
//! Appointment. A row is filtered and audited for one patient, so it must not describe another.

use schema_fhir::Reference;
use serde_json::{Value, json};

/// The JSON members by which a resource references its own patient.
pub(super) const SUBJECT_MEMBERS: [&str; 4] = ["subject", "patient", "beneficiary", "for"];
/// Resource types that are stored in a patient record only if they concern no other patient,
/// regardless of how they reference the patient. They therefore contain nothing to remove.
const UNSHARED_TYPES: [&str; 5] = ["Bundle", "Device", "Group", "Patient", "Person"];

/// Returns the resource without references to other patients and without other contained patients.
/// `is_owner` tests whether a Patient id is that of the record's owner.
pub(super) fn remove(mut resource: Value, is_owner: &dyn Fn(&str) -> bool) -> Value {
    if UNSHARED_TYPES.iter().any(|one| resource["resourceType"] == *one) {
        return resource;
    }
    let subject = SUBJECT_MEMBERS.iter().find_map(|member| resource.get(member));
    let own = subject.and_then(Reference::from_value);
    let Some(members) = resource.as_object_mut() else { return resource };
    let mut has_changed = false;
    let is_other = |value: &Value| {
        if value["resourceType"] == "Patient" {
            let id = value["id"].as_str().unwrap_or_default();
            return own != Some(Reference::Contained(id.to_owned()));
        }
        Reference::from_value(value).is_some_and(|reference| {
            reference.resource_type() == Some("Patient")
                && own.as_ref() != Some(&reference)
                && !reference.into_local_reference().id().is_some_and(is_owner)
        })
    };
    for value in members.values_mut() {
        has_changed |= blank(value, &is_other);
    }
    if has_changed {
        members.shift_remove("text");
    }
    resource
}

/// Replaces every object that `is_other` matches with an empty object. Returns whether anything was
/// replaced. The recursion depth is bounded by the limits of the parser.
fn blank(value: &mut Value, is_other: &dyn Fn(&Value) -> bool) -> bool {
    let inner = |has_changed: bool, inner: &mut Value| blank(inner, is_other) | has_changed;
    if value.is_object() && is_other(value) {
        *value = json!({});
        true
    } else if let Some(members) = value.as_object_mut() {
        members.values_mut().fold(false, inner)
    } else {
        value.as_array_mut().into_iter().flatten().fold(false, inner)
    }
}
