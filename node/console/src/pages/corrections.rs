//! The page for correcting data that was filed under the wrong patient. It lists past corrections
//! with a revert action for each, records that may contain more than one person, and the resources
//! of one patient that can be moved or retracted.

pub(crate) mod confirm;
mod items;

use maud::{Markup, html};
use schema_api::correction::{
    Correction, CorrectionList, Overlay, OverlayList, OverlayPerson, PersonSummary,
};

use super::people::chart_url;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::RICH_ROWS_MAX;
use crate::parts::{empty_state, error_state, outcome, panel, scroll};
use crate::visit::Visit;
use crate::words;

/// The number of records examined per page of the search for overlays (records that may contain
/// more than one person).
const EXAMINED_MAX: usize = 500;

/// Returns the URL of this page for one patient.
fn address(patient: &str) -> String {
    format!("/console/corrections?patient={}", url_encode(patient))
}

/// Renders the link from a patient's chart to this page.
pub(super) fn link(patient: &str) -> Markup {
    html! { p."no-print" { a href=(address(patient)) { "Correct misfiled data" } } }
}

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let patient = visit.parameter("patient");
    let list = query(visit, RICH_ROWS_MAX, "after");
    let list: CorrectionList = visit.api.get(&format!("/api/v1/corrections?{list}")).await?;
    let items = match patient {
        Some(patient) => items::panel_of(visit, patient).await?,
        None => search(),
    };
    let main = html! {
        (outcome(visit))
        (items)
        (overlays(visit).await)
        (corrections(visit, &list))
    };
    Ok(corrections_page(main))
}

fn corrections_page(main: Markup) -> Page {
    let (title, follows) = ("Corrections".to_owned(), UpdateTrigger::Nothing);
    Page { title, above: None, at: "history", main, follows }
}

/// Builds the query string for a list request. `token` is the name of the URL parameter that
/// contains the page token.
fn query(visit: &Visit, limit: usize, token: &str) -> String {
    let parameters = [("patient", visit.parameter("patient")), ("after", visit.parameter(token))];
    let given = parameters.into_iter().filter_map(|(name, value)| Some((name, value?)));
    given.fold(format!("limit={limit}"), |all, (name, value)| {
        format!("{all}&{name}={}", url_encode(value))
    })
}

fn search() -> Markup {
    let form = html! {
        form."pad line" method="get" action="/console/corrections" {
            label { "Patient in whose record the data is filed" input name="patient" required; }
            button.btn { "Show items" }
        }
    };
    panel("Move or retract misfiled data", html! {}, form)
}

/// Renders the hidden fields of a form that leads to the confirmation page.
fn hidden(visit: &Visit, name: &str, value: &str) -> Markup {
    html! {
        (visit.csrf_field())
        input type="hidden" name="to" value=(visit.address());
        input type="hidden" name=(name) value=(value);
    }
}

fn reason_field() -> Markup {
    html! { label { "Reason" input name="reason" required maxlength="500"; } }
}

fn person(person: &PersonSummary) -> Markup {
    html! {
        b { bdi { (person.name.as_deref().unwrap_or("No name")) } }
        @if let Some(born) = &person.birth_date { ", born " (words::date(born)) }
        ", " (words::sex(person.sex.as_deref()))
        br;
        small.dim { bdi { (person.identifiers.join(", ")) } }
    }
}

async fn overlays(visit: &Visit) -> Markup {
    const TITLE: &str = "Records that may contain more than one person";
    let is_one = visit.parameter("patient").is_some();
    if !is_one && visit.parameter("overlays").is_none() {
        let start = html! { a.btn href=(visit.with("overlays", "1")) { "Search" } };
        let about = html! { p."pad soft" { "The search reads the history of every record." } };
        return panel(TITLE, start, about);
    }
    let path = format!("/api/v1/overlays?{}", query(visit, EXAMINED_MAX, "examined"));
    let found: OverlayList = match visit.api.get(&path).await {
        Ok(found) => found,
        Err(failure) => return panel(TITLE, html! {}, error_state("The search", &failure)),
    };
    if is_one && found.overlays.is_empty() {
        return html! {};
    }
    let more = html! {
        @if let Some(next) = &found.next {
            a.btn href=(visit.with("examined", next)) { "Search the next records" }
        }
    };
    if found.overlays.is_empty() {
        let scope =
            if found.next.is_some() { "More records remain." } else { "No records remain." };
        return panel(TITLE, more, empty_state("ok", "None among the examined records", scope));
    }
    let table = html! {
        table { tbody {
            @for overlay in &found.overlays {
                @for one in &overlay.people { (overlay_row(visit, overlay, one)) }
            }
        } }
    };
    panel(TITLE, more, scroll(TITLE, table))
}

fn overlay_row(visit: &Visit, overlay: &Overlay, one: &OverlayPerson) -> Markup {
    html! {
        tr {
            th scope="row" { a href=(chart_url(&overlay.patient)) { (overlay.patient) } }
            td { (person(&one.person)) }
            td.soft { (words::capitalised(one.reason.as_deref().unwrap_or("first person"))) }
            td.num { "Messages: " (one.messages_total) }
            td {
                form.line method="post" action="/console/do/correct" {
                    (hidden(visit, "patient", &overlay.patient))
                    input type="hidden" name="person" value=(one.number);
                    label { "Existing record, if any" input name="target"; }
                    (reason_field())
                    button.btn name="kind" value="split" { "Split off…" }
                }
            }
        }
    }
}

fn corrections(visit: &Visit, list: &CorrectionList) -> Markup {
    const TITLE: &str = "Corrections made";
    let more = html! {
        @if let Some(next) = &list.next { a.btn href=(visit.with("after", next)) { "Older" } }
    };
    if list.corrections.is_empty() {
        return panel(
            TITLE,
            more,
            empty_state("history", "No corrections", "No corrections have been made."),
        );
    }
    let table = html! {
        table {
            thead { tr {
                @for name in ["When", "Correction", "From", "To", "Reason", "Revert"] {
                    th scope="col" { (name) }
                }
            } }
            tbody { @for one in &list.corrections { (correction_row(visit, one)) } }
        }
    };
    panel(TITLE, more, scroll(TITLE, table))
}

fn correction_row(visit: &Visit, one: &Correction) -> Markup {
    html! {
        tr {
            td { (visit.now.time(&one.made.at)) br; small.dim { bdi { (one.made.by) } } }
            td {
                (words::capitalised(&one.kind)) ", "
                (words::count(one.items.len(), "item", "items"))
                br; small.dim { (one.id) }
            }
            td { a href=(chart_url(&one.patient)) { (one.patient) } }
            td { @if let Some(target) = &one.target { a href=(chart_url(target)) { (target) } } }
            td { bdi { (one.made.reason.as_deref().unwrap_or_default()) } }
            td {
                @if let Some(revert) = &one.reverted {
                    "Reverted " (visit.now.time(&revert.at)) " by " bdi { (revert.by) }
                } @else {
                    form.line method="post" action="/console/do/correct" {
                        (hidden(visit, "id", &one.id))
                        (reason_field())
                        button.btn name="kind" value="revert" { "Revert…" }
                    }
                }
            }
        }
    }
}
