//! The error type of the codec: a stable code, a position in the message and a reason.
//!
//! Errors never contain message content (PHI-1). Positions consist only of segment names and
//! numbers.

use std::fmt;

use schema_types::error_code::ErrorCode;

use crate::limits::WARNINGS_MAX;

/// A segment name such as `PID`: three characters, upper-case letters and digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentName([u8; 3]);

impl SegmentName {
    /// Creates a name from an upper-case letter followed by two upper-case letters or digits.
    /// Returns `None` for any other bytes.
    #[must_use]
    pub const fn new(bytes: [u8; 3]) -> Option<Self> {
        let [first, second, third] = bytes;
        let fits = first.is_ascii_uppercase()
            && (second.is_ascii_uppercase() || second.is_ascii_digit())
            && (third.is_ascii_uppercase() || third.is_ascii_digit());
        if fits { Some(Self(bytes)) } else { None }
    }

    /// Parses the name at the start of `line`. The name must be followed by the end of the line or
    /// a possible delimiter.
    #[must_use]
    pub fn at_start_of(line: &[u8]) -> Option<Self> {
        let (name, rest) = line.split_first_chunk::<3>()?;
        if rest.first().is_some_and(u8::is_ascii_alphanumeric) {
            return None;
        }
        Self::new(*name)
    }

    /// Returns whether this name equals `name`.
    pub(crate) fn is(self, name: &str) -> bool {
        self.0 == name.as_bytes()
    }

    /// The three characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl fmt::Debug for SegmentName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}

impl fmt::Display for SegmentName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}

/// A position in a message. Numbers are 1-based, and 0 means that the level is unspecified.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MessagePosition {
    /// The segment name, if there is one.
    pub segment: Option<SegmentName>,
    /// The occurrence among segments with this name, or the line number if there is no name.
    pub sequence: usize,
    /// The field.
    pub field: usize,
    /// The repetition of the field.
    pub repetition: usize,
    /// The component.
    pub component: usize,
}

impl MessagePosition {
    /// Returns the position of the `sequence`-th segment named `name`.
    #[must_use]
    pub fn segment(name: &str, sequence: usize) -> Self {
        let segment = name.as_bytes().first_chunk::<3>().and_then(|name| SegmentName::new(*name));
        Self { segment, sequence, ..Self::default() }
    }

    /// Returns the position of a line that has no segment name.
    #[must_use]
    pub fn line(number: usize) -> Self {
        Self { sequence: number, ..Self::default() }
    }

    /// The same segment, narrowed to a field.
    #[must_use]
    pub fn with_field(self, field: usize) -> Self {
        Self { field, repetition: 0, component: 0, ..self }
    }

    /// The same field, narrowed to a component of its first repetition.
    #[must_use]
    pub fn with_component(self, component: usize) -> Self {
        Self { repetition: 1, component, ..self }
    }
}

impl fmt::Display for MessagePosition {
    /// For example `OBX[3]-5`, `PID-3.1` or `line 4`.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.segment {
            Some(name) => {
                write!(formatter, "{name}")?;
                if self.sequence > 1 || name.as_str() == "OBX" {
                    write!(formatter, "[{}]", self.sequence)?;
                }
            }
            None if self.sequence == 0 => return formatter.write_str("message"),
            None => write!(formatter, "line {}", self.sequence)?,
        }
        if self.field > 0 {
            write!(formatter, "-{}", self.field)?;
        }
        if self.component > 0 {
            write!(formatter, ".{}", self.component)?;
        }
        Ok(())
    }
}

/// The ACK code that an error results in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AckRefusal {
    /// `AE`: the content is invalid and the sender must correct it.
    Error,
    /// `AR`: this kind of message is never accepted, regardless of its content.
    Reject,
    /// No rejection: the content is non-standard but was interpreted successfully.
    Understood,
}

/// An error or warning about HL7 v2 input.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{code} at {position}: {reason}")]
pub struct Hl7Error {
    /// The stable code.
    pub code: ErrorCode,
    /// The position in the message.
    pub position: MessagePosition,
    /// A description of the problem, without any value from the message.
    pub reason: &'static str,
    /// Determines the ACK code returned to the sender.
    pub refusal: AckRefusal,
}

