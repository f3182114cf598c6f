//! Converts observations: results, vital signs, social history, functional status, travel and
//! exposures.

use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{Source, code, prune_empty, term};
use crate::statement::{Statement, inner, parts, refers_to_type};
use crate::xml::Element;

/// The observation category for each section code.
const CATEGORIES: [(&str, &str, &str); 16] = [
    ("30954-2", "laboratory", "Laboratory"),
    ("8716-3", "vital-signs", "Vital Signs"),
    ("29762-2", "social-history", "Social History"),
    ("29545-1", "exam", "Exam"),
    ("10210-3", "exam", "Exam"),
    ("18748-4", "imaging", "Imaging"),
    ("121070", "imaging", "Imaging"),
    ("47519-4", "procedure", "Procedure"),
    ("47420-5", "survey", "Survey"),
    ("10190-7", "survey", "Survey"),
    ("51848-0", "survey", "Survey"),
    ("61144-2", "survey", "Survey"),
    ("90767-5", "social-history", "Social History"),
    ("11341-5", "social-history", "Social History"),
    ("10187-3", "survey", "Survey"),
    ("8648-8", "exam", "Exam"),
];

/// Returns the observation category for a section.
pub(crate) fn category(section: &str) -> Value {
    let known = CATEGORIES.iter().find(|(code, ..)| *code == section);
    let known = known.map(|(_, code, display)| term("observation-category", code, display));
    json!(known.into_iter().collect::<Vec<_>>())
}

/// Returns the FHIR status of a result or report.
pub(crate) fn status(element: &Element) -> &'static str {
    let is_status = |part: &&Element| matches!(part.code(), "92235-1" | "92236-9");
    let detail = parts(element).find(is_status);
    let detail = detail.and_then(|part| part.child("value")?.attribute("code"));
    match detail {
        Some("F") => return "final",
        Some("P") => return "preliminary",
        Some("C") => return "corrected",
        Some("X") => return "cancelled",
        Some(_) | None => {}
    }
    match element.child("statusCode").and_then(|status| status.attribute("code")) {
        Some("completed") => "final",
        Some("active" | "held" | "suspended" | "new") => "registered",
        Some("aborted" | "cancelled") => "cancelled",
        Some("nullified") => "entered-in-error",
        None if element.has_template("15.2.3.12") => "final",
        Some(_) | None => "unknown",
    }
}

/// Sets the effective time of an observation, falling back to that of its parent.
pub(crate) fn put_effective_time(
    document: &Document<'_>,
    element: &Element,
    parent: Option<&Element>,
    resource: &mut Value,
) {
    let source = &document.source;
    let own = source.when(element.child("effectiveTime"));
    let when = own.or_else(|| source.when(parent?.child("effectiveTime")));
    if let Some(when) = when {
        when.put(resource, "effective");
    }
}

/// Adds an observation and its member observations.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let mut members = inner(document, statement);
    let mut resource = draft(document, statement);
    let (own, others): (Vec<_>, Vec<_>) =
        members.drain(..).partition(|one| refers_to_type(one, "Observation"));
    resource["hasMember"] = json!(own);
    let mut built = vec![document.add(element, resource)];
    built.extend(others);
    built
}

/// Builds an `Observation` without its members.
pub(crate) fn draft<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Value {
    let element = statement.element;
    let (recorder, recorded_at) = document.recorder_and_time([Some(element), None]);
    let mut performers: Vec<Value> = element
        .children("performer")
        .collect::<Vec<_>>()
        .into_iter()
        .map(|performer| document.party(performer).person_or_organization())
        .collect();
    performers.push(recorder);
    performers.retain(|performer| !performer.is_null());
    performers.dedup();
    let specimens = specimens(document, element);
    let source = &document.source;
    let mut resource = json!({
        "resourceType": "Observation",
        "identifier": source.identifiers(element),
        "status": status(element),
        "category": category(statement.section),
        "code": observation_code(source, element),
        "subject": document.person,
        "performer": performers,
        "interpretation": all(source, element, "interpretationCode"),
        "bodySite": source.concept(element.child("targetSiteCode")),
        "method": source.concept(element.child("methodCode")),
        "specimen": specimens.into_iter().next(),
        "referenceRange": ranges(source, element),
        "note": notes(source, element),
    });
    put_effective_time(document, element, statement.parent, &mut resource);
    if let Some(at) = recorded_at.filter(|_| resource["effectiveDateTime"].is_null()) {
        // An observation without an effective time applies at the time it was authored.
        if resource["effectivePeriod"].is_null() {
            resource["effectiveDateTime"] = json!(at);
        }
    }
    put_observation_value(source, element, &mut resource);
    resource
}

/// Returns the observation code. If the code is only a generic assertion, it is derived from the
/// template.
fn observation_code(source: &Source<'_>, element: &Element) -> Value {
    if element.has_template("15.3.8") {
        let coding = schema_conversion::coding("http://loinc.org", "82810-3", "Pregnancy status");
        return json!({ "coding": [coding] });
    }
    source.concept_or_absent(element.child("code"))
}

fn all(source: &Source<'_>, element: &Element, name: &'static str) -> Vec<Value> {
    let all = element.children(name).map(|one| source.concept(Some(one)));
    all.filter(|one| !one.is_null()).collect()
}

