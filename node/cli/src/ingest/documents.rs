//! Splits a JSON stream into documents, which may be one per line, pretty-printed, in an array or
//! concatenated. A malformed document is returned as one item so that the node can report the
//! error, and the remaining documents are still read. This module is independent of FHIR.

use std::io::{self, BufRead};

/// An item read from the stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Piece {
    /// A document and the zero-based line on which it starts. It may be malformed.
    Document { line: u64, bytes: Vec<u8> },
    /// A syntax error between documents.
    Fault { line: u64, reason: &'static str },
}

const LIST_COMMA: &str = "trailing comma after the last resource of the list";
const LIST_COMMA_TWICE: &str = "expected a resource in the list, found a comma";
const LIST_NO_COMMA: &str = "a comma is missing between two resources of the list";
const LIST_NO_END: &str = "the list of resources has no closing bracket";
const LOOSE_COMMA: &str = "unexpected comma after the resource: write one resource per line \
    without commas, or a list in [ ]";

/// The parser's position in a top-level array of documents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum List {
    /// Not inside an array.
    Outside,
    /// Directly after the opening `[`.
    Begun,
    Document,
    Comma,
}

/// Splits a stream into documents, buffering one document at a time.
pub(crate) struct Documents<'a> {
    input: &'a mut dyn BufRead,
    /// The maximum number of bytes buffered per document. It exceeds the node's limit, so that the
    /// node reports oversized documents.
    bytes_max: usize,
    line: u64,
    /// The indentation of the current line, or `None` after its first non-whitespace byte.
    indent: Option<usize>,
    list: List,
    held: Vec<u8>,
    held_line: u64,
    held_indent: usize,
    /// The brackets that are open in the document.
    open: Vec<u8>,
    in_string: bool,
    is_escaped: bool,
    /// The last non-whitespace byte of the document.
    last: u8,
    /// Whether the document is malformed. It then extends to the start of the next document.
    is_damaged: bool,
    found: Vec<Piece>,
    /// Whether any document was inside an array.
    has_list: bool,
}

impl<'a> Documents<'a> {
    pub(crate) fn new(input: &'a mut dyn BufRead, bytes_max: usize) -> Self {
        Self {
            input,
            bytes_max,
            line: 0,
            indent: Some(0),
            list: List::Outside,
            held: Vec::new(),
            held_line: 0,
            held_indent: 0,
            open: Vec::new(),
            in_string: false,
            is_escaped: false,
            last: 0,
            is_damaged: false,
            found: Vec::new(),
            has_list: false,
        }
    }

    /// Returns whether any document so far was inside an array.
    pub(crate) const fn has_list(&self) -> bool {
        self.has_list
    }

    /// Returns the next items in order, or an empty vector at the end of the stream.
    ///
    /// # Errors
    /// Fails if the stream cannot be read.
    pub(crate) fn next(&mut self) -> io::Result<Vec<Piece>> {
        while self.found.is_empty() {
            let buffer = self.input.fill_buf()?;
            if buffer.is_empty() {
                self.end();
                break;
            }
            let buffer = buffer.to_vec();
            buffer.iter().for_each(|byte| self.byte(*byte));
            self.input.consume(buffer.len());
        }
        Ok(std::mem::take(&mut self.found))
    }

    fn end(&mut self) {
        self.emit_document();
        if self.list != List::Outside {
            self.fault(LIST_NO_END);
            self.list = List::Outside;
        }
    }

    fn byte(&mut self, byte: u8) {
        if !self.open.is_empty() || self.is_damaged {
            self.scan_inside_document(byte);
        } else {
            self.scan_between_documents(byte);
        }
        match byte {
            b'\n' => (self.line, self.indent) = (self.line + 1, Some(0)),
            b' ' | b'\t' => self.indent = self.indent.map(|indent| indent + 1),
            _ => self.indent = None,
        }
    }

