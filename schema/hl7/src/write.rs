//! Encoding of HL7 v2 messages: segments with escaped fields, query responses, and relayed messages
//! with a rewritten header. The caller supplies the field content.

use schema_types::time::Timestamp;

use crate::charset::Charset;
use crate::delimiters::Delimiters;
use crate::header::Header;
use crate::message::{Message, escape};
use crate::time::format_utc;

/// The MSH-18 value for UTF-8.
const UNICODE: &str = "UNICODE UTF-8";

/// The MSH fields of an outgoing message.
#[derive(Debug, Clone, Copy)]
pub struct HeaderFields<'a> {
    /// MSH-3 to MSH-6, already encoded.
    pub parties: [&'a str; 4],
    /// MSH-7.
    pub at: Timestamp,
    /// MSH-9, already encoded, for example `ORU^R01^ORU_R01`.
    pub kind: &'a str,
    /// MSH-10.
    pub control_id: &'a str,
    /// MSH-12.
    pub version: &'a str,
    /// MSH-18. Empty means UTF-8.
    pub charset: &'a str,
    /// MSH-21, already encoded. May be empty.
    pub profile: &'a str,
}

/// A level of subdivision within a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Repetitions of a field.
    Repetition,
    /// Components of a repetition.
    Component,
    /// Subcomponents of a component.
    Subcomponent,
}

/// A field of a segment: its number and its encoded content.
pub type Field = (usize, String);

/// Writes one message.
pub struct MessageWriter {
    delimiters: Delimiters,
    charset: Charset,
    text: String,
}

impl std::fmt::Debug for MessageWriter {
    /// Prints only the length (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "MessageWriter({} bytes)", self.text.len())
    }
}

impl MessageWriter {
    /// Starts a message with the standard delimiters.
    #[must_use]
    pub fn new(header: &HeaderFields<'_>) -> Self {
        let charset = Charset::named(header.charset).unwrap_or(Charset::UTF_8);
        let mut writer =
            Self { delimiters: Delimiters::STANDARD, charset, text: String::with_capacity(1_024) };
        let declared = if header.charset.is_empty() { UNICODE } else { header.charset };
        writer.header(header, "P", declared);
        writer
    }

    /// Starts a response in the request's delimiters and character set, with sender and receiver
    /// swapped. `header` supplies MSH-7, MSH-9, MSH-10 and MSH-21.
    #[must_use]
    pub fn for_response(request: &Header, header: &HeaderFields<'_>) -> Self {
        let (delimiters, charset) = (request.delimiters, request.charset);
        let mut writer = Self { delimiters, charset, text: String::with_capacity(1_024) };
        let [application, facility, to_application, to_facility] = &request.raw_parties;
        let parties = [to_application, to_facility, application, facility].map(String::as_str);
        let version = if request.version.is_empty() { header.version } else { &request.version };
        let processing =
            if request.processing_id.is_empty() { "P" } else { &request.processing_id };
        let is_wide = ["UTF-16", "UTF-32"].iter().any(|form| request.raw_charset.contains(form));
        let declared = if is_wide { UNICODE } else { request.raw_charset.as_str() };
        writer.header(&HeaderFields { parties, version, ..*header }, processing, declared);
        writer
    }

    fn header(&mut self, header: &HeaderFields<'_>, processing: &str, charset: &str) {
        let with_own = |text: &str| self.translate_delimiters(text);
        let [application, facility, to_application, to_facility] = header.parties;
        let fields = vec![
            (1, self.delimiters.encoding_characters()),
            (2, application.to_owned()),
            (3, facility.to_owned()),
            (4, to_application.to_owned()),
            (5, to_facility.to_owned()),
            (6, format_utc(header.at)),
            (8, with_own(header.kind)),
            (9, self.escaped(header.control_id)),
            (10, self.escaped(processing)),
            (11, self.escaped(header.version)),
            (17, charset.to_owned()),
            (20, with_own(header.profile)),
        ];
        // MSH-1 is the separator itself, so MSH-n is field n - 1 of the line.
        self.segment("MSH", &fields);
    }

