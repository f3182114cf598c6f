//! An overlay of terminology definitions, such as those that users stored or sent with a request.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use serde_json::Value;

use super::Terminology;
use super::concepts::Concepts;

/// Definitions that take precedence over those of another terminology.
pub struct Layered<'a> {
    /// Definitions by URL, latest version first.
    front: BTreeMap<&'a str, Vec<Definition<'a>>>,
    behind: &'a dyn Terminology,
}

struct Definition<'a> {
    resource: &'a Value,
    concepts: OnceLock<Arc<Concepts<'a>>>,
}

impl<'a> Layered<'a> {
    /// Layers `resources` over the terminology `behind`. Resources without a URL are ignored.
    pub fn new(
        resources: impl IntoIterator<Item = &'a Value>,
        behind: &'a dyn Terminology,
    ) -> Self {
        let mut front: BTreeMap<_, Vec<Definition<'a>>> = BTreeMap::new();
        for resource in resources {
            if let Some(url) = resource["url"].as_str() {
                let definition = Definition { resource, concepts: OnceLock::new() };
                front.entry(url).or_default().push(definition);
            }
        }
        for versions in front.values_mut() {
            versions.sort_by(|one, other| by_age(other.resource, one.resource));
        }
        Self { front, behind }
    }

    fn find(&self, of: &str, url: &str) -> Option<&Definition<'a>> {
        let (url, version) = url.split_once('|').unwrap_or((url, ""));
        let is_selected = |one: &&Definition<'_>| {
            one.resource["resourceType"] == of
                && (version.is_empty() || is_version(version, &one.resource["version"]))
        };
        self.front.get(url)?.iter().find(is_selected)
    }
}

impl Terminology for Layered<'_> {
    fn code_system(&self, url: &str) -> Option<&Value> {
        let found = self.find("CodeSystem", url).map(|found| found.resource);
        found.or_else(|| self.behind.code_system(url))
    }

    fn concepts(&self, url: &str) -> Option<Arc<Concepts<'_>>> {
        let Some(found) = self.find("CodeSystem", url) else { return self.behind.concepts(url) };
        let concepts = found.concepts.get_or_init(|| Arc::new(Concepts::new(found.resource)));
        Some(Arc::clone(concepts))
    }

    fn value_set(&self, url: &str) -> Option<&Value> {
        let found = self.find("ValueSet", url).map(|found| found.resource);
        found.or_else(|| self.behind.value_set(url))
    }

    fn concept_map(&self, url: &str) -> Option<&Value> {
        let found = self.find("ConceptMap", url).map(|found| found.resource);
        found.or_else(|| self.behind.concept_map(url))
    }

    fn concept_maps(&self) -> Vec<&Value> {
        let own = self.front.keys().filter_map(|url| self.find("ConceptMap", url));
        let mut maps: Vec<&Value> = own.map(|found| found.resource).collect();
        let others = self.behind.concept_maps().into_iter();
        maps.extend(others.filter(|map| {
            let url = map["url"].as_str().unwrap_or_default();
            self.find("ConceptMap", url).is_none()
        }));
        maps
    }
}

/// Returns whether a version matches `requested`, in which `x` is a wildcard: `1.x` matches `1.0`
/// and `1.1`.
pub(super) fn is_version(requested: &str, stated: &Value) -> bool {
    let Some(stated) = stated.as_str() else { return false };
    let (requested_parts, pieces) = (requested.split('.'), stated.split('.'));
    requested == stated
        || (requested_parts.clone().count() == pieces.clone().count()
            && requested_parts
                .zip(pieces)
                .all(|(requested, piece)| requested == "x" || requested == piece))
}

/// Orders two resources by version, then by date, then by the time they were stored.
fn by_age(one: &Value, other: &Value) -> Ordering {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let version = |resource: &Value| version(&text(&resource["version"]));
    let date = |resource: &Value| text(&resource["date"]);
    let stored = |resource: &Value| text(&resource["meta"]["lastUpdated"]);
    let by_version = version(one).cmp(&version(other));
    by_version
        .then_with(|| date(one).cmp(&date(other)))
        .then_with(|| stored(one).cmp(&stored(other)))
}

/// Builds a sort key in which 1.10 follows 1.9. Numeric parts are compared as numbers, and text
/// parts sort before them.
fn version(text: &str) -> Vec<(bool, u64, String)> {
    let pieces = text.split(['.', '-', '+']).filter(|piece| !piece.is_empty());
    let piece = |piece: &str| match piece.parse() {
        Ok(number) => (true, number, String::new()),
        Err(_) => (false, 0, piece.to_owned()),
    };
    pieces.map(piece).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::Standard;
    use super::*;

    #[test]
    fn the_latest_version_is_used_unless_one_is_specified() {
        let url = "http://hl7.org/fhir/ValueSet/administrative-gender";
        let stored = ["1.9.0", "1.10.0", "1.2"]
            .map(|version| json!({"resourceType": "ValueSet", "url": url, "version": version}));
        let terms = Layered::new(&stored, &Standard);
        assert_eq!(terms.value_set(url).unwrap()["version"], "1.10.0");
        assert_eq!(terms.value_set(&format!("{url}|1.2")).unwrap()["version"], "1.2");
        assert_eq!(terms.value_set(&format!("{url}|4.0.1")).unwrap()["version"], "4.0.1");
        assert!(terms.value_set(&format!("{url}|7")).is_none());
        assert!(terms.code_system("http://hl7.org/fhir/administrative-gender").is_some());
    }
}
