//! The code systems, value sets and concept maps bundled with the standard. Each is one NDJSON line
//! that is parsed on first use and then cached.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use serde_json::{Map, Value};

use super::Terminology;
use super::concepts::Concepts;
use super::iso;

const CODE_SYSTEMS: &str = include_str!("../../definitions/code-systems.ndjson");
const VALUE_SETS: &str = include_str!("../../definitions/value-sets.ndjson");
const CONCEPT_MAPS: &str = include_str!("../../definitions/concept-maps.ndjson");

/// A draft version that some definitions reference instead of the published version.
const DRAFT_OF_R4: &str = "3.6.0";

/// The terminology that is bundled with the standard.
#[derive(Debug, Clone, Copy, Default)]
pub struct Standard;

impl Standard {
    /// Returns the URL of the definition with this type and id in the standard's package.
    #[must_use]
    pub fn url_of(self, resource_type: &str, id: &str) -> Option<&'static str> {
        let mut lines = table_of(resource_type)?.iter();
        let has_id = |line: &Line| line.text.split('"').nth(7) == Some(id);
        lines.find(|(_, line)| has_id(line)).map(|(url, _)| *url)
    }

    /// Returns the definitions of a type as resources, ordered by URL. The result is empty for
    /// types other than `CodeSystem`, `ValueSet` and `ConceptMap`.
    pub fn resources(self, resource_type: &str) -> impl Iterator<Item = Value> {
        let lines = table_of(resource_type).into_iter().flat_map(Table::values);
        let resource_type = resource_type.to_owned();
        lines.filter(|line| !line.text.is_empty()).map(move |line| {
            let mut resource =
                Map::from_iter([("resourceType".to_owned(), resource_type.as_str().into())]);
            resource.extend(
                line.parsed()
                    .as_object()
                    .into_iter()
                    .flatten()
                    .map(|(name, value)| (name.clone(), value.clone())),
            );
            Value::Object(resource)
        })
    }
}

impl Terminology for Standard {
    fn code_system(&self, url: &str) -> Option<&Value> {
        Some(find(code_systems(), url)?.parsed())
    }

    fn concepts(&self, url: &str) -> Option<Arc<Concepts<'_>>> {
        let line = find(code_systems(), url)?;
        Some(Arc::clone(line.concepts.get_or_init(|| Arc::new(Concepts::new(line.parsed())))))
    }

    fn value_set(&self, url: &str) -> Option<&Value> {
        Some(find(value_sets(), url)?.parsed())
    }

    fn concept_map(&self, url: &str) -> Option<&Value> {
        Some(find(concept_maps(), url)?.parsed())
    }

    fn concept_maps(&self) -> Vec<&Value> {
        concept_maps().values().map(Line::parsed).collect()
    }
}

fn table_of(resource_type: &str) -> Option<&'static Table> {
    match resource_type {
        "CodeSystem" => Some(code_systems()),
        "ValueSet" => Some(value_sets()),
        "ConceptMap" => Some(concept_maps()),
        _ => None,
    }
}

fn code_systems() -> &'static Table {
    static TABLE: OnceLock<Table> = OnceLock::new();
    TABLE.get_or_init(|| {
        let mut table = table(CODE_SYSTEMS);
        for (url, code_system) in iso::code_systems() {
            table.insert(url, Line { parsed: code_system.into(), ..Line::default() });
        }
        table
    })
}

fn value_sets() -> &'static Table {
    static TABLE: OnceLock<Table> = OnceLock::new();
    TABLE.get_or_init(|| table(VALUE_SETS))
}

fn concept_maps() -> &'static Table {
    static TABLE: OnceLock<Table> = OnceLock::new();
    TABLE.get_or_init(|| table(CONCEPT_MAPS))
}

type Table = BTreeMap<&'static str, Line>;

/// A definition that is parsed on first use.
#[derive(Default)]
struct Line {
    text: &'static str,
    parsed: OnceLock<Value>,
    concepts: OnceLock<Arc<Concepts<'static>>>,
}

impl Line {
    fn parsed(&self) -> &Value {
        // Parsing is not expected to fail, because the tables are generated and a test parses every
        // line.
        self.parsed.get_or_init(|| serde_json::from_str(self.text).unwrap_or_default())
    }
}

fn table(lines: &'static str) -> Table {
    let url = |line: &'static str| line.strip_prefix(r#"{"url":""#)?.split('"').next();
    let line = |text| Some((url(text)?, Line { text, ..Line::default() }));
    lines.lines().filter_map(line).collect()
}

fn find<'a>(table: &'a Table, url: &str) -> Option<&'a Line> {
    // Try the exact URL before splitting off the version, because some HL7 v2 tables have a version
    // as part of their URL.
    if let Some(found) = table.get(url) {
        return Some(found);
    }
    let (url, version) = url.split_once('|').unwrap_or((url, ""));
    let found = table.get(url).or_else(|| table.get(current_canonical_url(url).as_ref()))?;
    let is_selected = ["", DRAFT_OF_R4].contains(&version) || found.parsed()["version"] == version;
    is_selected.then_some(found)
}

/// Maps a pre-R4 URL to the current one. The definitions from HL7 v2 and v3 moved in R4.
pub(super) fn current_canonical_url(url: &str) -> Cow<'_, str> {
    const VALUE_SETS: &str = "http://hl7.org/fhir/ValueSet/";
    const BASE: &str = "http://terminology.hl7.org";
    if let Some(name) = url
        .strip_prefix(VALUE_SETS)
        .filter(|name| name.starts_with("v2-") || name.starts_with("v3-"))
    {
        return format!("{BASE}/ValueSet/{name}").into();
    }
    for origin in ["v2", "v3"] {
        let name =
            url.strip_prefix("http://hl7.org/fhir/").and_then(|name| name.strip_prefix(origin));
        if let Some(name) = name.and_then(|name| name.strip_prefix('/')) {
            return format!("{BASE}/CodeSystem/{origin}-{name}").into();
        }
    }
    url.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_definition_is_found_by_its_url() {
        for (lines, count) in [(CODE_SYSTEMS, 1053), (VALUE_SETS, 1311), (CONCEPT_MAPS, 78)] {
            let table = table(lines);
            assert_eq!(table.len(), count);
            assert!(table.iter().all(|(url, line)| line.parsed()["url"] == *url));
        }
    }

    #[test]
    fn definitions_are_resources_with_an_id() {
        let url = Standard.url_of("CodeSystem", "consent-performer").unwrap();
        assert_eq!(url, "http://hl7.org/fhir/consentperformer");
        assert_eq!(Standard.url_of("CodeSystem", "no-such-id"), None);
        assert_eq!(Standard.resources("CodeSystem").count(), 1053);
        assert_eq!(Standard.resources("Patient").count(), 0);
        let needed = ["resourceType", "id", "url", "status", "content"];
        for resource in Standard.resources("CodeSystem") {
            assert!(needed.iter().all(|name| resource[*name].is_string()), "{}", resource["url"]);
        }
    }

    #[test]
    fn a_requested_version_must_match_the_bundled_one() {
        let url = "http://hl7.org/fhir/ValueSet/administrative-gender";
        assert_eq!(Standard.value_set(url).unwrap()["name"], "AdministrativeGender");
        assert!(Standard.value_set(&format!("{url}|4.0.1")).is_some());
        assert!(Standard.value_set(&format!("{url}|5.0.0")).is_none());
    }
}
