//! Bytes to rows of cells: character sets, separators, and empty rows.

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

use super::error::TableError;
use crate::limits::FILE_BYTES_MAX;

/// What separates cells: the most frequent in the first row.
const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];

/// A table in memory.
#[derive(Debug)]
pub(super) struct Grid {
    pub(super) names: Vec<String>,
    /// Each with its number; rows without any text are left out.
    pub(super) rows: Vec<(u64, csv::StringRecord)>,
}

impl Grid {
    pub(super) fn open(bytes: &[u8]) -> Result<Self, TableError> {
        if bytes.len() > FILE_BYTES_MAX {
            return Err(TableError::TooLarge { bytes: bytes.len() });
        }
        let text = text(bytes);
        // Spreadsheets can name the separator in a line of its own.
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
            // A quotation mark that is not closed makes one cell of the rows after it.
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

    /// The cells of a column, each with the number of its row.
    pub(super) fn column(&self, at: usize) -> impl Iterator<Item = (u64, &str)> {
        self.rows.iter().map(move |(row, cells)| (*row, cells.get(at).unwrap_or_default().trim()))
    }
}

/// The line on which a record begins. Its position is that of the empty lines above it.
fn line(text: &str, position: &csv::Position) -> u64 {
    let from = usize::try_from(position.byte()).unwrap_or(usize::MAX);
    let above = text.bytes().skip(from).take_while(|byte| matches!(byte, b'\r' | b'\n'));
    position.line() + above.filter(|byte| *byte == b'\n').map(|_| 1).sum::<u64>()
}

/// What is no UTF-8 and has no mark is from an older Windows.
fn text(bytes: &[u8]) -> String {
    if let Some((encoding, mark)) = Encoding::for_bom(bytes) {
        return encoding.decode_without_bom_handling(&bytes[mark..]).0.into_owned();
    }
    let (text, has_errors) = UTF_8.decode_without_bom_handling(bytes);
    if has_errors {
        return WINDOWS_1252.decode_without_bom_handling(bytes).0.into_owned();
    }
    text.into_owned()
}
