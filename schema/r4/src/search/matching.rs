//! Whether a resource meets what is asked for, by the rules of the standard for each kind of value.

use std::cmp::Ordering;

use rust_decimal::Decimal;

use super::condition::{Condition, Criterion, MEDIA_TYPES, Modifier, Prefix, Target, Wanted};
use super::index::{IndexedResource, is_name};
use super::letters::plain;
use super::place::is_near;
use super::value::{Period, QuantityValue, ReferenceValue, SearchValue, Token};
use crate::definitions::{SearchKind, SearchParameter};

/// The plain texts that begin what a text is found by: the text, and in people's names every later
/// word with what follows it. `Carreño Quiñones` is found by `quin` too.
#[must_use]
pub fn beginnings(parameter: &SearchParameter, text: &str) -> Vec<String> {
    let text = plain(text);
    word_starts(parameter, &text).map(str::to_owned).collect()
}

/// [`beginnings`] of a text that is [`plain`] already, without copying them.
pub fn word_starts<'a>(
    parameter: &SearchParameter,
    text: &'a str,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let words = is_name(parameter).then(|| text.match_indices(' ')).into_iter().flatten();
    let later = words.filter_map(|(at, space)| text.get(at + space.len()..));
    std::iter::once(text).chain(later).filter(|text| !text.is_empty())
}

impl Condition {
    /// Whether a resource meets it. `elsewhere` answers for it what other resources have to say: it
    /// is asked with each [`Condition::Chain`] and [`Condition::Has`].
    pub fn holds(
        &self,
        resource: &IndexedResource,
        elsewhere: &mut dyn FnMut(&Self, &IndexedResource) -> bool,
    ) -> bool {
        match self {
            Self::Own(criterion) => criterion.holds(resource),
            Self::Chain(target) => {
                target.holds_within(resource, elsewhere) || elsewhere(self, resource)
            }
            Self::Has(_) => elsewhere(self, resource),
            Self::All(all) => all.iter().all(|one| one.holds(resource, elsewhere)),
            Self::Any(any) => any.iter().any(|one| one.holds(resource, elsewhere)),
            Self::Not(other) => !other.holds(resource, elsewhere),
        }
    }
}

