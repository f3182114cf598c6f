//! Translates a search criterion into index lookups that cover all resources that can match it.
//! This module performs no I/O: the rows are read elsewhere, and each candidate is then checked
//! against the query.

use actors_core::search_parameter_id;
use actors_patient::search_index::{BY_NAME, BY_OVERFLOW, BY_PHONE, digits};
use actors_runtime::resource_index::{IndexLookup, PREFIX_CHARS, classes_within};
use schema_fhir_r4::definitions::SearchKind;
use schema_fhir_r4::search::{
    Criterion, Modifier, Period, Prefix, QuantityValue, QueryValue, normalise_search_text,
    parameters,
};
use schema_types::Decimal;

use super::units::has_convertible_unit;
use crate::search_index::{
    is_parameter_indexed, is_person_name, number_sort_key, truncate_for_index,
};

/// Maximum number of values in a criterion that are looked up in the index. A criterion with more
/// values is applied as a filter instead.
const VALUES_MAX: usize = 256;
/// The range that covers all sort keys.
pub(super) const ALL_SORT_KEYS: (i64, i64) = (i64::MIN, i64::MAX);

/// An index lookup: the rows of one value within a range of sort keys.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Lookup {
    pub(super) by: u32,
    pub(super) sought: IndexLookup,
    pub(super) within: (i64, i64),
    /// Set if a resource can have several rows in this lookup. Only the resource's first row that
    /// overlaps this range is then used. `None` if each resource has one row.
    pub(super) reaches: Option<(i64, i64)>,
}

impl Lookup {
    pub(super) fn whole(by: u32, text: String) -> Self {
        let sought = IndexLookup::Whole(truncate_for_index(&text));
        Self { by, sought, within: ALL_SORT_KEYS, reaches: None }
    }

    /// Returns the lookup for resources that have too many values of parameter `by` to index each
    /// one.
    pub(super) fn overflow(by: u32) -> Self {
        Self::whole(BY_OVERFLOW, by.to_string())
    }
}

/// Returns the lookups that cover every possible match of a criterion, or `None` if the index
/// cannot serve it.
pub(super) fn lookups(resource_type: &str, criterion: &Criterion) -> Option<Vec<Lookup>> {
    let is_found = match &criterion.modifier {
        Modifier::None | Modifier::Exact | Modifier::In => true,
        // `:below` on a media type also matches that type with any parameters, which have different
        // index rows. The index can therefore be used only for expanded code lists.
        Modifier::Above | Modifier::Below => {
            criterion.values.iter().all(|wanted| matches!(wanted, QueryValue::Codes(_)))
        }
        Modifier::Missing(_)
        | Modifier::Contains
        | Modifier::Text
        | Modifier::Not
        | Modifier::NotIn
        | Modifier::OfType
        | Modifier::Identifier
        | Modifier::Other
        | Modifier::Ends
        | Modifier::Ordered(_) => false,
    };
    // Geographic positions are not indexed.
    let is_found = is_found && criterion.parameter.kind != SearchKind::Special;
    if !is_found || criterion.values.len() > VALUES_MAX {
        return None;
    }
    let codes = covering_parameters(resource_type, criterion.parameter.code)?;
    let mut found = Vec::new();
    for code in codes {
        let by = search_parameter_id(resource_type, code);
        for wanted in &criterion.values {
            found.extend(of_value(resource_type, code, by, wanted)?);
        }
    }
    Some(found)
}

/// Returns the parameters whose index rows together cover all matches of the parameter `code`.
fn covering_parameters(resource_type: &str, code: &str) -> Option<Vec<&'static str>> {
    let named = |name: &str| parameters(resource_type).map(|one| one.code).find(|one| *one == name);
    // A composite is looked up by its first component, and a `combo-` parameter by both the plain
    // and the `component-` parameter.
    let plain = code.split("-value").next().unwrap_or(code);
    let names = match plain.strip_prefix("combo-") {
        Some(single) => vec![named(single)?, named(&format!("component-{single}"))?],
        None => vec![named(if plain.is_empty() { code } else { plain })?],
    };
    let is_composite = |name: &&str| {
        let named = parameters(resource_type).find(|one| one.code == *name);
        named.is_some_and(|one| one.kind == SearchKind::Composite)
    };
    let is_found = |name: &&str| is_parameter_indexed(resource_type, name) && !is_composite(name);
    names.iter().all(is_found).then_some(names)
}

fn of_value(resource_type: &str, code: &str, by: u32, wanted: &QueryValue) -> Option<Vec<Lookup>> {
    Some(match wanted {
        QueryValue::Token { code: Some(text), .. }
            if (resource_type, code) == ("Patient", "phone") =>
        {
            let digits = Some(digits(text)).filter(|digits| !digits.is_empty())?;
            vec![Lookup::whole(BY_PHONE, digits)]
        }
        QueryValue::Token { code: Some(code), .. } => vec![Lookup::whole(by, code.to_lowercase())],
        QueryValue::Codes(codes) if codes.len() <= VALUES_MAX => {
            codes.iter().map(|token| Lookup::whole(by, token.code.to_lowercase())).collect()
        }
        QueryValue::Reference(to) if !to.url.is_empty() => vec![Lookup::whole(by, to.url.clone())],
        QueryValue::Reference(to) if !to.id.is_empty() => vec![Lookup::whole(by, to.id.clone())],
        QueryValue::Uri(address) => vec![Lookup::whole(by, address.clone())],
        QueryValue::String(text) => {
            let begins = truncate_for_index(&normalise_search_text(text));
            if begins.chars().count() < PREFIX_CHARS {
                return None;
            }
            let by = if is_person_name(resource_type, code) { BY_NAME } else { by };
            let sought = IndexLookup::Begins(begins);
            vec![Lookup { by, sought, within: ALL_SORT_KEYS, reaches: None }]
        }
        QueryValue::Date(prefix, requested) => {
            let within = times(*prefix, *requested)?;
            periods(by, within).collect()
        }
        // Numbers are indexed as written, without unit conversion, so the index cannot find matches
        // in other units.
        QueryValue::Quantity(_, requested) if has_convertible_unit(requested) => return None,
        QueryValue::Number(prefix, requested) | QueryValue::Quantity(prefix, requested) => {
            let within = numbers(*prefix, requested)?;
            vec![Lookup { by, sought: IndexLookup::Number, within, reaches: Some(within) }]
        }
        // The other components are checked against each candidate.
        QueryValue::Composite(parts) => of_value(resource_type, code, by, parts.first()?)?,
        QueryValue::Token { code: None, .. } | QueryValue::Reference(_) | QueryValue::Codes(_) => {
            return None;
        }
    })
}

