//! Splits files into messages. Supports a single message, concatenated messages, HL7 batches (FHS,
//! BHS, BTS, FTS) and recorded MLLP streams.
//!
//! Nothing is dropped silently: every non-blank byte ends up in an item, and a heading between
//! messages produces a warning. The content of the messages is not interpreted.

use schema_types::error_code::ErrorCode;
use schema_types::phi::Phi;

use crate::error::{Hl7Error, MessagePosition, SegmentName};
use crate::limits::{BATCH_MESSAGES_MAX, MESSAGE_BYTES_MAX, TITLE_BYTES_MAX};
use crate::mllp::{END_BLOCK, FrameDecoder, START_BLOCK};

/// An item produced by splitting a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BatchItem {
    /// The raw bytes of one message.
    Message {
        /// The 1-based index of the message in the file.
        index: usize,
        /// From MSH to its last segment.
        bytes: Phi<Vec<u8>>,
    },
    /// Bytes that belong to no message, for quarantine.
    Refused {
        /// The reason for the rejection.
        error: Hl7Error,
        /// The bytes.
        bytes: Phi<Vec<u8>>,
    },
    /// Batch headers, trailers or counts are inconsistent. The messages are still delivered.
    Warning(Hl7Error),
}

/// Splits a file into items, in file order. Returns at least one item.
#[must_use]
pub fn split(bytes: &[u8]) -> Vec<BatchItem> {
    let mut splitter = Splitter::default();
    let utf16 =
        matches!(bytes, [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..] | [b'M', 0, ..] | [0, b'M', ..]);
    if utf16 {
        // Line endings in UTF-16 are two bytes wide, so the file is treated as a single message.
        splitter.message(bytes);
    } else if bytes.iter().any(|byte| matches!(*byte, START_BLOCK | END_BLOCK)) {
        splitter.frames(bytes);
    } else {
        splitter.plain(bytes.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(bytes));
    }
    if splitter.items.is_empty() {
        splitter.refuse(ErrorCode::Hl7NotAMessage, "no MSH segment was found", bytes);
    }
    splitter.items
}

#[derive(Default)]
struct Splitter {
    items: Vec<BatchItem>,
    messages: usize,
    /// Message count at the start of the open batch.
    batch: Option<usize>,
    /// Number of batches that had been closed when the FHS of the open file was read.
    file: Option<usize>,
    batches: usize,
    saw_batch: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum BatchLine {
    MessageHeader,
    FileHeader,
    BatchHeader,
    BatchTrailer,
    FileTrailer,
    Other,
}

/// The kind of content between two header or trailer lines.
#[derive(Clone, Copy)]
enum SectionKind {
    Message,
    /// Text before, between or after messages.
    AmongMessages,
    /// Text in a file in which no message has been found.
    Other,
}

impl Splitter {
    fn frames(&mut self, bytes: &[u8]) {
        let mut decoder = FrameDecoder::new(MESSAGE_BYTES_MAX);
        decoder.push(bytes);
        let found: Vec<_> = decoder.by_ref().collect();
        for piece in found.into_iter().chain(decoder.finish()) {
            match piece {
                Ok(frame) => self.plain(frame.bytes.expose()),
                Err(error) => self
                    .items
                    .push(BatchItem::Refused { error: error.error(), bytes: error.bytes.clone() }),
            }
        }
    }

    fn plain(&mut self, bytes: &[u8]) {
        let before = self.items.len();
        (self.batch, self.file, self.saw_batch) = (None, None, false);
        let mut piece = 0;
        let mut in_message = false;
        for (start, end) in lines(bytes) {
            let line = strip_line_prefix(&bytes[start..end]);
            let kind = kind_of(line);
            if kind == BatchLine::Other {
                continue;
            }
            let stretch =
                if in_message { SectionKind::Message } else { SectionKind::AmongMessages };
            self.piece(&bytes[piece..start], stretch);
            in_message = kind == BatchLine::MessageHeader;
            piece = if in_message { start } else { end };
            self.structure(kind, line);
        }
        let stretch = match in_message {
            true => SectionKind::Message,
            false if self.items.len() > before => SectionKind::AmongMessages,
            false => SectionKind::Other,
        };
        self.piece(&bytes[piece..], stretch);
        self.end(before);
        if self.items.len() == before && !self.saw_batch && !bytes.trim_ascii().is_empty() {
            self.refuse(ErrorCode::Hl7NotAMessage, "no MSH segment was found", bytes);
        }
    }

    /// Processes the bytes between two header or trailer lines.
    fn piece(&mut self, bytes: &[u8], stretch: SectionKind) {
        match stretch {
            SectionKind::Message => self.message(bytes),
            SectionKind::AmongMessages | SectionKind::Other if bytes.trim_ascii().is_empty() => {}
            SectionKind::AmongMessages if is_title(bytes) => {
                let reason = "a line between messages was skipped";
                let error = Hl7Error::new(ErrorCode::Hl7Batch, MessagePosition::default(), reason);
                self.items.push(BatchItem::Warning(error));
            }
            SectionKind::AmongMessages | SectionKind::Other => {
                self.refuse(ErrorCode::Hl7NotAMessage, "segments without an MSH", bytes);
            }
        }
    }

