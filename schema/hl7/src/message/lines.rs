//! Splits the lines of a message into segments, rejoining text fields that contain line breaks and
//! segments that an editor has wrapped. Segments are not interpreted.

use std::ops::Range;

use schema_types::error_code::ErrorCode;

use crate::error::{Hl7Error, MessagePosition, SegmentName};

/// The byte ranges of a message's segments.
pub(super) struct SegmentLines {
    /// The rewritten text, if any lines had to be joined.
    pub(super) joined: Option<String>,
    /// The byte range of each segment.
    pub(super) segments: Vec<Range<usize>>,
    pub(super) warnings: Vec<Hl7Error>,
}

/// Fields that may contain line breaks regardless of the segment terminator, as segment name and
/// field number.
const TEXT_FIELDS: [(&str, usize); 2] = [("OBX", 5), ("NTE", 3)];
/// Segment names that are also accepted in lower case. Any other lower-case word before a separator
/// is treated as text.
const KNOWN_NAMES: [&str; 38] = [
    "ACC", "AL1", "ARV", "CTD", "CTI", "DB1", "DG1", "DRG", "DSC", "EVN", "FT1", "GT1", "IAM",
    "IN1", "IN2", "IN3", "MRG", "MSH", "NK1", "NTE", "OBR", "OBX", "ORC", "PD1", "PDA", "PID",
    "PR1", "PRT", "PV1", "PV2", "ROL", "SFT", "SPM", "TQ1", "TQ2", "TXA", "UB1", "UB2",
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Break {
    Return,
    LineFeed,
    Both,
}

/// A non-blank line.
struct SegmentLine<'t> {
    text: &'t str,
    start: usize,
    /// Number of blank lines before this line.
    blank: usize,
    /// Whether the line follows a bare LF in a message whose segments end with CR or CRLF. Such a
    /// line continues the previous text field unless it is clearly a segment.
    is_inner: bool,
}

/// Finds the segments of `text`, starting with the MSH at offset `begin`.
///
/// # Errors
/// Returns `MED-HL7-013` if a line looks like a segment but has an invalid name.
pub(super) fn segments(text: &str, begin: usize, separator: u8) -> Result<SegmentLines, Hl7Error> {
    let mut found = Vec::new();
    let mut lines = lines(text, begin).peekable();
    while let Some(mut line) = lines.next() {
        line.is_inner &= found.len() > 1;
        if !opens_segment(&line, lines.peek(), separator) {
            return join(text, begin, separator);
        }
        found.push(line.start..line.start + line.text.len());
    }
    Ok(SegmentLines { joined: None, segments: found, warnings: Vec::new() })
}

/// Like [`segments`], but for a message in which some lines are not segments and must be joined.
fn join(text: &str, begin: usize, separator: u8) -> Result<SegmentLines, Hl7Error> {
    let mut joined = String::with_capacity(text.len() - begin);
    let mut found = SegmentLines { joined: None, segments: Vec::new(), warnings: Vec::new() };
    let (mut fields, mut number) = (0, 0);
    let mut lines = lines(text, begin).peekable();
    while let Some(mut line) = lines.next() {
        number += 1;
        // The line after MSH never continues a text, because MSH has no free-text fields.
        line.is_inner &= found.segments.len() > 1;
        let opens = opens_segment(&line, lines.peek(), separator);
        if opens || found.segments.is_empty() {
            found.segments.push(joined.len()..joined.len());
            fields = 0;
        } else if !line.is_inner && is_misnamed(line.text, separator) {
            let reason = "a line does not begin with a segment name of three characters";
            return Err(Hl7Error::new(
                ErrorCode::Hl7Segment,
                MessagePosition::line(number),
                reason,
            ));
        } else if line.is_inner || is_in_text(&joined, found.segments.last(), fields) {
            joined.extend(std::iter::repeat_n('\n', line.blank + 1));
        } else if !line.text.contains([char::from(separator), '^']) {
            if line.text.contains(char::is_alphanumeric) {
                // A warning with this error code causes the message to be quarantined (LOSS-1).
                found.warn(ErrorCode::Hl7DataType, number, "text outside a segment was skipped");
            } else {
                found.warn(ErrorCode::Hl7Segment, number, "a line without text was skipped");
            }
            continue;
        } else {
            let reason = "a segment was broken over lines and was joined";
            found.warn(ErrorCode::Hl7Segment, number, reason);
        }
        joined.push_str(line.text);
        fields += line.text.bytes().filter(|byte| *byte == separator).count();
        if let Some(segment) = found.segments.last_mut() {
            segment.end = joined.len();
        }
    }
    found.joined = Some(joined);
    Ok(found)
}

