//! The order of results by `_sort`.

use std::cmp::Ordering;

use rust_decimal::Decimal;

use super::index::IndexedResource;
use super::normalisation::normalise_search_text;
use super::value::SearchValue;
use crate::definitions::SearchParameter;

/// One key of a `_sort`.
#[derive(Debug, Clone, Copy)]
pub struct Sort {
    /// The parameter to sort by.
    pub parameter: &'static SearchParameter,
    /// Whether the order is descending.
    pub is_descending: bool,
}

/// The sort value of a resource. It may be patient data, so it does not implement `Debug`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SortKey {
    /// Microseconds since 1970 (UTC).
    Time(i64),
    /// A number. Its unit is ignored.
    Number(Decimal),
    /// The normalised text, followed by the original text as a tie-breaker.
    Text(String, String),
}

impl Sort {
    /// Returns the sort value of a resource. If it has several, the one that sorts first in this
    /// direction is used.
    #[must_use]
    pub fn key(&self, resource: &IndexedResource) -> Option<SortKey> {
        let keys = resource.of(self.parameter.code).filter_map(|value| self.value_key(value));
        if self.is_descending { keys.max() } else { keys.min() }
    }

    fn value_key(&self, value: &SearchValue) -> Option<SortKey> {
        let text = |text: &str| SortKey::Text(normalise_search_text(text), text.to_owned());
        match value {
            // A period sorts by its start, or by its end if it has no start.
            SearchValue::Date(period) if period.begin == i64::MIN => {
                Some(SortKey::Time(period.end))
            }
            SearchValue::Date(period) => Some(SortKey::Time(period.begin)),
            SearchValue::Number(number) | SearchValue::Quantity(number) => {
                Some(SortKey::Number(number.stated))
            }
            SearchValue::String(stated) | SearchValue::Uri(stated) => Some(text(stated)),
            SearchValue::Token(token) if token.code.is_empty() => Some(text(&token.text)),
            SearchValue::Token(token) => Some(text(&token.code)),
            SearchValue::Reference(to) if to.url.is_empty() => {
                Some(text(&format!("{}/{}", to.resource_type, to.id)))
            }
            SearchValue::Reference(to) => Some(text(&to.url)),
            SearchValue::Composite(_) => None,
        }
    }

    fn compare(&self, one: &IndexedResource, other: &IndexedResource) -> Ordering {
        match (self.key(one), self.key(other)) {
            // Resources without a value sort last in both directions.
            (None, None) => Ordering::Equal,
            (None, Some(_)) => Ordering::Greater,
            (Some(_), None) => Ordering::Less,
            (Some(one), Some(other)) if self.is_descending => other.cmp(&one),
            (Some(one), Some(other)) => one.cmp(&other),
        }
    }
}

/// Compares two resources by the `_sort` keys, breaking ties by type and id.
#[must_use]
pub fn compare(sort: &[Sort], one: &IndexedResource, other: &IndexedResource) -> Ordering {
    let by_keys = sort.iter().map(|key| key.compare(one, other)).find(|order| order.is_ne());
    let name = |of: &IndexedResource| (of.resource_type.clone(), of.id.clone());
    by_keys.unwrap_or_else(|| name(one).cmp(&name(other)))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::search::{Handling, Query, index};

    #[test]
    fn results_are_sorted_by_any_parameter() {
        let born = |id: &str, date: Option<&str>, names: &[&str]| {
            let names: Vec<_> = names.iter().map(|name| json!({ "family": name })).collect();
            index(&json!({ "resourceType": "Patient", "id": id, "birthDate": date, "name": names }))
        };
        let all = [
            born("a", Some("1980"), &["Öztürk"]),
            born("b", None, &["adams", "Zuse"]),
            born("c", Some("1970-05"), &["Miller"]),
        ];
        let order = |sort: &str| {
            let pairs = [("_sort".to_owned(), sort.to_owned())];
            let query = Query::parse(Some("Patient"), &pairs, Handling::Strict).unwrap();
            let mut sorted: Vec<_> = all.iter().collect();
            sorted.sort_by(|one, other| compare(&query.sort, one, other));
            sorted.into_iter().map(|one| one.id.clone()).collect::<String>()
        };
        assert_eq!(order("birthdate"), "cab");
        assert_eq!(order("-birthdate"), "acb");
        assert_eq!(order("family"), "bca");
        assert_eq!(order("-family"), "bac");
        assert_eq!(order("-_id"), "cba");
    }
}
