//! HL7 v2 escape sequences: `\F\ \S\ \T\ \R\ \E\ \P\`, hexadecimal, formatting, highlighting and
//! character set switches. Unknown sequences are left unchanged, so that nothing is lost.

use std::borrow::Cow;

use super::switch::{self, ActiveCharset};
use crate::charset::Charset;
use crate::delimiters::Delimiters;
use crate::limits::ESCAPE_REPEAT_MAX;

/// Resolves the escape sequences in `raw`. Line breaks become `\n`.
pub(crate) fn unescape<'a>(
    raw: &'a str,
    delimiters: &Delimiters,
    charset: Charset,
) -> Cow<'a, str> {
    let escape = char::from(delimiters.escape);
    if !raw.as_bytes().contains(&delimiters.escape) {
        return Cow::Borrowed(raw);
    }
    let mut text = String::with_capacity(raw.len());
    let mut rest = raw;
    let mut set = ActiveCharset::Own;
    while let Some(at) = set.run_length(rest, escape) {
        push_run(&mut text, &rest[..at], set, charset);
        let after = &rest[at + 1..];
        let Some((sequence, following)) = after.split_once(escape) else {
            text.push(escape);
            rest = after;
            break;
        };
        if let Some(next) = switch::charset_for_sequence(sequence) {
            set = next;
            rest = following;
        } else if let Some((decoded, following)) = hexadecimal_text(after, escape, charset) {
            text.push_str(&decoded);
            rest = following;
        } else if resolve(sequence, delimiters, &mut text) {
            rest = following;
        } else {
            text.push(escape);
            text.push_str(sequence);
            // The second escape character may start another sequence.
            rest = &after[sequence.len()..];
            if !could_be_sequence(sequence) {
                continue;
            }
            text.push(escape);
            rest = following;
        }
    }
    push_run(&mut text, rest, set, charset);
    Cow::Owned(text)
}

fn push_run(text: &mut String, run: &str, set: ActiveCharset, charset: Charset) {
    match set {
        ActiveCharset::Own => text.push_str(run),
        ActiveCharset::Single(_) | ActiveCharset::Double { .. } => {
            text.push_str(&set.read(run, charset))
        }
    }
}

/// Decodes the consecutive hexadecimal sequences at the start of `after`, and returns the text and
/// the remaining input. One character may span several sequences.
fn hexadecimal_text<'a>(
    after: &'a str,
    escape: char,
    charset: Charset,
) -> Option<(String, &'a str)> {
    let one = |text: &'a str| {
        let (sequence, following) = text.split_once(escape)?;
        let bytes = hex::decode(sequence.strip_prefix('X')?).ok()?;
        (!bytes.is_empty()).then_some((bytes, following))
    };
    let (first, after_first) = one(after)?;
    let (mut bytes, mut following) = (first.clone(), after_first);
    while let Some((more, rest)) = following.strip_prefix(escape).and_then(one) {
        bytes.extend(more);
        following = rest;
    }
    let together = charset.read(&bytes).map(|text| (text, following));
    together.or_else(|| charset.read(&first).map(|text| (text, after_first)))
}

/// Returns whether the text between two escape characters looks like a local or unknown sequence,
/// as opposed to ordinary text after a stray escape character.
fn could_be_sequence(sequence: &str) -> bool {
    let mut characters = sequence.chars();
    characters.next().is_some_and(|first| first.is_ascii_alphabetic() || first == '.')
        && characters.all(|next| next.is_ascii_alphanumeric() || "+-.".contains(next))
}

/// Appends the replacement for `sequence` to `text`. Returns `false` if the sequence is unknown.
fn resolve(sequence: &str, delimiters: &Delimiters, text: &mut String) -> bool {
    let delimiter = match sequence {
        "F" => Some(delimiters.field),
        "S" => Some(delimiters.component),
        "T" => Some(delimiters.subcomponent),
        "R" => Some(delimiters.repetition),
        "E" => Some(delimiters.escape),
        "P" => delimiters.truncation,
        _ => None,
    };
    if let Some(delimiter) = delimiter {
        text.push(char::from(delimiter));
        return true;
    }
    if matches!(sequence, "H" | "N") {
        return true;
    }
    sequence.strip_prefix('.').is_some_and(|command| format(command, text))
}

/// Applies a formatting command of the FT data type. Returns `false` if the command is unknown.
fn format(command: &str, text: &mut String) -> bool {
    let Some((name, argument)) = command.split_at_checked(2) else { return false };
    let argument = argument.trim().trim_start_matches('+');
    let count = if argument.is_empty() { Some(1) } else { argument.parse::<usize>().ok() };
    match (name, count) {
        ("br" | "ce", _) => text.push('\n'),
        ("sp", Some(count)) => text.extend(std::iter::repeat_n('\n', count.min(ESCAPE_REPEAT_MAX))),
        ("sk", Some(count)) => text.extend(std::iter::repeat_n(' ', count.min(ESCAPE_REPEAT_MAX))),
        ("fi" | "nf" | "in" | "ti", _) => {}
        _ => return false,
    }
    true
}