    /// Replaces the standard delimiters in `text` with those of this message.
    fn translate_delimiters(&self, text: &str) -> String {
        let own = &self.delimiters;
        let standard = Delimiters::STANDARD;
        let pairs = [
            (standard.component, own.component),
            (standard.subcomponent, own.subcomponent),
            (standard.repetition, own.repetition),
        ];
        let replaced = |character: char| {
            let pair = pairs.iter().find(|(usual, _)| character == char::from(*usual));
            pair.map_or(character, |(_, own)| char::from(*own))
        };
        text.chars().map(replaced).collect()
    }

    /// Escapes text for use in a field.
    #[must_use]
    pub fn escaped(&self, text: &str) -> String {
        escape(text, &self.delimiters)
    }

    /// Joins already encoded parts, omitting trailing empty parts.
    #[must_use]
    pub fn join_parts(&self, part: Part, parts: &[String]) -> String {
        let delimiter = match part {
            Part::Repetition => self.delimiters.repetition,
            Part::Component => self.delimiters.component,
            Part::Subcomponent => self.delimiters.subcomponent,
        };
        let used = parts.iter().rposition(|part| !part.is_empty()).map_or(0, |last| last + 1);
        let used = parts.get(..used).unwrap_or_default();
        used.join(char::from(delimiter).encode_utf8(&mut [0; 4]))
    }

    /// Escapes the texts and joins them as the components of a field.
    #[must_use]
    pub fn components(&self, texts: &[&str]) -> String {
        let parts: Vec<String> = texts.iter().map(|text| self.escaped(text)).collect();
        self.join_parts(Part::Component, &parts)
    }

    /// Appends a segment. Fields that are not listed are empty.
    pub fn segment(&mut self, name: &str, fields: &[Field]) {
        self.text.push_str(name);
        let mut at = 0;
        for (number, content) in fields.iter().filter(|(_, content)| !content.is_empty()) {
            while at < *number {
                self.text.push(char::from(self.delimiters.field));
                at += 1;
            }
            self.text.push_str(content);
        }
        self.text.push('\r');
    }

    /// Appends a segment from another message verbatim.
    pub fn copy_segment(&mut self, name: &str, fields: &str) {
        self.text.push_str(name);
        self.text.push_str(fields);
        self.text.push('\r');
    }

    /// Returns the message encoded in its character set, without framing. Characters that cannot be
    /// encoded become question marks.
    #[must_use]
    pub fn finish(self) -> Vec<u8> {
        encode_lossy(&self.text, self.charset)
    }
}

fn encode_lossy(text: &str, charset: Charset) -> Vec<u8> {
    charset.encode(text).unwrap_or_else(|| {
        let mut bytes = Vec::with_capacity(text.len());
        for character in text.chars() {
            let one = charset.encode(character.encode_utf8(&mut [0; 4]));
            bytes.extend(one.unwrap_or_else(|| vec![b'?']));
        }
        bytes
    })
}

/// The header fields to replace when a message is relayed. An empty string keeps the original
/// value.
#[derive(Debug, Clone, Copy, Default)]
pub struct Readdress<'a> {
    /// MSH-3 to MSH-6, with the standard delimiters.
    pub parties: [&'a str; 4],
    /// MSH-10.
    pub control_id: &'a str,
    /// MSH-12.
    pub version: &'a str,
    /// MSH-18, which also selects the encoding of the output.
    pub charset: &'a str,
}

