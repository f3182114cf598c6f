//! `medulla sql`: questions in SQL over the history of a node.

use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::words::plain;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// SQL over all that ever came in
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Examples:\n  medulla sql 'select unit, count(*) from stay group by unit'\n  \
    medulla sql 'select count(*) from observation' --json\n\n\
    Tables: patient, person, encounter, stay, observation, fact_score, fact_alert,\n\
    fact_census_hour, access, model_result, view_NAME for each view, and measure_NAME('2026')\n\
    and registry_NAME('2026'). All that was acknowledged is in the answer.\n\
    Exits with 1 if the result is truncated or the lake is behind.\n\
    For live values see `medulla query`."
)]
pub(crate) struct SqlArguments {
    /// One SELECT
    #[arg(value_name = "SELECT")]
    query: String,
    /// As of this version, which an earlier answer named
    #[arg(long, value_name = "N")]
    at: Option<i64>,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
pub(crate) async fn run(arguments: SqlArguments, screen: Screen) -> Result<(), Failure> {
    let api = arguments.remote.api("HOPERAT")?;
    let mut question = json!({ "query": arguments.query });
    if let Some(at) = arguments.at {
        question["version"] = json!(at);
    }
    let answer = api.post("/api/v1/sql".to_owned(), &question).await?;
    if !screen.is_json {
        show(&screen, &answer);
    }
    screen.result(&answer);
    let left_out = answer["groups_left_out"].as_u64().unwrap_or(0);
    if left_out > 0 {
        screen.note(format!("{left_out} groups of too few people are not shown"));
    }
    incomplete_tables(&answer).for_each(|warning| screen.note(warning));
    let problem = if answer["truncated"] == true {
        format!(
            "{}: the result is truncated; add a LIMIT, filter or aggregate",
            ErrorCode::QueryLimit
        )
    } else if answer["is_fresh"] == false {
        format!("{}: {BEHIND}", ErrorCode::Inconsistent)
    } else {
        return Ok(());
    };
    screen.note(problem);
    Err(Failure::Checked)
}

/// The reason why a result that is not fresh is an error.
pub(super) const BEHIND: &str = "the lake has not caught up with acknowledged writes; retry later";

/// A warning for each table of a result that lacks rows.
pub(super) fn incomplete_tables(answer: &Value) -> impl Iterator<Item = String> {
    let tables = answer["incomplete_tables"].as_array().into_iter().flatten();
    tables.map(|table| format!("rows are missing from {}: see lake_error", plain(table)))
}

fn show(screen: &Screen, answer: &Value) {
    let columns = answer["columns"].as_array().map_or(&[][..], Vec::as_slice);
    let names: Vec<&str> =
        columns.iter().map(|column| column["name"].as_str().unwrap_or_default()).collect();
    let rows = answer["rows"].as_array().map_or(&[][..], Vec::as_slice);
    let mut table = Table::new(&names);
    for row in rows {
        table.row(row.as_array().into_iter().flatten().map(plain));
    }
    table.print(screen);
    let more = if answer["truncated"] == true { " (there are more)" } else { "" };
    screen.say(format!("{} rows{more}, at version {}", rows.len(), answer["version"]));
}
