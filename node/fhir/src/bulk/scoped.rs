//! SMART scopes in bulk export. An export contains what the scopes of its kick-off request permit,
//! and only a token that includes those scopes can access its status and files.

use actors_core::{Authority, Grant};
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_repository::read::scopes::{SEARCH, Scopes, grant_for_fhir, includes, scoped_grant};
use node_rest::request::RequestHead;

use super::export_request::{ExportRequest, ExportScope};
use super::job::ExportJob;
use crate::jobs::load_own_job;

/// Denies a request for types or patients outside the token's scopes, and confines a patient-level
/// export to the token's patient in context. Returns one resource type that the export may contain.
pub(super) async fn restrict(
    scopes: &Scopes,
    request: &mut ExportRequest,
) -> Result<String, ApiError> {
    for of in &request.types {
        scopes.require(of, SEARCH).await?;
    }
    let types = scopes.require_types(&[], SEARCH).await?;
    if let Some(records) = scopes.only_records(&[], SEARCH) {
        if !request.patients.iter().all(|id| records.contains(id)) {
            return Err(scopes.deny(None, "Patient", SEARCH, "another patient").await);
        }
        if request.scope == ExportScope::Patients && request.patients.is_empty() {
            request.patients = records.to_vec();
        }
    }
    let first = types.first().filter(|_| !types.contains(&"Patient"));
    Ok(first.copied().unwrap_or("Patient").to_owned())
}

/// Returns an export if the caller started it and may still access it.
pub(super) async fn own_export(
    gateway: &Gateway,
    head: &RequestHead,
    id: &str,
) -> Result<ExportJob, ApiError> {
    let job: ExportJob = load_own_job(gateway, head, id).await?;
    // An app is bound to one purpose of use. Other clients need not repeat the purpose of the
    // export.
    let app = head.identity.as_ref().and_then(|identity| identity.app.as_ref());
    if app.is_none_or(|app| app.purpose == job.purpose)
        && job.authority.as_ref().is_none_or(|earlier| includes(&head.caller, earlier))
    {
        return Ok(job);
    }
    let scopes = Scopes::of(gateway, &head.caller);
    Err(scopes.deny(None, "Bundle", SEARCH, "all of this export").await)
}

/// Returns the caller's current permissions, with the scopes of the kick-off request.
pub(super) async fn authority(
    gateway: &Gateway,
    caller: &Caller,
    job: &ExportJob,
) -> Result<Authority, ApiError> {
    let started = job.authority.as_ref().and_then(scoped_grant);
    let (Authority::Granted(now), Some(started)) = (&caller.authority, started) else {
        return Ok(caller.authority.clone());
    };
    let (scopes, patient) = (started.scopes.clone(), started.patient.clone());
    let grant = Grant { scopes, patient, ..Grant::clone(now) };
    Ok(Authority::Granted(grant_for_fhir(gateway, &grant).await?))
}
