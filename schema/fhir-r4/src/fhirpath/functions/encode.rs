//! String encoding functions: base64, hexadecimal, and HTML or JSON escaping.

use std::borrow::Cow;
use std::fmt::Write;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};

use super::{Function, Invocation, function};
use crate::fhirpath::evaluate::{Items, one};
use crate::fhirpath::{Item, PathError, PathFault};

pub(super) const FUNCTIONS: &[Function] = &[
    function("encode", (1, 1), |call, items| {
        call.transcode(&items, |text, form| {
            Some(Some(match form {
                "hex" => text.bytes().fold(String::new(), |mut hex, byte| {
                    let _ = write!(hex, "{byte:02x}");
                    hex
                }),
                "base64" => STANDARD.encode(text),
                "urlbase64" => URL_SAFE.encode(text),
                "ascii" => text.chars().map(|one| if one.is_ascii() { one } else { '?' }).collect(),
                _ => return None,
            }))
        })
    }),
    function("decode", (1, 1), |call, items| {
        call.transcode(&items, |text, form| {
            let bytes = match form {
                "hex" => from_hex(text),
                "base64" => STANDARD.decode(text).ok(),
                "urlbase64" => URL_SAFE.decode(text).ok(),
                _ => return None,
            };
            Some(bytes.and_then(|bytes| String::from_utf8(bytes).ok()))
        })
    }),
    function("escape", (1, 1), |call, items| {
        call.transcode(&items, |text, form| {
            Some(Some(match form {
                "html" => ENTITIES
                    .iter()
                    .fold(text.to_owned(), |text, (sign, entity)| text.replace(*sign, entity)),
                "json" => {
                    let quoted = serde_json::Value::from(text).to_string();
                    quoted.get(1..quoted.len() - 1).unwrap_or_default().to_owned()
                }
                _ => return None,
            }))
        })
    }),
    function("unescape", (1, 1), |call, items| {
        call.transcode(&items, |text, form| {
            Some(Some(match form {
                // Replace `&amp;` last, because every entity starts with an ampersand.
                "html" => ENTITIES.iter().rev().fold(text.replace("&#39;", "'"), |text, known| {
                    text.replace(known.1, &known.0.to_string())
                }),
                "json" => from_json(text),
                _ => return None,
            }))
        })
    }),
];

/// HTML entities. The ampersand must be escaped first, because every entity starts with one.
const ENTITIES: [(char, &str); 4] = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;")];

impl<'s, 'a> Invocation<'_, 's, 'a> {
    /// Converts the input to the format named by the argument. `change` returns `None` for an
    /// unknown format.
    fn transcode(
        &self,
        items: &[Item<'a>],
        change: impl Fn(&str, &str) -> Option<Option<String>>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let (text, form) = (self.text(items)?, self.text_argument(0)?);
        let Some((text, form)) = text.zip(form) else { return Ok(Cow::Borrowed(&[])) };
        let unknown = PathFault::Unsupported("unknown encoding or escape format");
        match change(text, &form).ok_or_else(|| self.fault(unknown))? {
            Some(text) => self.evaluation.text(text, self.at).map(one),
            None => Ok(Cow::Borrowed(&[])),
        }
    }
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16).and_then(|digit| u8::try_from(digit).ok());
    let pairs = text.as_bytes().chunks(2);
    let byte = |pair: &[u8]| match pair {
        [high, low] => Some(digit(*high)? * 16 + digit(*low)?),
        _ => None,
    };
    pairs.map(byte).collect()
}

/// Resolves JSON escapes. Other text is left unchanged.
fn from_json(text: &str) -> String {
    let mut plain = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('\\') {
        plain.push_str(before);
        // Use the shortest prefix that is a valid JSON escape: `\n`, `\u0041`, or a surrogate pair.
        let read = [1, 5, 11].into_iter().find_map(|length| {
            let escape = after.get(..length)?;
            let read = serde_json::from_str::<String>(&format!("\"\\{escape}\"")).ok()?;
            Some((read, length))
        });
        let (letter, length) = read.unwrap_or((String::new(), 0));
        plain.push_str(&letter);
        rest = after.get(length..).unwrap_or_default();
    }
    plain + rest
}
