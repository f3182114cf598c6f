//! Decodes and encodes messages in the character set declared in MSH-18 (HL7 table 0211).
//!
//! If the bytes contradict MSH-18, they are decoded with the site's default character set, or else
//! a detected one, and a warning is added.

mod guess;

use encoding_rs::Encoding;
use schema_types::error_code::ErrorCode;

use crate::error::{Hl7Error, MessagePosition};

/// A character set that can be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Charset(&'static Encoding);

/// The decoded text of a message and how its character set was determined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DecodedText {
    pub(crate) text: String,
    pub(crate) charset: Charset,
    /// Whether the character set came from a byte-order mark, the site default or detection instead
    /// of MSH-18.
    pub(crate) is_marked: bool,
    pub(crate) warning: Option<&'static str>,
}

/// Character set names from HL7 table 0211, and non-standard names that senders use.
const TABLE_0211: [(&str, &str); 27] = [
    ("8859/1", "iso-8859-1"),
    ("8859/2", "iso-8859-2"),
    ("8859/3", "iso-8859-3"),
    ("8859/4", "iso-8859-4"),
    ("8859/5", "iso-8859-5"),
    ("8859/6", "iso-8859-6"),
    ("8859/7", "iso-8859-7"),
    ("8859/8", "iso-8859-8"),
    ("8859/9", "iso-8859-9"),
    ("8859/10", "iso-8859-10"),
    ("8859/11", "windows-874"),
    ("8859/13", "iso-8859-13"),
    ("8859/14", "iso-8859-14"),
    ("8859/15", "iso-8859-15"),
    ("8859/16", "iso-8859-16"),
    ("ISO IR14", "shift_jis"),
    ("ISO IR13", "shift_jis"),
    ("ISO IR87", "iso-2022-jp"),
    ("GB 18030-2000", "gb18030"),
    ("GB 18030", "gb18030"),
    ("KS X 1001", "euc-kr"),
    ("BIG-5", "big5"),
    ("UNICODE UTF-8", "utf-8"),
    ("UNICODE UTF-16", "utf-8"),
    ("UNICODE UTF-32", "utf-8"),
    ("UNICODE", "utf-8"),
    ("UTF8", "utf-8"),
];

/// The character set declared in MSH-18.
enum Declared {
    Nothing,
    Ascii,
    Known(Charset),
    Unknown,
}

impl Charset {
    /// UTF-8.
    pub const UTF_8: Self = Self(encoding_rs::UTF_8);

    /// Looks up a character set by its HL7 table 0211 name or a common name, for example to replay
    /// a message with an explicit character set.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let name = name.trim();
        let label = TABLE_0211.iter().find(|(hl7, _)| hl7.eq_ignore_ascii_case(name));
        let label = label.map_or(name, |(_, label)| *label);
        Encoding::for_label_no_replacement(label.as_bytes()).map(Self)
    }

    /// The name in the Encoding Standard, for example `windows-1252` for ISO 8859-1.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// Encodes `text`. Returns `None` if a character does not exist in this character set.
    #[must_use]
    pub fn encode(self, text: &str) -> Option<Vec<u8>> {
        let (bytes, used, lossy) = self.0.encode(text);
        (!lossy && used == self.0).then(|| bytes.into_owned())
    }

    /// Decodes a byte sequence embedded in a message, using this character set or UTF-8 if the
    /// bytes appear to be UTF-8. Returns `None` if the bytes are invalid.
    pub(crate) fn read(self, bytes: &[u8]) -> Option<String> {
        let is_utf8 = !bytes.is_ascii() && guess::is_probably_utf8(bytes, self);
        if is_utf8 { Self::UTF_8.decode(bytes) } else { self.decode(bytes) }
    }

    /// Decodes `bytes`. Returns `None` if they are invalid in this character set.
    pub(crate) fn decode(self, bytes: &[u8]) -> Option<String> {
        self.0.decode_without_bom_handling_and_without_replacement(bytes).map(Into::into)
    }
}

/// Decodes a complete message. A byte-order mark takes precedence, then MSH-18 unless the bytes
/// contradict it. `default` is used for senders that declare no character set.
pub(crate) fn decode(bytes: &[u8], default: Option<Charset>) -> Result<DecodedText, Hl7Error> {
    if let Some((encoding, mark)) = Encoding::for_bom(bytes) {
        let decoded = decode_marked(&bytes[mark..], encoding);
        if decoded.is_ok() || guess::is_wide(encoding) {
            return decoded;
        }
        return Ok(best_guess(
            &bytes[mark..],
            default,
            "the message has a UTF-8 byte-order mark but is not valid UTF-8",
        ));
    }
    match bytes {
        [b'M', 0, ..] => return decode_marked(bytes, encoding_rs::UTF_16LE),
        [0, b'M', ..] => return decode_marked(bytes, encoding_rs::UTF_16BE),
        _ => {}
    }
    Ok(match declared_charset(bytes) {
        Declared::Known(charset) => decode_declared(bytes, charset, default),
        Declared::Nothing => decode_undeclared(bytes, default),
        Declared::Ascii if bytes.is_ascii() => plain(bytes, None),
        Declared::Ascii => best_guess(
            bytes,
            default,
            "MSH-18 declares ASCII, but the message contains non-ASCII bytes",
        ),
        Declared::Unknown => {
            best_guess(bytes, default, "the character set in MSH-18 is unknown, so it was guessed")
        }
    })
}

