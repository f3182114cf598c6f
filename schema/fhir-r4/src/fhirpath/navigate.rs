//! Navigation from a node to its child elements.

use std::fmt::Write;

use serde_json::{Map, Value};

use super::limits::Work;
use super::model::{self, Form, Model, System};
use super::plain::decimal;
use super::{Item, Node};

/// The value of a primitive that has only extensions.
pub(super) static NULL: Value = Value::Null;

/// Elements that a primitive has besides its value.
const PRIMITIVE_ELEMENTS: [(&str, &str); 2] = [("id", "string"), ("extension", "Extension")];

/// Appends the child elements named `name` to `found`.
pub(super) fn member<'a>(item: &Item<'a>, name: &str, found: &mut Vec<Item<'a>>) {
    let node = match item {
        Item::Node(node) => node,
        Item::Quantity(quantity) => {
            match name {
                "value" => found.push(Item::Decimal(quantity.value)),
                "unit" => found.push(Item::String(quantity.unit.to_string().into())),
                _ => {}
            }
            return;
        }
        Item::Boolean(_)
        | Item::Integer(_)
        | Item::Decimal(_)
        | Item::String(_)
        | Item::Date(_)
        | Item::DateTime(_)
        | Item::Time(_) => return,
    };
    let Some(model) = node.model else { return untyped(node, name, found) };
    if model.is_primitive() {
        if name == "value" {
            found.extend(node.plain().map(Item::from));
        }
        return of_primitive(node, Some(name), found);
    }
    let (Value::Object(object), Some(member)) = (node.value, model.member(name)) else { return };
    if member.forms.len() <= object.len() {
        for form in &member.forms {
            push_form(object, form, found);
        }
        return;
    }
    // Scanning the object's keys is faster than looking up each of some fifty choice types.
    let mut last = None;
    for key in object.keys() {
        let plain = key.strip_prefix('_').unwrap_or(key);
        if !plain.starts_with(name) || last == Some(plain) {
            continue;
        }
        if let Some(form) = member.forms.iter().find(|form| *form.name == *plain) {
            push_form(object, form, found);
            last = Some(plain);
        }
    }
}

/// Appends all child elements to `found`.
pub(super) fn children<'a>(node: &Node<'a>, found: &mut Vec<Item<'a>>) {
    let Some(model) = node.model else { return };
    if model.is_primitive() {
        return of_primitive(node, None, found);
    }
    let Value::Object(object) = node.value else { return };
    for key in object.keys() {
        let plain = key.strip_prefix('_');
        if plain.is_some_and(|plain| object.contains_key(plain)) {
            continue;
        }
        if let Some(form) = model.form(plain.unwrap_or(key)) {
            push_form(object, form, found);
        }
    }
}

/// Looks up a member of an untyped node, which is a result of `type()`.
fn untyped<'a>(node: &Node<'a>, name: &str, found: &mut Vec<Item<'a>>) {
    let text = node.value.get(name).and_then(Value::as_str);
    found.extend(text.map(|text| Item::String(text.into())));
}

fn of_primitive<'a>(node: &Node<'a>, name: Option<&str>, found: &mut Vec<Item<'a>>) {
    let Some(Value::Object(extras)) = node.extras else { return };
    for (element, of) in PRIMITIVE_ELEMENTS {
        let is_selected = name.is_none_or(|name| name == element);
        let (Some(value), Some(model), true) = (extras.get(element), model::of(of), is_selected)
        else {
            continue;
        };
        push(value, None, model, found);
    }
}

/// Appends the value of a JSON property, with one item per array entry.
fn push_form<'a>(object: &'a Map<String, Value>, form: &Form, found: &mut Vec<Item<'a>>) {
    let Some(model) = form.model() else { return };
    let value = object.get(&*form.name);
    let extras = if model.is_primitive() { object.get(&*form.extras) } else { None };
    if let Some(value) = value.or(extras.map(|_| &NULL)) {
        push(value, extras, model, found);
    }
}

fn push<'a>(
    value: &'a Value,
    extras: Option<&'a Value>,
    model: &'static Model,
    found: &mut Vec<Item<'a>>,
) {
    let mut one = |value: &'a Value, extras: Option<&'a Value>| {
        if value.is_null() && extras.is_none() {
            return;
        }
        found.push(Item::Node(if model.is_resource() {
            Node::resource(value)
        } else {
            Node { value, extras, of: model.name(), model: Some(model) }
        }));
    };
    let extras_of =
        |place: usize| extras.and_then(|all| all.get(place)).filter(|one| !one.is_null());
    match (value, extras) {
        (Value::Array(values), _) => {
            for (place, value) in values.iter().enumerate() {
                one(value, extras_of(place));
            }
        }
        (Value::Null, Some(Value::Array(all))) => {
            for place in 0..all.len() {
                one(value, extras_of(place));
            }
        }
        _ => one(value, extras),
    }
}

/// Returns the path from `root` to the node `requested`.
pub(super) fn locate(
    root: &Node<'_>,
    requested: &Node<'_>,
    is_short: bool,
    work: &Work,
) -> Option<String> {
    if std::ptr::eq(root.value, requested.value) {
        return Some(root.of.to_owned());
    }
    let target = if requested.value.is_null() { requested.extras? } else { requested.value };
    let mut path = root.of.to_owned();
    let search = Search { target, is_short, work };
    search.find(root, &mut path).then_some(path)
}

struct Search<'s> {
    target: &'s Value,
    is_short: bool,
    work: &'s Work,
}

impl Search<'_> {
    fn find(&self, node: &Node<'_>, path: &mut String) -> bool {
        let (Some(model), length) = (node.model, path.len()) else { return false };
        for member in &model.members {
            let mut found = Vec::new();
            let name = member.element.name;
            self::member(&Item::Node(node.clone()), name, &mut found);
            for (place, item) in found.iter().enumerate() {
                let Item::Node(node) = item else { continue };
                self.work.add(1);
                if self.work.is_over() {
                    return false;
                }
                let is_single = self.is_short && !member.element.is_many;
                let written = if is_single {
                    write!(path, ".{name}")
                } else {
                    write!(path, ".{name}[{place}]")
                };
                let is_it = std::ptr::eq(node.value, self.target)
                    || node.extras.is_some_and(|extras| std::ptr::eq(extras, self.target));
                if written.is_ok() && (is_it || self.find(node, path)) {
                    return true;
                }
                path.truncate(length);
            }
        }
        false
    }
}

/// Returns whether two JSON values are equal, comparing numbers by value and ignoring property
/// order.
pub(crate) fn is_same(one: &Value, other: &Value, work: &Work) -> bool {
    work.add(1);
    match (one, other) {
        (Value::Number(a), Value::Number(b)) => a == b || decimal(one) == decimal(other),
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b, work))
        }
        (Value::Object(a), Value::Object(b)) => {
            let is_in = |(name, value): (&String, &Value)| {
                b.get(name).is_some_and(|other| is_same(value, other, work))
            };
            a.len() == b.len() && a.iter().all(is_in)
        }
        _ => one == other,
    }
}

/// Returns the system type of an item.
pub(super) fn system(item: &Item<'_>) -> System {
    match item {
        Item::Node(node) => node.model.map_or(System::Complex, |model| model.system),
        Item::Boolean(_) => System::Boolean,
        Item::Integer(_) => System::Integer,
        Item::Decimal(_) => System::Decimal,
        Item::String(_) => System::String,
        Item::Date(_) => System::Date,
        Item::DateTime(_) => System::DateTime,
        Item::Time(_) => System::Time,
        Item::Quantity(_) => System::Quantity,
    }
}
