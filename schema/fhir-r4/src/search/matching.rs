//! Matches resources against search conditions, following the standard's rules for each parameter
//! type.

use std::cmp::Ordering;

use rust_decimal::Decimal;

use super::condition::{Condition, Criterion, MEDIA_TYPES, Modifier, Prefix, QueryValue, Target};
use super::distance::is_near;
use super::index::{IndexedResource, is_name};
use super::normalisation::normalise_search_text;
use super::value::{Period, QuantityValue, ReferenceValue, SearchValue, Token};
use crate::definitions::{SearchKind, SearchParameter};

/// Returns the normalised strings against which a prefix search is matched: the full text and, for
/// personal names, each suffix that starts at a word. For example, `quin` matches `Carreño
/// Quiñones`.
#[must_use]
pub fn prefix_search_keys(parameter: &SearchParameter, text: &str) -> Vec<String> {
    let text = normalise_search_text(text);
    word_starts(parameter, &text).map(str::to_owned).collect()
}

/// Like [`prefix_search_keys`], but borrows from text that was already normalised with
/// [`normalise_search_text`].
pub fn word_starts<'a>(
    parameter: &SearchParameter,
    text: &'a str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let words = is_name(parameter).then(|| text.match_indices(' ')).into_iter().flatten();
    let later = words.filter_map(|(at, space)| text.get(at + space.len()..));
    std::iter::once(text).chain(later).filter(|text| !text.is_empty())
}

impl Condition {
    /// Returns whether a resource satisfies the condition. `elsewhere` is called to evaluate each
    /// [`Condition::Chain`] and [`Condition::Has`], which depend on other resources.
    pub fn holds(
        &self,
        resource: &IndexedResource,
        elsewhere: &mut dyn FnMut(&Self, &IndexedResource) -> bool,
    ) -> bool {
        match self {
            Self::Own(criterion) => criterion.holds(resource),
            Self::Chain(target) => {
                target.matches_contained(resource, elsewhere) || elsewhere(self, resource)
            }
            Self::Has(_) => elsewhere(self, resource),
            Self::All(all) => all.iter().all(|one| one.holds(resource, elsewhere)),
            Self::Any(any) => any.iter().any(|one| one.holds(resource, elsewhere)),
            Self::Not(other) => !other.holds(resource, elsewhere),
        }
    }
}

impl Target {
    /// Returns whether the chain is satisfied by a resource nested in `resource`.
    fn matches_contained(
        &self,
        resource: &IndexedResource,
        elsewhere: &mut dyn FnMut(&Condition, &IndexedResource) -> bool,
    ) -> bool {
        let mut within = resource.contained.iter().filter(|one| {
            let is_it = |value: &SearchValue| {
                let SearchValue::Reference(to) = value else { return false };
                let is_in_bundle = resource.resource_type == "Bundle" && to.id == one.id;
                to.url.strip_prefix('#') == Some(&one.id) || is_in_bundle
            };
            self.types.iter().any(|of| *of == one.resource_type)
                && resource.of(self.reference.code).any(is_it)
        });
        within.any(|one| self.condition.holds(one, elsewhere))
    }
}

impl Criterion {
    /// Returns whether a resource satisfies the criterion.
    #[must_use]
    pub fn holds(&self, resource: &IndexedResource) -> bool {
        let mut values = resource.of(self.parameter.code);
        match self.modifier {
            Modifier::Missing(is_missing) => values.next().is_none() == is_missing,
            // Resources without a value also match a negated criterion.
            Modifier::Not | Modifier::NotIn => !values.any(|value| self.is_met_by(value)),
            Modifier::Other => values.any(|value| !self.is_met_by(value)),
            Modifier::None
            | Modifier::Exact
            | Modifier::Contains
            | Modifier::Text
            | Modifier::Above
            | Modifier::Below
            | Modifier::In
            | Modifier::OfType
            | Modifier::Identifier
            | Modifier::Ends
            | Modifier::Ordered(_) => values.any(|value| self.is_met_by(value)),
        }
    }

    fn is_met_by(&self, value: &SearchValue) -> bool {
        self.values.iter().any(|expected| self.is_met(expected, value))
    }

