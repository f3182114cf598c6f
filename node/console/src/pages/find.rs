//! Patient search by name or number.

use std::collections::BTreeSet;

use maud::html;
use schema_api::view::PatientView;
use serde_json::Value;

use super::people::{People, chart_url};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{empty_state, panel};
use crate::visit::Visit;
use crate::words::{self, count};

/// The minimum length of a name search, in characters. Shorter searches would match too many
/// patients.
const NAME_CHARS_MIN: usize = 3;
pub(crate) const MATCHES_MAX: usize = 20;

/// Returns the keys of the patients with this identifier or, failing that, with this name.
pub(crate) async fn search_patients(
    visit: &Visit,
    wanted: &str,
) -> Result<BTreeSet<String>, ApiFailure> {
    let mut keys: BTreeSet<String> = BTreeSet::new();
    if wanted.chars().any(|letter| letter.is_ascii_digit()) {
        // Try the text as a patient identifier first.
        let path = format!("/api/v1/patients/{}", url_encode(wanted));
        match visit.api.get::<PatientView>(&path).await {
            Ok(view) => {
                keys.insert(view.patient);
            }
            Err(error) if error.is_unauthenticated() => return Err(error),
            Err(_) => {}
        }
    }
    if keys.is_empty() && wanted.chars().count() >= NAME_CHARS_MIN {
        let path = format!("/fhir/Patient?_count={MATCHES_MAX}&name={}", url_encode(wanted));
        let found: Value = visit.api.get(&path).await?;
        let entries = found.get("entry").and_then(Value::as_array).into_iter().flatten();
        let ids = entries.filter_map(|entry| entry.pointer("/resource/id")?.as_str());
        keys.extend(ids.map(str::to_owned));
    }
    Ok(keys)
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let wanted = visit.parameter("q").unwrap_or_default().trim();
    let keys = search_patients(visit, wanted).await?;
    let is_long = wanted.chars().count() >= NAME_CHARS_MIN;
    let people = People::of(&visit.api, keys.iter().map(String::as_str)).await?;
    let title =
        if wanted.is_empty() { "Patient search".to_owned() } else { format!("“{wanted}”") };
    let more =
        if is_long { "Try a shorter name, or a number." } else { "Enter at least three letters." };
    let main = panel(
        &count(keys.len(), "patient", "patients"),
        html! {},
        html! {
            @if keys.is_empty() { (empty_state("search", "No matching patients", more)) }
            ul.seen data-rows { @for key in &keys {
                li { span { (people.chart_link(&visit.now, key)) } a.btn href=(chart_url(key))
                    { "Open" } }
            } }
        },
    );
    let (title, follows) = (words::capitalised(&title), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "", main, follows })
}
