//! The SQL page, for queries over all historical data: results as a table or CSV file, error
//! display, the available tables and columns, and as-of queries.

use maud::{Markup, html};
use schema_api::Time;
use schema_api::sql::{SqlAnswer, SqlColumn, SqlRequest, SqlTable, SqlTables};
use serde_json::Value;

use super::audit::{input_to_rfc3339, to_datetime_input};
use super::people::chart_url;
use super::query::{save_query_form, saved_query_panels};
use super::query_error::render_query_error;
use crate::address::url_encode;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::ROWS_MAX;
use crate::parts::{outcome, panel, scroll, tag};
use crate::visit::Visit;
use crate::words::{self, grouped};

const DEFAULT_QUERY: &str =
    "SELECT unit, count(*) AS stays\nFROM stay\nGROUP BY unit\nORDER BY stays DESC";
const EXAMPLE_QUERIES: [(&str, &str); 5] = [
    ("Encounters per ward", DEFAULT_QUERY),
    (
        "Inpatients by hour, most recent first",
        "SELECT time, sum(occupied) AS patients\nFROM fact_census_hour\nGROUP BY time\n\
         ORDER BY time DESC",
    ),
    (
        "Alerts by condition, with the number acknowledged",
        "SELECT condition, count(*) AS alerts, count(answered_at) AS answered\nFROM fact_alert\n\
         GROUP BY condition\nORDER BY alerts DESC",
    ),
    (
        "Results by measure",
        "SELECT measure, count(*) AS results, min(value) AS lowest, max(value) AS highest\n\
         FROM observation\nGROUP BY measure\nORDER BY results DESC",
    ),
    (
        "Diagnoses, most common first",
        "SELECT code, count(DISTINCT patient_key) AS people\nFROM view_condition\nGROUP BY code\n\
         ORDER BY people DESC",
    ),
];
/// The maximum number of table cells per page, which keeps the page fast regardless of the number
/// of columns.
const CELLS_MAX: usize = 700;
/// The name prefix of tables that a view derives from resources.
const VIEW_TABLE_PREFIX: &str = "view_";

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let known: SqlTables = visit.api.get("/api/v1/sql/tables").await?;
    let answer = match visit.parameter("q") {
        None => None,
        Some(query) => {
            let version = visit.parameter("version").and_then(|version| version.parse().ok());
            let as_of = visit.parameter("at").map(|at| Time(input_to_rfc3339(visit, at)));
            let version = version.filter(|_| as_of.is_none());
            let limit = Some(ROWS_MAX);
            let question = SqlRequest { query: query.to_owned(), version, as_of, limit };
            Some(visit.api.post::<SqlAnswer>("/api/v1/sql", &question).await)
        }
    };
    if let Some(Err(error)) = &answer
        && (error.is_unauthenticated() || error.is_denied() && error.code == "MED-AUTH-001")
    {
        return Err(error.clone());
    }
    let main = html! {
        (outcome(visit))
        div.cols {
            div.stack {
                (panel("Query", html! {}, form(visit, answer.as_ref())))
                @if let Some(Ok(answer)) = &answer { (results_panel(visit, answer)) }
            }
            div.stack {
                (saved_query_panels(visit, &EXAMPLE_QUERIES))
                (tables(&known.tables))
            }
        }
    };
    let (title, follows) = ("SQL".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "sql", main, follows })
}

