//! Loads the resources for a GraphQL query: by id, by search and by reference.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use node_gateway::error::ApiError;
use node_repository::read::read;
use node_repository::read::scopes::{READ, Scopes};
use node_repository::read::search::complete::{all, matches, next_page};
use node_repository::read::search::{Searcher, search};
use schema_fhir::Reference;
use schema_fhir::tables::resource_type;
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

/// Maximum number of resources that one query reads (LIM-1).
const READ_MAX: usize = 2_000;
/// Maximum number of resources in a list without `_count` (LIM-1).
const LIST_MAX: usize = 1_000;

/// The kind of lookup that a field requests, with its resource type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResourceLookup {
    /// `Patient(id: "...")`.
    One(&'static str),
    /// `PatientList(name: "...")`.
    List(&'static str),
    /// `PatientConnection(name: "...")`: a page.
    Page(&'static str),
}

impl ResourceLookup {
    /// Parses the name of a field that is not an element as a resource lookup.
    pub(super) fn of(field: &str) -> Option<Self> {
        let list = field.strip_suffix("List").and_then(resource_type).map(Self::List);
        let page = || field.strip_suffix("Connection").and_then(resource_type).map(Self::Page);
        list.or_else(page).or_else(|| resource_type(field).map(Self::One))
    }
}

/// Reads resources for one query and caches them, so that each is read once.
pub(super) struct Resources<'a> {
    searcher: &'a Searcher<'a>,
    read: Mutex<BTreeMap<ResourceKey, Option<Arc<Value>>>>,
}

impl<'a> Resources<'a> {
    pub(super) fn new(searcher: &'a Searcher<'a>) -> Self {
        Self { searcher, read: Mutex::default() }
    }

    /// Reads a resource. Returns `None` if it does not exist or the caller may not read it.
    pub(super) async fn one(&self, key: ResourceKey) -> Result<Option<Arc<Value>>, ApiError> {
        let known = self.read.lock().unwrap_or_else(PoisonError::into_inner).get(&key).cloned();
        if let Some(known) = known {
            return Ok(known);
        }
        let Searcher { gateway, caller, .. } = self.searcher;
        let found = match Box::pin(read(gateway, caller, key.clone(), None)).await {
            Ok(found) => Some(Arc::new(found.resource)),
            Err(error) if matches!(error.status, 403 | 404 | 410) => None,
            Err(error) => return Err(error),
        };
        let mut read = self.read.lock().unwrap_or_else(PoisonError::into_inner);
        if read.len() >= READ_MAX {
            return Err(ApiError::new(ErrorCode::QueryLimit, "the query reads too many resources"));
        }
        read.insert(key, found.clone());
        Ok(found)
    }

    /// Reads a resource that the query requests by id. Its type must be within the caller's scopes.
    pub(super) async fn named(&self, key: ResourceKey) -> Result<Option<Arc<Value>>, ApiError> {
        let scopes = Scopes::of(self.searcher.gateway, self.searcher.caller);
        scopes.require(&key.resource_type, READ).await?;
        self.one(key).await
    }

    /// Resolves a Reference inside the resource `root`.
    pub(super) async fn resolve_reference(
        &self,
        reference: &Value,
        root: &Value,
    ) -> Result<Option<Arc<Value>>, ApiError> {
        let text = reference["reference"].as_str().unwrap_or_default();
        if let Some(id) = text.strip_prefix('#') {
            let mut contained = root["contained"].as_array().into_iter().flatten();
            return Ok(contained.find(|one| one["id"] == id).map(|one| Arc::new(one.clone())));
        }
        let reference = Reference::from_value(reference).map(Reference::into_local_reference);
        let key = reference.as_ref().and_then(|reference| {
            let resource_type = reference.resource_type()?.to_owned();
            Some(ResourceKey { resource_type, id: reference.id()?.to_owned() })
        });
        match key {
            Some(key) => self.one(key).await,
            None => Ok(None),
        }
    }

    /// Returns all matches of a search, or at most `_count` if that is specified.
    pub(super) async fn list(
        &self,
        of: &'static str,
        pairs: Vec<(String, String)>,
    ) -> Result<Vec<Value>, ApiError> {
        if !pairs.iter().any(|(name, _)| name == "_count") {
            return all(self.searcher, of, pairs, LIST_MAX).await;
        }
        let bundle = Box::pin(search(self.searcher, of, &pairs)).await?;
        Ok(matches(&bundle).map(|entry| entry["resource"].clone()).collect())
    }

    /// Returns one page of matches with the paging fields.
    pub(super) async fn page(
        &self,
        of: &'static str,
        mut pairs: Vec<(String, String)>,
    ) -> Result<Value, ApiError> {
        for (name, _) in pairs.iter_mut().filter(|(name, _)| name == "_cursor") {
            "_after".clone_into(name);
        }
        let stated = |wanted: &str| pairs.iter().find(|(name, _)| name == wanted);
        let offset = stated("_offset").and_then(|(_, offset)| offset.parse::<u64>().ok());
        if stated("_total").is_none() {
            pairs.push(("_total".to_owned(), "accurate".to_owned()));
        }
        let bundle = Box::pin(search(self.searcher, of, &pairs)).await?;
        let edge = |entry: &Value| {
            let search = &entry["search"];
            json!({
                "mode": search["mode"], "score": search["score"], "resource": entry["resource"],
            })
        };
        let edges: Vec<Value> = matches(&bundle).map(edge).collect();
        Ok(json!({
            "count": bundle["total"],
            "offset": offset.unwrap_or(0),
            "pagesize": edges.len(),
            "first": null,
            "previous": null,
            "next": next_page(&bundle)?,
            "last": null,
            "edges": edges,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_names_parse_as_resource_lookups() {
        assert_eq!(ResourceLookup::of("Patient"), Some(ResourceLookup::One("Patient")));
        assert_eq!(ResourceLookup::of("List"), Some(ResourceLookup::One("List")));
        assert_eq!(ResourceLookup::of("ListList"), Some(ResourceLookup::List("List")));
        assert_eq!(ResourceLookup::of("PatientConnection"), Some(ResourceLookup::Page("Patient")));
        assert_eq!(ResourceLookup::of("name"), None);
    }
}
