//! Definitions of FHIR types, their elements and their invariants.

use std::collections::BTreeMap;
use std::sync::OnceLock;

const STRUCTURES: &str = include_str!("../../definitions/structures.txt");
const INVARIANTS: &str = include_str!("../../definitions/invariants.txt");

/// The kind of a FHIR type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TypeKind {
    /// A primitive type, such as `dateTime`.
    Primitive,
    /// A data type with elements, such as `HumanName`.
    Complex,
    /// A backbone element, such as `Patient.contact`.
    Backbone,
    /// A resource.
    Resource,
}

/// The strength of a value set binding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Strength {
    /// The value set is only an example.
    Example,
    /// Codes from the value set are recommended.
    Preferred,
    /// Other codes are allowed only for concepts that the value set does not cover.
    Extensible,
    /// Only codes from the value set are allowed.
    Required,
}

/// The binding of a coded element to a value set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Binding {
    /// The binding strength.
    pub strength: Strength,
    /// The canonical URL of the value set. Empty if the binding has only a textual description.
    pub value_set: &'static str,
}

/// A type that an element can have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ElementType {
    /// The type name: `HumanName`, `dateTime`, or a path such as `Patient.contact`.
    pub name: &'static str,
    /// The allowed targets of a reference or canonical URL. Empty means any target.
    pub targets: Vec<&'static str>,
}

/// One element of a type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Element {
    /// The name, without `[x]`.
    pub name: &'static str,
    /// Whether this is a choice element such as `value[x]`, whose JSON name includes the type.
    pub is_choice: bool,
    /// The allowed types.
    pub types: Vec<ElementType>,
    /// The minimum cardinality.
    pub min: u32,
    /// Whether the element repeats, and is therefore a JSON array.
    pub is_many: bool,
    /// Whether the element is permitted (its maximum cardinality is not 0).
    pub is_allowed: bool,
    /// Whether the element is included in summaries.
    pub is_summary: bool,
    /// Whether the element can change the meaning of other elements.
    pub is_modifier: bool,
    /// The value set binding, if any.
    pub binding: Option<Binding>,
    /// Keys of the invariants that apply to the element, other than `ele-1` and `ext-1`.
    pub invariants: Vec<&'static str>,
}

/// A type of FHIR R4.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TypeDefinition {
    /// The type name, or the path for a backbone element.
    pub name: &'static str,
    /// The kind of type.
    pub kind: TypeKind,
    /// The base type.
    pub base: Option<&'static str>,
    /// All elements in the order of the standard, inherited ones first.
    pub elements: Vec<Element>,
}

impl TypeDefinition {
    /// Resolves a JSON property name to its element and type. For example, `valueQuantity` is the
    /// element `value` with type `Quantity`.
    #[must_use]
    pub fn member(&self, name: &str) -> Option<(&Element, &ElementType)> {
        self.elements.iter().find_map(|element| {
            let rest = name.strip_prefix(element.name)?;
            let is_named = |one: &&ElementType| {
                if element.is_choice { is_capitalised(rest, one.name) } else { rest.is_empty() }
            };
            element.types.iter().find(is_named).map(|found| (element, found))
        })
    }

    /// Returns the element with this name. Use `value` for `value[x]`.
    #[must_use]
    pub fn element(&self, name: &str) -> Option<&Element> {
        self.elements.iter().find(|element| element.name == name)
    }

    /// Returns whether this type is `other` or is derived from it.
    #[must_use]
    pub fn is_a(&self, other: &str) -> bool {
        let base = self.base.and_then(type_definition);
        self.name == other || base.is_some_and(|base| base.is_a(other))
    }
}

/// Returns whether `text` is `name` with its first letter capitalised.
fn is_capitalised(text: &str, name: &str) -> bool {
    let (mut text, mut name) = (text.chars(), name.chars());
    let first = text.next().zip(name.next());
    first.is_some_and(|(one, other)| one == other.to_ascii_uppercase())
        && text.as_str() == name.as_str()
}

/// A constraint that an element must satisfy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Invariant {
    /// The key, such as `obs-7`.
    pub key: &'static str,
    /// Whether a violation is an error instead of a warning.
    pub is_error: bool,
    /// The `FHIRPath` expression that must be true.
    pub expression: &'static str,
    /// The human-readable description.
    pub words: &'static str,
}

struct Tables {
    types: BTreeMap<&'static str, TypeDefinition>,
    /// Invariants by key, then by element path.
    invariants: BTreeMap<&'static str, BTreeMap<&'static str, Invariant>>,
    resources: Vec<&'static str>,
}

fn tables() -> &'static Tables {
    static TABLES: OnceLock<Tables> = OnceLock::new();
    TABLES.get_or_init(read)
}

/// Looks up a type by name, or a backbone element by path.
#[must_use]
pub fn type_definition(name: &str) -> Option<&'static TypeDefinition> {
    tables().types.get(name)
}

/// Returns the concrete resource types, sorted by name.
#[must_use]
pub fn resource_types() -> &'static [&'static str] {
    &tables().resources
}

/// Looks up an invariant by key. If several share the key, the one at `path` is preferred.
#[must_use]
pub fn invariant(key: &str, path: &str) -> Option<&'static Invariant> {
    let of_key = tables().invariants.get(key)?;
    of_key.get(path).or_else(|| of_key.values().next())
}

/// Returns the type-level invariants of a resource or data type, including inherited ones.
pub fn invariants_of(name: &str) -> impl Iterator<Item = &'static Invariant> {
    let mut lineage = Vec::new();
    let mut next = type_definition(name);
    while let Some(definition) = next {
        lineage.push(definition.name);
        next = definition.base.and_then(type_definition);
    }
    let all = tables().invariants.values().flatten();
    all.filter(move |(path, _)| lineage.contains(path)).map(|(_, one)| one)
}

