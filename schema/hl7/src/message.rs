//! Parsing, field access and encoding for HL7 v2 messages of any type.
//!
//! The text is stored as sent, and parts are split and unescaped on demand. Fields are interpreted
//! in [`crate::typed`].

mod budget;
mod escape;
mod lines;
mod part;
mod switch;

use std::collections::BTreeMap;

use schema_types::error_code::ErrorCode;
use schema_types::ids::MessageDigest;

use crate::charset::{self, Charset};
use crate::delimiters::Delimiters;
use crate::error::{Hl7Error, MessagePosition, SegmentName};
use crate::limits::{FIELDS_PER_SEGMENT_MAX, MESSAGE_BYTES_MAX, SEGMENTS_MAX};

pub use escape::escape;
pub use part::{FieldPart, Presence};

/// Typical number of field separators in a short message, used as the initial capacity.
const SEPARATORS_CAPACITY: usize = 64;

/// A parsed message: at least an MSH segment with usable delimiters.
#[derive(Clone)]
pub struct Message {
    text: String,
    delimiters: Delimiters,
    charset: Charset,
    is_marked: bool,
    segments: Vec<SegmentSpan>,
    /// Offsets of all field separators in the text, in segment order.
    separators: Vec<u32>,
    warnings: Vec<Hl7Error>,
}

/// A segment's name and the range of its fields in the text, starting at the first separator.
#[derive(Clone, Copy)]
struct SegmentSpan {
    name: SegmentName,
    sequence: usize,
    start: usize,
    end: usize,
    /// Index of the segment's first separator in the message's list, and the number of its
    /// separators.
    separators: (usize, usize),
}

/// One segment of a message.
#[derive(Clone, Copy)]
pub struct Segment<'m> {
    message: &'m Message,
    span: SegmentSpan,
}

impl Message {
    /// Parses one message, in the character set declared by its byte-order mark or MSH-18.
    ///
    /// # Errors
    /// Returns `MED-HL7-001`, `002`, `004`, `005` or `013`. The error contains a position but no
    /// values.
    pub fn parse(bytes: &[u8]) -> Result<Self, Hl7Error> {
        Self::parse_from(bytes, None)
    }

    /// Like [`Message::parse`], but uses `default` if the message declares no character set.
    ///
    /// # Errors
    /// As [`Message::parse`].
    pub fn parse_from(bytes: &[u8], default: Option<Charset>) -> Result<Self, Hl7Error> {
        if bytes.len() > MESSAGE_BYTES_MAX {
            return Err(too_large("the message is larger than the limit"));
        }
        let decoded = charset::decode(bytes.trim_ascii_start(), default)?;
        let mut message = Self::of_text(decoded.text, decoded.charset)?;
        message.is_marked |= decoded.is_marked;
        if let Some(reason) = decoded.warning {
            let position = MessagePosition::segment("MSH", 1).with_field(18);
            message.warnings.push(Hl7Error::new(ErrorCode::Hl7Encoding, position, reason));
        }
        Ok(message)
    }

    /// Parses text; [`Message::to_bytes`] will write UTF-8.
    ///
    /// # Errors
    /// As [`Message::parse`], without `005`.
    pub fn parse_text(text: &str) -> Result<Self, Hl7Error> {
        if text.len() > MESSAGE_BYTES_MAX {
            return Err(too_large("the message is larger than the limit"));
        }
        Self::of_text(text.to_owned(), Charset::UTF_8)
    }

    fn of_text(text: String, charset: Charset) -> Result<Self, Hl7Error> {
        let begin = text.len() - text.trim_start_matches(['\u{FEFF}', '\r', '\n', ' ', '\t']).len();
        let body = &text.as_bytes()[begin..];
        if SegmentName::at_start_of(body).is_none_or(|name| !name.is("MSH")) {
            let reason = "the message must start with MSH";
            return Err(Hl7Error::new(ErrorCode::Hl7NotAMessage, MessagePosition::line(1), reason));
        }
        let first_line = body.split(|byte| matches!(byte, b'\r' | b'\n')).next();
        let delimiters = Delimiters::of_header(first_line.unwrap_or_default())?;
        let mut message = Self {
            text,
            delimiters,
            charset,
            is_marked: false,
            segments: Vec::new(),
            separators: Vec::with_capacity(SEPARATORS_CAPACITY),
            warnings: Vec::new(),
        };
        message.find_segments(begin)?;
        budget::check(&message)?;
        Ok(message)
    }

