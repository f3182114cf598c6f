//! The `$validate-code` operation: checks that a code is in a value set or code system and that its
//! display is correct.

use std::sync::Arc;

use serde_json::{Value, json};

use super::Terminology;
use super::arguments::{Arguments, parameters};
use super::concepts::{Concepts, Extent};
use super::context::{requested_value_set, resolver};
use super::grammars::Grammar;
use super::language::Languages;
use super::members::{Member, MembershipResult};
use super::refusal::TerminologyError;
use super::set::CodeSet;

/// Maximum number of codings to validate in one concept.
const CODINGS_MAX: usize = 100;

/// The names of the parameters for value sets.
pub(super) const SET_PARAMETERS: &[&str] = &[
    "url",
    "context",
    "valueSet",
    "valueSetVersion",
    "code",
    "system",
    "systemVersion",
    "display",
    "coding",
    "codeableConcept",
    "abstract",
    "displayLanguage",
    "inferSystem",
    "system-version",
    "check-system-version",
    "force-system-version",
];
/// The names of the parameters for code systems.
pub(super) const SYSTEM_PARAMETERS: &[&str] = &[
    "url",
    "codeSystem",
    "code",
    "version",
    "display",
    "coding",
    "codeableConcept",
    "abstract",
    "displayLanguage",
];

/// The validation result for one coding.
struct Verdict {
    is_right: bool,
    /// Whether the code does not exist in its code system, which makes the entire concept invalid.
    is_no_code: bool,
    message: Option<String>,
    display: Option<String>,
}

impl Verdict {
    fn wrong(message: impl Into<String>) -> Self {
        Self { is_right: false, is_no_code: false, message: Some(message.into()), display: None }
    }

    fn right(message: Option<String>, display: Option<String>) -> Self {
        Self { is_right: true, is_no_code: false, message, display }
    }
}

/// Validates that a code, a coding or one of a concept's codings is in a value set.
///
/// # Errors
/// Fails if a parameter is invalid or the value set is not found.
pub(super) fn validate_in_value_set(
    terms: &dyn Terminology,
    arguments: &Arguments,
) -> Result<Value, TerminologyError> {
    let resolver = resolver(terms, arguments)?;
    let set = requested_value_set(&resolver, arguments)?;
    let checks = Checks::new(arguments)?;
    let (codings, is_bare) = codings(arguments, "systemVersion")?;
    let verdict = |coding: &Value| {
        let Some(code) = coding["code"].as_str() else { return Ok(Verdict::wrong("has no code")) };
        let system = match coding["system"].as_str() {
            Some(system) => system,
            None if is_bare => match only_system(&set, code)? {
                Ok(system) => system,
                Err(wrong) => return Ok(wrong),
            },
            None => return Ok(Verdict::wrong("has no system, so the code cannot be interpreted")),
        };
        match set.has(Some(system), code)? {
            MembershipResult::Yes(member) => Ok(checks.check_member(&member, coding)),
            MembershipResult::No => Ok(not_in_value_set(terms, system, code, &checks)),
            MembershipResult::Unknown(what) => Ok(unverifiable_verdict(terms, what)),
        }
    };
    combine_verdicts(&codings, is_bare, verdict)
}

