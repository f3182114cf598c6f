//! Removes patients from a resource that concerns several, and findings from their container.

use actors_core::purpose::Needless;
use actors_patient::{State, Withheld};
use serde_json::{Map, Value, json};

use super::patients::{Names, patient_names, reference_name};
use super::{BUNDLE, GROUP, LIST, PERSON};
use crate::fhir::place::SUBJECT_MEMBERS;

const ABSENT: &str = "http://hl7.org/fhir/StructureDefinition/data-absent-reason";
const LABELS: &str = "http://terminology.hl7.org/CodeSystem/v3-ObservationValue";
const REDACTED: &str = "REDACTED";
/// Entries of a Bundle that are about no patient.
const IMPERSONAL: [&str; 6] =
    ["Location", "Medication", "MessageHeader", "Organization", "Practitioner", "PractitionerRole"];

/// A resource without what it says about the patients who have these names in it.
pub(crate) fn without(mut resource: Value, names: &Names) -> Value {
    let resource_type = resource["resourceType"].as_str().unwrap_or_default().to_owned();
    let Some(map) = resource.as_object_mut() else { return resource };
    match resource_type.as_str() {
        GROUP => {
            retain(map, "member", |member| !refers(&member["entity"], names));
            map.shift_remove("quantity");
        }
        PERSON => {
            // All links are to one human being, whose demographics these are.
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
    retain(map, "contained", |inner| !is_theirs(inner, None, names));
    mask(&mut resource, names);
    resource
}

/// Labels a resource as one from which something was withheld.
pub(crate) fn label(resource: &mut Value) {
    let mut labels = resource["meta"]["security"].as_array().cloned().unwrap_or_default();
    labels.push(json!({ "system": LABELS, "code": REDACTED }));
    resource["meta"]["security"] = Value::Array(labels);
}

/// Removes the contained resources that payment does not need, the references to them, and the
/// narrative, which may repeat them.
pub(crate) fn contained_findings(resource: &mut Value) {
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
    let withheld = Withheld::of(&State::default(), &[Needless::Findings.label()]);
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

/// `targets` are sorted.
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

/// Whether a resource has that label.
pub(super) fn is_labelled(resource: &Value) -> bool {
    let mut labels = resource["meta"]["security"].as_array().into_iter().flatten();
    labels.any(|label| label["system"] == LABELS && label["code"] == REDACTED)
}

/// FHIR has no empty arrays.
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

fn is_theirs(resource: &Value, full_url: Option<&str>, names: &Names) -> bool {
    if resource["resourceType"] == "Patient" {
        return patient_names(resource, full_url).iter().any(|name| names.contains(name));
    }
    let mut contained = resource["contained"].as_array().into_iter().flatten();
    subject(resource).is_some_and(|subject| refers(subject, names))
        || contained
            .any(|inner| inner["resourceType"] == "Patient" && is_theirs(inner, None, names))
}

/// Keeps the entries of other patients, those that they refer to, and impersonal ones. An entry
/// without a subject, such as a Binary or a Composition, could be anybody's.
fn remove_entries(bundle: &mut Map<String, Value>, names: &Names) {
    retain(bundle, "entry", |entry| {
        !is_theirs(&entry["resource"], entry["fullUrl"].as_str(), names)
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
    // Narratives may name any patient of the Bundle, and links may be searches for one.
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

/// Replaces the remaining references, with their display texts.
fn mask(value: &mut Value, names: &Names) {
    if refers(value, names) {
        // With a display text, it can be stored where a patient must be named.
        let extension = json!([{ "url": ABSENT, "valueCode": "masked" }]);
        *value = json!({ "extension": extension, "display": "masked" });
    } else if let Some(map) = value.as_object_mut() {
        map.values_mut().for_each(|inner| mask(inner, names));
    } else if let Some(items) = value.as_array_mut() {
        items.iter_mut().for_each(|item| mask(item, names));
    }
}
