//! Converts procedures, including those that were not performed.

use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::put_time;
use crate::source::{Source, negates_all, no_known};
use crate::statement::medication::reasons;
use crate::statement::observation::notes;
use crate::statement::{Statement, device, inner};
use crate::xml::Element;

/// Adds a procedure.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    if &*element.name == "observation" {
        return crate::statement::observation::read(document, statement);
    }
    let (recorder, _) = document.recorder_and_time([Some(element), None]);
    let performers: Vec<&'a Element> = element.children("performer").collect();
    let performers = performers.into_iter().map(|one| document.party(one).person_or_organization());
    let performers = performers.filter(|one| !one.is_null()).map(|one| json!({ "actor": one }));
    let performers: Vec<Value> = performers.collect();
    let is_denied = element.attribute("negationInd") == Some("true");
    let (mut devices, mut location) = (Vec::new(), Value::Null);
    for participant in element.children("participant") {
        let Some(role) = participant.child("participantRole") else { continue };
        match participant.attribute("typeCode") {
            Some("LOC") if location.is_null() => location = document.add_location(role),
            Some("DEV" | "PRD") if !is_denied => devices.push(device::device(document, role)),
            Some(_) | None => {}
        }
    }
    devices.retain(|device| !device.is_null());
    let parts = inner(document, statement);
    let source = &document.source;
    let mut what = code(source, element);
    if negates_all(element, &what) {
        what = no_known("no-known-procedures", "No known procedures");
    }
    let state = element.child("statusCode").and_then(|status| status.attribute("code"));
    let status = match state {
        _ if is_denied => "not-done",
        Some("completed") => "completed",
        Some("active") => "in-progress",
        Some("aborted") => "stopped",
        Some("cancelled") => "not-done",
        Some("suspended" | "held") => "on-hold",
        Some("new") => "preparation",
        Some("nullified") => "entered-in-error",
        Some(_) | None => "unknown",
    };
    let sites = element.children("targetSiteCode").map(|site| source.concept(Some(site)));
    let mut resource = json!({
        "resourceType": "Procedure",
        "identifier": source.identifiers(element),
        "status": status,
        "code": what,
        "subject": document.person,
        "recorder": recorder,
        "performer": performers,
        "location": location,
        "reasonCode": reasons(source, element),
        "bodySite": sites.collect::<Vec<_>>(),
        "focalDevice": devices.iter().map(|one| json!({ "manipulated": one })).collect::<Vec<_>>(),
        "note": notes(source, element),
    });
    let time = element.child("effectiveTime");
    match source.when(time) {
        Some(when) => when.put(&mut resource, "performed"),
        None => put_time(&mut resource, "performedDateTime", None, time),
    }
    let mut built = vec![document.add(element, resource)];
    built.extend(parts);
    built
}

/// Returns the procedure's code, falling back to its text.
pub(crate) fn code(source: &Source<'_>, element: &Element) -> Value {
    let code = source.concept(element.child("code"));
    if !code.is_null() {
        return code;
    }
    match source.words(element.child("text")) {
        Some(words) => json!({ "text": words }),
        None => source.concept_or_absent(element.child("code")),
    }
}
