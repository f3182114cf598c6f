//! Iterates over the JSON values in a text: a single value, an array, one value per line, or
//! concatenated values. After a malformed value, parsing resumes at the next line.

use schema_budget::OverBudget;
use schema_budget::json::{self, ParseError};
use schema_types::error_code::ErrorCode;
use serde::de::IgnoredAny;
use serde_json::{Deserializer, Value};

use crate::skipped::Problem;

/// An iterator over JSON values and their positions, such as `item 3`.
pub(crate) struct Values<'a> {
    text: &'a str,
    at: usize,
    number: usize,
}

impl<'a> Values<'a> {
    pub(crate) const fn new(text: &'a str) -> Self {
        Self { text, at: 0, number: 0 }
    }
}

/// An item's position, its value or parse error, and its text.
pub(crate) type Found<'a> = (String, Result<Value, Problem>, &'a str);

impl<'a> Iterator for Values<'a> {
    type Item = Found<'a>;

    fn next(&mut self) -> Option<Self::Item> {
        let rest = self.text.get(self.at..)?;
        // Skip the brackets and commas of an enclosing array.
        let between = |letter: char| letter.is_whitespace() || matches!(letter, '[' | ']' | ',');
        let begin = self.at + (rest.len() - rest.trim_start_matches(between).len());
        let rest = self.text.get(begin..).filter(|rest| !rest.is_empty())?;
        self.number += 1;
        let place = format!("item {}", self.number);
        let (length, value) = first_value(rest)?;
        self.at = begin + length;
        Some((place, value, rest.get(..length).unwrap_or_default()))
    }
}

/// The first value of a text, within its memory budget, and the length to skip.
fn first_value(text: &str) -> Option<(usize, Result<Value, Problem>)> {
    let problem =
        |code, reason: &str| Problem { code, place: String::new(), reason: reason.into() };
    let start = &text[..text.floor_char_boundary(json::UNCHECKED_BYTES_MAX)];
    let mut values = Deserializer::from_str(start).into_iter::<Value>();
    let error = match values.next()? {
        Ok(value) => return Some((values.byte_offset(), Ok(value))),
        Err(error) if error.is_eof() && start.len() < text.len() => {
            let mut skipped = Deserializer::from_str(text).into_iter::<IgnoredAny>();
            let length = skipped.next()?.map(|_| skipped.byte_offset());
            let parsed = length.map(|length| (length, json::parse(&text.as_bytes()[..length])));
            match parsed {
                Ok((length, Ok(value))) => return Some((length, Ok(value))),
                Ok((length, Err(ParseError::OverBudget(_)))) => {
                    return Some((
                        length,
                        Err(problem(ErrorCode::FileTooLarge, OverBudget::REASON)),
                    ));
                }
                Ok((_, Err(ParseError::Syntax(error)))) | Err(error) => error,
            }
        }
        Err(error) => error,
    };
    let line = text.find('\n').map_or(text.len(), |line| line + 1);
    Some((
        line,
        Err(match error.is_eof() {
            true => problem(ErrorCode::FileCut, "is truncated"),
            false => problem(ErrorCode::FileUnreadable, "is not valid JSON"),
        }),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<String> {
        let render = |(_, value, _): Found<'_>| match value {
            Ok(value) => value.to_string(),
            Err(problem) => problem.code.as_str().to_owned(),
        };
        Values::new(text).map(render).collect()
    }

    #[test]
    fn values_are_found_in_every_arrangement() {
        assert_eq!(read(r#"{"a":1.50}"#), [r#"{"a":1.50}"#]);
        assert_eq!(read("[ {\"a\":1},\n {\"b\":2} ]\r\n"), [r#"{"a":1}"#, r#"{"b":2}"#]);
        assert_eq!(read("{\"a\":1}\n\n{\"b\":2}\n"), [r#"{"a":1}"#, r#"{"b":2}"#]);
        assert_eq!(
            read("{\"a\":1}\n{\"b\":}\n{\"c\":3}"),
            [r#"{"a":1}"#, "MED-FILE-002", r#"{"c":3}"#]
        );
        assert_eq!(read("[{\"a\":1},{\"b\":"), [r#"{"a":1}"#, "MED-FILE-003"]);
        let dense = format!("{{\"a\":[{}0]}} 7", "0,".repeat(300_000));
        assert_eq!(read(&dense), [ErrorCode::FileTooLarge.as_str(), "7"]);
        let long = format!("\"{}\"", "a".repeat(300_000));
        assert_eq!(read(&format!("{long} 7")), [long.as_str(), "7"]);
        assert!(read(" \n").is_empty());
    }
}
