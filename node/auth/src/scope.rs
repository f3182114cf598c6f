//! Syntax and semantics of SMART on FHIR scopes, versions 1 and 2. Scopes can only restrict what
//! policies allow.

mod decision;
mod notation;

use actors_core::Grant;
use percent_encoding::percent_decode_str;
use schema_fhir_r4::definitions::resource_types;
use schema_fhir_r4::search::{Handling, Query};

pub(crate) use decision::scopes_allow;
pub(crate) use notation::standard;

/// The maximum number of scopes in one token (LIM-1).
pub const SCOPES_MAX: usize = 256;
/// Search parameters that shape a result instead of selecting resources.
const RESULT_PARAMETERS: [&str; 14] = [
    "_after",
    "_contained",
    "_containedType",
    "_count",
    "_elements",
    "_format",
    "_include",
    "_offset",
    "_pretty",
    "_revinclude",
    "_sort",
    "_summary",
    "_total",
    "_type",
];

/// The context of a scope, which determines whose data it covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Context {
    /// The patient in context, and the records merged with that patient's.
    Patient,
    /// All data that the user may access.
    User,
    /// All data that the client may access.
    System,
}

/// A scope for resources, such as `patient/Observation.rs?category=laboratory`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scope<'a> {
    /// The context, which determines whose data the scope covers.
    pub context: Context,
    /// The resource type, or `*` for all types.
    pub resource_type: &'a str,
    /// The permitted actions, as a subset of the letters `cruds`.
    pub actions: &'a str,
    /// Search parameters that a resource must match, as written; may be empty.
    pub filter: &'a str,
}

impl<'a> Scope<'a> {
    /// Parses and validates a scope. Returns `None` for non-resource scopes such as `openid`, and
    /// for a scope with an unknown resource type or search parameter.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Self> {
        let scope = Self::split(text)?;
        resource_types().iter().any(|name| scope.applies_to(name)).then_some(scope)
    }

    /// Returns the scopes of a grant, which were validated when the grant was created.
    pub fn all(grant: &'a Grant) -> impl Iterator<Item = Self> {
        grant.scopes.iter().flatten().filter_map(|text| Self::split(text))
    }

    fn split(text: &'a str) -> Option<Self> {
        let (head, filter) = match text.split_once('?') {
            Some((_, "")) => return None,
            Some(parts) => parts,
            None => (text, ""),
        };
        let (context, rest) = head.split_once('/')?;
        let (resource_type, actions) = rest.split_once('.')?;
        let actions = match actions {
            "*" => "cruds",
            "read" => "rs",
            "write" => "cud",
            letters if is_in_order(letters) => letters,
            _ => return None,
        };
        let context = match context {
            "patient" => Context::Patient,
            "user" => Context::User,
            "system" => Context::System,
            _ => return None,
        };
        Some(Self { context, resource_type, actions, filter })
    }

    /// Returns whether the scope's type is `resource_type` or `*`.
    #[must_use]
    pub fn names(&self, resource_type: &str) -> bool {
        self.resource_type == "*" || self.resource_type == resource_type
    }

    /// Returns whether the scope covers `resource_type` and all of its search parameters are valid
    /// for that type.
    #[must_use]
    pub fn applies_to(&self, resource_type: &str) -> bool {
        let is_search = |pairs: Vec<(String, String)>| {
            Query::parse(Some(resource_type), &pairs, Handling::Strict)
                .is_ok_and(|query| !query.conditions.is_empty())
        };
        self.names(resource_type)
            && (self.filter.is_empty() || self.parameters().is_some_and(is_search))
    }

    /// Returns whether the scope includes at least one of these action letters.
    #[must_use]
    pub fn has_any(&self, actions: &str) -> bool {
        actions.chars().any(|letter| self.actions.contains(letter))
    }

    /// Returns the decoded names and values of the filter, or `None` if a parameter is not a search
    /// condition.
    #[must_use]
    pub fn parameters(&self) -> Option<Vec<(String, String)>> {
        let decode = |text: &str| {
            let text = text.replace('+', " ");
            percent_decode_str(&text).decode_utf8().ok().map(std::borrow::Cow::into_owned)
        };
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=')?;
            let (name, value) = (decode(name)?, decode(value)?);
            let is_condition = !RESULT_PARAMETERS.contains(&name.split(':').next()?);
            is_condition.then_some((name, value))
        };
        self.filter.split('&').map(pair).collect()
    }

    /// Returns whether `limits` together allow everything that this scope allows.
    #[must_use]
    pub fn is_covered_by(&self, limits: &[Scope<'_>]) -> bool {
        let is_wider = |limit: &Scope<'_>| {
            let is_stated = |condition| self.filter.split('&').any(|own| own == condition);
            limit.context == self.context
                && limit.names(self.resource_type)
                && (limit.filter.is_empty() || limit.filter.split('&').all(is_stated))
        };
        let is_allowed =
            |letter| limits.iter().any(|limit| limit.actions.contains(letter) && is_wider(limit));
        self.actions.chars().all(is_allowed)
    }

    /// Returns the scope that allows only what both scopes allow.
    fn intersection(&self, other: &Scope<'_>) -> Option<String> {
        let resource_type = match (self.resource_type, other.resource_type) {
            ("*", one) | (one, "*") => one,
            (one, another) if one == another => one,
            _ => return None,
        };
        let actions: String = self.actions.chars().filter(|c| other.actions.contains(*c)).collect();
        let filter = match (self.filter, other.filter) {
            ("", "") => String::new(),
            ("", one) | (one, "") => format!("?{one}"),
            (one, another) if one == another => format!("?{one}"),
            (one, another) => format!("?{one}&{another}"),
        };
        let context = match self.context {
            Context::Patient => "patient",
            Context::User => "user",
            Context::System => "system",
        };
        let word = format!("{context}/{resource_type}.{actions}{filter}");
        (self.context == other.context && Scope::parse(&word).is_some()).then_some(word)
    }
}

