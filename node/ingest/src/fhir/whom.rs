//! Resolves `Patient/id` in writes the way reads do: the id may be a key or an identifier. Stored
//! references use the key. An unknown patient is created under the name that was used, so that
//! messages may arrive in any order.

use std::collections::BTreeMap;

use actors_matching::identity::PatientIdentifier;
use actors_patient::command::WriteMode;
use actors_patient::matching::Intent;
use actors_store::Snapshot;
use schema_fhir::bundle::BundleEntry;
use schema_fhir::{FhirError, Resource};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use schema_types::patient::Identifier;

use super::exchange::Exchange;
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::http::request::pairs;
use crate::identity::{DescribedPatient, NameMatch, SEVERAL, patient_named};

/// The patient of a question; of who is not known there is nothing.
///
/// # Errors
/// `MED-PAT-002` when a name means several people.
pub(crate) async fn known_as(gateway: &Gateway, id: &str) -> Result<EntityId, ApiError> {
    let snapshot = gateway.runtime.snapshot().await?;
    known_in(gateway, &*snapshot, id).await
}

/// The same at one version of the store.
///
/// # Errors
/// As [`known_as`].
pub(crate) async fn known_in(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    id: &str,
) -> Result<EntityId, ApiError> {
    match patient_named(gateway, snapshot, id).await? {
        NameMatch::Somebody(patient) | NameMatch::Nobody(patient) => Ok(patient),
        NameMatch::Several(_) => Err(ApiError::new(ErrorCode::PatientAmbiguous, SEVERAL)),
    }
}

/// A resource that calls patients, and itself if it is one, by their own names; `None` when it does
/// already.
///
/// # Errors
/// `MED-PAT-002` when a name means several people, `MED-PAT-008` when a Patient describes somebody
/// else than the one whose number its id is.
pub(crate) async fn renamed(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (resource, mode): (&Resource, WriteMode),
) -> Result<Option<Resource>, ApiError> {
    let gateway = &exchange.gateway;
    let mut names = BTreeMap::new();
    for id in resource.patients_named() {
        let place = resource.resource_type();
        let patient = known_in(gateway, snapshot, &id).await;
        let patient = patient.map_err(|error| in_content(error, place, 422))?;
        if patient.key() != id {
            names.insert(id, patient.key().to_owned());
        }
    }
    let own_id = resource
        .id()
        .filter(|_| resource.resource_type() == "Patient" && matches!(mode, WriteMode::Update));
    let new_id = match own_id {
        Some(id) => Some(described(exchange, snapshot, (resource, id)).await?),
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

/// A refusal for what a resource says, with the place in it.
fn in_content(error: ApiError, place: &str, status: u16) -> ApiError {
    if error.code != ErrorCode::PatientAmbiguous {
        return error;
    }
    FhirError::new(error.code, place, error.message).with_status(status).into()
}

/// Whose record a Patient resource is. By number it leads to a person who is known already, unless
/// it describes somebody else: ids of other systems can look like numbers of this one.
async fn described(
    exchange: &Exchange,
    snapshot: &dyn Snapshot,
    (resource, id): (&Resource, &str),
) -> Result<EntityId, ApiError> {
    const PLACE: &str = "Patient.id";
    let patient = known_in(&exchange.gateway, snapshot, id).await;
    let patient = patient.map_err(|error| in_content(error, PLACE, 409))?;
    if patient.key() == id {
        return Ok(patient);
    }
    let described = DescribedPatient::of(resource.value());
    let carries_id = described.identifiers.iter().any(|one| one.value.expose() == id);
    let intent = if carries_id { Intent::Update } else { Intent::Reference };
    let selected = (&patient, intent);
    if described.verify((&exchange.gateway, snapshot), selected, &|_| false).await?.is_some() {
        return Err(mismatch(PLACE, "the id is the record number of another patient"));
    }
    Ok(patient)
}

/// Whether an entry is a Patient that was refused because its id means another person here, or
/// because it is test data.
pub(crate) fn is_of_a_stranger(entry: &BundleEntry, refusal: &ApiError) -> bool {
    entry.resource_type() == Some("Patient")
        && matches!(
            refusal.code,
            ErrorCode::PatientMismatch | ErrorCode::PatientAmbiguous | ErrorCode::FileNotProduction
        )
}

/// The refusal of what a bundle says of such a Patient: it would end up in the wrong record.
pub(crate) fn about_a_stranger(index: usize) -> ApiError {
    let place = format!("Bundle.entry[{index}]");
    let reason = "it refers to a Patient of the bundle that was refused";
    FhirError::new(ErrorCode::FhirReference, &place, reason).into()
}

/// Rejects a Patient resource that contradicts the record which its condition found (ID-1): the
/// condition may name a placeholder, a relative's insurance number or a common name.
///
/// # Errors
/// `MED-PAT-008`, or why the store cannot be read.
pub(super) async fn check_condition(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    (id, condition): (&str, &str),
    (resource, intent): (&Resource, Intent),
) -> Result<(), ApiError> {
    if resource.resource_type() != "Patient" {
        return Ok(());
    }
    let stated = pairs(condition)?;
    let tokens = stated.iter().filter(|(name, _)| name.starts_with("identifier"));
    let values: Vec<&str> = tokens.flat_map(|(_, token)| token.split([',', '|'])).collect();
    let selected = (&gateway.patient(id), intent);
    let described = DescribedPatient::of(resource.value());
    let selects = |value: &str| values.contains(&value);
    match described.verify((gateway, snapshot), selected, &selects).await? {
        Some(conflict) => Err(mismatch("Patient", conflict.reason())),
        None => Ok(()),
    }
}

/// Whether a condition selects a patient by nothing but placeholders, such as the SSN 999-99-9999.
pub(super) fn names_placeholder((resource_type, condition): (&str, &str)) -> bool {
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