    /// Handles a byte between documents. The previous document stays buffered until the next token
    /// is seen.
    fn scan_between_documents(&mut self, byte: u8) {
        match byte {
            b' ' | b'\t' | b'\r' | b'\n' => {
                if !self.held.is_empty() && self.held.len() < self.bytes_max {
                    self.held.push(byte);
                }
            }
            // A byte-order mark, or the separator of JSON text sequences (RFC 7464).
            0xEF | 0xBB | 0xBF | 0x1E => self.emit_document(),
            b',' => self.comma(),
            b'[' if self.list == List::Outside => {
                self.emit_document();
                self.list = List::Begun;
            }
            b']' if self.list != List::Outside => {
                self.emit_document();
                if self.list == List::Comma {
                    self.fault(LIST_COMMA);
                }
                self.list = List::Outside;
            }
            _ => self.begin(byte),
        }
    }

    fn comma(&mut self) {
        match self.list {
            List::Outside => {
                self.held.clear();
                self.fault(LOOSE_COMMA);
            }
            List::Document => {
                self.emit_document();
                self.list = List::Comma;
            }
            List::Begun | List::Comma => self.fault(LIST_COMMA_TWICE),
        }
    }

    fn begin(&mut self, byte: u8) {
        self.emit_document();
        if self.list == List::Document {
            self.fault(LIST_NO_COMMA);
        }
        if self.list != List::Outside {
            (self.list, self.has_list) = (List::Document, true);
        }
        (self.held_line, self.held_indent) = (self.line, self.indent.unwrap_or(usize::MAX));
        (self.in_string, self.is_escaped) = (false, false);
        // A bare word or number is not a document. It extends to the end of the line.
        self.is_damaged = !matches!(byte, b'{' | b'[');
        self.scan_inside_document(byte);
    }

