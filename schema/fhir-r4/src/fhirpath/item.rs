//! The items of a `FHIRPath` collection: nodes of a resource, and computed values.

use std::borrow::Cow;
use std::fmt;

use rust_decimal::Decimal;
use serde_json::Value;

use super::limits::Work;
use super::model::{self, Model};
use super::{Date, DateTime, Quantity, Time, navigate};

/// A node in a resource.
#[derive(Clone)]
pub struct Node<'a> {
    /// The node's JSON, borrowed from the resource. It is `null` for a primitive that has only
    /// extensions.
    pub value: &'a Value,
    /// The `_name` member of a primitive, with its id and extensions.
    pub extras: Option<&'a Value>,
    /// The type name: `HumanName`, `dateTime`, `Patient.contact`.
    pub of: &'static str,
    pub(super) model: Option<&'static Model>,
}

/// One item of a collection.
#[derive(Clone)]
pub enum Item<'a> {
    /// A node in a resource.
    Node(Node<'a>),
    /// True or false.
    Boolean(bool),
    /// A whole number.
    Integer(i64),
    /// A decimal that retains its original precision.
    Decimal(Decimal),
    /// Text.
    String(Cow<'a, str>),
    /// A full or partial date.
    Date(Date),
    /// A full or partial date and time.
    DateTime(DateTime),
    /// A full or partial time of day.
    Time(Time),
    /// A number with a unit.
    Quantity(Quantity<'a>),
}

/// Prints only the type, because the value may be patient data.
impl fmt::Debug for Node<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({})", self.of)
    }
}

/// Prints only the type, because the value may be patient data.
impl fmt::Debug for Item<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.type_name())
    }
}

impl<'a> Node<'a> {
    /// Creates the root node of a resource, typed by its `resourceType`.
    #[must_use]
    pub fn resource(value: &'a Value) -> Self {
        let stated = value.get("resourceType").and_then(Value::as_str).unwrap_or_default();
        let model = model::of(stated).or_else(|| model::of("Resource"));
        Self { value, extras: None, of: model.map_or("Resource", Model::name), model }
    }

    /// Creates a node of the named type. Returns `None` if the type is unknown.
    #[must_use]
    pub fn element(value: &'a Value, extras: Option<&'a Value>, of: &str) -> Option<Self> {
        let model = model::of(of)?;
        Some(Self { value, extras, of: model.name(), model: Some(model) })
    }
}

impl Item<'_> {
    /// Returns the type name: the FHIR type for a node, and otherwise the `FHIRPath` type.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        match self {
            Self::Node(node) => node.of,
            Self::Boolean(_) => "Boolean",
            Self::Integer(_) => "Integer",
            Self::Decimal(_) => "Decimal",
            Self::String(_) => "String",
            Self::Date(_) => "Date",
            Self::DateTime(_) => "DateTime",
            Self::Time(_) => "Time",
            Self::Quantity(_) => "Quantity",
        }
    }
}

impl<'a> Item<'a> {
    /// Returns the child elements with this name. Use `value` for `value[x]`.
    #[must_use]
    pub fn elements(&self, name: &str) -> Vec<Self> {
        let mut found = Vec::new();
        navigate::member(self, name, &mut found);
        found
    }

    /// Returns the item's path in a resource, such as `Patient.name[0].given[1]`, or `None` for a
    /// computed value.
    #[must_use]
    pub fn path_in_resource(&self, resource: &Value) -> Option<String> {
        let Self::Node(node) = self else { return None };
        navigate::locate(&Node::resource(resource), node, true, &Work::default())
    }
}

impl<'a> From<Node<'a>> for Item<'a> {
    fn from(node: Node<'a>) -> Self {
        Self::Node(node)
    }
}