/// Returns the lookups for periods that overlap a time range.
pub(super) fn periods(by: u32, (from, to): (i64, i64)) -> impl Iterator<Item = Lookup> {
    classes_within(from, to).into_iter().map(move |(class, within)| Lookup {
        by,
        sought: IndexLookup::Period(class),
        within,
        reaches: Some((from, to)),
    })
}

/// Returns the time range that every match of a date value must overlap.
fn times(prefix: Prefix, requested: Period) -> Option<(i64, i64)> {
    match prefix {
        Prefix::Equal | Prefix::Approximately | Prefix::Overlaps | Prefix::Covers => {
            Some((requested.begin, requested.end))
        }
        Prefix::Greater | Prefix::GreaterOrEqual | Prefix::StartsAfter => {
            Some((requested.begin, i64::MAX))
        }
        Prefix::Less | Prefix::LessOrEqual | Prefix::EndsBefore => Some((i64::MIN, requested.end)),
        Prefix::NotEqual => None,
    }
}

/// Returns the time range that every match of any of several date values must overlap.
pub(super) fn combined_time_range(values: &[QueryValue]) -> Option<(i64, i64)> {
    let each = values.iter().map(|wanted| {
        let QueryValue::Date(prefix, requested) = wanted else { return None };
        times(*prefix, *requested)
    });
    let each = each.collect::<Option<Vec<_>>>()?;
    let (from, to) = (each.iter().map(|one| one.0), each.iter().map(|one| one.1));
    Some((from.min()?, to.max()?))
}

/// Returns the range of sort keys that covers the matching numbers.
fn numbers(prefix: Prefix, requested: &QuantityValue) -> Option<(i64, i64)> {
    let behind = |number: Decimal| number_sort_key(number).saturating_add(1);
    match prefix {
        Prefix::Equal => Some((number_sort_key(requested.low), behind(requested.high))),
        Prefix::Greater | Prefix::GreaterOrEqual | Prefix::StartsAfter => {
            Some((number_sort_key(requested.low.min(requested.stated)), i64::MAX))
        }
        Prefix::Less | Prefix::LessOrEqual | Prefix::EndsBefore => {
            Some((i64::MIN, behind(requested.high.max(requested.stated))))
        }
        Prefix::NotEqual | Prefix::Approximately | Prefix::Overlaps | Prefix::Covers => None,
    }
}

/// Estimates the selectivity of a criterion from its parameter kind. 0 is the most selective.
pub(super) fn rank(criterion: &Criterion) -> u8 {
    match (criterion.parameter.code, criterion.parameter.kind) {
        ("_id", _) => 0,
        ("identifier", _) => 1,
        (_, SearchKind::Reference) => 2,
        (_, SearchKind::String | SearchKind::Uri) => 3,
        ("birthdate" | "phone" | "email" | "telecom", _) => 3,
        ("code" | "combo-code" | "component-code", _) | (_, SearchKind::Composite) => 4,
        (_, SearchKind::Number | SearchKind::Quantity) => 5,
        (_, SearchKind::Date) => 6,
        (_, SearchKind::Token | SearchKind::Special) => 7,
    }
}

#[cfg(test)]
mod tests {
    use schema_fhir_r4::search::{Condition, Handling, Query};

    use super::*;

    fn rows(resource_type: &str, name: &str, value: &str) -> Option<usize> {
        let pairs = [(name.to_owned(), value.to_owned())];
        let query = Query::parse(Some(resource_type), &pairs, Handling::Strict).unwrap();
        let [Condition::Own(criterion)] = &query.conditions[..] else { panic!("{name}") };
        lookups(resource_type, criterion).map(|found| found.len())
    }

    #[test]
    fn indexable_criteria_produce_lookups() {
        let cases = [
            ("Condition", "code", "s|A,B", Some(2)),
            ("Condition", "code:not", "A", None),
            ("Observation", "combo-code", "A", Some(2)),
            ("Observation", "code-value-quantity", "A$5", Some(1)),
            ("Observation", "status", "final", None),
            ("Encounter", "date", "ge2026", Some(22)),
            ("Practitioner", "family", "Mar", Some(1)),
            ("Practitioner", "family", "Ma", None),
            ("RiskAssessment", "probability", "gt0.8", Some(1)),
            ("Patient", "phone", "+34 91", Some(1)),
            ("Location", "near", "50|7|10|km", None),
            ("DocumentReference", "contenttype:below", "text/xml", None),
            ("Task", "status", "requested", Some(1)),
        ];
        for (resource_type, name, value, expected) in cases {
            assert_eq!(rows(resource_type, name, value), expected, "{resource_type} {name}");
        }
    }
}
