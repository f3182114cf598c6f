//! `index(resource)`: everything that a resource is found by.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde_json::Value;

use super::expression::{Expression, Place, Route, items};
use super::parameters::parameters;
use super::value::SearchValue;
use super::{moment, number, reference, token};
use crate::definitions::{SearchKind, SearchParameter};

/// A resource as search sees it.
#[derive(Debug, Clone, Default)]
pub struct IndexedResource {
    /// Its type.
    pub resource_type: String,
    /// Its id.
    pub id: String,
    /// Code of the parameter and value, in the order of the parameters.
    pub values: Vec<(&'static str, SearchValue)>,
    /// The resources within it that chains lead to: by `#id`, and the first of a bundle.
    pub contained: Vec<IndexedResource>,
}

impl IndexedResource {
    /// The values of one parameter.
    pub fn of<'a>(&'a self, code: &'a str) -> impl Iterator<Item = &'a SearchValue> {
        self.values.iter().filter(move |(known, _)| *known == code).map(|(_, value)| value)
    }

    /// The same as seen by a server: references to its own address are as those without one.
    #[must_use]
    pub fn seen_from(mut self, base: &str) -> Self {
        let seen = |(code, value): (_, SearchValue)| (code, value.seen_from(base));
        self.values = self.values.into_iter().map(seen).collect();
        self
    }
}

/// How the values of a parameter are found.
#[derive(Debug)]
struct Finder {
    parameter: &'static SearchParameter,
    expression: Expression,
    /// Of a composite, for each way of its expression the parts with how they are compared.
    parts: Vec<Vec<(SearchKind, Expression)>>,
}

impl Finder {
    fn of(parameter: &'static SearchParameter, resource_type: &'static str) -> Option<Self> {
        if parameter.expression.is_empty() {
            return None;
        }
        let expression = Expression::read(parameter.expression, resource_type)?;
        let parts = |route: &Route| -> Option<Vec<_>> {
            let of = *route.types.first()?;
            let part = |part: &crate::definitions::SearchPart| {
                Some((part.kind, Expression::read(part.expression, of)?))
            };
            parameter.parts.iter().map(part).collect()
        };
        let parts: Option<Vec<_>> = expression.routes().iter().map(parts).collect();
        Some(Self { parameter, expression, parts: parts? })
    }

    /// Whether a value is meant. A resource within another is only if it is of a type that the
    /// parameter refers to: `Bundle?composition` finds documents, though each bundle has a first
    /// entry.
    fn is_meant(&self, value: &SearchValue) -> bool {
        let is_within = self.expression.routes().iter().any(|route| route.types == ["Resource"]);
        let SearchValue::Reference(to) = value else { return true };
        !is_within || self.parameter.targets.contains(&to.resource_type.as_str())
    }

    /// The members of a resource of which one has to be there for it to find anything; `None`: it
    /// can always.
    fn begins_with(&self) -> Option<Vec<&str>> {
        let Expression::At(routes) = &self.expression else { return None };
        let mut members = Vec::new();
        for (route, parts) in routes.iter().zip(&self.parts) {
            // The parts of a resource as a whole begin where it does; the last is the rarest.
            let last = parts.last().map(|(_, expression)| expression.routes());
            match (route.begins_with(), last) {
                (Some(names), _) => members.extend(names),
                (None, Some(last)) => {
                    for route in last {
                        members.extend(route.begins_with()?);
                    }
                }
                (None, None) => return None,
            }
        }
        Some(members)
    }

