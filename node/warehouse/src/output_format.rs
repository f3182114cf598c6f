//! Output formats for query results.

#![expect(clippy::wildcard_enum_match_arm, reason = "JSON has a fixed set of value types")]

use node_lake::sql::protocol::Answer;
use node_lake::sql::spreadsheet::to_csv;
use serde_json::{Map, Value};

/// The output format of a query result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutputFormat {
    /// Aligned columns, for reading in a terminal.
    Table,
    /// CSV, for spreadsheets.
    Csv,
    /// A JSON array with one object per row.
    Json,
}

impl OutputFormat {
    /// Renders a result in this format.
    #[must_use]
    pub fn render(self, answer: &Answer) -> String {
        match self {
            Self::Table => table(answer),
            Self::Csv => csv(answer),
            Self::Json => json(answer),
        }
    }
}

fn to_plain_text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.replace(['\n', '\r', '\t'], " "),
        other => other.to_string(),
    }
}

fn table(answer: &Answer) -> String {
    let names = answer.columns.iter().map(|column| column.name.clone()).collect();
    let rows = answer.rows.iter().map(|row| row.iter().map(to_plain_text).collect());
    let lines: Vec<Vec<String>> = std::iter::once(names).chain(rows).collect();
    let width = |at: usize| {
        lines.iter().filter_map(|line| line.get(at)).map(|cell| cell.chars().count()).max()
    };
    let widths: Vec<usize> =
        (0..answer.columns.len()).map(|at| width(at).unwrap_or_default()).collect();
    let is_number =
        |at: usize| answer.rows.iter().filter_map(|row| row.get(at)).all(|cell| !cell.is_string());
    let numbers: Vec<bool> = (0..widths.len()).map(is_number).collect();
    let mut text = String::new();
    for (number, line) in lines.iter().enumerate() {
        let cells = line.iter().zip(&widths).zip(&numbers).map(|((cell, width), is_number)| {
            if *is_number { format!("{cell:>width$}") } else { format!("{cell:<width$}") }
        });
        text.push_str(cells.collect::<Vec<_>>().join("  ").trim_end());
        text.push('\n');
        if number == 0 {
            let rules: Vec<String> = widths.iter().map(|width| "-".repeat(*width)).collect();
            text.push_str(&rules.join("  "));
            text.push('\n');
        }
    }
    text
}

fn csv(answer: &Answer) -> String {
    let columns: Vec<&str> = answer.columns.iter().map(|column| column.name.as_str()).collect();
    to_csv(&columns, &answer.rows)
}

fn json(answer: &Answer) -> String {
    let object = |row: &Vec<Value>| -> Value {
        let named = answer.columns.iter().zip(row);
        Value::Object(
            named
                .map(|(column, value)| (column.name.clone(), value.clone()))
                .collect::<Map<_, _>>(),
        )
    };
    let mut text = Value::Array(answer.rows.iter().map(object).collect()).to_string();
    text.push('\n');
    text
}

#[cfg(test)]
mod tests {
    use node_lake::sql::protocol::{Column, ResultColumnType};
    use serde_json::json;

    use super::*;

    fn answer() -> Answer {
        let column = |name: &str, holds| Column { name: name.to_owned(), holds };
        Answer {
            columns: vec![
                column("ward", ResultColumnType::Text),
                column("patients", ResultColumnType::Whole),
            ],
            rows: vec![vec![json!("=1+1"), json!(-3)], vec![json!(null), json!(12)]],
            ..Answer::default()
        }
    }

    #[test]
    fn csv_cells_are_not_interpreted_as_formulas() {
        let text = OutputFormat::Csv.render(&answer());
        assert_eq!(text, "\u{feff}\"ward\",\"patients\"\r\n\"'=1+1\",-3\r\n,12\r\n");
    }

    #[test]
    fn numbers_are_right_aligned() {
        let text = OutputFormat::Table.render(&answer());
        assert_eq!(text, "ward  patients\n----  --------\n=1+1        -3\n            12\n");
    }

    #[test]
    fn rows_are_objects() {
        let text = OutputFormat::Json.render(&answer());
        let expected = "[{\"ward\":\"=1+1\",\"patients\":-3},{\"ward\":null,\"patients\":12}]\n";
        assert_eq!(text, expected);
    }
}
