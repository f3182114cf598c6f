//! Output for spreadsheets and maps: CSV that is protected against formula injection.

use serde_json::Value;

use crate::screen::{Table, output_bytes};

/// Quotes a text cell, escaping it so that no spreadsheet interprets it as a formula.
fn cell(text: &str) -> String {
    let is_formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    format!("\"{}{}\"", if is_formula { "'" } else { "" }, text.replace('"', "\"\""))
}

fn line(cells: impl Iterator<Item = String>) -> String {
    let mut line = cells.collect::<Vec<_>>().join(",");
    line.push_str("\r\n");
    line
}

/// Formats a header line and the rows as CSV.
fn csv(columns: &[&str], rows: &[Vec<Value>]) -> String {
    let mut text = String::from("\u{feff}");
    text.push_str(&line(columns.iter().map(|name| cell(name))));
    for row in rows {
        text.push_str(&line(row.iter().map(|value| match value {
            Value::Null => String::new(),
            Value::String(text) => cell(text),
            Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
                value.to_string()
            }
        })));
    }
    text
}

/// Writes the rows to standard output as CSV.
pub(super) fn write(columns: &[&str], rows: &[Vec<Value>]) {
    output_bytes(csv(columns, rows).as_bytes());
}

/// Formats the rows as a table for the terminal.
pub(super) fn table(columns: &[&str], rows: &[Vec<Value>]) -> Table {
    let names: Vec<String> = columns.iter().map(|name| name.replace('_', " ")).collect();
    let mut table = Table::new(&names.iter().map(String::as_str).collect::<Vec<_>>());
    rows.iter().for_each(|row| table.row(row.iter().map(super::formatting::plain)));
    table
}

/// Converts each row to a JSON object.
pub(super) fn objects(columns: &[&str], rows: &[Vec<Value>]) -> Vec<Value> {
    let object = |row: &Vec<Value>| {
        let members = columns.iter().map(|name| (*name).to_owned()).zip(row.iter().cloned());
        Value::Object(members.collect())
    };
    rows.iter().map(object).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_text_becomes_a_formula() {
        let rows = [vec![json!("=1+1"), json!(-3)], vec![json!(null), json!("a \"b\"")]];
        let expected = "\u{feff}\"a\",\"b\"\r\n\"'=1+1\",-3\r\n,\"a \"\"b\"\"\"\r\n";
        assert_eq!(csv(&["a", "b"], &rows), expected);
    }
}
