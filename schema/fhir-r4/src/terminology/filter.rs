//! Value set filters, which select concepts from a code system.

use std::collections::BTreeSet;

use regex::{Regex, RegexBuilder};
use serde_json::Value;

use super::concepts::Concepts;
use super::grammars::Grammar;
use super::refusal::TerminologyError;

/// Maximum size of a compiled regular expression, in bytes.
const REGEX_BYTES_MAX: usize = 1 << 20;

/// One filter of an `include` or `exclude`.
#[derive(Debug)]
pub(super) struct Filter<'a> {
    property: &'a str,
    test: Test<'a>,
}

#[derive(Debug)]
enum Test<'a> {
    Equals(&'a str),
    /// The value must be in the list (`true`) or not in it (`false`).
    Listed(BTreeSet<&'a str>, bool),
    Matches(Regex),
    Exists(bool),
    /// The concept's index must be in the set (`true`) or not in it (`false`).
    Placed(BTreeSet<usize>, bool),
}

impl<'a> Filter<'a> {
    /// Parses a filter on a code system. Without `concepts`, only operators that need no hierarchy
    /// are supported.
    pub(super) fn new(
        filter: &'a Value,
        system: &str,
        concepts: Option<&Concepts<'a>>,
    ) -> Result<Self, TerminologyError> {
        let text = |member: &str| {
            filter[member].as_str().filter(|text| !text.is_empty()).ok_or_else(|| {
                TerminologyError::invalid(format!("a filter on {system} has no {member}"))
            })
        };
        let (property, operator, value) = (text("property")?, text("op")?, text("value")?);
        let list = || value.split(',').map(str::trim).collect();
        let placed = |reach: fn(&Concepts<'a>, usize) -> BTreeSet<usize>, is_selected| {
            let Some(concepts) = concepts else {
                let details = format!("{system} has no hierarchy for the filter `{operator}`");
                return Err(TerminologyError::not_supported(details));
            };
            let place = concepts.find(value).ok_or_else(|| {
                let details = "a filter refers to a code that is not in its code system";
                TerminologyError::invalid(format!("{details}, {system}"))
            })?;
            Ok(Test::Placed(reach(concepts, place), is_selected))
        };
        let test = match operator {
            "=" => Test::Equals(value),
            "in" => Test::Listed(list(), true),
            "not-in" => Test::Listed(list(), false),
            "regex" => Test::Matches(regex(value, system)?),
            "exists" if value == "true" => Test::Exists(true),
            "exists" if value == "false" => Test::Exists(false),
            "exists" => {
                let details = format!("the filter `exists` on {system} is neither true nor false");
                return Err(TerminologyError::invalid(details));
            }
            "is-a" => placed(Concepts::below, true)?,
            "is-not-a" => placed(Concepts::below, false)?,
            "generalizes" => placed(Concepts::above, true)?,
            "descendent-of" => placed(
                |concepts, place| {
                    let mut below = concepts.below(place);
                    below.remove(&place);
                    below
                },
                true,
            )?,
            _ => {
                let details = format!("a filter on {system} has an `op` that R4 does not define");
                return Err(TerminologyError::not_supported(details));
            }
        };
        Ok(Self { property, test })
    }

    /// Returns whether a concept matches the filter.
    pub(super) fn matches_concept(&self, concepts: &Concepts<'_>, place: usize) -> bool {
        if let (Test::Placed(places, is_selected), "code" | "concept") = (&self.test, self.property)
        {
            return places.contains(&place) == *is_selected;
        }
        let values = concepts.property(place, self.property);
        let mut values = values.iter().map(AsRef::as_ref);
        match &self.test {
            Test::Equals(requested) => values.any(|value| value == *requested),
            Test::Listed(list, is_selected) => {
                values.any(|value| list.contains(value)) == *is_selected
            }
            Test::Matches(pattern) => values.any(|value| pattern.is_match(value)),
            Test::Exists(is_selected) => values.next().is_some() == *is_selected,
            Test::Placed(places, is_selected) => {
                let is_placed = |value| concepts.find(value).is_some_and(|at| places.contains(&at));
                values.any(is_placed) == *is_selected
            }
        }
    }

    /// Returns whether a code of a grammar-based code system matches the filter.
    ///
    /// # Errors
    /// Fails if the grammar does not support the filter's property.
    pub(super) fn matches_grammar_code(
        &self,
        grammar: Grammar,
        code: &str,
    ) -> Result<bool, TerminologyError> {
        let is_code = matches!(self.property, "code" | "concept");
        let found = match &self.test {
            Test::Equals(requested) if !is_code => {
                grammar.has_property(code, self.property, requested)
            }
            Test::Equals(requested) if is_code => Some(code == *requested),
            Test::Listed(list, is_selected) if is_code => Some(list.contains(code) == *is_selected),
            Test::Matches(pattern) if is_code => Some(pattern.is_match(code)),
            Test::Equals(_)
            | Test::Listed(..)
            | Test::Matches(_)
            | Test::Exists(_)
            | Test::Placed(..) => None,
        };
        found.ok_or_else(|| {
            let name = grammar.name();
            TerminologyError::not_supported(format!(
                "{name} cannot be filtered by `{}`",
                self.property
            ))
        })
    }
}

/// Compiles a pattern that must match the entire value, as in all FHIR definitions.
fn regex(pattern: &str, system: &str) -> Result<Regex, TerminologyError> {
    let whole = format!("^(?:{pattern})$");
    let regex = RegexBuilder::new(&whole).size_limit(REGEX_BYTES_MAX).build();
    regex.map_err(|_| {
        let details = format!("a filter on {system} has a regular expression that cannot be used");
        TerminologyError::invalid(details)
    })
}
