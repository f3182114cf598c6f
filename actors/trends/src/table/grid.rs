//! Parses a file into rows of cells, handling character encodings, delimiters and empty rows.

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

use super::error::TableError;
use crate::limits::FILE_BYTES_MAX;

/// The candidate delimiters. The one that is most frequent in the first row is used.
const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];

/// A table in memory.
#[derive(Debug)]
pub(super) struct Grid {
    pub(super) names: Vec<String>,
    /// The data rows with their row numbers. Empty rows are skipped.
    pub(super) rows: Vec<(u64, csv::StringRecord)>,
}

impl Grid {
    pub(super) fn open(bytes: &[u8]) -> Result<Self, TableError> {
        if bytes.len() > FILE_BYTES_MAX {
            return Err(TableError::TooLarge { bytes: bytes.len() });
        }
        let text = decode_text(bytes);
        // Spreadsheets may declare the delimiter in a leading `sep=` line.
        let stated = text.strip_prefix("sep=").and_then(|rest| rest.bytes().next());
        let first = text.lines().find(|line| !line.trim().is_empty() && !line.starts_with("sep="));
        let first = first.unwrap_or_default();
        let count = |byte: &u8| first.bytes().filter(|one| one == byte).count();
        let most = SEPARATORS.into_iter().rev().max_by_key(count).unwrap_or(b',');
        let mut builder = csv::ReaderBuilder::new();
        builder.has_headers(false).flexible(true).delimiter(stated.unwrap_or(most));
        let mut rows = Vec::new();
        for record in builder.from_reader(text.as_bytes()).into_records() {
            let record = record.map_err(|error| TableError::Row {
                row: error.position().map_or(0, csv::Position::line),
            })?;
            let row = record.position().map_or(0, |position| line(&text, position));
            // Detect an unclosed quotation mark, which merges the following rows into one cell.
            let width =
                rows.first().map_or(usize::MAX, |(_, names): &(_, csv::StringRecord)| names.len());
            let is_row =
                |line: &str| line.split(char::from(stated.unwrap_or(most))).count() >= width;
            if record.iter().any(|cell| cell.lines().skip(1).any(is_row)) {
                return Err(TableError::Row { row });
            }
            let is_statement = row == 1 && stated.is_some();
            if !is_statement && record.iter().any(|cell| !cell.trim().is_empty()) {
                rows.push((row, record));
            }
        }
        if rows.len() < 2 {
            return Err(TableError::Empty);
        }
        let (_, names) = rows.remove(0);
        Ok(Self { names: names.iter().map(|name| name.trim().to_owned()).collect(), rows })
    }

    /// Returns the cells of a column with their row numbers.
    pub(super) fn column(&self, at: usize) -> impl Iterator<Item = (u64, &str)> {
        self.rows.iter().map(move |(row, cells)| (*row, cells.get(at).unwrap_or_default().trim()))
    }
}

/// Returns the line on which a record starts. The position reported by the CSV reader is before any
/// blank lines that precede the record, so those lines are added.
fn line(text: &str, position: &csv::Position) -> u64 {
    let from = usize::try_from(position.byte()).unwrap_or(usize::MAX);
    let above = text.bytes().skip(from).take_while(|byte| matches!(byte, b'\r' | b'\n'));
    position.line() + above.filter(|byte| *byte == b'\n').map(|_| 1).sum::<u64>()
}

/// Decodes the file. Input that has no byte order mark and is not valid UTF-8 is treated as
/// Windows-1252.
fn decode_text(bytes: &[u8]) -> String {
    if let Some((encoding, mark)) = Encoding::for_bom(bytes) {
        return encoding.decode_without_bom_handling(&bytes[mark..]).0.into_owned();
    }
    let (text, has_errors) = UTF_8.decode_without_bom_handling(bytes);
    if has_errors {
        return WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned();
    }
    text.into_owned()
}
