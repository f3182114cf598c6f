//! The `$lookup` and `$subsumes` operations on code systems.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use super::Terminology;
use super::arguments::{Arguments, parameters};
use super::concepts::{Concepts, Extent, property_value};
use super::grammars::Grammar;
use super::language::Languages;
use super::members::Member;
use super::refusal::TerminologyError;

/// The names of the parameters of `$lookup`.
pub(super) const LOOKUP_PARAMETERS: &[&str] =
    &["code", "system", "version", "coding", "displayLanguage", "property"];
/// The names of the parameters of `$subsumes`.
pub(super) const SUBSUMES_PARAMETERS: &[&str] =
    &["codeA", "codeB", "system", "version", "codingA", "codingB"];
/// Properties that have their own output parameter.
const NAMED: [&str; 4] = ["name", "version", "display", "designation"];

/// Returns the details of a code: its names, parents, children and properties.
///
/// # Errors
/// Fails if a parameter is invalid, or if the code or its system is not found.
pub(super) fn lookup(
    terms: &dyn Terminology,
    arguments: &Arguments,
) -> Result<Value, TerminologyError> {
    let coding = arguments.coding("coding", "code")?;
    let coding =
        coding.ok_or_else(|| TerminologyError::invalid("`code` or `coding` is required"))?;
    let system = coding["system"].as_str().or(arguments.text("system")?);
    let system = system.ok_or_else(|| TerminologyError::invalid("the code needs a `system`"))?;
    let code =
        coding["code"].as_str().ok_or_else(|| TerminologyError::invalid("`coding` has no code"))?;
    let version = coding["version"].as_str().or(arguments.text("version")?);
    let requested = arguments.texts("property")?;
    let concepts = match concepts_of(terms, system, version) {
        Ok(concepts) => concepts,
        Err(missing) => return of_grammar(system, code).ok_or(missing),
    };
    let place =
        concepts.find(code).ok_or_else(|| TerminologyError::not_found("code in", system))?;
    let member = Member { system, concept: Some((Arc::clone(&concepts), place)), listed: None };
    let languages = Languages::new(arguments.text("displayLanguage")?);
    let display = languages.display(&member);
    let display = display.map_or_else(|| member.code().to_owned(), Into::into);
    let name = ["name", "title", "url"].iter().find_map(|name| concepts.system()[*name].as_str());
    let mut answer = vec![json!({"name": "name", "valueString": name.unwrap_or(system)})];
    let version = concepts.version();
    answer.extend(version.map(|version| json!({"name": "version", "valueString": version})));
    answer.push(json!({"name": "display", "valueString": display}));
    let definition = concepts.at(place).map_or(&Value::Null, |concept| concept.definition);
    let is_selected = |name: &str| {
        let is_all =
            requested.iter().all(|one| NAMED.contains(one)) && !requested.contains(&"designation");
        is_all || requested.contains(&name) || requested.contains(&"*")
    };
    for one in definition["designation"].as_array().into_iter().flatten() {
        let language = one["language"].as_str().unwrap_or_default();
        if is_selected("designation") || requested.contains(&format!("lang.{language}").as_str()) {
            answer.push(designation(one));
        }
    }
    let all = properties(&concepts, place, definition).into_iter();
    answer.extend(all.filter(|(name, _)| is_selected(name)).map(|(_, property)| property));
    Ok(parameters(answer))
}

fn designation(designation: &Value) -> Value {
    let part = |name: &str, of: &str| {
        let value = designation.get(name)?;
        Some(json!({"name": name, of: value}))
    };
    let parts = [part("language", "valueCode"), part("use", "valueCoding")];
    let parts = parts.into_iter().chain([part("value", "valueString")]).flatten();
    json!({"name": "designation", "part": parts.collect::<Vec<_>>()})
}

/// The properties of a concept, with their names.
fn properties(concepts: &Concepts<'_>, place: usize, definition: &Value) -> Vec<(String, Value)> {
    let property = |name: &str, of: &str, value: &Value, description: Option<&str>| {
        let mut parts = vec![json!({"name": "code", "valueCode": name})];
        parts.push(json!({"name": "value", of: value}));
        parts.extend(description.map(|text| json!({"name": "description", "valueString": text})));
        (name.to_owned(), json!({"name": "property", "part": parts}))
    };
    let mut found = Vec::new();
    if let Some(text) = definition.get("definition") {
        found.push(property("definition", "valueString", text, None));
    }
    let is_inactive = concepts.is_inactive(place).into();
    found.push(property("inactive", "valueBoolean", &is_inactive, None));
    for (name, places) in [("parent", concepts.parents(place)), ("child", concepts.children(place))]
    {
        for other in places.iter().filter_map(|place| concepts.at(*place)) {
            let description = other.definition["display"].as_str();
            found.push(property(name, "valueCode", &other.code.into(), description));
        }
    }
    for stated in definition["property"].as_array().into_iter().flatten() {
        let name = stated["code"].as_str().unwrap_or_default();
        // These properties were already added above.
        if let (Some((of, value)), false) =
            (property_value(stated), ["inactive", "parent", "child"].contains(&name))
        {
            found.push(property(name, of, value, None));
        }
    }
    found
}

