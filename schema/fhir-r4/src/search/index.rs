//! Search indexing: extracts the search parameter values of a resource.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use serde_json::Value;

use super::expression::{ElementRef, Expression, Route, items};
use super::parameters::parameters;
use super::value::SearchValue;
use super::{moment, number, reference, token};
use crate::definitions::{SearchKind, SearchParameter};

/// The search index entries of a resource.
#[derive(Debug, Clone, Default)]
pub struct IndexedResource {
    /// Its type.
    pub resource_type: String,
    /// Its id.
    pub id: String,
    /// Pairs of parameter code and value, in parameter order.
    pub values: Vec<(&'static str, SearchValue)>,
    /// Nested resources that chains can reach: contained resources (`#id`) and the first entry of a
    /// Bundle.
    pub contained: Vec<IndexedResource>,
}

impl IndexedResource {
    /// The values of one parameter.
    pub fn of<'a>(&'a self, code: &'a str) -> impl Iterator<Item = &'a SearchValue> {
        self.values.iter().filter(move |(known, _)| *known == code).map(|(_, value)| value)
    }

    /// Makes absolute references to the server at `base` relative.
    #[must_use]
    pub fn relative_to_server(mut self, base: &str) -> Self {
        let seen = |(code, value): (_, SearchValue)| (code, value.relative_to_server(base));
        self.values = self.values.into_iter().map(seen).collect();
        self
    }
}

/// Extracts the values of one search parameter.
#[derive(Debug)]
struct ParameterExtractor {
    parameter: &'static SearchParameter,
    expression: Expression,
    /// For a composite, the search type and expression of each component, for each path of the main
    /// expression.
    parts: Vec<Vec<(SearchKind, Expression)>>,
}

impl ParameterExtractor {
    fn of(parameter: &'static SearchParameter, resource_type: &'static str) -> Option<Self> {
        if parameter.expression.is_empty() {
            return None;
        }
        let expression = Expression::read(parameter.expression, resource_type)?;
        let parts = |route: &Route| -> Option<Vec<_>> {
            let of = *route.types.first()?;
            let part = |part: &crate::definitions::SearchComponent| {
                Some((part.kind, Expression::read(part.expression, of)?))
            };
            parameter.parts.iter().map(part).collect()
        };
        let parts: Option<Vec<_>> = expression.routes().iter().map(parts).collect();
        Some(Self { parameter, expression, parts: parts? })
    }

    /// Returns whether a value belongs in the index. A nested resource is indexed only if its type
    /// is one of the parameter's targets: every Bundle has a first entry, but `Bundle?composition`
    /// must match only documents.
    fn should_index(&self, value: &SearchValue) -> bool {
        let is_within = self.expression.routes().iter().any(|route| route.types == ["Resource"]);
        let SearchValue::Reference(to) = value else { return true };
        !is_within || self.parameter.targets.contains(&to.resource_type.as_str())
    }

    /// Returns the properties of which at least one must be present for the parameter to have a
    /// value, or `None` if there is no such requirement.
    fn required_members(&self) -> Option<Vec<&str>> {
        let Expression::At(routes) = &self.expression else { return None };
        let mut members = Vec::new();
        for (route, parts) in routes.iter().zip(&self.parts) {
            // For a composite on the resource itself, use the paths of its last component, which is
            // the one most often absent.
            let last = parts.last().map(|(_, expression)| expression.routes());
            match (route.required_members(), last) {
                (Some(names), _) => members.extend(names),
                (None, Some(last)) => {
                    for route in last {
                        members.extend(route.required_members()?);
                    }
                }
                (None, None) => return None,
            }
        }
        Some(members)
    }

