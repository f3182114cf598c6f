//! CSV output for spreadsheets ([RFC 4180](https://www.rfc-editor.org/rfc/rfc4180)).
//!
//! Text is always quoted and other values never are, so that a reader can distinguish `"007"` from
//! a number and empty text from null. A `csv::Writer` has one quoting style for all its fields, so
//! text cells are encoded first and then written to the record unchanged.

use csv::{QuoteStyle, Terminator, WriterBuilder};
use serde_json::Value;

/// Marks the file as UTF-8 for spreadsheets.
pub(crate) const BYTE_ORDER_MARK: &str = "\u{feff}";
const CRLF: &str = "\r\n";
/// Each writer encodes only one cell or record, so the default of 8 KiB would be wasted.
const BUFFER_BYTES: usize = 128;

/// Encodes a text cell, escaped so that spreadsheets do not interpret it as a formula.
pub(crate) fn text_cell(text: &str) -> String {
    let is_formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    let prefix = if is_formula { "'" } else { "" };
    let mut cell = encode(QuoteStyle::Always, &[format!("{prefix}{text}")]);
    cell.truncate(cell.len() - CRLF.len());
    cell
}

/// Encodes a value of a query result.
pub(crate) fn value_cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text_cell(text),
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

/// Builds a line, including its terminator, from encoded cells.
pub(crate) fn line(cells: impl IntoIterator<Item = String>) -> String {
    let cells: Vec<String> = cells.into_iter().collect();
    // The writer would encode a lone null as `""`, which means empty text.
    if cells.len() <= 1 && cells.iter().all(String::is_empty) {
        return CRLF.to_owned();
    }
    encode(QuoteStyle::Never, &cells)
}

fn encode(style: QuoteStyle, fields: &[String]) -> String {
    let mut writer = WriterBuilder::new()
        .quote_style(style)
        .terminator(Terminator::CRLF)
        .buffer_capacity(BUFFER_BYTES)
        .from_writer(Vec::new());
    writer.write_record(fields).expect("writing one record to memory cannot fail");
    let bytes = writer.into_inner().expect("flushing to memory cannot fail");
    String::from_utf8(bytes).expect("the fields are UTF-8 and the writer adds only ASCII")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn cells_are_quoted_and_formulas_are_escaped() {
        for (text, expected) in [
            ("ada", "\"ada\""),
            ("=1+1", "\"'=1+1\""),
            ("@SUM(A1)", "\"'@SUM(A1)\""),
            ("a\",b", "\"a\"\",b\""),
            ("a\r\n", "\"a\r\n\""),
        ] {
            assert_eq!(text_cell(text), expected);
        }
        let long = "ä\"".repeat(BUFFER_BYTES);
        assert_eq!(text_cell(&long), format!("\"{}\"", "ä\"\"".repeat(BUFFER_BYTES)));
    }

    #[test]
    fn only_text_is_quoted() {
        let values = [json!("007"), json!(-7), json!(""), Value::Null, json!(true)];
        assert_eq!(line(values.iter().map(value_cell)), "\"007\",-7,\"\",,true\r\n");
        assert_eq!(line([value_cell(&Value::Null)]), "\r\n");
    }
}
