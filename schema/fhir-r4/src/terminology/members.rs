//! Value set membership tests and enumeration.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use serde_json::Value;

use super::Terminology;
use super::concepts::{Concepts, Extent};
use super::refusal::{TerminologyError, TerminologyErrorKind};
use super::set::{CodeSet, Codes, Part, Resolver, Source, Versions};

/// Maximum number of candidate codes examined for one value set.
const CANDIDATES_MAX: usize = 200_000;

/// Whether a code is in a value set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Membership {
    /// The code is in the value set.
    Yes,
    /// The code is not in the value set.
    No,
    /// Membership cannot be determined, because the value set or a code system such as SNOMED CT is
    /// not available.
    Unknown,
}

/// Returns whether `code` is in the value set with the given URL. Without a system, as for elements
/// of type `code`, any of the value set's systems may match.
#[must_use]
pub fn is_member(
    terms: &dyn Terminology,
    value_set: &str,
    system: Option<&str>,
    code: &str,
) -> Membership {
    match Resolver::new(terms, Versions::default())
        .find(value_set)
        .and_then(|set| set.has(system, code))
    {
        Ok(MembershipResult::Yes(_)) => Membership::Yes,
        Ok(MembershipResult::No) => Membership::No,
        Ok(MembershipResult::Unknown(_)) | Err(_) => Membership::Unknown,
    }
}

/// Returns the system and code of each member of a value set, in order.
///
/// # Errors
/// Fails if part of the value set is unavailable or infinite, or if it has more than `codes_max`
/// codes.
pub fn codes_of(
    terms: &dyn Terminology,
    value_set: &str,
    codes_max: usize,
) -> Result<Vec<(String, String)>, TerminologyError> {
    let members = Resolver::new(terms, Versions::default()).find(value_set)?.members()?;
    if members.len() > codes_max {
        let details = format!("the value set {value_set} has more than {codes_max} codes");
        return Err(TerminologyError::too_costly(details));
    }
    let pair = |one: &Member<'_>| (one.system.to_owned(), one.code().to_owned());
    Ok(members.iter().map(pair).collect())
}

/// The result of a membership test.
pub(super) enum MembershipResult<'a> {
    Yes(Member<'a>),
    No,
    /// Membership is unknown. Contains the URL of the missing definition.
    Unknown(&'a str),
}

/// A code of a value set.
#[derive(Clone)]
pub(super) struct Member<'a> {
    pub(super) system: &'a str,
    /// The code system's concepts and this code's index in them, if available.
    pub(super) concept: Option<(Arc<Concepts<'a>>, usize)>,
    /// The value set's entry for the code, if it lists codes explicitly.
    pub(super) listed: Option<&'a Value>,
}

impl<'a> Member<'a> {
    /// Returns the code as spelled in its code system. It is empty for an unlisted code of a
    /// grammar-based system.
    pub(super) fn code(&self) -> &'a str {
        let defined = self.concept.as_ref().and_then(|(concepts, place)| concepts.at(*place));
        let listed = || self.listed.and_then(|one| one["code"].as_str());
        defined.map(|one| one.code).or_else(listed).unwrap_or_default()
    }

    /// Returns the code's entry in the value set, followed by its definition in the code system.
    pub(super) fn definitions(&self) -> impl Iterator<Item = &'a Value> {
        let defined = self.concept.as_ref().and_then(|(concepts, place)| concepts.at(*place));
        [self.listed, defined.map(|concept| concept.definition)].into_iter().flatten()
    }

    pub(super) fn is_inactive(&self) -> bool {
        let is_defined = self.concept.as_ref().is_some_and(|(all, place)| all.is_inactive(*place));
        is_defined || self.listed.is_some_and(|one| one["inactive"] == true)
    }

    pub(super) fn is_abstract(&self) -> bool {
        let is_defined = self.concept.as_ref().is_some_and(|(all, place)| all.is_abstract(*place));
        is_defined || self.listed.is_some_and(|one| one["abstract"] == true)
    }
}

