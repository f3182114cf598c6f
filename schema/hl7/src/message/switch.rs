//! Escapes that switch the character set inside a field: `\Cxxyy\` to another single-byte set,
//! `\Mxxyy\` and `\Mxxyyzz\` to a double-byte one (HL7 2.7.2, codes of ISO 2022).

use crate::charset::Charset;

/// The character set in effect after a switch sequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ActiveCharset {
    /// The message's character set.
    Own,
    /// A single-byte character set that applies to non-ASCII bytes.
    Single(Charset),
    /// A double-byte character set.
    Double {
        /// The 8-bit encoding of the character set.
        charset: Charset,
        /// The prefix byte of each pair in the 8-bit encoding, if any.
        lead: Option<u8>,
    },
}

/// Escape sequences and the single-byte character sets that they select.
const SINGLE: [(&str, &str); 12] = [
    ("C2D41", "8859/1"),
    ("C2D42", "8859/2"),
    ("C2D43", "8859/3"),
    ("C2D44", "8859/4"),
    ("C2D4C", "8859/5"),
    ("C2D47", "8859/6"),
    ("C2D46", "8859/7"),
    ("C2D48", "8859/8"),
    ("C2D4D", "8859/9"),
    ("C2D54", "8859/11"),
    ("C2D62", "8859/15"),
    ("C2949", "ISO IR13"),
];
const DOUBLE: [(&str, &str, Option<u8>); 5] = [
    ("M2440", "euc-jp", None),
    ("M2442", "euc-jp", None),
    ("M242844", "euc-jp", Some(0x8F)),
    ("M242941", "gbk", None),
    ("M242943", "euc-kr", None),
];

/// Returns the character set that an escape sequence selects, or `None` if it is not a switch
/// sequence.
pub(super) fn charset_for_sequence(sequence: &str) -> Option<ActiveCharset> {
    if matches!(sequence, "C2842" | "C284A") {
        return Some(ActiveCharset::Own);
    }
    if let Some((_, name)) = SINGLE.iter().find(|(known, _)| *known == sequence) {
        return Charset::named(name).map(ActiveCharset::Single);
    }
    let (_, name, lead) = DOUBLE.iter().find(|(known, _, _)| *known == sequence)?;
    Charset::named(name).map(|charset| ActiveCharset::Double { charset, lead: *lead })
}

impl ActiveCharset {
    /// Reinterprets the bytes of `run` in this character set. Returns `run` unchanged if they are
    /// invalid.
    pub(super) fn read(self, run: &str, own: Charset) -> String {
        let read = match self {
            Self::Own => None,
            // Non-ASCII text in a UTF-8 message is already decoded correctly.
            Self::Single(_) | Self::Double { .. } if own == Charset::UTF_8 && !run.is_ascii() => {
                None
            }
            Self::Single(charset) => own.encode(run).and_then(|bytes| charset.decode(&bytes)),
            Self::Double { charset, lead } => own.encode(run).and_then(|bytes| {
                let pairs = bytes.chunks(2).flat_map(|pair| lead.iter().chain(pair));
                charset.decode(&pairs.map(|byte| byte | 0x80).collect::<Vec<u8>>())
            }),
        };
        read.unwrap_or_else(|| run.to_owned())
    }

    /// Returns the offset of the next escape character in `rest`. In double-byte text, bytes that
    /// are the second half of a character are skipped.
    pub(super) fn run_length(self, rest: &str, escape: char) -> Option<usize> {
        let is_double = matches!(self, Self::Double { .. });
        let mut places = rest.match_indices(escape).map(|(at, _)| at);
        places.find(|at| !is_double || at % 2 == 0)
    }
}
