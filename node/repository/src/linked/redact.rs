//! Redaction: removes patients from a resource that concerns several patients, and removes
//! contained clinical resources from their container.

use actors_core::purpose::WithheldData;
use actors_patient::{State, Withheld};
use serde_json::{Map, Value, json};

use super::patients::{Names, patient_names, reference_name};
use super::{BUNDLE, GROUP, LIST, PERSON};
use crate::linked::owner::SUBJECT_MEMBERS;

const ABSENT: &str = "http://hl7.org/fhir/StructureDefinition/data-absent-reason";
const LABELS: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationValue";
const REDACTED: &str = "REDACTED";
/// Types of Bundle entries that do not concern any patient.
const IMPERSONAL: [&str; 6] =
    ["Location", "Medication", "MessageHeader", "Organization", "Practitioner", "PractitionerRole"];

/// Returns a resource without its content about the patients that `names` refer to.
pub(crate) fn without(mut resource: Value, names: &Names) -> Value {
    let resource_type = resource["resourceType"].as_str().unwrap_or_default().to_owned();
    let Some(map) = resource.as_object_mut() else { return resource };
    match resource_type.as_str() {
        GROUP => {
            retain(map, "member", |member| !refers(&member["entity"], names));
            map.shift_remove("quantity");
        }
        PERSON => {
            // All links of a Person refer to the same individual, so its demographics are those of
            // the removed patient and must be dropped too.
            map.retain(|name, _| ["resourceType", "id", "meta", "link"].contains(&name.as_str()));
            retain(map, "link", |link| !refers(&link["target"], names));
            let links = map.get_mut("link").and_then(Value::as_array_mut).into_iter().flatten();
            for target in links.filter_map(|link| link.get_mut("target")?.as_object_mut()) {
                target.shift_remove("display");
            }
        }
        LIST => retain(map, "entry", |entry| !refers(&entry["item"], names)),
        "PaymentReconciliation" => retain(map, "detail", |detail| {
            !refers(&detail["request"], names) && !refers(&detail["response"], names)
        }),
        BUNDLE => remove_entries(map, names),
        _ => {}
    }
    map.shift_remove("text");
    retain(map, "contained", |inner| !belongs_to_named_patient(inner, None, names));
    mask(&mut resource, names);
    resource
}

/// Adds the `REDACTED` security label to a resource.
pub(crate) fn label(resource: &mut Value) {
    let mut labels = resource["meta"]["security"].as_array().cloned().unwrap_or_default();
    labels.push(json!({ "system": LABELS, "code": REDACTED }));
    resource["meta"]["security"] = Value::Array(labels);
}

/// Removes the contained resources that are not needed for payment, the references to them, and the
/// narrative, which may repeat their content.
pub(crate) fn remove_contained_clinical(resource: &mut Value) {
    const DEFINITIONS: [&str; 6] = [
        "CodeSystem",
        "ConceptMap",
        "HealthcareService",
        "InsurancePlan",
        "Questionnaire",
        "ValueSet",
    ];
    let Some(map) = resource.as_object_mut().filter(|map| map.contains_key("contained")) else {
        return;
    };
    let withheld = Withheld::of(&State::default(), &[WithheldData::Findings.label()]);
    let mut removed = Vec::new();
    retain(map, "contained", |contained| {
        let key = super::key_of(contained);
        let is_kept = !withheld.hides(&key)
            || IMPERSONAL.iter().chain(&DEFINITIONS).any(|name| key.resource_type == *name);
        if !is_kept {
            removed.push(format!("#{}", key.id));
        }
        is_kept
    });
    if !removed.is_empty() {
        map.shift_remove("text");
        removed.sort_unstable();
        mask_local_references(resource, &removed);
        label(resource);
    }
}

/// Masks the references to `targets`, which must be sorted.
fn mask_local_references(value: &mut Value, targets: &[String]) {
    let is_target = |text: &str| targets.binary_search_by(|one| one.as_str().cmp(text)).is_ok();
    if value["reference"].as_str().is_some_and(is_target) {
        *value = json!({ "extension": [{ "url": ABSENT, "valueCode": "masked" }] });
    } else if let Some(members) = value.as_object_mut() {
        members.values_mut().for_each(|member| mask_local_references(member, targets));
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| mask_local_references(item, targets));
    }
}