fn decode_declared(bytes: &[u8], charset: Charset, default: Option<Charset>) -> DecodedText {
    if charset != Charset::UTF_8 && !bytes.is_ascii() && guess::is_probably_utf8(bytes, charset) {
        return best_guess(
            bytes,
            default,
            "the bytes are UTF-8, not the character set declared in MSH-18",
        );
    }
    match decode_as(bytes, charset) {
        Ok(decoded) if !guess::is_misread(&decoded.text, charset) => decoded,
        Ok(_) | Err(_) => best_guess(
            bytes,
            default,
            "the bytes do not match MSH-18, so the character set was guessed",
        ),
    }
}

/// Decodes a message with an empty MSH-18. Most European senders declare nothing and use their
/// system's character set.
fn decode_undeclared(bytes: &[u8], default: Option<Charset>) -> DecodedText {
    let is_utf8 = match default {
        Some(charset) if !bytes.is_ascii() => guess::is_probably_utf8(bytes, charset),
        Some(_) | None => std::str::from_utf8(bytes).is_ok(),
    };
    if is_utf8 {
        return plain(bytes, None);
    }
    let decoded = best_guess(bytes, default, "MSH-18 is empty, the character set was guessed");
    let is_known = Some(decoded.charset) == default;
    DecodedText { warning: decoded.warning.filter(|_| !is_known), ..decoded }
}

/// Decodes text whose Unicode encoding is identified by its first bytes. It is re-encoded as UTF-8
/// on output.
fn decode_marked(bytes: &[u8], encoding: &'static Encoding) -> Result<DecodedText, Hl7Error> {
    let decoded = decode_as(bytes, Charset(encoding))?;
    Ok(DecodedText { charset: Charset::UTF_8, is_marked: true, ..decoded })
}

fn decode_as(bytes: &[u8], charset: Charset) -> Result<DecodedText, Hl7Error> {
    let text = charset.decode(bytes).ok_or_else(|| {
        let position = MessagePosition::segment("MSH", 1).with_field(18);
        let reason = "the bytes are not valid in the character set";
        Hl7Error::new(ErrorCode::Hl7Encoding, position, reason)
    })?;
    Ok(DecodedText { text, charset, is_marked: false, warning: None })
}

/// Wraps bytes that are known to be valid UTF-8.
fn plain(bytes: &[u8], warning: Option<&'static str>) -> DecodedText {
    let text = String::from_utf8_lossy(bytes).into_owned();
    DecodedText { text, charset: Charset::UTF_8, is_marked: false, warning }
}

/// Decodes bytes whose character set cannot be determined from MSH-18. Guessing is safer than
/// rejecting: a wrong character in a name is noticed and corrected, but a rejected message goes
/// unseen.
fn best_guess(bytes: &[u8], default: Option<Charset>, warning: &'static str) -> DecodedText {
    if std::str::from_utf8(bytes).is_ok() {
        return DecodedText { is_marked: true, ..plain(bytes, Some(warning)) };
    }
    let default = default.filter(|charset| charset.decode(bytes).is_some());
    let charset = default.unwrap_or_else(|| guess::detect(bytes));
    let (text, charset) = match guess::mostly_utf8(bytes, charset) {
        Some(text) => (text, Charset::UTF_8),
        None => (charset.decode(bytes).unwrap_or_default(), charset),
    };
    DecodedText { text, charset, is_marked: true, warning: Some(warning) }
}

/// Reads MSH-18 from bytes in any ASCII-compatible character set.
fn declared_charset(bytes: &[u8]) -> Declared {
    let line = bytes.split(|byte| matches!(byte, b'\r' | b'\n')).find(|line| !line.is_empty());
    let Some(line) = line else { return Declared::Nothing };
    let Some(separator) = line.get(3) else { return Declared::Nothing };
    let repetition = line.get(5).copied().unwrap_or(b'~');
    let mut fields = line.split(|byte| byte == separator).skip(17);
    let Some(mut field) = fields.next() else { return Declared::Nothing };
    if !line.is_ascii() {
        // A byte of a double-byte character in the sender's name can equal the field separator and
        // shift the fields, so the next two fields are also searched for a character set name.
        let names_set = |field: &&[u8]| matches!(named(field), Declared::Known(_));
        field = std::iter::once(field).chain(fields.take(2)).find(names_set).unwrap_or(field);
    }
    let mut names = field.split(|byte| *byte == repetition).map(|name| name.trim_ascii());
    let first = names.next().unwrap_or_default();
    if names.clone().any(|name| matches!(name, b"ISO IR87" | b"ISO IR159")) {
        // ISO 2022 switching: the first character set applies until an escape sequence selects
        // another.
        return Declared::Known(Charset(encoding_rs::ISO_2022_JP));
    }
    named(first)
}

/// Parses one character set name from MSH-18.
fn named(name: &[u8]) -> Declared {
    match name.trim_ascii() {
        b"" | b"\"\"" => Declared::Nothing,
        b"ASCII" | b"ISO IR6" | b"US-ASCII" => Declared::Ascii,
        name => std::str::from_utf8(name)
            .ok()
            .and_then(Charset::named)
            .map_or(Declared::Unknown, Declared::Known),
    }
}