    fn find(&self, resource: Place<'_>, found: &mut Vec<SearchValue>, most: usize) {
        if self.parameter.kind != SearchKind::Composite {
            evaluate(&self.expression, self.parameter.kind, resource, (found, most));
            found.retain(|value| self.is_meant(value));
            return;
        }
        for (route, parts) in self.expression.routes().iter().zip(&self.parts) {
            route.walk(resource, &mut |place| {
                let mut together = Vec::with_capacity(parts.len());
                // The last part is most often missing: looked at first, it spares the others.
                for (kind, expression) in parts.iter().rev() {
                    let mut values = Vec::new();
                    evaluate(expression, *kind, place, (&mut values, most));
                    if values.is_empty() {
                        return;
                    }
                    together.push(values);
                }
                together.reverse();
                found.push(SearchValue::Composite(together));
            });
        }
    }
}

/// The parameters of a type.
#[derive(Debug, Default)]
struct Finders {
    all: Vec<Finder>,
    /// Which of them can find something where a member is there. Most members are not, and most
    /// parameters find nothing.
    by_member: BTreeMap<String, Vec<usize>>,
    /// Those that can always.
    always: Vec<usize>,
}

impl Finders {
    fn of(resource_type: &'static str) -> Self {
        let all = parameters(resource_type).filter_map(|one| Finder::of(one, resource_type));
        let mut finders = Self { all: all.collect(), ..Self::default() };
        for (at, finder) in finders.all.iter().enumerate() {
            match finder.begins_with() {
                None => finders.always.push(at),
                Some(members) => {
                    for member in members {
                        finders.by_member.entry(member.to_owned()).or_default().push(at);
                    }
                }
            }
        }
        finders
    }

    /// Those that can find something in a resource, in their order.
    fn for_members(&self, resource: &Value) -> impl Iterator<Item = &Finder> {
        let mut is_wanted = vec![false; self.all.len()];
        let members = resource.as_object().into_iter().flat_map(serde_json::Map::keys);
        let present = members.filter_map(|member| self.by_member.get(member)).flatten();
        for at in present.chain(&self.always) {
            if let Some(is_wanted) = is_wanted.get_mut(*at) {
                *is_wanted = true;
            }
        }
        self.all.iter().zip(is_wanted).filter_map(|(finder, is_wanted)| is_wanted.then_some(finder))
    }
}

fn finders(resource_type: &str) -> Option<&'static Finders> {
    static FINDERS: OnceLock<BTreeMap<&'static str, Finders>> = OnceLock::new();
    let types = || crate::definitions::resource_types().iter().map(|of| (*of, Finders::of(of)));
    FINDERS.get_or_init(|| types().collect()).get(resource_type)
}

fn finder(resource_type: &str, code: &str) -> Option<&'static Finder> {
    finders(resource_type)?.all.iter().find(|finder| finder.parameter.code == code)
}

/// Whether the values of a parameter are parts of people's names.
pub(super) fn is_name(parameter: &SearchParameter) -> bool {
    let finder = finder(parameter.of, parameter.code);
    finder.is_some_and(|finder| finder.expression.routes().iter().any(|route| route.is_name))
}

/// The types of the elements in which a parameter finds its values.
pub(super) fn elements_of(resource_type: &str, code: &str) -> Vec<&'static str> {
    let routes = finder(resource_type, code).map_or(&[][..], |finder| finder.expression.routes());
    routes.iter().flat_map(|route| route.types.iter().copied()).collect()
}

/// Everything that a resource is found by: the values of each search parameter of its type.
#[must_use]
pub fn index(resource: &Value) -> IndexedResource {
    let indexed = index_some(resource, &|_| true, usize::MAX);
    let contained = resource.get("contained").map(items).into_iter().flatten();
    // What a document or message is about: `Bundle?composition.date=...`.
    let first = resource.pointer("/entry/0/resource").filter(|_| indexed.resource_type == "Bundle");
    let contained = contained.chain(first).map(index).collect();
    IndexedResource { contained, ..indexed }
}

/// The first `values_max` values of each selected parameter, without contained resources. Memory
/// does not grow with the number of values in the resource.
#[must_use]
pub fn index_some(
    resource: &Value,
    is_selected: &dyn Fn(&SearchParameter) -> bool,
    values_max: usize,
) -> IndexedResource {
    let text = |name: &str| resource.get(name).and_then(Value::as_str).unwrap_or_default();
    let (resource_type, id) = (text("resourceType").to_owned(), text("id").to_owned());
    let place = Place { resource, value: resource, of: "Resource" };
    let (mut values, mut found) = (Vec::new(), Vec::new());
    let finders = finders(&resource_type).into_iter();
    let finders = finders.flat_map(|finders| finders.for_members(resource));
    for finder in finders.filter(|finder| is_selected(finder.parameter)) {
        finder.find(place, &mut found, values_max);
        found.truncate(values_max);
        values.extend(found.drain(..).map(|value| (finder.parameter.code, value)));
    }
    IndexedResource { resource_type, id, values, contained: Vec::new() }
}

