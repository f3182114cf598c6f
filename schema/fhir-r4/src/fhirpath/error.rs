//! `FHIRPath` errors. They contain a position in the expression but never a data value.

use thiserror::Error;

/// An error in parsing or evaluating an expression.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{fault} (character {} of the expression)", .position + 1)]
pub struct PathError {
    /// The byte offset of the error in the expression.
    pub position: usize,
    /// The kind of error.
    pub fault: PathFault,
}

/// The kind of a `FHIRPath` error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum PathFault {
    /// The text is not a valid expression.
    #[error("{0}")]
    Syntax(&'static str),
    /// The function is unknown.
    #[error("there is no such function")]
    UnknownFunction,
    /// The function was called with the wrong number of arguments.
    #[error("wrong number of arguments for the function")]
    ArgumentCount,
    /// The type is unknown.
    #[error("there is no such type")]
    UnknownType,
    /// The variable is not set.
    #[error("the variable is not set")]
    UnknownVariable,
    /// The variable is already defined.
    #[error("the variable is already defined")]
    VariableExists,
    /// None of the possible types has the element.
    #[error("the element does not exist on any type possible at this position")]
    UnknownElement,
    /// A single item was expected, but the collection has several.
    #[error("expected a single item but found several")]
    Several,
    /// The value has the wrong type.
    #[error("expected {0}")]
    WrongType(&'static str),
    /// The function does not support the value.
    #[error("{0}")]
    Unsupported(&'static str),
    /// The expression exceeds a resource limit.
    #[error("the expression is too costly: {0}")]
    TooCostly(&'static str),
}

impl PathFault {
    /// Attaches a position in the expression to this fault.
    pub(super) fn at(self, position: u32) -> PathError {
        PathError { position: usize::try_from(position).unwrap_or_default(), fault: self }
    }
}
