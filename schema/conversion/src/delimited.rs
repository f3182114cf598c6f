//! Parses delimited text (CSV, <https://www.rfc-editor.org/rfc/rfc4180>). Every line belongs to
//! exactly one row, and a row has either its cells or a fault (LOSS-1).
//!
//! A quoted cell may contain line breaks, so a typical CSV library reads everything after a stray
//! quotation mark as one cell. This parser detects that case, reports the affected row and resumes
//! at the next row.

use std::borrow::Cow;

/// The cells of a row.
pub type Cells<'a> = Vec<Cow<'a, str>>;

/// The reason why a row could not be parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RowFault {
    /// A quoted cell is never closed, or is closed only in a later row.
    #[error("a quotation mark is not closed; close it, or double it inside a quoted cell")]
    UnclosedQuote,
    /// The row has values after the last column, so its other values may be shifted.
    #[error("the row has more cells than the header; quote cells that contain the separator")]
    TooManyCells,
}

/// One row.
pub struct Row<'a> {
    /// The 1-based number of the row's first line.
    pub line: usize,
    /// The text of the row, including the line ending.
    pub text: &'a str,
    /// The cells, at most one per column.
    pub cells: Result<Cells<'a>, RowFault>,
}

/// An iterator over the non-empty rows of a text.
pub struct Rows<'a, F> {
    rest: &'a str,
    line: usize,
    separator: u8,
    columns: usize,
    is_row: F,
}

/// Parses rows of up to `columns` cells. `is_row` decides whether the cells of a line are plausible
/// as a row of this table. Such a line is never treated as the continuation of a quoted cell.
pub const fn rows<F: Fn(&[&str]) -> bool>(
    text: &str,
    separator: u8,
    columns: usize,
    is_row: F,
) -> Rows<'_, F> {
    Rows { rest: text, line: 1, separator, columns, is_row }
}

/// Splits off the first line, including its ending (LF, CRLF or CR).
#[must_use]
pub fn split_line(text: &str) -> (&str, &str) {
    let end = text.find(['\r', '\n']).unwrap_or(text.len());
    let ending = if text[end..].starts_with("\r\n") { 2 } else { usize::from(end < text.len()) };
    text.split_at(end + ending)
}

/// Returns the lines of a text, including their endings.
pub fn lines(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let (line, rest) = split_line(text);
        text = rest;
        (!line.is_empty()).then_some(line)
    })
}

impl<'a, F: Fn(&[&str]) -> bool> Iterator for Rows<'a, F> {
    type Item = Row<'a>;

    fn next(&mut self) -> Option<Row<'a>> {
        while !self.rest.is_empty() {
            let (length, cells) = match self.record() {
                Some((length, cells)) if !self.contains_rows(&self.rest[..length]) => {
                    (length, cells)
                }
                Some(_) | None => (self.until_next_row(), Err(RowFault::UnclosedQuote)),
            };
            let (text, rest) = self.rest.split_at(length);
            let line = self.line;
            (self.rest, self.line) = (rest, line + lines(text).count());
            if !cells.as_ref().is_ok_and(|cells| cells.iter().all(|cell| cell.trim().is_empty())) {
                return Some(Row { line, text, cells });
            }
        }
        None
    }
}

impl<'a, F: Fn(&[&str]) -> bool> Rows<'a, F> {
    /// Returns the length and cells of the next record, or `None` if its quotation marks are
    /// unbalanced.
    fn record(&self) -> Option<(usize, Result<Cells<'a>, RowFault>)> {
        let (mut rest, mut cells) = (self.rest, Vec::new());
        let (mut has_surplus, mut is_multiline) = (false, false);
        loop {
            let (cell, after) = cell(rest, self.separator)?;
            is_multiline |= cell.contains(['\r', '\n']);
            if cells.len() < self.columns {
                cells.push(cell);
            } else {
                has_surplus |= !cell.trim().is_empty();
            }
            if has_surplus && is_multiline {
                return None;
            }
            if after.as_bytes().first() != Some(&self.separator) {
                let length = self.rest.len() - split_line(after).1.len();
                let cells = if has_surplus { Err(RowFault::TooManyCells) } else { Ok(cells) };
                return Some((length, cells));
            }
            rest = after.get(1..)?;
        }
    }

    /// Returns whether a multi-line record is really several rows between two stray quotation
    /// marks.
    fn contains_rows(&self, record: &str) -> bool {
        let (first, rest) = split_line(record);
        if rest.is_empty() {
            return false;
        }
        // If the first line has too few cells, the line break is in an early cell. The last line
        // then holds most of this row's own cells and looks like a row, so it is not checked.
        let is_first_complete = self.plain_cells(first).len() >= self.columns;
        let count = lines(rest).count() - usize::from(!is_first_complete);
        lines(rest).take(count).any(|line| (self.is_row)(&self.plain_cells(line)))
    }

