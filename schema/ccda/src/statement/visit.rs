//! Converts encounters: the document's encompassing encounter and those listed in its sections.

use schema_conversion::coding;
use schema_types::time::MICROS_PER_DAY;
use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{Source, absent, code, id_name, prune_empty};
use crate::statement::medication::reasons;
use crate::statement::{Statement, parts, read as read_statement, refers_to_type};
use crate::xml::Element;

const ACT: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
/// The maximum age up to which an encounter without an end is assumed to be in progress.
const OPEN_ENCOUNTER_MICROS_MAX: i64 = 60 * MICROS_PER_DAY;
/// Ranges of visit billing codes and the encounter class of each.
const CLASS_BY_BILLING_CODE: [(std::ops::RangeInclusive<u32>, &str, &str); 6] = [
    (99_202..=99_215, "AMB", "ambulatory"),
    (99_217..=99_220, "OBSENC", "observation encounter"),
    (99_221..=99_239, "IMP", "inpatient encounter"),
    (99_241..=99_245, "AMB", "ambulatory"),
    (99_281..=99_288, "EMER", "emergency"),
    (99_341..=99_350, "HH", "home health"),
];

/// Adds an encounter with its diagnoses.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let mut participants = Vec::new();
    for performer in element.children("performer") {
        participants.push(participant(document, performer));
    }
    let mut locations = Vec::new();
    for one in element.children("participant") {
        let role = one.child("participantRole");
        if let Some(role) = role.filter(|_| one.attribute("typeCode") == Some("LOC")) {
            locations.push(document.add_location(role));
        }
    }
    let mut resource = draft(document, element, participants, locations);
    resource["reasonCode"] = json!(reasons(&document.source, element));
    let state = element.child("statusCode").and_then(|status| status.attribute("code"));
    match state {
        _ if !statement.is_event() => resource["status"] = json!("planned"),
        Some("aborted" | "cancelled") => resource["status"] = json!("cancelled"),
        Some("nullified") => resource["status"] = json!("entered-in-error"),
        Some(_) | None => {}
    }
    let visit = document.add(element, resource);
    let mut built = vec![visit.clone()];
    for part in parts(element) {
        for one in read_statement(document, statement.part(part)) {
            if refers_to_type(&one, "Condition") {
                document.extend(&visit, "diagnosis", json!({ "condition": one }));
                document.complete(&one, "encounter", &visit);
            }
            built.push(one);
        }
    }
    built
}

/// Adds the encounter that a document is about.
pub(crate) fn encompassing<'a>(document: &mut Document<'a>, element: &'a Element) -> Value {
    let mut participants = Vec::new();
    let responsible = element.children("responsibleParty");
    for one in responsible.chain(element.children("encounterParticipant")) {
        participants.push(participant(document, one));
    }
    let facility = element.at("location/healthCareFacility");
    let owner = facility.and_then(|facility| facility.child("serviceProviderOrganization"));
    let owner = owner.map(|owner| document.organization(owner)).unwrap_or_default();
    let location = facility.map(|facility| document.add_location(facility)).unwrap_or_default();
    let mut resource = draft(document, element, participants, vec![location]);
    resource["serviceProvider"] = owner;
    let has_id = element.children("id").any(|id| id_name(id).is_some());
    if !has_id && element.at("effectiveTime").is_none() {
        return Value::Null;
    }
    document.add(element, resource)
}

fn draft(
    document: &Document<'_>,
    element: &Element,
    mut participants: Vec<Value>,
    locations: Vec<Value>,
) -> Value {
    let source = &document.source;
    let time = element.child("effectiveTime");
    let status = match time.map(|time| (source.stated_at(Some(time)), source.ends(time).1)) {
        Some((_, Some(_))) => "finished",
        Some(_) if time.is_some_and(|time| time.attribute("value").is_some()) => "finished",
        // An old encounter without an end has probably ended without the end being recorded.
        Some((Some(began), None)) => {
            let age = source.reading.received_at.micros_since(began);
            if age < OPEN_ENCOUNTER_MICROS_MAX { "in-progress" } else { "unknown" }
        }
        Some((None, None)) | None => "unknown",
    };
    let disposition = element.child("dischargeDispositionCode");
    participants.retain(|participant| !participant.is_null());
    let locations = locations.iter().filter(|location| !location.is_null());
    json!({
        "resourceType": "Encounter",
        "identifier": source.identifiers(element),
        "status": status,
        "class": class(element),
        "type": [kind(source, element)],
        "subject": document.person,
        "participant": participants,
        "period": source.period(time),
        "hospitalization": { "dischargeDisposition": source.concept(disposition) },
        "location": locations.map(|location| json!({ "location": location })).collect::<Vec<_>>(),
    })
}

fn participant<'a>(document: &mut Document<'a>, element: &'a Element) -> Value {
    let person = document.party(element).person;
    if person.is_null() {
        return Value::Null;
    }
    let source = &document.source;
    let mut kinds = vec![source.concept(element.child("functionCode"))];
    let code = match (&*element.name, element.attribute("typeCode")) {
        ("responsibleParty", _) => Some("ATND"),
        ("encounterParticipant", code) => code,
        _ => None,
    };
    let system = "http://terminology.hl7.org/CodeSystem/v3-ParticipationType";
    kinds.extend(code.map(|code| json!({ "coding": [coding(system, code, "")] })));
    prune_empty(json!({
        "type": kinds,
        "period": source.period(element.child("time")),
        "individual": person,
    }))
}

/// Returns the encounter class, such as ambulatory, inpatient or home health.
fn class(element: &Element) -> Value {
    let Some(stated) = element.child("code") else { return absent(None) };
    for one in std::iter::once(stated).chain(stated.children("translation")) {
        let coding = code(one);
        if coding["system"] == ACT {
            return coding;
        }
    }
    let number: u32 = stated.attribute("code").and_then(|code| code.parse().ok()).unwrap_or(0);
    let billed = CLASS_BY_BILLING_CODE.iter().find(|(codes, ..)| codes.contains(&number));
    billed.map_or_else(|| absent(Some(stated)), |(_, code, display)| coding(ACT, code, display))
}

/// Returns the encounter type, without the codings that represent its class.
fn kind(source: &Source<'_>, element: &Element) -> Value {
    let mut kind = source.concept(element.child("code"));
    if let Some(codings) = kind["coding"].as_array_mut() {
        codings.retain(|coding| coding["system"] != ACT);
    }
    prune_empty(kind)
}
