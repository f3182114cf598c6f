//! Builds the search index rows of a resource for the standard search parameters. The rows are
//! written in the same commit as the resource. Stale rows of earlier versions may remain, because a
//! search checks each candidate against the resource itself. This module does not read the store.

use std::collections::BTreeSet;

use actors_core::{SearchEntryValue, SearchIndexEntry, search_parameter_id};
use actors_patient::search_index::{
    ALL_PATIENTS_PARAMETER, BY_OVERFLOW, PARAMETER_ROWS_MAX, digits, overflow_row,
};
use actors_runtime::resource_index::{period_class, search_index_key};
use actors_store::Mutation;
use bytes::Bytes;
use schema_fhir::Reference;
use schema_fhir_r4::definitions::{SearchKind, SearchParameter};
use schema_fhir_r4::search::{
    self, IndexedResource, ReferenceValue, SearchValue, normalise_search_text, parameter,
    word_starts,
};
use schema_types::Decimal;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::phi::Phi;
use serde_json::Value;

/// Maximum length in bytes of a text in an index row. Longer texts are indexed by their prefix.
const TEXT_BYTES_MAX: usize = 128;

/// The index value for a reference to a contained resource.
pub(crate) const CONTAINED: &str = "#";

/// Observation search parameters that are not indexed. Most observations come from HL7 v2 or
/// devices and are indexed by code only. A search on these parameters has to scan the observations.
const UNINDEXED_OBSERVATION_PARAMS: [&str; 8] = [
    "category",
    "data-absent-reason",
    "device",
    "encounter",
    "method",
    "patient",
    "status",
    "subject",
];

/// Returns whether a search parameter is indexed for every resource of the type that has a value
/// for it.
pub(crate) fn is_parameter_indexed(resource_type: &str, code: &str) -> bool {
    // These parameters either have the same value for almost every resource or use a different
    // lookup.
    let is_common = matches!(code, "_id" | "_lastUpdated" | "_profile" | "_source");
    let is_value = ["value-", "combo-", "component-"].iter().any(|start| code.starts_with(start))
        && code != "component-code";
    let is_left_out = match resource_type {
        "Observation" => is_value || UNINDEXED_OBSERVATION_PARAMS.contains(&code),
        // These are served by the patient's demographic rows and the identifier index.
        "Patient" => {
            matches!(
                code,
                "identifier" | "gender" | "active" | "deceased" | "death-date" | "telecom"
            )
        }
        _ => false,
    };
    !is_common && !is_left_out
}

/// Returns the mutations that write the index rows of a new version and clear the obsolete rows of
/// the previous one.
pub(crate) fn changed_rows(
    owner: &EntityId,
    resource: &Value,
    former: Option<(&EntityId, &Value)>,
) -> Vec<Mutation> {
    let written = rows(owner, resource);
    let before = former.map_or_else(BTreeSet::new, |(owner, former)| rows(owner, former));
    let cleared = before.difference(&written).map(|key| Mutation::clear(key.clone()));
    let cleared: Vec<Mutation> = cleared.collect();
    cleared.into_iter().chain(written.into_iter().map(set)).collect()
}

/// Returns the mutations that clear the index rows of a deleted resource.
pub(crate) fn cleared_rows(owner: &EntityId, former: &Value) -> Vec<Mutation> {
    rows(owner, former).into_iter().map(Mutation::clear).collect()
}

fn set(key: Bytes) -> Mutation {
    Mutation::set(key, Bytes::new())
}

/// Returns whether a Patient search parameter is served by the index rows of `name`.
pub(crate) fn is_person_name(resource_type: &str, code: &str) -> bool {
    resource_type == "Patient" && matches!(code, "name" | "family" | "given" | "phonetic")
}

/// Returns the index row keys of a resource stored under `owner`.
pub(crate) fn rows(owner: &EntityId, resource: &Value) -> BTreeSet<Bytes> {
    let indexed = extract_index_values(resource);
    entries(owner, &indexed).iter().map(|found| search_index_key(owner, found)).collect()
}

/// Returns the index row keys of a resource if an earlier release may have omitted some of them,
/// otherwise an empty set. Earlier releases stopped at [`PARAMETER_ROWS_MAX`] rows per resource,
/// lost former patient names, and wrote fewer rows for non-relative references.
pub(crate) fn rows_to_reindex(owner: &EntityId, resource: &Value) -> BTreeSet<Bytes> {
    let indexed = extract_index_values(resource);
    let entries = entries(owner, &indexed);
    let is_affected = indexed.resource_type == "Patient"
        || indexed.values.len().max(entries.len()) >= PARAMETER_ROWS_MAX
        || entries.iter().any(|found| found.by == BY_OVERFLOW)
        || indexed.values.iter().any(|(_, value)| {
            matches!(value, SearchValue::Reference(to)
                if to.url.starts_with('#') || !to.url.is_empty() && !to.id.is_empty())
        });
    entries.iter().filter(|_| is_affected).map(|found| search_index_key(owner, found)).collect()
}

