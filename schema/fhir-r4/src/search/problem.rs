//! Search query errors. Messages name the parameter and what is allowed, but never a value, which
//! could be patient data.

use std::fmt;

/// Maximum length of a parameter name that is echoed in an error, in bytes.
const ECHOED_NAME_BYTES_MAX: usize = 64;

/// The kind of search error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProblemKind {
    /// The parameter is unknown. With `handling=lenient`, the search runs without it.
    Unknown,
    /// The modifier is unknown or does not apply to this parameter.
    Modifier,
    /// The value is empty, malformed or not allowed.
    Value,
    /// The feature is part of the standard but this server does not support it.
    NotSupported,
    /// The query exceeds a limit.
    TooCostly,
}

/// The reason that a search query is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct SearchProblem {
    /// The kind of error.
    pub kind: ProblemKind,
    /// The parameter name, or `?` if it is not a plausible name.
    pub parameter: String,
    /// A description of the error and of what is allowed.
    pub reason: String,
}

impl fmt::Display for SearchProblem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.parameter, self.reason)
    }
}

impl SearchProblem {
    pub(super) fn new(kind: ProblemKind, parameter: &str, reason: impl Into<String>) -> Self {
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "_-.:*".contains(letter);
        let is_name = parameter.len() <= ECHOED_NAME_BYTES_MAX && parameter.chars().all(is_plain);
        let parameter = if is_name { parameter } else { "?" }.to_owned();
        Self { kind, parameter, reason: reason.into() }
    }

    pub(super) fn value(parameter: &str, reason: impl Into<String>) -> Self {
        Self::new(ProblemKind::Value, parameter, reason)
    }

    pub(super) fn too_costly(parameter: &str, reason: impl Into<String>) -> Self {
        Self::new(ProblemKind::TooCostly, parameter, reason)
    }
}