    fn scan_inside_document(&mut self, byte: u8) {
        let is_first = self.indent.is_some_and(|indent| indent <= self.held_indent);
        if byte == b'{' && is_first && self.held_line < self.line && !self.may_nest() {
            // A new document starts where no nested object is allowed, so the current document is
            // truncated.
            self.open.clear();
            self.is_damaged = false;
            self.begin(byte);
            return;
        }
        if self.held.len() < self.bytes_max {
            self.held.push(byte);
        }
        if self.is_damaged {
            let is_word = self.open.is_empty() && self.held_line == self.line;
            self.is_damaged = !(is_word && matches!(byte, b'\n'));
            return;
        }
        if self.in_string {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' => self.is_escaped = true,
                b'"' => self.in_string = false,
                b'\n' => self.is_damaged = true,
                _ => {}
            }
        } else {
            match byte {
                b'"' => self.in_string = true,
                b'{' | b'[' => self.open.push(byte),
                b'}' | b']' => {
                    self.open.pop();
                }
                _ => {}
            }
        }
        if !byte.is_ascii_whitespace() {
            self.last = byte;
        }
    }

    /// Returns whether a nested object can start at this position in the document.
    fn may_nest(&self) -> bool {
        match self.open.last() {
            _ if self.is_damaged => false,
            Some(b'[') => matches!(self.last, b'[' | b','),
            Some(_) => self.last == b':',
            None => false,
        }
    }

    fn emit_document(&mut self) {
        let bytes = std::mem::take(&mut self.held);
        self.open.clear();
        if !bytes.is_empty() {
            self.found.push(Piece::Document { line: self.held_line, bytes });
        }
    }

    fn fault(&mut self, reason: &'static str) {
        self.found.push(Piece::Fault { line: self.line, reason });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the documents (without trailing whitespace) and the errors, each with its line
    /// number.
    fn read(text: &str) -> Vec<(u64, String)> {
        // A tiny buffer checks that parsing does not depend on read boundaries.
        let mut input = io::BufReader::with_capacity(3, text.as_bytes());
        let mut documents = Documents::new(&mut input, 1_000);
        let mut found = Vec::new();
        loop {
            let pieces = documents.next().unwrap();
            if pieces.is_empty() {
                return found;
            }
            found.extend(pieces.into_iter().map(|piece| match piece {
                Piece::Document { line, bytes } => {
                    (line, String::from_utf8(bytes).unwrap().trim_end().to_owned())
                }
                Piece::Fault { line, reason } => (line, format!("fault: {reason}")),
            }));
        }
    }

    #[test]
    fn documents_are_split_regardless_of_formatting() {
        let (one, two) = (r#"{"a":"}\"{"}"#, "{\n  \"b\": [\n    { \"c\": 1 }\n  ]\n}");
        let cases = [
            (format!("{one}\n{one}\n"), vec![(0, one), (1, one)]),
            (format!("\u{feff}{one}\r\n\r\n{one}"), vec![(0, one), (2, one)]),
            (format!("{two}\n{two}"), vec![(0, two), (5, two)]),
            (format!("{one}{two}{one}"), vec![(0, one), (0, two), (4, one)]),
            (format!("[{one},{one}]"), vec![(0, one), (0, one)]),
            (format!("[\n{two},\n{one}\n]\n"), vec![(1, two), (6, one)]),
            (format!("{one}\n\u{feff}[{one}]\n[]\n"), vec![(0, one), (1, one)]),
            (format!("\u{1e}{one}\n\u{1e}{one}\n"), vec![(0, one), (1, one)]),
            (" \n\t\n".to_owned(), vec![]),
        ];
        for (text, expected) in cases {
            let expected: Vec<_> =
                expected.into_iter().map(|(line, text)| (line, text.to_owned())).collect();
            assert_eq!(read(&text), expected, "{text}");
        }
    }

    #[test]
    fn malformed_document_does_not_affect_other_documents() {
        let cases = [
            ("{\"a\":1\n{\"b\":2}\n", vec![(0, "{\"a\":1"), (1, "{\"b\":2}")]),
            ("{\"a\":1,\n{\"b\":2}\n", vec![(0, "{\"a\":1,"), (1, "{\"b\":2}")]),
            ("{\"a\":\"x\n{\"b\":2}\n", vec![(0, "{\"a\":\"x"), (1, "{\"b\":2}")]),
            ("{\n \"a\":\"x\n}\n{\"b\":2}", vec![(0, "{\n \"a\":\"x\n}"), (3, "{\"b\":2}")]),
            ("{\"a\":1,}\n{\"b\":2}", vec![(0, "{\"a\":1,}"), (1, "{\"b\":2}")]),
            ("oops {\n{\"b\":2}", vec![(0, "oops {"), (1, "{\"b\":2}")]),
            ("{\"a\":1", vec![(0, "{\"a\":1")]),
        ];
        for (text, expected) in cases {
            let expected: Vec<_> =
                expected.into_iter().map(|(line, text)| (line, text.to_owned())).collect();
            assert_eq!(read(text), expected, "{text}");
        }
    }

    #[test]
    fn misplaced_commas_are_reported() {
        let fault = |line: u64, reason: &str| (line, format!("fault: {reason}"));
        let one = (0, "{}".to_owned());
        assert_eq!(read("{},\n{},\n"), [fault(0, LOOSE_COMMA), fault(1, LOOSE_COMMA)]);
        assert_eq!(read("[{},\n]"), [one.clone(), fault(1, LIST_COMMA)]);
        assert_eq!(read("[{},,{}]"), [one.clone(), fault(0, LIST_COMMA_TWICE), one.clone()]);
        assert_eq!(read("[{}\n{}]")[1], fault(1, LIST_NO_COMMA));
        assert_eq!(read("[{}"), [one, fault(0, LIST_NO_END)]);
    }

    #[test]
    fn oversized_document_is_truncated() {
        let text = format!("{{\"a\":\"{}\"}}\n{{}}", "x".repeat(5_000));
        let found = read(&text);
        assert_eq!((found[0].1.len(), found[1].1.as_str()), (1_000, "{}"));
    }
}
