//! The values of [`crate::shape::CONTEXT_KEYS`]: the resources whose labels also withhold a row.
//! All tables use these functions, so that a label has the same effect in each.

use std::collections::BTreeSet;
use std::sync::Arc;

use schema_fhir::Reference;
use schema_types::clinical::Observation;
use schema_types::ids::EncounterId;
use serde_json::Value;

use super::names::Names;
use super::others::SUBJECT_MEMBERS;
use super::places::Whereabouts;

const ENCOUNTER: &str = "Encounter";
const PATIENT: &str = "Patient";

fn join(keys: BTreeSet<Arc<str>>) -> String {
    Vec::from_iter(keys).join(" ")
}

/// The stay that a value names, and those in whose wards the patient was when it was measured.
pub(super) fn of_value(names: &Names, whereabouts: &Whereabouts, value: &Observation) -> String {
    let visits = whereabouts.during(value.effective_at).map(|visit| &visit.encounter);
    let stays: BTreeSet<&EncounterId> = visits.chain(&value.encounter).collect();
    join(stays.into_iter().map(|stay| names.context(ENCOUNTER, stay.as_str())).collect())
}

/// The context of a resource other than an Observation: the stays that it refers to. A Provenance,
/// or a resource that is in the record only through other resources, depends on all of those.
pub(super) fn of_resource(names: &Names, resource: &Value) -> String {
    let own = resource["resourceType"].as_str().unwrap_or_default();
    // Each stay has its own labels, as in the table `encounter`.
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
        // The OMOP row contains the code and the identifier of the device.
        "Device" if own == "DeviceUseStatement" => true,
        _ => own == "Provenance" || !names_patient && !has_subject,
    });
    join(targets.map(|(of, id)| names.context(of, id)).collect())
}
