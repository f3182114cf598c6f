//! Formats query results as CSV for spreadsheets, with protection against formula injection.
//!
//! Only text is quoted, so that a reader can distinguish the postal code `"01234"` from a number,
//! and an empty string from null. A `csv::Writer` chooses quotes by content instead of by type, so
//! text cells are quoted separately.

use csv::{QuoteStyle, Terminator, WriterBuilder};
use serde_json::Value;

/// Marks the text as UTF-8 for spreadsheets.
const BYTE_ORDER_MARK: &str = "\u{feff}";
const LINE_END: &str = "\r\n";
/// A writer lives for one record and writes to memory, so a small buffer is enough.
const BUFFER_BYTES: usize = 256;

/// Formats a header line and the rows as CSV.
#[must_use]
pub fn to_csv(columns: &[&str], rows: &[Vec<Value>]) -> String {
    let mut text = String::from(BYTE_ORDER_MARK);
    text += &record(QuoteStyle::Always, columns.iter().copied().map(escape_formula));
    for row in rows {
        if matches!(row[..], [Value::Null]) {
            // The writer would produce `""`, which denotes an empty string.
            text += LINE_END;
        } else {
            text += &record(QuoteStyle::Never, row.iter().map(cell));
        }
    }
    text
}

fn cell(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => {
            record(QuoteStyle::Always, [escape_formula(text)]).trim_end_matches(LINE_END).to_owned()
        }
        Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_) => value.to_string(),
    }
}

/// Prefixes an apostrophe to text that a spreadsheet would interpret as a formula.
fn escape_formula(text: &str) -> String {
    let is_formula = text.starts_with(['=', '+', '-', '@', '\t', '\r']);
    if is_formula { format!("'{text}") } else { text.to_owned() }
}

fn record(style: QuoteStyle, fields: impl IntoIterator<Item = String>) -> String {
    let mut writer = WriterBuilder::new()
        .quote_style(style)
        .terminator(Terminator::CRLF)
        .buffer_capacity(BUFFER_BYTES)
        .from_writer(Vec::new());
    writer.write_record(fields).expect("writing to memory cannot fail");
    let bytes = writer.into_inner().expect("writing to memory cannot fail");
    String::from_utf8(bytes).expect("the fields are UTF-8")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn no_text_becomes_a_formula() {
        let rows = [vec![json!("=1+1"), json!(-3)], vec![json!(null), json!("a \"b\"")]];
        let expected = "\u{feff}\"a\",\"'@b\"\r\n\"'=1+1\",-3\r\n,\"a \"\"b\"\"\"\r\n";
        assert_eq!(to_csv(&["a", "@b"], &rows), expected);
    }

    #[test]
    fn only_text_is_quoted() {
        let values = [json!("01234"), json!(""), json!(null), json!(true), json!("a,\r\n")];
        let expected = "\u{feff}\"a\"\r\n\"01234\"\r\n\"\"\r\n\r\ntrue\r\n\"a,\r\n\"\r\n";
        assert_eq!(to_csv(&["a"], &values.map(|value| vec![value])), expected);
    }
}
