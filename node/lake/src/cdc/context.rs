//! Computes the values of [`crate::shape::CONTEXT_KEYS`]. A row's context keys identify related
//! resources, such as its encounter: a security label on one of them also withholds the row. All
//! tables use these functions, so that a label has the same effect in each.

use std::collections::BTreeSet;
use std::sync::Arc;

use schema_fhir::Reference;
use schema_types::clinical::Observation;
use schema_types::ids::EncounterId;
use serde_json::Value;

use super::locations::LocationHistory;
use super::other_patients::SUBJECT_MEMBERS;
use crate::pseudonyms::Pseudonymiser;

const ENCOUNTER: &str = "Encounter";
const PATIENT: &str = "Patient";

fn join(keys: BTreeSet<Arc<str>>) -> String {
    Vec::from_iter(keys).join(" ")
}

/// Returns the context keys of an observation: the encounter that it references, and those during
/// which it was measured.
pub(super) fn of_value(
    names: &Pseudonymiser,
    whereabouts: &LocationHistory,
    value: &Observation,
) -> String {
    let visits = whereabouts.during(value.effective_at).map(|visit| &visit.encounter);
    let stays: BTreeSet<&EncounterId> = visits.chain(&value.encounter).collect();
    join(stays.into_iter().map(|stay| names.context(ENCOUNTER, stay.as_str())).collect())
}

/// Returns the context keys of a resource other than an Observation. They identify the encounters
/// that it references. For a Provenance, or a resource that belongs to the patient record only
/// through other resources, they also identify the other referenced resources.
pub(super) fn of_resource(names: &Pseudonymiser, resource: &Value) -> String {
    let own = resource["resourceType"].as_str().unwrap_or_default();
    // Encounters and Patients have no context keys. Each encounter is governed by its own security
    // labels, as in the `encounter` table.
    if [ENCOUNTER, PATIENT].contains(&own) {
        return String::new();
    }
    let (mut references, mut waiting) = (Vec::new(), vec![resource]);
    while let Some(value) = waiting.pop() {
        references.extend(Reference::from_value(value));
        waiting.extend(value.as_array().into_iter().flatten());
        waiting.extend(value.as_object().into_iter().flat_map(|members| members.values()));
    }
    let names_patient = references.iter().any(|one| one.resource_type() == Some(PATIENT));
    let has_subject = SUBJECT_MEMBERS.iter().any(|member| resource.get(member).is_some());
    let targets = references.iter().filter_map(|one| one.resource_type().zip(one.id()));
    let targets = targets.filter(|(of, _)| match *of {
        ENCOUNTER => true,
        PATIENT => false,
        // The OMOP row contains the code and the identifier of the device, so the device's labels
        // apply to the row.
        "Device" if own == "DeviceUseStatement" => true,
        _ => own == "Provenance" || !names_patient && !has_subject,
    });
    join(targets.map(|(of, id)| names.context(of, id)).collect())
}
