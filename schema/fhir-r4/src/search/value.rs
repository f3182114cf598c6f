//! The values in the search index. They are patient data, so `Debug` prints only their kind.

use std::fmt;

use rust_decimal::Decimal;

/// The range that a date, time or period covers, in microseconds since 1970 (UTC).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Period {
    /// The inclusive start, or `i64::MIN` if unbounded.
    pub begin: i64,
    /// The exclusive end, or `i64::MAX` if unbounded.
    pub end: i64,
}

/// A code, identifier, contact point or boolean.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Token {
    /// The code system or identifier system. Empty if there is none.
    pub system: String,
    /// The code. Empty if there is only text. Contact points and strings are in lower case, and
    /// telephone numbers have their formatting removed.
    pub code: String,
    /// The display of a coding, or the text of a concept or identifier type.
    pub text: String,
    /// Type of an identifier, as `system|code`, for the modifier `:of-type`.
    pub of_type: Vec<String>,
}

/// The target of a reference.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct ReferenceValue {
    /// The resource type. Empty if unknown.
    pub resource_type: String,
    /// The resource id. Empty if only a URL or an identifier is known.
    pub id: String,
    /// The full URL of an external or canonical reference as written, without the version.
    pub url: String,
    /// The version: the part after `|` in a canonical URL, or after `_history` in other URLs.
    pub version: String,
    /// The identifier of a logical reference.
    pub identifier: Option<Token>,
}

/// A number with a unit. In a query, the bounds are implied by the precision: `5.4` is 5.35 to
/// 5.45. In a resource, a number is exact and a range has explicit bounds.
#[derive(Clone, PartialEq, Eq)]
pub struct QuantityValue {
    /// The lower bound.
    pub low: Decimal,
    /// The upper bound. In a query it is exclusive.
    pub high: Decimal,
    /// The number as written.
    pub stated: Decimal,
    /// The system of the unit's code.
    pub system: String,
    /// The unit's code.
    pub code: String,
    /// The display text of the unit.
    pub unit: String,
}

/// One value of a search parameter.
#[derive(Clone, PartialEq, Eq)]
pub enum SearchValue {
    /// A number; system, code and unit are empty.
    Number(QuantityValue),
    /// A date or period.
    Date(Period),
    /// A string as written in the resource.
    String(String),
    /// A code or identifier.
    Token(Token),
    /// A reference.
    Reference(ReferenceValue),
    /// A number with a unit.
    Quantity(QuantityValue),
    /// A URI.
    Uri(String),
    /// A composite, with the values of each of its components.
    Composite(Vec<Vec<SearchValue>>),
}

impl SearchValue {
    /// Makes any references to the server at `base` relative.
    #[must_use]
    pub fn relative_to_server(self, base: &str) -> Self {
        match self {
            Self::Reference(reference) => Self::Reference(reference.relative_to_server(base)),
            Self::Composite(parts) => {
                let seen = |values: Vec<Self>| {
                    values.into_iter().map(|value| value.relative_to_server(base)).collect()
                };
                Self::Composite(parts.into_iter().map(seen).collect())
            }
            Self::Number(_)
            | Self::Date(_)
            | Self::String(_)
            | Self::Token(_)
            | Self::Quantity(_)
            | Self::Uri(_) => self,
        }
    }
}

impl fmt::Debug for SearchValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Number(_) => "a number",
            Self::Date(_) => "a date",
            Self::String(_) => "a text",
            Self::Token(_) => "a token",
            Self::Reference(_) => "a reference",
            Self::Quantity(_) => "a quantity",
            Self::Uri(_) => "a URI",
            Self::Composite(_) => "a composite",
        })
    }
}

/// Implements `Debug` so that it prints only the type name.
macro_rules! hidden {
    ($($name:ident),*) => {$(
        impl fmt::Debug for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(stringify!($name))
            }
        }
    )*};
}

hidden!(Period, Token, ReferenceValue, QuantityValue);