/// Extracts the values to index. Takes one more than the limit for each parameter, to detect an
/// overflow.
fn extract_index_values(resource: &Value) -> IndexedResource {
    let of = resource.get("resourceType").and_then(Value::as_str).unwrap_or_default();
    let is_selected = |parameter: &SearchParameter| match parameter.kind {
        SearchKind::Composite | SearchKind::Special => false,
        SearchKind::Reference => true,
        SearchKind::String if is_person_name(of, parameter.code) => parameter.code == "name",
        SearchKind::String
        | SearchKind::Token
        | SearchKind::Date
        | SearchKind::Number
        | SearchKind::Quantity
        | SearchKind::Uri => is_parameter_indexed(of, parameter.code),
    };
    search::index_some(resource, &is_selected, PARAMETER_ROWS_MAX + 1)
}

fn entries(owner: &EntityId, indexed: &IndexedResource) -> Vec<SearchIndexEntry> {
    let (of, begins) = (indexed.resource_type.as_str(), main_date_start(indexed));
    let mut all = Vec::new();
    for group in indexed.values.chunk_by(|one, other| one.0 == other.0) {
        let Some((code, _)) = group.first() else { continue };
        let by = search_parameter_id(of, code);
        let mut found = Vec::new();
        // For dates and numbers, overflow depends only on the number of values. `sort_key_ranges`
        // relies on this.
        let mut is_overflow = group.len() > PARAMETER_ROWS_MAX;
        for (_, value) in group {
            if is_overflow {
                break;
            }
            values(owner, indexed, code, value, |value, order| {
                found.push(SearchIndexEntry {
                    by,
                    value,
                    order: order.unwrap_or(begins),
                    id: indexed.id.clone(),
                });
            });
            is_overflow =
                matches!(value, SearchValue::String(_)) && found.len() > PARAMETER_ROWS_MAX;
        }
        match is_overflow {
            true => all.push(overflow_row(by, begins, indexed.id.clone())),
            false => all.append(&mut found),
        }
    }
    if of == "Patient" {
        let value = SearchEntryValue::Whole(Phi::new(String::new()));
        all.push(SearchIndexEntry {
            by: ALL_PATIENTS_PARAMETER,
            value,
            order: 0,
            id: indexed.id.clone(),
        });
    }
    all
}

/// Returns the date parameter by which resources of a type are ordered.
pub fn main_date(resource_type: &str) -> Option<&'static str> {
    const FIRST: [&str; 7] =
        ["authoredon", "authored-on", "authored", "date", "period", "created", "recorded-date"];
    let is_date = |code: &&&str| {
        parameter(resource_type, code).is_some_and(|known| known.kind == SearchKind::Date)
    };
    FIRST.iter().find(is_date).copied()
}

/// Returns the sort key of a resource within its type: the earliest start of its main date.
pub fn main_date_start(resource: &IndexedResource) -> i64 {
    let Some(code) = main_date(&resource.resource_type) else { return 0 };
    let begins = resource.of(code).filter_map(|value| match value {
        SearchValue::Date(period) => Some(period.begin),
        SearchValue::Number(_)
        | SearchValue::String(_)
        | SearchValue::Token(_)
        | SearchValue::Reference(_)
        | SearchValue::Quantity(_)
        | SearchValue::Uri(_)
        | SearchValue::Composite(_) => None,
    });
    begins.min().unwrap_or(0)
}

/// Calls `row` with the content of each index row for one search value, and with its sort key if
/// that differs from the resource's.
fn values(
    owner: &EntityId,
    resource: &IndexedResource,
    code: &str,
    value: &SearchValue,
    mut row: impl FnMut(SearchEntryValue, Option<i64>),
) {
    let of = resource.resource_type.as_str();
    let whole = |text: &str| SearchEntryValue::Whole(Phi::new(truncate_for_index(text)));
    match value {
        SearchValue::Token(token) if token.code.is_empty() => {}
        SearchValue::Token(token) if (of, code) == ("Patient", "phone") => {
            row(whole(&digits(&token.code)), None);
        }
        SearchValue::Token(token) => row(whole(&token.code.to_lowercase()), None),
        // A chain to a contained resource is evaluated within the resource, so one marker row is
        // enough to make it a candidate.
        SearchValue::Reference(to) if to.url.starts_with('#') => row(whole(CONTAINED), None),
        SearchValue::Reference(to) => {
            // A reference to the resource's own patient needs no row, because such resources are
            // looked up through the patient's record.
            let is_own = owner.kind() == EntityKind::Patient
                && to.resource_type == "Patient"
                && to.id == owner.key();
            if is_own || !is_parameter_indexed(of, code) {
                return;
            }
            let mut to = to.clone();
            localise_patient_reference(&mut to);
            // An absolute reference may point to this server, in which case it is searched by id,
            // so index both the URL and the id.
            for text in [&to.url, &to.id].into_iter().filter(|text| !text.is_empty()) {
                row(whole(text), None);
            }
        }
        SearchValue::Uri(address) => row(whole(address), None),
        SearchValue::String(text) => {
            let text = normalise_search_text(text);
            let words = parameter(of, code).into_iter().flat_map(|known| word_starts(known, &text));
            for word in words.take(PARAMETER_ROWS_MAX + 1) {
                row(SearchEntryValue::Word(Phi::new(truncate_for_index(word))), None);
            }
        }
        SearchValue::Date(period) => {
            let class = period_class(period.begin, period.end);
            row(SearchEntryValue::Period { class }, Some(period.begin));
        }
        SearchValue::Number(number) | SearchValue::Quantity(number) => {
            row(SearchEntryValue::Number, Some(number_sort_key(number.low)));
            if number.high != number.low {
                row(SearchEntryValue::Number, Some(number_sort_key(number.high)));
            }
        }
        // A composite parameter is looked up by its first component.
        SearchValue::Composite(_) => {}
    }
}

