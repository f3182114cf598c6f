//! Bulk data export (HL7 FHIR Bulk Data Access 2.0,
//! <https://hl7.org/fhir/uv/bulkdata/STU2/export.html>). Exports all resources of a type as NDJSON
//! files, as of one point in time, however long the export takes. A client starts an export, polls
//! its status, downloads the files, and may cancel it.
//!
//! | module | purpose |
//! |---|---|
//! | `export_request`, `filters`, `elements` | parse the export request |
//! | `scoped` | restricts the export to the token's scopes |
//! | `job` | the stored state of an export |
//! | `walk`, `owner` | enumerate the owning entities and select their resources |
//! | `work` | counts the resources and audits every exported patient |
//! | `file` | renders a file |

mod elements;
pub mod erasure;
pub(crate) mod export_request;
mod file;
mod filters;
mod job;
mod limits;
mod owner;
mod scoped;
mod walk;
mod work;

use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use axum::routing::get;
use export_request::{ExportRequest, ExportScope, pairs_of};
use job::{DELETED, ExportJob, JobState, WalkPosition};
use limits::WORKING_MAX;
use node_gateway::error::ApiError;
use node_gateway::json::time;
use node_repository::path::key;
use node_repository::read::scopes::Scopes;
use node_repository::read::{audit_read_access, check_purpose, read};
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::request::RequestHead;
use owner::Exporter;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::json;

use crate::body::parse_operation_body;
use crate::jobs::{Jobs, RETAINED_JOBS_MAX, accepted};
use crate::prefer::Preferences;
use crate::respond::{HttpResult, base_url, check_accept, finish};

/// Returns the bulk export routes.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .outcome("/fhir/$export", get(start_system).post(start_system))
        .outcome("/fhir/Patient/$export", get(start_patients).post(start_patients))
        .outcome("/fhir/Group/{id}/$export", get(start_group).post(start_group))
        .outcome("/fhir/$export-status/{id}", get(get_status).delete(cancel))
        .restricted("/fhir/$export-file/{id}/{file}", get(get_file))
}

async fn start_system(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(start(&app, &head, body, ExportScope::System)).await)
}

async fn start_patients(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(start(&app, &head, body, ExportScope::Patients)).await)
}

async fn start_group(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
    body: Body,
) -> Response {
    finish(Box::pin(start_members(&app, &head, body, &id)).await)
}

/// Starts a Group export, for the members that the Group has when the export starts.
async fn start_members(app: &Arc<App>, head: &RequestHead, body: Body, id: &str) -> HttpResult {
    let group = read(&app.gateway, &head.caller, key("Group", id)?, None).await?;
    let scope = ExportScope::Group { id: id.to_owned(), version: group.version };
    start(app, head, body, scope).await
}

async fn start(app: &Arc<App>, head: &RequestHead, body: Body, scope: ExportScope) -> HttpResult {
    check_accept(head)?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let mut pairs = head.pairs.clone();
    let received = receive_small(app, &head.headers, body).await?;
    if !received.bytes.is_empty() {
        pairs.extend(pairs_of(&parse_operation_body(head, &received.bytes)?)?);
    }
    let base = base_url(app, head);
    let path = head.uri.path_and_query().map_or("", |path| path.as_str());
    let url = format!("{}{path}", base.strip_suffix("/fhir").unwrap_or(&base));
    let is_lenient = Preferences::of(&head.headers).is_lenient;
    let mut request = ExportRequest::read(scope, url, &pairs, is_lenient)?;
    let all = [scoped::restrict(&Scopes::of(gateway, caller), &mut request).await?];
    let types = if request.types.is_empty() { &all[..] } else { &request.types[..] };
    for of in types {
        let operation = format!("fhir-search {of}");
        check_purpose(gateway, caller, gateway.directory(of), &operation).await?;
    }
    let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
    check_export_limits(&jobs).await?;
    audit_read_access(gateway, caller, gateway.directory("Patient"), work::OPERATION).await?;
    let id = gateway.fresh_id();
    let job = ExportJob {
        request,
        principal: caller.principal.as_str().to_owned(),
        purpose: caller.purpose.clone(),
        authority: Some(caller.authority.clone()),
        at: gateway.runtime.now().unix_micros(),
        state: JobState::Working,
        place: WalkPosition::default(),
        parts: 0,
        owners: 0,
        files: Vec::new(),
        worker: gateway.fresh_id(),
    };
    jobs.create(&id, &job).await?;
    tokio::spawn(work::prepare(gateway.clone(), caller.clone(), id.clone(), job));
    Ok(accepted("content-location", &format!("{base}/$export-status/{id}")))
}

/// Rejects a new export if there are too many.
async fn check_export_limits(jobs: &Jobs<'_, ExportJob>) -> Result<(), ApiError> {
    let kept = jobs.all().await?;
    let working = kept.iter().filter(|job| job.state == JobState::Working).count();
    if kept.len() >= RETAINED_JOBS_MAX || working >= WORKING_MAX {
        return Err(ApiError::overloaded(
            "exports; cancel those that are no longer needed",
            60_000,
        ));
    }
    Ok(())
}

