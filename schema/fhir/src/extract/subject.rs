//! Detects subject references that cannot be resolved, so that a misspelt reference does not leave
//! a result without a patient. This module does not check whether the patient exists.

use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::paths::{FactPaths, at};
use crate::error::FhirError;
use crate::reference::Reference;
use crate::resource::Resource;

/// The types other than Patient that a `subject` can refer to, across all R4 types that restrict
/// their subject.
const OTHER_SUBJECTS: [&str; 13] = [
    "Device",
    "Group",
    "HealthcareService",
    "Location",
    "Medication",
    "Organization",
    "PlanDefinition",
    "Practitioner",
    "PractitionerRole",
    "Procedure",
    "RelatedPerson",
    "Specimen",
    "Substance",
];
/// Types whose `subject` can be a resource of any type.
const ANY_SUBJECT_TYPES: [&str; 2] = ["Composition", "Contract"];
/// Elements that always refer to a patient.
const PATIENT_ONLY_ELEMENTS: [&str; 4] = ["patient", "beneficiary", "candidate", "individual"];

/// Returns an error for the first subject reference that cannot be resolved, or `None` if there is
/// no such reference. A subject with only a display text is accepted, because R4 allows it.
#[must_use]
pub fn unresolvable_subject(resource: &Resource) -> Option<FhirError> {
    let resource_type = resource.resource_type();
    let value = resource.value();
    FactPaths::of(resource_type).patient.iter().find_map(|path| {
        let stated = at(value, path);
        let is_nameless = |one: &&Value| !is_resolvable_subject(one, resource_type, path, value);
        stated.iter().find(|one| is_nameless(one)).map(|_| {
            let reason = "the reference does not identify a subject: it must be Patient/id, the \
                URL of a patient, or an identifier";
            let place = format!("{resource_type}.{path}");
            FhirError::new(ErrorCode::FhirReference, &place, reason).with_status(422)
        })
    })
}

fn is_resolvable_subject(stated: &Value, resource_type: &str, path: &str, whole: &Value) -> bool {
    let Some(reference) = Reference::from_value(stated) else {
        return stated.get("identifier").is_none() && stated.get("display").is_some();
    };
    match &reference {
        Reference::Other(_) => false,
        Reference::Contained(id) => contained(whole, id).is_some(),
        Reference::Urn(_) | Reference::Identifier { .. } => true,
        Reference::Local { .. } | Reference::Absolute { .. } | Reference::Conditional { .. } => {
            let target = reference.resource_type().unwrap_or_default();
            target == "Patient"
                || ANY_SUBJECT_TYPES.contains(&resource_type)
                || (!PATIENT_ONLY_ELEMENTS.contains(&path) && OTHER_SUBJECTS.contains(&target))
        }
    }
}

/// Returns the contained Patient (`#id`) that is the subject of a resource, if there is one.
#[must_use]
pub fn contained_subject(resource: &Resource) -> Option<&Value> {
    let value = resource.value();
    let stated = FactPaths::of(resource.resource_type()).patient.iter();
    stated.flat_map(|path| at(value, path)).find_map(|one| match Reference::from_value(one) {
        Some(Reference::Contained(id)) => contained(value, &id)
            .filter(|one| one.get("resourceType").and_then(Value::as_str) == Some("Patient")),
        Some(_) | None => None,
    })
}

fn contained<'a>(whole: &'a Value, id: &str) -> Option<&'a Value> {
    let all = whole.get("contained").and_then(Value::as_array);
    all.into_iter().flatten().find(|one| one.get("id").and_then(Value::as_str) == Some(id))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn problem(resource: Value) -> Option<String> {
        unresolvable_subject(&Resource::from_value(resource).unwrap()).map(|problem| problem.path)
    }

    #[test]
    fn misspelt_subjects_are_rejected() {
        let wrong = [
            "patient/x",
            "Patientt/x",
            "x",
            "Patient/x ",
            " Patient/x",
            "/Patient/x",
            "Patient/",
            "Patient x",
            "Patient\\x",
            "fhir/Patient/x",
            "http://h/fhir/patient/x",
            "http://h/fhir",
            "#nobody",
            "Observation/x",
        ];
        for text in wrong {
            let subject = json!({ "reference": text });
            let found = problem(json!({ "resourceType": "Observation", "subject": subject }));
            assert_eq!(found.as_deref(), Some("Observation.subject"), "{text}");
            let found = problem(json!({ "resourceType": "Condition", "subject": subject }));
            assert_eq!(found.as_deref(), Some("Condition.subject"), "{text}");
        }
        let identifier = json!({ "identifier": { "system": "urn:x" }, "display": "Ada" });
        assert!(problem(json!({ "resourceType": "Encounter", "subject": identifier })).is_some());
        let group = json!({ "reference": "Group/g" });
        assert!(problem(json!({ "resourceType": "Immunization", "patient": group })).is_some());
    }

    #[test]
    fn resolvable_subjects_are_accepted() {
        let contained = json!([{ "resourceType": "Patient", "id": "p" }]);
        let texts = [
            "Patient/x",
            "Patient/x/_history/2",
            "http://elsewhere/fhir/Patient/x",
            "urn:uuid:0b8e3a3c-7f27-4a5e-9d0a-5a2f9f3e1c01",
            "#p",
            "Group/g",
            "Device/d",
            "Location/l",
        ];
        for text in texts {
            let found = problem(json!({
                "resourceType": "Observation", "contained": contained,
                "subject": { "reference": text },
            }));
            assert_eq!(found, None, "{text}");
        }
        let display = json!({ "display": "Roel's dog" });
        assert_eq!(problem(json!({ "resourceType": "Procedure", "subject": display })), None);
        assert_eq!(problem(json!({ "resourceType": "Observation" })), None);
        assert_eq!(problem(json!({ "resourceType": "Organization" })), None);
    }
}