/// Escapes every character that would be parsed as structure, so that `parse(escape(text))` returns
/// `text`.
#[must_use]
pub fn escape(text: &str, delimiters: &Delimiters) -> String {
    if text == "\"\"" {
        // An unescaped `""` is the HL7 null, which deletes the value.
        let mark = char::from(delimiters.escape);
        return format!("{mark}X2222{mark}");
    }
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match sequence_for(character, delimiters) {
            None => escaped.push(character),
            Some(sequence) => {
                escaped.push(char::from(delimiters.escape));
                escaped.push_str(&sequence);
                escaped.push(char::from(delimiters.escape));
            }
        }
    }
    escaped
}

fn sequence_for(character: char, delimiters: &Delimiters) -> Option<Cow<'static, str>> {
    let byte = u8::try_from(character).ok().filter(u8::is_ascii)?;
    let sequence = if byte == delimiters.field {
        "F"
    } else if byte == delimiters.component {
        "S"
    } else if byte == delimiters.subcomponent {
        "T"
    } else if byte == delimiters.repetition {
        "R"
    } else if byte == delimiters.escape {
        "E"
    } else if Some(byte) == delimiters.truncation {
        "P"
    } else if byte.is_ascii_control() {
        return Some(Cow::Owned(format!("X{byte:02X}")));
    } else {
        return None;
    };
    Some(Cow::Borrowed(sequence))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(raw: &str, expected: &str) {
        let text = unescape(raw, &Delimiters::STANDARD, Charset::UTF_8);
        assert_eq!(text, expected, "{raw}");
    }

    #[test]
    fn known_sequences_are_resolved() {
        check(r"a\F\b\S\c\T\d\R\e\E\f", r"a|b^c&d~e\f");
        check(r"one\.br\two\.sp2\three", "one\ntwo\n\nthree");
        check(r"\H\bold\N\ \.in+4\x\.sk3\y", "bold x   y");
        check(r"\X0D0A\ \XC3A9\", "\r\n é");
        check(r"\M2442\;3\C2842\ok", "山ok");
    }

    #[test]
    fn a_character_may_span_several_sequences() {
        check(r"M\XC3\\XBC\ller", "Müller");
        check(r"\XE5B1B1\ \XE5\\XB1\\XB1\", "山 山");
        check(r"\X41\\XFF\", r"A\XFF\");
        let text = |raw: &str, set: &str| {
            let charset = Charset::named(set).unwrap();
            unescape(raw, &Delimiters::STANDARD, charset).into_owned()
        };
        assert_eq!(text(r"M\XFC\ller", "8859/1"), "Müller");
        assert_eq!(text(r"M\XC3BC\ller", "8859/1"), "Müller", "still decoded as UTF-8");
        assert_eq!(text(r"\X8E52\", "ISO IR14"), "山");
        assert_eq!(text(r"\X8E\\X52\", "ISO IR14"), "山");
    }

    #[test]
    fn character_sets_can_switch_inside_a_field() {
        check(r"\M2442\;3ED\C2842\ Taro", "山田 Taro");
        check(r"\M242943\1h\C2842\", "김");
        check(r"\M242941\@n\C2842\", "李");
        check(r"\M2442\;3\T\x", "山&x");
        check(r"\M2442\%\\C2842\", "ボ");
        let latin = Charset::named("8859/1").unwrap();
        // The byte 0xA3 is a pound sign in the message's character set.
        let raw = r"\C2D42\£ukasz\C2842\ £";
        assert_eq!(unescape(raw, &Delimiters::STANDARD, latin), "Łukasz £");
        check(r"\C2D41\Müller", "Müller");
    }

    #[test]
    fn unknown_sequences_are_preserved() {
        check(r"\Zlocal\ x", r"\Zlocal\ x");
        check(r"C:\temp", r"C:\temp");
        check(r"a\ b \F\ c", r"a\ b | c");
        check(r"\XZZ\", r"\XZZ\");
        check(r"\XFF\", r"\XFF\");
        check(r"\", r"\");
        check(r"\\", r"\\");
    }

    #[test]
    fn escaping_is_undone_by_unescaping() {
        let standard = Delimiters::STANDARD;
        for text in ["", "\"\"", "a|b^c&d~e\\f", "\x0B\x1C\r\n\0", "É \\F\\ \\", "#"] {
            let raw = escape(text, &standard);
            assert!(!raw.contains(['|', '^', '&', '~', '\r', '\x0B', '\x1C']));
            assert_eq!(unescape(&raw, &standard, Charset::UTF_8), text);
        }
    }
}
