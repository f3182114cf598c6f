//! Who patients are: names for lists of keys, by one search that records each look.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use schema_api::view::{Demographics, PersonName};
use serde_json::Value;

use crate::api::{Api, ApiFailure};
use crate::words::{self, Now};

/// Patients of one search: their keys stand in its address.
const SEARCHED_MAX: usize = 50;

/// What a list says of each patient.
#[derive(Default)]
pub(crate) struct People(BTreeMap<String, Demographics>);

impl People {
    /// Looks up some patients. Who may not be seen by name stays without one.
    pub(crate) async fn of<'a>(
        api: &Api,
        keys: impl IntoIterator<Item = &'a str>,
    ) -> Result<Self, ApiFailure> {
        let keys: Vec<&str> = keys.into_iter().collect::<BTreeSet<_>>().into_iter().collect();
        let mut people = BTreeMap::new();
        for some in keys.chunks(SEARCHED_MAX) {
            let path = format!("/fhir/Patient?_count={SEARCHED_MAX}&_id={}", some.join(","));
            let found: Value = match api.get(&path).await {
                Ok(found) => found,
                Err(trouble) if trouble.is_denied() => return Ok(Self::default()),
                Err(trouble) => return Err(trouble),
            };
            let entries = found.get("entry").and_then(Value::as_array).into_iter().flatten();
            people.extend(entries.filter_map(|entry| person(entry.get("resource")?)));
        }
        Ok(Self(people))
    }

    /// Whether nobody may be seen by name.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// What is told of one.
    pub(crate) fn person(&self, key: &str) -> Option<Option<&PersonName>> {
        self.0.get(key).map(|person| person.name.as_ref())
    }

    /// Name, age and sex, leading to the chart.
    pub(crate) fn shown(&self, now: &Now, key: &str) -> Markup {
        let person = self.0.get(key);
        html! {
            a.who href=(chart(key)) {
                @match person {
                    Some(person) => (words::name(person.name.as_ref())),
                    None => bdi.mono { (key) },
                }
            }
            @if let Some(person) = person {
                small.dim { (words::age_and_sex(now, person)) }
            }
        }
    }

    /// Name, birth date and key, to tell namesakes apart.
    pub(crate) fn identified(&self, key: &str) -> Markup {
        let person = self.0.get(key);
        html! {
            (self.name(key))
            @if let Some(born) = person.and_then(|person| person.birth_date.as_deref()) {
                ", born " (words::date(born))
            }
            @if person.is_some() { " " small.mono { bdi { (key) } } }
        }
    }

    /// Only the name.
    pub(crate) fn name(&self, key: &str) -> Markup {
        match self.0.get(key) {
            Some(person) => words::name(person.name.as_ref()),
            None => html! { bdi.mono { (key) } },
        }
    }
}

/// The address of a patient's chart.
pub(crate) fn chart(key: &str) -> String {
    format!("/console/patient/{}", crate::address::encoded(key))
}

fn person(resource: &Value) -> Option<(String, Demographics)> {
    let text = |place: &str| resource.pointer(place).and_then(Value::as_str).map(str::to_owned);
    let given = resource.pointer("/name/0/given").and_then(Value::as_array);
    let given = given.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
    let name = resource.pointer("/name/0").map(|_| PersonName {
        family: text("/name/0/family").or_else(|| text("/name/0/text")).unwrap_or_default(),
        given,
        prefix: text("/name/0/prefix/0").unwrap_or_default(),
        suffix: String::new(),
    });
    let (birth_date, sex) = (text("/birthDate"), text("/gender"));
    let rest = (None, None, false, None);
    let (address, phone, deceased, deceased_at) = rest;
    let person = Demographics { name, birth_date, sex, address, phone, deceased, deceased_at };
    Some((text("/id")?, person))
}
