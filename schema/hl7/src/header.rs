//! The message header (MSH): sender, receiver, message type and requested acknowledgements.
//!
//! Parsing is lenient so that even a rejected message can be acknowledged. The requirements for
//! accepting a message are checked in [`crate::typed`].

use schema_types::ids::SourceId;
use schema_types::time::Timestamp;

use crate::charset::Charset;
use crate::delimiters::Delimiters;
use crate::message::{FieldPart, Message};
use crate::time::{SourceZone, TimeValue, parse_time_in};

/// The header of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// Sending application and facility, as `MSH-3|MSH-4`. Identifies the stream within which
    /// message order is preserved.
    pub source: SourceId,
    /// MSH-4, its namespace or else its universal id; may be empty.
    pub sending_facility: String,
    /// MSH-10; may be empty.
    pub control_id: String,
    /// MSH-9.1, for example `ADT`.
    pub message_type: String,
    /// MSH-9.2, else EVN-1, for example `A01`; may be empty.
    pub trigger: String,
    /// MSH-12.1; may be empty.
    pub version: String,
    /// MSH-11.1: `P` production, `T` training, `D` debugging; may be empty.
    pub processing_id: String,
    /// MSH-7, if it is a valid time.
    pub sent_at: Option<Timestamp>,
    /// MSH-15: the condition for sending an accept acknowledgement (`AL`, `NE`, `ER`, `SU` or
    /// empty).
    pub accept_acknowledgement: String,
    /// MSH-16: the condition for sending an application acknowledgement (`AL`, `NE`, `ER`, `SU` or
    /// empty).
    pub application_acknowledgement: String,
    pub(crate) delimiters: Delimiters,
    pub(crate) charset: Charset,
    /// MSH-3 to MSH-6 and MSH-18 as sent, to be echoed in the ACK.
    pub(crate) raw_parties: [String; 4],
    pub(crate) raw_charset: String,
}

impl Header {
    /// Extracts the header of a parsed message. Times without an offset are interpreted in `zone`.
    #[must_use]
    pub fn of(message: &Message, zone: &SourceZone) -> Self {
        let field = |number| message.field("MSH", number);
        let first = |number| field(number).repetition(1).component(1).value();
        let message_type = field(9).component(1).value();
        let mut trigger = field(9).component(2).value();
        if trigger.is_empty() {
            trigger = message.field("EVN", 1).value();
        }
        if trigger.is_empty() && message_type == "ORU" {
            // Versions 2.1 and 2.2 define only one ORU event and may omit it.
            trigger.push_str("R01");
        }
        let (application, facility) = (designator(&field(3)), designator(&field(4)));
        Self {
            source: source(&application, &facility),
            sending_facility: facility,
            control_id: field(10).value(),
            message_type,
            trigger,
            version: first(12),
            processing_id: first(11),
            sent_at: match parse_time_in(&first(7), zone) {
                TimeValue::Time(time) => Some(time.at),
                TimeValue::Unknown | TimeValue::Unreadable(_) => None,
            },
            accept_acknowledgement: first(15),
            application_acknowledgement: first(16),
            delimiters: *message.delimiters(),
            charset: message.charset(),
            raw_parties: [3, 4, 5, 6].map(|number| printable(&field(number))),
            raw_charset: printable(&field(18)),
        }
    }

    /// Returns whether each ORC follows its OBR instead of preceding it, as in specimen- and
    /// container-oriented results.
    #[must_use]
    pub fn has_orc_after_obr(&self) -> bool {
        self.message_type == "OUL" && matches!(self.trigger.as_str(), "R22" | "R23" | "R24")
    }

    /// Recovers as much of the header as possible from an unparsable message, so that it can be
    /// acknowledged. Returns `None` if the bytes do not start with a usable MSH.
    #[must_use]
    pub fn salvage(bytes: &[u8]) -> Option<Self> {
        Some(Self::of(&parse_first_line(bytes)?, &SourceZone::UTC))
    }

    /// Extracts only [`Header::message_type`], even if the rest of the message is unparsable.
    #[must_use]
    pub fn salvage_type(bytes: &[u8]) -> Option<String> {
        Some(parse_first_line(bytes)?.field("MSH", 9).component(1).value())
    }

    /// Extracts only [`Header::source`], to identify the sender before the message is parsed.
    #[must_use]
    pub fn salvage_source(bytes: &[u8]) -> Option<SourceId> {
        let message = parse_first_line(bytes)?;
        let party = |number| designator(&message.field("MSH", number));
        Some(source(&party(3), &party(4)))
    }
}

/// Parses the first non-blank line as a message.
fn parse_first_line(bytes: &[u8]) -> Option<Message> {
    let line = bytes
        .split(|byte| matches!(byte, b'\r' | b'\n' | 0x0B | 0x1C))
        .find(|line| !line.trim_ascii().is_empty())?;
    let text = match std::str::from_utf8(line) {
        Ok(text) => text.to_owned(),
        Err(_) => line.iter().map(|byte| ascii_or_question_mark(*byte)).collect(),
    };
    Message::parse_text(&text).ok()
}

fn source(application: &str, facility: &str) -> SourceId {
    SourceId::new([application, facility].join("|"))
}

/// Returns the namespace id of an HD field or component, or else its universal id.
pub(crate) fn designator(part: &FieldPart<'_>) -> String {
    let part = part.repetition(1);
    let namespace = part.component(1).value();
    if namespace.is_empty() { part.component(2).value() } else { namespace }
}

/// Returns a field as sent, without control characters, which could break the framing of the ACK.
fn printable(field: &FieldPart<'_>) -> String {
    let mut text = field.raw().to_owned();
    text.retain(|character| !character.is_control());
    text
}

/// Replaces a non-ASCII byte with `?`, so that bytes in an unknown character set are not echoed in
/// the ACK.
fn ascii_or_question_mark(byte: u8) -> char {
    if byte.is_ascii() { char::from(byte) } else { '?' }
}
