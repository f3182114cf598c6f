//! What MSH says: who sends what to whom, and how it wants to be answered.
//!
//! Reading is lenient so that even a message that is refused can be answered; what a message must
//! have to be taken is checked by [`crate::typed`].

use schema_types::ids::SourceId;
use schema_types::time::Timestamp;

use crate::charset::Charset;
use crate::delimiters::Delimiters;
use crate::message::{FieldPart, Message};
use crate::time::{SourceZone, TimeValue, parse_time_in};

/// The header of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    /// Sending application and facility, `MSH-3|MSH-4`: the name of the stream that keeps order.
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
    /// MSH-7, if it is a time.
    pub sent_at: Option<Timestamp>,
    /// MSH-15: when an accept acknowledgement is wanted (`AL`, `NE`, `ER`, `SU` or empty).
    pub accept_acknowledgement: String,
    /// MSH-16: when an application acknowledgement is wanted (`AL`, `NE`, `ER`, `SU` or empty).
    pub application_acknowledgement: String,
    pub(crate) delimiters: Delimiters,
    pub(crate) charset: Charset,
    /// MSH-3 to MSH-6 and MSH-18 as sent, for the answer.
    pub(crate) raw_parties: [String; 4],
    pub(crate) raw_charset: String,
}

impl Header {
    /// The header of a parsed message; times without an offset are local in `zone`.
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
            // Versions 2.1 and 2.2 know one ORU only and may leave the event out.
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

    /// Whether ORC stands behind the OBR that it is about, not before it, as in results by specimen
    /// or container.
    #[must_use]
    pub fn has_orders_behind(&self) -> bool {
        self.message_type == "OUL" && matches!(self.trigger.as_str(), "R22" | "R23" | "R24")
    }

    /// What can be read of the header of bytes that do not parse, for the answer; `None` when
    /// they do not begin with a usable MSH.
    #[must_use]
    pub fn salvage(bytes: &[u8]) -> Option<Self> {
        Some(Self::of(&first_line(bytes)?, &SourceZone::UTC))
    }

    /// [`Header::message_type`] alone, of bytes that need not parse.
    #[must_use]
    pub fn salvage_type(bytes: &[u8]) -> Option<String> {
        Some(first_line(bytes)?.field("MSH", 9).component(1).value())
    }

    /// [`Header::source`] alone, of bytes that need not parse: what is known of a sender before its
    /// message is looked at.
    #[must_use]
    pub fn salvage_source(bytes: &[u8]) -> Option<SourceId> {
        let message = first_line(bytes)?;
        let party = |number| designator(&message.field("MSH", number));
        Some(source(&party(3), &party(4)))
    }
}

/// The first line that says anything, as a message.
fn first_line(bytes: &[u8]) -> Option<Message> {
    let line = bytes
        .split(|byte| matches!(byte, b'\r' | b'\n' | 0x0B | 0x1C))
        .find(|line| !line.trim_ascii().is_empty())?;
    let text = match std::str::from_utf8(line) {
        Ok(text) => text.to_owned(),
        Err(_) => line.iter().map(|byte| ascii_or_mark(*byte)).collect(),
    };
    Message::parse_text(&text).ok()
}

fn source(application: &str, facility: &str) -> SourceId {
    SourceId::new([application, facility].join("|"))
}

/// The namespace id of an HD field or component, else its universal id.
pub(crate) fn designator(part: &FieldPart<'_>) -> String {
    let part = part.repetition(1);
    let namespace = part.component(1).value();
    if namespace.is_empty() { part.component(2).value() } else { namespace }
}

/// A field as sent, without control characters: they could break the frame of the answer.
fn printable(field: &FieldPart<'_>) -> String {
    let mut text = field.raw().to_owned();
    text.retain(|character| !character.is_control());
    text
}

/// Bytes in an unknown character set are not repeated in the answer.
fn ascii_or_mark(byte: u8) -> char {
    if byte.is_ascii() { char::from(byte) } else { '?' }
}
