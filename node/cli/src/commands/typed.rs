//! Parses a node's responses into API types, and formats their values for display. With `--json`,
//! the response is printed unchanged.

use std::fmt::Display;

use schema_api::{Number, Time};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::failure::Failure;
use crate::screen::Screen;

/// The API types, under the name that commands use.
pub(super) use schema_api as api;

/// Deserialises a response.
///
/// # Errors
///
/// Fails if the response does not have the format of `T`.
pub fn read<T: DeserializeOwned>(answer: &Value) -> Result<T, Failure> {
    let foreign =
        |_| Failure::failed("the node's response has a format that this release does not know");
    T::deserialize(answer).map_err(foreign)
}

/// Deserialises a response that is only needed for display. On failure, prints a note and returns
/// `None`.
pub(super) fn parse_for_display<T: DeserializeOwned>(screen: &Screen, answer: &Value) -> Option<T> {
    let read = T::deserialize(answer);
    if read.is_err() {
        screen.note(
            "the node's response has a format that this release does not know; use --json \
            to see it",
        );
    }
    read.ok()
}

/// Formats an optional time.
pub(super) fn format_optional_time(at: Option<&Time>) -> String {
    at.map(|at| super::formatting::time(at.as_str())).unwrap_or_default()
}

/// Formats a value with its unit. UCUM annotations such as `{score}` are omitted.
pub(super) fn quantity(value: &impl Display, unit: &str) -> String {
    let unit = if unit.starts_with('{') { "" } else { unit };
    format!("{value} {unit}").trim().to_owned()
}

/// Formats the points of a score, as a range if components are missing.
pub(super) fn points(minimum: &Number, maximum: &Number) -> String {
    if minimum == maximum { minimum.to_string() } else { format!("{minimum} to {maximum}") }
}

#[cfg(test)]
mod tests {
    use schema_api::patient::Merged;
    use serde_json::json;

    use super::*;

    #[test]
    fn missing_members_fail_and_unknown_members_are_ignored() {
        let more = json!({ "patient": "a", "retired": "b", "merged": true, "since": "today" });
        assert_eq!(read::<Merged>(&more).map(|read| read.retired).ok(), Some("b".to_owned()));
        assert!(read::<Merged>(&json!({ "patient": "a" })).is_err());
    }

    #[test]
    fn numbers_keep_their_digits() {
        let [low, high]: [Number; 2] = serde_json::from_str("[3, 7.50]").unwrap();
        assert_eq!(points(&low, &high), "3 to 7.50");
        assert_eq!(points(&low, &low), "3");
        assert_eq!(quantity(&high, "{score}"), "7.50");
        assert_eq!(quantity(&high, "mmol/L"), "7.50 mmol/L");
    }
}
