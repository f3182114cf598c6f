//! Splits an export of any size into smaller exports (parts) that fit in memory. A split is made
//! where the day or the record type changes, so that the values of one Observation remain in one
//! part. Blood pressures are collected separately, because systolic and diastolic records are far
//! apart in the file.

use std::io::{BufRead, Chain, Cursor, Error, Read, Result as IoResult};

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

use super::element::ROOT;
use super::record::PRESSURE;
use crate::limits::{
    EXPORT_PART_BYTES, EXPORT_PART_BYTES_MAX, PROLOG_BYTES_MAX, RECORD_BYTES_MAX, XML_DEPTH_MAX,
};

const END: &[u8] = b"</HealthData>\n";

/// An iterator over the parts of an Apple Health export, each a complete export for the same
/// person. Memory use is bounded regardless of the file size. If the file has an error, the
/// iterator yields the content before it, then the error, and then ends.
pub struct AppleHealthParts<R> {
    source: Source<R>,
    /// The root tag, the export date and the `Me` element, which are repeated in each part.
    head: Vec<u8>,
    part: Vec<u8>,
    pressures: Vec<u8>,
    /// Type and day of the last record.
    last: (Vec<u8>, Vec<u8>),
    failure: Option<Refusal>,
}

/// A reader over the bytes buffered while searching for the root, followed by the rest of the file.
type Export<R> = Reader<Metered<Chain<Cursor<Vec<u8>>, R>>>;

enum Source<R> {
    New(R),
    Open(Box<Export<R>>),
    Ended,
}

/// A child element of the root, with its original bytes.
#[derive(Default)]
struct Piece {
    bytes: Vec<u8>,
    name: Vec<u8>,
    kind: Vec<u8>,
    start: Vec<u8>,
}

impl<R> std::fmt::Debug for AppleHealthParts<R> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let held = self.part.len() + self.pressures.len();
        write!(formatter, "AppleHealthParts {{ {held} bytes held }}")
    }
}

impl<R: BufRead> AppleHealthParts<R> {
    /// Reads an `export.xml`.
    pub const fn new(export: R) -> Self {
        Self {
            source: Source::New(export),
            head: Vec::new(),
            part: Vec::new(),
            pressures: Vec::new(),
            last: (Vec::new(), Vec::new()),
            failure: None,
        }
    }

    fn fail(&mut self, code: ErrorCode, reason: &str) {
        self.source = Source::Ended;
        self.failure = Some(Refusal::new(code, "HealthData", reason));
    }

    /// Skips the DTD and reads the root tag.
    fn open(&mut self, mut export: R) {
        let mut prolog = Vec::new();
        let root = loop {
            let found = prolog.windows(ROOT.len()).position(|some| some == ROOT.as_bytes());
            if let Some(root) = found {
                break root;
            }
            let before = prolog.len();
            let read = export.by_ref().take(1 << 16).read_to_end(&mut prolog);
            if read.is_err() || prolog.len() == before || before > PROLOG_BYTES_MAX {
                return self.fail(ErrorCode::FileUnreadable, "there is no element HealthData");
            }
        };
        let rest = Cursor::new(prolog.split_off(root));
        let mut reader =
            Reader::from_reader(Metered { inner: rest.chain(export), left: RECORD_BYTES_MAX });
        let mut buffer = Vec::new();
        match reader.read_event_into(&mut buffer) {
            Ok(Event::Start(start)) => write_start(&mut self.head, &start, b">\n"),
            _ => return self.fail(ErrorCode::FileUnreadable, "the HealthData element is empty"),
        }
        self.source = Source::Open(Box::new(reader));
    }

    /// Wraps the collected elements in an export. Returns `None` if there are none.
    fn export_of(&self, pieces: &[&[u8]]) -> Option<Vec<u8>> {
        if pieces.iter().all(|piece| piece.is_empty()) {
            return None;
        }
        Some([&[self.head.as_slice()], pieces, &[END]].concat().concat())
    }

    /// Adds an element to the appropriate buffer, and returns a part if a buffer is full.
    fn add_piece(&mut self, piece: &Piece) -> Option<Vec<u8>> {
        if matches!(piece.name.as_slice(), b"ExportDate" | b"Me") {
            if self.head.len() + piece.bytes.len() < EXPORT_PART_BYTES {
                self.head.extend(&piece.bytes);
            }
            return None;
        }
        if piece.kind.starts_with(PRESSURE.as_bytes()) {
            self.pressures.extend(&piece.bytes);
            let is_full = self.pressures.len() >= EXPORT_PART_BYTES_MAX;
            return is_full
                .then(|| std::mem::take(&mut self.pressures))
                .and_then(|pressures| self.export_of(&[&pressures]));
        }
        let day = piece.start.get(..10).unwrap_or_default().to_vec();
        let is_other_day = self.last != (piece.kind.clone(), day.clone());
        // Do not split a night's sleep at midnight.
        let is_night = piece.kind.ends_with(b"SleepAnalysis")
            && self.last.0 == piece.kind
            && piece.start.get(11..13).is_some_and(|hour| hour < b"12".as_slice());
        self.last = (piece.kind.clone(), day);
        let size = self.part.len() + piece.bytes.len();
        let ends = size >= EXPORT_PART_BYTES && is_other_day && !is_night;
        let full = (ends || size >= EXPORT_PART_BYTES_MAX).then(|| std::mem::take(&mut self.part));
        self.part.extend(&piece.bytes);
        full.and_then(|full| self.export_of(&[&full]))
    }
}

