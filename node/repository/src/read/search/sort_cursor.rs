//! The paging cursor for results sorted in memory by arbitrary parameters: the sort keys, type and
//! id of the last resource.

use std::cmp::Ordering;
use std::str::FromStr;

use schema_fhir_r4::search::{IndexedResource, Sort, SortKey};
use schema_types::Decimal;
use serde_json::{Value, json};

/// Maximum length in bytes of a text in a cursor. Longer texts are compared by their prefix.
const TEXT_BYTES_MAX: usize = 200;

/// A position in a sorted result list.
pub(super) struct SortCursor {
    keys: Vec<Option<SortKey>>,
    name: (String, String),
}

impl SortCursor {
    pub(super) fn of(sort: &[Sort], resource: &IndexedResource) -> Self {
        let keys = sort.iter().map(|sort| sort.key(resource).map(shortened)).collect();
        Self { keys, name: (resource.resource_type.clone(), resource.id.clone()) }
    }

    /// Returns whether a resource sorts at or before this position.
    pub(super) fn is_not_before(&self, sort: &[Sort], resource: &IndexedResource) -> bool {
        let other = Self::of(sort, resource);
        let keys = sort.iter().zip(other.keys.iter().zip(&self.keys));
        let mut orders = keys.map(|(sort, (one, this))| match (one, this) {
            (None, None) => Ordering::Equal,
            (None, Some(_)) => Ordering::Greater,
            (Some(_), None) => Ordering::Less,
            (Some(one), Some(this)) if sort.is_descending => this.cmp(one),
            (Some(one), Some(this)) => one.cmp(this),
        });
        let order = orders.find(|order| order.is_ne());
        order.unwrap_or_else(|| other.name.cmp(&self.name)).is_le()
    }

    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let key = |key: &Option<SortKey>| match key {
            None => Value::Null,
            Some(SortKey::Time(at)) => json!(at),
            Some(SortKey::Number(number)) => json!(number.to_string()),
            Some(SortKey::Text(plain, written)) => json!([plain, written]),
        };
        let keys: Vec<Value> = self.keys.iter().map(key).collect();
        json!([keys, self.name.0, self.name.1]).to_string().into_bytes()
    }

    pub(super) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let key = |value: &Value| {
            Some(match value {
                Value::Null => None,
                Value::Number(at) => Some(SortKey::Time(at.as_i64()?)),
                Value::String(number) => Some(SortKey::Number(Decimal::from_str(number).ok()?)),
                Value::Array(texts) => {
                    Some(SortKey::Text(text(texts.first()?)?, text(texts.get(1)?)?))
                }
                Value::Bool(_) | Value::Object(_) => return None,
            })
        };
        let place: Value = serde_json::from_slice(bytes).ok()?;
        let keys: Option<Vec<_>> = place.get(0)?.as_array()?.iter().map(key).collect();
        Some(Self { keys: keys?, name: (text(place.get(1)?)?, text(place.get(2)?)?) })
    }
}

fn shortened(key: SortKey) -> SortKey {
    let short = |mut text: String| {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text
    };
    match key {
        SortKey::Text(plain, written) => SortKey::Text(short(plain), short(written)),
        SortKey::Time(_) | SortKey::Number(_) => key,
    }
}

#[cfg(test)]
mod tests {
    use schema_fhir_r4::search::{Handling, Query, compare, index};

    use super::*;

    #[test]
    fn a_cursor_partitions_the_list_at_its_position() {
        let person = |id: &str, family: &str, born: Option<&str>| {
            let mut person = json!({ "resourceType": "Patient", "id": id,
                "name": [{ "family": family }] });
            if let Some(born) = born {
                person["birthDate"] = Value::from(born);
            }
            index(&person)
        };
        let mut people = [
            person("a", "Núñez", Some("1980-01-01")),
            person("b", "nunez", None),
            person("c", "Abel", Some("1990")),
            person("d", "Abel", Some("1970")),
            person("e", "Zorn", None),
        ];
        for asked in ["family,-birthdate", "-family", "birthdate", "-_id"] {
            let pairs = [("_sort".to_owned(), asked.to_owned())];
            let sort = Query::parse(Some("Patient"), &pairs, Handling::Strict).unwrap().sort;
            people.sort_by(|one, other| compare(&sort, one, other));
            for (index, one) in people.iter().enumerate() {
                let place = SortCursor::from_bytes(&SortCursor::of(&sort, one).to_bytes()).unwrap();
                let parted = people.partition_point(|one| place.is_not_before(&sort, one));
                assert_eq!(parted, index + 1, "{asked}");
            }
        }
    }
}
