//! Converts medication statements, administrations, requests and dispenses.

use schema_conversion::Moment;
use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::put_time;
use crate::source::{Source, absent, negates_all, no_known, prune_empty};
use crate::statement::dosage::{dosages, dose, times};
use crate::statement::observation::notes;
use crate::statement::{Statement, inner, parts};
use crate::xml::Element;

/// The codes of sections that list medications administered during an encounter.
const ADMINISTERED_SECTIONS: [&str; 2] = ["29549-3", "10185-7"];

/// Adds a medication.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let built = match () {
        () if !statement.is_event() => order(document, statement),
        () if ADMINISTERED_SECTIONS.contains(&statement.section) => {
            administration(document, statement)
        }
        () => medication_statement(document, statement),
    };
    let built = document.add(element, built);
    let mut all = vec![built];
    all.extend(inner(document, statement));
    all
}

/// Returns the product's code, falling back to its name.
pub(crate) fn product(source: &Source<'_>, holder: Option<&Element>) -> Value {
    let product = holder.and_then(|holder| holder.child("manufacturedProduct"));
    let matter = product.and_then(|product| {
        product.child("manufacturedMaterial").or_else(|| product.child("manufacturedLabeledDrug"))
    });
    let code = source.concept(matter.and_then(|matter| matter.child("code")));
    if !code.is_null() {
        return code;
    }
    match source.words(matter.and_then(|matter| matter.child("name"))) {
        Some(name) => json!({ "text": name }),
        None => Value::Null,
    }
}

fn medication(source: &Source<'_>, element: &Element) -> Value {
    let product = product(source, element.child("consumable"));
    if negates_all(element, &product) {
        return no_known("no-known-medications", "No known medications");
    }
    if !product.is_null() {
        return product;
    }
    match source.words(element.child("text")) {
        Some(words) => json!({ "text": words }),
        None => absent(element.at("consumable/manufacturedProduct/manufacturedMaterial/code")),
    }
}

fn state(element: &Element) -> &str {
    element.child("statusCode").and_then(|status| status.attribute("code")).unwrap_or_default()
}

/// Returns the indications of a statement.
pub(crate) fn reasons(source: &Source<'_>, element: &Element) -> Vec<Value> {
    let reasons = element.children("entryRelationship");
    let reasons = reasons.filter(|link| link.attribute("typeCode") == Some("RSON"));
    let reasons = reasons.filter_map(|link| link.child("observation"));
    let reasons = reasons
        .filter(|reason| !reason.has_template("22.4.53") && !reason.has_template("22.4.143"));
    let reasons = reasons.map(|reason| source.concept(reason.child("value")));
    reasons.filter(|reason| !reason.is_null()).collect()
}

/// Builds a `MedicationStatement`.
fn medication_statement<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Value {
    let element = statement.element;
    let (author, recorded_at) = document.recorder_and_time([Some(element), None]);
    let source = &document.source;
    let is_denied = element.attribute("negationInd") == Some("true");
    let medication = medication(source, element);
    let is_none = medication["coding"][0]["code"] == "no-known-medications";
    let mut resource = json!({
        "resourceType": "MedicationStatement",
        "identifier": source.identifiers(element),
        "status": if is_denied && !is_none { "not-taken" } else { course(document, element) },
        "medicationCodeableConcept": medication,
        "subject": document.person,
        "dateAsserted": recorded_at,
        "informationSource": author,
        "reasonCode": reasons(source, element),
        "dosage": dosages(document, element),
        "note": notes(source, element),
    });
    if let Some(when) = source.when(times(element).course) {
        when.put(&mut resource, "effective");
    }
    resource
}

