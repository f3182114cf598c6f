//! Decodes text in the DICOM character sets (PS3.3 C.12.1.1.2), including code extensions with ISO
//! 2022 escape sequences.

use dicom_core::VR;
use encoding_rs::{
    EUC_JP, EUC_KR, Encoding, GB18030, GBK, ISO_8859_2, ISO_8859_3, ISO_8859_4, ISO_8859_5,
    ISO_8859_6, ISO_8859_7, ISO_8859_8, ISO_8859_15, UTF_8, WINDOWS_874, WINDOWS_1252,
    WINDOWS_1254,
};

const ESCAPE: u8 = 0x1B;
/// The first half-width katakana, as a byte and as a code point.
const KATAKANA: (u8, u32) = (0xA1, 0xFF61);

/// The character set for bytes below 0x80.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Low {
    Ascii,
    /// JIS X 0208, two bytes per character.
    Kanji,
    /// JIS X 0212, two bytes per character.
    MoreKanji,
}

/// The character set for bytes from 0x80 upwards.
#[derive(Debug, Clone, Copy, PartialEq)]
enum High {
    Katakana,
    /// One byte per character.
    Single(&'static Encoding),
    /// Two bytes per character.
    Double(&'static Encoding),
}

/// The character sets that a data set declares.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Charsets {
    /// A single encoding for all bytes, without escape sequences.
    whole: Option<&'static Encoding>,
    high: High,
}

impl Default for Charsets {
    fn default() -> Self {
        Self::of("")
    }
}

impl Charsets {
    /// Parses a SpecificCharacterSet value. If the character set is unknown or not declared, text
    /// is decoded as UTF-8 if valid and as Latin-1 otherwise.
    #[must_use]
    pub fn of(stated: &str) -> Self {
        let first = stated.split('\\').next().unwrap_or_default();
        let word = first.trim().to_ascii_uppercase().replace(['_', '-'], " ");
        let word = word.strip_prefix("ISO 2022 IR ").or_else(|| word.strip_prefix("ISO IR "));
        let named = first.trim().to_ascii_uppercase();
        let (whole, high) = match (word, named.as_str()) {
            (Some("192"), _) | (None, "UTF-8" | "UTF8") => (Some(UTF_8), None),
            (None, "GB18030") => (Some(GB18030), None),
            (None, "GBK" | "GB2312") => (Some(GBK), None),
            (Some("13"), _) => (None, Some(High::Katakana)),
            (Some("100"), _) => (None, Some(High::Single(WINDOWS_1252))),
            (Some("101"), _) => (None, Some(High::Single(ISO_8859_2))),
            (Some("109"), _) => (None, Some(High::Single(ISO_8859_3))),
            (Some("110"), _) => (None, Some(High::Single(ISO_8859_4))),
            (Some("126"), _) => (None, Some(High::Single(ISO_8859_7))),
            (Some("127"), _) => (None, Some(High::Single(ISO_8859_6))),
            (Some("138"), _) => (None, Some(High::Single(ISO_8859_8))),
            (Some("144"), _) => (None, Some(High::Single(ISO_8859_5))),
            (Some("148"), _) => (None, Some(High::Single(WINDOWS_1254))),
            (Some("166"), _) => (None, Some(High::Single(WINDOWS_874))),
            (Some("203"), _) => (None, Some(High::Single(ISO_8859_15))),
            (Some("149"), _) => (None, Some(High::Double(EUC_KR))),
            (Some("58"), _) => (None, Some(High::Double(GBK))),
            _ => (None, None),
        };
        Self { whole, high: high.unwrap_or(High::Single(UTF_8)) }
    }

    /// Decodes a value. Invalid bytes are replaced with U+FFFD.
    #[must_use]
    pub fn decode(&self, vr: VR, bytes: &[u8]) -> String {
        if bytes.is_ascii() && !bytes.contains(&ESCAPE) {
            return bytes.iter().map(|byte| char::from(*byte)).collect();
        }
        if let Some(whole) = self.whole {
            return whole.decode_without_bom_handling(bytes).0.into_owned();
        }
        self.decode_extended(vr, bytes)
    }