    fn message(&mut self, bytes: &[u8]) {
        if self.messages >= BATCH_MESSAGES_MAX {
            self.refuse(ErrorCode::Hl7TooLarge, "the file has too many messages", bytes);
            return;
        }
        self.messages += 1;
        let bytes = Phi::new(bytes.to_vec());
        self.items.push(BatchItem::Message { index: self.messages, bytes });
    }

    fn structure(&mut self, kind: BatchLine, line: &[u8]) {
        match kind {
            BatchLine::FileHeader => {
                self.close_batch("BTS", None);
                if self.file.replace(self.batches).is_some() {
                    self.warn("FTS", "a second FHS without an FTS between");
                }
            }
            BatchLine::BatchHeader => {
                self.close_batch("BTS", None);
                self.batch = Some(self.messages);
            }
            BatchLine::BatchTrailer if self.batch.is_none() => {
                self.warn("BTS", "a batch trailer without its header");
            }
            BatchLine::BatchTrailer => self.close_batch("BTS", Some(count_of(line))),
            BatchLine::FileTrailer => self.close_file(line),
            BatchLine::MessageHeader | BatchLine::Other => {}
        }
        self.saw_batch |= !matches!(kind, BatchLine::MessageHeader | BatchLine::Other);
    }

    /// Closes the open batch, if any, and adds a warning if it has no trailer.
    fn close_batch(&mut self, name: &str, trailer: Option<TrailerCount>) {
        let Some(begin) = self.batch.take() else { return };
        self.batches += 1;
        match trailer {
            None => self.warn(name, "the batch has no trailer"),
            Some(count) => self.check(name, count, self.messages - begin),
        }
    }

    fn close_file(&mut self, line: &[u8]) {
        self.close_batch("BTS", None);
        match self.file.take() {
            None => self.warn("FTS", "a file trailer without its header"),
            Some(begin) => self.check("FTS", count_of(line), self.batches - begin),
        }
    }

    fn check(&mut self, name: &str, count: TrailerCount, found: usize) {
        match count {
            TrailerCount::NotStated => {}
            TrailerCount::Stated(count) if count == found => {}
            TrailerCount::Stated(_) => {
                self.warn(name, "the trailer count does not match the file's content")
            }
            TrailerCount::Unreadable => self.warn(name, "the count is not a number"),
        }
    }

    fn end(&mut self, before: usize) {
        self.close_batch("BTS", None);
        if self.file.take().is_some() {
            self.warn("FTS", "the file has no trailer");
        }
        let is_content = |item: &BatchItem| !matches!(item, BatchItem::Warning(_));
        let has_content = self.items.iter().skip(before).any(is_content);
        if self.saw_batch && !has_content {
            self.warn("BHS", "the batch contains no messages");
        }
    }

    fn warn(&mut self, segment: &str, reason: &'static str) {
        let position = MessagePosition::segment(segment, 1);
        self.items.push(BatchItem::Warning(Hl7Error::new(ErrorCode::Hl7Batch, position, reason)));
    }

    fn refuse(&mut self, code: ErrorCode, reason: &'static str, bytes: &[u8]) {
        let error = Hl7Error::new(code, MessagePosition::default(), reason);
        self.items.push(BatchItem::Refused { error, bytes: Phi::new(bytes.to_vec()) });
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TrailerCount {
    NotStated,
    Stated(usize),
    Unreadable,
}

/// Parses the count in BTS-1 or FTS-1.
fn count_of(line: &[u8]) -> TrailerCount {
    let Some(separator) = line.get(3) else { return TrailerCount::NotStated };
    let field = line.split(|byte| byte == separator).nth(1).unwrap_or_default().trim_ascii();
    if field.is_empty() {
        return TrailerCount::NotStated;
    }
    let number = std::str::from_utf8(field).ok().and_then(|text| text.parse().ok());
    number.map_or(TrailerCount::Unreadable, TrailerCount::Stated)
}

/// Returns whether the lines are headings or comments. They contain no field separator, so skipping
/// them loses no segment.
fn is_title(bytes: &[u8]) -> bool {
    !bytes.contains(&b'|') && lines(bytes).all(|(start, end)| end - start <= TITLE_BYTES_MAX)
}

/// Strips leading whitespace and a byte-order mark, which occur inside concatenated files.
fn strip_line_prefix(line: &[u8]) -> &[u8] {
    let line = line.trim_ascii_start();
    line.strip_prefix(b"\xEF\xBB\xBF").unwrap_or(line)
}

fn kind_of(line: &[u8]) -> BatchLine {
    match SegmentName::at_start_of(line).as_ref().map(SegmentName::as_str) {
        Some("MSH") => BatchLine::MessageHeader,
        Some("FHS") => BatchLine::FileHeader,
        Some("BHS") => BatchLine::BatchHeader,
        Some("BTS") => BatchLine::BatchTrailer,
        Some("FTS") => BatchLine::FileTrailer,
        Some(_) | None => BatchLine::Other,
    }
}

/// Returns the start and end offsets of each line. A carriage return or a line feed ends a line.
fn lines(bytes: &[u8]) -> impl Iterator<Item = (usize, usize)> + '_ {
    let mut at = 0;
    bytes.split(|byte| matches!(byte, b'\r' | b'\n')).map(move |line| {
        let start = at;
        at += line.len() + 1;
        (start, start + line.len())
    })
}