/// Codes that mean a kind of message is never accepted, as opposed to one message having invalid
/// content.
const REJECTED: [ErrorCode; 7] = [
    ErrorCode::Hl7NotAMessage,
    ErrorCode::Hl7Delimiters,
    ErrorCode::Hl7Frame,
    ErrorCode::Hl7TooLarge,
    ErrorCode::Hl7UnsupportedEvent,
    ErrorCode::Hl7Version,
    ErrorCode::Hl7NotProduction,
];

impl Hl7Error {
    /// Creates an error at `position`. `code` determines whether the ACK is `AE` or `AR`.
    #[must_use]
    pub fn new(code: ErrorCode, position: MessagePosition, reason: &'static str) -> Self {
        let refusal = if REJECTED.contains(&code) { AckRefusal::Reject } else { AckRefusal::Error };
        Self { code, position, reason, refusal }
    }

    /// Returns whether a warning reports content that is missing from the record, as opposed to
    /// non-standard formatting.
    #[must_use]
    pub fn is_content_dropped(&self) -> bool {
        let is_missing = matches!(
            self.code,
            ErrorCode::Hl7DataType
                | ErrorCode::Hl7FieldMissing
                | ErrorCode::Hl7SegmentMissing
                | ErrorCode::Hl7UnsupportedEvent
                | ErrorCode::ClinicalUnit
                | ErrorCode::ClinicalImplausible
        );
        is_missing && self.refusal != AckRefusal::Understood
    }

    /// Adds a warning to a list of at most [`WARNINGS_MAX`]. If the list is full, a warning about
    /// missing content replaces an informational warning, because missing content causes the
    /// message to be quarantined (LOSS-1).
    pub fn add_to(self, warnings: &mut Vec<Self>) {
        if warnings.len() < WARNINGS_MAX {
            warnings.push(self);
        } else if self.is_content_dropped()
            && let Some(remark) = warnings.iter_mut().rfind(|one| !one.is_content_dropped())
        {
            *remark = self;
        }
    }

    /// Creates the error for a missing required segment.
    #[must_use]
    pub fn segment_missing(name: &str) -> Self {
        let position = MessagePosition::segment(name, 1);
        Self::new(ErrorCode::Hl7SegmentMissing, position, "the segment is required")
    }

    /// Creates the error for an empty required field.
    #[must_use]
    pub fn field_missing(position: MessagePosition) -> Self {
        Self::new(ErrorCode::Hl7FieldMissing, position, "the field is required")
    }

    /// Creates an informational warning about a field from which no content was lost.
    #[must_use]
    pub fn informational(position: MessagePosition, reason: &'static str) -> Self {
        Self { refusal: AckRefusal::Understood, ..Self::data_type(position, reason) }
    }

    /// Creates the error for a value that is invalid for its data type.
    #[must_use]
    pub fn data_type(position: MessagePosition, reason: &'static str) -> Self {
        Self::new(ErrorCode::Hl7DataType, position, reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_use_standard_hl7_notation() {
        let cases = [
            (MessagePosition::segment("OBX", 3).with_field(5), "OBX[3]-5"),
            (MessagePosition::segment("PID", 1).with_field(3).with_component(1), "PID-3.1"),
            (MessagePosition::segment("PID", 2), "PID[2]"),
            (MessagePosition::line(4), "line 4"),
            (MessagePosition::default(), "message"),
        ];
        for (position, text) in cases {
            assert_eq!(position.to_string(), text);
        }
    }

    #[test]
    fn names_are_three_upper_case_characters() {
        for good in [&b"PID|1"[..], b"ZP1", b"NK1#"] {
            assert!(SegmentName::at_start_of(good).is_some());
        }
        for bad in [&b"PIDX|"[..], b"pid|", b"1PI|", b"PV", b"P D|"] {
            assert!(SegmentName::at_start_of(bad).is_none());
        }
    }
}