    fn find(&self, resource: ElementRef<'_>, found: &mut Vec<SearchValue>, most: usize) {
        if self.parameter.kind != SearchKind::Composite {
            evaluate(&self.expression, self.parameter.kind, resource, found, most);
            found.retain(|value| self.should_index(value));
            return;
        }
        for (route, parts) in self.expression.routes().iter().zip(&self.parts) {
            route.walk(resource, &mut |place| {
                let mut together = Vec::with_capacity(parts.len());
                // Evaluate the last component first. It is the one most often missing, which lets
                // the others be skipped.
                for (kind, expression) in parts.iter().rev() {
                    let mut values = Vec::new();
                    evaluate(expression, *kind, place, &mut values, most);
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

/// The extractors for all search parameters of a resource type.
#[derive(Debug, Default)]
struct ParameterExtractors {
    all: Vec<ParameterExtractor>,
    /// Extractor indices by the property that they require. Most properties are absent, so most
    /// extractors can be skipped.
    by_member: BTreeMap<String, Vec<usize>>,
    /// Indices of the extractors that must always run.
    always: Vec<usize>,
}

impl ParameterExtractors {
    fn of(resource_type: &'static str) -> Self {
        let all =
            parameters(resource_type).filter_map(|one| ParameterExtractor::of(one, resource_type));
        let mut finders = Self { all: all.collect(), ..Self::default() };
        for (at, finder) in finders.all.iter().enumerate() {
            match finder.required_members() {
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

    /// Returns the extractors that can produce a value for this resource, in order.
    fn for_members(&self, resource: &Value) -> impl Iterator<Item = &ParameterExtractor> {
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

fn extractors_for_type(resource_type: &str) -> Option<&'static ParameterExtractors> {
    static FINDERS: OnceLock<BTreeMap<&'static str, ParameterExtractors>> = OnceLock::new();
    let types =
        || crate::definitions::resource_types().iter().map(|of| (*of, ParameterExtractors::of(of)));
    FINDERS.get_or_init(|| types().collect()).get(resource_type)
}

fn extractor_for_parameter(resource_type: &str, code: &str) -> Option<&'static ParameterExtractor> {
    extractors_for_type(resource_type)?.all.iter().find(|finder| finder.parameter.code == code)
}

/// Returns whether a parameter's values are parts of a `HumanName`.
pub(super) fn is_name(parameter: &SearchParameter) -> bool {
    let finder = extractor_for_parameter(parameter.of, parameter.code);
    finder.is_some_and(|finder| finder.expression.routes().iter().any(|route| route.is_name))
}

/// Returns the types of the elements that a parameter indexes.
pub(super) fn elements_of(resource_type: &str, code: &str) -> Vec<&'static str> {
    let routes = extractor_for_parameter(resource_type, code)
        .map_or(&[][..], |finder| finder.expression.routes());
    routes.iter().flat_map(|route| route.types.iter().copied()).collect()
}

/// Indexes a resource, extracting the values of every search parameter of its type.
#[must_use]
pub fn index(resource: &Value) -> IndexedResource {
    let indexed = index_some(resource, &|_| true, usize::MAX);
    let contained = resource.get("contained").map(items).into_iter().flatten();
    // The first entry of a document or message Bundle can be searched by chaining:
    // `Bundle?composition.date=...`.
    let first = resource.pointer("/entry/0/resource").filter(|_| indexed.resource_type == "Bundle");
    let contained = contained.chain(first).map(index).collect();
    IndexedResource { contained, ..indexed }
}

/// Extracts the first `values_max` values of each selected parameter, ignoring contained resources.
/// Memory use does not grow with the number of values in the resource.
#[must_use]
pub fn index_some(
    resource: &Value,
    is_selected: &dyn Fn(&SearchParameter) -> bool,
    values_max: usize,
) -> IndexedResource {
    let text = |name: &str| resource.get(name).and_then(Value::as_str).unwrap_or_default();
    let (resource_type, id) = (text("resourceType").to_owned(), text("id").to_owned());
    let place = ElementRef { resource, value: resource, of: "Resource" };
    let (mut values, mut found) = (Vec::new(), Vec::new());
    let finders = extractors_for_type(&resource_type).into_iter();
    let finders = finders.flat_map(|finders| finders.for_members(resource));
    for finder in finders.filter(|finder| is_selected(finder.parameter)) {
        finder.find(place, &mut found, values_max);
        found.truncate(values_max);
        values.extend(found.drain(..).map(|value| (finder.parameter.code, value)));
    }
    IndexedResource { resource_type, id, values, contained: Vec::new() }
}

/// Appends the values that an expression selects, converted to `kind`, until `found` has `most`
/// entries.
fn evaluate(
    expression: &Expression,
    kind: SearchKind,
    from: ElementRef<'_>,
    found: &mut Vec<SearchValue>,
    most: usize,
) {
    for route in expression.routes() {
        if matches!(expression, Expression::IsThere(_)) {
            let mut is_there = false;
            route.walk(from, &mut |place| is_there |= *place.value != Value::Bool(false));
            found.push(SearchValue::Token(token::boolean_token(is_there)));
        } else {
            route.walk(from, &mut |place| push(kind, route.value_set, place, found, most));
        }
    }
}

fn push(
    kind: SearchKind,
    value_set: &str,
    place: ElementRef<'_>,
    found: &mut Vec<SearchValue>,
    most: usize,
) {
    let ElementRef { value, of, .. } = place;
    let room = most.saturating_sub(found.len());
    if room == 0 {
        return;
    }
    match kind {
        SearchKind::Token => token::push(value, of, value_set, found, room),
        SearchKind::Date => found.extend(moment::covered_period(value, of).map(SearchValue::Date)),
        SearchKind::Number => {
            found.extend(number::extract_quantity_value(value, of).map(SearchValue::Number))
        }
        SearchKind::Quantity => {
            found.extend(number::extract_quantity_value(value, of).map(SearchValue::Quantity))
        }
        SearchKind::Reference => {
            found.extend(reference::extract_reference(place).map(SearchValue::Reference));
        }
        SearchKind::Uri => {
            let Some(address) = value.as_str() else { return };
            // Index a versioned canonical URL both with and without its version.
            if let Some((without, _)) = address.split_once('|') {
                found.push(SearchValue::Uri(without.to_owned()));
            }
            found.push(SearchValue::Uri(address.to_owned()));
        }
        SearchKind::String => push_texts(value, of, found, room),
        SearchKind::Special => found.extend(number::position(value)),
        // Composites are handled by the caller, and their components are never composite.
        SearchKind::Composite => {}
    }
}

/// Appends the strings of a value. Each part of a name or address is a separate string.
fn push_texts(value: &Value, of: &str, found: &mut Vec<SearchValue>, room: usize) {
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
    fn every_expression_compiles() {
        for of in crate::definitions::resource_types() {
            let all = parameters(of).filter(|one| !one.expression.is_empty());
            let missing: Vec<_> =
                all.filter(|one| ParameterExtractor::of(one, of).is_none()).collect();
            assert!(missing.is_empty(), "{missing:?}");
        }
    }

    #[test]
    fn an_observation_is_indexed_by_its_elements() {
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