/// Returns whether the letters are in the order of `cruds` without repetition, as SMART requires.
fn is_in_order(letters: &str) -> bool {
    let mut rest = "cruds".chars();
    !letters.is_empty() && letters.chars().all(|letter| rest.any(|known| known == letter))
}

/// Returns the valid resource scopes in a space-separated list from a token or a request, in the
/// standard notation.
#[must_use]
pub fn clinical(words: &str) -> Vec<String> {
    let words = words.split_whitespace().map(standard);
    words.filter(|word| Scope::parse(word).is_some()).take(SCOPES_MAX).map(Into::into).collect()
}

/// Returns whether the list includes a SMART scope, valid or not. Such a token is restricted to its
/// valid resource scopes, even if it has none.
pub(crate) fn is_bound(words: &str) -> bool {
    words.split_whitespace().any(notation::is_smart)
}

/// Returns the part of a scope that `limits` allow.
pub(crate) fn narrowed(word: &str, limits: &[Scope<'_>]) -> Vec<String> {
    match Scope::parse(word) {
        Some(scope) if scope.is_covered_by(limits) => vec![word.to_owned()],
        Some(scope) => limits.iter().filter_map(|limit| scope.intersection(limit)).collect(),
        None => Vec::new(),
    }
}

/// Restricts a grant to what both its own scopes and the requested scopes allow. A request without
/// any SMART scope leaves the grant unchanged.
pub(crate) fn restrict_grant(grant: Grant, requested: &str) -> Grant {
    if !is_bound(requested) {
        return grant;
    }
    let mut scopes = clinical(requested);
    if grant.scopes.is_some() {
        let limits: Vec<Scope<'_>> = Scope::all(&grant).collect();
        scopes = scopes.iter().flat_map(|word| narrowed(word, &limits)).take(SCOPES_MAX).collect();
    }
    Grant { scopes: Some(scopes), ..grant }
}

/// Returns whether the scopes of `grant` allow everything that those of `other` allow.
#[must_use]
pub fn includes(grant: &Grant, other: &Grant) -> bool {
    if grant.scopes.is_none() {
        return true;
    }
    let is_same_patient = grant.patient == other.patient;
    let limits = Scope::all(grant).filter(|one| is_same_patient || one.context != Context::Patient);
    let limits: Vec<Scope<'_>> = limits.collect();
    if other.scopes.is_none() {
        let all = |context| Scope { context, resource_type: "*", actions: "rs", filter: "" };
        return [Context::User, Context::System].map(all).iter().any(|s| s.is_covered_by(&limits));
    }
    Scope::all(other).all(|scope| scope.is_covered_by(&limits))
}

#[cfg(test)]
#[path = "scope_test.rs"]
mod tests;
