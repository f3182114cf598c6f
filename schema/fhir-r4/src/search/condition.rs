//! The conditions of a search query: criteria, prefixes, modifiers and chains.

use std::fmt;

use super::parameters::parameter;
use super::value::{Period, QuantityValue, ReferenceValue, Token};
use crate::definitions::{SearchKind, SearchParameter, compartment};

/// The code system of MIME types.
pub(super) const MEDIA_TYPES: &str = "urn:ietf:bcp:13";

/// The comparison prefix of a search value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Prefix {
    /// `eq`: the stored value is within the range of the search value.
    #[default]
    Equal,
    /// `ne`: the stored value is not within the range of the search value.
    NotEqual,
    /// `gt`: part of the stored value is above the search value.
    Greater,
    /// `lt`: part of the stored value is below the search value.
    Less,
    /// `ge`: greater than or equal.
    GreaterOrEqual,
    /// `le`: less than or equal.
    LessOrEqual,
    /// `sa`: the entire stored value is above the search value.
    StartsAfter,
    /// `eb`: the entire stored value is below the search value.
    EndsBefore,
    /// `ap`: approximately equal.
    Approximately,
    /// The stored value overlaps the search value (`po` in a `_filter`).
    Overlaps,
    /// The stored value contains the entire search value (`co` in a `_filter`).
    Covers,
}

/// A search modifier: the suffix after a colon in a parameter name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Modifier {
    /// No modifier.
    #[default]
    None,
    /// `:missing`: matches on whether the parameter has no value.
    Missing(bool),
    /// `:exact`.
    Exact,
    /// `:contains`.
    Contains,
    /// `:text`.
    Text,
    /// `:not`.
    Not,
    /// `:above`.
    Above,
    /// `:below`.
    Below,
    /// `:in` a value set.
    In,
    /// `:not-in` a value set.
    NotIn,
    /// `:of-type`.
    OfType,
    /// `:identifier` of a reference.
    Identifier,
    /// Matches if there is at least one value that differs (`ne` in a `_filter`).
    Other,
    /// Matches a string suffix (`ew` in a `_filter`).
    Ends,
    /// Compares the entire string lexicographically, ignoring case (`eq`, `gt` and so on in a
    /// `_filter`).
    Ordered(Prefix),
}

/// A search value in a query. It may be patient data, so `Debug` prints only its kind.
#[derive(Clone)]
pub enum QueryValue {
    /// A number.
    Number(Prefix, QuantityValue),
    /// A date at the precision given in the query.
    Date(Prefix, Period),
    /// A string.
    String(String),
    /// A code: `system|code`, `code`, `|code` (no system) or `system|` (any code in the system).
    Token {
        /// The system. `None` matches any system or no system.
        system: Option<String>,
        /// The code. `None` matches any code.
        code: Option<String>,
    },
    /// A reference.
    Reference(ReferenceValue),
    /// A number with a unit. Empty unit fields are not compared.
    Quantity(Prefix, QuantityValue),
    /// A URI.
    Uri(String),
    /// The components of a composite value. For `near`, these are latitude, longitude and distance
    /// in kilometres.
    Composite(Vec<QueryValue>),
    /// The codes obtained by expanding a value set or code hierarchy. See
    /// [`Condition::replace_codes`].
    Codes(Vec<Token>),
}

impl fmt::Debug for QueryValue {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Number(..) => "a number",
            Self::Date(..) => "a date",
            Self::String(_) => "a text",
            Self::Token { .. } => "a token",
            Self::Reference(_) => "a reference",
            Self::Quantity(..) => "a quantity",
            Self::Uri(_) => "a URI",
            Self::Composite(_) => "a composite",
            Self::Codes(_) => "codes",
        })
    }
}

/// One query parameter with its alternative values, at least one of which must match.
#[derive(Debug, Clone)]
pub struct Criterion {
    /// The search parameter.
    pub parameter: &'static SearchParameter,
    /// Its modifier.
    pub modifier: Modifier,
    /// The values.
    pub values: Vec<QueryValue>,
}

/// The link and nested condition of a chained or reverse-chained parameter.
#[derive(Debug, Clone)]
pub struct Target {
    /// The reference parameter. It belongs to the searched type in a chain, and to the other type
    /// in `_has`.
    pub reference: &'static SearchParameter,
    /// The types of the resources at the other end of the reference.
    pub types: Vec<&'static str>,
    /// The condition that a resource at the other end of the reference must satisfy.
    pub condition: Box<Condition>,
}

