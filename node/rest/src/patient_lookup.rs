//! Resolves a patient reference in a URL, which is either the patient key or any identifier. A
//! request for an unknown patient also counts as an access and is audited.

use actors_core::ERASE;
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::identity::{AMBIGUOUS_IDENTIFIER, NameMatch, resolve_patient_name};
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use crate::access::{audit_denial, check_purpose};
use crate::app::App;
use crate::request::RequestHead;

/// Checks the purpose of use and resolves a key or identifier to a patient. `operation` is for the
/// audit log. This does not authorise access to the patient: the calling code must send the command
/// to the patient entity for that.
///
/// # Errors
/// Returns `MED-PAT-001` if no patient matches, `MED-PAT-002` if several match, and `MED-AUTH-001`
/// without a purpose of use. All are audited.
pub async fn patient(
    app: &App,
    head: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    resolve_with_purpose_check(app, head, name, operation, None).await
}

/// Like `patient`, but checks access to a functional area such as the audit log (`desk`) instead of
/// the patient's record.
///
/// # Errors
///
/// Fails if access is denied, the name does not identify exactly one patient or the store fails.
pub async fn patient_at(
    app: &App,
    head: &RequestHead,
    name: &str,
    desk: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    resolve_with_purpose_check(app, head, name, operation, Some(desk)).await
}

/// Like `patient`, but for a write that was authorised at another entity and needs no read
/// permission.
///
/// # Errors
///
/// Fails if the name does not identify exactly one patient or the store fails.
pub async fn patient_of_write(
    app: &App,
    head: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let named = resolve_patient_name(&app.gateway, &*snapshot, name).await?;
    drop(snapshot);
    only_match(app, head, named, operation).await
}

/// Like [`patient`], but for a patient that a command refers to without being sent to it. A patient
/// that the caller may not see is reported as unknown.
///
/// # Errors
///
/// Fails if access is denied, the name does not identify exactly one patient or the store fails.
pub async fn visible_patient(
    app: &App,
    head: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let patient = patient(app, head, name, operation).await?;
    let disclosure = Disclosure::new(&app.gateway, &head.caller, patient.clone(), operation);
    let snapshot = app.gateway.runtime.snapshot().await?;
    if Box::pin(disclosure.check(&*snapshot, &patient)).await?.is_some() {
        return Ok(patient);
    }
    only_match(app, head, NameMatch::NotFound(patient), operation).await
}

async fn resolve_with_purpose_check(
    app: &App,
    head: &RequestHead,
    name: &str,
    operation: &str,
    desk: Option<&str>,
) -> Result<EntityId, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let named = resolve_patient_name(&app.gateway, &*snapshot, name).await?;
    drop(snapshot);
    let (NameMatch::Found(whom) | NameMatch::NotFound(whom) | NameMatch::Several(whom)) =
        named.clone();
    let subject = desk.map_or(whom, |desk| app.gateway.facility(desk));
    check_purpose(app, head, subject, operation).await?;
    only_match(app, head, named, operation).await
}

async fn only_match(
    app: &App,
    head: &RequestHead,
    named: NameMatch,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let (whom, error) = match named {
        NameMatch::Found(patient) => return Ok(patient),
        // An erased record cannot be looked up, but its entity still recognises a repeated erase
        // request (ONCE-1).
        NameMatch::NotFound(patient) if operation == ERASE => return Ok(patient),
        NameMatch::NotFound(whom) => {
            (whom, ApiError::new(ErrorCode::PatientUnknown, "there is no such patient"))
        }
        NameMatch::Several(whom) => {
            (whom, ApiError::new(ErrorCode::PatientAmbiguous, AMBIGUOUS_IDENTIFIER))
        }
    };
    Err(audit_denial(app, head, whom, operation, error).await)
}