impl<'a> CodeSet<'a> {
    /// The systems that codes of the set can have.
    pub(super) fn systems(&self) -> BTreeSet<&'a str> {
        let own = self.includes.iter().filter_map(|part| part.system);
        let sets = self.includes.iter().filter(|part| part.system.is_none());
        let nested = sets.flat_map(|part| part.sets.first()).flat_map(|set| set.systems());
        own.chain(nested).collect()
    }

    /// Tests whether a code is in the set. Without a system, any of the set's systems may match.
    pub(super) fn has(
        &self,
        system: Option<&str>,
        code: &str,
    ) -> Result<MembershipResult<'a>, TerminologyError> {
        let mut answer = MembershipResult::No;
        for part in &self.includes {
            let found = part.has(system, code)?;
            let MembershipResult::Yes(member) = found else {
                if matches!(found, MembershipResult::Unknown(_)) {
                    answer = found;
                }
                continue;
            };
            if !self.has_inactive && member.is_inactive() {
                continue;
            }
            match self.is_excluded(&member, code)? {
                MembershipResult::Yes(_) => {}
                MembershipResult::No => return Ok(MembershipResult::Yes(member)),
                MembershipResult::Unknown(what) => answer = MembershipResult::Unknown(what),
            }
        }
        Ok(answer)
    }

    fn is_excluded(
        &self,
        member: &Member<'a>,
        code: &str,
    ) -> Result<MembershipResult<'a>, TerminologyError> {
        let mut answer = MembershipResult::No;
        for part in &self.excludes {
            match part.has(Some(member.system), code)? {
                MembershipResult::Yes(member) => return Ok(MembershipResult::Yes(member)),
                MembershipResult::No => {}
                unknown @ MembershipResult::Unknown(_) => answer = unknown,
            }
        }
        Ok(answer)
    }

    /// Returns the distinct codes of the set, in order.
    pub(super) fn members(&self) -> Result<Vec<Member<'a>>, TerminologyError> {
        let mut seen = BTreeSet::new();
        let mut members = Vec::new();
        let mut looked_at = 0;
        for part in &self.includes {
            let candidates = part.candidates()?;
            looked_at += candidates.len();
            if looked_at > CANDIDATES_MAX {
                let details = format!("the value set has more than {CANDIDATES_MAX} codes");
                return Err(TerminologyError::too_costly(details));
            }
            // If an `include` has no system, its first imported value set supplied the candidates,
            // so only the other imports need to be checked.
            let others = part.sets.get(usize::from(part.system.is_none())..).unwrap_or_default();
            for member in candidates {
                let code = member.code();
                let is_out = (!self.has_inactive && member.is_inactive())
                    || !is_in_all(others, member.system, code)?
                    || require_membership_known(self.is_excluded(&member, code)?)?;
                if !is_out && seen.insert((member.system, code)) {
                    members.push(member);
                }
            }
        }
        Ok(members)
    }
}

/// Converts a membership result to a boolean. Fails if membership is unknown.
fn require_membership_known(answer: MembershipResult<'_>) -> Result<bool, TerminologyError> {
    match answer {
        MembershipResult::Yes(_) => Ok(true),
        MembershipResult::No => Ok(false),
        MembershipResult::Unknown(what) => Err(missing(what)),
    }
}

fn missing(what: &str) -> TerminologyError {
    TerminologyError::not_found("definition", what)
}

