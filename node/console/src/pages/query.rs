//! The live query page: the editor with error display, results as a table and by ward, saved
//! queries and the available fields.

use maud::{Markup, html};
use schema_api::query::{Columns, NamedColumn, QueryAnswer};
use serde_json::Value;

use super::people::People;
use super::query_error::render_query_error;
use super::query_result::ResultTable;
use super::ward::run_live_query;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::ROWS_MAX;
use crate::parts::{outcome, panel, part};
use crate::saved_queries::{NAME_CHARS_MAX, SavedQuery};
use crate::visit::Visit;
use crate::words::{self, grouped};

const DEFAULT_QUERY: &str = "news2 >= 5 and in_hospital order by news2 desc limit 100";
const EXAMPLE_QUERIES: [(&str, &str); 6] = [
    (
        "High risk with unacknowledged alerts",
        "news2_band = 'high' and unanswered_alerts > 0 order by unanswered_since",
    ),
    ("No observations for 6 hours", "in_hospital and minutes_since(last_observed_at) > 360"),
    ("Kidney injury, stage 2 or 3", "kdigo_aki >= 2 order by kdigo_aki desc"),
    ("Lactate above 4", "lactate > 4 and in_hospital order by lactate desc"),
    ("Devices with no signal", "select key, patient, silent_since from devices where silent"),
    (
        "Beds by hospital",
        "select key, beds, beds_occupied, beds_ready, without_bed from facilities",
    ),
];
pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let question = visit.parameter("q").unwrap_or(DEFAULT_QUERY);
    let columns = visit.api.get::<Columns>("/api/v1/query/columns").await;
    let answer = match visit.parameter("q") {
        None => None,
        Some(question) => Some(run_live_query(&visit.api, question).await),
    };
    if let Some(Err(error)) = &answer
        && error.is_unauthenticated()
    {
        return Err(error.clone());
    }
    let people = match &answer {
        Some(Ok(answer)) => load_names(visit, answer).await?,
        Some(Err(_)) | None => People::default(),
    };
    let result = match &answer {
        Some(Ok(answer)) => Some(ResultTable { visit, question, answer, people: &people }),
        Some(Err(_)) | None => None,
    };
    let main = html! {
        (outcome(visit))
        div.cols {
            div.stack {
                (panel("Query", html! {}, form(visit, question, answer.as_ref())))
                @if let Some(result) = &result { (part("answer", result.table())) }
            }
            div.stack {
                @if let Some(result) = &result { (part("by-ward", result.by_ward())) }
                (saved_query_panels(visit, &EXAMPLE_QUERIES))
                @if let Ok(columns) = &columns { (fields_panel(visit, question, columns)) }
            }
        }
    };
    let is_live = visit.parameter("live").is_some() && result.is_some();
    let follows = if is_live { UpdateTrigger::Everybody } else { UpdateTrigger::Nothing };
    Ok(Page { title: "Query".to_owned(), above: None, at: "query", main, follows })
}

/// Loads names for the patients in a result, where the user may see them.
async fn load_names(visit: &Visit, answer: &QueryAnswer) -> Result<People, ApiFailure> {
    let has_patients = answer.columns.iter().any(|column| column.name == "key")
        && answer.columns.iter().any(|column| column.name == "unit" || column.name == "news2");
    if !has_patients {
        return Ok(People::default());
    }
    let rows = answer.rows.iter().take(ROWS_MAX);
    let keys: Vec<&str> = rows.filter_map(|row| row.get("key").and_then(Value::as_str)).collect();
    People::of(&visit.api, keys).await
}

