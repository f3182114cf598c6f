//! Plans the execution of transaction, batch and collection Bundles
//! (<https://hl7.org/fhir/R4/http.html#transaction>). Entries are validated and ordered, and
//! references between them are rewritten once ids are assigned. This module executes nothing.

mod references;
mod request;
mod response;

use std::collections::BTreeSet;

use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::error::FhirError;
use crate::etag;
use crate::limits::FhirLimits;
use crate::path::ElementPath;
use crate::reference::Reference;
use crate::resource::Resource;
use crate::validate;

pub use references::Resolution;
pub use request::{Method, Target};
pub use response::{EntryResponse, response_bundle};

/// The kinds of Bundle that `POST /fhir` processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BundleKind {
    /// The entries are applied atomically.
    Transaction,
    /// Each entry is applied independently.
    Batch,
    /// The entries have no requests. Each is stored independently, with PUT if it has an id and
    /// with POST otherwise.
    Collection,
}

/// One entry to execute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleEntry {
    /// The index in `Bundle.entry`.
    pub index: usize,
    /// `fullUrl` as sent.
    pub full_url: Option<String>,
    /// The request method.
    pub method: Method,
    /// The request target.
    pub target: Target,
    /// The `ifNoneExist` search. The resource is created only if the search has no matches.
    pub if_none_exist: Option<String>,
    /// The version in `ifMatch`.
    pub if_match: Option<u64>,
    /// The values of `ifNoneMatch` and `ifModifiedSince`, which describe the client's cached copy.
    pub known: [Option<String>; 2],
    /// The body.
    pub resource: Option<Resource>,
    /// The final logical id of the entry, either from the URL or assigned.
    pub id: Option<String>,
}

impl BundleEntry {
    /// Returns the resource type of the entry's target, if it has one.
    #[must_use]
    pub const fn resource_type(&self) -> Option<&'static str> {
        self.target.resource_type()
    }

    fn path(&self) -> String {
        format!("Bundle.entry[{}]", self.index)
    }

    /// Returns the identities (`Type/id`, `Type?query`) that no other entry of a transaction may
    /// also change.
    fn identities(&self) -> Vec<String> {
        let Some(name) = self.target.resource_type() else { return Vec::new() };
        let by_id = self.id.as_ref().map(|id| format!("{name}/{id}"));
        let query = match &self.target {
            Target::Conditional { query, .. } => Some(query),
            Target::Type(_) => self.if_none_exist.as_ref(),
            Target::Instance { .. } | Target::Other(_) => None,
        };
        by_id.into_iter().chain(query.map(|query| format!("{name}?{query}"))).collect()
    }
}

/// A Bundle that is ready for execution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundlePlan {
    /// The kind of Bundle.
    pub kind: BundleKind,
    /// The number of entries that were sent.
    pub entries_total: usize,
    /// The valid entries, in the order in which they were sent.
    pub entries: Vec<BundleEntry>,
    /// The rejected entries of a batch or collection, each with its index and first error. Empty
    /// for transactions.
    pub refused: Vec<(usize, FhirError)>,
}

