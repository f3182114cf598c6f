//! The supporting information of a claim: admission, discharge, onset, accident and notes.

use schema_conversion::{concept, text_concept};
use serde_json::{Value, json};

use super::Parts;
use super::diagnoses::composites;
use crate::codes::quantity;
use crate::context::{Context, Span};
use crate::find::{find_by_name, reference};
use crate::segment::Segment;
use crate::systems;

/// Claim dates that have no dedicated FHIR element: qualifier, category and display text.
const DATES: [(&str, &str, &str); 14] = [
    ("431", "onset", "Onset of the illness"),
    ("438", "onset", "Onset of similar symptoms"),
    ("454", "info", "First treatment"),
    ("453", "info", "Acute manifestation"),
    ("304", "info", "Last seen by the doctor"),
    ("455", "info", "Last X-ray"),
    ("484", "info", "Last menstrual period"),
    ("471", "info", "Prescription"),
    ("360", "employmentimpacted", "Disability"),
    ("314", "employmentimpacted", "Disability"),
    ("297", "employmentimpacted", "Last day of work"),
    ("296", "employmentimpacted", "Return to work"),
    ("444", "info", "First contact about the accident"),
    ("090", "info", "Report of the care began"),
];

/// Builds the `supportingInfo` entries, each with its sequence number.
pub(super) fn information(parts: &Parts<'_>, kind: &str) -> Vec<Value> {
    let mut found = Vec::new();
    if kind == "institutional" {
        bill(parts, &mut found);
    } else if let frequency @ ("6" | "7" | "8") = parts.clm.part(5, 3) {
        found.push(text_information("Claim frequency", json!(frequency)));
    }
    let record = reference(parts.head, "EA");
    if !record.is_empty() {
        let category = concept(systems::CARIN_INFORMATION, "medicalrecordnumber", "");
        found.push(json!({ "category": category, "valueString": record }));
    }
    for (qualifier, category, words) in DATES {
        if let Some(span) = parts.context.span_by_qualifier(parts.head, &[qualifier]) {
            let category = concept(systems::INFORMATION, category, "");
            let mut one = json!({ "category": category, "code": text_concept(words) });
            span.put("timing", &mut one);
            found.push(one);
        }
    }
    found.extend(occurrences(parts.context, parts.head));
    for segment in parts.head {
        match segment.name() {
            "NTE" => found.push(text_information("Note", json!(segment.at(2)))),
            "CR1" => found.extend(transport(segment)),
            "K3" => found.push(text_information("Note", json!(segment.at(1)))),
            "PWK" => {
                let category = concept(systems::INFORMATION, "attachment", "Attachment");
                let code =
                    text_concept(&format!("Report {}, sent by {}", segment.at(1), segment.at(2)));
                let number = segment.at(6);
                found.push(json!({ "category": category, "code": code, "valueString": number }));
            }
            _ => {}
        }
    }
    for (at, one) in found.iter_mut().enumerate() {
        one["sequence"] = json!(at + 1);
    }
    found
}

/// Adds the information specific to institutional claims: type of bill, admission and discharge.
fn bill(parts: &Parts<'_>, found: &mut Vec<Value>) {
    let context = parts.context;
    let coded = |category: &str, system: &str, code: &str| {
        let category = concept(systems::CARIN_INFORMATION, category, "");
        json!({ "category": category, "code": concept(system, code, "") })
    };
    let type_of_bill = format!("{}{}", parts.clm.part(5, 1), parts.clm.part(5, 3));
    found.push(coded("typeofbill", systems::TYPE_OF_BILL, &type_of_bill));
    let admitted = context.span_by_qualifier(parts.head, &["435"]);
    let discharged = context.span_by_qualifier(parts.head, &["096"]);
    if let Some(admitted) = admitted {
        let category = concept(systems::CARIN_INFORMATION, "admissionperiod", "");
        let start = admitted.start.to_fhir();
        let end = discharged.map(|span| span.start.to_fhir()).filter(|end| *end >= start);
        let period = json!({ "start": start, "end": end });
        found.push(json!({ "category": category, "timingPeriod": period }));
    }
    let Some(cl1) = find_by_name(parts.head, "CL1") else { return };
    for (category, system, code) in [
        ("admtype", systems::ADMISSION_TYPE, cl1.at(1)),
        ("pointoforigin", systems::POINT_OF_ORIGIN, cl1.at(2)),
        ("discharge-status", systems::DISCHARGE_STATUS, cl1.at(3)),
    ] {
        if !code.is_empty() {
            found.push(coded(category, system, code));
        }
    }
}

/// Returns ambulance transport information: patient weight, reason and distance.
fn transport(cr1: &Segment<'_>) -> Vec<Value> {
    let supporting_info = |category: &str, name: &str, value: Value| {
        let category = concept(systems::CARIN_INFORMATION, category, "");
        (!value.is_null()).then(|| json!({ "category": category, name: value }))
    };
    let quantity = |unit: usize| quantity(cr1.at(unit + 1), cr1.at(unit));
    let reason = cr1.at(4);
    let reason = if reason.is_empty() { Value::Null } else { json!(reason) };
    let found = [
        supporting_info("patientweight", "valueQuantity", quantity(1)),
        supporting_info("ambulancetransportreason", "valueString", reason),
        supporting_info("transportationdistance", "valueQuantity", quantity(5)),
    ];
    found.into_iter().flatten().collect()
}

/// Returns the institutional billing codes: occurrences, values, conditions and the
/// diagnosis-related group (DRG).
fn occurrences(context: &Context<'_>, segments: &[Segment<'_>]) -> Vec<Value> {
    let mut found = Vec::new();
    for (segment, position) in composites(segments) {
        let part = |component| segment.part(position, component);
        let code = part(2);
        let words = match part(1) {
            "DR" => {
                let category = concept(systems::CARIN_INFORMATION, "drg", "DRG");
                let code = concept(systems::DRG, code, "");
                found.push(json!({ "category": category, "code": code }));
                continue;
            }
            "BH" => "Occurrence",
            "BI" => "Occurrence span",
            "BE" => "Value",
            "BG" => "Condition",
            "TC" => "Treatment",
            _ => continue,
        };
        let mut one = text_information(&format!("{words} {code}"), Value::Null);
        if let Some(span) = context.span_of(part(3), part(4)) {
            span.put("timing", &mut one);
        }
        if !part(5).is_empty() {
            one["valueQuantity"] = quantity(part(5), "");
        }
        found.push(one);
    }
    found
}

fn text_information(words: &str, value: Value) -> Value {
    let category = concept(systems::INFORMATION, "info", "Information");
    json!({ "category": category, "code": text_concept(words), "valueString": value })
}

/// Returns the date and kind of an accident, from CLM11 and the accident date.
pub(super) fn accident(parts: &Parts<'_>) -> Value {
    let causes: Vec<&str> = parts.clm.parts(11).take(3).collect();
    let Some(Span { start, .. }) = parts.context.span_by_qualifier(parts.head, &["439"]) else {
        return Value::Null;
    };
    let kind = match () {
        () if causes.contains(&"AA") => concept(systems::INCIDENT, "MVA", "Motor vehicle accident"),
        () if causes.contains(&"EM") => concept(systems::INCIDENT, "WPA", "workplace accident"),
        () => Value::Null,
    };
    let state = parts.clm.part(11, 4);
    let location = (!state.is_empty()).then(|| json!({ "state": state }));
    json!({ "date": start.to_fhir_date(), "type": kind, "locationAddress": location })
}
