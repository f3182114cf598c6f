//! HI segments: the diagnoses and procedures of an encounter.

use schema_conversion::{coding, concept};
use serde_json::{Value, json};

use crate::codes;
use crate::context::Context;
use crate::segment::Segment;
use crate::systems;

/// Returns the diagnoses and procedures, each with its sequence number.
pub(crate) fn diagnoses(
    context: &Context<'_>,
    segments: &[Segment<'_>],
    kind: &str,
) -> (Vec<Value>, Vec<Value>) {
    let (mut diagnoses, mut procedures): (Vec<Value>, Vec<Value>) = (Vec::new(), Vec::new());
    for (segment, position) in composites(segments) {
        let part = |component| segment.part(position, component);
        let (qualifier, code) = (part(1), part(2));
        if code.is_empty() {
            continue;
        }
        if let Some((system, name, display)) = diagnosis_type(qualifier, kind) {
            let diagnosis = codes::diagnosis(qualifier, code);
            let type_ = concept(system, name, display);
            // Some guides name the same diagnosis in two segments.
            let is_known = diagnoses
                .iter()
                .any(|one| one["diagnosisCodeableConcept"] == diagnosis && one["type"][0] == type_);
            if !is_known {
                diagnoses.push(json!({
                    "sequence": diagnoses.len() + 1,
                    "diagnosisCodeableConcept": diagnosis,
                    "type": [type_],
                    "onAdmission": on_admission(part(9)),
                }));
            }
        } else if let Some(type_) = procedure_type(qualifier) {
            let date = context.span_of(part(3), part(4)).map(|span| span.start.to_fhir_date());
            procedures.push(json!({
                "sequence": procedures.len() + 1,
                "type": [type_],
                "date": date,
                "procedureCodeableConcept": codes::procedure(qualifier, code),
            }));
        }
    }
    (diagnoses, procedures)
}

/// Iterates over the composite elements of all HI segments.
pub(super) fn composites<'a>(
    segments: &'a [Segment<'a>],
) -> impl Iterator<Item = (&'a Segment<'a>, usize)> {
    let segments = segments.iter().filter(|segment| segment.name() == "HI");
    segments.flat_map(|segment| (1..=segment.length().min(12)).map(move |at| (segment, at)))
}

fn diagnosis_type(
    qualifier: &str,
    kind: &str,
) -> Option<(&'static str, &'static str, &'static str)> {
    let carin = systems::CARIN_DIAGNOSIS_TYPE;
    Some(match qualifier {
        "BK" | "ABK" => (systems::DIAGNOSIS_TYPE, "principal", "Principal Diagnosis"),
        "BJ" | "ABJ" => (systems::DIAGNOSIS_TYPE, "admitting", "Admitting Diagnosis"),
        "BF" | "ABF" if kind == "institutional" => (carin, "other", "Other"),
        "BF" | "ABF" => (carin, "secondary", "Secondary"),
        "BN" | "ABN" => (carin, "externalcauseofinjury", "External Cause of Injury"),
        "PR" | "APR" | "ZZ" => (carin, "patientreasonforvisit", "Patient Reason for Visit"),
        _ => return None,
    })
}

fn on_admission(code: &str) -> Value {
    let (plain, display) = match code {
        "" => return Value::Null,
        "Y" => ("y", "Yes"),
        "N" => ("n", "No"),
        "U" => ("u", "Unknown"),
        "W" => ("w", "Undetermined"),
        _ => return concept(systems::NUBC_ON_ADMISSION, code, ""),
    };
    json!({ "coding": [
        coding(systems::ON_ADMISSION, plain, display),
        coding(systems::NUBC_ON_ADMISSION, code, ""),
    ] })
}

fn procedure_type(qualifier: &str) -> Option<Value> {
    Some(match qualifier {
        "BR" | "BBR" | "BP" => concept(systems::PROCEDURE_TYPE, "primary", "Primary procedure"),
        "BQ" | "BBQ" | "BO" => concept(systems::PROCEDURE_TYPE, "secondary", "Secondary procedure"),
        _ => return None,
    })
}