impl BundlePlan {
    /// Parses and validates a Bundle, including all its resources. No separate
    /// [`Resource::validate`] call is needed.
    ///
    /// # Errors
    /// Fails with `MED-FHIR-007` if the resource is not a Bundle of a supported kind. For a
    /// transaction, also returns all errors of all entries. For a batch or collection, entry errors
    /// are stored in [`BundlePlan::refused`] instead.
    pub fn parse(bundle: Resource, limits: &FhirLimits) -> Result<Self, Vec<FhirError>> {
        let kind = kind_of(&bundle).map_err(|problem| vec![problem])?;
        let mut bundle = bundle;
        let mut sent = Vec::new();
        bundle.change(|map| {
            if let Some(Value::Array(entries)) = map.shift_remove("entry") {
                sent = entries;
            }
        });
        let problems = bundle.validate();
        if !problems.is_empty() {
            return Err(problems);
        }
        let entries_total = sent.len();
        if entries_total > limits.bundle_entries_max {
            return Err(vec![FhirError::new(
                ErrorCode::FhirTooLarge,
                "Bundle.entry",
                "the Bundle has more entries than the limit",
            )]);
        }
        let mut plan = Self { kind, entries_total, entries: Vec::new(), refused: Vec::new() };
        let mut problems = Vec::new();
        for (index, entry) in sent.into_iter().enumerate() {
            match plan.entry(index, entry) {
                Ok(entry) => plan.entries.push(entry),
                Err(found) => problems.push((index, found)),
            }
        }
        if kind == BundleKind::Transaction {
            let mut all: Vec<FhirError> = problems.into_iter().flat_map(|(_, list)| list).collect();
            all.extend(plan.duplicate_identities());
            return if all.is_empty() { Ok(plan) } else { Err(all) };
        }
        plan.refused = problems
            .into_iter()
            .filter_map(|(index, list)| Some((index, list.into_iter().next()?)))
            .collect();
        Ok(plan)
    }

    /// Returns the indexes into [`BundlePlan::entries`] in FHIR processing order. For a
    /// transaction, that is DELETE, POST, PUT and PATCH, then GET. Other Bundles keep their
    /// original order.
    #[must_use]
    pub fn execution_order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.entries.len()).collect();
        if self.kind == BundleKind::Transaction {
            order.sort_by_key(|position| self.entries[*position].method.rank());
        }
        order
    }

    /// Assigns an id to every entry that needs one. `assign` returns the new id for a POST. For a
    /// conditional PUT or DELETE, it returns the id that the search matched (or a new id for a
    /// PUT).
    ///
    /// # Errors
    /// Returns the errors from `assign`, and an error if two entries of a transaction resolve to
    /// the same resource. Failed entries of a batch are moved to [`BundlePlan::refused`] instead.
    pub fn assign_ids(
        &mut self,
        assign: &mut dyn FnMut(&BundleEntry) -> Result<String, FhirError>,
    ) -> Result<(), Vec<FhirError>> {
        let mut problems = Vec::new();
        for entry in &mut self.entries {
            if entry.id.is_some() || !entry.target.needs_id(entry.method) {
                continue;
            }
            match assign(entry) {
                Ok(id) => entry.id = Some(id),
                Err(problem) => problems.push((entry.index, problem)),
            }
        }
        if self.kind == BundleKind::Transaction {
            let mut all: Vec<FhirError> = problems.into_iter().map(|(_, one)| one).collect();
            all.extend(self.duplicate_identities());
            return if all.is_empty() { Ok(()) } else { Err(all) };
        }
        self.reject_entries(problems);
        Ok(())
    }

    /// Moves entries to the list of rejected entries.
    fn reject_entries(&mut self, problems: Vec<(usize, FhirError)>) {
        let gone: BTreeSet<usize> = problems.iter().map(|(index, _)| *index).collect();
        self.entries.retain(|entry| !gone.contains(&entry.index));
        self.refused.extend(problems);
        self.refused.sort_by_key(|(index, _)| *index);
    }

    fn entry(&self, index: usize, mut value: Value) -> Result<BundleEntry, Vec<FhirError>> {
        let root = ElementPath::root("Bundle");
        let list = root.child("entry");
        let place = list.item(index);
        let body = value.as_object_mut().and_then(|map| map.shift_remove("resource"));
        // The resource was removed above, so an entry with no other content is now empty and is not
        // validated. Other entries get a stub resource to satisfy invariant bdl-5.
        let empty = value.as_object().is_none_or(serde_json::Map::is_empty);
        if !(empty && body.is_some()) {
            let rest = match &body {
                Some(_) => with_stub(&value),
                None => value.clone(),
            };
            fail_if_any(validate::part("Bundle.entry", &rest, &place))?;
        }
        let resource = match body {
            None => None,
            Some(body) => {
                fail_if_any(validate::nested_resource(&body, &place.child("resource")))?;
                Some(Resource::from_value(body).map_err(|problem| vec![problem])?)
            }
        };
        request::entry(self.kind, index, &value, resource).map_err(|problem| vec![problem])
    }

    /// Returns an error for each entry that changes the same resource as another, or whose fullUrl
    /// identifies another entry.
    fn duplicate_identities(&self) -> Vec<FhirError> {
        let changing = || self.entries.iter().filter(|entry| entry.method.changes());
        let mut identities = BTreeSet::new();
        let mut urls = BTreeSet::new();
        let mut problems = Vec::new();
        let mut refuse = |entry: &BundleEntry, reason: &str| {
            problems.push(FhirError::new(ErrorCode::FhirBundle, &entry.path(), reason));
        };
        for entry in changing() {
            if entry.identities().into_iter().any(|identity| !identities.insert(identity)) {
                refuse(entry, "another entry of the transaction changes the same resource");
            }
            if entry.full_url.as_ref().is_some_and(|url| !urls.insert(url)) {
                refuse(entry, "another entry has the same fullUrl");
            }
        }
        for entry in changing().filter(|entry| entry.method == Method::Post && entry.id.is_none()) {
            let named = entry.full_url.as_deref().and_then(local_tail);
            if named.is_some_and(|named| identities.contains(&named)) {
                refuse(entry, "fullUrl is the URL of a resource that another entry changes");
            }
        }
        problems
    }
}