/// Builds the `$lookup` response for a valid code of a grammar-based code system.
fn of_grammar(system: &str, code: &str) -> Option<Value> {
    let grammar = Grammar::of(system).filter(|grammar| grammar.has(code))?;
    let display = grammar.display(code).unwrap_or_else(|| code.to_owned());
    Some(parameters(vec![
        json!({"name": "name", "valueString": grammar.name()}),
        json!({"name": "display", "valueString": display}),
    ]))
}

/// Returns the subsumption relationship between two codes of a system.
///
/// # Errors
/// Fails if a parameter is invalid, or if either code or their system is not found.
pub(super) fn subsumes(
    terms: &dyn Terminology,
    arguments: &Arguments,
) -> Result<Value, TerminologyError> {
    let coding = |whole: &str, code: &str| {
        let coding = arguments.coding(whole, code)?;
        coding
            .ok_or_else(|| TerminologyError::invalid(format!("`{code}` or `{whole}` is required")))
    };
    let (one, other) = (coding("codingA", "codeA")?, coding("codingB", "codeB")?);
    let stated = arguments.text("system")?;
    let systems = [&one, &other].map(|coding| coding["system"].as_str().or(stated));
    let [Some(system), Some(of_other)] = systems else {
        return Err(TerminologyError::invalid("the codes need a `system`"));
    };
    if system != of_other {
        let details = format!("{system} and {of_other} cannot be compared");
        return Err(TerminologyError::not_supported(details));
    }
    let concepts = concepts_of(terms, system, arguments.text("version")?)?;
    let find = |coding: &Value| {
        let found = coding["code"].as_str().and_then(|code| concepts.find(code));
        found.ok_or_else(|| TerminologyError::not_found("code in", system))
    };
    let (one, other) = (find(&one)?, find(&other)?);
    let outcome = if one == other {
        "equivalent"
    } else if concepts.below(one).contains(&other) {
        "subsumes"
    } else if concepts.above(one).contains(&other) {
        "subsumed-by"
    } else {
        "not-subsumed"
    };
    Ok(parameters(vec![json!({"name": "outcome", "valueCode": outcome})]))
}

/// Returns a code and all codes that it subsumes.
///
/// # Errors
/// Fails if the code or its system is not found.
pub fn codes_below(
    terms: &dyn Terminology,
    system: &str,
    code: &str,
) -> Result<Vec<String>, TerminologyError> {
    reach(terms, system, code, |concepts, place| concepts.below(place))
}

/// Returns a code and all codes that subsume it.
///
/// # Errors
/// Fails if the code or its system is not found.
pub fn codes_above(
    terms: &dyn Terminology,
    system: &str,
    code: &str,
) -> Result<Vec<String>, TerminologyError> {
    reach(terms, system, code, |concepts, place| concepts.above(place))
}

fn reach(
    terms: &dyn Terminology,
    system: &str,
    code: &str,
    places: fn(&Concepts<'_>, usize) -> BTreeSet<usize>,
) -> Result<Vec<String>, TerminologyError> {
    let concepts = concepts_of(terms, system, None)?;
    let place =
        concepts.find(code).ok_or_else(|| TerminologyError::not_found("code in", system))?;
    let found = places(&concepts, place).into_iter().filter_map(|place| concepts.at(place));
    Ok(found.map(|concept| concept.code.to_owned()).collect())
}

/// Returns the concepts of a code system. Fails if its content is not available.
fn concepts_of<'a>(
    terms: &'a dyn Terminology,
    system: &str,
    version: Option<&str>,
) -> Result<Arc<Concepts<'a>>, TerminologyError> {
    let url = version.map_or_else(|| system.to_owned(), |version| format!("{system}|{version}"));
    let concepts = terms.concepts(&url).filter(|concepts| concepts.extent() != Extent::Nothing);
    concepts.ok_or_else(|| TerminologyError::not_found("code system", &url))
}