fn set(response: &mut Response, name: header::HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(name, value);
    }
}

async fn get_status(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(status(&app, &head, &id).await)
}

async fn status(app: &Arc<App>, head: &RequestHead, id: &str) -> HttpResult {
    let gateway = &app.gateway;
    let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
    let job = scoped::own_export(gateway, head, id).await?;
    match &job.state {
        JobState::Done(_) => Ok(manifest(app, head, id, &job)),
        JobState::Failed(reason) => {
            let reason = format!("the export failed: {reason}");
            Err(ApiError::new(ErrorCode::DataDamaged, reason).with_status(500))
        }
        JobState::Working => {
            // The worker that was preparing the export may have stopped. If so, take the export
            // over and resume it.
            let left = jobs.take_over(id, job.clone(), gateway.fresh_id()).await?;
            if let Some(left) = left {
                let (gateway, caller) = (gateway.clone(), head.caller.clone());
                tokio::spawn(work::prepare(gateway, caller, id.to_owned(), left));
            }
            let resources: u64 = job.files.iter().map(|file| file.count).sum();
            let progress = format!("{resources} resources of {} records", job.owners);
            Ok(accepted("x-progress", &progress))
        }
    }
}

/// Builds the manifest response, which lists the files to download.
fn manifest(app: &Arc<App>, head: &RequestHead, id: &str, job: &ExportJob) -> Response {
    let base = base_url(app, head);
    let entry = |(number, file): (usize, &job::ExportFile)| {
        let is_deleted = file.resource_type == DELETED;
        let of = if is_deleted { "Bundle" } else { &file.resource_type };
        let url = format!("{base}/$export-file/{id}/{number}.ndjson");
        json!({ "type": of, "url": url, "count": file.count })
    };
    let files = || job.files.iter().enumerate();
    let output = files().filter(|(_, file)| file.resource_type != DELETED).map(entry);
    let deleted = files().filter(|(_, file)| file.resource_type == DELETED).map(entry);
    let body = json!({
        "transactionTime": time(job.at()),
        "request": job.request.url,
        "requiresAccessToken": app.status.exposure.is_protected,
        "output": output.collect::<Vec<_>>(),
        "deleted": deleted.collect::<Vec<_>>(),
        "error": [],
    });
    let mut response = Response::new(Body::from(body.to_string()));
    set(&mut response, header::CONTENT_TYPE, "application/json");
    let until = job.files_expire_at().map(Timestamp::unix_micros);
    if let Some(until) = until.and_then(chrono::DateTime::from_timestamp_micros) {
        let until = until.format("%a, %d %b %Y %H:%M:%S GMT").to_string();
        set(&mut response, header::EXPIRES, &until);
    }
    response
}

async fn cancel(
    State(app): State<Arc<App>>,
    Path(id): Path<String>,
    head: RequestHead,
) -> Response {
    finish(remove(&app, &head, &id).await)
}

async fn remove(app: &Arc<App>, head: &RequestHead, id: &str) -> HttpResult {
    let gateway = &app.gateway;
    let _export = scoped::own_export(gateway, head, id).await?;
    Jobs::<ExportJob>::new(&gateway.runtime, &gateway.tenant).remove(id).await?;
    Ok(accepted("x-progress", "cancelled"))
}

async fn get_file(
    State(app): State<Arc<App>>,
    Path((id, file)): Path<(String, String)>,
    head: RequestHead,
) -> Response {
    finish(Box::pin(file_of(&app, &head, &id, &file)).await)
}

async fn file_of(app: &Arc<App>, head: &RequestHead, id: &str, name: &str) -> HttpResult {
    let gateway = &app.gateway;
    let job = scoped::own_export(gateway, head, id).await?;
    let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such file");
    let number = name.strip_suffix(".ndjson").and_then(|number| number.parse::<usize>().ok());
    let is_done = matches!(job.state, JobState::Done(_));
    let file = number.filter(|_| is_done).and_then(|number| job.files.get(number)).cloned();
    let file = file.ok_or_else(missing)?;
    let exporter = Exporter::new(gateway, &head.caller, job).await?;
    let of = Some(file.resource_type.as_str()).filter(|of| *of != DELETED).unwrap_or("Bundle");
    let operation = format!("{} {of}", work::OPERATION);
    let place = gateway.directory(of);
    check_purpose(gateway, &exporter.caller, place.clone(), operation.as_str()).await?;
    audit_read_access(gateway, &exporter.caller, place, operation.as_str()).await?;
    let accepted = head.header(header::ACCEPT_ENCODING).unwrap_or_default();
    let is_packed = accepted.split(',').any(|one| {
        let (name, quality) = one.split_once(';').unwrap_or((one, ""));
        name.trim() == "gzip" && !matches!(quality.trim(), "q=0" | "q=0.0")
    });
    let mut response = Response::new(file::content(exporter, id, &file, is_packed));
    set(&mut response, header::CONTENT_TYPE, "application/fhir+ndjson");
    set(&mut response, header::VARY, "accept-encoding");
    if is_packed {
        set(&mut response, header::CONTENT_ENCODING, "gzip");
    }
    Ok(response)
}
