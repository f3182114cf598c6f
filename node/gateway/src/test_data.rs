//! Keeps test and training data out of patient records. Input is test data if it is marked as such
//! or if its source's profile has `is_test`. It is rejected and quarantined, never dropped.
//!
//! | format | marker | checked in |
//! |---|---|---|
//! | HL7 v2 | MSH-11 | `schema_hl7::typed` |
//! | HL7 v2 | specimen role | `check_specimens` |
//! | X12 | ISA15 | `schema_x12::test_interchanges` |
//! | FHIR | `HTEST` in `meta.security` or `meta.tag` | `check_resource`, `check_bundle` |
//! | C-CDA, tables | `HTEST` as confidentiality code, or in a mapped resource | `Screen` |
//!
//! With `accept_test_data` the markers are ignored. `is_test` is an operator's setting for one
//! source and always applies.

use schema_fhir::{FhirError, Resource};
use schema_hl7::{Hl7Error, Message};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, EntityKind, SourceId};
use serde_json::Value;

use crate::context::Gateway;
use crate::error::ApiError;
use crate::identity;

/// The code system of `HTEST`: the current URI, the STU3 URI and the OID.
const ACT_REASON: [&str; 3] = [
    "http://terminology.hl7.org/CodeSystem/v3-ActReason",
    "http://hl7.org/fhir/v3/ActReason",
    "urn:oid:2.16.840.1.113883.5.8",
];
/// The roles of HL7 table 0369 that are not a patient's specimen: blind sample, calibrator,
/// electronic control, proficiency tests, control, replicate as a control, verifying calibrator.
const CONTROL_ROLES: [&str; 8] = ["B", "C", "E", "F", "O", "Q", "R", "V"];
/// The rejection reason for input that is marked as test data.
pub const MARKED: &str = "the input is marked as test data and is not recorded";

/// Returns the error (HTTP 422) that rejects test data at a position in the input.
pub fn rejection(place: &str, reason: &str) -> FhirError {
    FhirError::new(ErrorCode::FileNotProduction, place, reason).with_status(422)
}

/// Rejects all input of a source whose profile has `is_test`.
///
/// # Errors
/// Fails with `MED-FILE-009`, or if the profile cannot be read.
pub async fn check_source(gateway: &Gateway, source: &SourceId) -> Result<(), ApiError> {
    let knowledge = identity::knowledge(gateway).await?;
    if knowledge.sources.get(source.as_str()).is_some_and(|record| record.profile.is_test) {
        let reason = "the source is configured as a test system; its input is not recorded";
        return Err(rejection("", reason).into());
    }
    Ok(())
}

/// Rejects an HL7 v2 message with a control specimen (SPM-11, OBR-15.7, SAC-6.7).
///
/// # Errors
/// Fails with `MED-HL7-014`.
pub fn check_specimens(message: &Message) -> Result<(), Hl7Error> {
    let is_control = |code: String, system: String| {
        // A local code system may use these letters differently.
        CONTROL_ROLES.contains(&code.trim().to_ascii_uppercase().as_str())
            && (system.is_empty() || system.contains("0369") || code == "Q")
    };
    for segment in message.segments() {
        let field = match segment.name().as_str() {
            "SPM" => 11,
            "OBR" => 15,
            "SAC" => 6,
            _ => continue,
        };
        for role in segment.field(field).repetitions() {
            let part = |number: usize| match field {
                11 => role.component(number).value(),
                _ => role.component(7).subcomponent(number).value(),
            };
            if is_control(part(1), part(3)) || is_control(part(4), part(6)) {
                let reason = "the specimen is a control or calibrator; the message is not recorded";
                let position = segment.position().with_field(field);
                return Err(Hl7Error::new(ErrorCode::Hl7NotProduction, position, reason));
            }
        }
    }
    Ok(())
}

/// Returns whether a resource, or a Patient contained in it, has the `HTEST` label.
pub fn is_labelled(resource: &Value) -> bool {
    let mut contained = resource["contained"].as_array().into_iter().flatten();
    has_label(resource) || contained.any(|one| one["resourceType"] == "Patient" && has_label(one))
}

/// Returns whether a resource has the security label or the tag `HTEST`.
fn has_label(resource: &Value) -> bool {
    let lists = ["security", "tag"].into_iter().map(|name| &resource["meta"][name]);
    lists.filter_map(Value::as_array).flatten().any(|coding| {
        coding["code"] == "HTEST"
            && coding["system"].as_str().is_none_or(|system| ACT_REASON.contains(&system))
    })
}

/// Rejects a labelled resource that belongs to a patient or to a device, since device values reach
/// patient records. A resource that is already stored with the label can still be updated in the
/// same record.
///
/// # Errors
/// Fails with `MED-FILE-009`.
pub fn check_resource(
    gateway: &Gateway,
    owner: &EntityId,
    resource: &Resource,
    stored: Option<&(EntityId, Value)>,
) -> Result<(), FhirError> {
    let is_exempt = gateway.limits.accepts_test_data
        || owner.kind() == EntityKind::Facility
        || stored.is_some_and(|(entity, body)| entity == owner && is_labelled(body));
    if is_exempt || !is_labelled(resource.value()) {
        return Ok(());
    }
    Err(rejection(&format!("{}.meta", resource.resource_type()), MARKED))
}

/// Rejects a labelled Patient whose conditional create matched an existing record. The Patient
/// itself would not be written, but resources that refer to it would reach that record.
///
/// # Errors
/// Fails with `MED-FILE-009`.
pub fn check_found(gateway: &Gateway, sent: &Resource) -> Result<(), FhirError> {
    let is_test = sent.resource_type() == "Patient" && has_label(sent.value());
    if gateway.limits.accepts_test_data || !is_test {
        return Ok(());
    }
    Err(rejection("Patient.meta", MARKED))
}

/// Rejects an entire labelled bundle, because the label applies to every entry.
///
/// # Errors
/// Fails with `MED-FILE-009`.
pub fn check_bundle(accepts_test_data: bool, bundle: &Resource) -> Result<(), FhirError> {
    if accepts_test_data || !is_labelled(bundle.value()) {
        return Ok(());
    }
    Err(rejection("Bundle.meta", MARKED))
}
