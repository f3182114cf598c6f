//! The syntax tree of an expression. Left-associative operations are stored as a flat list of
//! steps, so that long expressions do not form deep trees.

use std::sync::{Arc, OnceLock};

use regex::Regex;

use super::Item;
use super::functions::Function;
use super::model::{Model, System};

/// An initial term and the steps that are applied to it in order.
#[derive(Debug, Clone)]
pub(super) struct Expression {
    pub(super) first: Term,
    pub(super) steps: Box<[Step]>,
}

/// The initial term of an expression.
#[derive(Debug, Clone)]
pub(super) enum Term {
    /// `$this`, which is also the implicit start of a path.
    This,
    Index,
    Total,
    Empty,
    Literal(Box<[Item<'static>]>),
    Variable(Box<str>, u32),
    Nested(Box<Expression>),
}

/// An operation on a collection.
#[derive(Debug, Clone)]
pub(super) struct Step {
    /// The byte offset of the step in the expression.
    pub(super) at: u32,
    pub(super) kind: StepKind,
}

#[derive(Debug, Clone)]
pub(super) enum StepKind {
    /// The first name of a path: either the type of the input or an element name.
    Root(Box<str>, Option<TypeName>),
    Member(Box<str>),
    Call(Box<Call>),
    /// `[0]`
    At(Box<Expression>),
    Negate,
    /// Unary plus.
    Keep,
    Is(TypeName),
    As(TypeName),
    Operate(Operator, Box<Expression>),
}

#[derive(Debug, Clone)]
pub(super) struct Call {
    pub(super) function: &'static Function,
    pub(super) arguments: Box<[Expression]>,
    /// The type argument, for functions that have one.
    pub(super) of: Option<TypeName>,
    /// For `sort()`, whether each key is descending.
    pub(super) is_descending: Box<[bool]>,
    /// The cached regular expression, if the first argument is a literal.
    pub(super) pattern: Arc<OnceLock<Option<Regex>>>,
}

/// A type specifier.
#[derive(Clone, Copy)]
pub(super) struct TypeName {
    pub(super) fhir: Option<&'static Model>,
    pub(super) system: Option<System>,
}

impl std::fmt::Debug for TypeName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}{:?}", self.fhir.map(Model::name), self.system)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operator {
    Implies,
    Or,
    Xor,
    And,
    In,
    Contains,
    Equal,
    NotEqual,
    Equivalent,
    NotEquivalent,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Union,
    Add,
    Subtract,
    Concatenate,
    Multiply,
    Divide,
    DivideWhole,
    Remainder,
}

impl Operator {
    /// Parses an operator keyword or symbol.
    pub(super) fn of(text: &str) -> Option<Self> {
        Some(match text {
            "implies" => Self::Implies,
            "or" => Self::Or,
            "xor" => Self::Xor,
            "and" => Self::And,
            "in" => Self::In,
            "contains" => Self::Contains,
            "=" => Self::Equal,
            "!=" => Self::NotEqual,
            "~" => Self::Equivalent,
            "!~" => Self::NotEquivalent,
            "<" => Self::Less,
            "<=" => Self::LessOrEqual,
            ">" => Self::Greater,
            ">=" => Self::GreaterOrEqual,
            "|" => Self::Union,
            "+" => Self::Add,
            "-" => Self::Subtract,
            "&" => Self::Concatenate,
            "*" => Self::Multiply,
            "/" => Self::Divide,
            "div" => Self::DivideWhole,
            "mod" => Self::Remainder,
            _ => return None,
        })
    }

    /// Returns the operator's precedence. Higher values bind more tightly.
    pub(super) fn strength(self) -> u8 {
        match self {
            Self::Implies => 1,
            Self::Or | Self::Xor => 2,
            Self::And => 3,
            Self::In | Self::Contains => 4,
            Self::Equal | Self::NotEqual | Self::Equivalent | Self::NotEquivalent => 5,
            Self::Less | Self::LessOrEqual | Self::Greater | Self::GreaterOrEqual => 6,
            Self::Union => 7,
            Self::Add | Self::Subtract | Self::Concatenate => TYPE_PRECEDENCE + 1,
            Self::Multiply | Self::Divide | Self::DivideWhole | Self::Remainder => {
                TYPE_PRECEDENCE + 2
            }
        }
    }
}

/// The precedence of `is` and `as`.
pub(super) const TYPE_PRECEDENCE: u8 = 8;
