//! Lists one patient's resources, so that the user can select those filed under the wrong patient.

use std::collections::BTreeSet;

use maud::{Markup, html};
use schema_api::view::PatientView;
use serde_json::Value;

use super::{address, hidden, reason_field};
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::limits::RICH_ROWS_MAX;
use crate::pages::people::chart_url;
use crate::parts::{empty_state, panel, scroll, tabs};
use crate::visit::Visit;
use crate::words;

/// The elements that describe a resource; the first one present is used.
const DESCRIPTIONS: [&str; 5] =
    ["code", "medicationCodeableConcept", "vaccineCode", "description", "type"];
const VALUES: [&str; 3] = ["valueQuantity", "valueCodeableConcept", "valueString"];
const DATES: [&str; 7] = [
    "/effectiveDateTime",
    "/started",
    "/date",
    "/authoredOn",
    "/created",
    "/period/start",
    "/meta/lastUpdated",
];

pub(super) async fn panel_of(visit: &Visit, patient: &str) -> Result<Markup, ApiFailure> {
    let view: PatientView =
        visit.api.get(&format!("/api/v1/patients/{}", url_encode(patient))).await?;
    let mut types: BTreeSet<&str> = view.records.keys().map(String::as_str).collect();
    types.retain(|name| !matches!(*name, "Patient" | "Provenance"));
    types.insert("Observation");
    let chosen = visit.parameter("type").filter(|name| types.contains(name));
    let chosen = chosen.unwrap_or("Observation");
    let tab = |name: &&'_ str| format!("{}&type={name}", address(patient));
    let choices: Vec<_> = types.iter().map(|name| (*name, tab(name), *name == chosen)).collect();
    let order = if chosen == "Observation" { "&_sort=-date" } else { "" };
    let first = format!("patient={}&_count={RICH_ROWS_MAX}{order}", url_encode(&view.patient));
    let search = visit.parameter("page").unwrap_or(&first);
    let bundle: Value = visit.api.get(&format!("/fhir/{chosen}?{search}")).await?;
    let entries = bundle["entry"].as_array().into_iter().flatten().map(|one| &one["resource"]);
    let resources: Vec<&Value> = entries.filter(|one| one["resourceType"] == chosen).collect();
    let mut links = bundle["link"].as_array().into_iter().flatten();
    let next = links.find(|link| link["relation"] == "next");
    let next = next.and_then(|link| Some(link["url"].as_str()?.split_once('?')?.1));
    let body = html! {
        p.pad {
            a href=(chart_url(&view.patient)) {
                b { (words::name(view.demographics.name.as_ref())) }
            }
            @if let Some(born) = &view.demographics.birth_date { ", born " (words::date(born)) }
            ". Selecting a report includes its results, and selecting a document includes its \
             entries."
        }
        @if resources.is_empty() {
            (empty_state("info", "No items", "The record has no items of this type."))
        } @else { (form(visit, &view.patient, &resources)) }
        @if let Some(next) = next { footer { a href=(visit.with("page", next)) { "More items" } } }
    };
    Ok(panel("Move or retract misfiled data", tabs(&choices), body))
}

fn form(visit: &Visit, patient: &str, resources: &[&Value]) -> Markup {
    let table = html! {
        table { tbody {
            @for resource in resources {
                @let id = text(&resource["id"]);
                @let reference = format!("{}/{id}", text(&resource["resourceType"]));
                @let date = DATES.iter().find_map(|path| resource.pointer(path)?.as_str());
                tr {
                    td { label {
                        input type="checkbox" name="item" value=(reference);
                        " " bdi { (first_text(resource, &DESCRIPTIONS)) }
                    } }
                    td { bdi { (first_text(resource, &VALUES)) } }
                    td.nowrap { (date.unwrap_or_default()) }
                    td."wide dim" { (reference) }
                }
            }
        } }
    };
    html! {
        form method="post" action="/console/do/correct" {
            (hidden(visit, "patient", patient))
            (scroll("Items", table))
            div."pad line" {
                (reason_field())
                label { "Correct patient (for a move)" input name="target"; }
                button."btn main" name="kind" value="move" { "Move…" }
                button.btn name="kind" value="retract" { "Retract…" }
            }
        }
    }
}

fn first_text(resource: &Value, elements: &[&str]) -> String {
    elements.iter().find_map(|name| resource.get(name)).map(text).unwrap_or_default()
}

/// Formats a string, Quantity or CodeableConcept as text.
fn text(value: &Value) -> String {
    if let Some(number) = value.get("value") {
        return format!("{number} {}", value["unit"].as_str().unwrap_or_default());
    }
    let paths = ["", "/text", "/coding/0/display", "/coding/0/code", "/0/text"];
    paths.iter().find_map(|path| value.pointer(path)?.as_str()).unwrap_or_default().to_owned()
}
