//! Validation issues.

use std::fmt;

/// The severity of an issue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The resource violates the standard or a profile.
    Error,
    /// The resource does not follow a recommendation.
    Warning,
    /// Something could not be checked.
    Information,
}

/// The FHIR issue type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IssueCode {
    /// An element is not allowed or has the wrong structure.
    Structure,
    /// An element is missing.
    Required,
    /// A value is invalid for its type.
    Value,
    /// An invariant is violated.
    Invariant,
    /// A code is not in its value set.
    CodeInvalid,
    /// A definition is not available.
    NotFound,
    /// A validation limit was exceeded.
    TooCostly,
}

/// A validation issue at one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issue {
    /// The severity.
    pub severity: Severity,
    /// The issue type.
    pub code: IssueCode,
    /// The path, as a `FHIRPath` expression.
    pub expression: String,
    /// A description of the issue, without the value.
    pub words: String,
}

impl Severity {
    /// Returns the FHIR code.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Information => "information",
        }
    }
}

impl IssueCode {
    /// Returns the FHIR code.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Structure => "structure",
            Self::Required => "required",
            Self::Value => "value",
            Self::Invariant => "invariant",
            Self::CodeInvalid => "code-invalid",
            Self::NotFound => "not-found",
            Self::TooCostly => "too-costly",
        }
    }
}

impl fmt::Display for Issue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}: {}", self.severity.as_str(), self.expression, self.words)
    }
}
