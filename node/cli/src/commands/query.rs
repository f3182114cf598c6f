//! `medulla query`: live queries over all patients, devices or facilities of a node.

use schema_api::query::{Column, Columns, NamedColumn, QueryAnswer, QueryRequest};
use serde_json::{Value, json};

use super::formatting::{plain, time};
use super::typed::read;
use crate::client::remote::Remote;
use crate::failure::Failure;
use crate::screen::{Screen, Table};

/// Number of decimal places in the table. `--json` has full precision.
const DECIMALS_SHOWN: usize = 3;

/// Run live queries over all patients, devices or facilities
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  medulla query 'news2 >= 7 and unit = \"ICU\" order by news2 desc limit 20'
  medulla query 'minutes_since(heart_rate) > 60 and in_hospital'
  medulla query 'select facility, unit, count(*), avg(heart_rate) from patients \
                 where in_hospital group by facility, unit'
  medulla query 'from devices where silent'")]
pub struct QueryArguments {
    /// A condition on patients, or select ... from patients, devices or facilities ...
    #[arg(value_name = "EXPR", required_unless_present = "columns")]
    text: Option<String>,
    /// List the available columns instead of running a query
    #[arg(long)]
    columns: bool,
    #[command(flatten)]
    remote: Remote,
}

/// Runs the command.
///
/// # Errors
///
/// Fails if the node is unreachable, rejects a request or returns an unexpected response.
pub async fn run(arguments: QueryArguments, screen: Screen) -> Result<(), Failure> {
    let api = arguments.remote.api("TREAT")?;
    if arguments.columns {
        let answer = api.get("/api/v1/query/columns".to_owned()).await?;
        print_columns(&screen, &read(&answer)?);
        screen.result(&answer);
        return Ok(());
    }
    let question = json!(QueryRequest { query: arguments.text.unwrap_or_default() });
    let answer = api.post("/api/v1/query".to_owned(), &question).await?;
    if !screen.is_json {
        show(&screen, &read(&answer)?);
    }
    screen.result(&answer);
    Ok(())
}

fn print_columns(screen: &Screen, known: &Columns) {
    let mut table = Table::new(&["of", "name", "also", "unit", "description"]);
    let of = [
        ("patients", &known.patients),
        ("devices", &known.devices),
        ("facilities", &known.facilities),
    ];
    for (kind, columns) in of {
        for NamedColumn { name, aliases, unit, about, words, .. } in columns.clone() {
            let words =
                if words.is_empty() { about } else { format!("{about}: {}", words.join(", ")) };
            table.row([kind.to_owned(), name, aliases.join(", "), unit, words]);
        }
    }
    table.print(screen);
}

fn show(screen: &Screen, answer: &QueryAnswer) {
    let head: Vec<&str> = answer.columns.iter().map(|column| column.name.as_str()).collect();
    let mut table = Table::new(&head);
    for row in &answer.rows {
        let cell = |column: &Column| {
            let value = row.get(&column.name).unwrap_or(&Value::Null);
            format_cell(screen, value, &column.holds)
        };
        table.row(answer.columns.iter().map(cell));
    }
    table.print(screen);
    screen.say(summary(answer));
    if !answer.complete {
        screen.note("older data is still being indexed: some entities are missing from the result");
    }
}

fn format_cell(screen: &Screen, value: &Value, holds: &str) -> String {
    match (holds, value) {
        ("time", Value::String(text)) => time(text),
        ("word", Value::String(word)) => screen.paint_band(word),
        ("number", Value::Number(number)) => match number.as_f64() {
            Some(number) if number.fract() != 0.0 => format_decimal(number),
            Some(_) | None => number.to_string(),
        },
        (_, value) => plain(value),
    }
}

fn format_decimal(number: f64) -> String {
    let text = format!("{number:.DECIMALS_SHOWN$}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

fn summary(answer: &QueryAnswer) -> String {
    let QueryAnswer { rows, matched, scanned, seconds, version, .. } = answer;
    let more = if answer.truncated { " (there are more)" } else { "" };
    let rows = rows.len();
    format!(
        "{rows} rows{more}; {matched} of {scanned} matched, in {seconds} s, at version {version}"
    )
}
