//! Errors of terminology operations.

use std::fmt;

/// The kind of terminology error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TerminologyErrorKind {
    /// A parameter or a definition is invalid.
    Invalid,
    /// A definition is not available.
    NotFound,
    /// The result is too large or infinite.
    TooCostly,
    /// The request is valid but not supported.
    NotSupported,
}

impl TerminologyErrorKind {
    /// The code of the issue in an `OperationOutcome`.
    #[must_use]
    pub fn issue_code(self) -> &'static str {
        match self {
            Self::Invalid => "invalid",
            Self::NotFound => "not-found",
            Self::TooCostly => "too-costly",
            Self::NotSupported => "not-supported",
        }
    }
}

/// An error from a terminology operation. It names parameters and definitions, but never the coded
/// data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TerminologyError {
    /// The kind of error.
    pub kind: TerminologyErrorKind,
    /// A description of the error.
    pub details: String,
}

impl TerminologyError {
    pub(super) fn invalid(details: impl Into<String>) -> Self {
        Self { kind: TerminologyErrorKind::Invalid, details: details.into() }
    }

    pub(super) fn not_found(what: &str, url: &str) -> Self {
        Self {
            kind: TerminologyErrorKind::NotFound,
            details: format!("the {what} {url} was not found"),
        }
    }

    pub(super) fn too_costly(details: impl Into<String>) -> Self {
        Self { kind: TerminologyErrorKind::TooCostly, details: details.into() }
    }

    pub(super) fn not_supported(details: impl Into<String>) -> Self {
        Self { kind: TerminologyErrorKind::NotSupported, details: details.into() }
    }
}

impl fmt::Display for TerminologyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.details)
    }
}

impl std::error::Error for TerminologyError {}
