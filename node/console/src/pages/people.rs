//! Resolves patient keys to names and demographics with a FHIR search, which audits each access.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use schema_api::view::{Demographics, PersonName};
use serde_json::Value;

use crate::address::url_encode;
use crate::api::{Api, ApiFailure};
use crate::words::{self, Now};

/// The maximum number of patients per search, because their keys are sent in the URL.
const SEARCHED_MAX: usize = 50;

/// Demographics for the patients in a list, by key.
#[derive(Default)]
pub(crate) struct People(BTreeMap<String, Demographics>);

impl People {
    /// Loads the given patients. Patients whom the user may not identify are omitted.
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
                Err(error) if error.is_denied() => return Ok(Self::default()),
                Err(error) => return Err(error),
            };
            let entries = found.get("entry").and_then(Value::as_array).into_iter().flatten();
            people.extend(entries.filter_map(|entry| person(entry.get("resource")?)));
        }
        Ok(Self(people))
    }

    /// Whether no patients were loaded, for example because the user may not see their names.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a patient's name, or `None` if the patient was not loaded.
    pub(crate) fn person(&self, key: &str) -> Option<Option<&PersonName>> {
        self.0.get(key).map(|person| person.name.as_ref())
    }

    /// Renders the name as a link to the chart, followed by age and sex.
    pub(crate) fn chart_link(&self, now: &Now, key: &str) -> Markup {
        let person = self.0.get(key);
        html! {
            a.who href=(chart_url(key)) {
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

    /// Renders the name, birth date and key, to distinguish patients with the same name.
    pub(crate) fn full_identity(&self, key: &str) -> Markup {
        let person = self.0.get(key);
        html! {
            (self.name(key))
            @if let Some(born) = person.and_then(|person| person.birth_date.as_deref()) {
                ", born " (words::date(born))
            }
            @if person.is_some() { " " small.mono { bdi { (key) } } }
        }
    }

    /// Renders only the name.
    pub(crate) fn name(&self, key: &str) -> Markup {
        match self.0.get(key) {
            Some(person) => words::name(person.name.as_ref()),
            None => html! { bdi.mono { (key) } },
        }
    }
}

/// Returns the URL of a patient's chart.
pub(crate) fn chart_url(key: &str) -> String {
    format!("/console/patient/{}", url_encode(key))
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
