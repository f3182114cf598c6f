//! Loads the stored profiles that a resource is validated against. Profiles are looked up by
//! canonical URL, starting with those that the resource references.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use node_gateway::error::ApiError;
use node_repository::read::search::complete::matches;
use node_repository::read::search::{Searcher, search, too_many};
use schema_fhir_r4::definitions::{STRUCTURE_URL, type_definition};
use schema_fhir_r4::validate::Definitions;
use serde_json::Value;

/// Maximum number of profiles loaded for one resource (LIM-1).
const PROFILES_MAX: usize = 500;

/// Stored profiles by canonical URL, latest first.
#[derive(Default)]
pub(super) struct StoredProfiles(BTreeMap<String, Vec<Value>>);

/// Strips the `|version` suffix from a canonical URL.
fn unversioned_url(url: &str) -> &str {
    url.split_once('|').map_or(url, |(url, _)| url)
}

impl StoredProfiles {
    /// Loads the stored profiles that a resource references, directly or through other profiles.
    pub(super) async fn load(
        searcher: &Searcher<'_>,
        resource: &Value,
        profile: Option<&str>,
    ) -> Result<Self, ApiError> {
        let mut named = BTreeSet::new();
        collect_resource_profiles(resource, &mut named);
        named.extend(profile.map(|url| unversioned_url(url).to_owned()));
        let mut waiting: VecDeque<String> = named.into_iter().collect();
        let mut known = Self::default();
        while let Some(url) = waiting.pop_front() {
            let name = url.strip_prefix(STRUCTURE_URL);
            let is_standard = name.is_some_and(|name| type_definition(name).is_some());
            if is_standard || known.0.contains_key(&url) {
                continue;
            }
            if known.0.len() >= PROFILES_MAX {
                return Err(too_many());
            }
            let pairs = [("url", url.as_str()), ("_sort", "-_lastUpdated")];
            let pairs = pairs.map(|(name, value)| (name.to_owned(), value.to_owned()));
            let found = Box::pin(search(searcher, "StructureDefinition", &pairs)).await?;
            let found: Vec<Value> =
                matches(&found).map(|entry| entry["resource"].clone()).collect();
            let mut further = BTreeSet::new();
            found.iter().for_each(|one| collect_profile_dependencies(one, &mut further));
            waiting.extend(further);
            known.0.insert(url, found);
        }
        Ok(known)
    }

    /// Returns the profile with the given canonical URL.
    pub(super) fn profile(&self, url: &str) -> Option<&Value> {
        let version = url.split_once('|').map(|(_, version)| version);
        let mut stored = self.0.get(unversioned_url(url))?.iter();
        stored.find(|one| version.is_none_or(|version| one["version"] == version))
    }
}

impl Definitions for StoredProfiles {
    fn structure(&self, url: &str) -> Option<&Value> {
        self.profile(url)
    }
}

/// Collects the URLs of the profiles and extensions that a resource and its nested resources
/// declare.
fn collect_resource_profiles(value: &Value, found: &mut BTreeSet<String>) {
    match value {
        Value::Object(fields) => {
            let stated = value["meta"]["profile"].as_array().into_iter().flatten();
            let mut urls: Vec<&str> = stated.filter_map(Value::as_str).collect();
            for name in ["extension", "modifierExtension"] {
                let extensions = value[name].as_array().into_iter().flatten();
                urls.extend(extensions.filter_map(|one| one["url"].as_str()));
            }
            let absolute = urls.into_iter().filter(|url| url.contains(':'));
            found.extend(absolute.map(|url| unversioned_url(url).to_owned()));
            fields.values().for_each(|inner| collect_resource_profiles(inner, found));
        }
        Value::Array(items) => {
            items.iter().for_each(|inner| collect_resource_profiles(inner, found))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Collects the URLs of the profiles that a profile is based on or requires in its elements.
fn collect_profile_dependencies(value: &Value, found: &mut BTreeSet<String>) {
    let Value::Object(fields) = value else {
        let items = value.as_array().into_iter().flatten();
        return items.for_each(|inner| collect_profile_dependencies(inner, found));
    };
    for (name, inner) in fields {
        if name == "baseDefinition" || name == "profile" {
            let items = inner.as_array().map_or(std::slice::from_ref(inner), Vec::as_slice);
            found.extend(
                items.iter().filter_map(Value::as_str).map(|url| unversioned_url(url).to_owned()),
            );
        } else {
            collect_profile_dependencies(inner, found);
        }
    }
}