/// Appends what an expression finds as values of a kind, until there are `most`.
fn evaluate(
    expression: &Expression,
    kind: SearchKind,
    from: Place<'_>,
    (found, most): (&mut Vec<SearchValue>, usize),
) {
    for route in expression.routes() {
        if matches!(expression, Expression::IsThere(_)) {
            let mut is_there = false;
            route.walk(from, &mut |place| is_there |= *place.value != Value::Bool(false));
            found.push(SearchValue::Token(token::truth(is_there)));
        } else {
            route.walk(from, &mut |place| push(kind, route.value_set, place, (found, most)));
        }
    }
}

fn push(
    kind: SearchKind,
    value_set: &str,
    place: Place<'_>,
    (found, most): (&mut Vec<SearchValue>, usize),
) {
    let Place { value, of, .. } = place;
    let room = most.saturating_sub(found.len());
    if room == 0 {
        return;
    }
    match kind {
        SearchKind::Token => token::push(value, of, value_set, (found, room)),
        SearchKind::Date => found.extend(moment::covered(value, of).map(SearchValue::Date)),
        SearchKind::Number => found.extend(number::stated(value, of).map(SearchValue::Number)),
        SearchKind::Quantity => found.extend(number::stated(value, of).map(SearchValue::Quantity)),
        SearchKind::Reference => {
            found.extend(reference::referred(place).map(SearchValue::Reference));
        }
        SearchKind::Uri => {
            let Some(address) = value.as_str() else { return };
            // A profile is found with its version and without.
            if let Some((without, _)) = address.split_once('|') {
                found.push(SearchValue::Uri(without.to_owned()));
            }
            found.push(SearchValue::Uri(address.to_owned()));
        }
        SearchKind::String => push_texts(value, of, (found, room)),
        SearchKind::Special => found.extend(number::position(value)),
        // Only composites have parts, and those are no composites.
        SearchKind::Composite => {}
    }
}

/// The texts of a value: of a name or an address each part.
fn push_texts(value: &Value, of: &str, (found, room): (&mut Vec<SearchValue>, usize)) {
    const NAME: &[&str] = &["text", "family", "given", "prefix", "suffix"];
    const ADDRESS: &[&str] =
        &["text", "line", "city", "district", "state", "postalCode", "country"];
    let parts = match of {
        "HumanName" => NAME,
        "Address" => ADDRESS,
        _ => {
            found.extend(value.as_str().map(|text| SearchValue::String(text.to_owned())));
            return;
        }
    };
    for part in parts {
        let texts = value.get(part).map(items).into_iter().flatten().filter_map(Value::as_str);
        found.extend(texts.take(room).map(|text| SearchValue::String(text.to_owned())));
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_expression_is_understood() {
        for of in crate::definitions::resource_types() {
            let all = parameters(of).filter(|one| !one.expression.is_empty());
            let missing: Vec<_> = all.filter(|one| Finder::of(one, of).is_none()).collect();
            assert!(missing.is_empty(), "{missing:?}");
        }
    }

    #[test]
    fn an_observation_is_found_by_what_it_says() {
        let observation = json!({
            "resourceType": "Observation", "id": "o", "status": "final",
            "meta": { "lastUpdated": "2026-12-24T10:00:00.5Z", "profile": ["http://p|1"] },
            "code": { "coding": [{ "system": "http://loinc.org", "code": "8480-6" }] },
            "subject": { "reference": "Patient/1" },
            "effectiveDateTime": "2026-12-24",
            "valueQuantity": { "value": 120, "unit": "mmHg" },
        });
        let found = index(&observation);
        let codes: Vec<&str> = found.values.iter().map(|(code, _)| *code).collect();
        let expected = [
            "code",
            "code-value-quantity",
            "combo-code",
            "combo-code-value-quantity",
            "combo-value-quantity",
            "date",
            "patient",
            "status",
            "subject",
            "value-quantity",
            "_id",
            "_lastUpdated",
            "_profile",
            "_profile",
        ];
        assert_eq!(codes, expected);
    }
}
