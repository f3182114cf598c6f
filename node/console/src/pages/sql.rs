//! A question in SQL over everything that ever came in: the answer as a table and as a file, what
//! is wrong with the question, the tables with their columns, and the past.

use maud::{Markup, html};
use schema_api::Time;
use schema_api::sql::{SqlAnswer, SqlColumn, SqlRequest, SqlTable, SqlTables};
use serde_json::Value;

use super::audit::{for_field, moment};
use super::mistake::mistake;
use super::people::chart;
use super::query::{keep_form, kept};
use crate::address::encoded;
use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::limits::ROWS_MAX;
use crate::parts::{outcome, panel, scroll, tag};
use crate::visit::Visit;
use crate::words::{self, grouped};

const FIRST: &str = "SELECT unit, count(*) AS stays\nFROM stay\nGROUP BY unit\nORDER BY stays DESC";
const BEGINNINGS: [(&str, &str); 5] = [
    ("Stays by ward", FIRST),
    (
        "Patients in beds by hour, newest first",
        "SELECT time, sum(occupied) AS patients\nFROM fact_census_hour\nGROUP BY time\n\
         ORDER BY time DESC",
    ),
    (
        "Alerts by reason, and how many were answered",
        "SELECT condition, count(*) AS alerts, count(answered_at) AS answered\nFROM fact_alert\n\
         GROUP BY condition\nORDER BY alerts DESC",
    ),
    (
        "Results by measure",
        "SELECT measure, count(*) AS results, min(value) AS lowest, max(value) AS highest\n\
         FROM observation\nGROUP BY measure\nORDER BY results DESC",
    ),
    (
        "Diagnoses, the most common first",
        "SELECT code, count(DISTINCT patient_key) AS people\nFROM view_condition\nGROUP BY code\n\
         ORDER BY people DESC",
    ),
];
/// Cells of a table that are sent at once: a page stays quick however many columns there are.
const CELLS_MAX: usize = 700;
/// What tables begin with that a view makes of resources.
const OF_VIEWS: &str = "view_";

pub(crate) async fn page(visit: &Visit) -> Result<Page, ApiFailure> {
    let known: SqlTables = visit.api.get("/api/v1/sql/tables").await?;
    let answer = match visit.parameter("q") {
        None => None,
        Some(query) => {
            let version = visit.parameter("version").and_then(|version| version.parse().ok());
            let as_of = visit.parameter("at").map(|at| Time(moment(visit, at)));
            let version = version.filter(|_| as_of.is_none());
            let limit = Some(ROWS_MAX);
            let question = SqlRequest { query: query.to_owned(), version, as_of, limit };
            Some(visit.api.post::<SqlAnswer>("/api/v1/sql", &question).await)
        }
    };
    if let Some(Err(trouble)) = &answer
        && (trouble.is_stranger() || trouble.is_denied() && trouble.code == "MED-AUTH-001")
    {
        return Err(trouble.clone());
    }
    let main = html! {
        (outcome(visit))
        div.cols {
            div.stack {
                (panel("Ask", html! {}, form(visit, answer.as_ref())))
                @if let Some(Ok(answer)) = &answer { (shown(visit, answer)) }
            }
            div.stack {
                (kept(visit, &BEGINNINGS))
                (tables(&known.tables))
            }
        }
    };
    let (title, follows) = ("SQL".to_owned(), UpdateTrigger::Nothing);
    Ok(Page { title, above: None, at: "sql", main, follows })
}

fn form(visit: &Visit, answer: Option<&Result<SqlAnswer, ApiFailure>>) -> Markup {
    let question = visit.parameter("q").unwrap_or(FIRST);
    let at = visit.parameter("at").unwrap_or_default();
    let version = visit.parameter("version").filter(|_| at.is_empty());
    html! {
        form action="/console/sql" {
            textarea.code name="q" rows="4" spellcheck="false" aria-label="Question in SQL"
                data-enter { (question) }
            div."pad line" {
                button."btn main" { "Ask " kbd { "Ctrl ↵" } }
                span.grow {}
                @if let Some(version) = version {
                    input type="hidden" name="version" value=(version);
                    span.soft { "At version " (version) }
                    a."btn bare" href=(visit.with("version", "")) { "Ask the newest" }
                } @else {
                    label."line tight" {
                        "As it was at"
                        input type="datetime-local" name="at" value=(for_field(visit, at));
                    }
                }
            }
        }
        @match answer {
            Some(Err(trouble)) => (mistake(visit, question, trouble)),
            Some(Ok(_)) => (keep_form(visit, question)),
            None => {},
        }
    }
}

