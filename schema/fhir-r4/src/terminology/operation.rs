//! Dispatch of terminology operations.

use serde_json::Value;

use super::arguments::Arguments;
use super::refusal::TerminologyError;
use super::{Terminology, expand, lookup, translate, validate};

/// Maximum number of parameters in one call.
const PARAMETERS_MAX: usize = 100;

/// An operation over code systems, value sets or concept maps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// `ValueSet/$expand`
    Expand,
    /// `ValueSet/$validate-code`
    ValidateInValueSet,
    /// `CodeSystem/$validate-code`
    ValidateInCodeSystem,
    /// `CodeSystem/$lookup`
    Lookup,
    /// `CodeSystem/$subsumes`
    Subsumes,
    /// `ConceptMap/$translate`
    Translate,
}

impl Operation {
    /// Every operation.
    pub const ALL: [Self; 6] = [
        Self::Expand,
        Self::ValidateInValueSet,
        Self::ValidateInCodeSystem,
        Self::Lookup,
        Self::Subsumes,
        Self::Translate,
    ];

    /// Returns the resource type on which the operation is invoked.
    #[must_use]
    pub fn resource_type(self) -> &'static str {
        match self {
            Self::Expand | Self::ValidateInValueSet => "ValueSet",
            Self::ValidateInCodeSystem | Self::Lookup | Self::Subsumes => "CodeSystem",
            Self::Translate => "ConceptMap",
        }
    }

    /// Returns the operation's name in a URL, without the `$`.
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Expand => "expand",
            Self::ValidateInValueSet | Self::ValidateInCodeSystem => "validate-code",
            Self::Lookup => "lookup",
            Self::Subsumes => "subsumes",
            Self::Translate => "translate",
        }
    }

    /// Returns the names of the supported parameters.
    #[must_use]
    pub fn parameters(self) -> &'static [&'static str] {
        match self {
            Self::Expand => expand::PARAMETERS,
            Self::ValidateInValueSet => validate::SET_PARAMETERS,
            Self::ValidateInCodeSystem => validate::SYSTEM_PARAMETERS,
            Self::Lookup => lookup::LOOKUP_PARAMETERS,
            Self::Subsumes => lookup::SUBSUMES_PARAMETERS,
            Self::Translate => translate::PARAMETERS,
        }
    }

    /// Runs the operation. `timestamp` is the current time.
    ///
    /// # Errors
    /// Fails if a parameter is unknown or invalid, a definition is missing, or the response is too
    /// large.
    pub fn execute(
        self,
        terms: &dyn Terminology,
        arguments: &Arguments,
        timestamp: &str,
    ) -> Result<Value, TerminologyError> {
        if let Some(name) = arguments.unknown(self.parameters()) {
            let (of, code) = (self.resource_type(), self.code());
            return Err(TerminologyError::not_supported(format!(
                "{of}/${code} has no parameter `{name}`"
            )));
        }
        if arguments.len() > PARAMETERS_MAX {
            let details = format!("there are more than {PARAMETERS_MAX} parameters");
            return Err(TerminologyError::too_costly(details));
        }
        match self {
            Self::Expand => expand::expand(terms, arguments, timestamp),
            Self::ValidateInValueSet => validate::validate_in_value_set(terms, arguments),
            Self::ValidateInCodeSystem => validate::validate_in_code_system(terms, arguments),
            Self::Lookup => lookup::lookup(terms, arguments),
            Self::Subsumes => lookup::subsumes(terms, arguments),
            Self::Translate => translate::translate(terms, arguments),
        }
    }
}
