//! Converts care teams and communications.

use serde_json::{Value, json};

use crate::document::Document;
use crate::source::prune_empty;
use crate::statement::{Statement, parts};
use crate::xml::Element;

/// Adds a care team.
pub(crate) fn team<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let members: Vec<&'a Element> = parts(element).collect();
    let mut participants = Vec::new();
    for member in members {
        let time = member.child("effectiveTime");
        for performer in member.children("performer") {
            participants.push(participant(document, performer, time));
        }
    }
    participants.retain(|participant| !participant.is_null());
    let source = &document.source;
    let status = match element.child("statusCode").and_then(|status| status.attribute("code")) {
        Some("active") => "active",
        Some("completed") => "inactive",
        Some("suspended" | "held") => "suspended",
        Some("nullified") => "entered-in-error",
        Some(_) | None => "active",
    };
    let resource = json!({
        "resourceType": "CareTeam",
        "identifier": source.identifiers(element),
        "status": status,
        "name": source.words(element.at("code/originalText")),
        "subject": document.person,
        "period": source.period(element.child("effectiveTime")),
        "participant": participants,
    });
    vec![document.add(element, resource)]
}

fn participant<'a>(
    document: &mut Document<'a>,
    performer: &'a Element,
    time: Option<&'a Element>,
) -> Value {
    let member = document.party(performer).person_or_organization();
    if member.is_null() {
        return Value::Null;
    }
    let source = &document.source;
    let role = source.concept(performer.child("functionCode"));
    let role =
        if role.is_null() { source.concept(performer.at("assignedEntity/code")) } else { role };
    prune_empty(json!({
        "role": [role],
        "member": member,
        "period": source.period(performer.child("time").or(time)),
    }))
}

/// Adds the care team in the header, which consists of the performers of the documented service
/// event.
pub(crate) fn add_header_team<'a>(document: &mut Document<'a>, event: &'a Element) {
    let performers: Vec<&'a Element> = event.children("performer").collect();
    let mut participants = Vec::new();
    for performer in performers {
        participants.push(participant(document, performer, None));
    }
    participants.retain(|participant| !participant.is_null());
    if participants.is_empty() {
        return;
    }
    let resource = json!({
        "resourceType": "CareTeam",
        "status": "active",
        "subject": document.person,
        "participant": participants,
    });
    // Each document describes the same team as it was at the time, so all documents about a patient
    // use the same `DraftName` and update one resource.
    let name = document.own_name("care-team");
    document.add_as(name, event, resource);
}

/// Adds a `Communication`.
pub(crate) fn add_communication<'a>(
    document: &mut Document<'a>,
    statement: Statement<'a>,
) -> Vec<Value> {
    let element = statement.element;
    let (sender, _) = document.recorder_and_time([Some(element), None]);
    let receivers: Vec<&'a Element> = element.children("participant").collect();
    let receivers = receivers.into_iter().map(|one| document.party(one).person_or_organization());
    let receivers: Vec<Value> = receivers.filter(|one| !one.is_null()).collect();
    let source = &document.source;
    let words = source.words(element.child("text"));
    let resource = json!({
        "resourceType": "Communication",
        "identifier": source.identifiers(element),
        "status": "completed",
        "topic": source.concept(element.child("code")),
        "subject": document.person,
        "sent": source.time(element.child("effectiveTime")),
        "recipient": receivers,
        "sender": sender,
        "payload": [words.map(|words| json!({ "contentString": words }))],
    });
    vec![document.add(element, resource)]
}