/// Returns whether a resource has the `REDACTED` security label.
pub(crate) fn is_labelled(resource: &Value) -> bool {
    let mut labels = resource["meta"]["security"].as_array().into_iter().flatten();
    labels.any(|label| label["system"] == LABELS && label["code"] == REDACTED)
}

/// Filters an array element and removes it if it becomes empty, because FHIR does not allow empty
/// arrays.
fn retain(map: &mut Map<String, Value>, name: &str, is_kept: impl FnMut(&Value) -> bool) {
    let Some(items) = map.get_mut(name).and_then(Value::as_array_mut) else { return };
    items.retain(is_kept);
    if items.is_empty() {
        map.shift_remove(name);
    }
}

fn refers(value: &Value, names: &Names) -> bool {
    reference_name(value).is_some_and(|name| names.contains(&name))
}

fn subject(resource: &Value) -> Option<&Value> {
    SUBJECT_MEMBERS.iter().find_map(|member| resource.get(member))
}

fn belongs_to_named_patient(resource: &Value, full_url: Option<&str>, names: &Names) -> bool {
    if resource["resourceType"] == "Patient" {
        return patient_names(resource, full_url).iter().any(|name| names.contains(name));
    }
    let mut contained = resource["contained"].as_array().into_iter().flatten();
    subject(resource).is_some_and(|subject| refers(subject, names))
        || contained.any(|inner| {
            inner["resourceType"] == "Patient" && belongs_to_named_patient(inner, None, names)
        })
}

/// Removes the named patients' entries from a Bundle. It keeps the entries of other patients, the
/// entries that those refer to, and entries that concern no patient. Any other entry without a
/// subject, such as a Binary or a Composition, could belong to any patient and is removed.
fn remove_entries(bundle: &mut Map<String, Value>, names: &Names) {
    retain(bundle, "entry", |entry| {
        !belongs_to_named_patient(&entry["resource"], entry["fullUrl"].as_str(), names)
    });
    let is_attributed = |entry: &Value| {
        entry["resource"]["resourceType"] == "Patient" || subject(&entry["resource"]).is_some()
    };
    let mut used = Names::new();
    let entries = bundle.get("entry").and_then(Value::as_array).into_iter().flatten();
    entries.filter(|entry| is_attributed(entry)).for_each(|entry| targets(entry, &mut used));
    retain(bundle, "entry", |entry| {
        let key = super::key_of(&entry["resource"]);
        is_attributed(entry)
            || IMPERSONAL.contains(&key.resource_type.as_str())
            || used.contains(&format!("{}/{}", key.resource_type, key.id))
            || entry["fullUrl"].as_str().is_some_and(|url| used.contains(url))
    });
    // Narratives may mention any patient in the Bundle, and links may be search URLs that identify
    // one.
    bundle.values_mut().for_each(remove_narratives);
    bundle.retain(|name, _| !["link", "signature", "total"].contains(&name.as_str()));
}

fn targets(value: &Value, found: &mut Names) {
    let own = ["reference", "url"].into_iter().filter_map(|name| value[name].as_str());
    found.extend(own.map(str::to_owned));
    let members = value.as_object().into_iter().flat_map(Map::values);
    members.chain(value.as_array().into_iter().flatten()).for_each(|inner| targets(inner, found));
}

fn remove_narratives(value: &mut Value) {
    if let Some(map) = value.as_object_mut() {
        map.retain(|_, inner| inner.get("div").is_none());
        map.values_mut().for_each(remove_narratives);
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(remove_narratives);
    }
}

/// Masks the remaining references to `names`, including their display texts.
fn mask(value: &mut Value, names: &Names) {
    if refers(value, names) {
        // The display text keeps the reference valid in elements that require a patient.
        let extension = json!([{ "url": ABSENT, "valueCode": "masked" }]);
        *value = json!({ "extension": extension, "display": "masked" });
    } else if let Some(map) = value.as_object_mut() {
        map.values_mut().for_each(|inner| mask(inner, names));
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| mask(item, names));
    }
}