    fn is_met(&self, expected: &QueryValue, value: &SearchValue) -> bool {
        match (expected, value) {
            (QueryValue::Date(prefix, requested), SearchValue::Date(stated)) => {
                matches_period(*prefix, *requested, *stated)
            }
            (QueryValue::Number(prefix, requested), SearchValue::Number(stated)) => {
                matches_number(*prefix, requested, stated)
            }
            (QueryValue::Quantity(prefix, requested), SearchValue::Quantity(stated)) => {
                is_in_unit(requested, stated) && matches_number(*prefix, requested, stated)
            }
            (QueryValue::String(text), SearchValue::String(stated)) => self.is_text(text, stated),
            (QueryValue::String(text), SearchValue::Token(token)) => {
                begins_a_word(&normalise_search_text(&token.text), &normalise_search_text(text))
            }
            (QueryValue::Token { system, code }, SearchValue::Token(token)) => {
                self.is_token(system.as_deref(), code.as_deref(), token)
            }
            (QueryValue::Token { system, code }, SearchValue::Reference(reference)) => {
                let identifier = reference.identifier.as_ref();
                identifier.is_some_and(|one| self.is_token(system.as_deref(), code.as_deref(), one))
            }
            (QueryValue::Codes(codes), SearchValue::Token(token)) => {
                let is_same =
                    |code: &Token| (&code.system, &code.code) == (&token.system, &token.code);
                codes.iter().any(is_same)
            }
            (QueryValue::Reference(requested), SearchValue::Reference(stated)) => {
                self.is_reference(requested, stated)
            }
            (QueryValue::Uri(requested), SearchValue::Uri(stated)) => {
                self.is_address(requested, stated)
            }
            (QueryValue::Composite(requested), SearchValue::Composite(stated))
                if self.parameter.kind == SearchKind::Special =>
            {
                is_near(requested, stated)
            }
            (QueryValue::Composite(requested), SearchValue::Composite(stated)) => {
                let is_part = |(expected, values): (&QueryValue, &Vec<SearchValue>)| {
                    values.iter().any(|value| self.is_met(expected, value))
                };
                requested.len() == stated.len() && requested.iter().zip(stated).all(is_part)
            }
            _ => false,
        }
    }

    fn is_text(&self, requested: &str, stated: &str) -> bool {
        if self.modifier == Modifier::Exact {
            return requested == stated;
        }
        let (requested, plain) = (normalise_search_text(requested), normalise_search_text(stated));
        // A search value that is empty after normalisation matches nothing.
        if requested.is_empty() {
            return false;
        }
        if self.modifier == Modifier::Contains {
            return plain.contains(&requested);
        }
        if self.modifier == Modifier::Ends {
            return plain.ends_with(&requested);
        }
        if let Modifier::Ordered(prefix) = self.modifier {
            return is_ordered(prefix, plain.cmp(&requested));
        }
        let is_any_word = self.modifier == Modifier::Text || is_name(self.parameter);
        plain.starts_with(&requested) || is_any_word && begins_a_word(&plain, &requested)
    }

    fn is_address(&self, requested: &str, stated: &str) -> bool {
        let is_below = self.modifier == Modifier::Below && stated.starts_with(requested);
        let is_above = self.modifier == Modifier::Above && requested.starts_with(stated);
        is_below || is_above || requested == stated
    }

    fn is_token(&self, system: Option<&str>, code: Option<&str>, token: &Token) -> bool {
        if self.modifier == Modifier::OfType {
            let is_of_type =
                system.is_some_and(|system| token.of_type.iter().any(|of| of == system));
            return is_of_type && code == Some(&token.code);
        }
        let is_code = code.is_none_or(|code| {
            let is_kind = self.modifier == Modifier::Below && token.system == MEDIA_TYPES;
            token.code == code || is_kind && token.code.split(';').next() == Some(code)
        });
        is_code && system.is_none_or(|system| system == token.system)
    }

    fn is_reference(&self, requested: &ReferenceValue, stated: &ReferenceValue) -> bool {
        // With `:below`, version `1` matches `1.0` and `1.1`.
        let is_version = requested.version.is_empty()
            || requested.version == stated.version
            || self.modifier == Modifier::Below && stated.version.starts_with(&requested.version);
        let is_type = requested.resource_type.is_empty()
            || stated.resource_type.is_empty()
            || requested.resource_type == stated.resource_type;
        let is_same = if requested.url.is_empty() && stated.url.is_empty() {
            is_type && !requested.id.is_empty() && requested.id == stated.id
        } else {
            requested.url == stated.url
        };
        is_version && is_same
    }
}

