//! Borrowed views of item values, used by operators and functions.

use std::borrow::Cow;

use rust_decimal::Decimal;
use serde_json::Value;

use super::model::System;
use super::quantity::{Quantity, Unit};
use super::{Date, DateTime, Item, Node, Time};

/// The value of an item.
#[derive(Clone)]
pub(super) enum Plain<'s> {
    Boolean(bool),
    Integer(i64),
    Decimal(Decimal),
    String(&'s str),
    Date(Date),
    DateTime(DateTime),
    Time(Time),
    Quantity(Quantity<'s>),
}

/// Converts a JSON number to a decimal, preserving its precision.
pub(super) fn decimal(value: &Value) -> Option<Decimal> {
    let Value::Number(number) = value else { return None };
    let text = number.as_str();
    Decimal::from_str_exact(text).or_else(|_| Decimal::from_scientific(text)).ok()
}

impl<'a> Node<'a> {
    /// Returns the node's value, or `None` for a complex node or a primitive that has only
    /// extensions.
    pub(super) fn plain(&self) -> Option<Plain<'a>> {
        let value = self.value;
        let system = self.model.map_or(System::String, |model| model.system);
        match system {
            System::Complex => None,
            System::Boolean => value.as_bool().map(Plain::Boolean),
            System::Integer => value.as_i64().map(Plain::Integer),
            System::Decimal => decimal(value).map(Plain::Decimal),
            System::String => value.as_str().map(Plain::String),
            System::Date => value.as_str().map(|text| moment(text, Date::parse, Plain::Date)),
            System::Time => value.as_str().map(|text| moment(text, Time::parse, Plain::Time)),
            System::DateTime => {
                value.as_str().map(|text| moment(text, DateTime::parse, Plain::DateTime))
            }
            System::Quantity => quantity(value).map(Plain::Quantity),
        }
    }
}

/// Parses a date or time. An invalid value is returned as a string so that it is not lost.
fn moment<'a, T>(
    text: &'a str,
    parse: impl Fn(&str) -> Option<T>,
    make: impl Fn(T) -> Plain<'a>,
) -> Plain<'a> {
    parse(text).map_or(Plain::String(text), make)
}

/// Parses a FHIR Quantity. Returns `None` if it has no exact value, as in `< 5`.
fn quantity(value: &Value) -> Option<Quantity<'_>> {
    let text = |name: &str| value.get(name).and_then(Value::as_str);
    if value.get("comparator").is_some() {
        return None;
    }
    let unit = text("code").or_else(|| text("unit")).unwrap_or("1");
    Some(Quantity { value: decimal(value.get("value")?)?, unit: Unit::Code(Cow::Borrowed(unit)) })
}

impl<'a> Item<'a> {
    /// Returns the item's value, or `None` for a complex node or a primitive that has only
    /// extensions.
    pub(super) fn plain(&self) -> Option<Plain<'_>> {
        Some(match self {
            Self::Node(node) => return node.plain(),
            Self::Boolean(value) => Plain::Boolean(*value),
            Self::Integer(value) => Plain::Integer(*value),
            Self::Decimal(value) => Plain::Decimal(*value),
            Self::String(value) => Plain::String(value),
            Self::Date(value) => Plain::Date(*value),
            Self::DateTime(value) => Plain::DateTime(*value),
            Self::Time(value) => Plain::Time(*value),
            Self::Quantity(value) => Plain::Quantity(value.borrowed()),
        })
    }

    /// Returns the system value of a node, if it has one. Other items are returned unchanged.
    #[must_use]
    pub fn value(&self) -> Option<Item<'a>> {
        match self {
            Self::Node(node) => node.plain().map(Item::from),
            other => Some(other.clone()),
        }
    }

    /// Returns the value as text, like `toString()`, or `None` for a complex node.
    #[must_use]
    pub fn text(&self) -> Option<Cow<'_, str>> {
        // Strings from the resource are returned verbatim.
        if let Self::Node(Node { value: Value::String(text), .. }) = self {
            return Some(Cow::Borrowed(text));
        }
        self.plain().map(Plain::into_text)
    }
}

impl<'s> Plain<'s> {
    pub(super) fn into_text(self) -> Cow<'s, str> {
        match self {
            Self::String(text) => Cow::Borrowed(text),
            Self::Boolean(value) => Cow::Borrowed(if value { "true" } else { "false" }),
            Self::Integer(value) => Cow::Owned(value.to_string()),
            Self::Decimal(value) => Cow::Owned(value.to_string()),
            Self::Date(value) => Cow::Owned(value.to_string()),
            Self::DateTime(value) => Cow::Owned(value.to_string()),
            Self::Time(value) => Cow::Owned(value.to_string()),
            Self::Quantity(value) => Cow::Owned(value.to_string()),
        }
    }

    /// Converts a number to a unitless quantity. A quantity is returned unchanged.
    pub(super) fn into_quantity(self) -> Option<Quantity<'s>> {
        match self {
            Self::Quantity(quantity) => Some(quantity),
            other => other.decimal().map(|value| Quantity { value, unit: Unit::ONE }),
        }
    }

    pub(super) fn decimal(&self) -> Option<Decimal> {
        match self {
            Self::Integer(value) => Some(Decimal::from(*value)),
            Self::Decimal(value) => Some(*value),
            Self::Boolean(_)
            | Self::String(_)
            | Self::Date(_)
            | Self::DateTime(_)
            | Self::Time(_)
            | Self::Quantity(_) => None,
        }
    }
}

impl<'a> From<Plain<'a>> for Item<'a> {
    fn from(plain: Plain<'a>) -> Self {
        match plain {
            Plain::Boolean(value) => Self::Boolean(value),
            Plain::Integer(value) => Self::Integer(value),
            Plain::Decimal(value) => Self::Decimal(value),
            Plain::String(value) => Self::String(Cow::Borrowed(value)),
            Plain::Date(value) => Self::Date(value),
            Plain::DateTime(value) => Self::DateTime(value),
            Plain::Time(value) => Self::Time(value),
            Plain::Quantity(value) => Self::Quantity(value),
        }
    }
}
