//! Finds and replaces the patient ids in a resource's references. The caller resolves which patient
//! each id refers to.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::reference::Reference;
use crate::resource::Resource;

/// The prefix of a relative reference to a patient.
const PATIENT: &str = "Patient/";

impl Resource {
    /// Returns the ids of all patients in relative references.
    #[must_use]
    pub fn referenced_patient_ids(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        collect(self.value(), &mut found);
        found
    }

    /// Rewrites patient references, replacing each id that is a key of `names` with its value.
    pub fn rename_patients(&mut self, names: &BTreeMap<String, String>) {
        self.change(|map| map.values_mut().for_each(|value| rename(value, names)));
    }
}

fn patient_in(text: &str) -> Option<String> {
    Reference::from_text(text).into_patient()
}

fn collect(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(map) => {
            for (name, value) in map {
                match value.as_str() {
                    Some(text) if name == "reference" => found.extend(patient_in(text)),
                    Some(_) => {}
                    None => collect(value, found),
                }
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect(item, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn rename(value: &mut Value, names: &BTreeMap<String, String>) {
    if let Some(map) = value.as_object_mut() {
        for (name, value) in map.iter_mut() {
            if let (Value::String(text), "reference") = (&mut *value, name.as_str()) {
                let other = patient_in(text).and_then(|id| Some((id.len(), names.get(&id)?)));
                if let Some((length, other)) = other {
                    text.replace_range(PATIENT.len()..PATIENT.len() + length, other);
                }
            } else {
                rename(value, names);
            }
        }
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| rename(item, names));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn patient_references_are_rewritten_and_nothing_else_changes() {
        let mut resource = Resource::from_value(json!({
            "resourceType": "Observation",
            "subject": { "reference": "Patient/7/_history/2", "display": "Patient/7" },
            "performer": [{ "reference": "Patient/8" }, { "reference": "Practitioner/7" }],
            "note": [{ "text": "Patient/7" }, { "authorReference": { "reference": "Patient/7" } }],
            "focus": [{ "reference": "http://them/fhir/Patient/7" }],
        }))
        .unwrap();
        assert_eq!(resource.referenced_patient_ids(), ["7", "8"].map(str::to_owned).into());
        resource.rename_patients(&[("7".to_owned(), "NORTH.7".to_owned())].into());
        let value = resource.value();
        assert_eq!(value["subject"]["reference"], "Patient/NORTH.7/_history/2");
        assert_eq!(value["subject"]["display"], "Patient/7");
        assert_eq!(value["performer"][0]["reference"], "Patient/8");
        assert_eq!(value["performer"][1]["reference"], "Practitioner/7");
        assert_eq!(value["note"][0]["text"], "Patient/7");
        assert_eq!(value["note"][1]["authorReference"]["reference"], "Patient/NORTH.7");
        assert_eq!(value["focus"][0]["reference"], "http://them/fhir/Patient/7");
    }
}