impl Target {
    /// Whether a chain leads to a resource that is contained in the one that refers to it.
    fn holds_within(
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
    /// Whether a resource meets it.
    #[must_use]
    pub fn holds(&self, resource: &IndexedResource) -> bool {
        let mut values = resource.of(self.parameter.code);
        match self.modifier {
            Modifier::Missing(is_missing) => values.next().is_none() == is_missing,
            // Those without any value are among what is not so.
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
        self.values.iter().any(|wanted| self.is_met(wanted, value))
    }

    fn is_met(&self, wanted: &Wanted, value: &SearchValue) -> bool {
        match (wanted, value) {
            (Wanted::Date(prefix, asked), SearchValue::Date(stated)) => {
                is_in_time(*prefix, *asked, *stated)
            }
            (Wanted::Number(prefix, asked), SearchValue::Number(stated)) => {
                is_as_large(*prefix, asked, stated)
            }
            (Wanted::Quantity(prefix, asked), SearchValue::Quantity(stated)) => {
                is_in_unit(asked, stated) && is_as_large(*prefix, asked, stated)
            }
            (Wanted::String(text), SearchValue::String(stated)) => self.is_text(text, stated),
            (Wanted::String(text), SearchValue::Token(token)) => {
                begins_a_word(&plain(&token.text), &plain(text))
            }
            (Wanted::Token { system, code }, SearchValue::Token(token)) => {
                self.is_token(system.as_deref(), code.as_deref(), token)
            }
            (Wanted::Token { system, code }, SearchValue::Reference(reference)) => {
                let identifier = reference.identifier.as_ref();
                identifier.is_some_and(|one| self.is_token(system.as_deref(), code.as_deref(), one))
            }
            (Wanted::Codes(codes), SearchValue::Token(token)) => {
                let is_same =
                    |code: &Token| (&code.system, &code.code) == (&token.system, &token.code);
                codes.iter().any(is_same)
            }
            (Wanted::Reference(asked), SearchValue::Reference(stated)) => {
                self.is_reference(asked, stated)
            }
            (Wanted::Uri(asked), SearchValue::Uri(stated)) => self.is_address(asked, stated),
            (Wanted::Composite(asked), SearchValue::Composite(stated))
                if self.parameter.kind == SearchKind::Special =>
            {
                is_near(asked, stated)
            }
            (Wanted::Composite(asked), SearchValue::Composite(stated)) => {
                let is_part = |(wanted, values): (&Wanted, &Vec<SearchValue>)| {
                    values.iter().any(|value| self.is_met(wanted, value))
                };
                asked.len() == stated.len() && asked.iter().zip(stated).all(is_part)
            }
            _ => false,
        }
    }

    fn is_text(&self, asked: &str, stated: &str) -> bool {
        if self.modifier == Modifier::Exact {
            return asked == stated;
        }
        let (asked, plain) = (plain(asked), plain(stated));
        // What has no letters is found nowhere.
        if asked.is_empty() {
            return false;
        }
        if self.modifier == Modifier::Contains {
            return plain.contains(&asked);
        }
        if self.modifier == Modifier::Ends {
            return plain.ends_with(&asked);
        }
        if let Modifier::Ordered(prefix) = self.modifier {
            return is_ordered(prefix, plain.cmp(&asked));
        }
        let is_any_word = self.modifier == Modifier::Text || is_name(self.parameter);
        plain.starts_with(&asked) || is_any_word && begins_a_word(&plain, &asked)
    }

    fn is_address(&self, asked: &str, stated: &str) -> bool {
        let is_below = self.modifier == Modifier::Below && stated.starts_with(asked);
        let is_above = self.modifier == Modifier::Above && asked.starts_with(stated);
        is_below || is_above || asked == stated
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

    fn is_reference(&self, asked: &ReferenceValue, stated: &ReferenceValue) -> bool {
        // `1` is above `1.0` and `1.1`.
        let is_version = asked.version.is_empty()
            || asked.version == stated.version
            || self.modifier == Modifier::Below && stated.version.starts_with(&asked.version);
        let is_type = asked.resource_type.is_empty()
            || stated.resource_type.is_empty()
            || asked.resource_type == stated.resource_type;
        let is_same = if asked.url.is_empty() && stated.url.is_empty() {
            is_type && !asked.id.is_empty() && asked.id == stated.id
        } else {
            asked.url == stated.url
        };
        is_version && is_same
    }
}

/// What a prefix means for things that only have an order.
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

/// Whether a word of a plain text begins so.
fn begins_a_word(plain: &str, asked: &str) -> bool {
    let mut found = plain.match_indices(asked);
    !asked.is_empty()
        && found.any(|(at, _)| {
            plain.get(..at).is_some_and(|before| before.is_empty() || before.ends_with(' '))
        })
}

/// The table of prefixes for what covers a time.
fn is_in_time(prefix: Prefix, asked: Period, stated: Period) -> bool {
    let (is_within, is_after, is_before) =
        (asked.contains(stated), stated.end > asked.end, stated.begin < asked.begin);
    match prefix {
        Prefix::Equal => is_within,
        Prefix::NotEqual => !is_within,
        Prefix::Greater => is_after,
        Prefix::Less => is_before,
        Prefix::GreaterOrEqual => is_within || is_after,
        Prefix::LessOrEqual => is_within || is_before,
        Prefix::StartsAfter => stated.begin >= asked.end,
        Prefix::EndsBefore => stated.end <= asked.begin,
        Prefix::Approximately | Prefix::Overlaps => asked.overlaps(stated),
        Prefix::Covers => stated.contains(asked),
    }
}

/// The same for numbers. With `gt`, `lt` and the like the written digits leave nothing open.
fn is_as_large(prefix: Prefix, asked: &QuantityValue, stated: &QuantityValue) -> bool {
    let exact = asked.stated;
    // The upper bound of a query is not in it, but a range may end there.
    let is_point = stated.low == stated.high;
    let is_within = asked.low <= stated.low
        && (stated.high < asked.high || !is_point && stated.high == asked.high);
    match prefix {
        Prefix::Equal => is_within,
        Prefix::NotEqual => !is_within,
        Prefix::Greater => stated.high > exact,
        Prefix::Less => stated.low < exact,
        Prefix::GreaterOrEqual => stated.high >= exact,
        Prefix::LessOrEqual => stated.low <= exact,
        Prefix::StartsAfter => stated.low > exact,
        Prefix::EndsBefore => stated.high < exact,
        // A number states as much as its digits: 5.4 covers 5.41.
        Prefix::Covers => {
            let half = Decimal::new(5, stated.stated.scale().saturating_add(1).min(28));
            let open = if is_point { half } else { Decimal::ZERO };
            stated.low.saturating_sub(open) <= exact && exact <= stated.high.saturating_add(open)
        }
        Prefix::Overlaps => stated.low <= asked.high && asked.low <= stated.high,
        Prefix::Approximately => {
            let near = exact.abs().checked_div(Decimal::TEN).unwrap_or_default();
            let low = exact.saturating_sub(near).min(asked.low);
            let high = exact.saturating_add(near).max(asked.high);
            stated.low <= high && low <= stated.high
        }
    }
}

/// Whether a unit is the one that is asked for; without a system its name counts as well.
fn is_in_unit(asked: &QuantityValue, stated: &QuantityValue) -> bool {
    let is_code = asked.code.is_empty()
        || asked.code == stated.code
        || asked.system.is_empty() && asked.code == stated.unit;
    is_code && (asked.system.is_empty() || asked.system == stated.system)
}