/// Returns the message with a rewritten header and unchanged content. The sequence and
/// acknowledgement fields (MSH-13 to MSH-16) are cleared, because they applied to the original
/// receiver.
#[must_use]
pub fn readdress_message(message: &Message, to: &Readdress<'_>) -> Vec<u8> {
    let delimiters = *message.delimiters();
    let text = message.to_text();
    let (header, rest) = text.split_once('\r').unwrap_or((&text, ""));
    let separator = char::from(delimiters.field);
    let mut fields: Vec<String> = header.split(separator).map(str::to_owned).collect();
    let charset = Charset::named(to.charset).filter(|_| !to.charset.is_empty());
    let declared = match (to.charset, message.declares_charset()) {
        ("", true) => "",
        ("", false) => UNICODE,
        (stated, _) => stated,
    };
    let writer = MessageWriter { delimiters, charset: Charset::UTF_8, text: String::new() };
    let [application, facility, to_application, to_facility] = to.parties;
    let changes = [
        (3, application),
        (4, facility),
        (5, to_application),
        (6, to_facility),
        (10, to.control_id),
        (12, to.version),
        (18, declared),
    ];
    for (number, stated) in changes.into_iter().filter(|(_, stated)| !stated.is_empty()) {
        // MSH-n is at index n - 1, because index 0 is the segment name and MSH-1 is the separator
        // itself.
        if fields.len() < number {
            fields.resize(number, String::new());
        }
        if let Some(field) = fields.get_mut(number - 1) {
            *field = writer.translate_delimiters(stated);
        }
    }
    for number in [13, 14, 15, 16] {
        if let Some(field) = fields.get_mut(number - 1) {
            field.clear();
        }
    }
    let used = fields.iter().rposition(|field| !field.is_empty()).map_or(0, |last| last + 1);
    fields.truncate(used);
    let text = format!("{}\r{rest}", fields.join(separator.encode_utf8(&mut [0; 4])));
    let own = if message.declares_charset() { message.charset() } else { Charset::UTF_8 };
    encode_lossy(&text, charset.unwrap_or(own))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> HeaderFields<'static> {
        HeaderFields {
            parties: ["MEDULLA", "NORTH^1.2.3^ISO", "LAB", ""],
            at: Timestamp::from_unix_micros(0),
            kind: "ORU^R01^ORU_R01",
            control_id: "7-ab",
            version: "2.5.1",
            charset: "",
            profile: "",
        }
    }

    #[test]
    fn written_messages_round_trip() {
        let mut writer = MessageWriter::new(&header());
        let name = writer.components(&["O|Neil", "A^nn", ""]);
        writer.segment("PID", &[(3, writer.escaped("4711")), (5, name)]);
        let message = Message::parse(&writer.finish()).unwrap();
        assert_eq!(message.field("MSH", 4).component(2).value(), "1.2.3");
        assert_eq!(message.field("MSH", 9).component(2).value(), "R01");
        assert_eq!(message.field("MSH", 10).value(), "7-ab");
        assert_eq!(message.field("MSH", 18).value(), "UNICODE UTF-8");
        assert_eq!(message.field("PID", 3).value(), "4711");
        let name = message.field("PID", 5);
        assert_eq!(
            (name.component(1).value(), name.component(2).value()),
            ("O|Neil".into(), "A^nn".into())
        );
        assert!(name.component(3).is_empty());
    }

    #[test]
    fn unencodable_characters_become_question_marks() {
        let mut writer = MessageWriter::new(&HeaderFields { charset: "8859/1", ..header() });
        writer.segment("PID", &[(5, writer.escaped("Mü\u{141}ler"))]);
        let bytes = writer.finish();
        assert!(bytes.ends_with(b"M\xFC?ler\r"), "{bytes:?}");
    }

    #[test]
    fn a_relayed_message_has_a_new_header_and_the_same_content() {
        let raw = b"MSH#*~\\&#KIS#NORTH#MED#NORTH#20260101##ADT*A01#77#P#2.3#5##AL#AL\r\
                    EVN#A01#20260101\rZXX#own#a*b\r";
        let message = Message::parse(raw).unwrap();
        let to = Readdress {
            parties: ["", "", "LAB^1.2^ISO", ""],
            control_id: "1-ff",
            ..Readdress::default()
        };
        let passed = String::from_utf8(readdress_message(&message, &to)).unwrap();
        let expected = "MSH#*~\\&#KIS#NORTH#LAB*1.2*ISO#NORTH#20260101##ADT*A01#1-ff#P#2.3\r\
                        EVN#A01#20260101\rZXX#own#a*b\r";
        assert_eq!(passed, expected);
    }

    #[test]
    fn a_message_can_be_relayed_in_another_character_set() {
        let raw =
            b"MSH|^~\\&|KIS|N|M|N|20260101||ADT^A01|7|P|2.5||||||8859/1\rPID|||1||M\xFCller\r";
        let message = Message::parse(raw).unwrap();
        let same = readdress_message(&message, &Readdress::default());
        assert_eq!(same, raw);
        let to = Readdress { charset: "UNICODE UTF-8", ..Readdress::default() };
        let passed = String::from_utf8(readdress_message(&message, &to)).unwrap();
        assert!(passed.contains("|UNICODE UTF-8\r") && passed.ends_with("Müller\r"), "{passed}");
    }
}
