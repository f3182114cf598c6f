//! Access to fields, repetitions, components and subcomponents. A part borrows the message and is
//! split and unescaped on demand.

use std::borrow::Cow;

use super::escape::unescape;
use crate::charset::Charset;
use crate::delimiters::Delimiters;

/// Whether a part is empty, null or has a value. In HL7, an empty field leaves the stored value
/// unchanged and `""` deletes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Presence {
    /// No value was sent.
    Empty,
    /// An explicit null (`""`).
    Null,
    /// A value.
    Value,
}

/// A field, repetition, component or subcomponent. Numbers are 1-based, and missing parts are
/// empty.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct FieldPart<'m> {
    pub(super) raw: &'m str,
    pub(super) delimiters: &'m Delimiters,
    pub(super) charset: Charset,
    /// Set for MSH-1 and MSH-2, which contain delimiters and are not split.
    pub(super) whole: bool,
}

impl std::fmt::Debug for FieldPart<'_> {
    /// Prints only the length (PHI-1).
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "Part({} bytes)", self.raw.len())
    }
}

impl<'m> FieldPart<'m> {
    /// The text as sent, with its delimiters and escapes.
    #[must_use]
    pub const fn raw(&self) -> &'m str {
        self.raw
    }

    /// Returns the text with escape sequences resolved. Nested delimiters are left in place.
    #[must_use]
    pub fn text(&self) -> Cow<'m, str> {
        if self.whole {
            return Cow::Borrowed(self.raw);
        }
        unescape(self.raw, self.delimiters, self.charset)
    }

    /// Returns the trimmed text, or an empty string for the null value `""`.
    #[must_use]
    pub fn value(&self) -> String {
        // Fast path: most requested fields are empty.
        if self.raw.is_empty() || self.is_null() {
            return String::new();
        }
        self.text().trim().to_owned()
    }

    /// Returns whether the part is empty or only whitespace.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.raw.trim().is_empty()
    }

    /// Returns whether the part is the null value `""`, which deletes the stored value.
    #[must_use]
    pub fn is_null(&self) -> bool {
        self.raw.as_bytes().contains(&b'"') && self.raw.trim() == "\"\""
    }

    /// Returns whether the part is empty, null or has a value.
    #[must_use]
    pub fn presence(&self) -> Presence {
        if self.is_empty() {
            Presence::Empty
        } else if self.is_null() {
            Presence::Null
        } else {
            Presence::Value
        }
    }

    /// The `number`-th repetition of a field.
    #[must_use]
    pub fn repetition(&self, number: usize) -> Self {
        self.nth(self.delimiters.repetition, number)
    }

    /// Returns all repetitions of a field. An empty field has one empty repetition.
    pub fn repetitions(&self) -> impl Iterator<Item = Self> + use<'m> {
        self.split(self.delimiters.repetition)
    }

    /// Returns the `number`-th component. For a repeating field, select the repetition first.
    #[must_use]
    pub fn component(&self, number: usize) -> Self {
        self.nth(self.delimiters.component, number)
    }

    /// All components.
    pub fn components(&self) -> impl Iterator<Item = Self> + use<'m> {
        self.split(self.delimiters.component)
    }

    /// The `number`-th subcomponent of a component.
    #[must_use]
    pub fn subcomponent(&self, number: usize) -> Self {
        self.nth(self.delimiters.subcomponent, number)
    }

    fn nth(&self, delimiter: u8, number: usize) -> Self {
        let index = number.checked_sub(1);
        let raw = match index {
            None => None,
            Some(0) if self.whole => Some(self.raw),
            Some(_) if self.whole => None,
            Some(index) => piece(self.raw, delimiter, index),
        };
        Self { raw: raw.unwrap_or(""), ..*self }
    }

    fn split(&self, delimiter: u8) -> impl Iterator<Item = Self> + use<'m> {
        let part = *self;
        let splits = !part.whole;
        part.raw
            .split(move |character: char| splits && character == char::from(delimiter))
            .map(move |raw| Self { raw, ..part })
    }
}

/// Returns the part of `text` after `index` delimiters. Delimiters are ASCII, so a bytewise search
/// is safe.
fn piece(text: &str, delimiter: u8, index: usize) -> Option<&str> {
    let mut rest = text.as_bytes();
    let mut start = 0;
    for _ in 0..index {
        let at = rest.iter().position(|byte| *byte == delimiter)?;
        start += at + 1;
        rest = &rest[at + 1..];
    }
    let length = rest.iter().position(|byte| *byte == delimiter).unwrap_or(rest.len());
    text.get(start..start + length)
}
