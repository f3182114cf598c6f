//! Which entity owns a resource: its patient, its device, or the directory of its type. A patient
//! who has only been referred to so far is a valid owner, because messages may arrive in any order.

use actors_patient::Patient;
use actors_patient::matching::Contradiction;
use actors_patient::state::has_person;
use actors_runtime::SubmitError;
use actors_store::Snapshot;
use futures::FutureExt as _;
use schema_fhir::extract::{contained_subject, nameless_subject};
use schema_fhir::{FhirError, FhirFacts, Reference, Resource};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;
use serde_json::{Value, json};

use super::linked;
use crate::error::ApiError;
use crate::gateway::Gateway;
use crate::identity::DescribedPatient;
use crate::merged;

/// Types that name many or any party: a logical reference that nobody answers to means that they
/// belong to no patient.
const LOOSE: &[&str] = &[
    "Appointment",
    "AppointmentResponse",
    "AuditEvent",
    "Basic",
    "Communication",
    "CommunicationRequest",
    "Invoice",
    "Provenance",
    "QuestionnaireResponse",
    "Schedule",
    "Task",
];

/// The members by which a resource names its patient.
pub(super) const SUBJECT_MEMBERS: [&str; 4] = ["subject", "patient", "beneficiary", "for"];

/// Whether resources of a type may belong to a patient or to nobody.
pub(crate) fn is_loose(resource_type: &str) -> bool {
    LOOSE.contains(&resource_type)
}

/// Why a resource has no place.
pub(crate) enum OwnerError {
    /// Because of what it says.
    Problem(FhirError),
    /// Because the store cannot be read.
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

/// The entity that a resource belongs to. `facts.id` must be set. `expected` is the patient of a
/// resource without a subject, according to other entries of the same request.
pub(crate) async fn place(
    gateway: &Gateway,
    snapshot: &dyn Snapshot,
    (facts, resource): (&FhirFacts, &Resource),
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
    let is_somebodys = !is_loose(facts.resource_type);
    if let Some(problem) = nameless_subject(resource).filter(|_| is_somebodys) {
        return Err(OwnerError::Problem(problem));
    }
    if let Some(reference) = &facts.patient_reference
        && let Some(patient) = patient_of(gateway, snapshot, facts, reference).await?
    {
        check_identifier((gateway, snapshot), facts, (resource.value(), &patient)).await?;
        return Ok(patient);
    }
    if let Some(person) = contained_subject(resource).filter(|_| is_somebodys)
        && let Some(patient) = known_person(gateway, snapshot, facts, person).await?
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

/// Rejects a reference whose `identifier` is that of another patient than its `reference` (ID-1).
async fn check_identifier(
    (gateway, snapshot): (&Gateway, &dyn Snapshot),
    facts: &FhirFacts,
    (resource, patient): (&Value, &EntityId),
) -> Result<(), OwnerError> {
    let mut stated = SUBJECT_MEMBERS.iter().filter_map(|member| resource.get(member));
    let both = stated.find(|one| one.get("reference").is_some());
    let Some(identifier) = both.and_then(|one| one.get("identifier")) else { return Ok(()) };
    let described = DescribedPatient::of(&json!({ "identifier": [identifier] }));
    let loaded = gateway.runtime.known_state::<Patient>(snapshot, patient).await?;
    let mut own = loaded.state.demographics.identifiers.iter();
    let is_own = own.any(|one| described.identifiers.iter().any(|b| b.value == one.value));
    if is_own || !has_person(&loaded.state) {
        return Ok(());
    }
    let Ok(found) = described.resolve(gateway, snapshot).await? else { return Ok(()) };
    if found.is_known && !merged::records(snapshot, &found.survivor).await?.contains(patient) {
        let reason = "the identifier in the reference belongs to another patient than its URL";
        return refuse(facts, ErrorCode::PatientMismatch, reason);
    }
    Ok(())
}

/// The existing patient whom a contained Patient or a logical reference describes (ID-1).
async fn known_person(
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
            refuse(facts, ErrorCode::PatientAmbiguous, reason)
        }
        Err(conflict) => refuse(facts, ErrorCode::PatientMismatch, conflict.reason()),
    }
}

fn refuse<T>(facts: &FhirFacts, code: ErrorCode, reason: &str) -> Result<T, OwnerError> {
    let problem = FhirError::new(code, facts.resource_type, reason);
    Err(OwnerError::Problem(problem.with_status(422)))
}

/// The patient that a reference names; `None` when it names none. The reference is as the facts
/// have it: another server's patient has a name of its own here.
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
            match known_person(gateway, snapshot, facts, &person).await? {
                Some(patient) => Ok(Some(patient)),
                None if !is_a_patient && is_loose(facts.resource_type) => Ok(None),
                None => {
                    let reason = "no patient carries the identifier in the reference";
                    refuse(facts, ErrorCode::FhirReference, reason)
                }
            }
        }
        Reference::Urn(_) | Reference::Conditional { .. } if is_loose(facts.resource_type) => {
            Ok(None)
        }
        Reference::Urn(_) | Reference::Conditional { .. } => {
            let reason = "the reference to the patient does not resolve; placeholders and \
                          conditional references are resolved only within a bundle";
            refuse(facts, ErrorCode::FhirReference, reason)
        }
        Reference::Local { .. }
        | Reference::Absolute { .. }
        | Reference::Contained(_)
        | Reference::Other(_) => Ok(None),
    }
}

/// The device that an Observation is about or came from.
fn device_of(facts: &FhirFacts, resource: &Value) -> Option<String> {
    let subject = resource.get("subject").and_then(Reference::from_value).map(Reference::kept_here);
    let candidates = [subject.as_ref(), facts.device_reference.as_ref()];
    candidates.into_iter().flatten().find_map(|reference| {
        let is_device = reference.resource_type() == Some("Device");
        is_device.then(|| reference.id().map(str::to_owned)).flatten()
    })
}