/// Applies a prefix to values that have an order but no range.
fn is_ordered(prefix: Prefix, stated: Ordering) -> bool {
    match prefix {
        Prefix::Equal | Prefix::Approximately | Prefix::Overlaps | Prefix::Covers => stated.is_eq(),
        Prefix::NotEqual => stated.is_ne(),
        Prefix::Greater | Prefix::StartsAfter => stated.is_gt(),
        Prefix::Less | Prefix::EndsBefore => stated.is_lt(),
        Prefix::GreaterOrEqual => stated.is_ge(),
        Prefix::LessOrEqual => stated.is_le(),
    }
}

/// Returns whether any word of the normalised text starts with `requested`.
fn begins_a_word(plain: &str, requested: &str) -> bool {
    let mut found = plain.match_indices(requested);
    !requested.is_empty()
        && found.any(|(at, _)| {
            plain.get(..at).is_some_and(|before| before.is_empty() || before.ends_with(' '))
        })
}

/// Applies a prefix to two time ranges, following the standard's prefix table.
fn matches_period(prefix: Prefix, requested: Period, stated: Period) -> bool {
    let (is_within, is_after, is_before) =
        (requested.contains(stated), stated.end > requested.end, stated.begin < requested.begin);
    match prefix {
        Prefix::Equal => is_within,
        Prefix::NotEqual => !is_within,
        Prefix::Greater => is_after,
        Prefix::Less => is_before,
        Prefix::GreaterOrEqual => is_within || is_after,
        Prefix::LessOrEqual => is_within || is_before,
        Prefix::StartsAfter => stated.begin >= requested.end,
        Prefix::EndsBefore => stated.end <= requested.begin,
        Prefix::Approximately | Prefix::Overlaps => requested.overlaps(stated),
        Prefix::Covers => stated.contains(requested),
    }
}

/// Applies a prefix to two numbers. With `gt`, `lt` and similar prefixes, the search value is exact
/// and has no implicit range.
fn matches_number(prefix: Prefix, requested: &QuantityValue, stated: &QuantityValue) -> bool {
    let exact = requested.stated;
    // The search value's upper bound is exclusive, but a stored range may end exactly there.
    let is_point = stated.low == stated.high;
    let is_within = requested.low <= stated.low
        && (stated.high < requested.high || !is_point && stated.high == requested.high);
    match prefix {
        Prefix::Equal => is_within,
        Prefix::NotEqual => !is_within,
        Prefix::Greater => stated.high > exact,
        Prefix::Less => stated.low < exact,
        Prefix::GreaterOrEqual => stated.high >= exact,
        Prefix::LessOrEqual => stated.low <= exact,
        Prefix::StartsAfter => stated.low > exact,
        Prefix::EndsBefore => stated.high < exact,
        // A stored number has the implicit range of its precision: 5.4 covers 5.41.
        Prefix::Covers => {
            let half = Decimal::new(5, stated.stated.scale().saturating_add(1).min(28));
            let open = if is_point { half } else { Decimal::ZERO };
            stated.low.saturating_sub(open) <= exact && exact <= stated.high.saturating_add(open)
        }
        Prefix::Overlaps => stated.low <= requested.high && requested.low <= stated.high,
        Prefix::Approximately => {
            let near = exact.abs().checked_div(Decimal::TEN).unwrap_or_default();
            let low = exact.saturating_sub(near).min(requested.low);
            let high = exact.saturating_add(near).max(requested.high);
            stated.low <= high && low <= stated.high
        }
    }
}

/// Returns whether the units match. If the query has no system, its code may also match the unit's
/// display text.
fn is_in_unit(requested: &QuantityValue, stated: &QuantityValue) -> bool {
    let is_code = requested.code.is_empty()
        || requested.code == stated.code
        || requested.system.is_empty() && requested.code == stated.unit;
    is_code && (requested.system.is_empty() || requested.system == stated.system)
}
