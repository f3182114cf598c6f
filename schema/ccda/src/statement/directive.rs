//! Converts advance directives, which specify the care to give when the patient cannot decide.

use serde_json::{Value, json};

use crate::document::Document;
use crate::source::{absent, prune_empty, term};
use crate::statement::{Statement, inner};

/// Adds an advance directive as a `Consent`. It has no effect on access to the record.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let source = &document.source;
    let wish = element.child("value").map(|value| source.concept(Some(value))).unwrap_or_default();
    let verified = element.children("participant");
    let verified = verified.filter(|one| one.attribute("typeCode") == Some("VRF"));
    let verified = verified.map(|one| {
        prune_empty(json!({ "verified": true, "verificationDate": source.time(one.child("time")) }))
    });
    let file = element.at("reference/externalDocument/text");
    let file = file.map(|file| source.attachment(file)).unwrap_or_default();
    let status = match element.child("statusCode").and_then(|status| status.attribute("code")) {
        Some("nullified") => "entered-in-error",
        Some("aborted" | "cancelled") => "rejected",
        Some(_) | None => "active",
    };
    let time = element.child("effectiveTime");
    let period = source.period(time);
    let resource = json!({
        "resourceType": "Consent",
        "identifier": source.identifiers(element),
        "status": status,
        "scope": term("consentscope", "adr", "Advanced Care Directive"),
        "category": [source.concept_or_absent(element.child("code"))],
        "patient": document.person,
        "dateTime": source.time(time),
        "sourceAttachment": file,
        // The document does not name a legal basis.
        "policyRule": absent(None),
        "verification": verified.collect::<Vec<_>>(),
        "provision": prune_empty(json!({ "period": period, "code": [wish] })),
    });
    let mut built = vec![document.add(element, resource)];
    built.extend(inner(document, statement));
    built
}
