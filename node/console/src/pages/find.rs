//! Search by name or number: what a person types leads to a patient.

use std::collections::BTreeSet;

use maud::html;
use schema_api::view::PatientView;
use serde_json::Value;

use super::people::{People, chart};
use crate::address::encoded;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{blank, panel};
use crate::visit::Visit;
use crate::words::{self, count};

/// Letters of a name without which too many would be found.
const LETTERS_MIN: usize = 3;
pub(crate) const FOUND_MAX: usize = 20;

/// The keys of the patients with this number, or else with this name.
pub(crate) async fn matching(visit: &Visit, wanted: &str) -> Result<BTreeSet<String>, ApiFailure> {
    let mut keys: BTreeSet<String> = BTreeSet::new();
    if wanted.chars().any(|letter| letter.is_ascii_digit()) {
        // A number leads to whoever carries it.
        let path = format!("/api/v1/patients/{}", encoded(wanted));
        match visit.api.get::<PatientView>(&path).await {
            Ok(view) => {
                keys.insert(view.patient);
            }
            Err(trouble) if trouble.is_stranger() => return Err(trouble),
            Err(_) => {}
        }
    }
    if keys.is_empty() && wanted.chars().count() >= LETTERS_MIN {
        let path = format!("/fhir/Patient?_count={FOUND_MAX}&name={}", encoded(wanted));
        let found: Value = visit.api.get(&path).await?;
        let entries = found.get("entry").and_then(Value::as_array).into_iter().flatten();
        let ids = entries.filter_map(|entry| entry.pointer("/resource/id")?.as_str());
        keys.extend(ids.map(str::to_owned));
    }
    Ok(keys)
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let wanted = visit.parameter("q").unwrap_or_default().trim();
    let keys = matching(visit, wanted).await?;
    let is_long = wanted.chars().count() >= LETTERS_MIN;
    let people = People::of(&visit.api, keys.iter().map(String::as_str)).await?;
    let title = if wanted.is_empty() { "Find".to_owned() } else { format!("“{wanted}”") };
    let more =
        if is_long { "Try fewer letters, or a number." } else { "Type three letters or more." };
    let main = panel(
        &count(keys.len(), "patient", "patients"),
        html! {},
        html! {
            @if keys.is_empty() { (blank("search", "Nobody found", more)) }
            ul.seen data-rows { @for key in &keys {
                li { span { (people.shown(&visit.now, key)) } a.btn href=(chart(key)) { "Open" } }
            } }
        },
    );
    let (title, follows) = (words::capitalised(&title), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "", main, follows })
}
