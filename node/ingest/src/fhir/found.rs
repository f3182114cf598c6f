//! The rows by which a resource is found, of everything that the standard lets a search ask for.
//! They are written in the commit of the resource. Rows of a former version may stay behind: a
//! search looks at the resource itself. Nothing here reads the store.

use std::collections::BTreeSet;

use actors_core::{Found, FoundValue, found_by};
use actors_patient::found::{BY_OVERFLOW, EVERYBODY, PARAMETER_ROWS_MAX, digits, overflow_row};
use actors_runtime::found::{found_row, period_class};
use actors_store::Mutation;
use bytes::Bytes;
use schema_fhir::Reference;
use schema_r4::definitions::{SearchKind, SearchParameter};
use schema_r4::search::{
    self, IndexedResource, ReferenceValue, SearchValue, parameter, plain, word_starts,
};
use schema_types::Decimal;
use schema_types::ids::{EntityId, EntityKind};
use schema_types::phi::Phi;
use serde_json::Value;

/// Bytes of a text in a row; longer ones are found by what fits.
const TEXT_BYTES_MAX: usize = 128;

/// What stands in rows for a reference to something within the resource.
pub(super) const CONTAINED: &str = "#";

/// Parameters of an Observation without rows of their own: most observations come by HL7 v2 or from
/// devices, and have a row of their code only. Whoever asks for these looks at all.
const NOT_OF_OBSERVATIONS: [&str; 8] = [
    "category",
    "data-absent-reason",
    "device",
    "encounter",
    "method",
    "patient",
    "status",
    "subject",
];

