//! Determines which entity owns a resource: its patient, its device, or the directory entity that
//! stores the non-patient resources of its type. A patient who has so far only been referenced is a
//! valid owner, because messages may arrive in any order.

use actors_patient::Patient;
use actors_patient::matching::Contradiction;
use actors_patient::state::has_person;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use node_gateway::context::Gateway;
use node_gateway::error::ApiError;
use node_gateway::identity::DescribedPatient;
use node_gateway::merged;
use schema_fhir::extract::{contained_subject, unresolvable_subject};
use schema_fhir::{FhirError, FhirFacts, Reference, Resource};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use crate::linked;
use crate::linked::types::is_patient_optional;

/// The elements by which a resource references its patient.
pub(crate) const SUBJECT_MEMBERS: [&str; 4] = ["subject", "patient", "beneficiary", "for"];

/// The reason why the owner of a resource cannot be determined.
pub(crate) enum OwnerError {
    /// The content of the resource is invalid.
    Problem(FhirError),
    /// The store cannot be read.
    Store(SubmitError),
}

impl From<SubmitError> for OwnerError {
    fn from(error: SubmitError) -> Self {
        Self::Store(error)
    }
}

impl From<OwnerError> for ApiError {
    fn from(error: OwnerError) -> Self {
        match error {
            OwnerError::Problem(problem) => problem.into(),
            OwnerError::Store(error) => error.into(),
        }
    }
}

/// Returns the entity that owns a resource. `facts.id` must be set. `expected` is the patient of a
/// resource without a subject, as derived from other entries of the same request.
pub(crate) async fn determine_owner(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    facts: &FhirFacts,
    resource: &Resource,
    expected: Option<&EntityId>,
) -> Result<EntityId, OwnerError> {
    let id = facts.id.as_deref().unwrap_or_default();
    match facts.resource_type {
        "Patient" => return Ok(gateway.patient(id)),
        of if linked::TYPES.contains(&of) => {
            return Ok(linked::owner(gateway, snapshot, resource.value(), expected)
                .boxed()
                .await?);
        }
        _ => {}
    }
    let is_somebodys = !is_patient_optional(facts.resource_type);
    if let Some(problem) = unresolvable_subject(resource).filter(|_| is_somebodys) {
        return Err(OwnerError::Problem(problem));
    }
    if let Some(reference) = &facts.patient_reference
        && let Some(patient) = patient_of(gateway, snapshot, facts, reference).await?
    {
        check_identifier(gateway, snapshot, facts, resource.value(), &patient).await?;
        return Ok(patient);
    }
    if let Some(person) = contained_subject(resource).filter(|_| is_somebodys)
        && let Some(patient) = find_described_patient(gateway, snapshot, facts, person).await?
    {
        return Ok(patient);
    }
    if facts.resource_type == "Observation"
        && let Some(device) = device_of(facts, resource.value())
    {
        return Ok(gateway.device(&device));
    }
    if linked::is_filed(facts.resource_type) {
        return Ok(linked::owner(gateway, snapshot, resource.value(), expected).boxed().await?);
    }
    Ok(gateway.directory_of(facts.resource_type, id))
}

/// Rejects a reference whose `identifier` and `reference` point to different patients (ID-1).
async fn check_identifier(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    facts: &FhirFacts,
    resource: &Value,
    patient: &EntityId,
) -> Result<(), OwnerError> {
    let mut stated = SUBJECT_MEMBERS.iter().filter_map(|member| resource.get(member));
    let both = stated.find(|one| one.get("reference").is_some());
    let Some(identifier) = both.and_then(|one| one.get("identifier")) else { return Ok(()) };
    let described = DescribedPatient::of(&json!({ "identifier": [identifier] }));
    let loaded = gateway.runtime.cached_state::<Patient>(snapshot, patient).await?;
    let mut own = loaded.state.demographics.identifiers.iter();
    let is_own = own.any(|one| described.identifiers.iter().any(|b| b.value == one.value));
    if is_own || !has_person(&loaded.state) {
        return Ok(());
    }
    let Ok(found) = described.resolve(gateway, snapshot).await? else { return Ok(()) };
    if found.is_known && !merged::records(snapshot, &found.survivor).await?.contains(patient) {
        let reason = "the identifier and the URL in the reference belong to different patients";
        return reject_owner(facts, ErrorCode::PatientMismatch, reason);
    }
    Ok(())
}

/// Returns the existing patient that a contained Patient or a logical reference describes (ID-1).
async fn find_described_patient(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    facts: &FhirFacts,
    person: &Value,
) -> Result<Option<EntityId>, OwnerError> {
    let described = DescribedPatient::of(person);
    if described.identifiers.is_empty() {
        return Ok(None);
    }
    match described.resolve(gateway, snapshot).await? {
        Ok(found) if !found.is_known => Ok(None),
        Ok(found) if found.others.is_empty() => Ok(Some(found.patient)),
        Ok(_) | Err(Contradiction::Ambiguous) => {
            let reason = "the identifier in the reference belongs to more than one patient";
            reject_owner(facts, ErrorCode::PatientAmbiguous, reason)
        }
        Err(conflict) => reject_owner(facts, ErrorCode::PatientMismatch, conflict.reason()),
    }
}

fn reject_owner<T>(facts: &FhirFacts, code: ErrorCode, reason: &str) -> Result<T, OwnerError> {
    let problem = FhirError::new(code, facts.resource_type, reason);
    Err(OwnerError::Problem(problem.with_status(422)))
}

/// Returns the patient that a reference points to, or `None` if it does not point to a patient. The
/// reference must come from the extracted `FhirFacts`, in which references to patients of other
/// servers have already been mapped to local ids.
pub(crate) async fn patient_of(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    facts: &FhirFacts,
    reference: &Reference,
) -> Result<Option<EntityId>, OwnerError> {
    match reference {
        Reference::Local { resource_type: "Patient", id } => Ok(Some(gateway.patient(id))),
        Reference::Identifier { resource_type, system, value } => {
            let person = json!({ "identifier": [{ "system": system, "value": value }] });
            let is_a_patient = *resource_type == Some("Patient");
            match find_described_patient(gateway, snapshot, facts, &person).await? {
                Some(patient) => Ok(Some(patient)),
                None if !is_a_patient && is_patient_optional(facts.resource_type) => Ok(None),
                None => {
                    let reason = "no patient has the identifier in the reference";
                    reject_owner(facts, ErrorCode::FhirReference, reason)
                }
            }
        }
        Reference::Urn(_) | Reference::Conditional { .. }
            if is_patient_optional(facts.resource_type) =>
        {
            Ok(None)
        }
        Reference::Urn(_) | Reference::Conditional { .. } => {
            let reason = "the reference to the patient does not resolve; placeholders and \
                          conditional references are resolved only within a bundle";
            reject_owner(facts, ErrorCode::FhirReference, reason)
        }
        Reference::Local { .. }
        | Reference::Absolute { .. }
        | Reference::Contained(_)
        | Reference::Other(_) => Ok(None),
    }
}

/// Returns the id of the device that is the subject or the source of an Observation.
fn device_of(facts: &FhirFacts, resource: &Value) -> Option<String> {
    let subject = resource
        .get("subject")
        .and_then(Reference::from_value)
        .map(Reference::into_local_reference);
    let candidates = [subject.as_ref(), facts.device_reference.as_ref()];
    candidates.into_iter().flatten().find_map(|reference| {
        let is_device = reference.resource_type() == Some("Device");
        is_device.then(|| reference.id().map(str::to_owned)).flatten()
    })
}