impl SegmentLines {
    /// Adds a warning, reporting each reason only at its first occurrence.
    fn warn(&mut self, code: ErrorCode, line: usize, reason: &'static str) {
        if self.warnings.iter().all(|warning| warning.reason != reason) {
            let position = MessagePosition::line(line);
            self.warnings.push(Hl7Error::new(code, position, reason));
        }
    }
}

/// Returns whether the segment built so far ends inside a free-text field.
fn is_in_text(joined: &str, segment: Option<&Range<usize>>, fields: usize) -> bool {
    let name = segment.and_then(|segment| joined.get(segment.start..segment.start + 3));
    name.is_some_and(|name| TEXT_FIELDS.contains(&(&*name.to_ascii_uppercase(), fields)))
}

/// Returns whether this line starts a segment. A bare name such as `ECG` is treated as text if text
/// follows it.
fn opens_segment(line: &SegmentLine<'_>, next: Option<&SegmentLine<'_>>, separator: u8) -> bool {
    let bytes = line.text.as_bytes();
    if !starts_with_segment_name(bytes) {
        return false;
    }
    if bytes.get(3) == Some(&separator) {
        return !line.is_inner || bytes[..3].iter().all(|byte| !byte.is_ascii_lowercase());
    }
    let is_end = |next: &SegmentLine<'_>| {
        let next = next.text.as_bytes();
        starts_with_segment_name(next) && next.get(3).is_none_or(|byte| *byte == separator)
    };
    bytes[3..].trim_ascii().is_empty() && !line.is_inner && next.is_none_or(is_end)
}

/// Returns whether a line starts with an upper-case segment name, or with a known name in any case.
fn starts_with_segment_name(line: &[u8]) -> bool {
    let Some(name) = line.first_chunk::<3>() else { return false };
    if SegmentName::new(*name).is_some() {
        return true;
    }
    let upper = name.map(|byte| byte.to_ascii_uppercase());
    let is_known = || KNOWN_NAMES.iter().any(|known| known.as_bytes() == upper);
    SegmentName::new(upper).is_some() && (upper[0] == b'Z' || is_known())
}

/// Returns whether a line starts with a malformed segment name: two to four characters before the
/// first separator, other than an ordinary lower-case word.
fn is_misnamed(line: &str, separator: u8) -> bool {
    let Some((name, _)) = line.split_once(char::from(separator)) else { return false };
    let name = name.trim();
    (2..=4).contains(&name.len())
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
        && !name.bytes().skip(1).all(|byte| byte.is_ascii_lowercase())
}

/// Returns the non-blank lines.
fn lines(text: &str, begin: usize) -> impl Iterator<Item = SegmentLine<'_>> {
    let bytes = text.as_bytes();
    let mut at = begin;
    let mut own = None;
    std::iter::from_fn(move || {
        let mut blank = 0;
        let mut is_inner = is_inner_break(own, &bytes[..at.min(bytes.len())]);
        while at < bytes.len() {
            let rest = &bytes[at..];
            let length = rest.iter().position(|byte| matches!(byte, b'\r' | b'\n'));
            let end = at + length.unwrap_or(rest.len());
            let start = at;
            let (kind, width) = break_at(bytes, end);
            at = end + width;
            if !bytes[start..end].trim_ascii().is_empty() {
                own = own.or(kind);
                return Some(SegmentLine { text: &text[start..end], start, blank, is_inner });
            }
            blank += 1;
            is_inner &= kind == Some(Break::LineFeed);
        }
        None
    })
}

/// Returns whether `before` ends with a bare line feed in a message that uses a different segment
/// terminator.
fn is_inner_break(own: Option<Break>, before: &[u8]) -> bool {
    let ends_otherwise = matches!(own, Some(Break::Return | Break::Both));
    ends_otherwise && before.ends_with(b"\n") && !before.ends_with(b"\r\n")
}

/// Returns the kind and length of the line break at `end`.
fn break_at(bytes: &[u8], end: usize) -> (Option<Break>, usize) {
    match (bytes.get(end), bytes.get(end + 1)) {
        (Some(b'\r'), Some(b'\n')) => (Some(Break::Both), 2),
        (Some(b'\r'), _) => (Some(Break::Return), 1),
        (Some(_), _) => (Some(Break::LineFeed), 1),
        (None, _) => (None, 0),
    }
}
