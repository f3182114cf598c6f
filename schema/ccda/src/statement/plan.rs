//! Converts planned care: requests, orders, planned encounters and goals.

use schema_conversion::Moment;
use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{absent, prune_empty, term};
use crate::statement::medication::{product, reasons};
use crate::statement::observation::notes;
use crate::statement::procedure::code;
use crate::statement::{Statement, inner, parts};
use crate::xml::Element;

fn state(element: &Element) -> &'static str {
    match element.child("statusCode").and_then(|status| status.attribute("code")) {
        Some("active" | "new") | None => "active",
        Some("completed") => "completed",
        Some("suspended" | "held") => "on-hold",
        Some("aborted" | "cancelled") => "revoked",
        Some("nullified") => "entered-in-error",
        Some(_) => "unknown",
    }
}

fn intent(element: &Element) -> &'static str {
    match element.attribute("moodCode") {
        Some("RQO") => "order",
        Some("PRP") => "proposal",
        Some(_) | None => "plan",
    }
}

/// Adds a planned or ordered activity.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    match &*element.name {
        "encounter" => return crate::statement::visit::read(document, statement),
        "supply" => return supply(document, statement),
        "substanceAdministration" => {
            return crate::statement::medication::read(document, statement);
        }
        _ => {}
    }
    let (requester, authored_on) = document.recorder_and_time([Some(element), statement.parent]);
    let performers: Vec<&'a Element> = element.children("performer").collect();
    let performers = performers.into_iter().map(|one| document.party(one).person_or_organization());
    let performers: Vec<Value> = performers.filter(|one| !one.is_null()).collect();
    let parts = inner(document, statement);
    let source = &document.source;
    let is_advice = element.has_template("22.4.20");
    let advice = source.words(element.child("text")).filter(|_| is_advice);
    let mut resource = json!({
        "resourceType": "ServiceRequest",
        "identifier": source.identifiers(element),
        "status": state(element),
        "intent": intent(element),
        "priority": priority(element),
        "code": code(source, element),
        "subject": document.person,
        "authoredOn": authored_on,
        "requester": requester,
        "performer": performers,
        "reasonCode": reasons(source, element),
        "bodySite": [source.concept(element.child("targetSiteCode"))],
        "note": notes(source, element),
        "patientInstruction": advice,
        "doNotPerform": (element.attribute("negationInd") == Some("true")).then_some(true),
    });
    if let Some(when) = source.when(element.child("effectiveTime")) {
        when.put(&mut resource, "occurrence");
    }
    let mut built = vec![document.add(element, resource)];
    built.extend(parts);
    built
}

fn priority(element: &Element) -> Option<&'static str> {
    match element.child("priorityCode")?.attribute("code")? {
        "R" => Some("routine"),
        "UR" => Some("urgent"),
        "A" => Some("asap"),
        "S" | "EM" => Some("stat"),
        _ => None,
    }
}

/// Adds a planned supply as a `DeviceRequest`.
fn supply<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let (requester, authored_on) = document.recorder_and_time([Some(element), statement.parent]);
    let mut parts = inner(document, statement);
    let source = &document.source;
    let mut product = product(source, element.child("product"));
    if product.is_null() {
        let device = element
            .children("participant")
            .filter_map(|one| one.at("participantRole/playingDevice"));
        product =
            device.map(|device| source.concept(device.child("code"))).next().unwrap_or_default();
    }
    let mut resource = json!({
        "resourceType": "DeviceRequest",
        "identifier": source.identifiers(element),
        "status": state(element),
        "intent": intent(element),
        "codeCodeableConcept":
            if product.is_null() { absent(element.child("product")) } else { product },
        "subject": document.person,
        "authoredOn": authored_on,
        "requester": requester,
        "reasonCode": reasons(source, element),
        "note": notes(source, element),
    });
    if let Some(when) = source.when(element.child("effectiveTime")) {
        when.put(&mut resource, "occurrence");
    }
    parts.insert(0, document.add(element, resource));
    parts
}

/// Adds a goal.
pub(crate) fn goal<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let (author, _) = document.recorder_and_time([Some(element), None]);
    let mut milestones = inner(document, statement);
    let source = &document.source;
    let status = match element.child("statusCode").and_then(|status| status.attribute("code")) {
        Some("active") | None => "active",
        Some("completed") => "completed",
        Some("aborted" | "cancelled") => "cancelled",
        Some("suspended" | "held") => "on-hold",
        Some("nullified") => "entered-in-error",
        Some(_) => "proposed",
    };
    let measure = source.concept(element.child("code"));
    let value = element.child("value").and_then(|value| source.value(value));
    let words = source.words(element.child("text"));
    let text = match &value {
        Some(("String", text)) => text.as_str().map(str::to_owned),
        Some(_) | None => None,
    };
    let description = match text.or(words) {
        Some(words) => json!({ "text": words }),
        None => code(source, element),
    };
    let time = element.child("effectiveTime");
    let (low, due) = time.map(|time| source.ends(time)).unwrap_or_default();
    let start = low.or_else(|| source.moment(time).filter(|_| due.is_none()));
    let mut target = json!({ "dueDate": due.map(Moment::to_fhir_date) });
    if let Some((
        kind @ ("Quantity" | "Range" | "CodeableConcept" | "Boolean" | "Integer" | "Ratio"),
        value,
    )) = value
        && !measure.is_null()
    {
        target["measure"] = measure;
        target[format!("detail{kind}")] = value;
    }
    let priority = parts(element).find(|part| part.has_template("22.4.143"));
    let priority = priority.and_then(|part| part.child("value")?.attribute("code"));
    let priority = match priority {
        Some("394849002") => term("goal-priority", "high-priority", "High Priority"),
        Some("394848005" | "1260393006") => {
            term("goal-priority", "medium-priority", "Medium Priority")
        }
        Some("441808003") => term("goal-priority", "low-priority", "Low Priority"),
        Some(_) | None => Value::Null,
    };
    let resource = json!({
        "resourceType": "Goal",
        "identifier": source.identifiers(element),
        "lifecycleStatus": status,
        "priority": priority,
        "description": description,
        "subject": document.person,
        "startDate": start.map(Moment::to_fhir_date),
        "target": [prune_empty(target)],
        "expressedBy": author,
        "note": notes(source, element),
    });
    milestones.insert(0, document.add(element, resource));
    milestones
}