fn read() -> Tables {
    const ABSTRACT: [&str; 2] = ["Resource", "DomainResource"];
    let mut own = BTreeMap::new();
    for block in STRUCTURES.split("\n\n") {
        let mut lines = block.trim_matches('\n').lines();
        let mut head = lines.next().unwrap_or_default().split(' ');
        let (Some(name), Some(kind), Some(base)) = (head.next(), head.next(), head.next()) else {
            continue;
        };
        let kind = match kind {
            "primitive" => TypeKind::Primitive,
            "complex" => TypeKind::Complex,
            "backbone" => TypeKind::Backbone,
            _ => TypeKind::Resource,
        };
        let base = Some(base).filter(|base| *base != "-");
        let elements = lines.filter_map(element).collect();
        own.insert(name, TypeDefinition { name, kind, base, elements });
    }
    let mut types = BTreeMap::new();
    for (name, definition) in &own {
        let mut lineage = vec![definition];
        while let Some(base) = lineage.last().and_then(|one| one.base).and_then(|of| own.get(of)) {
            lineage.push(base);
        }
        let elements = lineage.iter().rev().flat_map(|one| one.elements.iter().cloned()).collect();
        types.insert(*name, TypeDefinition { elements, ..definition.clone() });
    }
    let is_resource =
        |one: &&TypeDefinition| one.kind == TypeKind::Resource && !ABSTRACT.contains(&one.name);
    let resources = types.values().filter(is_resource).map(|one| one.name).collect();
    let mut invariants: BTreeMap<_, BTreeMap<_, _>> = BTreeMap::new();
    for line in INVARIANTS.lines() {
        let columns: Vec<&str> = line.split('\t').collect();
        if let [path, key, severity, expression, words] = columns[..] {
            let invariant = Invariant { key, is_error: severity == "error", expression, words };
            invariants.entry(key).or_default().insert(path, invariant);
        }
    }
    Tables { types, invariants, resources }
}

fn element(line: &'static str) -> Option<Element> {
    let mut columns = line.split('\t');
    let stated = columns.next()?;
    let name = stated.trim_end_matches("[x]");
    let types = columns.next()?.split(',').map(element_type).collect();
    let (low, high) = columns.next()?.split_once("..")?;
    let flags = columns.next().unwrap_or_default();
    let binding = columns.next().and_then(|text| text.split_once(' '));
    let binding = binding.map(|(strength, value_set)| {
        let strength = match strength {
            "required" => Strength::Required,
            "extensible" => Strength::Extensible,
            "preferred" => Strength::Preferred,
            _ => Strength::Example,
        };
        Binding { strength, value_set }
    });
    let keys = columns.next().unwrap_or_default();
    Some(Element {
        name,
        is_choice: name != stated,
        types,
        min: low.parse().ok()?,
        is_many: !matches!(high, "0" | "1"),
        is_allowed: high != "0",
        is_summary: flags.contains('s'),
        is_modifier: flags.contains('m'),
        binding,
        invariants: keys.split(',').filter(|key| !key.is_empty()).collect(),
    })
}

fn element_type(text: &'static str) -> ElementType {
    match text.trim_end_matches(')').split_once('(') {
        Some((name, targets)) => ElementType { name, targets: targets.split('|').collect() },
        None => ElementType { name: text, targets: Vec::new() },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_properties_resolve_to_element_and_type() {
        let observation = type_definition("Observation").unwrap();
        let (element, of) = observation.member("valueQuantity").unwrap();
        assert_eq!((element.name, of.name, element.is_choice), ("value", "Quantity", true));
        assert_eq!(observation.member("valueHumanName"), None);
        assert_eq!(observation.member("value"), None);
        let (subject, reference) = observation.member("subject").unwrap();
        assert_eq!((reference.name, subject.is_many), ("Reference", false));
        assert!(reference.targets.contains(&"Patient"));
        let component = type_definition("Observation.component").unwrap();
        let (range, of) = component.member("referenceRange").unwrap();
        assert_eq!((of.name, range.is_many), ("Observation.referenceRange", true));
    }

    #[test]
    fn inherited_elements_are_included_in_order() {
        let names = |name: &str| -> Vec<&str> {
            type_definition(name).unwrap().elements.iter().map(|element| element.name).collect()
        };
        let patient = names("Patient");
        assert_eq!(patient[..5], ["id", "meta", "implicitRules", "language", "text"]);
        assert_eq!(patient[8..10], ["identifier", "active"]);
        assert_eq!(names("Age"), names("Quantity"));
        assert!(names("Patient.contact").contains(&"modifierExtension"));
        assert!(type_definition("Patient").unwrap().is_a("DomainResource"));
        assert!(!type_definition("Bundle").unwrap().is_a("DomainResource"));
    }

    #[test]
    fn every_referenced_type_and_invariant_is_defined() {
        assert_eq!(resource_types().len(), 146);
        for definition in tables().types.values() {
            for element in &definition.elements {
                for one in &element.types {
                    let is_known = one.name == "xhtml" || type_definition(one.name).is_some();
                    assert!(is_known, "{} has a {}", definition.name, one.name);
                }
                let path = format!("{}.{}", definition.name, element.name);
                for key in &element.invariants {
                    assert!(invariant(key, &path).is_some(), "{path} has {key}");
                }
            }
        }
        assert!(type_definition("Patient").unwrap().element("gender").unwrap().binding.is_some());
        assert!(invariants_of("Observation").any(|one| one.key == "obs-7"));
        assert!(invariants_of("Observation").any(|one| one.key == "dom-2"));
    }
}
