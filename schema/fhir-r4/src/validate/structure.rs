//! Structural validation, which walks a resource together with its type definitions.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use serde_json::Value;

use super::issue::{Issue, IssueCode, Severity};
use super::primitive;
use super::{ISSUES_MAX, Validation};
use crate::definitions::{Element, ElementType, TypeDefinition, TypeKind, type_definition};
use crate::fhirpath::{Environment, Item, Node, Path};

/// Abstract types, which no resource can have directly.
const ABSTRACT: [&str; 2] = ["Resource", "DomainResource"];

/// The state of one validation pass over a resource.
pub(super) struct Walk<'a> {
    pub(super) options: &'a Validation<'a>,
    pub(super) environment: Environment<'a>,
    /// The current path.
    pub(super) path: String,
    /// The path of the `%rootResource`.
    pub(super) root: String,
    issues: Vec<Issue>,
    /// Value sets that have already been reported as unknown.
    pub(super) unknown: BTreeSet<String>,
    /// Parsed profile invariants, cached by expression.
    pub(super) expressions: BTreeMap<&'a str, Option<Path>>,
}

/// An element of a type with its value.
struct Found<'a> {
    of: &'static str,
    element: &'static Element,
    form: &'static ElementType,
    value: Option<&'a Value>,
    extras: Option<&'a Value>,
}

impl<'a> Walk<'a> {
    pub(super) fn new(resource: &'a Value, options: &'a Validation<'a>) -> Self {
        let path = Node::resource(resource).of.to_owned();
        let environment = environment(resource, resource, options);
        Self {
            options,
            environment,
            root: path.clone(),
            path,
            issues: Vec::new(),
            unknown: BTreeSet::new(),
            expressions: BTreeMap::new(),
        }
    }

    /// Adds an issue at the current path.
    pub(super) fn add(&mut self, severity: Severity, code: IssueCode, words: impl Into<String>) {
        let expression = self.path.clone();
        self.add_at(expression, severity, code, words);
    }

    pub(super) fn add_at(
        &mut self,
        expression: String,
        severity: Severity,
        code: IssueCode,
        words: impl Into<String>,
    ) {
        let issue = Issue { severity, code, expression, words: words.into() };
        // Skip duplicates, because several profiles can report the same issue.
        if self.issues.len() < ISSUES_MAX && !self.issues.contains(&issue) {
            self.issues.push(issue);
        }
    }

    fn error(&mut self, code: IssueCode, words: impl Into<String>) {
        self.add(Severity::Error, code, words);
    }

    pub(super) fn finish(mut self) -> Vec<Issue> {
        if self.issues.len() == ISSUES_MAX {
            self.issues.pop();
            let words = format!("there are more than {ISSUES_MAX} issues");
            self.issues.push(Issue {
                severity: Severity::Error,
                code: IssueCode::TooCostly,
                expression: String::new(),
                words,
            });
        }
        self.issues
    }

    /// Runs `then` with a segment appended to the current path.
    fn within(&mut self, place: &str, index: Option<usize>, then: impl FnOnce(&mut Self)) {
        let length = self.path.len();
        let _ = match index {
            Some(index) => write!(self.path, "{place}[{index}]"),
            None => write!(self.path, "{place}"),
        };
        then(self);
        self.path.truncate(length);
    }

    /// Checks a complete resource at the current path.
    pub(super) fn resource(&mut self, value: &'a Value) {
        let stated = value.get("resourceType").and_then(Value::as_str);
        let definition = stated.and_then(type_definition);
        let definition = definition.filter(|definition| {
            definition.kind == TypeKind::Resource && !ABSTRACT.contains(&definition.name)
        });
        let Some(definition) = definition else {
            return self.error(IssueCode::Structure, "unknown resource type");
        };
        self.object(value, definition);
        self.type_rules(definition.name, &Item::Node(Node::resource(value)));
        self.check_declared_profiles(value);
    }

    /// Checks a nested resource, with `%resource` and `%rootResource` adjusted for its invariants.
    fn inner_resource(&mut self, value: &'a Value, is_contained: bool) {
        let root = if is_contained { self.environment.root() } else { value };
        let inner = environment(value, root, self.options);
        let place = if is_contained { self.root.clone() } else { self.path.clone() };
        let outer = (
            std::mem::replace(&mut self.environment, inner),
            std::mem::replace(&mut self.root, place),
        );
        self.resource(value);
        (self.environment, self.root) = outer;
    }

