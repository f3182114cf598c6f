//! `Encounter/{id}/$attend`: a video platform reports that a participant joined or left a virtual
//! visit.

use node_gateway::error::ApiError;
use schema_fhir::time::parse_instant;
use schema_fhir::visit::{Attendance, AttendanceChange, is_virtual};
use schema_fhir::{FhirError, Resource};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use serde_json::Value;

use crate::exchange::Exchange;
use crate::write::WriteResult;
use crate::write::patch::{Patch, patch};

/// Records an attendance event in the Encounter.
///
/// # Errors
///
/// Fails if the parameters are invalid or the Encounter cannot be patched.
pub async fn attend(
    exchange: &Exchange,
    id: &str,
    if_match: Option<u64>,
) -> Result<WriteResult, ApiError> {
    let parameters = Resource::parse(&exchange.body, &exchange.limits)?;
    let attendance = read(exchange, parameters.value())?;
    let key = ResourceKey { resource_type: "Encounter".to_owned(), id: id.to_owned() };
    patch(exchange, key, &Patch::Attendance(attendance), if_match).await
}

fn invalid_parameter(path: &str, reason: &str) -> FhirError {
    FhirError::new(ErrorCode::FhirStructure, path, reason).with_status(400)
}

fn read(exchange: &Exchange, parameters: &Value) -> Result<Attendance, FhirError> {
    let mut attendance =
        Attendance { who: None, change: AttendanceChange::Joined, at: exchange.received_at };
    let mut change = None;
    for (number, one) in parameters["parameter"].as_array().into_iter().flatten().enumerate() {
        let path = format!("Parameters.parameter[{number}]");
        match one["name"].as_str().unwrap_or_default() {
            "event" => {
                let event = one["valueCode"].as_str().or_else(|| one["valueString"].as_str());
                change = Some(match event {
                    Some("join") => AttendanceChange::Joined,
                    Some("leave") => AttendanceChange::Left,
                    Some("end") => AttendanceChange::Ended,
                    _ => return Err(invalid_parameter(&path, "event must be join, leave or end")),
                });
            }
            "participant" => {
                let reference = one["valueReference"]["reference"].as_str().unwrap_or_default();
                if reference.is_empty() {
                    return Err(invalid_parameter(
                        &path,
                        "participant must be a valueReference with a reference",
                    ));
                }
                // Any Patient reference is taken to mean the subject of the visit, regardless of
                // the id that the platform uses.
                let is_patient = reference.split('/').any(|part| part == "Patient");
                attendance.who = (!is_patient).then(|| reference.to_owned());
            }
            "at" => {
                let time = one["valueInstant"].as_str().or_else(|| one["valueDateTime"].as_str());
                let stated = time.and_then(parse_instant);
                attendance.at = stated
                    .ok_or_else(|| invalid_parameter(&path, "at must be a time with a UTC offset"))?
                    .at;
            }
            _ => {
                return Err(invalid_parameter(
                    &path,
                    "unknown parameter: $attend accepts event, participant and at",
                ));
            }
        }
    }
    attendance.change =
        change.ok_or_else(|| invalid_parameter("Parameters", "the event parameter is required"))?;
    Ok(attendance)
}

/// Returns the Encounter with an attendance event applied.
///
/// # Errors
/// Fails if the encounter is not a virtual visit or has had too many connections.
pub(crate) fn apply(encounter: &Value, event: &Attendance) -> Result<Value, FhirError> {
    if !is_virtual(encounter) {
        let reason = "$attend applies only to virtual visits (class VR)";
        return Err(
            FhirError::new(ErrorCode::FhirInteraction, "Encounter.class", reason).with_status(422)
        );
    }
    schema_fhir::visit::apply_attendance(encounter, event).ok_or_else(|| {
        let reason = "the visit had too many connections";
        FhirError::new(ErrorCode::EntityLimit, "Encounter.participant", reason)
    })
}