    /// Returns the length of the next line plus any following lines that are not rows.
    fn until_next_row(&self) -> usize {
        let (first, rest) = split_line(self.rest);
        let attached = lines(rest).take_while(|line| !(self.is_row)(&self.plain_cells(line)));
        first.len() + attached.map(str::len).sum::<usize>()
    }

    /// Splits a single line into cells. If its quotation marks are unbalanced, every separator ends
    /// a cell.
    fn plain_cells(&self, line: &'a str) -> Vec<&'a str> {
        let (mut rest, mut cells) = (line.trim_end_matches(['\r', '\n']), Vec::new());
        while cells.len() <= self.columns {
            let paired = cell(rest, self.separator).map(|(_, after)| rest.len() - after.len());
            let end = paired.unwrap_or_else(|| cell_end(rest, self.separator));
            cells.push(rest[..end].trim().trim_matches('"'));
            let Some(after) = rest.get(end + 1..) else { break };
            rest = after;
        }
        cells
    }
}

fn cell_end(text: &str, separator: u8) -> usize {
    let is_end = |byte: u8| byte == separator && byte.is_ascii() || matches!(byte, b'\r' | b'\n');
    text.bytes().position(is_end).unwrap_or(text.len())
}

/// Returns the first cell of a text and the remainder, or `None` if the cell's quotation mark is
/// not closed.
fn cell(text: &str, separator: u8) -> Option<(Cow<'_, str>, &str)> {
    let Some(inner) = text.strip_prefix('"') else {
        let (cell, after) = text.split_at(cell_end(text, separator));
        return Some((Cow::Borrowed(cell), after));
    };
    let mut close = inner.find('"')?;
    while inner[close + 1..].starts_with('"') {
        close += 2 + inner[close + 2..].find('"')?;
    }
    let (quoted, after) = (&inner[..close], &inner[close + 1..]);
    let (trailing, after) = after.split_at(cell_end(after, separator));
    // `"5" tall` is one cell, but a quotation mark in the middle of a later cell does not close
    // this one.
    if !trailing.trim().is_empty() && cell_end(quoted, separator) < quoted.len() {
        return None;
    }
    if trailing.is_empty() && !quoted.contains('"') {
        return Some((Cow::Borrowed(quoted), after));
    }
    Some((Cow::Owned(quoted.replace("\"\"", "\"") + trailing), after))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses rows of `number,note,value` and formats each as its line number and its cells or
    /// fault.
    fn read(text: &str) -> Vec<String> {
        let is_row = |cells: &[&str]| cells.len() > 1 && cells[0].parse::<u32>().is_ok();
        let show = |row: Row<'_>| match row.cells {
            Ok(cells) => format!("{} {}", row.line, cells.join("|")),
            Err(fault) => format!("{} {fault:?} {}", row.line, row.text.trim_end()),
        };
        rows(text, b',', 3, is_row).map(show).collect()
    }

    #[test]
    fn well_formed_rows_are_read() {
        let text = "1,\"a,\"\"b\"\"\",c\r\n\r\n,,\n2,\"two\nlines\",d,,\r3,5'3\",\"5\" tall";
        assert_eq!(read(text), ["1 1|a,\"b\"|c", "4 2|two\nlines|d", "6 3|5'3\"|5 tall"]);
    }

    #[test]
    fn a_stray_quote_affects_only_its_own_row_loss_1() {
        let cases: [(&str, &[&str]); 7] = [
            ("1,a,\"b\n2,c,d\n", &["1 UnclosedQuote 1,a,\"b", "2 2|c|d"]),
            ("1,a,\"b\n2,\"c\",d", &["1 UnclosedQuote 1,a,\"b", "2 2|c|d"]),
            ("1,a,\"b\n2,c,5'3\"\n", &["1 UnclosedQuote 1,a,\"b", "2 2|c|5'3\""]),
            ("1,\"a,b\n2,c\",d\n", &["1 UnclosedQuote 1,\"a,b", "2 2|c\"|d"]),
            ("1,a,\"b\nmore\n2,c,d", &["1 UnclosedQuote 1,a,\"b\nmore", "3 2|c|d"]),
            ("\"1\",\"a,\"b\"\n2,c,d", &["1 UnclosedQuote \"1\",\"a,\"b\"", "2 2|c|d"]),
            ("1,a,b,c\n2,c,\"d", &["1 TooManyCells 1,a,b,c", "2 UnclosedQuote 2,c,\"d"]),
        ];
        for (text, expected) in cases {
            assert_eq!(read(text), expected, "{text}");
        }
    }
}
