//! String functions. Lengths and positions are in characters, not bytes.

use std::borrow::Cow;

use regex::{Regex, RegexBuilder};

use super::{Function, Invocation, function};
use crate::fhirpath::evaluate::{Items, boolean, one};
use crate::fhirpath::limits::{PATTERN_BYTES_MAX, STRING_BYTES_MAX};
use crate::fhirpath::syntax::Term;
use crate::fhirpath::{Item, PathError, PathFault};

pub(super) const FUNCTIONS: &[Function] = &[
    function("length", (0, 0), |call, items| {
        Ok(one(call.text(&items)?.map(|text| count(text.chars().count()))))
    }),
    function("startsWith", (1, 1), |call, items| {
        call.with(&items, |text, other| boolean(text.starts_with(other)))
    }),
    function("endsWith", (1, 1), |call, items| {
        call.with(&items, |text, other| boolean(text.ends_with(other)))
    }),
    function("contains", (1, 1), |call, items| {
        call.with(&items, |text, other| boolean(text.contains(other)))
    }),
    function("indexOf", (1, 1), |call, items| {
        call.with(&items, |text, other| one(char_index_item(text, text.find(other))))
    }),
    function("lastIndexOf", (1, 1), |call, items| {
        call.with(&items, |text, other| one(char_index_item(text, text.rfind(other))))
    }),
    function("substring", (1, 2), |call, items| {
        let (text, start) = (call.text(&items)?, call.number_argument(0)?);
        let length = call.number_argument(1)?;
        let (Some(text), Some(start)) = (text, start) else { return Ok(Cow::Borrowed(&[])) };
        let start = usize::try_from(start).ok().filter(|start| *start < text.chars().count());
        let Some(start) = start else { return Ok(Cow::Borrowed(&[])) };
        let length = length.map_or(usize::MAX, |length| usize::try_from(length).unwrap_or(0));
        let part = text.chars().skip(start).take(length).collect();
        call.evaluation.text(part, call.at).map(one)
    }),
    function("upper", (0, 0), |call, items| call.map_string(&items, str::to_uppercase)),
    function("lower", (0, 0), |call, items| call.map_string(&items, str::to_lowercase)),
    function("trim", (0, 0), |call, items| {
        call.map_string(&items, |text| text.trim_matches([' ', '\t', '\n', '\r']).to_owned())
    }),
    function("replace", (2, 2), |call, items| {
        let (text, pattern) = (call.text(&items)?, call.text_argument(0)?);
        let (Some(text), Some(pattern), Some(other)) = (text, pattern, call.text_argument(1)?)
        else {
            return Ok(Cow::Borrowed(&[]));
        };
        call.check_growth(text, &other)?;
        call.evaluation.text(text.replace(&pattern, &other), call.at).map(one)
    }),
    function("matches", (1, 2), |call, items| {
        call.with_regex(&items, 1, false, |text, pattern| Ok(boolean(pattern.is_match(text))))
    }),
    function("matchesFull", (1, 2), |call, items| {
        call.with_regex(&items, 1, true, |text, pattern| Ok(boolean(pattern.is_match(text))))
    }),
    function("replaceMatches", (2, 3), |call, items| {
        let Some(other) = call.text_argument(1)? else { return Ok(Cow::Borrowed(&[])) };
        call.with_regex(&items, 2, false, |text, pattern| {
            call.check_growth(text, &other)?;
            let text = pattern.replace_all(text, brace_group_references(&other)).into_owned();
            call.evaluation.text(text, call.at).map(one)
        })
    }),
    function("toChars", (0, 0), |call, items| {
        let letters = call.text(&items)?.unwrap_or_default().chars();
        let letters: Vec<_> = letters.map(|one| Item::String(one.to_string().into())).collect();
        call.evaluation.spend(letters.len(), call.at)?;
        Ok(Cow::Owned(letters))
    }),
    function("split", (1, 1), |call, items| {
        let (text, separator) = (call.text(&items)?, call.text_argument(0)?);
        let (Some(text), Some(separator)) = (text, separator) else {
            return Ok(Cow::Borrowed(&[]));
        };
        let part = |part: &str| Item::String(Cow::Owned(part.to_owned()));
        let parts: Vec<Item<'_>> = text.split(&separator).map(part).collect();
        call.evaluation.spend(parts.len(), call.at)?;
        Ok(Cow::Owned(parts))
    }),
    function("join", (0, 1), |call, items| {
        let separator = call.text_argument(0)?.unwrap_or_default();
        if items.is_empty() {
            return Ok(items);
        }
        let mut joined = String::new();
        for (place, item) in items.iter().enumerate() {
            joined.push_str(if place > 0 { &separator } else { "" });
            joined.push_str(call.text(std::slice::from_ref(item))?.unwrap_or_default());
        }
        call.evaluation.text(joined, call.at).map(one)
    }),
];

