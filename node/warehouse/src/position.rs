//! Errors that name a position in the text of a query.

use crate::error::WarehouseError;
use crate::limits::NAME_SUGGESTIONS_MAX;

/// Builds the error for an unknown name, with suggestions of similar names.
pub(crate) fn unknown_name_error(
    what: &str,
    name: &str,
    known: &[String],
    text: &str,
) -> WarehouseError {
    let likeness = |one: &&String| strsim::jaro_winkler(&name.to_lowercase(), one);
    let mut near: Vec<_> = known.iter().filter(|one| likeness(one) > 0.75).collect();
    near.sort_by(|a, b| likeness(b).total_cmp(&likeness(a)));
    let near: Vec<&str> = near.iter().take(NAME_SUGGESTIONS_MAX).map(|one| one.as_str()).collect();
    let place = format_position(text, name).unwrap_or_default();
    let meant = match near.as_slice() {
        [] if known.len() > 30 => String::new(),
        [] => format!("; available names: {}", known.join(", ")),
        near => format!("; did you mean {}?", near.join(" or ")),
    };
    WarehouseError::Text(format!("there is no {what} {name}{place}{meant}"))
}

/// Formats the 1-based line and column of a word in a text.
pub(crate) fn format_position(text: &str, word: &str) -> Option<String> {
    let (text, word) = (text.to_lowercase(), word.to_lowercase());
    let is_part = |one: char| one.is_alphanumeric() || one == '_';
    let at = text.match_indices(&word).map(|(at, _)| at).find(|at| {
        let before = text[..*at].chars().next_back();
        let after = text[at + word.len()..].chars().next();
        !before.is_some_and(is_part) && !after.is_some_and(is_part)
    })?;
    let lines = text[..at].split('\n');
    let column = lines.clone().next_back().map_or(0, |line| line.chars().count()) + 1;
    Some(format!(" at line {}, column {column}", lines.count()))
}
