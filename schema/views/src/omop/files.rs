//! Writes rows as the CSV files that OMOP loaders accept.

use std::io::Write;

use serde_json::Value;

use super::row::OmopRow;
use super::tables::table;

/// Writes the rows of one table, after a header with the official field names. Null is an empty
/// cell; dates are `2026-12-24` and times `2026-12-24 18:00:00`. Rows of other tables are skipped,
/// so the same rows can be passed for each table in turn. Writes nothing if `name` is not a table.
///
/// # Errors
/// Fails if the writer fails.
pub fn write_csv<'a>(
    name: &str,
    rows: impl IntoIterator<Item = &'a OmopRow>,
    writer: impl Write,
) -> Result<(), csv::Error> {
    let Some(table) = table(name) else { return Ok(()) };
    let mut writer = csv::Writer::from_writer(writer);
    writer.write_record(table.fields.iter().map(|field| field.name))?;
    for row in rows.into_iter().filter(|row| row.table == name) {
        writer.write_record(row.values.iter().map(|value| match value {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => {
                value.to_string()
            }
        }))?;
    }
    writer.flush()?;
    Ok(())
}