    fn decode_extended(&self, vr: VR, bytes: &[u8]) -> String {
        let (mut low, mut high) = (Low::Ascii, self.high);
        let (mut text, mut rest) = (String::with_capacity(bytes.len()), bytes);
        while let Some((&first, after)) = rest.split_first() {
            if first == ESCAPE {
                rest = escape(after, &mut low, &mut high);
                continue;
            }
            if first < 0x80 && low == Low::Ascii {
                // Each name component and each value starts in the first declared character set.
                if matches!(first, b'\\' | b'\r' | b'\n' | b'\t' | 0x0C)
                    || (vr == VR::PN && matches!(first, b'^' | b'='))
                {
                    high = self.high;
                }
                text.push(char::from(first));
                rest = after;
                continue;
            }
            if first < 0x80 {
                let (pair, after) = rest.split_at(rest.len().min(2));
                text.push_str(&kanji(low, pair));
                rest = after;
                continue;
            }
            let length = rest.iter().take_while(|byte| **byte >= 0x80).count();
            let (run, after) = rest.split_at(length);
            push_high(high, run, &mut text);
            rest = after;
        }
        text
    }
}

/// Applies the escape sequence that follows an escape byte and returns the remaining bytes.
fn escape<'a>(after: &'a [u8], low: &mut Low, high: &mut High) -> &'a [u8] {
    const SEQUENCES: [(&[u8], Option<Low>, Option<High>); 18] = [
        (b"(B", Some(Low::Ascii), None),
        (b"(J", Some(Low::Ascii), None),
        (b"$B", Some(Low::Kanji), None),
        (b"$@", Some(Low::Kanji), None),
        (b"$(D", Some(Low::MoreKanji), None),
        (b")I", None, Some(High::Katakana)),
        (b"$)C", None, Some(High::Double(EUC_KR))),
        (b"$)A", None, Some(High::Double(GBK))),
        (b"-A", None, Some(High::Single(WINDOWS_1252))),
        (b"-B", None, Some(High::Single(ISO_8859_2))),
        (b"-C", None, Some(High::Single(ISO_8859_3))),
        (b"-D", None, Some(High::Single(ISO_8859_4))),
        (b"-F", None, Some(High::Single(ISO_8859_7))),
        (b"-G", None, Some(High::Single(ISO_8859_6))),
        (b"-H", None, Some(High::Single(ISO_8859_8))),
        (b"-L", None, Some(High::Single(ISO_8859_5))),
        (b"-M", None, Some(High::Single(WINDOWS_1254))),
        (b"-T", None, Some(High::Single(WINDOWS_874))),
    ];
    for (sequence, to_low, to_high) in SEQUENCES {
        if let Some(rest) = after.strip_prefix(sequence) {
            *low = to_low.unwrap_or(*low);
            *high = to_high.unwrap_or(*high);
            return rest;
        }
    }
    after
}

/// Decodes a character of two bytes below 0x80. EUC-JP uses the same table with the high bits set.
fn kanji(low: Low, pair: &[u8]) -> String {
    let mut bytes = Vec::with_capacity(3);
    if low == Low::MoreKanji {
        bytes.push(0x8F);
    }
    bytes.extend(pair.iter().map(|byte| byte | 0x80));
    EUC_JP.decode_without_bom_handling(&bytes).0.into_owned()
}

fn push_high(high: High, run: &[u8], text: &mut String) {
    match high {
        High::Katakana => text.extend(run.iter().map(|byte| {
            let offset = byte.checked_sub(KATAKANA.0).filter(|offset| *offset < 0x3F);
            let character =
                offset.and_then(|offset| char::from_u32(KATAKANA.1 + u32::from(offset)));
            character.unwrap_or(char::REPLACEMENT_CHARACTER)
        })),
        // Data sets that declare no character set often contain non-ASCII text anyway, so try UTF-8
        // and fall back to Windows-1252.
        High::Single(encoding) if encoding == UTF_8 => match std::str::from_utf8(run) {
            Ok(run) => text.push_str(run),
            Err(_) => text.push_str(&WINDOWS_1252.decode_without_bom_handling(run).0),
        },
        High::Single(encoding) | High::Double(encoding) => {
            text.push_str(&encoding.decode_without_bom_handling(run).0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn example_names_from_the_standard_are_decoded() {
        // PS3.5, annexes H, I, J and K.
        let cases: [(&str, &[u8], &str); 10] = [
            (
                "\\ISO 2022 IR 87",
                b"Yamada^Tarou=\x1B$B;3ED\x1B(B^\x1B$BB@O:\x1B(B=\x1B$B$d$^$@\x1B(B\
                    ^\x1B$B$?$m$&\x1B(B",
                "Yamada^Tarou=山田^太郎=やまだ^たろう",
            ),
            (
                "ISO 2022 IR 13\\ISO 2022 IR 87",
                b"\xD4\xCF\xC0\xDE^\xC0\xDB\xB3=\x1B$B;3ED\x1B(J^\x1B$BB@O:\x1B(J",
                "ﾔﾏﾀﾞ^ﾀﾛｳ=山田^太郎",
            ),
            (
                "\\ISO 2022 IR 149",
                b"Hong^Gildong=\x1B$)C\xFB\xF3^\x1B$)C\xD1\xCE\xD4\xD7",
                "Hong^Gildong=洪^吉洞",
            ),
            ("ISO_IR 192", "Wang^XiaoDong=王^小東".as_bytes(), "Wang^XiaoDong=王^小東"),
            ("GB18030", b"Wang^XiaoDong=\xCD\xF5^\xD0\xA1\xB6\xAB", "Wang^XiaoDong=王^小东"),
            ("ISO_IR 100", b"Buc^J\xE9r\xF4me", "Buc^Jérôme"),
            ("ISO_IR 144", b"\xBB\xEE\xDAce\xDC\xD1yp\xD3", "Люкceмбypг"),
            ("ISO_IR 126", b"\xC4\xE9\xEF\xED\xF5\xF3\xE9\xEF\xF2", "Διονυσιος"),
            ("", b"Buc^J\xE9r\xF4me", "Buc^Jérôme"),
            ("", "Müller".as_bytes(), "Müller"),
        ];
        for (stated, bytes, expected) in cases {
            assert_eq!(Charsets::of(stated).decode(VR::PN, bytes), expected, "{stated}");
        }
    }

    #[test]
    fn any_bytes_decode_to_text() {
        for stated in ["ISO 2022 IR 87", "ISO 2022 IR 149", "ISO_IR 13", "GB18030", "nonsense"] {
            for bytes in [&b"\x1B"[..], b"\x1B$", b"\x1B$B\x30", b"\xFF\xFE\x80", b"\x1B$)C\xFB"] {
                let text = Charsets::of(stated).decode(VR::PN, bytes);
                assert!(text.chars().count() <= bytes.len(), "{stated}");
            }
        }
    }
}
