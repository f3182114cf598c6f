//! Converts allergies and intolerances, including "no known allergy" statements.

use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{Source, prune_empty, term};
use crate::statement::observation::notes;
use crate::statement::{Statement, parts};
use crate::xml::Element;

const SNOMED: &str = "http://snomed.info/sct";
const EXTENSIONS: &str = "http://hl7.org/fhir/StructureDefinition";

/// Adds an `AllergyIntolerance`.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let (recorder, recorded_at) = document.recorder_and_time([Some(element), statement.parent]);
    let source = &document.source;
    let value = element.child("value");
    let kind = value.and_then(|value| value.attribute("code")).unwrap_or_default();
    let (type_, category) = kind_and_category(kind);
    let substance = element.children("participant").find_map(|one| {
        let role = one.child("participantRole")?;
        role.child("playingEntity").or_else(|| role.child("playingDevice"))
    });
    let code = substance.map(|one| substance_code(source, one)).unwrap_or_default();
    let is_denied = element.attribute("negationInd") == Some("true");
    let (code, risk) = match (is_denied, code) {
        (false, Value::Null) => (source.concept_or_absent(value), Value::Null),
        (false, code) => (code, Value::Null),
        (true, Value::Null) => (no_known(kind), Value::Null),
        (true, substance) => (Value::Null, no_risk(&substance)),
    };
    let abated = element.at("effectiveTime/high").and_then(|high| source.time(Some(high)));
    let url = format!("{EXTENSIONS}/allergyintolerance-abatement");
    let abatement = abated.as_ref().map(|at| json!({ "url": url, "valueDateTime": at }));
    // Mark it as refuted, so that a consumer that ignores the extension does not mistake it for an
    // allergy.
    let verification = if risk.is_null() { "confirmed" } else { "refuted" };
    let resource = json!({
        "resourceType": "AllergyIntolerance",
        "extension": [risk, abatement],
        "identifier": source.identifiers(element),
        "clinicalStatus": status(element, statement.parent, abated.is_some()),
        "verificationStatus": term("allergyintolerance-verification", verification, ""),
        "type": type_,
        "category": category,
        "criticality": criticality(element),
        "code": code,
        "patient": document.person,
        "onsetDateTime": source.start_time(element.child("effectiveTime")),
        "recordedDate": recorded_at,
        "recorder": recorder,
        "reaction": reactions(source, element, statement.parent),
        "note": notes(source, element),
    });
    vec![document.add(element, resource)]
}

fn substance_code(source: &Source<'_>, entity: &Element) -> Value {
    let code = source.concept(entity.child("code"));
    if !code.is_null() {
        return code;
    }
    prune_empty(json!({ "text": source.words(entity.child("name")) }))
}

/// Maps a SNOMED CT allergy type to the FHIR type (allergy or intolerance) and categories.
fn kind_and_category(kind: &str) -> (Option<&'static str>, Vec<&'static str>) {
    match kind {
        "414285001" => (Some("allergy"), vec!["food"]),
        "416098002" => (Some("allergy"), vec!["medication"]),
        "419199007" => (Some("allergy"), Vec::new()),
        "235719002" => (Some("intolerance"), vec!["food"]),
        "59037007" => (Some("intolerance"), vec!["medication"]),
        "418471000" => (None, vec!["food"]),
        "419511003" => (None, vec!["medication"]),
        "426232007" => (Some("allergy"), vec!["environment"]),
        _ => (None, Vec::new()),
    }
}

/// Returns the "no known allergy" concept for an allergy type.
fn no_known(kind: &str) -> Value {
    let (code, display) = match kind {
        "414285001" | "418471000" | "235719002" => ("429625007", "No known food allergy"),
        "416098002" | "419511003" | "59037007" => ("409137002", "No known drug allergy"),
        _ => ("716186003", "No known allergy"),
    };
    json!({ "coding": [schema_conversion::coding(SNOMED, code, display)] })
}

/// Builds the extension that records no known reaction risk for a substance.
fn no_risk(substance: &Value) -> Value {
    let risk =
        term("allerg-intol-substance-exp-risk", "no-known-reaction-risk", "No Known Reaction Risk");
    json!({
        "url": format!("{EXTENSIONS}/allergyintolerance-substanceExposureRisk"),
        "extension": [
            { "url": "substance", "valueCodeableConcept": substance },
            { "url": "exposureRisk", "valueCodeableConcept": risk },
        ],
    })
}

fn status(element: &Element, act: Option<&Element>, is_over: bool) -> Value {
    let stated =
        parts(element).find(|part| part.code() == "33999-4" || part.has_template("22.4.28"));
    let stated = stated.and_then(|part| part.child("value")?.attribute("code"));
    let act = act.and_then(|act| act.child("statusCode")?.attribute("code"));
    let code = match (stated, act) {
        (Some("413322009"), _) => "resolved",
        (Some("73425007"), _) => "inactive",
        (Some("55561003"), _) => "active",
        (_, _) if is_over => "resolved",
        (_, Some("completed" | "suspended" | "aborted")) => "inactive",
        (_, _) => "active",
    };
    term("allergyintolerance-clinical", code, "")
}

fn criticality(element: &Element) -> Option<&'static str> {
    let stated =
        parts(element).find(|part| part.code() == "82606-5" || part.has_template("22.4.145"))?;
    match stated.child("value")?.attribute("code")? {
        "CRITH" => Some("high"),
        "CRITL" => Some("low"),
        "CRITU" => Some("unable-to-assess"),
        _ => None,
    }
}

fn is_severity(part: &Element) -> bool {
    part.code() == "SEV" || part.has_template("22.4.8")
}

fn severity(element: &Element) -> Option<&'static str> {
    match element.child("value")?.attribute("code")? {
        "255604002" => Some("mild"),
        "6736007" | "371923003" => Some("moderate"),
        "24484000" | "371924009" | "399166001" => Some("severe"),
        _ => None,
    }
}

/// Converts the reactions. Severities stated on the allergy are paired with the reactions in order.
/// A single severity applies to every reaction.
fn reactions(source: &Source<'_>, element: &Element, act: Option<&Element>) -> Vec<Value> {
    let is_reaction = |part: &&Element| part.has_template("22.4.9");
    let linked = element
        .children("entryRelationship")
        .filter(|link| link.attribute("typeCode") == Some("MFST"));
    let linked: Vec<u32> = linked.flat_map(Element::elements).map(|part| part.serial).collect();
    let all: Vec<&Element> =
        parts(element).filter(|part| is_reaction(part) || linked.contains(&part.serial)).collect();
    let severities: Vec<_> =
        parts(element).filter(|part| is_severity(part)).map(severity).collect();
    let whole = match *severities.as_slice() {
        [one] => one,
        [] => act.and_then(|act| parts(act).find(|part| is_severity(part))).and_then(severity),
        _ => None,
    };
    let is_paired = severities.len() == all.len();
    let reactions = all.iter().enumerate().map(|(at, reaction)| {
        let own = parts(reaction).find(|part| is_severity(part)).and_then(severity);
        let paired = severities.get(at).copied().flatten().filter(|_| is_paired);
        prune_empty(json!({
            "manifestation": [source.concept_or_absent(reaction.child("value"))],
            "severity": own.or(paired).or(whole),
            "onset": source.time(reaction.child("effectiveTime")),
        }))
    });
    let mut reactions: Vec<Value> = reactions.collect();
    if let Some(severity) = whole.filter(|_| reactions.is_empty()) {
        let unknown = crate::source::absent(None);
        reactions.push(json!({ "manifestation": [unknown], "severity": severity }));
    }
    reactions
}