    /// Checks the members of an object.
    fn object(&mut self, value: &'a Value, definition: &'static TypeDefinition) {
        let Value::Object(object) = value else {
            return self.error(IssueCode::Structure, "expected an object");
        };
        if object.is_empty() {
            self.error(IssueCode::Structure, "an element must have a value or children");
        }
        let mut seen: Vec<(&str, &str)> = Vec::new();
        for (key, member) in object {
            if key == "resourceType" && definition.kind == TypeKind::Resource {
                continue;
            }
            let name = key.strip_prefix('_').unwrap_or(key);
            let Some((element, form)) = definition.member(name).filter(|(one, _)| one.is_allowed)
            else {
                self.unknown_member(name, definition.name);
                continue;
            };
            let is_primitive = type_definition(form.name)
                .is_some_and(|definition| definition.kind == TypeKind::Primitive);
            if name.len() < key.len() && (!is_primitive || object.contains_key(name)) {
                if !is_primitive {
                    self.unknown_member(key, definition.name);
                }
                continue;
            }
            if seen.iter().any(|(known, form)| *known == element.name && *form != name) {
                self.within(&format!(".{}", element.name), None, |walk| {
                    walk.error(IssueCode::Structure, "a choice element may have only one type");
                });
            }
            seen.push((element.name, name));
            let extras = if is_primitive { object.get(&format!("_{name}")) } else { None };
            let value = (name.len() == key.len()).then_some(member);
            self.member(&Found { of: definition.name, element, form, value, extras });
        }
        self.missing(definition, &seen);
    }

    fn unknown_member(&mut self, name: &str, of: &str) {
        // A JSON key can contain arbitrary data, so it is echoed only if it looks like an element
        // name.
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let is_name = name.len() <= 64 && name.bytes().all(is_name);
        let place = if is_name { format!(".{name}") } else { String::new() };
        self.within(&place, None, |walk| {
            walk.error(IssueCode::Structure, format!("{of} has no such element"));
        });
    }

    fn missing(&mut self, definition: &'static TypeDefinition, seen: &[(&str, &str)]) {
        for element in &definition.elements {
            if element.min > 0 && !seen.iter().any(|(name, _)| *name == element.name) {
                let words = format!("{}.{} is missing", definition.name, element.name);
                self.error(IssueCode::Required, words);
            }
        }
    }

    /// Checks an element and each of its values.
    fn member(&mut self, found: &Found<'a>) {
        let place = format!(".{}", found.element.name);
        if !found.element.is_many {
            return self.within(&place, None, |walk| {
                if found.value.is_some_and(Value::is_array) {
                    return walk
                        .error(IssueCode::Structure, "expected a single value, not an array");
                }
                walk.value(found, found.value, found.extras);
            });
        }
        let entries = |value: Option<&'a Value>| value.map(Value::as_array);
        let (Some(values), Some(extras)) = (
            entries(found.value).unwrap_or(Some(&EMPTY)),
            entries(found.extras).unwrap_or(Some(&EMPTY)),
        ) else {
            return self.within(&place, None, |walk| {
                walk.error(IssueCode::Structure, "expected an array, even for a single value");
            });
        };
        if values.is_empty() && extras.is_empty() {
            self.within(&place, None, |walk| {
                walk.error(IssueCode::Structure, "an array must have at least one value");
            });
        }
        for index in 0..values.len().max(extras.len()) {
            let extras = extras.get(index).filter(|extras| !extras.is_null());
            let value = values.get(index).filter(|value| !value.is_null() || extras.is_none());
            self.within(&place, Some(index), |walk| walk.value(found, value, extras));
        }
    }

    /// Checks one value of an element at the current path.
    fn value(&mut self, found: &Found<'a>, value: Option<&'a Value>, extras: Option<&'a Value>) {
        let Some(definition) = type_definition(found.form.name) else { return };
        if let Some(extras) = extras {
            let element = type_definition("Element");
            element.into_iter().for_each(|element| self.object(extras, element));
        }
        let Some(value) = value else { return };
        match definition.kind {
            TypeKind::Resource => {
                return self.inner_resource(value, found.element.name == "contained");
            }
            TypeKind::Primitive => {
                // A resource id must be a valid `id`, although its declared type is `string`.
                let is_id = found.element.name == "id"
                    && type_definition(found.of).is_some_and(|of| of.kind == TypeKind::Resource);
                let of = if is_id { "id" } else { definition.name };
                if let Some(words) = primitive::fault(of, value) {
                    return self.error(IssueCode::Value, words);
                }
            }
            TypeKind::Complex | TypeKind::Backbone => self.object(value, definition),
        }
        if let Some(binding) = &found.element.binding {
            let fault = self.binding(binding.strength, binding.value_set, value);
            fault.into_iter().for_each(|(severity, code, words)| self.add(severity, code, words));
        }
        self.targets(found.form, value);
        let Some(node) = Node::element(value, extras, definition.name) else { return };
        let item = Item::Node(node);
        self.type_rules(definition.name, &item);
        if !found.element.invariants.is_empty() {
            self.element_rules(found.of, found.element.name, definition.name, &item);
        }
    }
}

static EMPTY: Vec<Value> = Vec::new();

fn environment<'a>(
    resource: &'a Value,
    root: &'a Value,
    options: &'a Validation<'a>,
) -> Environment<'a> {
    let mut environment = Environment::new(resource).with_root(root);
    if let Some(now) = options.now {
        environment = environment.with_now(now);
    }
    if let Some(resolver) = options.resolver {
        environment = environment.with_resolver(resolver);
    }
    if let Some(codes) = options.codes {
        environment = environment.with_codes(codes);
    }
    environment
}