fn form(visit: &Visit, answer: Option<&Result<SqlAnswer, ApiFailure>>) -> Markup {
    let question = visit.parameter("q").unwrap_or(DEFAULT_QUERY);
    let at = visit.parameter("at").unwrap_or_default();
    let version = visit.parameter("version").filter(|_| at.is_empty());
    html! {
        form action="/console/sql" {
            textarea.code name="q" rows="4" spellcheck="false" aria-label="SQL query"
                data-enter { (question) }
            div."pad line" {
                button."btn main" { "Run " kbd { "Ctrl ↵" } }
                span.grow {}
                @if let Some(version) = version {
                    input type="hidden" name="version" value=(version);
                    span.soft { "At version " (version) }
                    a."btn bare" href=(visit.with("version", "")) { "Run on latest data" }
                } @else {
                    label."line tight" {
                        "As of"
                        input type="datetime-local" name="at" value=(to_datetime_input(visit, at));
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

fn results_panel(visit: &Visit, answer: &SqlAnswer) -> Markup {
    let most = (CELLS_MAX / answer.columns.len().max(1)).clamp(1, ROWS_MAX);
    let is_cut = answer.truncated || answer.rows.len() > most;
    let rows = words::count(answer.rows.len().min(most), "row", "rows");
    let title = if is_cut { format!("First {rows}") } else { rows };
    let more = html! {
        @if is_cut { (tag("warn", "warn", "Truncated")) }
        @if !answer.is_fresh || !answer.incomplete_tables.is_empty() {
            (tag("warn", "warn", "Incomplete"))
        }
        form."line tight no-print" method="post" action="/console/sql.csv" {
            (visit.csrf_field())
            input type="hidden" name="q" value=(visit.parameter("q").unwrap_or_default());
            input type="hidden" name="version" value=(answer.version);
            button.btn { "Download as CSV" }
        }
    };
    let table = html! {
        table {
            thead { tr { @for column in &answer.columns {
                th.num[is_number(column)] scope="col" { (column.name) }
            } } }
            tbody { @for row in answer.rows.iter().take(most) {
                tr { @for (column, value) in answer.columns.iter().zip(row) {
                    td.num[is_number(column)] { (cell(visit, column, value)) }
                } }
            } }
        }
    };
    panel(
        &title,
        more,
        html! {
            (scroll("Results", table))
            footer {
                @if answer.groups_left_out > 0 {
                    (grouped(answer.groups_left_out)) " small groups are suppressed. "
                }
                @if !answer.is_fresh { "Recent data may be missing because the historical store \
                    is lagging. " }
                @if !answer.incomplete_tables.is_empty() {
                    "Rows are missing from " (answer.incomplete_tables.join(", "))
                    ": see the table lake_error. "
                }
                "Read at version " (answer.version) ". "
                a href=(at_version(visit, answer.version)) { "Link to this version" }
            }
        },
    )
}

/// Returns a URL that gives the same result for as long as the version is retained.
fn at_version(visit: &Visit, version: i64) -> String {
    let query = url_encode(visit.parameter("q").unwrap_or_default());
    format!("/console/sql?q={query}&version={version}")
}

fn is_number(column: &SqlColumn) -> bool {
    matches!(column.holds.as_str(), "whole" | "number")
}

fn cell(visit: &Visit, column: &SqlColumn, value: &Value) -> Markup {
    html! {
        @match value {
            Value::Null => span.dim { "Unknown" },
            Value::String(key) if column.name == "patient_id" => {
                a.who href=(chart_url(key)) { bdi { (key) } }
            },
            Value::String(text) if column.holds == "time" => (visit.now.time(&Time(text.clone()))),
            Value::String(text) if column.holds == "date" => span.nowrap { (words::date(text)) },
            Value::String(text) => bdi { (text) },
            Value::Bool(is_so) => (if *is_so { "Yes" } else { "No" }),
            Value::Number(_) | Value::Array(_) | Value::Object(_) => (value.to_string()),
        }
    }
}

/// Renders the tables available to queries.
fn tables(known: &[SqlTable]) -> Markup {
    let (made, own): (Vec<&SqlTable>, Vec<&SqlTable>) =
        known.iter().partition(|table| table.name.starts_with(VIEW_TABLE_PREFIX));
    let title = "Available tables";
    panel(
        title,
        html! { span.dim { (words::count(known.len(), "table", "tables")) } },
        html! {
            div."pad stack" {
                @for one in own { (table(one)) }
                @if !made.is_empty() {
                    details {
                        summary { "Resources as tables" }
                        div."pad stack" { @for one in made { (table(one)) } }
                    }
                }
            }
            footer { "Join tables on patient_key, which does not identify the patient." }
        },
    )
}

fn table(one: &SqlTable) -> Markup {
    let column = |column: &SqlColumn| match column.holds.as_str() {
        "text" => column.name.clone(),
        holds => format!("{} ({holds})", column.name),
    };
    let columns: Vec<String> = one.columns.iter().map(column).collect();
    let rows = format!("SELECT * FROM {} LIMIT 20", one.name);
    html! {
        details {
            summary { span.mono { (one.name) } }
            p.small { (one.about) ". " a href={ "/console/sql?q=" (url_encode(&rows)) } {
                "Preview rows" span.vh { " of " (one.name) } } }
            p."small mono" { (columns.join(", ")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_lists_its_column_types() {
        let column = |name: &str, holds: &str| SqlColumn { name: name.into(), holds: holds.into() };
        let columns = vec![column("unit", "text"), column("start_at", "time")];
        let stay = SqlTable { name: "stay".into(), about: "Time in a place".into(), columns };
        let rendered = table(&stay).into_string();
        assert!(rendered.contains("unit, start_at (time)"), "{rendered}");
        assert!(rendered.contains("SELECT%20%2A%20FROM%20stay%20LIMIT%2020"), "{rendered}");
    }
}