fn count(count: usize) -> Item<'static> {
    Item::Integer(i64::try_from(count).unwrap_or(i64::MAX))
}

/// Converts a byte offset to a character index, or -1 for `None`.
fn char_index_item(text: &str, byte: Option<usize>) -> Item<'static> {
    let before = byte.and_then(|byte| text.get(..byte));
    before.map_or(Item::Integer(-1), |before| count(before.chars().count()))
}

/// Rewrites `$1` as `${1}`, so that the following text is not parsed as part of the group name.
fn brace_group_references(substitution: &str) -> String {
    let mut braced = String::with_capacity(substitution.len());
    let mut rest = substitution;
    while let Some((before, after)) = rest.split_once('$') {
        let digits = after.bytes().take_while(u8::is_ascii_digit).count();
        let (group, behind) = after.split_at(digits);
        braced.push_str(before);
        braced.push('$');
        if digits > 0 {
            braced.push('{');
            braced.push_str(group);
            braced.push('}');
        }
        rest = behind;
    }
    braced + rest
}

impl<'s, 'a> Invocation<'_, 's, 'a> {
    /// Applies a function to the input string and a string argument. The result is empty if either
    /// is missing.
    fn with(
        &self,
        items: &[Item<'a>],
        of: impl Fn(&str, &str) -> Items<'s, 'a>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let (text, other) = (self.text(items)?, self.text_argument(0)?);
        Ok(text.zip(other).map_or(Cow::Borrowed(&[]), |(text, other)| of(text, &other)))
    }

    pub(super) fn map_string(
        &self,
        items: &[Item<'a>],
        change: impl Fn(&str) -> String,
    ) -> Result<Items<'s, 'a>, PathError> {
        let Some(text) = self.text(items)? else { return Ok(Cow::Borrowed(&[])) };
        self.evaluation.text(change(text), self.at).map(one)
    }

    /// Rejects a replacement in advance if its result could be too long.
    fn check_growth(&self, text: &str, other: &str) -> Result<(), PathError> {
        let longest = text.len().saturating_add(1).saturating_mul(other.len().saturating_add(1));
        if longest > 64 * STRING_BYTES_MAX {
            return Err(self.fault(PathFault::TooCostly("the resulting string could be too long")));
        }
        Ok(())
    }

    /// Applies a function to the input string and the compiled pattern. A literal pattern without
    /// flags is cached.
    fn with_regex(
        &self,
        items: &[Item<'a>],
        flags: usize,
        is_full: bool,
        of: impl Fn(&str, &Regex) -> Result<Items<'s, 'a>, PathError>,
    ) -> Result<Items<'s, 'a>, PathError> {
        let Some(text) = self.text(items)? else { return Ok(Cow::Borrowed(&[])) };
        self.evaluation.spend(text.len() / 64, self.at)?;
        let wrong = || {
            self.fault(PathFault::Unsupported("the regular expression is invalid or unsupported"))
        };
        let first = self.call.arguments.first();
        let is_fixed = first.is_some_and(|one| matches!(one.first, Term::Literal(_)));
        if is_fixed
            && !self.has(flags)
            && let Some(known) = self.call.pattern.get()
        {
            return of(text, known.as_ref().ok_or_else(wrong)?);
        }
        let Some(pattern) = self.text_argument(0)? else { return Ok(Cow::Borrowed(&[])) };
        let flags = self.text_argument(flags)?.unwrap_or_default();
        if !flags.chars().all(|flag| matches!(flag, 'i' | 'm')) {
            return Err(self.fault(PathFault::Unsupported("only the flags i and m are supported")));
        }
        let pattern = if is_full { format!(r"\A(?:{pattern})\z") } else { pattern };
        let pattern = RegexBuilder::new(&pattern)
            .dot_matches_new_line(true)
            .case_insensitive(flags.contains('i'))
            .multi_line(flags.contains('m'))
            .size_limit(PATTERN_BYTES_MAX)
            .build()
            .ok();
        if is_fixed && flags.is_empty() {
            return of(text, self.call.pattern.get_or_init(|| pattern).as_ref().ok_or_else(wrong)?);
        }
        of(text, &pattern.ok_or_else(wrong)?)
    }
}
