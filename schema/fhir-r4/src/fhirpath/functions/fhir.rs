//! Functions that FHIR adds: extensions, references, value sets, profiles.

use std::borrow::Cow;

use serde_json::Value;

use super::{Function, Invocation, MANY, function, html};
use crate::definitions::STRUCTURE_URL;
use crate::fhirpath::evaluate::{Items, boolean, maybe, one, single};
use crate::fhirpath::model;
use crate::fhirpath::navigate::{self, NULL};
use crate::fhirpath::{Item, Node, PathError, PathFault};

pub(super) const FUNCTIONS: &[Function] = &[
    function("extension", (1, 1), |call, items| call.extensions(&items).map(Cow::Owned)),
    function("hasExtension", (1, 1), |call, items| {
        Ok(boolean(!call.extensions(&items)?.is_empty()))
    }),
    function("hasValue", (0, 0), |_, items| {
        Ok(boolean(match &*items {
            [Item::Node(node)] => {
                let is_primitive = node.model.is_none_or(|model| model.is_primitive());
                is_primitive && !node.value.is_null()
            }
            [_] => true,
            _ => false,
        }))
    }),
    function("getValue", (0, 0), |_, items| {
        Ok(one(match &*items {
            [Item::Node(node)] if node.model.is_some_and(|model| !model.is_primitive()) => None,
            [item] => item.value(),
            _ => None,
        }))
    }),
    function("resolve", (0, 0), |call, items| {
        Ok(Cow::Owned(items.iter().filter_map(|item| call.resolve(item)).collect()))
    }),
    function("checkModifiers", (0, MANY), |call, items| {
        let mut known = Vec::new();
        for argument in 0..call.call.arguments.len() {
            known.extend(call.text_argument(argument)?);
        }
        let mut extensions = Vec::new();
        for item in &*items {
            navigate::member(item, "modifierExtension", &mut extensions);
        }
        let is_known =
            |item: &Item<'_>| url(item).is_some_and(|url| known.iter().any(|k| k == url));
        if extensions.iter().all(is_known) {
            Ok(items)
        } else {
            Err(call.fault(PathFault::Unsupported("unknown modifier extension")))
        }
    }),
    function("conformsTo", (1, 1), |call, items| call.conforms(&items)),
    function("memberOf", (1, 1), |call, items| call.is_member(&items)),
    function("subsumes", (1, 1), |call, items| {
        let other = call.argument(0)?;
        call.subsumes(&items, &other)
    }),
    function("subsumedBy", (1, 1), |call, items| {
        let other = call.argument(0)?;
        call.subsumes(&other, &items)
    }),
    function("htmlChecks", (0, 0), |call, items| {
        Ok(maybe(call.text(&items)?.map(html::is_narrative)))
    }),
    function("elementDefinition", (0, 0), |call, _| {
        Err(call.fault(PathFault::Unsupported("elementDefinition() is not supported")))
    }),
    function("slice", (2, 2), |call, _| {
        Err(call.fault(PathFault::Unsupported("slice() is not supported")))
    }),
    function("pathname", (0, 1), |call, items| {
        let is_short = matches!(&*call.argument(0)?, [Item::Boolean(true)]);
        let root = &call.evaluation.environment.root;
        let path = |item: &Item<'_>| match item {
            Item::Node(node) => navigate::locate(root, node, is_short, &call.evaluation.work),
            _ => None,
        };
        let paths = items.iter().filter_map(path).map(|path| Item::String(path.into()));
        Ok(Cow::Owned(paths.collect()))
    }),
    // The key functions of SQL on FHIR views.
    function("getResourceKey", (0, 0), |call, items| {
        Ok(one(single(&items, call.at)?.and_then(|item| match item {
            Item::Node(node) => {
                let id = node.value.get("id").and_then(Value::as_str)?;
                Some(Item::String(format!("{}/{id}", node.of).into()))
            }
            _ => None,
        })))
    }),
    function("getReferenceKey", (0, 1), |call, items| {
        let Some(item) = single(&items, call.at)? else { return Ok(Cow::Borrowed(&[])) };
        let target = reference(item).and_then(target);
        let requested = call.call.of.and_then(|of| of.fhir).map(model::Model::name);
        let target =
            target.filter(|(of, _)| requested.is_none_or(|requested| requested == of.name()));
        Ok(one(target.map(|(of, id)| Item::String(format!("{}/{id}", of.name()).into()))))
    }),
];

fn url<'i>(item: &'i Item<'_>) -> Option<&'i str> {
    if let Item::Node(node) = item { node.value.get("url")?.as_str() } else { None }
}

/// Returns the URL in a Reference or string item.
fn reference<'i>(item: &'i Item<'_>) -> Option<&'i str> {
    match item {
        Item::String(text) => Some(text),
        Item::Node(node) => {
            node.value.as_str().or_else(|| node.value.get("reference").and_then(Value::as_str))
        }
        _ => None,
    }
}

/// Parses the resource type and id at the end of a URL, ignoring any version.
fn target(address: &str) -> Option<(&'static model::Model, &str)> {
    let address = address.split_once("/_history/").map_or(address, |(address, _)| address);
    let mut parts = address.rsplit('/');
    let (id, of) = (parts.next()?, parts.next()?);
    let of = model::of(of).filter(|model| model.is_resource())?;
    Some((of, id))
}