/// Derives the status of a medication statement. Many senders mark every entry as completed once it
/// is written, so a `completed` entry gets its status from its end time.
fn course(document: &Document<'_>, element: &Element) -> &'static str {
    let source = &document.source;
    match state(element) {
        "active" => "active",
        "suspended" | "held" => "on-hold",
        "aborted" | "cancelled" => "stopped",
        "nullified" => "entered-in-error",
        "completed" => {
            let end = times(element).course.and_then(|course| course.child("high"));
            let ends_at = source.stated_at(end).map(|end| end > source.reading.received_at);
            match ends_at {
                Some(true) => "active",
                None if end.is_some_and(|end| end.attribute("nullFlavor").is_some()) => "unknown",
                Some(false) | None => "completed",
            }
        }
        _ => "unknown",
    }
}

/// Builds a `MedicationAdministration`.
fn administration<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Value {
    let element = statement.element;
    let performers: Vec<&'a Element> = element.children("performer").collect();
    let performers = performers.into_iter().map(|one| document.party(one).person);
    let performers: Vec<Value> = performers.filter(|person| !person.is_null()).collect();
    let source = &document.source;
    let status = match state(element) {
        _ if element.attribute("negationInd") == Some("true") => "not-done",
        "completed" => "completed",
        "active" => "in-progress",
        "suspended" | "held" => "on-hold",
        "aborted" | "cancelled" => "stopped",
        "nullified" => "entered-in-error",
        _ => "unknown",
    };
    let dosage = prune_empty(json!({
        "route": source.concept(element.child("routeCode")),
        "site": source.concept(element.child("approachSiteCode")),
        "dose": dose(source, element),
    }));
    // FHIR requires a dosage to have an amount.
    let dosage = if dosage["dose"].is_null() { Value::Null } else { dosage };
    let mut resource = json!({
        "resourceType": "MedicationAdministration",
        "identifier": source.identifiers(element),
        "status": status,
        "medicationCodeableConcept": medication(source, element),
        "subject": document.person,
        "performer": performers.iter().map(|one| json!({ "actor": one })).collect::<Vec<_>>(),
        "reasonCode": reasons(source, element),
        "dosage": dosage,
        "note": notes(source, element),
    });
    let course = times(element).course;
    match source.when(course) {
        Some(when) => when.put(&mut resource, "effective"),
        None => put_time(&mut resource, "effectiveDateTime", None, course),
    }
    resource
}

/// Builds a `MedicationRequest` for an ordered or planned medication.
fn order<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Value {
    let element = statement.element;
    let (requester, authored_on) = document.recorder_and_time([Some(element), statement.parent]);
    let source = &document.source;
    let status = match state(element) {
        "active" | "" | "new" => "active",
        "suspended" | "held" => "on-hold",
        "aborted" => "stopped",
        "cancelled" => "cancelled",
        "completed" => "completed",
        "nullified" => "entered-in-error",
        _ => "unknown",
    };
    let intent = match element.attribute("moodCode") {
        Some("PRMS" | "PRP") => "proposal",
        Some("RQO") => "order",
        _ if element.has_template("22.4.42") || element.has_template("22.4.120") => "plan",
        _ => "order",
    };
    let mut dosages = dosages(document, element);
    if let Some(course) = times(element).course {
        let bounds =
            match source.moment(Some(course)).filter(|_| course.attribute("value").is_some()) {
                Some(at) => json!({ "event": [at.to_fhir()] }),
                None => json!({ "repeat": { "boundsPeriod": source.period(Some(course)) } }),
            };
        set_timing_bounds(&mut dosages, &prune_empty(bounds));
    }
    let is_denied = element.attribute("negationInd") == Some("true");
    json!({
        "resourceType": "MedicationRequest",
        "identifier": source.identifiers(element),
        "status": status,
        "intent": intent,
        "doNotPerform": is_denied.then_some(true),
        "medicationCodeableConcept": medication(source, element),
        "subject": document.person,
        "authoredOn": authored_on,
        "requester": requester,
        "reasonCode": reasons(source, element),
        "dosageInstruction": dosages,
        "dispenseRequest": supply(source, element),
        "note": notes(source, element),
    })
}

/// Sets the period over which the doses are taken.
fn set_timing_bounds(dosages: &mut Vec<Value>, bounds: &Value) {
    let Some(bounds) = bounds.as_object() else { return };
    if dosages.is_empty() {
        dosages.push(json!({}));
    }
    for dosage in dosages {
        for (name, specified) in bounds {
            match specified.as_object() {
                Some(members) => {
                    for (member, value) in members {
                        dosage["timing"][name][member] = value.clone();
                    }
                }
                None => dosage["timing"][name] = specified.clone(),
            }
        }
    }
}

/// Builds the `dispenseRequest` from a supply order.
fn supply(source: &Source<'_>, element: &Element) -> Value {
    let supply = parts(element).find(|part| {
        &*part.name == "supply" && part.attribute("moodCode").is_some_and(|mood| mood != "EVN")
    });
    let Some(supply) = supply else { return Value::Null };
    // CDA counts all fills, whereas FHIR counts only the refills.
    let times = supply.child("repeatNumber").and_then(|one| one.attribute("value"));
    let repeats =
        times.and_then(|times| times.parse::<u32>().ok()).and_then(|all| all.checked_sub(1));
    prune_empty(json!({
        "validityPeriod": source.period(supply.child("effectiveTime")),
        "numberOfRepeatsAllowed": repeats,
        "quantity": source.quantity(supply.child("quantity")),
    }))
}

/// Adds a `MedicationDispense`.
pub(crate) fn dispense<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let performers: Vec<&'a Element> = element.children("performer").collect();
    let performers = performers.into_iter().map(|one| document.party(one).person_or_organization());
    let performers: Vec<Value> = performers.filter(|one| !one.is_null()).collect();
    let source = &document.source;
    let mut medication = product(source, element.child("product"));
    if let Some(parent) = statement.parent.filter(|_| medication.is_null()) {
        medication = product(source, parent.child("consumable"));
    }
    let status = match state(element) {
        "completed" => "completed",
        "active" => "in-progress",
        "aborted" | "cancelled" => "stopped",
        _ => "unknown",
    };
    let at = source.moment(element.child("effectiveTime")).map(Moment::to_fhir);
    let resource = json!({
        "resourceType": "MedicationDispense",
        "identifier": source.identifiers(element),
        "status": status,
        "medicationCodeableConcept":
            if medication.is_null() { absent(element.child("product")) } else { medication },
        "subject": document.person,
        "performer": performers.iter().map(|one| json!({ "actor": one })).collect::<Vec<_>>(),
        "quantity": source.quantity(element.child("quantity")),
        "whenHandedOver": at,
    });
    vec![document.add(element, resource)]
}
