//! Converts vital signs panels and result reports.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use schema_conversion::coding;
use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{prune_empty, term};
use crate::statement::observation::{
    category, draft, notes, put_effective_time, specimens, status,
};
use crate::statement::{Statement, parts, read as read_statement, refers_to_type};
use crate::xml::Element;

const LOINC: &str = "http://loinc.org";
const SYSTOLIC: &str = "8480-6";
const DIASTOLIC: &str = "8462-4";

/// Adds a set of vital signs and the panel that groups them.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let mut pairs = pressures(element);
    let second: BTreeSet<u32> = pairs.values().map(|diastolic| diastolic.serial).collect();
    let (mut members, mut others) = (Vec::new(), Vec::new());
    for part in parts(element) {
        if second.contains(&part.serial) {
            continue;
        }
        let built = match pairs.remove(&part.serial) {
            Some(diastolic) if !document.is_full(part) => {
                vec![pressure(document, [statement.part(part), statement.part(diastolic)])]
            }
            Some(_) | None => read_statement(document, statement.part(part)),
        };
        for one in built {
            if refers_to_type(&one, "Observation") { members.push(one) } else { others.push(one) }
        }
    }
    if members.is_empty() {
        return others;
    }
    let title = "Vital signs, weight, height, head circumference, oxygen saturation and BMI panel";
    let mut resource = json!({
        "resourceType": "Observation",
        "identifier": document.source.identifiers(element),
        "status": status(element),
        "category": category("8716-3"),
        "code": { "coding": [coding(LOINC, "85353-1", title)] },
        "subject": document.person,
        "hasMember": members,
    });
    put_effective_time(document, element, None, &mut resource);
    let mut built = vec![document.add(element, resource)];
    built.extend(others);
    built
}

/// Pairs each systolic pressure, keyed by its element's index in document order, with the diastolic
/// pressure of the same time.
fn pressures(element: &Element) -> BTreeMap<u32, &Element> {
    let time = |part: &Element| {
        let time = part.child("effectiveTime");
        let own = time.and_then(|time| time.attribute("value"));
        own.or_else(|| time?.child("low")?.attribute("value")).unwrap_or_default().to_owned()
    };
    let mut diastolic: BTreeMap<String, VecDeque<&Element>> = BTreeMap::new();
    for part in parts(element).filter(|part| part.code() == DIASTOLIC) {
        diastolic.entry(time(part)).or_default().push_back(part);
    }
    let systolic = parts(element).filter(|part| part.code() == SYSTOLIC);
    let pairs = systolic
        .filter_map(|part| Some((part.serial, diastolic.get_mut(&time(part))?.pop_front()?)));
    pairs.collect()
}

/// Adds a blood pressure, combining the two CDA observations into one FHIR observation.
fn pressure<'a>(document: &mut Document<'a>, both: [Statement<'a>; 2]) -> Value {
    let [mut resource, second] = both.map(|statement| draft(document, statement));
    let mut identifiers = Vec::new();
    let components = [&resource, &second].map(|part| {
        identifiers.extend(part["identifier"].as_array().cloned().unwrap_or_default());
        let mut component = json!({});
        for name in
            ["code", "valueQuantity", "dataAbsentReason", "interpretation", "referenceRange"]
        {
            component[name] = part[name].clone();
        }
        prune_empty(component)
    });
    if let Some(members) = resource.as_object_mut() {
        let own = ["valueQuantity", "dataAbsentReason", "interpretation", "referenceRange"];
        members.retain(|name, _| !own.contains(&name.as_str()));
    }
    let title = "Blood pressure panel with all children optional";
    resource["code"] = json!({ "coding": [coding(LOINC, "85354-9", title)] });
    resource["identifier"] = json!(identifiers);
    resource["component"] = json!(components);
    let [first, _] = both;
    document.add(first.element, resource)
}

/// Adds a group of results and the `DiagnosticReport` that contains them.
pub(crate) fn results<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let specimens = specimens(document, element);
    let (mut results, mut others) = (Vec::new(), Vec::new());
    for part in parts(element) {
        for one in read_statement(document, statement.part(part)) {
            if refers_to_type(&one, "Observation") { results.push(one) } else { others.push(one) }
        }
    }
    if let Some(specimen) = specimens.first() {
        results.iter().for_each(|result| document.complete(result, "specimen", specimen));
    }
    let performers: Vec<&'a Element> =
        element.children("performer").chain(element.children("author")).collect();
    let mut parties: Vec<Value> = Vec::new();
    for performer in performers {
        let party = document.party(performer).person_or_organization();
        if !party.is_null() && !parties.contains(&party) {
            parties.push(party);
        }
    }
    let notes = notes(&document.source, element);
    let conclusion = notes.iter().filter_map(|note| note["text"].as_str()).collect::<Vec<_>>();
    let mut resource = json!({
        "resourceType": "DiagnosticReport",
        "identifier": document.source.identifiers(element),
        "status": status(element),
        "category": [term("v2-0074", "LAB", "Laboratory")],
        "code": document.source.concept_or_absent(element.child("code")),
        "subject": document.person,
        "performer": parties,
        "specimen": specimens,
        "result": results,
        "conclusion": conclusion.join("\n"),
    });
    put_effective_time(document, element, None, &mut resource);
    let mut built = vec![document.add(element, resource)];
    built.extend(others);
    built
}