fn form(visit: &Visit, question: &str, answer: Option<&Result<QueryAnswer, ApiFailure>>) -> Markup {
    html! {
        form action="/console/query" {
            textarea.code name="q" rows="3" spellcheck="false" aria-label="Query" data-enter {
                (question)
            }
            div."pad line" {
                button."btn main" { "Run " kbd { "Ctrl ↵" } }
                label.line.tight {
                    input type="checkbox" name="live" value="1"
                        checked[visit.parameter("live").is_some()];
                    "Auto-refresh"
                }
                span.grow {}
                @if let Some(Ok(answer)) = answer {
                    span.dim {
                        (grouped(answer.matched)) " of " (grouped(answer.scanned)) ", "
                        (format!("{:.0}", answer.seconds * 1_000.0)) " ms, consistent snapshot"
                    }
                }
            }
        }
        @match answer {
            Some(Err(error)) => (render_query_error(visit, question, error)),
            Some(Ok(_)) => (save_query_form(visit, question)),
            None => {},
        }
    }
}

/// Renders the form that saves a query under a name in this browser.
pub(super) fn save_query_form(visit: &Visit, question: &str) -> Markup {
    html! {
        form."pad line no-print" method="post" action="/console/keep" {
            (visit.csrf_field())
            input type="hidden" name="to" value=(visit.address());
            input type="hidden" name="q" value=(question);
            label.grow {
                "Save query as"
                input name="name" required maxlength=(NAME_CHARS_MAX) autocomplete="off";
            }
            button.btn { "Save" }
        }
    }
}

/// Renders the saved queries and the example queries.
pub(super) fn saved_query_panels(visit: &Visit, beginnings: &[(&str, &str)]) -> Markup {
    let address = |question: &str| format!("/console/{}?q={}", visit.path, url_encode(question));
    html! {
        @if !visit.saved_queries.is_empty() {
            (panel("Saved queries", html! {}, html! {
                ul.seen { @for SavedQuery { name, question } in &visit.saved_queries {
                    li {
                        a href=(address(question)) { b { bdi { (name) } } }
                        form method="post" action="/console/keep" {
                            (visit.csrf_field())
                            input type="hidden" name="to" value=(visit.address());
                            input type="hidden" name="name" value=(name);
                            button."btn bare" { "Delete" span.vh { " " (name) } }
                        }
                    }
                } }
                footer { "Saved in this browser only." }
            }))
        }
        (panel("Example queries", html! {}, html! {
            ul.seen { @for (title, question) in beginnings {
                li { a href=(address(question)) { b { (title) } } }
            } }
        }))
    }
}

/// Renders the available fields. These are the patient fields unless the query selects from another
/// table.
fn fields_panel(visit: &Visit, question: &str, columns: &Columns) -> Markup {
    let question = question.to_lowercase();
    let (of, known) = match question.split_once("from ").map(|(_, rest)| rest.trim_start()) {
        Some(rest) if rest.starts_with("devices") => ("devices", &columns.devices),
        Some(rest) if rest.starts_with("facilities") => ("facilities", &columns.facilities),
        Some(_) | None => ("patients", &columns.patients),
    };
    let wanted = visit.parameter("word").unwrap_or_default().to_lowercase();
    let is_wanted = |column: &&NamedColumn| {
        let mut names = column.aliases.iter().chain([&column.name, &column.about]);
        names.any(|name| name.to_lowercase().contains(&wanted))
    };
    // Timestamp fields are listed only when the user searches.
    let is_first = |column: &&NamedColumn| !wanted.is_empty() || !column.name.ends_with("_at");
    html! {
        (panel("Available fields", html! { span.dim { (of) } }, html! {
            form."pad line" action="/console/query" {
                @if let Some(question) = visit.parameter("q") {
                    input type="hidden" name="q" value=(question);
                }
                label.grow {
                    span.vh { "Find a field" }
                    input type="search" name="word" value=(wanted) placeholder="Find a field";
                }
                button.btn { "Find" }
            }
            details open[!wanted.is_empty()] {
                summary.pad { (known.len()) " fields" }
                dl."facts small pad" {
                    @for column in known.iter().filter(is_wanted).filter(is_first) {
                        dt.mono { (column.name) }
                        dd {
                            (column.about)
                            @if !words::unit(&column.unit).is_empty() {
                                ", " (words::unit(&column.unit))
                            }
                            @if !column.words.is_empty() { ": " (column.words.join(", ")) }
                        }
                    }
                }
            }
            footer {
                "select … from patients, devices or facilities; where, group by, order by, limit."
            }
        }))
    }
}