/// Sets the value. A negated finding is written as text, so that it cannot be misread as a positive
/// finding.
fn put_observation_value(source: &Source<'_>, element: &Element, resource: &mut Value) {
    let mut values = element.children("value");
    let first = values.next();
    if element.attribute("negationInd") == Some("true") {
        let denied = first.map(|value| source.concept(Some(value))).unwrap_or_default();
        let words = denied["text"].as_str().or_else(|| denied["coding"][0]["display"].as_str());
        match words {
            Some(words) => resource["valueString"] = json!(format!("Negated: {words}")),
            None => {
                let reason = term("data-absent-reason", "not-performed", "Not Performed");
                resource["dataAbsentReason"] = reason;
            }
        }
        return;
    }
    // If there are several values, each becomes a component.
    let all: Vec<&Element> = first.into_iter().chain(values).collect();
    let mut components = Vec::new();
    if let [only] = *all.as_slice() {
        source.put_value(resource, Some(only));
    } else {
        for value in &all {
            let mut component = json!({ "code": resource["code"] });
            source.put_value(&mut component, Some(value));
            components.push(component);
        }
    }
    components
        .extend(element.children("participant").filter_map(|one| location_component(source, one)));
    if all.is_empty()
        && components.is_empty()
        && let Some(words) = source.words(element.child("text"))
        && element.at("text/reference").is_none()
    {
        resource["valueString"] = json!(words);
    }
    resource["component"] = json!(components);
}

/// Builds a component for a travel destination or an exposure.
fn location_component(source: &Source<'_>, participant: &Element) -> Option<Value> {
    let role = participant.child("participantRole")?;
    let kind = participant.attribute("typeCode").filter(|kind| matches!(*kind, "LOC" | "IND"))?;
    let address = role.child("addr").map(|address| source.address(address)).unwrap_or_default();
    let entity = role.child("playingEntity");
    let mut converted = source.concept(role.child("code"));
    if converted.is_null() {
        converted = source.concept(entity.and_then(|entity| entity.child("code")));
    }
    let name = source.words(entity.and_then(|entity| entity.child("name")));
    if let Some(name) = name.filter(|_| converted["text"].is_null()) {
        converted["text"] = json!(name);
    }
    if converted.is_null() && address.is_null() {
        return None;
    }
    let url = "http://hl7.org/fhir/us/ph-library/StructureDefinition/us-ph-address-extension";
    let address = (!address.is_null()).then(|| json!({ "url": url, "valueAddress": address }));
    Some(prune_empty(json!({
        "extension": [address],
        "code": term("v3-ParticipationType", kind, ""),
        "valueCodeableConcept": converted,
    })))
}

/// Converts the reference ranges. Only normal ranges are kept, because FHIR treats a reference
/// range without a type as the normal range.
fn ranges(source: &Source<'_>, element: &Element) -> Vec<Value> {
    let ranges = element.children("referenceRange").filter_map(|one| one.child("observationRange"));
    let ranges = ranges.filter_map(|range| {
        let meaning = range.child("interpretationCode").map(code).unwrap_or_default();
        let is_normal = meaning.is_null() || meaning["code"] == "N";
        let value = range.child("value");
        let text = source.words(range.child("text")).or_else(|| source.words(value));
        let mut converted = prune_empty(json!({ "text": text }));
        if let Some(Value::Object(ends)) = value.map(|value| source.range(value)) {
            for (name, end) in ends {
                converted[name] = end;
            }
        }
        Some(converted).filter(|converted| is_normal && !converted.is_null())
    });
    ranges.collect()
}

/// Converts comments to `Annotation`s.
pub(crate) fn notes(source: &Source<'_>, element: &Element) -> Vec<Value> {
    let comments =
        parts(element).filter(|part| part.code() == "48767-8" || part.has_template("22.4.64"));
    let comments = comments.filter_map(|comment| {
        let words = source.words(comment.child("text"))?;
        let time = source.time(comment.at("author/time"));
        Some(prune_empty(json!({ "text": words, "time": time })))
    });
    comments.collect()
}

/// Adds the specimens of a result or of a group of results.
pub(crate) fn specimens<'a>(document: &mut Document<'a>, element: &'a Element) -> Vec<Value> {
    let roles: Vec<&'a Element> =
        element.children("specimen").filter_map(|one| one.child("specimenRole")).collect();
    let mut built = Vec::new();
    for role in roles {
        let source = &document.source;
        let matter = role.child("specimenPlayingEntity");
        let part = |name| matter.and_then(|matter| matter.child(name));
        let mut kind = source.concept(part("code"));
        if kind.is_null() {
            kind = prune_empty(json!({ "text": source.words(part("name")) }));
        }
        let note = source.words(part("desc")).map(|text| json!({ "text": text }));
        let resource = json!({
            "resourceType": "Specimen",
            "identifier": source.identifiers(role),
            "type": kind,
            "subject": document.person,
            "collection": { "quantity": source.quantity(part("quantity")) },
            "note": [note],
        });
        if !resource["type"].is_null() || resource["identifier"][0].is_object() {
            built.push(document.add(role, resource));
        }
    }
    built
}
