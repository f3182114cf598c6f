//! Decodes a table file: character set, separator, header and any preamble that spreadsheets add.

use std::collections::{BTreeMap, BTreeSet};

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};
use schema_conversion::Refusal;
use schema_conversion::delimited::{self, RowFault, split_line};
use schema_types::error_code::ErrorCode;

use crate::COLUMNS_MAX;
use crate::mapping::Mapping;

/// Candidate separators, used if the mapping specifies none.
const SEPARATORS: [u8; 4] = [b';', b',', b'\t', b'|'];

/// Maximum number of missing columns listed in an error.
const NAMED_MAX: usize = 10;

/// A decoded table.
pub(crate) struct Table {
    pub(crate) text: String,
    pub(crate) separator: u8,
    /// Number of lines before the first data row, including the header.
    pub(crate) lines_above: usize,
    /// Where the first row starts in the text.
    body_start: usize,
    /// The number of cells in the header.
    pub(crate) width: usize,
    /// Column indices by lower-case column name.
    pub(crate) columns: BTreeMap<String, usize>,
}

impl Table {
    /// # Errors
    /// Fails if the header is invalid or lacks a column that the mapping uses.
    pub(crate) fn open(bytes: &[u8], mapping: &Mapping) -> Result<Self, Refusal> {
        let text = text(bytes);
        let mut lines_above = mapping.lines_above;
        let mut rest = text.as_str();
        for _ in 0..lines_above.min(text.len()) {
            rest = split_line(rest).1;
        }
        let (mut first, mut rest) = split_line(rest);
        let mut separator = mapping.separator;
        // Spreadsheets may declare the separator in a `sep=` line.
        if let Some(stated) = first.strip_prefix("sep=") {
            separator = separator.or(stated.bytes().next());
            (first, rest) = split_line(rest);
            lines_above += 1;
        }
        let count = |byte: &u8| first.bytes().filter(|one| one == byte).count();
        let most = SEPARATORS.into_iter().rev().max_by_key(count).unwrap_or(b',');
        let separator = separator.unwrap_or(most);
        lines_above += 1;
        let refuse =
            |code, reason: String| Refusal::new(code, format!("row {lines_above}"), reason);
        let header = delimited::rows(first, separator, COLUMNS_MAX, |_| false).next();
        let names =
            header.map_or(Ok(Vec::new()), |row| row.cells).map_err(|fault| match fault {
                RowFault::UnclosedQuote => refuse(ErrorCode::FileUnreadable, fault.to_string()),
                RowFault::TooManyCells => refuse(
                    ErrorCode::FileTooLarge,
                    format!("a table has at most {COLUMNS_MAX} columns"),
                ),
            })?;
        let mut columns = BTreeMap::new();
        for (at, name) in names.iter().enumerate() {
            let name = name.trim().to_lowercase();
            if columns.contains_key(&name) && mapping.columns().any(|used| used == name) {
                let reason = format!("the header has more than one column \"{name}\"; rename one");
                return Err(refuse(ErrorCode::FileUnreadable, reason));
            }
            columns.insert(name, at);
        }
        let missing: BTreeSet<&str> =
            mapping.columns().filter(|name| !columns.contains_key(*name)).collect();
        if !missing.is_empty() {
            let names = missing.into_iter().take(NAMED_MAX).collect::<Vec<_>>().join("\", \"");
            let reason = format!("the table is missing columns that the mapping uses: \"{names}\"");
            return Err(refuse(ErrorCode::FileMissing, reason));
        }
        let (body_start, width) = (text.len() - rest.len(), names.len());
        Ok(Self { text, separator, lines_above, body_start, width, columns })
    }

    /// Returns the text from the first data row onwards.
    pub(crate) fn body(&self) -> &str {
        &self.text[self.body_start..]
    }

    /// Returns the text before the first data row.
    pub(crate) fn head(&self) -> &str {
        &self.text[..self.body_start]
    }
}

/// Decodes the file. Text that has no byte-order mark and is not valid UTF-8 is assumed to be
/// Windows-1252.
fn text(bytes: &[u8]) -> String {
    if let Some((encoding, mark)) = Encoding::for_bom(bytes) {
        let rest = bytes.get(mark..).unwrap_or_default();
        return encoding.decode_without_bom_handling(rest).0.into_owned();
    }
    let (text, has_errors) = UTF_8.decode_without_bom_handling(bytes);
    if has_errors {
        return WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned();
    }
    text.into_owned()
}
