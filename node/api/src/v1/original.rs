//! `GET /api/v1/patients/{id}/messages/{digest}`: returns the source message of a patient's data,
//! exactly as it was received.

use std::sync::Arc;

use actors_patient::command::{Command, Read};
use actors_patient::corrections::is_split_off;
use actors_patient::{Patient, Withheld};
use actors_runtime::entity_ref;
use actors_store::{Snapshot, keys};
use axum::extract::{Path, State};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_fhir::respond::base_url;
use node_gateway::disclosure::Disclosure;
use node_gateway::error::ApiError;
use node_gateway::renewed_snapshot::RenewedSnapshot;
use node_repository::read::other_patients::{check_existing, in_message};
use node_rest::access::audit_denial;
use node_rest::app::App;
use node_rest::patient_lookup;
use node_rest::request::RequestHead;
use node_rest::response::{ApiResult, finish};
use schema_api::patient::OriginalMessage;
use schema_types::error_code::ErrorCode;
use schema_types::ids::{EntityId, MessageDigest};

const OPERATION: &str = "show-message";

/// Handles the request for a source message.
pub(crate) async fn get_original(
    State(app): State<Arc<App>>,
    Path((id, digest)): Path<(String, String)>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(original(&app, &head, &id, &digest)).await)
}

async fn original(
    app: &Arc<App>,
    head: &RequestHead,
    id: &str,
    digest: &str,
) -> ApiResult<OriginalMessage> {
    head.only(&[])?;
    let bytes = hex::decode(digest).ok().and_then(|bytes| <[u8; 32]>::try_from(bytes).ok());
    let wrong =
        || ApiError::bad_request("the message digest must be a SHA-256 hash in hexadecimal");
    let digest = MessageDigest(bytes.ok_or_else(wrong)?);
    let patient = patient_lookup::patient(app, head, id, OPERATION).await?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    // The patient entity authorises and audits the read.
    let read = Command::Read(Read::State);
    gateway.ask::<Patient>(caller, patient.clone(), read).await?;
    if gateway.withheld(caller, &patient).await? != Withheld::default() {
        return Err(deny(app, head, patient).await);
    }
    let snapshot = gateway.runtime.snapshot().await?;
    let content = read_archived_message(&*snapshot, &patient, digest).await?;
    let record = gateway.runtime.cached_state::<Patient>(&*snapshot, &patient).await?;
    let Some(content) = content.filter(|_| !is_split_off(&record.state.corrections, &digest))
    else {
        let reason = "no such message is stored for this patient alone";
        let error = ApiError::new(ErrorCode::FhirNotFound, reason);
        return Err(audit_denial(app, head, patient, OPERATION, error).await);
    };
    Box::pin(disclose_others(app, head, &patient, &content)).await?;
    Ok(OriginalMessage {
        patient: patient.key().to_owned(),
        message: hex::encode(digest.0),
        length_bytes: u64::try_from(content.len()).unwrap_or(u64::MAX),
        raw_base64: STANDARD.encode(content),
    })
}

/// Authorises and audits the read for every other patient in a message. The bytes are returned
/// unchanged, so the caller must be allowed to see the entire record of each.
async fn disclose_others(
    app: &Arc<App>,
    head: &RequestHead,
    patient: &EntityId,
    content: &[u8],
) -> Result<(), ApiError> {
    let (gateway, base_url) = (&app.gateway, base_url(app, head));
    let snapshot = RenewedSnapshot::begin(&gateway.runtime).await?;
    let Some(others) = in_message(gateway, &snapshot, patient, content, &base_url).await? else {
        return Err(deny(app, head, patient.clone()).await);
    };
    if others.is_empty() {
        return Ok(());
    }
    let mut disclosure =
        Disclosure::new(gateway, &head.caller, gateway.facility("patients"), OPERATION);
    for other in &others {
        let permit = check_existing(gateway, &disclosure, other).await?;
        let Some(permit) = permit.filter(|permit| permit.withheld().is_empty()) else {
            return Err(deny(app, head, patient.clone()).await);
        };
        disclosure.add(&permit);
    }
    Box::pin(disclosure.release(())).await?.into_inner();
    Ok(())
}

async fn deny(app: &App, head: &RequestHead, patient: EntityId) -> ApiError {
    let reason = "the message may contain data that is withheld from you";
    let error = ApiError::new(ErrorCode::AccessDenied, reason);
    audit_denial(app, head, patient, OPERATION, error).await
}

/// Reads a message that is archived under one patient's key. It may also mention other patients.
async fn read_archived_message(
    snapshot: &dyn Snapshot,
    patient: &EntityId,
    digest: MessageDigest,
) -> Result<Option<Vec<u8>>, ApiError> {
    let mut content = Vec::new();
    for number in 0.. {
        let key = keys::raw_chunk(&digest.0, Some(entity_ref(patient)), number);
        let chunk = snapshot.get(&key).await.map_err(actors_runtime::SubmitError::from)?;
        let Some(chunk) = chunk else { break };
        content.extend_from_slice(&chunk);
    }
    Ok(Some(content).filter(|content| MessageDigest::of(content) == digest))
}
