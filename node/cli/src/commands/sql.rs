//! `medulla sql`: SQL queries over a node's historical data.

use schema_types::error_code::ErrorCode;
use serde_json::{Value, json};

use super::formatting::plain;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Run SQL over all historical data
#[derive(Debug, Clone, clap::Args)]
#[command(
    after_help = "Examples:\n  medulla sql 'select unit, count(*) from stay group by unit'\n  \
        medulla sql 'select count(*) from observation' --json\n\nTables: patient, person, \
        encounter, stay, observation, fact_score, fact_alert,\nfact_census_hour, access, \
        model_result, view_NAME for each view, and measure_NAME('2026')\nand \
        registry_NAME('2026'). The result reflects every acknowledged write.\nExits with 1 if the \
        result is truncated or the lake is behind.\nFor live values see `medulla query`."
)]
pub struct SqlArguments {
    /// A single SELECT statement
    #[arg(value_name = "SELECT")]
    query: String,
    /// Query as of this version, as reported with an earlier result
    #[arg(long, value_name = "N")]
    at: Option<i64>,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the query fails or its result is truncated or stale.
pub async fn run(arguments: SqlArguments, screen: Screen) -> Result<(), Failure> {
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

/// The error message for a result that may lack acknowledged writes.
pub(super) const BEHIND: &str = "the lake has not caught up with acknowledged writes; retry later";

/// Returns a warning for each queried table from which some rows are missing.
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
