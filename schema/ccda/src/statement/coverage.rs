//! Converts payers and insurance policies to `Coverage` resources.

use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{absent, prune_empty};
use crate::statement::{Statement, parts};
use crate::xml::Element;

/// Adds the policies of a patient.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let mut built = Vec::new();
    let policies: Vec<&'a Element> = parts(element).filter(|part| &*part.name == "act").collect();
    for policy in policies {
        built.push(read_policy(document, policy));
    }
    built
}

fn read_policy<'a>(document: &mut Document<'a>, policy: &'a Element) -> Value {
    let role_code = |one: &Element| {
        let code = one.at("assignedEntity/code").and_then(|code| code.attribute("code"));
        code.unwrap_or_default().to_owned()
    };
    let performers: Vec<&'a Element> = policy.children("performer").collect();
    let payer =
        performers.iter().find(|one| role_code(one) == "PAYOR" || one.has_template("22.4.87"));
    let payer = payer.or_else(|| performers.iter().find(|one| role_code(one) != "GUAR")).copied();
    let payor = payer.map(|payer| document.party(payer).organization).unwrap_or_default();
    let role = |kind: &str| {
        let found =
            policy.children("participant").find(|one| one.attribute("typeCode") == Some(kind));
        found.map(|one| (one, one.child("participantRole")))
    };
    let covered = role("COV");
    let holder = role("HLD").and_then(|(_, role)| role);
    let number = |role: Option<&Element>| {
        let ids = role.into_iter().flat_map(|role| role.children("id"));
        ids.filter_map(|id| id.attribute("extension")).next().map(str::to_owned)
    };
    let member = number(covered.and_then(|(_, role)| role));
    let source = &document.source;
    let time = covered.and_then(|(one, _)| one.child("time"));
    let relation = covered.and_then(|(_, role)| role?.child("code"));
    let order = policy.child("sequenceNumber").and_then(|number| number.attribute("value"));
    let order = order.and_then(|order| order.parse::<u32>().ok()).filter(|order| *order > 0);
    let group = policy.children("id").find_map(|id| id.attribute("extension"));
    let group = group.map(|group| {
        json!({ "type": crate::source::term("coverage-class", "group", "Group"), "value": group })
    });
    let resource = json!({
        "resourceType": "Coverage",
        "identifier": source.identifiers(policy),
        "status": "active",
        "type": source.concept(policy.child("code")),
        "subscriberId": number(holder).or(member),
        "beneficiary": document.person,
        "relationship": source.concept(relation),
        "period": source.period(time),
        "payor": [if payor.is_null() { absent(payer) } else { payor }],
        "class": [group],
        "order": order,
    });
    document.add(policy, prune_empty(resource))
}
