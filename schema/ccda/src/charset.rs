//! Decodes bytes to text according to the byte order mark or the XML declaration.

use std::borrow::Cow;

use schema_conversion::Refusal;
use schema_types::error_code::ErrorCode;

/// The decoded text of a file, and any problem with its character set.
pub(crate) struct Decoded<'a> {
    pub(crate) text: Cow<'a, str>,
    pub(crate) fault: Option<&'static str>,
}

/// The number of leading bytes that must contain the XML declaration.
const DECLARATION_BYTES: usize = 200;

pub(crate) fn decode(bytes: &[u8]) -> Result<Decoded<'_>, Refusal> {
    let sound = |text| Ok(Decoded { text, fault: None });
    match bytes {
        [0xEF, 0xBB, 0xBF, rest @ ..] => return decode_utf8(rest),
        [0xFE, 0xFF, rest @ ..] => return sound(Cow::Owned(utf16(rest, u16::from_be_bytes)?)),
        [0xFF, 0xFE, rest @ ..] => return sound(Cow::Owned(utf16(rest, u16::from_le_bytes)?)),
        [0, b'<', ..] => return sound(Cow::Owned(utf16(bytes, u16::from_be_bytes)?)),
        [b'<', 0, ..] => return sound(Cow::Owned(utf16(bytes, u16::from_le_bytes)?)),
        _ => {}
    }
    match declared_charset(bytes).as_deref() {
        // A UTF-16 document that was re-saved in a byte-oriented encoding often keeps its old
        // declaration.
        None | Some("utf-8" | "utf8" | "us-ascii" | "ascii" | "utf-16") => decode_utf8(bytes),
        Some("iso-8859-1" | "latin1" | "latin-1" | "windows-1252" | "cp1252") => {
            sound(Cow::Owned(bytes.iter().map(|byte| decode_windows_1252(*byte)).collect()))
        }
        Some("iso-8859-15" | "latin-9") => {
            sound(Cow::Owned(bytes.iter().map(|byte| latin_nine(*byte)).collect()))
        }
        Some(_) => Err(refusal("the document uses an unsupported character set")),
    }
}

fn refusal(reason: &str) -> Refusal {
    Refusal::new(ErrorCode::FileUnreadable, "", reason)
}

/// Decodes UTF-8. Invalid UTF-8 is assumed to come from a Windows program and is decoded as
/// Windows-1252.
fn decode_utf8(bytes: &[u8]) -> Result<Decoded<'_>, Refusal> {
    if let Ok(text) = std::str::from_utf8(bytes) {
        return Ok(Decoded { text: Cow::Borrowed(text), fault: None });
    }
    let text = bytes.iter().map(|byte| decode_windows_1252(*byte)).collect();
    let fault = "the document is not valid UTF-8 and was decoded as Windows-1252";
    Ok(Decoded { text: Cow::Owned(text), fault: Some(fault) })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, Refusal> {
    let mut units = Vec::with_capacity(bytes.len() / 2);
    for pair in bytes.chunks(2) {
        let [first, second] = pair else {
            return Err(Refusal::new(
                ErrorCode::FileCut,
                "",
                "the document ends in the middle of a character",
            ));
        };
        units.push(unit([*first, *second]));
    }
    String::from_utf16(&units).map_err(|_| refusal("the document is not valid UTF-16"))
}

/// Returns the character set named in the XML declaration.
fn declared_charset(bytes: &[u8]) -> Option<String> {
    let head = bytes.get(..bytes.len().min(DECLARATION_BYTES))?;
    let head: String = head.iter().map(|byte| char::from(*byte)).collect();
    let declaration = head.trim_start().strip_prefix("<?xml")?.split("?>").next()?;
    let value = declaration.split_once("encoding")?.1.trim_start().strip_prefix('=')?;
    let name = value.trim_start().trim_start_matches(['"', '\'']).split(['"', '\'']).next()?;
    Some(name.trim().to_ascii_lowercase())
}

/// Decodes a Windows-1252 byte. This also covers ISO 8859-1.
fn decode_windows_1252(byte: u8) -> char {
    const HIGH: [char; 32] = [
        '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž',
        '\u{8f}', '\u{90}', '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}',
        'ž', 'Ÿ',
    ];
    let high = byte.checked_sub(0x80).and_then(|at| HIGH.get(usize::from(at)));
    high.copied().unwrap_or(char::from(byte))
}

fn latin_nine(byte: u8) -> char {
    match byte {
        0xA4 => '€',
        0xA6 => 'Š',
        0xA8 => 'š',
        0xB4 => 'Ž',
        0xB8 => 'ž',
        0xBC => 'Œ',
        0xBD => 'œ',
        0xBE => 'Ÿ',
        _ => char::from(byte),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bom_and_declaration_determine_the_character_set() {
        let two = |unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
            "<a>ü</a>".encode_utf16().flat_map(unit).collect()
        };
        let cases = [
            (b"\xEF\xBB\xBF<a>\xC3\xBC</a>".to_vec(), "<a>ü</a>"),
            (two(u16::to_le_bytes), "<a>ü</a>"),
            (two(u16::to_be_bytes), "<a>ü</a>"),
            ([&[0xFF, 0xFE][..], &two(u16::to_le_bytes)].concat(), "<a>ü</a>"),
            (
                b"<?xml version='1.0' encoding='ISO-8859-1'?><a>\xFC</a>".to_vec(),
                "<?xml version='1.0' encoding='ISO-8859-1'?><a>ü</a>",
            ),
        ];
        for (bytes, expected) in cases {
            let decoded = decode(&bytes).unwrap();
            assert_eq!(decoded.text, expected);
            assert_eq!(decoded.fault, None);
        }
        let wrong = decode(b"<a>\x96 \xFC</a>").unwrap();
        assert_eq!(wrong.text, "<a>– ü</a>");
        assert!(wrong.fault.is_some());
        assert!(decode(b"<?xml version=\"1.0\" encoding=\"EBCDIC-CP-US\"?><a/>").is_err());
        assert!(decode(b"\xFF\xFE<\0a").is_err());
    }
}
