//! Resolves `Patient/id` in writes the same way as in reads: the id may be a record key or an
//! identifier. Stored references use the key. An unknown patient is created under the id that was
//! used, so that messages may arrive in any order.

use std::collections::BTreeMap;

use actors_matching::identity::PatientIdentifier;
use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_store::Snapshot;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::{
    AMBIGUOUS_IDENTIFIER, DescribedPatient, NameMatch, resolve_patient_name,
};
use node_gateway::query_string::pairs;
use schema_fhir::bundle::BundleEntry;
use schema_fhir::{FhirError, Resource};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::Identifier;

use crate::exchange::Exchange;

/// Resolves a patient id to a record. An unknown id resolves to an empty record.
///
/// # Errors
/// Returns `MED-PAT-002` if the id matches several patients.
pub async fn resolve_patient_id(gateway: &Gateway, id: &str) -> Result<EntityId, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    resolve_patient_id_in(gateway, &*snapshot, id).await
}

/// Resolves a patient id to a record, using the given snapshot.
///
/// # Errors
/// See [`resolve_patient_id`].
pub(crate) async fn resolve_patient_id_in(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    id: &str,
) -> Result<EntityId, ApiError> {
    match resolve_patient_name(gateway, snapshot, id).await? {
        NameMatch::Found(patient) | NameMatch::NotFound(patient) => Ok(patient),
        NameMatch::Several(_) => {
            Err(ApiError::new(ErrorCode::PatientAmbiguous, AMBIGUOUS_IDENTIFIER))
        }
    }
}

/// Returns a copy of a resource in which patient references, and the id of a Patient, use record
/// keys. Returns `None` if they already do.
///
/// # Errors
/// Returns `MED-PAT-002` if an id matches several patients, and `MED-PAT-008` if a Patient's id is
/// the record number of a different patient than the one it describes.
pub(crate) async fn with_patient_keys(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    resource: &Resource,
    mode: WriteMode,
) -> Result<Option<Resource>, ApiError> {
    let gateway = &exchange.gateway;
    let mut names = BTreeMap::new();
    for id in resource.referenced_patient_ids() {
        let place = resource.resource_type();
        let patient = resolve_patient_id_in(gateway, snapshot, &id).await;
        let patient = patient.map_err(|error| in_content(error, place, 422))?;
        if patient.key() != id {
            names.insert(id, patient.key().to_owned());
        }
    }
    let own_id = resource
        .id()
        .filter(|_| resource.resource_type() == "Patient" && matches!(mode, WriteMode::Update));
    let new_id = match own_id {
        Some(id) => Some(record_of_patient_resource(exchange, snapshot, resource, id).await?),
        None => None,
    };
    let new_id = new_id.filter(|patient| Some(patient.key()) != own_id);
    if names.is_empty() && new_id.is_none() {
        return Ok(None);
    }
    let mut renamed = resource.clone();
    renamed.rename_patients(&names);
    if let Some(patient) = new_id {
        renamed.set_id(patient.key());
    }
    Ok(Some(renamed))
}

/// Adds a path and a status to an ambiguous-patient error caused by the content of a resource.
fn in_content(error: ApiError, place: &str, status: u16) -> ApiError {
    if error.code != ErrorCode::PatientAmbiguous {
        return error;
    }
    FhirError::new(error.code, place, error.message).with_status(status).into()
}

/// Returns the record that a Patient resource belongs to. An id that is a record number resolves to
/// the existing patient, unless the resource describes a different person: ids from other systems
/// can look like local record numbers.
async fn record_of_patient_resource(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    resource: &Resource,
    id: &str,
) -> Result<EntityId, ApiError> {
    const PLACE: &str = "Patient.id";
    let patient = resolve_patient_id_in(&exchange.gateway, snapshot, id).await;
    let patient = patient.map_err(|error| in_content(error, PLACE, 409))?;
    if patient.key() == id {
        return Ok(patient);
    }
    let described = DescribedPatient::of(resource.value());
    let carries_id = described.identifiers.iter().any(|one| one.value.expose() == id);
    let intent = if carries_id { Intent::Update } else { Intent::Reference };
    if described.verify(&exchange.gateway, snapshot, &patient, intent, &|_| false).await?.is_some()
    {
        return Err(mismatch(PLACE, "the id is the record number of another patient"));
    }
    Ok(patient)
}

/// Returns whether an entry is a Patient that was rejected because its id belongs to another person
/// here, or because it is test data.
pub(crate) fn is_rejected_patient(entry: &BundleEntry, refusal: &ApiError) -> bool {
    entry.resource_type() == Some("Patient")
        && matches!(
            refusal.code,
            ErrorCode::PatientMismatch | ErrorCode::PatientAmbiguous | ErrorCode::FileNotProduction
        )
}

/// Returns the error for an entry that refers to a rejected Patient. Storing the entry would put it
/// in the wrong record.
pub(crate) fn rejected_patient_error(index: usize) -> ApiError {
    let place = format!("Bundle.entry[{index}]");
    let reason = "the entry refers to a Patient in the bundle that was rejected";
    FhirError::new(ErrorCode::FhirReference, &place, reason).into()
}

/// Rejects a Patient resource that contradicts the record that its condition matched (ID-1). A
/// condition can match the wrong person, for example by a placeholder value, a relative's insurance
/// number or a common name.
///
/// # Errors
/// Returns `MED-PAT-008` on a contradiction. Also fails if the store cannot be read.
pub(crate) async fn check_condition(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    id: &str,
    condition: &str,
    resource: &Resource,
    intent: Intent,
) -> Result<(), ApiError> {
    if resource.resource_type() != "Patient" {
        return Ok(());
    }
    let stated = pairs(condition)?;
    let tokens = stated.iter().filter(|(name, _)| name.starts_with("identifier"));
    let values: Vec<&str> = tokens.flat_map(|(_, token)| token.split([',', '|'])).collect();
    let patient = gateway.patient(id);
    let described = DescribedPatient::of(resource.value());
    let selects = |value: &str| values.contains(&value);
    match described.verify(gateway, snapshot, &patient, intent, &selects).await? {
        Some(conflict) => Err(mismatch("Patient", conflict.reason())),
        None => Ok(()),
    }
}

/// Returns whether a condition selects a patient only by placeholder identifiers, such as the SSN
/// 999-99-9999.
pub(crate) fn has_only_placeholders(resource_type: &str, condition: &str) -> bool {
    let is_placeholder = |(name, token): &(String, String)| {
        let (system, value) = token.split_once('|').unwrap_or(("", token));
        let (system, value) = (system.to_owned(), value.to_owned().into());
        let identifier = Identifier { system, value, type_code: String::new() };
        name == "identifier" && PatientIdentifier::new(&identifier, String::new()).is_placeholder()
    };
    resource_type == "Patient" && pairs(condition).is_ok_and(|all| all.iter().all(is_placeholder))
}

fn mismatch(place: &str, reason: &str) -> ApiError {
    FhirError::new(ErrorCode::PatientMismatch, place, reason).with_status(409).into()
}
