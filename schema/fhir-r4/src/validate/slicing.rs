//! Assigns values to the slices of an element.

use serde_json::Value;

use super::Validation;
use super::profile::{Constraint, has_pattern, values};
use crate::definitions::{STRUCTURE_URL, type_definition};
use crate::fhirpath::{Item, Work, is_same};

/// A discriminator, which distinguishes the slices of an element.
pub(super) struct Discriminator<'a> {
    kind: &'a str,
    path: &'a str,
}

impl<'a> Discriminator<'a> {
    /// Returns the discriminators of an element. If it declares none, slices are distinguished by
    /// their values.
    pub(super) fn all(whole: Option<&Constraint<'a>>, name: &str) -> Vec<Self> {
        let slicing = whole.and_then(|whole| whole.get("slicing"));
        let stated = slicing.and_then(|slicing| slicing.get("discriminator"));
        let discriminator = |one: &'a Value| {
            Some(Self { kind: one.get("type")?.as_str()?, path: one.get("path")?.as_str()? })
        };
        let stated = stated.and_then(Value::as_array).into_iter().flatten();
        let found: Vec<Self> = stated.filter_map(discriminator).collect();
        if !found.is_empty() {
            return found;
        }
        // Extensions are always distinguished by their URL.
        let is_extension = matches!(name, "extension" | "modifierExtension");
        vec![Self { kind: "value", path: if is_extension { "url" } else { "$this" } }]
    }

    /// Returns whether the slicing is closed, so that only the profile's slices are allowed.
    pub(super) fn is_closed(whole: Option<&Constraint<'a>>) -> bool {
        let slicing = whole.and_then(|whole| whole.get("slicing"));
        slicing.and_then(|slicing| slicing.get("rules")) == Some(&Value::from("closed"))
    }

    /// Returns whether a value matches a slice according to this discriminator.
    pub(super) fn is_met(
        &self,
        value: &Item<'a>,
        slice: &Constraint<'a>,
        options: &Validation<'a>,
    ) -> bool {
        let steps: Vec<&str> = self.path.split('.').filter(|step| *step != "$this").collect();
        let mut found = vec![value.clone()];
        for step in &steps {
            found = found.iter().flat_map(|item| follow(item, step, options)).collect();
        }
        match self.kind {
            "type" | "profile" => {
                let expected = at(slice, &steps).map(|one| types(one, options)).unwrap_or_default();
                let is_one = |item: &Item<'_>| {
                    let of = type_definition(item.type_name());
                    of.is_some_and(|of| expected.iter().any(|expected| of.is_a(expected)))
                };
                // The name of a choice slice includes its type, as in `valueQuantity`.
                let is_named = |item: &Item<'_>| {
                    let name = slice.slice.and_then(|name| name.strip_prefix(slice.name));
                    name.is_some_and(|name| name.eq_ignore_ascii_case(item.type_name()))
                };
                found.iter().any(|item| is_one(item) || expected.is_empty() && is_named(item))
            }
            "exists" => {
                let stated = at(slice, &steps).and_then(|one| one.get("max"));
                (stated == Some(&Value::from("0"))) == found.is_empty()
            }
            _ => self.has_value(&found, slice, &steps, options),
        }
    }

    fn has_value(
        &self,
        found: &[Item<'a>],
        slice: &Constraint<'a>,
        steps: &[&str],
        options: &Validation<'a>,
    ) -> bool {
        let json = |item: &Item<'a>| {
            if let Item::Node(node) = item { Some(node.value) } else { None }
        };
        // The fixed value or pattern may be specified at the end of the path or on any ancestor.
        for length in (0..=steps.len()).rev() {
            let (along, rest) = steps.split_at(length);
            let stated: Vec<bool> = all_at(slice, along)
                .into_iter()
                .filter_map(|one| matches_fixed_or_pattern(one, rest, found))
                .collect();
            if !stated.is_empty() {
                return stated.contains(&true);
            }
        }
        if self.path == "url" {
            // An extension slice is identified by its profile URL.
            let profiles: Vec<&str> = slice.types().flat_map(|(_, profiles)| profiles).collect();
            let is_it = |value: &Value| value.as_str().is_some_and(|url| profiles.contains(&url));
            return found.iter().filter_map(json).any(is_it);
        }
        let bound = at(slice, steps).and_then(|one| one.get("binding")?.get("valueSet")?.as_str());
        let (Some(value_set), Some(codes)) = (bound, options.codes) else { return false };
        found.iter().filter_map(json).any(|value| {
            let coding = value.get("coding").and_then(|all| all.get(0)).unwrap_or(value);
            let code = coding.as_str().or_else(|| coding.get("code")?.as_str());
            let system = coding.get("system").and_then(Value::as_str);
            code.is_some_and(|code| codes.is_member(value_set, system, code) == Some(true))
        })
    }
}