    fn find_segments(&mut self, begin: usize) -> Result<(), Hl7Error> {
        let lines::SegmentLines { joined, segments, warnings } =
            lines::segments(&self.text, begin, self.delimiters.field)?;
        // If lines were joined, MSH-18 may have been on a continuation line and missed during
        // decoding.
        self.is_marked = joined.is_some();
        let text = joined.unwrap_or_else(|| std::mem::take(&mut self.text));
        self.warnings.extend(warnings);
        if let Some(header) = segments.first().filter(|_| self.is_marked) {
            self.delimiters = Delimiters::of_header(&text.as_bytes()[header.clone()])?;
        }
        let mut counts = BTreeMap::new();
        for (index, segment) in segments.into_iter().enumerate() {
            let line = &text.as_bytes()[segment.clone()];
            self.add_segment(line, segment.start, index + 1, &mut counts)?;
        }
        self.text = text;
        Ok(())
    }

    fn add_segment(
        &mut self,
        line: &[u8],
        at: usize,
        number: usize,
        counts: &mut BTreeMap<SegmentName, usize>,
    ) -> Result<(), Hl7Error> {
        let malformed = |reason| {
            Err(Hl7Error::new(ErrorCode::Hl7Segment, MessagePosition::line(number), reason))
        };
        if self.segments.len() >= SEGMENTS_MAX {
            return Err(too_large("the message has too many segments"));
        }
        let upper = line.first_chunk::<3>().map(|name| name.map(|byte| byte.to_ascii_uppercase()));
        let Some(name) = upper.and_then(SegmentName::new) else {
            return malformed("a line does not begin with a segment name of three characters");
        };
        if name.is("MSH") && !self.segments.is_empty() {
            return malformed("a second MSH inside the message");
        }
        let sequence = counts.entry(name).and_modify(|count| *count += 1).or_insert(1);
        let sequence = *sequence;
        let position =
            MessagePosition { segment: Some(name), sequence, ..MessagePosition::default() };
        let (first, separator) = (self.separators.len(), self.delimiters.field);
        let places = (at..).zip(line).skip(3).filter(|(_, byte)| **byte == separator);
        // The message size is limited and decoding expands each byte to a few bytes at most, so
        // offsets fit in a `u32`.
        let places = places.map(|(place, _)| u32::try_from(place).unwrap_or(u32::MAX));
        self.separators.extend(places.take(FIELDS_PER_SEGMENT_MAX + 1));
        let separators = (first, self.separators.len() - first);
        if separators.1 > FIELDS_PER_SEGMENT_MAX {
            return Err(Hl7Error { position, ..too_large("the segment has too many fields") });
        }
        if line[..3] != *name.as_str().as_bytes() {
            let reason = "the segment name is not in upper case";
            self.warnings.push(Hl7Error::new(ErrorCode::Hl7Segment, position, reason));
        }
        let (start, end) = (at + 3, at + line.len());
        self.segments.push(SegmentSpan { name, sequence, start, end, separators });
        Ok(())
    }

    /// The delimiters of the message.
    #[must_use]
    pub const fn delimiters(&self) -> &Delimiters {
        &self.delimiters
    }

    /// The character set that the message was decoded from.
    #[must_use]
    pub const fn charset(&self) -> Charset {
        self.charset
    }

    /// Returns whether the character set follows from MSH-18 or its absence, and not from a
    /// byte-order mark or detection.
    #[must_use]
    pub const fn declares_charset(&self) -> bool {
        !self.is_marked
    }

    /// Returns warnings about non-standard input that was accepted.
    #[must_use]
    pub fn warnings(&self) -> &[Hl7Error] {
        &self.warnings
    }