impl<'s, 'a> Invocation<'_, 's, 'a> {
    fn extensions(&self, items: &[Item<'a>]) -> Result<Vec<Item<'a>>, PathError> {
        let requested = self.argument(0)?;
        let Some(requested) = single(&requested, self.at)? else { return Ok(Vec::new()) };
        let requested = requested.text().ok_or_else(|| self.wrong("a URL"))?;
        let mut found = Vec::new();
        for item in items {
            navigate::member(item, "extension", &mut found);
        }
        found.retain(|item| url(item) == Some(&*requested));
        Ok(found)
    }

    /// Resolves a reference to its resource. If the resource is unavailable, returns a placeholder
    /// that has only the target type.
    fn resolve(&self, item: &Item<'a>) -> Option<Item<'a>> {
        let environment = self.evaluation.environment;
        let address = reference(item);
        let inside = address.and_then(|address| {
            let here = resolve_within(&environment.resource, address);
            here.or_else(|| resolve_within(&environment.root, address))
        });
        if inside.is_some() {
            return inside.map(|value| Item::Node(Node::resource(value)));
        }
        let resolver = environment.resolver.zip(address);
        if let Some(value) = resolver.and_then(|(resolver, address)| resolver.resolve(address)) {
            return Some(Item::Node(Node::resource(value)));
        }
        let stated = || match item {
            Item::Node(node) => {
                let stated = node.value.get("type").and_then(Value::as_str)?;
                model::of(stated.strip_prefix(STRUCTURE_URL).unwrap_or(stated))
            }
            _ => None,
        };
        let of = address.and_then(target).map(|(of, _)| of).or_else(stated)?;
        Some(Item::Node(Node { value: &NULL, extras: None, of: of.name(), model: Some(of) }))
    }

    fn conforms(&self, items: &[Item<'a>]) -> Result<Items<'s, 'a>, PathError> {
        let Some(profile) = self.text_argument(0)? else { return Ok(Cow::Borrowed(&[])) };
        let Some(Item::Node(node)) = single(items, self.at)? else {
            return Ok(Cow::Borrowed(&[]));
        };
        let profiles = self.evaluation.environment.profiles;
        if let Some(answer) = profiles.and_then(|known| known.conforms(node.value, &profile)) {
            return Ok(boolean(answer));
        }
        let base = profile.strip_prefix(STRUCTURE_URL).and_then(model::of);
        let unknown = PathFault::Unsupported("the profile is not known");
        match (base, node.model) {
            (Some(base), Some(model)) => Ok(boolean(model.is_a(base))),
            // The URL is in the standard's namespace but names no R4 type.
            (None, Some(_)) if profile.starts_with(STRUCTURE_URL) => Ok(boolean(false)),
            _ => Err(self.fault(unknown)),
        }
    }

    fn is_member(&self, items: &[Item<'a>]) -> Result<Items<'s, 'a>, PathError> {
        let Some(value_set) = self.text_argument(0)? else { return Ok(Cow::Borrowed(&[])) };
        let Some(item) = single(items, self.at)? else { return Ok(Cow::Borrowed(&[])) };
        let unknown = || self.fault(PathFault::Unsupported("the value set is not known"));
        let codes = self.evaluation.environment.codes.ok_or_else(unknown)?;
        let mut is_member = false;
        for (system, code) in codings(item) {
            is_member |= codes.is_member(&value_set, system, &code).ok_or_else(unknown)?;
        }
        Ok(boolean(is_member))
    }

    fn subsumes(
        &self,
        general: &[Item<'a>],
        special: &[Item<'a>],
    ) -> Result<Items<'s, 'a>, PathError> {
        let (Some(general), Some(special)) = (single(general, self.at)?, single(special, self.at)?)
        else {
            return Ok(Cow::Borrowed(&[]));
        };
        let unknown = || self.fault(PathFault::Unsupported("the code system is not known"));
        let (general, special) = (codings(general), codings(special));
        for (system, code) in &general {
            for (other_system, other) in &special {
                let Some(system) = system.filter(|_| system == other_system) else { continue };
                let codes = self.evaluation.environment.codes;
                let answer = if code == other {
                    Some(true)
                } else {
                    codes.and_then(|codes| codes.subsumes(system, code, other))
                };
                if answer.ok_or_else(unknown)? {
                    return Ok(boolean(true));
                }
            }
        }
        Ok(boolean(false))
    }
}

/// Finds the referenced resource among the contained resources of `node`, or among its entries if
/// it is a Bundle.
fn resolve_within<'a>(node: &Node<'a>, address: &str) -> Option<&'a Value> {
    let text = |value: &'a Value, name: &str| value.get(name).and_then(Value::as_str);
    if let Some(id) = address.strip_prefix('#') {
        if id.is_empty() {
            return Some(node.value);
        }
        let contained = node.value.get("contained")?.as_array()?;
        return contained.iter().find(|one| text(one, "id") == Some(id));
    }
    if node.of != "Bundle" {
        return None;
    }
    let ends_so = |url: &str| {
        url == address || url.strip_suffix(address).is_some_and(|before| before.ends_with('/'))
    };
    let entries = node.value.get("entry")?.as_array()?;
    let entry = entries.iter().find(|entry| text(entry, "fullUrl").is_some_and(ends_so))?;
    entry.get("resource")
}

/// Returns the system and code pairs of a code, Coding or CodeableConcept.
fn codings<'i>(item: &'i Item<'_>) -> Vec<(Option<&'i str>, Cow<'i, str>)> {
    let Item::Node(Node { value: Value::Object(object), .. }) = item else {
        return item.text().map(|code| (None, code)).into_iter().collect();
    };
    let coding = |value: &'i Value| {
        let code = value.get("code").and_then(Value::as_str)?;
        Some((value.get("system").and_then(Value::as_str), Cow::Borrowed(code)))
    };
    match (object.get("coding").and_then(Value::as_array), item) {
        (Some(all), _) => all.iter().filter_map(coding).collect(),
        (None, Item::Node(node)) => coding(node.value).into_iter().collect(),
        (None, _) => Vec::new(),
    }
}