/// Validates that a code, a coding or one of a concept's codings is in a code system.
///
/// # Errors
/// Fails if a parameter is invalid or the code system is not found.
pub(super) fn validate_in_code_system(
    terms: &dyn Terminology,
    arguments: &Arguments,
) -> Result<Value, TerminologyError> {
    let sent = arguments.resource("codeSystem", "CodeSystem")?;
    let checks = Checks::new(arguments)?;
    let (codings, is_bare) = codings(arguments, "version")?;
    let first = codings.first().and_then(|coding| coding["system"].as_str());
    let url = sent.and_then(|sent| sent["url"].as_str());
    let url = arguments.text("url")?.or(url).or(first);
    let url = url.ok_or_else(|| TerminologyError::invalid("`url` or `codeSystem` is required"))?;
    let version = arguments.text("version")?.filter(|_| !url.contains('|'));
    let versioned = version.map_or_else(|| url.to_owned(), |version| format!("{url}|{version}"));
    let url = url.split('|').next().unwrap_or(url);
    let concepts = match sent {
        Some(sent) => Some(Arc::new(Concepts::new(sent))),
        None => terms.concepts(&versioned).filter(|found| found.extent() != Extent::Nothing),
    };
    let grammar = Grammar::of(url).filter(|_| concepts.is_none());
    if concepts.is_none() && grammar.is_none() {
        return Err(TerminologyError::not_found("code system", &versioned));
    }
    let verdict = |coding: &Value| {
        let Some(code) = coding["code"].as_str() else { return Ok(Verdict::wrong("has no code")) };
        if coding["system"].as_str().is_some_and(|system| system != url) {
            return Ok(Verdict::wrong(format!("has a system other than {url}")));
        }
        let concept = concepts.as_ref().and_then(|all| Some((Arc::clone(all), all.find(code)?)));
        let is_part = concepts.as_ref().is_some_and(|found| found.extent() == Extent::Part);
        if concept.is_some() || grammar.is_some_and(|grammar| grammar.has(code)) {
            return Ok(checks.check_member(&Member { system: url, concept, listed: None }, coding));
        }
        let wrong = || Verdict { is_no_code: true, ..Verdict::wrong(format!("is not in {url}")) };
        Ok(if is_part { unverifiable_verdict(terms, url) } else { wrong() })
    };
    combine_verdicts(&codings, is_bare, verdict)
}

/// The checks that are applied in addition to membership.
struct Checks<'a> {
    is_abstract_allowed: bool,
    languages: Languages<'a>,
}

impl<'a> Checks<'a> {
    fn new(arguments: &'a Arguments) -> Result<Self, TerminologyError> {
        Ok(Self {
            is_abstract_allowed: arguments.flag("abstract")? != Some(false),
            languages: Languages::new(arguments.text("displayLanguage")?),
        })
    }

    fn check_member(&self, member: &Member<'a>, coding: &Value) -> Verdict {
        let display = self.display(member, coding["code"].as_str());
        let wrong =
            |message: String| Verdict { display: display.clone(), ..Verdict::wrong(message) };
        if member.is_abstract() && !self.is_abstract_allowed {
            return wrong("is abstract and must not be used in records".to_owned());
        }
        let version = member.concept.as_ref().and_then(|(concepts, _)| concepts.version());
        if let (Some(version), Some(requested)) = (version, coding["version"].as_str())
            && version != requested
        {
            let system = member.system;
            return wrong(format!(
                "specifies a version of {system} other than the available version {version}"
            ));
        }
        if coding["display"].as_str().is_some_and(|stated| !self.languages.is_name(member, stated))
        {
            return wrong("has a display that does not match the code".to_owned());
        }
        let hint = member.is_inactive().then(|| "is valid but inactive".to_owned());
        Verdict::right(hint, display)
    }

    fn display(&self, member: &Member<'a>, code: Option<&str>) -> Option<String> {
        let of_grammar = || Grammar::of(member.system)?.display(code?);
        self.languages.display(member).map(Into::into).or_else(of_grammar)
    }
}

/// Builds the result for a code that is not in the value set. It includes the code's display, or
/// reports that its system does not have the code either.
fn not_in_value_set(
    terms: &dyn Terminology,
    system: &str,
    code: &str,
    checks: &Checks<'_>,
) -> Verdict {
    let Some(concepts) = terms.concepts(system) else {
        let is_known = Grammar::of(system).is_some();
        let missing =
            if is_known { String::new() } else { format!(", and {system} is not available") };
        return Verdict::wrong(format!("is not in the value set{missing}"));
    };
    let Some(place) = concepts.find(code) else {
        let is_no_code = concepts.extent() == Extent::Complete;
        let message = format!("is not in the value set, nor in {system}");
        return Verdict { is_no_code, ..Verdict::wrong(message) };
    };
    let member = Member { system, concept: Some((concepts, place)), listed: None };
    let display = checks.display(&member, None);
    Verdict { display, ..Verdict::wrong("is not in the value set") }
}

