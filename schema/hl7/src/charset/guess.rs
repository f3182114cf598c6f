//! Character set detection for messages in which MSH-18 is missing or contradicts the bytes.
//!
//! A message contains only a few short names, so the heuristics rely on what a wrong decoding looks
//! like in the middle of a word.

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::Encoding;

use super::Charset;

/// Characters from this code point upwards are treated as ideographs, kana or hangul.
const FIRST_EAST_ASIAN: char = '\u{2E80}';
/// Maximum number of letters after the leading symbol in a unit such as `µmol`.
const UNIT_LETTERS_MAX: usize = 4;

/// Returns whether the bytes are probably UTF-8 although `charset` was declared. Only non-ASCII
/// bytes provide evidence.
pub(super) fn is_probably_utf8(bytes: &[u8], charset: Charset) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    if charset.0.is_single_byte() {
        return text.chars().any(|next| !next.is_ascii() && !reads_as_capitals(next, charset));
    }
    let is_east_asian = text.chars().any(|next| next >= FIRST_EAST_ASIAN);
    is_east_asian
        || charset.decode(bytes).is_none_or(|read| EastAsian::of(&read).is_mostly_inside_words())
}

/// Returns whether text decoded as `charset` is really accented Latin text, which shows as
/// ideographs between the letters of words.
pub(super) fn is_misread(text: &str, charset: Charset) -> bool {
    !charset.0.is_single_byte() && charset != Charset::UTF_8 && {
        let found = EastAsian::of(text);
        found.amid_letters * 2 > found.count
    }
}

/// Returns whether the bytes of a UTF-8 character are capital letters in the single-byte `charset`,
/// like `ÓŻ` in `RÓŻA`. Only upper-case text in such a character set is valid UTF-8 by chance. Real
/// UTF-8 in a lower-case word has a second byte that reads as a lower-case letter, a symbol or a
/// control character.
fn reads_as_capitals(character: char, charset: Charset) -> bool {
    let mut buffer = [0; 4];
    let bytes = character.encode_utf8(&mut buffer).as_bytes();
    let has_controls = bytes.iter().any(|byte| (0x80..0xA0).contains(byte));
    let name = charset.name();
    let is_iso = name.starts_with("ISO") || name == "windows-1252";
    if has_controls && is_iso {
        return false;
    }
    charset.decode(bytes).is_some_and(|read| read.chars().all(char::is_uppercase))
}

/// Decodes text that is only partly valid UTF-8, because it was combined from several sources or
/// truncated inside a character. Invalid sequences are decoded as `other`. Returns `None` if there
/// is no evidence of UTF-8.
pub(super) fn mostly_utf8(bytes: &[u8], other: Charset) -> Option<String> {
    if !other.0.is_single_byte() {
        return None;
    }
    let is_proof = |next: char| !next.is_ascii() && !reads_as_capitals(next, other);
    if !bytes.utf8_chunks().any(|chunk| chunk.valid().chars().any(is_proof)) {
        return None;
    }
    let mut text = String::with_capacity(bytes.len());
    let mut chunks = bytes.utf8_chunks().peekable();
    while let Some(chunk) = chunks.next() {
        text.push_str(chunk.valid());
        let next = chunks.peek().and_then(|next| next.valid().chars().next());
        match chunk.invalid() {
            [] => {}
            // The lead byte of a European letter at the end of a field: the character was
            // truncated.
            [0xC3..=0xC5] if next.is_none_or(|next| !next.is_alphabetic()) => {
                text.push(char::REPLACEMENT_CHARACTER);
            }
            rest => text.push_str(&other.decode(rest).unwrap_or_default()),
        }
    }
    Some(text)
}

/// Returns the most likely character set for bytes that are not UTF-8. The bytes are always valid
/// in it.
pub(super) fn detect(bytes: &[u8]) -> Charset {
    let western = Charset(encoding_rs::WINDOWS_1252);
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    let mut tells = false;
    for piece in bytes.chunk_by(|one, next| is_word_byte(*one) == is_word_byte(*next)) {
        if !is_unit(piece) {
            tells |= !piece.is_ascii();
            detector.feed(piece, false);
        }
    }
    if !tells {
        return western;
    }
    detector.feed(b"", true);
    let guess = Charset(detector.guess(None, Utf8Detection::Deny));
    let Some(text) = guess.decode(bytes) else { return western };
    let is_plausible = guess.0.is_single_byte() || {
        let found = EastAsian::of(&text);
        found.has_two_together && !found.is_mostly_inside_words()
    };
    if is_plausible { guess } else { western }
}

const fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphabetic() || !byte.is_ascii()
}

/// Returns whether a word is a unit such as `µg`, `°C` or `m²`. These symbols have the same byte
/// value in most European character sets and can be mistaken for half of a double-byte ideograph.
fn is_unit(word: &[u8]) -> bool {
    let is_short = |letters: &[u8]| letters.is_ascii() && letters.len() <= UNIT_LETTERS_MAX;
    match word {
        [0xB0 | 0xB1 | 0xB5 | 0xB7, letters @ ..] if is_short(letters) => true,
        [letters @ .., 0xB2 | 0xB3] => matches!(letters, b"m" | b"cm" | b"mm" | b"dm"),
        _ => false,
    }
}

/// Statistics on the positions of ideographs, kana and hangul in a text.
struct EastAsian {
    count: usize,
    /// Number of such characters next to a Latin letter.
    inside_words: usize,
    /// Number of such characters preceded by a Latin letter and followed by a lower-case Latin
    /// letter.
    amid_letters: usize,
    has_two_together: bool,
}

impl EastAsian {
    fn of(text: &str) -> Self {
        let mut found =
            Self { count: 0, inside_words: 0, amid_letters: 0, has_two_together: false };
        let is_one = |next: char| next >= FIRST_EAST_ASIAN;
        let mut characters = text.chars().peekable();
        let mut before = ' ';
        while let Some(character) = characters.next() {
            let next = characters.peek().copied().unwrap_or(' ');
            if is_one(character) {
                found.count += 1;
                let is_inside = before.is_ascii_alphabetic() || next.is_ascii_alphabetic();
                found.inside_words += usize::from(is_inside);
                let is_amid = before.is_ascii_alphabetic() && next.is_ascii_lowercase();
                found.amid_letters += usize::from(is_amid);
                found.has_two_together |= is_one(next);
            }
            before = character;
        }
        found
    }

    /// Returns whether most of the East Asian characters are next to Latin letters, which indicates
    /// that alphabetic text was decoded with the wrong character set.
    const fn is_mostly_inside_words(&self) -> bool {
        self.inside_words * 2 > self.count
    }
}

/// Returns whether the encoding is UTF-16.
pub(super) fn is_wide(encoding: &'static Encoding) -> bool {
    encoding == encoding_rs::UTF_16LE || encoding == encoding_rs::UTF_16BE
}
