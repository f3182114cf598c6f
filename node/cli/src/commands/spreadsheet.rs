//! Output for spreadsheets and maps: CSV that is protected against formula injection.

use node_lake::sql::spreadsheet::to_csv;
use serde_json::Value;

use crate::screen::{Table, output_bytes};

/// Writes the rows to standard output as CSV.
pub(super) fn write(columns: &[&str], rows: &[Vec<Value>]) {
    output_bytes(to_csv(columns, rows).as_bytes());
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
