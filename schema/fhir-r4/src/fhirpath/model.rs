//! The type model used for navigation. JSON property names are precomputed for every element, so
//! lookups do not allocate strings.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde_json::{Value, json};

use crate::definitions::{Element, TypeDefinition, TypeKind, resource_types, type_definition};

/// A FHIR type with its elements.
pub(super) struct Model {
    pub(super) definition: &'static TypeDefinition,
    pub(super) members: Vec<Member>,
    /// The `FHIRPath` system type of its values.
    pub(super) system: System,
    /// The result of `type()` for this type.
    pub(super) reflection: Value,
    /// Maps a JSON property name to its element's index in `members` and its own index in that
    /// element's `forms`.
    by_name: BTreeMap<Box<str>, (usize, usize)>,
}

/// A `FHIRPath` system type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum System {
    /// A complex node, which has no system value.
    Complex,
    Boolean,
    Integer,
    Decimal,
    String,
    Date,
    DateTime,
    Time,
    Quantity,
}

/// Looks up a system type by name.
pub(super) fn system_type(name: &str) -> Option<System> {
    Some(match name {
        "Boolean" => System::Boolean,
        "Integer" | "Long" => System::Integer,
        "Decimal" => System::Decimal,
        "String" => System::String,
        "Date" => System::Date,
        "DateTime" => System::DateTime,
        "Time" => System::Time,
        "Quantity" => System::Quantity,
        _ => return None,
    })
}

/// Returns the result of `type()` for a system type.
pub(super) fn reflection(system: System) -> Option<&'static Value> {
    static ALL: OnceLock<Vec<(System, Value)>> = OnceLock::new();
    let all = ALL.get_or_init(|| {
        let names =
            ["Boolean", "Integer", "Decimal", "String", "Date", "DateTime", "Time", "Quantity"];
        let reflect = |name: &str| {
            let value = json!({ "namespace": "System", "name": name, "baseType": "System.Any" });
            system_type(name).map(|system| (system, value))
        };
        names.into_iter().filter_map(reflect).collect()
    });
    all.iter().find(|(known, _)| *known == system).map(|(_, value)| value)
}

/// An element, such as `value[x]`, with the JSON properties that can represent it.
pub(super) struct Member {
    pub(super) element: &'static Element,
    pub(super) forms: Vec<Form>,
}

/// A JSON property that can represent an element. A choice element has one per type.
pub(super) struct Form {
    /// The property name, for example `valueQuantity`.
    pub(super) name: Box<str>,
    /// The name of the property that contains its id and extensions, for example `_valueQuantity`.
    pub(super) extras: Box<str>,
    /// The index of its type in the table.
    index: usize,
}

impl Model {
    pub(super) fn name(&self) -> &'static str {
        self.definition.name
    }

    pub(super) fn member(&self, name: &str) -> Option<&Member> {
        self.members.iter().find(|member| member.element.name == name)
    }

    /// Looks up a JSON property of this type by name, such as `valueQuantity`.
    pub(super) fn form(&self, name: &str) -> Option<&Form> {
        let (member, form) = self.by_name.get(name)?;
        self.members.get(*member)?.forms.get(*form)
    }

    /// Returns whether this type is `other` or is derived from it.
    pub(super) fn is_a(&self, other: &Self) -> bool {
        std::ptr::eq(self, other) || self.definition.is_a(other.name())
    }

    pub(super) fn is_primitive(&self) -> bool {
        self.definition.kind == TypeKind::Primitive
    }

    pub(super) fn is_resource(&self) -> bool {
        self.definition.kind == TypeKind::Resource
    }
}

impl Form {
    pub(super) fn model(&self) -> Option<&'static Model> {
        table().models.get(self.index)
    }
}

struct Table {
    models: Vec<Model>,
    by_name: BTreeMap<&'static str, usize>,
}

fn table() -> &'static Table {
    static TABLE: OnceLock<Table> = OnceLock::new();
    TABLE.get_or_init(build)
}

/// Looks up a type by name.
pub(super) fn of(name: &str) -> Option<&'static Model> {
    let table = table();
    table.by_name.get(name).and_then(|index| table.models.get(*index))
}

/// The names of all types.
pub(crate) fn type_names() -> impl Iterator<Item = &'static str> {
    table().by_name.keys().copied()
}

fn build() -> Table {
    let mut definitions: Vec<&'static TypeDefinition> = Vec::new();
    let mut by_name = BTreeMap::new();
    let mut waiting: Vec<&'static str> = resource_types().to_vec();
    while let Some(name) = waiting.pop() {
        let Some(definition) = type_definition(name) else { continue };
        if by_name.contains_key(definition.name) {
            continue;
        }
        by_name.insert(definition.name, definitions.len());
        definitions.push(definition);
        waiting.extend(definition.base);
        waiting.extend(definition.elements.iter().flat_map(|one| &one.types).map(|of| of.name));
    }
    let models = definitions.iter().map(|definition| model(definition, &by_name)).collect();
    Table { models, by_name }
}

fn model(definition: &'static TypeDefinition, by_name: &BTreeMap<&'static str, usize>) -> Model {
    let form = |element: &'static Element, of: &'static str| {
        let mut name = element.name.to_owned();
        if element.is_choice {
            let mut letters = of.chars();
            name.extend(letters.next().map(|first| first.to_ascii_uppercase()));
            name.push_str(letters.as_str());
        }
        let index = by_name.get(of).copied().unwrap_or(usize::MAX);
        Form { extras: format!("_{name}").into(), name: name.into(), index }
    };
    let member = |element: &'static Element| {
        let forms = element.types.iter().map(|of| form(element, of.name)).collect();
        Member { element, forms }
    };
    let members: Vec<Member> = definition.elements.iter().map(member).collect();
    let places = members.iter().enumerate().flat_map(|(place, member)| {
        member.forms.iter().enumerate().map(move |(form, one)| (one.name.clone(), (place, form)))
    });
    let base = definition.base.map_or("System.Any".to_owned(), |base| format!("FHIR.{base}"));
    Model {
        definition,
        by_name: places.collect(),
        members,
        system: system(definition),
        reflection: json!({ "namespace": "FHIR", "name": definition.name, "baseType": base }),
    }
}

fn system(definition: &TypeDefinition) -> System {
    match definition.name {
        "boolean" => System::Boolean,
        "integer" | "positiveInt" | "unsignedInt" => System::Integer,
        "decimal" => System::Decimal,
        "date" => System::Date,
        "dateTime" | "instant" => System::DateTime,
        "time" => System::Time,
        _ if definition.kind == TypeKind::Primitive => System::String,
        _ if definition.is_a("Quantity") => System::Quantity,
        _ => System::Complex,
    }
}