/// Rewrites a reference to another server's patient to use the patient's local id.
pub(crate) fn localise_patient_reference(to: &mut ReferenceValue) {
    if to.resource_type != "Patient" || to.url.is_empty() {
        return;
    }
    if let Reference::Local { id, .. } = Reference::from_text(&to.url).into_local_reference() {
        (to.id, to.url) = (id, String::new());
    }
}

/// Returns the sort key range of each index row of a date or number parameter. Returns no ranges if
/// the resource has too many values for the parameter and is indexed by a single overflow row
/// instead.
pub(crate) fn sort_key_ranges(resource: &IndexedResource, by: u32) -> Vec<(i64, i64)> {
    let mut found = Vec::new();
    let own = resource
        .values
        .iter()
        .filter(|(code, _)| search_parameter_id(&resource.resource_type, code) == by);
    for (count, (_, value)) in own.enumerate() {
        if count >= PARAMETER_ROWS_MAX {
            return Vec::new();
        }
        match value {
            SearchValue::Date(period) => found.push((period.begin, period.end)),
            SearchValue::Number(number) | SearchValue::Quantity(number) => {
                let places = [number.low, number.high].map(number_sort_key);
                found.extend(places.map(|place| (place, place.saturating_add(1))));
            }
            SearchValue::String(_)
            | SearchValue::Token(_)
            | SearchValue::Reference(_)
            | SearchValue::Uri(_)
            | SearchValue::Composite(_) => {}
        }
    }
    found
}

/// Truncates a text to the length that fits in an index row.
pub(crate) fn truncate_for_index(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

/// Maps a number to an order-preserving sort key, based on the nearest floating-point value.
pub(crate) fn number_sort_key(number: Decimal) -> i64 {
    let near: f64 = number.to_string().parse().unwrap_or(0.0);
    let bits = i64::from_ne_bytes(near.to_ne_bytes());
    let ordered = if bits < 0 { i64::MIN.wrapping_sub(bits) } else { bits };
    ordered >> 2
}

#[cfg(test)]
mod tests {
    use std::str::FromStr;

    use schema_types::ids::TenantId;
    use serde_json::json;

    use super::*;

    fn entity(key: &str) -> EntityId {
        EntityId::new(TenantId::new("default"), EntityKind::Patient, key)
    }

    #[test]
    fn numbers_keep_their_order() {
        let places: Vec<i64> = ["-1000", "-1.5", "-0.01", "0", "0.01", "5.4", "5.41", "99999999"]
            .map(|number| number_sort_key(Decimal::from_str(number).unwrap()))
            .to_vec();
        assert!(places.is_sorted_by(|one, other| one < other), "{places:?}");
    }

    #[test]
    fn a_new_version_clears_obsolete_index_rows() {
        let owner = entity("p");
        let before = json!({ "resourceType": "Condition", "id": "c", "subject": { "reference":
            "Patient/p" }, "code": { "coding": [{ "system": "s", "code": "A" }] } });
        let mut now = before.clone();
        now["code"]["coding"][0]["code"] = Value::from("B");
        let changed = changed_rows(&owner, &now, Some((&owner, &before)));
        let cleared = changed.iter().filter(|row| !matches!(row, Mutation::Set { .. })).count();
        assert_eq!(cleared, 1);
        assert_eq!(cleared_rows(&owner, &now).len(), rows(&owner, &now).len());
    }

    #[test]
    fn main_date_parameter_is_selected_per_type() {
        assert_eq!(main_date("Observation"), Some("date"));
        assert_eq!(main_date("Encounter"), Some("date"));
        assert_eq!(main_date("MedicationRequest"), Some("authoredon"));
        assert_eq!(main_date("Organization"), None);
    }
}
