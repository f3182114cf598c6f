//! Other patients mentioned by a resource in a patient record, such as the second participant of an
//! Appointment. They are extracted without reading the store, and are indexed so that they can be
//! erased.

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use node_gateway::context::Gateway;
use node_gateway::resource_index;
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use super::referrers::Referrers;
use super::{BINARY, BUNDLE, DEVICE, PATIENT, PROVENANCE, is_filed, key_of, rows, type_of};
use crate::linked::owner::SUBJECT_MEMBERS;

const INDEX: Referrers = Referrers("patient-referrer");
/// Maximum number of patient keys and identifier values indexed for one resource.
const NAMES_MAX: usize = 256;
/// The wildcard that is indexed in place of a resource's patient keys and identifier values, if
/// there are more than `NAMES_MAX` or one of them is too long.
const ANY_PATIENT: &str = "*";

/// The patients mentioned by a resource in a patient record.
#[derive(Default)]
pub(crate) struct MentionedPatients {
    /// The keys and identifier values that may refer to other patients.
    pub(crate) others: BTreeSet<String>,
    /// Whether read access to the resource depends on the other resources that it references. True
    /// if those references are the only reason it is in the record, and for a Provenance, which
    /// describes the resources it references.
    pub(super) has_sources: bool,
}

/// Returns the patients mentioned by a resource in `record`.
pub(crate) fn mentioned_patients(record: &EntityId, resource: &Value) -> MentionedPatients {
    let of = type_of(resource);
    // These types need no scan for other patients. The links of a Patient denote merged records of
    // the same person. A Binary, Bundle or Device that concerns several patients is stored outside
    // the patient records.
    if [BINARY, BUNDLE, DEVICE, PATIENT].contains(&of) {
        return MentionedPatients::default();
    }
    let mut walk = Walk { owner: record.key(), names_owner: false, others: BTreeSet::new() };
    let subject = SUBJECT_MEMBERS.iter().find_map(|member| resource.get(member));
    let contained_subject = subject.and_then(|one| one["reference"].as_str()?.strip_prefix('#'));
    for (name, inner) in resource.as_object().into_iter().flatten() {
        if name == "contained" {
            let is_other = |one: &&Value| contained_subject.is_none_or(|id| one["id"] != id);
            inner.as_array().into_iter().flatten().filter(is_other).for_each(|one| walk.visit(one));
        } else if SUBJECT_MEMBERS.contains(&name.as_str()) && is_logical(inner) {
            walk.names_owner = true;
        } else {
            walk.visit(inner);
        }
    }
    let has_sources = of == PROVENANCE || (!walk.names_owner && is_filed(of));
    MentionedPatients { others: walk.others, has_sources }
}

fn is_logical(reference: &Value) -> bool {
    reference.get("reference").is_none() && reference.get("identifier").is_some()
}

struct Walk<'a> {
    owner: &'a str,
    names_owner: bool,
    others: BTreeSet<String>,
}

impl Walk<'_> {
    /// Visits a value recursively. The depth is bounded by the parser's nesting limit.
    fn visit(&mut self, value: &Value) {
        for item in value.as_array().into_iter().flatten() {
            self.visit(item);
        }
        for (name, inner) in value.as_object().into_iter().flatten() {
            match (name.as_str(), inner.as_str()) {
                ("reference", Some(text)) if text.contains("Patient/") => self.reference(text),
                ("type", Some(PATIENT)) if is_logical(value) => self.identifiers(value),
                ("resourceType", Some(PATIENT)) => self.identifiers(value),
                (_, Some(_)) => {}
                (_, None) => self.visit(inner),
            }
        }
    }

    fn reference(&mut self, text: &str) {
        match Reference::from_text(text).into_local_reference().into_patient() {
            Some(id) if id == self.owner => self.names_owner = true,
            other => self.others.extend(other),
        }
    }

    fn identifiers(&mut self, value: &Value) {
        self.others
            .extend(resource_index::identifiers(value).into_iter().map(|(_, one)| one.to_owned()));
    }
}

/// Returns whether a version in `record` may mention another patient. This fast check does not
/// parse the body, so it can give false positives but never false negatives.
pub(crate) fn may_mention_others(record: &EntityId, stored: &StoredResource) -> bool {
    let StoredBody::Json(body) = &stored.body else { return false };
    let text = String::from_utf8_lossy(body.expose());
    let is_own = |rest: &str| {
        let rest = rest.strip_prefix('/').and_then(|rest| rest.strip_prefix(record.key()));
        rest.is_some_and(|rest| rest.starts_with('"'))
    };
    text.match_indices(PATIENT)
        .any(|(at, _)| !(text[..at].ends_with('"') && is_own(&text[at + PATIENT.len()..])))
}

/// Returns the mention index rows of a resource in a patient record. Existing rows are retained,
/// because they cover earlier versions.
pub(super) fn rows(record: &EntityId, resource: &Value) -> Vec<Mutation> {
    let names = mentioned_patients(record, resource).others;
    let row = |name: &str| INDEX.row(name, record, &key_of(resource));
    if names.len() > NAMES_MAX || !names.iter().all(|name| resource_index::fits_key("", name)) {
        return vec![row(ANY_PATIENT)];
    }
    names.iter().map(|name| row(name)).collect()
}

/// Returns the mutations that clear the index rows of the mentions that an erasure removed from a
/// resource.
pub(crate) fn removal(record: &EntityId, before: &Value, after: &Value) -> Vec<Mutation> {
    let (key, kept) = (key_of(before), mentioned_patients(record, after).others);
    let mut names = mentioned_patients(record, before).others;
    names.retain(|name| {
        !kept.contains(name) && name != ANY_PATIENT && resource_index::fits_key("", name)
    });
    rows::to_clear_mutations(names.iter().map(|name| INDEX.row(name, record, &key)).collect())
        .collect()
}

/// Returns the resources, with their records, that may use one of these keys or identifier values
/// in any version.
pub(crate) async fn resources_mentioning(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    names: &[&str],
) -> Result<BTreeSet<(EntityId, ResourceKey)>, SubmitError> {
    let mut found = BTreeSet::from_iter(INDEX.of(gateway, snapshot, Some(ANY_PATIENT)).await?);
    for name in names {
        if resource_index::fits_key("", name) {
            found.extend(INDEX.of(gateway, snapshot, Some(name)).await?);
        }
    }
    Ok(found)
}

/// Returns the resources, with their records, that may mention any other patient.
pub(crate) async fn resources_with_mentions(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
) -> Result<BTreeSet<(EntityId, ResourceKey)>, SubmitError> {
    Ok(INDEX.of(gateway, snapshot, None).await?.into_iter().collect())
}

/// Collects the references from a resource to other resources on this server. Recursion is bounded
/// by the nesting limit for resources.
pub fn references(value: &Value, found: &mut Vec<ResourceKey>) {
    match value {
        Value::Object(fields) => {
            let stated = fields.get("reference").filter(|stated| stated.is_string());
            let reference = stated.and_then(|_| Reference::from_value(value));
            let key = reference.map(Reference::into_local_reference).and_then(|reference| {
                let resource_type = reference.resource_type()?.to_owned();
                Some(ResourceKey { resource_type, id: reference.id()?.to_owned() })
            });
            found.extend(key);
            fields.values().for_each(|inner| references(inner, found));
        }
        Value::Array(items) => items.iter().for_each(|inner| references(inner, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
