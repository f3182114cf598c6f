//! The other patients whom a resource in a record names, such as the second participant of an
//! Appointment. They are found without reading the store, and indexed for their erasure.

use std::collections::BTreeSet;

use actors_runtime::SubmitError;
use actors_store::{Mutation, Snapshot};
use schema_fhir::Reference;
use schema_types::clinical::ResourceKey;
use schema_types::ids::EntityId;
use schema_wire::journal::{StoredBody, StoredResource};
use serde_json::Value;

use super::referrers::Referrers;
use super::{BINARY, BUNDLE, DEVICE, PATIENT, PROVENANCE, is_filed, key_of, rows, type_of};
use crate::fhir::index;
use crate::fhir::place::SUBJECT_MEMBERS;
use crate::gateway::Gateway;

const INDEX: Referrers = Referrers("patient-referrer");
/// The names of one resource that get index rows.
const NAMES_MAX: usize = 256;
/// The name in the row of a resource whose names are too many or too long.
const ANYBODY: &str = "*";

/// Whom a resource in a record names.
#[derive(Default)]
pub(super) struct Named {
    /// The keys and identifier values that may be other patients'.
    pub(super) others: BTreeSet<String>,
    /// Whether its references to other resources decide who may see it, because it is in the record
    /// only through them or, as a Provenance, describes them.
    pub(super) has_sources: bool,
}

/// Whom a resource in `record` names.
pub(super) fn named(record: &EntityId, resource: &Value) -> Named {
    let of = type_of(resource);
    // The links of a Patient are merges; the other types are stored outside if they are shared.
    if [BINARY, BUNDLE, DEVICE, PATIENT].contains(&of) {
        return Named::default();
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
    Named { others: walk.others, has_sources }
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
    /// The depth is bounded by the limits of the parser.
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
        match Reference::from_text(text).kept_here().into_patient() {
            Some(id) if id == self.owner => self.names_owner = true,
            other => self.others.extend(other),
        }
    }

    fn identifiers(&mut self, value: &Value) {
        self.others.extend(index::identifiers(value).into_iter().map(|(_, one)| one.to_owned()));
    }
}

/// False only if a version in `record` names no other patient. The body is not parsed.
pub(crate) fn may_name_others(record: &EntityId, stored: &StoredResource) -> bool {
    let StoredBody::Json(body) = &stored.body else { return false };
    let text = String::from_utf8_lossy(body.expose());
    let is_own = |rest: &str| {
        let rest = rest.strip_prefix('/').and_then(|rest| rest.strip_prefix(record.key()));
        rest.is_some_and(|rest| rest.starts_with('"'))
    };
    text.match_indices(PATIENT)
        .any(|(at, _)| !(text[..at].ends_with('"') && is_own(&text[at + PATIENT.len()..])))
}

/// The index rows of a resource in a record. They stay for its earlier versions.
pub(super) fn rows(record: &EntityId, resource: &Value) -> Vec<Mutation> {
    let names = named(record, resource).others;
    let row = |name: &str| INDEX.row(name, (record, &key_of(resource)));
    if names.len() > NAMES_MAX || !names.iter().all(|name| index::fits_key("", name)) {
        return vec![row(ANYBODY)];
    }
    names.iter().map(|name| row(name)).collect()
}

/// The mutations that remove the rows of the names that an erasure took out of a resource.
pub(super) fn removal(record: &EntityId, (before, after): (&Value, &Value)) -> Vec<Mutation> {
    let (key, kept) = (key_of(before), named(record, after).others);
    let mut names = named(record, before).others;
    names.retain(|name| !kept.contains(name) && name != ANYBODY && index::fits_key("", name));
    rows::cleared(names.iter().map(|name| INDEX.row(name, (record, &key))).collect()).collect()
}

/// The resources of which a version may use one of these keys or identifier values, with their
/// records.
pub(super) async fn naming(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    names: &[&str],
) -> Result<BTreeSet<(EntityId, ResourceKey)>, SubmitError> {
    let mut found = BTreeSet::from_iter(INDEX.of(gateway, snapshot, Some(ANYBODY)).await?);
    for name in names {
        if index::fits_key("", name) {
            found.extend(INDEX.of(gateway, snapshot, Some(name)).await?);
        }
    }
    Ok(found)
}

/// The same for any name.
pub(super) async fn naming_anybody(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
) -> Result<BTreeSet<(EntityId, ResourceKey)>, SubmitError> {
    Ok(INDEX.of(gateway, snapshot, None).await?.into_iter().collect())
}
