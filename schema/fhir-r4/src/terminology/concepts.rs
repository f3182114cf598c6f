//! An index of the concepts of one code system, with their hierarchy and properties.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// The URI prefix of the concept properties that the standard defines.
const KNOWN_PROPERTIES: &str = "http://hl7.org/fhir/concept-properties#";

/// How much of a code system's content is available.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// Every concept.
    Complete,
    /// Only some concepts. A missing code may still be valid.
    Part,
    /// No concepts.
    Nothing,
}

/// The concepts of a code system, in the order in which it defines them.
#[derive(Debug)]
pub struct Concepts<'a> {
    system: &'a Value,
    all: Vec<Concept<'a>>,
    by_code: BTreeMap<Cow<'a, str>, usize>,
    is_case_sensitive: bool,
    /// Maps the code system's own property codes to the standard property names.
    renamed: BTreeMap<&'a str, &'a str>,
}

/// One concept.
#[derive(Debug)]
pub struct Concept<'a> {
    /// Its code.
    pub code: &'a str,
    /// The concept's definition in the code system.
    pub definition: &'a Value,
    parents: Vec<usize>,
    children: Vec<usize>,
}

impl<'a> Concepts<'a> {
    /// Indexes the concepts of a `CodeSystem`.
    #[must_use]
    pub fn new(system: &'a Value) -> Self {
        // Codes are case-sensitive unless the code system specifies otherwise.
        let is_case_sensitive = system["caseSensitive"] != false;
        let by_code = BTreeMap::new();
        let properties = system["property"].as_array().into_iter().flatten();
        let renamed = properties.filter_map(|one| {
            let known = one["uri"].as_str()?.strip_prefix(KNOWN_PROPERTIES)?;
            Some((one["code"].as_str()?, known))
        });
        let mut concepts = Self {
            system,
            all: Vec::new(),
            by_code,
            is_case_sensitive,
            renamed: renamed.collect(),
        };
        concepts.add(&system["concept"], None);
        concepts.link_by_property();
        concepts
    }

    fn add(&mut self, definitions: &'a Value, parent: Option<usize>) {
        for definition in definitions.as_array().into_iter().flatten() {
            let Some(code) = definition["code"].as_str() else { continue };
            let place = self.all.len();
            let parents = parent.into_iter().collect();
            self.all.push(Concept { code, definition, parents, children: Vec::new() });
            if let Some(parent) = parent.and_then(|parent| self.all.get_mut(parent)) {
                parent.children.push(place);
            }
            let key = self.key(Cow::Borrowed(code));
            self.by_code.entry(key).or_insert(place);
            self.add(&definition["concept"], Some(place));
        }
    }

    /// Adds the hierarchy links given by `parent` and `child` properties, since nesting can express
    /// only one parent.
    fn link_by_property(&mut self) {
        let mut links = BTreeSet::new();
        for (place, concept) in self.all.iter().enumerate() {
            if concept.definition.get("property").is_none() {
                continue;
            }
            let named = |name| {
                let values = self.declared_values(concept, name);
                values.into_iter().filter_map(|code| self.find(&code)).collect::<Vec<_>>()
            };
            links.extend(named("parent").into_iter().map(|parent| (parent, place)));
            links.extend(named("child").into_iter().map(|child| (place, child)));
        }
        for (parent, child) in links {
            // A parent given by nesting is always first in the list, so only the first needs
            // checking for a duplicate link.
            let known = self.all.get(child).is_some_and(|one| one.parents.first() == Some(&parent));
            if known || parent == child {
                continue;
            }
            if let Some(child) = self.all.get_mut(child) {
                child.parents.push(parent);
            }
            if let Some(parent) = self.all.get_mut(parent) {
                parent.children.push(child);
            }
        }
    }

