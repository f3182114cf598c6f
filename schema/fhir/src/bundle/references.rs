//! Rewrites references between the entries of a Bundle. `urn:uuid:` and other fullUrls become
//! `Type/id`, and the caller resolves conditional references. Narratives are never changed.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::error_code::ErrorCode;
use serde_json::Value;

use super::{BundleKind, BundlePlan, Method, local_tail};
use crate::error::FhirError;
use crate::path::ElementPath;
use crate::reference::Reference;

/// The result of resolving a conditional reference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resolution {
    /// The reference resolves to this `Type/id`.
    Found(String),
    /// The reference is left unchanged.
    Keep,
    /// The reference must resolve to exactly one resource but does not. This is an error of the
    /// entry.
    Missing,
}

/// An entry that other entries may reference as `Type/id`.
struct RelativeTarget {
    /// The server base of the entry's fullUrl, if it has one.
    base: Option<String>,
    stored: String,
}

/// The possible targets of references between entries.
#[derive(Default)]
struct ReferenceTargets {
    /// Maps a fullUrl, or a stored `Type/id`, to the stored `Type/id`.
    exact: BTreeMap<String, String>,
    /// Maps a `Type/id` as sent to its candidate entries. Entries from different servers may share
    /// it.
    tails: BTreeMap<String, Vec<RelativeTarget>>,
    /// The fullUrls only. Plain `url` elements are compared with these.
    urls: BTreeSet<String>,
}

struct Rewrite<'a> {
    targets: ReferenceTargets,
    /// The server base of the current entry's fullUrl. The entry's relative references resolve
    /// against it.
    base: Option<String>,
    strict: bool,
    conditional: &'a mut dyn FnMut(&'static str, &str) -> Resolution,
    problems: Vec<FhirError>,
}