/// Builds the result for a missing definition. A code that is absent from a partial code system may
/// still be valid.
fn unverifiable_verdict(terms: &dyn Terminology, what: &str) -> Verdict {
    let is_part = terms.concepts(what).is_some_and(|found| found.extent() == Extent::Part);
    if is_part {
        let message = format!(
            "is not in the available fragment of {what}, but may be in the full code system"
        );
        return Verdict::right(Some(message), None);
    }
    Verdict::wrong(format!("cannot be checked, because {what} is not available"))
}

/// Infers the system of a bare code. Exactly one system of the value set must contain it.
fn only_system<'a>(
    set: &CodeSet<'a>,
    code: &str,
) -> Result<Result<&'a str, Verdict>, TerminologyError> {
    let mut found = Vec::new();
    for system in set.systems() {
        if matches!(set.has(Some(system), code)?, MembershipResult::Yes(_)) {
            found.push(system);
        }
    }
    Ok(match found[..] {
        [system] => Ok(system),
        [] => match set.has(None, code)? {
            MembershipResult::Unknown(what) => {
                Err(Verdict::wrong(format!("cannot be checked, because {what} is not available")))
            }
            MembershipResult::Yes(_) | MembershipResult::No => {
                Err(Verdict::wrong("is not in the value set"))
            }
        },
        _ => Err(Verdict::wrong("is in several systems of the value set: specify `system`")),
    })
}

/// Returns the codings to validate, and whether the input was a bare `code`.
fn codings(arguments: &Arguments, version: &str) -> Result<(Vec<Value>, bool), TerminologyError> {
    let concept = arguments.object("codeableConcept")?;
    let coding = arguments.coding("coding", "code")?;
    let is_bare = arguments.text("code")?.is_some();
    match (concept, coding) {
        (Some(concept), None) => {
            let codings = concept["coding"].as_array().cloned().unwrap_or_default();
            if codings.len() > CODINGS_MAX {
                let details = format!("`codeableConcept` has more than {CODINGS_MAX} codings");
                return Err(TerminologyError::too_costly(details));
            }
            Ok((codings, false))
        }
        (None, Some(mut coding)) => {
            for (member, name) in
                [("system", "system"), ("version", version), ("display", "display")]
            {
                if let Some(text) = arguments.text(name)?.filter(|_| is_bare || name == "display") {
                    coding[member] = text.into();
                }
            }
            Ok((vec![coding], is_bare))
        }
        _ => Err(TerminologyError::invalid(
            "exactly one of `code`, `coding` and `codeableConcept` is required",
        )),
    }
}

/// Builds the response for all codings. One valid coding is enough, provided that the others exist
/// in their code systems.
fn combine_verdicts(
    codings: &[Value],
    is_bare: bool,
    verdict: impl Fn(&Value) -> Result<Verdict, TerminologyError>,
) -> Result<Value, TerminologyError> {
    let place = |at: usize| match (codings.len(), is_bare) {
        (1, true) => "the code".to_owned(),
        (1, false) => "the coding".to_owned(),
        _ => format!("coding[{at}]"),
    };
    let verdicts: Vec<Verdict> = codings.iter().map(verdict).collect::<Result<_, _>>()?;
    let right = verdicts.iter().find(|one| one.is_right);
    let is_right = right.is_some() && !verdicts.iter().any(|one| one.is_no_code);
    let display = right.or(verdicts.first()).and_then(|one| one.display.clone());
    let reported = verdicts.iter().enumerate().filter(|(_, one)| !is_right || one.is_right);
    let reported =
        reported.filter_map(|(at, one)| Some(format!("{} {}", place(at), one.message.as_ref()?)));
    let mut messages: Vec<String> = reported.collect();
    if codings.is_empty() {
        messages.push("the concept has no coding".to_owned());
    }
    let mut answer = vec![json!({"name": "result", "valueBoolean": is_right})];
    if !messages.is_empty() {
        answer.push(json!({"name": "message", "valueString": messages.join("; ")}));
    }
    answer.extend(display.map(|display| json!({"name": "display", "valueString": display})));
    Ok(parameters(answer))
}