fn shown(visit: &Visit, answer: &SqlAnswer) -> Markup {
    let most = (CELLS_MAX / answer.columns.len().max(1)).clamp(1, ROWS_MAX);
    let is_cut = answer.truncated || answer.rows.len() > most;
    let rows = words::count(answer.rows.len().min(most), "row", "rows");
    let title = if is_cut { format!("The first {rows}") } else { rows };
    let more = html! {
        @if is_cut { (tag("warn", "warn", "There are more")) }
        @if !answer.is_fresh || !answer.incomplete_tables.is_empty() {
            (tag("warn", "warn", "Incomplete"))
        }
        form."line tight no-print" method="post" action="/console/sql.csv" {
            (visit.proof())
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
            (scroll("Answer", table))
            footer {
                @if answer.groups_left_out > 0 {
                    (grouped(answer.groups_left_out)) " groups of too few people are not shown. "
                }
                @if !answer.is_fresh { "What came last may be missing: the history is behind. " }
                @if !answer.incomplete_tables.is_empty() {
                    "Rows are missing from " (answer.incomplete_tables.join(", "))
                    ": see the table lake_error. "
                }
                "Read at version " (answer.version) ". "
                a href=(at_version(visit, answer.version)) { "Ask for the same again" }
            }
        },
    )
}

/// The address of an answer that stays as it is, as long as the version is kept.
fn at_version(visit: &Visit, version: i64) -> String {
    let query = encoded(visit.parameter("q").unwrap_or_default());
    format!("/console/sql?q={query}&version={version}")
}

fn is_number(column: &SqlColumn) -> bool {
    matches!(column.holds.as_str(), "whole" | "number")
}

fn cell(visit: &Visit, column: &SqlColumn, value: &Value) -> Markup {
    html! {
        @match value {
            Value::Null => span.dim { "Not known" },
            Value::String(key) if column.name == "patient_id" => {
                a.who href=(chart(key)) { bdi { (key) } }
            },
            Value::String(text) if column.holds == "time" => (visit.now.time(&Time(text.clone()))),
            Value::String(text) if column.holds == "date" => span.nowrap { (words::date(text)) },
            Value::String(text) => bdi { (text) },
            Value::Bool(is_so) => (if *is_so { "Yes" } else { "No" }),
            Value::Number(_) | Value::Array(_) | Value::Object(_) => (value.to_string()),
        }
    }
}

/// The tables that questions can name.
fn tables(known: &[SqlTable]) -> Markup {
    let (made, own): (Vec<&SqlTable>, Vec<&SqlTable>) =
        known.iter().partition(|table| table.name.starts_with(OF_VIEWS));
    let title = "What you can ask for";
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
            footer { "patient_key joins all tables. It names nobody." }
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
            p.small { (one.about) ". " a href={ "/console/sql?q=" (encoded(&rows)) } {
                "See some" span.vh { " of " (one.name) } } }
            p."small mono" { (columns.join(", ")) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_tells_what_its_columns_hold() {
        let column = |name: &str, holds: &str| SqlColumn { name: name.into(), holds: holds.into() };
        let columns = vec![column("unit", "text"), column("start_at", "time")];
        let stay = SqlTable { name: "stay".into(), about: "Time in a place".into(), columns };
        let shown = table(&stay).into_string();
        assert!(shown.contains("unit, start_at (time)"), "{shown}");
        assert!(shown.contains("SELECT%20%2A%20FROM%20stay%20LIMIT%2020"), "{shown}");
    }
}
