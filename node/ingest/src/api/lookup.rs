//! From a name in a URL to a patient: the key itself, or any identifier. A request for an unknown
//! patient is an access too, and is audited.

use actors_core::ERASE;
use schema_types::error_code::ErrorCode;
use schema_types::ids::EntityId;

use super::access::{audit_refusal, check_purpose};
use crate::disclosure::Disclosure;
use crate::error::ApiError;
use crate::http::app::App;
use crate::http::request::RequestHead;
use crate::identity::{NameMatch, SEVERAL, patient_named};

/// The patient of a key or identifier, after the purpose was checked. The operation is for the
/// audit log. This decides nothing about the patient: the caller must send her the command.
///
/// # Errors
/// `MED-PAT-001` nobody, `MED-PAT-002` more than one, `MED-AUTH-001` no purpose; all audited.
pub(crate) async fn patient(
    app: &App,
    asked: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    judged(app, asked, name, operation, None).await
}

/// The same for what is not the patient's record but a desk's: the desk is what is judged.
pub(crate) async fn patient_at(
    app: &App,
    asked: &RequestHead,
    name: &str,
    (desk, operation): (&str, &str),
) -> Result<EntityId, ApiError> {
    judged(app, asked, name, operation, Some(desk)).await
}

/// The same for a write that was allowed at another entity, which needs no right to read.
pub(crate) async fn patient_of_write(
    app: &App,
    asked: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let named = patient_named(&app.gateway, &*snapshot, name).await?;
    drop(snapshot);
    only_match(app, asked, named, operation).await
}

/// Like [`patient`], for a patient whom a command names but is not sent to. One whom the caller may
/// not see is unknown.
pub(crate) async fn visible_patient(
    app: &App,
    asked: &RequestHead,
    name: &str,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let patient = patient(app, asked, name, operation).await?;
    let disclosure = Disclosure::new(&app.gateway, &asked.caller, (patient.clone(), operation));
    let snapshot = app.gateway.runtime.snapshot().await?;
    if Box::pin(disclosure.check(&*snapshot, &patient)).await?.is_some() {
        return Ok(patient);
    }
    only_match(app, asked, NameMatch::Nobody(patient), operation).await
}

async fn judged(
    app: &App,
    asked: &RequestHead,
    name: &str,
    operation: &str,
    desk: Option<&str>,
) -> Result<EntityId, ApiError> {
    let snapshot = app.gateway.runtime.snapshot().await?;
    let named = patient_named(&app.gateway, &*snapshot, name).await?;
    drop(snapshot);
    let (NameMatch::Somebody(whom) | NameMatch::Nobody(whom) | NameMatch::Several(whom)) =
        named.clone();
    let subject = desk.map_or(whom, |desk| app.gateway.facility(desk));
    check_purpose(app, asked, subject, operation).await?;
    only_match(app, asked, named, operation).await
}

async fn only_match(
    app: &App,
    asked: &RequestHead,
    named: NameMatch,
    operation: &str,
) -> Result<EntityId, ApiError> {
    let (whom, error) = match named {
        NameMatch::Somebody(patient) => return Ok(patient),
        // Nothing else knows a record that was erased; itself it knows who asked for that (ONCE-1).
        NameMatch::Nobody(patient) if operation == ERASE => return Ok(patient),
        NameMatch::Nobody(whom) => {
            (whom, ApiError::new(ErrorCode::PatientUnknown, "there is no such patient"))
        }
        NameMatch::Several(whom) => (whom, ApiError::new(ErrorCode::PatientAmbiguous, SEVERAL)),
    };
    Err(audit_refusal(app, asked, (whom, operation), error).await)
}
