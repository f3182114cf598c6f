//! Converts immunisations, including those that were not given and the reason.

use serde_json::{Value, json};

use crate::document::Document;
use crate::measure::put_time;
use crate::source::{absent, negates_all, no_known, term};
use crate::statement::medication::{product, reasons};
use crate::statement::observation::notes;
use crate::statement::{Statement, inner, parts};
use crate::xml::Element;

/// Adds a vaccination.
pub(crate) fn read<'a>(document: &mut Document<'a>, statement: Statement<'a>) -> Vec<Value> {
    let element = statement.element;
    let (_, recorded_at) = document.recorder_and_time([Some(element), None]);
    let performers: Vec<&'a Element> = element.children("performer").collect();
    let performers = performers.into_iter().map(|one| document.party(one).person_or_organization());
    let performers = performers.filter(|one| !one.is_null()).map(
        |one| json!({ "function": term("v2-0443", "AP", "Administering Provider"), "actor": one }),
    );
    let performers: Vec<Value> = performers.collect();
    let maker = element.at("consumable/manufacturedProduct/manufacturerOrganization");
    let maker = maker.map(|maker| document.organization(maker)).unwrap_or_default();
    let source = &document.source;
    let matter = element.at("consumable/manufacturedProduct/manufacturedMaterial");
    let mut vaccine = product(source, element.child("consumable"));
    if negates_all(element, &vaccine) {
        vaccine = no_known("no-known-immunizations", "No known immunizations");
    }
    let is_denied = element.attribute("negationInd") == Some("true");
    let state = element.child("statusCode").and_then(|status| status.attribute("code"));
    let status = match state {
        _ if is_denied => "not-done",
        Some("completed") | None => "completed",
        Some("active") => "completed",
        Some("nullified") => "entered-in-error",
        Some(_) => "not-done",
    };
    let refusal = parts(element).find(|part| part.has_template("22.4.53"));
    let refusal = refusal.map(|part| source.concept(part.child("code"))).unwrap_or_default();
    let dose = element.child("repeatNumber").and_then(|number| number.attribute("value"));
    let dose = dose.and_then(|dose| dose.parse::<u32>().ok()).filter(|dose| *dose > 0);
    let expiry = matter.and_then(|matter| matter.child("expirationTime"));
    let expiry = source.moment(expiry).map(schema_conversion::Moment::to_fhir_date);
    let mut resource = json!({
        "resourceType": "Immunization",
        "identifier": source.identifiers(element),
        "status": status,
        "statusReason": refusal,
        "vaccineCode": if vaccine.is_null() {
            absent(matter.and_then(|matter| matter.child("code")))
        } else {
            vaccine
        },
        "patient": document.person,
        "recorded": recorded_at,
        "manufacturer": maker,
        "lotNumber": source.words(matter.and_then(|matter| matter.child("lotNumberText"))),
        "expirationDate": expiry,
        "site": source.concept(element.child("approachSiteCode")),
        "route": source.concept(element.child("routeCode")),
        "doseQuantity": source.quantity(element.child("doseQuantity")),
        "performer": performers,
        "reasonCode": reasons(source, element),
        "protocolApplied": [dose.map(|dose| json!({ "doseNumberPositiveInt": dose }))],
        "note": notes(source, element),
    });
    let time = element.child("effectiveTime");
    put_time(&mut resource, "occurrenceDateTime", source.time(time), time);
    let built = document.add(element, resource);
    let mut all = vec![built];
    all.extend(inner(document, statement));
    all
}
