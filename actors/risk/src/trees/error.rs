//! Parse errors for model files.

use std::error::Error;
use std::fmt;

/// The error returned for an invalid or incomplete model file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ModelFileError {
    /// The 1-based line number, or 0 if the error concerns the entire file.
    pub line: usize,
    /// The cause of the error.
    pub reason: Reason,
}

/// The cause of a model file error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// The file is larger than [`super::limits::FILE_BYTES_MAX`].
    TooLarge,
    /// The file is not UTF-8 text.
    NotText,
    /// The file does not start with `medulla-trees 1`.
    NotThisFormat,
    /// The file is truncated.
    CutOff,
    /// A different kind of line was expected.
    Expected(&'static str),
    /// A line has too few or too many fields.
    Words(&'static str),
    /// A field is not a number or is out of range.
    Number(&'static str),
    /// A count exceeds its limit.
    TooMany(&'static str),
    /// The feature type or measure code is unknown.
    UnknownFeature,
    /// The unit differs from the unit in which the measure is stored.
    Unit(&'static str),
    /// A split refers to a feature that the file does not define.
    NoSuchFeature,
    /// A child node does not come after its parent, which could form a cycle.
    Cycle,
    /// A node is referenced more than once.
    TwoWays,
    /// A node is unreachable.
    Unreached,
    /// A tree is deeper than [`super::limits::DEPTH_MAX`].
    TooDeep,
    /// Numbers that must be in ascending order are not.
    Order(&'static str),
    /// The file has content after the `end` line.
    Surplus,
}

impl fmt::Display for Reason {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge => formatter.write_str("the file is too large"),
            Self::NotText => formatter.write_str("the file is not UTF-8 text"),
            Self::NotThisFormat => formatter.write_str("expected `medulla-trees 1`"),
            Self::CutOff => formatter.write_str("the file is truncated: the `end` line is missing"),
            Self::Expected(what) => write!(formatter, "expected a line `{what}`"),
            Self::Words(what) => write!(formatter, "`{what}` has too few or too many fields"),
            Self::Number(what) => {
                write!(formatter, "{what} is not a valid number or is out of range")
            }
            Self::TooMany(what) => write!(formatter, "too many {what}"),
            Self::UnknownFeature => formatter.write_str("unknown feature"),
            Self::Unit(unit) => write!(formatter, "the unit of this measure must be `{unit}`"),
            Self::NoSuchFeature => {
                formatter.write_str("the file defines no feature with this index")
            }
            Self::Cycle => formatter.write_str("a split leads to itself or to a node before it"),
            Self::TwoWays => formatter.write_str("two splits lead to the same node"),
            Self::Unreached => formatter.write_str("no split leads to this node"),
            Self::TooDeep => formatter.write_str("the tree is too deep"),
            Self::Order(what) => write!(formatter, "{what} must be in ascending order"),
            Self::Surplus => formatter.write_str("unexpected content after `end`"),
        }
    }
}

impl fmt::Display for ModelFileError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}: {}", self.line, self.reason)
    }
}

impl Error for ModelFileError {}