/// A condition of a query.
#[derive(Debug, Clone)]
pub enum Condition {
    /// A condition on the resource itself.
    Own(Criterion),
    /// A condition on a referenced resource: `subject:Patient.name=...`.
    Chain(Target),
    /// A condition on a resource that references this one: `_has:Observation:patient:code=...`.
    Has(Target),
    /// All of the conditions must match.
    All(Vec<Condition>),
    /// At least one of the conditions must match.
    Any(Vec<Condition>),
    /// The condition must not match.
    Not(Box<Condition>),
}

/// A terminology callback that returns the codes for `:in` and `:not-in` with a value set
/// ([`QueryValue::Uri`]), and for `:above` and `:below` with a code ([`QueryValue::Token`]).
pub type CodeExpander<'a, E> = dyn FnMut(&Modifier, &QueryValue) -> Result<Vec<Token>, E> + 'a;

impl Condition {
    /// Builds the condition for membership of a compartment. For example,
    /// `in_compartment("Patient", "1", "Observation")` matches on subject or performer. Returns
    /// `None` if the resource type is never in that compartment.
    #[must_use]
    pub fn in_compartment(of: &str, id: &str, resource_type: &str) -> Option<Self> {
        let own = |code: &str, requested: QueryValue| {
            let parameter = parameter(resource_type, code)?;
            let values = vec![requested];
            Some(Self::Own(Criterion { parameter, modifier: Modifier::None, values }))
        };
        let whole = QueryValue::Token { system: None, code: Some(id.to_owned()) };
        // The resource that defines the compartment is itself a member.
        let itself = (of == resource_type).then(|| own("_id", whole)).flatten();
        let refers = compartment(of, resource_type).iter().filter_map(|code| {
            let to = ReferenceValue::read(&format!("{of}/{id}"));
            own(code, QueryValue::Reference(to))
        });
        let any: Vec<Self> = refers.chain(itself).collect();
        (!any.is_empty()).then_some(Self::Any(any))
    }

    /// Expands every value set, and every code with `:above` or `:below`, into a list of codes.
    /// Until this is called, `:in` matches nothing, and `:above` and `:below` match only the code
    /// itself.
    ///
    /// # Errors
    /// Returns the error from `codes` if an expansion fails.
    pub fn replace_codes<E>(&mut self, codes: &mut CodeExpander<'_, E>) -> Result<(), E> {
        match self {
            Self::Own(criterion) => criterion.replace_codes(codes),
            Self::Chain(target) | Self::Has(target) => target.condition.replace_codes(codes),
            Self::All(all) | Self::Any(all) => {
                all.iter_mut().try_for_each(|one| one.replace_codes(codes))
            }
            Self::Not(other) => other.replace_codes(codes),
        }
    }

    /// Calls `seen` for every criterion, including those in chains.
    pub fn visit(&mut self, seen: &mut dyn FnMut(&mut Criterion)) {
        match self {
            Self::Own(criterion) => seen(criterion),
            Self::Chain(target) | Self::Has(target) => target.condition.visit(seen),
            Self::All(all) | Self::Any(all) => all.iter_mut().for_each(|one| one.visit(seen)),
            Self::Not(other) => other.visit(seen),
        }
    }
}

impl QueryValue {
    /// Returns whether the value is a MIME type such as `text/xml`, whose hierarchy comes from its
    /// name and not from a terminology.
    fn is_media_type(&self) -> bool {
        let Self::Token { system, code: Some(code) } = self else { return false };
        system.as_deref().is_none_or(|system| system == MEDIA_TYPES) && code.contains('/')
    }
}

impl Criterion {
    fn replace_codes<E>(&mut self, codes: &mut CodeExpander<'_, E>) -> Result<(), E> {
        let is_requested = match self.modifier {
            Modifier::In | Modifier::NotIn => true,
            Modifier::Above | Modifier::Below => self.parameter.kind == SearchKind::Token,
            Modifier::None
            | Modifier::Missing(_)
            | Modifier::Exact
            | Modifier::Contains
            | Modifier::Text
            | Modifier::Not
            | Modifier::OfType
            | Modifier::Identifier
            | Modifier::Other
            | Modifier::Ends
            | Modifier::Ordered(_) => false,
        };
        for requested in self.values.iter_mut().filter(|_| is_requested) {
            if !matches!(requested, QueryValue::Codes(_)) && !requested.is_media_type() {
                *requested = QueryValue::Codes(codes(&self.modifier, requested)?);
            }
        }
        Ok(())
    }
}