impl<R: BufRead> Iterator for AppleHealthParts<R> {
    type Item = Result<Vec<u8>, Refusal>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match std::mem::replace(&mut self.source, Source::Ended) {
                Source::New(export) => self.open(export),
                Source::Open(mut reader) => match next_piece(&mut reader) {
                    Ok(Some(piece)) => {
                        self.source = Source::Open(reader);
                        if let Some(part) = self.add_piece(&piece) {
                            return Some(Ok(part));
                        }
                    }
                    Ok(None) => {}
                    Err((code, reason)) => self.fail(code, reason),
                },
                Source::Ended => {
                    let (part, pressures) =
                        (std::mem::take(&mut self.part), std::mem::take(&mut self.pressures));
                    if let Some(last) = self.export_of(&[&part, &pressures]) {
                        return Some(Ok(last));
                    }
                    return self.failure.take().map(Err);
                }
            }
        }
    }
}

type Failure = (ErrorCode, &'static str);

/// Reads the next child element of the root. Returns `None` at the end of the root.
fn next_piece<R: BufRead>(reader: &mut Reader<Metered<R>>) -> Result<Option<Piece>, Failure> {
    let mut piece = Piece::default();
    let (mut depth, mut buffer) = (0_usize, Vec::new());
    reader.get_mut().left = RECORD_BYTES_MAX;
    loop {
        buffer.clear();
        let event = reader.read_event_into(&mut buffer);
        let event = event.map_err(|error| match error {
            quick_xml::Error::Io(_) => {
                (ErrorCode::FileTooLarge, "a record is too large, or the file cannot be read")
            }
            quick_xml::Error::Syntax(_) => (ErrorCode::FileCut, "the export is truncated"),
            quick_xml::Error::IllFormed(_)
            | quick_xml::Error::InvalidAttr(_)
            | quick_xml::Error::Encoding(_)
            | quick_xml::Error::Escape(_)
            | quick_xml::Error::Namespace(_) => {
                (ErrorCode::FileUnreadable, "the rest of the export is not well-formed XML")
            }
        })?;
        match event {
            Event::Start(start) => {
                if depth == 0 {
                    piece.set_from_start_tag(&start);
                }
                depth += 1;
                if depth > XML_DEPTH_MAX {
                    return Err((ErrorCode::FileTooLarge, "a record is nested too deeply"));
                }
                write_start(&mut piece.bytes, &start, b">");
            }
            Event::Empty(start) => {
                if depth == 0 {
                    piece.set_from_start_tag(&start);
                }
                write_start(&mut piece.bytes, &start, b"/>");
            }
            Event::End(end) => {
                let Some(outer) = depth.checked_sub(1) else {
                    return check_end(reader).map(|()| None);
                };
                depth = outer;
                piece.bytes.extend(b"</");
                piece.bytes.extend(end.name().as_ref());
                piece.bytes.push(b'>');
            }
            Event::Eof => return Err((ErrorCode::FileCut, "the export is truncated")),
            Event::Text(_)
            | Event::CData(_)
            | Event::Comment(_)
            | Event::Decl(_)
            | Event::PI(_)
            | Event::DocType(_)
            | Event::GeneralRef(_) => continue,
        }
        if depth == 0 {
            piece.bytes.push(b'\n');
            return Ok(Some(piece));
        }
    }
}

/// Checks that no element follows the root, as in two exports joined into one file.
fn check_end<R: BufRead>(reader: &mut Reader<Metered<R>>) -> Result<(), Failure> {
    let mut buffer = Vec::new();
    loop {
        match reader.read_event_into(&mut buffer) {
            Ok(Event::Eof) => return Ok(()),
            Ok(Event::Start(_) | Event::Empty(_)) | Err(_) => {
                return Err((ErrorCode::FileUnreadable, "content follows the end of the export"));
            }
            Ok(_) => buffer.clear(),
        }
    }
}

impl Piece {
    fn set_from_start_tag(&mut self, start: &BytesStart<'_>) {
        start.name().as_ref().clone_into(&mut self.name);
        for attribute in start.attributes().with_checks(false).flatten() {
            match attribute.key.as_ref() {
                b"type" => attribute.value.as_ref().clone_into(&mut self.kind),
                b"startDate" => attribute.value.as_ref().clone_into(&mut self.start),
                _ => {}
            }
        }
    }
}

fn write_start(bytes: &mut Vec<u8>, start: &BytesStart<'_>, end: &[u8]) {
    bytes.push(b'<');
    bytes.extend(start.as_ref());
    bytes.extend(end);
}

/// A reader that fails once more than the maximum record size has been read. Otherwise an unclosed
/// quotation mark would load the entire file into memory.
struct Metered<R> {
    inner: R,
    left: usize,
}

impl<R: BufRead> Read for Metered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> IoResult<usize> {
        let available = self.fill_buf()?;
        let count = available.len().min(buffer.len());
        let (Some(from), Some(to)) = (available.get(..count), buffer.get_mut(..count)) else {
            return Ok(0);
        };
        to.copy_from_slice(from);
        self.consume(count);
        Ok(count)
    }
}

impl<R: BufRead> BufRead for Metered<R> {
    fn fill_buf(&mut self) -> IoResult<&[u8]> {
        if self.left == 0 {
            return Err(Error::other("the record is too large"));
        }
        self.inner.fill_buf()
    }

    fn consume(&mut self, count: usize) {
        self.left = self.left.saturating_sub(count);
        self.inner.consume(count);
    }
}