    fn key<'b>(&self, code: Cow<'b, str>) -> Cow<'b, str> {
        if self.is_case_sensitive { code } else { Cow::Owned(code.to_lowercase()) }
    }

    /// The code system itself.
    #[must_use]
    pub fn system(&self) -> &'a Value {
        self.system
    }

    /// Returns the canonical URL of the code system.
    #[must_use]
    pub fn url(&self) -> &'a str {
        self.system["url"].as_str().unwrap_or_default()
    }

    /// The version of the code system.
    #[must_use]
    pub fn version(&self) -> Option<&'a str> {
        self.system["version"].as_str()
    }

    /// Returns how much of the code system's content is available.
    #[must_use]
    pub fn extent(&self) -> Extent {
        match self.system["content"].as_str() {
            Some("not-present" | "supplement") => Extent::Nothing,
            Some("fragment" | "example") => Extent::Part,
            _ => Extent::Complete,
        }
    }

    /// Returns the index of the concept with this code.
    #[must_use]
    pub fn find(&self, code: &str) -> Option<usize> {
        self.by_code.get(self.key(Cow::Borrowed(code)).as_ref()).copied()
    }

    /// Returns the concept at an index.
    #[must_use]
    pub fn at(&self, place: usize) -> Option<&Concept<'a>> {
        self.all.get(place)
    }

    /// Returns the number of concepts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.all.len()
    }

    /// Returns whether there are no concepts.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Every concept in order.
    pub fn iter(&self) -> impl Iterator<Item = &Concept<'a>> {
        self.all.iter()
    }

    /// Returns the indices of a concept's parents.
    #[must_use]
    pub fn parents(&self, place: usize) -> &[usize] {
        self.at(place).map_or(&[], |concept| &concept.parents)
    }

    /// Returns the indices of a concept's children.
    #[must_use]
    pub fn children(&self, place: usize) -> &[usize] {
        self.at(place).map_or(&[], |concept| &concept.children)
    }

    /// Returns whether the hierarchy means is-a, as opposed to part-of.
    #[must_use]
    pub fn has_is_a_hierarchy(&self) -> bool {
        self.system["hierarchyMeaning"] != "part-of"
    }

    /// Returns a concept and all concepts that it subsumes.
    #[must_use]
    pub fn below(&self, place: usize) -> BTreeSet<usize> {
        self.reach(place, Self::children)
    }

    /// Returns a concept and all concepts that subsume it.
    #[must_use]
    pub fn above(&self, place: usize) -> BTreeSet<usize> {
        self.reach(place, Self::parents)
    }

    fn reach(&self, from: usize, next: fn(&Self, usize) -> &[usize]) -> BTreeSet<usize> {
        let mut reached = BTreeSet::from([from]);
        let mut open = if self.has_is_a_hierarchy() { vec![from] } else { Vec::new() };
        while let Some(place) = open.pop() {
            open.extend(next(self, place).iter().filter(|one| reached.insert(**one)));
        }
        reached
    }

    /// Returns the values of a property as text, including implicit properties such as `code` and
    /// `parent`.
    #[must_use]
    pub fn property(&self, place: usize, name: &str) -> Vec<Cow<'a, str>> {
        let Some(concept) = self.at(place) else { return Vec::new() };
        let codes = |places: &[usize]| {
            places.iter().filter_map(|one| Some(self.at(*one)?.code.into())).collect()
        };
        match name {
            "code" | "concept" => vec![concept.code.into()],
            "display" | "definition" => {
                concept.definition[name].as_str().map(Cow::from).into_iter().collect()
            }
            "parent" => codes(&concept.parents),
            "child" => codes(&concept.children),
            "inactive" => vec![if is_inactive(self, concept) { "true" } else { "false" }.into()],
            _ => self.declared_values(concept, name),
        }
    }

    /// Returns the values of a property that the code system declares explicitly.
    fn declared_values(&self, concept: &Concept<'a>, name: &str) -> Vec<Cow<'a, str>> {
        let properties = concept.definition["property"].as_array().into_iter().flatten();
        let named = properties.filter(|one| self.is_named(one, name));
        named.filter_map(property_value).filter_map(|(_, value)| as_text(value)).collect()
    }

    /// Returns whether `property` has the given name. A code system may rename a standard property
    /// and identify it by its URI.
    fn is_named(&self, property: &Value, name: &str) -> bool {
        let Some(code) = property["code"].as_str() else { return false };
        code == name || self.renamed.get(code) == Some(&name)
    }

    /// Returns whether a concept is inactive or retired.
    #[must_use]
    pub fn is_inactive(&self, place: usize) -> bool {
        self.at(place).is_some_and(|concept| is_inactive(self, concept))
    }

    /// Returns whether a concept only groups other concepts and must not be used in records.
    #[must_use]
    pub fn is_abstract(&self, place: usize) -> bool {
        let is_true =
            |name| self.at(place).is_some_and(|one| self.has_declared_value(one, name, "true"));
        is_true("notSelectable") || is_true("abstract")
    }

    fn has_declared_value(&self, concept: &Concept<'a>, name: &str, value: &str) -> bool {
        concept.definition.get("property").is_some()
            && self.declared_values(concept, name).iter().any(|one| one == value)
    }
}

fn is_inactive(concepts: &Concepts<'_>, concept: &Concept<'_>) -> bool {
    concepts.has_declared_value(concept, "inactive", "true")
        || ["retired", "inactive"]
            .iter()
            .any(|one| concepts.has_declared_value(concept, "status", one))
}

/// Returns the name and value of a property's `value[x]`.
pub(super) fn property_value(property: &Value) -> Option<(&str, &Value)> {
    let mut members = property.as_object()?.iter();
    members.find(|(name, _)| name.starts_with("value")).map(|(name, value)| (name.as_str(), value))
}

fn as_text(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::String(text) => Some(text.as_str().into()),
        Value::Bool(is) => Some(is.to_string().into()),
        Value::Number(number) => Some(number.to_string().into()),
        Value::Object(coding) => coding.get("code").and_then(Value::as_str).map(Cow::from),
        Value::Null | Value::Array(_) => None,
    }
}
