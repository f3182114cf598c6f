//! `_elements`: reduces a resource to the elements that the client requests. Mandatory elements are
//! retained, and a tag indicates that others are omitted.

use std::collections::{BTreeMap, BTreeSet};

use schema_fhir_r4::definitions::type_definition;
use serde_json::{Value, json};

/// The tag of an incomplete resource.
const SUBSETTED: (&str, &str) =
    ("http://terminology.hl7.org/CodeSystem/v3-ObservationValue", "SUBSETTED");

/// The requested elements by resource type. Those under the empty type apply to all types.
#[derive(Default)]
pub(super) struct Elements(BTreeMap<String, BTreeSet<String>>);

impl Elements {
    /// Parses names such as `id` and `Patient.name`.
    pub(super) fn read(names: &[String]) -> Self {
        let mut elements = Self::default();
        for name in names {
            let (of, name) = name.split_once('.').unwrap_or(("", name));
            elements.0.entry(of.to_owned()).or_default().insert(name.to_owned());
        }
        elements
    }

    /// Returns the resource reduced to the requested elements.
    pub(super) fn of(&self, mut resource: Value) -> Value {
        if self.0.is_empty() {
            return resource;
        }
        let of = resource["resourceType"].as_str().unwrap_or_default().to_owned();
        let wanted: Vec<_> = [self.0.get(""), self.0.get(&of)].into_iter().flatten().collect();
        let Some(fields) = resource.as_object_mut().filter(|_| !wanted.is_empty()) else {
            return resource;
        };
        let definition = type_definition(&of);
        fields.retain(|field, _| {
            let name = field.strip_prefix('_').unwrap_or(field);
            let element = definition.and_then(|known| known.member(name)).map(|(known, _)| known);
            let is_mandatory = element.is_some_and(|element| element.min > 0);
            let is_requested = |names: &&BTreeSet<String>| {
                names.contains(name) || element.is_some_and(|known| names.contains(known.name))
            };
            matches!(name, "resourceType" | "id" | "meta")
                || is_mandatory
                || wanted.iter().any(is_requested)
        });
        let tag = json!({ "system": SUBSETTED.0, "code": SUBSETTED.1 });
        if let Some(meta) = fields.entry("meta").or_insert_with(|| json!({})).as_object_mut()
            && let Some(tags) = meta.entry("tag").or_insert_with(|| json!([])).as_array_mut()
        {
            tags.push(tag);
        }
        resource
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requested_and_mandatory_elements_are_retained() {
        let resource = json!({
            "resourceType": "Observation", "id": "o", "status": "final", "code": { "text": "x" },
            "valueString": "y", "_valueString": {}, "note": [{ "text": "z" }],
        });
        let names = ["Observation.value", "Patient.note"].map(str::to_owned);
        let subset = Elements::read(&names).of(resource.clone());
        let left: Vec<&String> = subset.as_object().unwrap().keys().collect();
        let expected =
            ["resourceType", "id", "status", "code", "valueString", "_valueString", "meta"];
        assert_eq!(left, expected);
        assert_eq!(subset["meta"]["tag"][0]["code"], "SUBSETTED");
        assert_eq!(Elements::read(&["Patient.note".to_owned()]).of(resource.clone()), resource);
    }
}