fn fail_if_any(problems: Vec<FhirError>) -> Result<(), Vec<FhirError>> {
    if problems.is_empty() { Ok(()) } else { Err(problems) }
}

/// Returns the entry with a stub resource, so that it satisfies `bdl-5`.
fn with_stub(entry: &Value) -> Value {
    let mut entry = entry.clone();
    if let Some(map) = entry.as_object_mut() {
        map.insert("resource".to_owned(), serde_json::json!({ "resourceType": "Parameters" }));
    }
    entry
}

fn kind_of(bundle: &Resource) -> Result<BundleKind, FhirError> {
    let refuse = |reason: &str| FhirError::new(ErrorCode::FhirBundle, "Bundle.type", reason);
    if bundle.resource_type() != "Bundle" {
        return Err(FhirError::new(ErrorCode::FhirBundle, "", "the body is not a Bundle"));
    }
    match bundle.get("type").and_then(Value::as_str) {
        Some("transaction") => Ok(BundleKind::Transaction),
        Some("batch") => Ok(BundleKind::Batch),
        Some("collection") => Ok(BundleKind::Collection),
        Some(_) => Err(refuse("only transaction, batch and collection Bundles are supported")),
        None => Err(refuse("Bundle.type is missing")),
    }
}

/// Parses the version from an entry's `ifMatch` or from an `If-Match` header.
///
/// # Errors
/// Fails with `MED-FHIR-005` if the text is not a single weak entity tag with a number, because it
/// then cannot match any version.
pub fn if_match_version(text: &str, path: &str) -> Result<u64, FhirError> {
    let reason = "the entity tag is not of the form W/\"version\"";
    etag::parse(text).ok_or_else(|| FhirError::new(ErrorCode::FhirVersionConflict, path, reason))
}

/// Extracts `Type/id` from a RESTful URL, which is the form that references between entries use.
fn local_tail(url: &str) -> Option<String> {
    match Reference::from_text(url) {
        Reference::Local { resource_type, id } | Reference::Absolute { resource_type, id, .. } => {
            Some(format!("{resource_type}/{id}"))
        }
        Reference::Urn(_)
        | Reference::Conditional { .. }
        | Reference::Contained(_)
        | Reference::Identifier { .. }
        | Reference::Other(_) => None,
    }
}