/// Whether all resources of a type that have a value of this parameter have a row of it.
pub(super) fn has_rows(resource_type: &str, code: &str) -> bool {
    // Nearly everything has the same ones, or they are looked up otherwise.
    let is_common = matches!(code, "_id" | "_lastUpdated" | "_profile" | "_source");
    let is_value = ["value-", "combo-", "component-"].iter().any(|start| code.starts_with(start))
        && code != "component-code";
    let is_left_out = match resource_type {
        "Observation" => is_value || NOT_OF_OBSERVATIONS.contains(&code),
        // Of these the person's own rows and identifiers tell.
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

/// The rows to write with a version of a resource, and those of the former one that go.
pub(super) fn changed_rows(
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

/// The rows that go with a deleted resource.
pub(super) fn cleared_rows(owner: &EntityId, former: &Value) -> Vec<Mutation> {
    rows(owner, former).into_iter().map(Mutation::clear).collect()
}

fn set(key: Bytes) -> Mutation {
    Mutation::set(key, Bytes::new())
}

/// Whether a parameter of Patient is served by the rows of `name`.
pub(super) fn is_person_name(resource_type: &str, code: &str) -> bool {
    resource_type == "Patient" && matches!(code, "name" | "family" | "given" | "phonetic")
}

/// The rows of a resource that an entity keeps.
pub(crate) fn rows(owner: &EntityId, resource: &Value) -> BTreeSet<Bytes> {
    let indexed = indexed(resource);
    entries(owner, &indexed).iter().map(|found| found_row(owner, found)).collect()
}

/// The same if an earlier release may have omitted some of them; otherwise none. It stopped at
/// [`PARAMETER_ROWS_MAX`] rows per resource, lost former names of patients, and had fewer rows for
/// references that are not relative.
pub(super) fn rows_to_reindex(owner: &EntityId, resource: &Value) -> BTreeSet<Bytes> {
    let indexed = indexed(resource);
    let entries = entries(owner, &indexed);
    let is_affected = indexed.resource_type == "Patient"
        || indexed.values.len().max(entries.len()) >= PARAMETER_ROWS_MAX
        || entries.iter().any(|found| found.by == BY_OVERFLOW)
        || indexed.values.iter().any(|(_, value)| {
            matches!(value, SearchValue::Reference(to)
                if to.url.starts_with('#') || !to.url.is_empty() && !to.id.is_empty())
        });
    entries.iter().filter(|_| is_affected).map(|found| found_row(owner, found)).collect()
}

/// The values that can have rows: of each parameter one more than fit, to detect an overflow.
fn indexed(resource: &Value) -> IndexedResource {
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
        | SearchKind::Uri => has_rows(of, parameter.code),
    };
    search::index_some(resource, &is_selected, PARAMETER_ROWS_MAX + 1)
}

fn entries(owner: &EntityId, indexed: &IndexedResource) -> Vec<Found> {
    let (of, begins) = (indexed.resource_type.as_str(), begin(indexed));
    let mut all = Vec::new();
    for group in indexed.values.chunk_by(|one, other| one.0 == other.0) {
        let Some((code, _)) = group.first() else { continue };
        let by = found_by(of, code);
        let mut found = Vec::new();
        // Dates and numbers overflow by their values alone, see `places`.
        let mut is_overflow = group.len() > PARAMETER_ROWS_MAX;
        for (_, value) in group {
            if is_overflow {
                break;
            }
            values((owner, indexed), code, value, |value, order| {
                found.push(Found {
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
        let value = FoundValue::Whole(Phi::new(String::new()));
        all.push(Found { by: EVERYBODY, value, order: 0, id: indexed.id.clone() });
    }
    all
}

/// The parameter by whose dates resources of a type are in order.
pub(super) fn main_date(resource_type: &str) -> Option<&'static str> {
    const FIRST: [&str; 7] =
        ["authoredon", "authored-on", "authored", "date", "period", "created", "recorded-date"];
    let is_date = |code: &&&str| {
        parameter(resource_type, code).is_some_and(|known| known.kind == SearchKind::Date)
    };
    FIRST.iter().find(is_date).copied()
}

/// Where a resource stands in the order of its type: when it begins.
pub(super) fn begin(resource: &IndexedResource) -> i64 {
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

/// The rows of one value: what they hold, and their place when that is not the resource's.
fn values(
    (owner, resource): (&EntityId, &IndexedResource),
    code: &str,
    value: &SearchValue,
    mut row: impl FnMut(FoundValue, Option<i64>),
) {
    let of = resource.resource_type.as_str();
    let whole = |text: &str| FoundValue::Whole(Phi::new(clipped(text)));
    match value {
        SearchValue::Token(token) if token.code.is_empty() => {}
        SearchValue::Token(token) if (of, code) == ("Patient", "phone") => {
            row(whole(&digits(&token.code)), None);
        }
        SearchValue::Token(token) => row(whole(&token.code.to_lowercase()), None),
        // A chain is evaluated within the resource.
        SearchValue::Reference(to) if to.url.starts_with('#') => row(whole(CONTAINED), None),
        SearchValue::Reference(to) => {
            // A patient's own resources are found through the patient's record.
            let is_own = owner.kind() == EntityKind::Patient
                && to.resource_type == "Patient"
                && to.id == owner.key();
            if is_own || !has_rows(of, code) {
                return;
            }
            let mut to = to.clone();
            kept_here(&mut to);
            // An absolute reference may be to this server, and is then searched by its id.
            for text in [&to.url, &to.id].into_iter().filter(|text| !text.is_empty()) {
                row(whole(text), None);
            }
        }
        SearchValue::Uri(address) => row(whole(address), None),
        SearchValue::String(text) => {
            let text = plain(text);
            let words = parameter(of, code).into_iter().flat_map(|known| word_starts(known, &text));
            for word in words.take(PARAMETER_ROWS_MAX + 1) {
                row(FoundValue::Word(Phi::new(clipped(word))), None);
            }
        }
        SearchValue::Date(period) => {
            let class = period_class(period.begin, period.end);
            row(FoundValue::Period { class }, Some(period.begin));
        }
        SearchValue::Number(number) | SearchValue::Quantity(number) => {
            row(FoundValue::Number, Some(number_place(number.low)));
            if number.high != number.low {
                row(FoundValue::Number, Some(number_place(number.high)));
            }
        }
        // Found by its first part.
        SearchValue::Composite(_) => {}
    }
}

/// Another server's patient has a name of its own here.
pub(super) fn kept_here(to: &mut ReferenceValue) {
    if to.resource_type != "Patient" || to.url.is_empty() {
        return;
    }
    if let Reference::Local { id, .. } = Reference::from_text(&to.url).kept_here() {
        (to.id, to.url) = (id, String::new());
    }
}

/// Where the rows of a parameter stand that have places of their own, and how far each reaches.
/// A resource with an overflow row has none.
pub(super) fn places(resource: &IndexedResource, by: u32) -> Vec<(i64, i64)> {
    let mut found = Vec::new();
    let own =
        resource.values.iter().filter(|(code, _)| found_by(&resource.resource_type, code) == by);
    for (count, (_, value)) in own.enumerate() {
        if count >= PARAMETER_ROWS_MAX {
            return Vec::new();
        }
        match value {
            SearchValue::Date(period) => found.push((period.begin, period.end)),
            SearchValue::Number(number) | SearchValue::Quantity(number) => {
                let places = [number.low, number.high].map(number_place);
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

/// A text as far as it stands in a row.
pub(super) fn clipped(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

/// The place of a number: the order of the floating point numbers next to it.
pub(super) fn number_place(number: Decimal) -> i64 {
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
            .map(|number| number_place(Decimal::from_str(number).unwrap()))
            .to_vec();
        assert!(places.is_sorted_by(|one, other| one < other), "{places:?}");
    }

    #[test]
    fn a_new_version_takes_along_what_it_no_longer_says() {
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
    fn dates_that_order_a_type_are_known() {
        assert_eq!(main_date("Observation"), Some("date"));
        assert_eq!(main_date("Encounter"), Some("date"));
        assert_eq!(main_date("MedicationRequest"), Some("authoredon"));
        assert_eq!(main_date("Organization"), None);
    }
}