fn is_in_all(sets: &[Rc<CodeSet<'_>>], system: &str, code: &str) -> Result<bool, TerminologyError> {
    for set in sets {
        if !require_membership_known(set.has(Some(system), code)?)? {
            return Ok(false);
        }
    }
    Ok(true)
}

impl<'a> Part<'a> {
    fn has(
        &self,
        system: Option<&str>,
        code: &str,
    ) -> Result<MembershipResult<'a>, TerminologyError> {
        self.effort.spend(1)?;
        let found = match self.system {
            Some(of) if system.is_some_and(|system| system != of) => {
                return Ok(MembershipResult::No);
            }
            Some(of) => self.of_system(of, code)?,
            None => match self.sets.first() {
                Some(set) => set.has(system, code)?,
                None => MembershipResult::Unknown(self.missing_set.unwrap_or_default()),
            },
        };
        let MembershipResult::Yes(member) = found else { return Ok(found) };
        let mut answer = MembershipResult::Yes(member.clone());
        for set in self.sets.get(usize::from(self.system.is_none())..).unwrap_or_default() {
            match set.has(Some(member.system), code)? {
                MembershipResult::Yes(_) => {}
                MembershipResult::No => return Ok(MembershipResult::No),
                unknown @ MembershipResult::Unknown(_) => answer = unknown,
            }
        }
        Ok(self.missing_set.map_or(answer, MembershipResult::Unknown))
    }

    /// Tests a code against the code system of this `include` or `exclude`, ignoring the value sets
    /// that it imports.
    fn of_system(
        &self,
        system: &'a str,
        code: &str,
    ) -> Result<MembershipResult<'a>, TerminologyError> {
        let place = self
            .source
            .concepts()
            .and_then(|concepts| Some((Arc::clone(concepts), concepts.find(code)?)));
        let listed = match &self.codes {
            Codes::Listed(list) => {
                // The code system may spell the code differently from the caller.
                let defined = place.as_ref().and_then(|(all, place)| all.at(*place));
                let found = defined.and_then(|one| list.find(one.code)).or_else(|| list.find(code));
                let Some(found) = found else { return Ok(MembershipResult::No) };
                Some(found)
            }
            Codes::All | Codes::Filtered(_) => None,
        };
        let member = Member { system, concept: place, listed };
        let takes = match (&self.source, &member.concept, &self.codes) {
            (Source::Concepts(concepts), None, _) if concepts.extent() == Extent::Complete => false,
            (Source::Concepts(_), None, Codes::Listed(_)) => true,
            (Source::Concepts(_), None, _) => return Ok(MembershipResult::Unknown(system)),
            (Source::Concepts(_), Some((concepts, place)), Codes::Filtered(filters)) => {
                filters.iter().all(|filter| filter.matches_concept(concepts, *place))
            }
            (Source::Concepts(_), Some(_), _) => true,
            (Source::Grammar(grammar), _, codes) => {
                let mut is_taken = grammar.has(code);
                if let Codes::Filtered(filters) = codes {
                    for filter in filters {
                        is_taken = is_taken && filter.matches_grammar_code(*grammar, code)?;
                    }
                }
                is_taken
            }
            (Source::Missing, _, Codes::Listed(_)) => true,
            (Source::Missing, _, _) => return Ok(MembershipResult::Unknown(system)),
        };
        Ok(if takes { MembershipResult::Yes(member) } else { MembershipResult::No })
    }

    /// Returns the candidate codes of this `include` or `exclude`, before imported value sets and
    /// exclusions are applied.
    fn candidates(&self) -> Result<Vec<Member<'a>>, TerminologyError> {
        if let Some(url) = self.missing_set {
            return Err(TerminologyError::not_found("value set", url));
        }
        let Some(system) = self.system else {
            return self.sets.first().map_or_else(|| Ok(Vec::new()), |set| set.members());
        };
        match (&self.codes, &self.source) {
            (Codes::Listed(list), _) => {
                let codes = list.concepts.iter().filter_map(|one| one["code"].as_str());
                let mut members = Vec::new();
                for code in codes {
                    if let MembershipResult::Yes(member) = self.of_system(system, code)? {
                        members.push(member);
                    }
                }
                Ok(members)
            }
            (_, Source::Missing) => Err(TerminologyError::not_found("code system", system)),
            (_, Source::Grammar(grammar)) => {
                let details = format!("{} ({system}) has infinitely many codes", grammar.name());
                Err(TerminologyError { kind: TerminologyErrorKind::TooCostly, details })
            }
            (codes, Source::Concepts(concepts)) => {
                let filters = match codes {
                    Codes::Filtered(filters) => filters.len(),
                    Codes::All | Codes::Listed(_) => 0,
                };
                self.effort.spend(concepts.len().saturating_mul(filters + 1))?;
                let takes = |place: &usize| match codes {
                    Codes::Filtered(filters) => {
                        filters.iter().all(|filter| filter.matches_concept(concepts, *place))
                    }
                    Codes::All | Codes::Listed(_) => true,
                };
                let member = |place| Member {
                    system,
                    concept: Some((Arc::clone(concepts), place)),
                    listed: None,
                };
                Ok((0..concepts.len()).filter(takes).map(member).collect())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Standard;
    use super::*;

    #[test]
    fn membership_is_yes_no_or_unknown() {
        let is = |set: &str, code| {
            is_member(&Standard, &format!("http://hl7.org/fhir/ValueSet/{set}"), None, code)
        };
        assert_eq!(is("administrative-gender", "female"), Membership::Yes);
        assert_eq!(is("administrative-gender", "F"), Membership::No);
        assert_eq!(is("clinical-findings", "386661006"), Membership::Unknown);
        assert_eq!(is("no-such-set", "F"), Membership::Unknown);
        assert_eq!(is("all-types", "Patient"), Membership::Yes);
    }

    #[test]
    fn codes_of_grammar_based_and_iso_systems_are_checked() {
        let is = |set: &str, code| {
            is_member(&Standard, &format!("http://hl7.org/fhir/ValueSet/{set}"), None, code)
        };
        assert_eq!(is("ucum-units", "mmol/L"), Membership::Yes);
        assert_eq!(is("ucum-units", "millimoles"), Membership::No);
        assert_eq!(is("all-time-units", "wk"), Membership::Yes);
        assert_eq!(is("all-time-units", "kg"), Membership::No);
        assert_eq!(is("mimetypes", "application/pdf"), Membership::Yes);
        assert_eq!(is("all-languages", "de-CH"), Membership::Yes);
        assert_eq!(is("all-languages", "german"), Membership::No);
        assert_eq!(is("currencies", "EUR"), Membership::Yes);
        assert_eq!(is("currencies", "EURO"), Membership::No);
        assert_eq!(is("iso3166-1-3", "CHE"), Membership::Yes);
        assert_eq!(is("iso3166-1-3", "CH"), Membership::No);
    }
}