impl BundlePlan {
    /// Rewrites every reference to an entry to that entry's assigned id, and sets the ids in the
    /// resources. Call it after [`BundlePlan::assign_ids`]. `conditional` is called for each
    /// reference of the form `Type?query`.
    ///
    /// # Errors
    /// For a transaction, returns `MED-FHIR-008` for every `urn:` reference without a matching
    /// entry and every conditional reference that resolves to `Resolution::Missing`. Entries of a
    /// batch or collection with such a conditional reference are moved to [`BundlePlan::refused`].
    pub fn rewrite_references(
        &mut self,
        conditional: &mut dyn FnMut(&'static str, &str) -> Resolution,
    ) -> Result<(), Vec<FhirError>> {
        let targets = self.targets();
        let strict = self.kind == BundleKind::Transaction;
        let problems = Vec::new();
        let mut rewrite = Rewrite { targets, base: None, strict, conditional, problems };
        let mut refused: Vec<(usize, FhirError)> = Vec::new();
        let mut problems = Vec::new();
        for entry in &mut self.entries {
            let (index, id) = (entry.index, entry.id.clone());
            let Some(resource) = entry.resource.as_mut() else { continue };
            let root = ElementPath::root("Bundle");
            let list = root.child("entry");
            let place = list.item(index);
            let place = place.child("resource");
            rewrite.base = entry.full_url.as_deref().and_then(base_of);
            resource.change(|map| rewrite.object(map, &place));
            if let Some(id) = id {
                resource.set_id(&id);
            }
            let found = std::mem::take(&mut rewrite.problems);
            if strict {
                problems.extend(found);
            } else if let Some(first) = found.into_iter().next() {
                refused.push((index, first));
            }
        }
        self.reject_entries(refused);
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    fn targets(&self) -> ReferenceTargets {
        let ReferenceTargets { mut exact, mut tails, mut urls } = ReferenceTargets::default();
        for entry in &self.entries {
            let (Some(name), Some(id)) = (entry.resource_type(), &entry.id) else { continue };
            let stored = format!("{name}/{id}");
            if let Some(url) = &entry.full_url {
                exact.insert(url.clone(), stored.clone());
                urls.insert(url.clone());
            }
            // Other entries can reference this one by the id it was sent with, unless its fullUrl
            // is a URN.
            let sent = match &entry.full_url {
                Some(url) => local_tail(url),
                None => {
                    let sent = entry.resource.as_ref().and_then(|resource| resource.id());
                    sent.map(|id| format!("{name}/{id}"))
                }
            };
            if entry.method == Method::Put {
                exact.insert(stored.clone(), stored.clone());
            }
            if let Some(sent) = sent {
                let base = entry.full_url.as_deref().and_then(base_of);
                tails.entry(sent).or_default().push(RelativeTarget { base, stored });
            }
        }
        ReferenceTargets { exact, tails, urls }
    }
}

/// Returns the server base of a RESTful URL.
fn base_of(url: &str) -> Option<String> {
    match Reference::from_text(url) {
        Reference::Absolute { base, .. } => Some(base),
        Reference::Local { .. }
        | Reference::Urn(_)
        | Reference::Conditional { .. }
        | Reference::Contained(_)
        | Reference::Identifier { .. }
        | Reference::Other(_) => None,
    }
}

impl Rewrite<'_> {
    fn object(&mut self, map: &mut serde_json::Map<String, Value>, path: &ElementPath<'_>) {
        for (name, value) in map.iter_mut() {
            let place = path.child(name);
            match (name.as_str(), value) {
                ("reference", Value::String(text)) => self.reference(text, &place),
                ("url", Value::String(text)) => {
                    if self.targets.urls.contains(text)
                        && let Some(stored) = self.targets.exact.get(text)
                    {
                        text.clone_from(stored);
                    }
                }
                (_, value) => self.value(value, &place),
            }
        }
    }

    fn value(&mut self, value: &mut Value, path: &ElementPath<'_>) {
        if let Some(map) = value.as_object_mut() {
            self.object(map, path);
        } else if let Some(items) = value.as_array_mut() {
            for (index, item) in items.iter_mut().enumerate() {
                self.value(item, &path.item(index));
            }
        }
    }

    /// Resolves a reference to a stored `Type/id`, or to an absolute URL if it refers to a
    /// different server. Returns `None` if it matches no entry.
    fn target(&self, plain: &str) -> Option<String> {
        if let Some(stored) = self.targets.exact.get(plain) {
            return Some(stored.clone());
        }
        let tails = self.targets.tails.get(plain)?;
        let Some(base) = &self.base else {
            // Without a base, an id that entries from two servers share is ambiguous and matches
            // neither.
            let first = tails.first()?;
            let is_one = tails.iter().all(|tail| tail.stored == first.stored);
            return is_one.then(|| first.stored.clone());
        };
        let is_near = |tail: &&RelativeTarget| {
            tail.base.as_ref().is_none_or(|stated| crate::server::is_same_server(stated, base))
        };
        let near = tails.iter().find(is_near).map(|tail| tail.stored.clone());
        Some(near.unwrap_or_else(|| format!("{base}/{plain}")))
    }

    fn reference(&mut self, text: &mut String, path: &ElementPath<'_>) {
        let (whole, fragment) = match text.split_once('#') {
            Some((whole, fragment)) if !whole.is_empty() => (whole, Some(fragment)),
            Some(_) | None => (text.as_str(), None),
        };
        let plain = whole.split_once("/_history/").map_or(whole, |(plain, _)| plain);
        if let Some(stored) = self.target(plain) {
            if stored != plain {
                *text = match fragment {
                    Some(fragment) => format!("{stored}#{fragment}"),
                    None => stored,
                };
            }
            return;
        }
        let problem = match Reference::from_text(text) {
            Reference::Urn(_) if self.strict => {
                Some("no entry of the transaction has this fullUrl")
            }
            Reference::Conditional { resource_type, query } => {
                match (self.conditional)(resource_type, &query) {
                    Resolution::Found(stored) => {
                        *text = stored;
                        None
                    }
                    Resolution::Keep => None,
                    Resolution::Missing => Some("the conditional reference does not resolve"),
                }
            }
            Reference::Urn(_)
            | Reference::Local { .. }
            | Reference::Absolute { .. }
            | Reference::Contained(_)
            | Reference::Identifier { .. }
            | Reference::Other(_) => None,
        };
        if let Some(reason) = problem {
            let place = path.to_string();
            self.problems.push(FhirError::new(ErrorCode::FhirReference, &place, reason));
        }
    }
}