/// Follows one step of a discriminator path: an element, an extension or `resolve()`.
fn follow<'a>(item: &Item<'a>, step: &str, options: &Validation<'a>) -> Vec<Item<'a>> {
    if step == "resolve()" {
        let environment = crate::fhirpath::Environment::new(&Value::Null);
        let environment = match options.resolver {
            Some(resolver) => environment.with_resolver(resolver),
            None => environment,
        };
        let path = crate::fhirpath::Path::parse("resolve()");
        let found =
            path.and_then(|path| path.evaluate_from(&environment, std::slice::from_ref(item)));
        return found.unwrap_or_default();
    }
    if let Some(url) = step.strip_prefix("extension('").and_then(|rest| rest.strip_suffix("')")) {
        let mut found = item.elements("extension");
        let url = Value::from(url);
        let has_url = |item: &Item<'_>| {
            let Item::Node(node) = item else { return false };
            node.value.get("url") == Some(&url)
        };
        found.retain(has_url);
        return found;
    }
    values(item, step)
}

/// Returns the profile's constraint at a path below `constraint`.
fn at<'c, 'a>(constraint: &'c Constraint<'a>, steps: &[&str]) -> Option<&'c Constraint<'a>> {
    all_at(constraint, steps).into_iter().next()
}

/// Like [`at`], but also includes the slices of the elements along the path.
fn all_at<'c, 'a>(constraint: &'c Constraint<'a>, steps: &[&str]) -> Vec<&'c Constraint<'a>> {
    let steps = steps.iter().filter(|step| **step != "resolve()");
    steps.fold(vec![constraint], |found, step| {
        let children = found.into_iter().flat_map(|one| &one.children);
        children.filter(|child| child.name == *step).collect()
    })
}

/// Returns whether any value matches the fixed value or pattern, or `None` if the constraint has
/// neither.
fn matches_fixed_or_pattern(
    one: &Constraint<'_>,
    rest: &[&str],
    found: &[Item<'_>],
) -> Option<bool> {
    let has = |fits: &dyn Fn(&Value) -> bool| {
        found.iter().any(|item| matches!(item, Item::Node(node) if fits(node.value)))
    };
    if let Some(fixed) = one.expected("fixed").and_then(|fixed| below(fixed, rest)) {
        return Some(has(&|value| is_same(value, fixed, &Work::default())));
    }
    let pattern = one.expected("pattern").and_then(|pattern| below(pattern, rest))?;
    Some(has(&|value| has_pattern(value, pattern)))
}

/// Returns the part of a fixed value or pattern at a path.
fn below<'v>(value: &'v Value, steps: &[&str]) -> Option<&'v Value> {
    steps.iter().try_fold(value, |value, step| {
        let value = value.as_array().map_or(Some(value), |all| all.first())?;
        value.get(step)
    })
}

/// Returns the allowed types of an element, or the target types for a reference.
fn types<'a>(constraint: &Constraint<'a>, options: &Validation<'a>) -> Vec<&'a str> {
    let target = |url: &'a str| {
        let known = options.definitions.and_then(|known| known.structure(url));
        let stated = known.and_then(|profile| profile.get("type")?.as_str());
        stated.or_else(|| url.strip_prefix(STRUCTURE_URL))
    };
    let types = constraint.get("type").and_then(Value::as_array).into_iter().flatten();
    types
        .flat_map(|one| {
            let urls = one.get("targetProfile").and_then(Value::as_array).into_iter().flatten();
            let targets: Vec<&str> = urls.filter_map(Value::as_str).filter_map(target).collect();
            let code = one.get("code").and_then(Value::as_str);
            if targets.is_empty() { code.into_iter().collect() } else { targets }
        })
        .collect()
}
