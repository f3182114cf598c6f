//! Compiles search parameter expressions into paths of JSON properties. The expressions use a small
//! subset of `FHIRPath` and run on every write, so names and types are resolved in advance.

use serde_json::Value;

use super::reference::refers_to;
use crate::definitions::{Element, Strength, type_definition};

/// A JSON property name and the type of its value.
type Member = (String, &'static str);

/// One navigation or filter step.
#[derive(Debug)]
enum Step {
    /// Selects properties. A choice element has one property per type.
    To(Vec<Member>),
    /// Selects only the first entry of a property.
    ToFirst(String, &'static str),
    /// Selects the extensions with a URL.
    ToExtension(&'static str),
    /// Keeps elements whose named property equals a string.
    With(&'static str, &'static str),
    /// Keeps elements that have an extension with a URL.
    WithExtension(&'static str),
    /// Keeps references to a resource type.
    Referring(&'static str),
}

/// One compiled path through a resource.
#[derive(Debug)]
pub(super) struct Route {
    steps: Vec<Step>,
    /// Whether the path starts at the resource root instead of the current element.
    is_absolute: bool,
    /// The possible types of the selected elements.
    pub(super) types: Vec<&'static str>,
    /// The required value set of the selected codes. Empty if there is no required binding.
    pub(super) value_set: &'static str,
    /// Whether the path selects a `HumanName` or a part of one.
    pub(super) is_name: bool,
}

/// A compiled search parameter expression.
#[derive(Debug)]
pub(super) enum Expression {
    /// The elements selected by any of these paths.
    At(Vec<Route>),
    /// Whether the paths select any value other than `false`.
    IsThere(Vec<Route>),
}

/// An element of a resource, with its type and containing resource.
#[derive(Clone, Copy)]
pub(super) struct ElementRef<'a> {
    /// The containing resource.
    pub(super) resource: &'a Value,
    /// The element.
    pub(super) value: &'a Value,
    /// Its type.
    pub(super) of: &'static str,
}

impl Expression {
    /// Compiles an expression that starts at type `of`. Returns `None` if it uses syntax that no
    /// official search parameter uses.
    pub(super) fn read(text: &'static str, of: &'static str) -> Option<Self> {
        if let Some((path, _)) = text.split_once(".exists() and ") {
            return Some(Self::IsThere(vec![route(path, of)?]));
        }
        let routes: Option<Vec<Route>> =
            split(text, '|').into_iter().map(|one| route(one.trim(), of)).collect();
        routes.map(Self::At)
    }

    /// Returns the compiled paths.
    pub(super) fn routes(&self) -> &[Route] {
        let (Self::At(routes) | Self::IsThere(routes)) = self;
        routes
    }
}

impl Route {
    /// Returns the properties of which at least one must be present for the path to match, or
    /// `None` if there is no such requirement.
    pub(super) fn required_members(&self) -> Option<Vec<&str>> {
        match self.steps.first().filter(|_| !self.is_absolute)? {
            Step::To(members) => Some(members.iter().map(|(name, _)| name.as_str()).collect()),
            Step::ToFirst(name, _) => Some(vec![name.as_str()]),
            Step::ToExtension(_) | Step::WithExtension(_) => Some(vec!["extension"]),
            Step::With(name, _) => Some(vec![name]),
            Step::Referring(_) => None,
        }
    }

    /// Calls `found` for every element that the path selects.
    pub(super) fn walk<'a>(&self, from: ElementRef<'a>, found: &mut dyn FnMut(ElementRef<'a>)) {
        let from =
            if self.is_absolute { ElementRef { value: from.resource, ..from } } else { from };
        walk(&self.steps, from, found);
    }
}

fn walk<'a>(steps: &[Step], from: ElementRef<'a>, found: &mut dyn FnMut(ElementRef<'a>)) {
    let Some((step, rest)) = steps.split_first() else {
        found(from);
        return;
    };
    match step {
        Step::To(members) => {
            for (name, of) in members {
                let Some(value) = from.value.get(name.as_str()) else { continue };
                // An array entry is null if it has only extensions.
                for value in items(value).iter().filter(|value| !value.is_null()) {
                    walk(rest, ElementRef { value, of, ..from }, found);
                }
            }
        }
        Step::ToFirst(name, of) => {
            let value = from.value.get(name.as_str()).and_then(|value| items(value).first());
            if let Some(value) = value {
                walk(rest, ElementRef { value, of, ..from }, found);
            }
        }
        Step::ToExtension(url) => {
            for value in extensions(from.value, url) {
                walk(rest, ElementRef { value, of: "Extension", ..from }, found);
            }
        }
        Step::With(name, text) => {
            if from.value.get(name).and_then(Value::as_str) == Some(text) {
                walk(rest, from, found);
            }
        }
        Step::WithExtension(url) => {
            if extensions(from.value, url).next().is_some() {
                walk(rest, from, found);
            }
        }
        Step::Referring(name) => {
            if refers_to(from, name) {
                walk(rest, from, found);
            }
        }
    }
}

/// Returns the entries of an array, or any other value as a one-element slice.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

fn extensions<'a>(value: &'a Value, url: &'a str) -> impl Iterator<Item = &'a Value> {
    let all = value.get("extension").and_then(Value::as_array).into_iter().flatten();
    all.filter(move |one| one.get("url").and_then(Value::as_str) == Some(url))
}

/// Compiles one path: `Type.member.where(...)`, or a parenthesised path with ` as Type`.
fn route(text: &'static str, of: &'static str) -> Option<Route> {
    let start = |of| Route {
        steps: Vec::new(),
        is_absolute: false,
        types: vec![of],
        value_set: "",
        is_name: false,
    };
    let (mut found, rest) = match text.strip_prefix('(') {
        Some(inner) => {
            let (inner, rest) = inner.split_once(')')?;
            match inner.split_once(" as ") {
                Some((path, name)) => {
                    let mut found = route(path, of)?;
                    found.narrow(name)?;
                    (found, rest.trim_start_matches('.'))
                }
                None => (route(inner, of)?, rest.trim_start_matches('.')),
            }
        }
        None => (start(of), text),
    };
    for (index, segment) in split(rest, '.').into_iter().enumerate() {
        let is_first = index == 0 && found.steps.is_empty();
        if segment.is_empty() {
            continue;
        }
        if is_first && segment == "%resource" {
            // `%resource` is the resource that contains the element. The components of a composite
            // are evaluated in an element whose path starts with the resource type, so the type is
            // the first segment of `of`.
            found.types = vec![of.split('.').next()?];
            found.is_absolute = true;
        } else if is_first && segment.starts_with(|first: char| first.is_ascii_uppercase()) {
            found.types = vec![type_definition(segment)?.name];
        } else {
            found.push_segment(segment)?;
        }
    }
    Some(found)
}

impl Route {
    fn push_segment(&mut self, segment: &'static str) -> Option<()> {
        let inner = |name: &str| segment.strip_prefix(name)?.strip_suffix(')');
        if let Some(name) = inner("as(").or_else(|| inner("ofType(")) {
            return self.narrow(name);
        }
        if let Some(url) = inner("extension(") {
            self.steps.push(Step::ToExtension(url.trim_matches('\'')));
            self.types = vec!["Extension"];
            return self.push_segment("value");
        }
        if let Some(condition) = inner("where(") {
            let step = if let Some(name) = condition.strip_prefix("resolve() is ") {
                Step::Referring(name)
            } else if let Some(url) = condition.strip_prefix("hasExtension(") {
                Step::WithExtension(url.trim_end_matches(')').trim_matches('\''))
            } else {
                let (name, text) = condition.split_once('=')?;
                Step::With(name.trim(), text.trim().trim_matches('\''))
            };
            self.steps.push(step);
            return Some(());
        }
        let (name, is_one) = match segment.strip_suffix("[0]") {
            Some(name) => (name, true),
            None => (segment, false),
        };
        let [of] = self.types[..] else { return None };
        let element = type_definition(of)?.element(name)?;
        let members = members(element);
        self.types = members.iter().map(|(_, of)| *of).collect();
        let required = element.binding.filter(|binding| binding.strength == Strength::Required);
        self.value_set = required.map_or("", |binding| binding.value_set);
        self.is_name |= self.types.contains(&"HumanName");
        self.steps.push(match members.first() {
            Some((name, of)) if is_one => Step::ToFirst(name.clone(), of),
            _ => Step::To(members),
        });
        Some(())
    }

    /// Restricts the path to a type and its subtypes. For example, `canonical` is a subtype of
    /// `uri`.
    fn narrow(&mut self, name: &str) -> Option<()> {
        let is_kept = |of: &'static str| {
            of.eq_ignore_ascii_case(name) || type_definition(of).is_some_and(|of| of.is_a(name))
        };
        self.types.retain(|of| is_kept(of));
        if let Some(Step::To(members)) = self.steps.last_mut() {
            members.retain(|(_, of)| is_kept(of));
        }
        (!self.types.is_empty()).then_some(())
    }
}

/// Returns the JSON properties of an element: a single one, or one per type for a choice.
fn members(element: &'static Element) -> Vec<Member> {
    let member = |of: &'static str| {
        // Ids are defined as strings but must be matched exactly.
        let of = if element.name == "id" { "id" } else { of };
        let mut name = element.name.to_owned();
        if element.is_choice {
            let mut letters = of.chars();
            name.extend(letters.next().map(|first| first.to_ascii_uppercase()));
            name.push_str(letters.as_str());
        }
        (name, of)
    };
    element.types.iter().map(|one| member(one.name)).collect()
}

/// Splits at each `separator` outside parentheses and quotes.
fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut parts, mut begin, mut depth, mut is_quoted) = (Vec::new(), 0, 0_u32, false);
    for (at, letter) in text.char_indices() {
        match letter {
            '\'' => is_quoted = !is_quoted,
            '(' if !is_quoted => depth += 1,
            ')' if !is_quoted => depth = depth.saturating_sub(1),
            _ if letter == separator && depth == 0 && !is_quoted => {
                parts.push(text.get(begin..at).unwrap_or_default());
                begin = at + letter.len_utf8();
            }
            _ => {}
        }
    }
    parts.push(text.get(begin..).unwrap_or_default());
    parts
}