    /// All segments in order, Z segments included.
    pub fn segments(&self) -> impl Iterator<Item = Segment<'_>> {
        self.segments.iter().map(|span| Segment { message: self, span: *span })
    }

    /// Returns the first segment named `name`.
    #[must_use]
    pub fn segment(&self, name: &str) -> Option<Segment<'_>> {
        self.segments().find(|segment| segment.is(name))
    }

    /// Returns a field of the first segment with the given name. The field is empty if the segment
    /// is missing.
    #[must_use]
    pub fn field(&self, segment: &str, number: usize) -> FieldPart<'_> {
        self.segment(segment).map_or(self.part("", false), |segment| segment.field(number))
    }

    /// The message as text: segment names in upper case, each segment ended by a carriage return.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut text = String::with_capacity(self.text.len());
        for segment in self.segments() {
            text.push_str(segment.span.name.as_str());
            text.push_str(segment.body());
            text.push('\r');
        }
        text
    }

    /// Encodes the message in its original character set. Parsing the result yields an equal
    /// message. If the character set did not come from MSH-18, the output is UTF-8 with a
    /// byte-order mark.
    ///
    /// # Errors
    /// Returns `MED-HL7-005` if a character does not exist in the character set.
    pub fn to_bytes(&self) -> Result<Vec<u8>, Hl7Error> {
        let mut text = self.to_text();
        if self.is_marked {
            text.insert(0, '\u{FEFF}');
            return Ok(text.into_bytes());
        }
        self.charset.encode(&text).ok_or_else(|| {
            let position = MessagePosition::segment("MSH", 1).with_field(18);
            let reason = "a character does not exist in the character set";
            Hl7Error::new(ErrorCode::Hl7Encoding, position, reason)
        })
    }

    /// Returns a digest of the content that is independent of framing and line endings. It
    /// distinguishes a duplicate message from a reused control id.
    #[must_use]
    pub fn content_digest(&self) -> MessageDigest {
        MessageDigest::of(self.to_text().as_bytes())
    }

    fn part<'m>(&'m self, raw: &'m str, whole: bool) -> FieldPart<'m> {
        FieldPart { raw, delimiters: &self.delimiters, charset: self.charset, whole }
    }
}

impl PartialEq for Message {
    fn eq(&self, other: &Self) -> bool {
        self.delimiters == other.delimiters
            && self.segments.len() == other.segments.len()
            && self
                .segments()
                .zip(other.segments())
                .all(|(one, two)| one.span.name == two.span.name && one.body() == two.body())
    }
}

impl Eq for Message {}

impl std::fmt::Debug for Message {
    /// Prints only the segment names (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_list().entries(self.segments.iter().map(|span| span.name)).finish()
    }
}

impl<'m> Segment<'m> {
    /// The segment's name.
    #[must_use]
    pub const fn name(&self) -> SegmentName {
        self.span.name
    }

    /// Whether the segment has this name.
    #[must_use]
    pub fn is(&self, name: &str) -> bool {
        self.span.name.is(name)
    }

    /// Returns whether this segment only supplements the previous one, so that a following NTE
    /// applies to that earlier segment.
    #[must_use]
    pub fn is_attached(&self) -> bool {
        let name = self.span.name.as_str();
        matches!(name, "NTE" | "PRT" | "ROL" | "TCD" | "SID" | "ADD") || name.starts_with('Z')
    }

    /// Returns the 1-based occurrence of this segment among those with the same name.
    #[must_use]
    pub const fn sequence(&self) -> usize {
        self.span.sequence
    }

    /// Returns the position of the segment in the message.
    #[must_use]
    pub fn position(&self) -> MessagePosition {
        let segment = Some(self.span.name);
        MessagePosition { segment, sequence: self.span.sequence, ..MessagePosition::default() }
    }

    /// Returns field `number`, numbered as in the standard: MSH-1 is the field separator.
    #[must_use]
    pub fn field(&self, number: usize) -> FieldPart<'m> {
        let is_header = ["MSH", "FHS", "BHS"].iter().any(|name| self.is(name));
        let raw = match (number, is_header) {
            (0, _) => None,
            (1, true) => self.body().get(..1),
            (_, true) => self.field_after_separator(number - 2),
            (_, false) => self.field_after_separator(number - 1),
        };
        self.message.part(raw.unwrap_or(""), is_header && matches!(number, 1 | 2))
    }

    /// Returns the text between the segment's separator at 0-based `index` and the next separator.
    fn field_after_separator(&self, index: usize) -> Option<&'m str> {
        let (first, count) = self.span.separators;
        let separators = self.message.separators.get(first..first + count)?;
        let place = |index: usize| separators.get(index).map(|place| *place as usize);
        let begin = place(index)? + 1;
        self.message.text.get(begin..place(index + 1).unwrap_or(self.span.end))
    }

    /// Returns the fields as sent, starting at the first separator.
    #[must_use]
    pub fn raw(&self) -> &'m str {
        self.body()
    }

    fn body(&self) -> &'m str {
        self.message.text.get(self.span.start..self.span.end).unwrap_or("")
    }
}

impl std::fmt::Debug for Segment<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}", self.position())
    }
}

fn too_large(reason: &'static str) -> Hl7Error {
    Hl7Error::new(ErrorCode::Hl7TooLarge, MessagePosition::default(), reason)
}
