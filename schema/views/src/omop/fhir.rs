//! Shared helpers that read references, codes and quantities from resources.

use std::borrow::Cow;

use serde_json::Value;

use super::concepts::fixed_concept;
use super::mapper::Context;
use super::vocabulary::{Concept, Standard};

/// The code systems that take priority, as in HL7's guide: the standard vocabularies of OMOP.
const PREFERRED_SYSTEMS: [&str; 3] =
    ["http://snomed.info/sct", "http://www.nlm.nih.gov/research/umls/rxnorm", "http://loinc.org"];

/// A code as represented in a row.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Code {
    pub(super) source_value: Option<String>,
    pub(super) source_concept_id: i64,
    pub(super) standard: Vec<Standard>,
}

impl Code {
    pub(super) fn concept_id(&self) -> i64 {
        self.standard.first().map_or(0, |standard| standard.concept_id)
    }

    /// Converts a `CodeableConcept`, using the coding with the best match in the vocabularies, or
    /// else the first.
    pub(super) fn of(concept: &Value, context: &Context<'_>) -> Self {
        let mut codings: Vec<&Value> =
            items(&concept["coding"]).filter(|coding| coding["code"].is_string()).collect();
        codings.sort_by_key(|coding| {
            !PREFERRED_SYSTEMS.contains(&text(coding, "system").unwrap_or_default())
        });
        let found: Vec<Option<Concept>> =
            codings.iter().map(|coding| concept_of(coding, context)).collect();
        let is_standard = |found: &Option<Concept>| {
            found.as_ref().is_some_and(|found| !found.standard.is_empty())
        };
        let best = found.iter().position(is_standard);
        let best = best.or_else(|| found.iter().position(Option::is_some)).unwrap_or(0);
        let Some(coding) = codings.get(best) else {
            let source_value = text(concept, "text").map(str::to_owned);
            return Self { source_value, ..Self::default() };
        };
        let found = found.into_iter().nth(best).flatten();
        Self {
            source_value: text(coding, "code").map(str::to_owned),
            source_concept_id: found.as_ref().map_or(0, |found| found.concept_id),
            standard: found.map(|found| found.standard).unwrap_or_default(),
        }
    }

    /// The unit of a `Quantity`.
    pub(super) fn of_unit(quantity: &Value, context: &Context<'_>) -> Option<Self> {
        let source_value = text(quantity, "code").or_else(|| text(quantity, "unit"))?;
        let found = concept_of(quantity, context);
        Some(Self {
            source_value: Some(source_value.to_owned()),
            source_concept_id: found.as_ref().map_or(0, |found| found.concept_id),
            standard: found.map(|found| found.standard).unwrap_or_default(),
        })
    }
}

fn concept_of(coding: &Value, context: &Context<'_>) -> Option<Concept> {
    context.vocabulary.concept(text(coding, "system")?, text(coding, "code")?)
}

/// Returns the first code of a `CodeableConcept` that has a fixed concept, with that concept.
/// Otherwise returns the first code, or the text, with concept 0.
pub(super) fn fixed_of(purpose: &str, concept: &Value) -> Option<(i64, String)> {
    let codes = || items(&concept["coding"]).filter_map(|coding| text(coding, "code"));
    let known = codes().find(|code| fixed_concept(purpose, code) != 0);
    let code = known.or_else(|| codes().next()).or_else(|| text(concept, "text"))?;
    Some((fixed_concept(purpose, code), code.to_owned()))
}

pub(super) fn text<'a>(value: &'a Value, name: &str) -> Option<&'a str> {
    value.get(name)?.as_str().map(str::trim).filter(|text| !text.is_empty())
}

pub(super) fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

pub(super) fn has_code(concept: &Value, codes: &[&str]) -> bool {
    items(&concept["coding"])
        .filter_map(|coding| text(coding, "code"))
        .any(|code| codes.contains(&code))
}

/// Returns the `Type/id` of a reference's target, if it has the given type. Conditional and
/// bundle-local references are looked up. An unresolved `urn:uuid:` reference uses the UUID as the
/// id, as many senders do.
pub(super) fn identity(reference: &Value, kind: &str, context: &Context<'_>) -> Option<String> {
    let written = text(reference, "reference")?;
    if written.contains('?') || written.starts_with("urn:") {
        if let Some(found) = context.resources.find(written) {
            return identity_of(&found).filter(|name| is_of(name, kind));
        }
        return written.strip_prefix("urn:uuid:").map(|id| format!("{kind}/{id}"));
    }
    let mut steps = written.split("/_history/").next().unwrap_or_default().rsplit('/');
    let id = steps.next().filter(|id| !id.is_empty())?;
    (steps.next() == Some(kind)).then(|| format!("{kind}/{id}"))
}

fn is_of(identity: &str, kind: &str) -> bool {
    identity.split('/').next() == Some(kind)
}

/// `Type/id` of a resource.
pub(super) fn identity_of(resource: &Value) -> Option<String> {
    Some(format!("{}/{}", text(resource, "resourceType")?, text(resource, "id")?))
}

/// Resolves a reference to a contained or external resource.
pub(super) fn resolve_reference<'a>(
    reference: &Value,
    resource: &'a Value,
    context: &Context<'a>,
) -> Option<Cow<'a, Value>> {
    let written = text(reference, "reference")?;
    match written.strip_prefix('#') {
        Some(id) => items(&resource["contained"])
            .find(|contained| text(contained, "id") == Some(id))
            .map(Cow::Borrowed),
        None => context.resources.find(written),
    }
}
