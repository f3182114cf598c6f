//! The `$import` operation: bulk import of NDJSON resources in the format of a bulk export. The
//! data is either sent in the request body or read from a folder configured by the operator, in
//! which case the client polls for progress. URLs are never fetched.
//!
//! | module | purpose |
//! |---|---|
//! | `lines` | splits a byte stream into lines and batches |
//! | `store` | stores batches and counts rejected lines |
//! | `folder` | reads files from the import folder |
//! | `job` | runs a resumable import from the folder |

mod folder;
mod job;
mod lines;
mod store;

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, BodyDataStream};
use axum::extract::{Path, State};
use axum::http::{HeaderValue, header};
use axum::response::Response;
use axum::routing::{get, post};
use bytes::Bytes;
use flate2::write::MultiGzDecoder;
use futures::StreamExt;
use job::{ImportJob, ImportState};
use lines::Lines;
use node_gateway::error::ApiError;
use node_gateway::json::time;
use node_repository::read::check_purpose_and;
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::receive_small;
use node_rest::limits::BODY_PAUSE_MS_MAX;
use node_rest::request::RequestHead;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::audit::AuditAction;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::{Value, json};
use store::{ImportCounts, Importer};

use crate::jobs::{Jobs, RETAINED_JOBS_MAX, accepted, load_own_job};
use crate::respond::{HttpResult, base_url, check_accept, finish, only_format};

/// The operation name in the audit log.
const OPERATION: &str = "fhir-import Bundle";
/// Maximum number of files in one import (LIM-1).
const INPUTS_MAX: usize = 1_000;
/// Number of bytes of an uncompressed body that are split into lines at a time.
const PLAIN_PIECE_BYTES: usize = 64 * 1024;
/// Number of bytes of a gzip body that are decompressed at a time. Small because gzip can expand by
/// a factor of 1,000.
const GZIP_PIECE_BYTES: usize = 256;
/// Maximum time spent discarding the remaining body of a failed import. Many clients read the
/// response only after sending the entire body.
const DISCARD_DURATION_MAX: Duration = Duration::from_secs(2);
/// The accepted NDJSON media types.
const NDJSON_MEDIA_TYPES: [&str; 3] =
    ["application/fhir+ndjson", "application/ndjson", "application/x-ndjson"];

/// Returns the import routes.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .outcome("/fhir/$import", post(post_import))
        .outcome("/fhir/$import-status/{id}", get(get_status).delete(cancel))
}

async fn post_import(State(app): State<Arc<App>>, head: RequestHead, body: Body) -> Response {
    finish(Box::pin(import(&app, &head, body)).await)
}

async fn import(app: &Arc<App>, head: &RequestHead, body: Body) -> HttpResult {
    check_accept(head)?;
    only_format(head)?;
    let (gateway, caller) = (&app.gateway, &head.caller);
    let directory = gateway.directory("Bundle");
    let may = gateway.is_allowed(caller, AuditAction::Create, &directory, OPERATION);
    check_purpose_and(may, gateway, caller, directory, OPERATION).await?;
    let importer = Importer {
        app: Arc::clone(app),
        caller: caller.clone(),
        base_url: base_url(app, head),
        key: head.key.clone(),
    };
    let media_type = head.header(header::CONTENT_TYPE).unwrap_or_default();
    let media_type = media_type.split(';').next().unwrap_or_default().trim();
    if !NDJSON_MEDIA_TYPES.contains(&media_type) {
        return start_folder_import(importer, head, body).await;
    }
    let begun = gateway.runtime.now();
    let counted = import_body(&importer, head, body).await?;
    Ok(manifest_response(&head.uri.to_string(), begun, &["body".to_owned()], &counted))
}

/// Imports the request body while it is being received, so that memory use does not depend on its
/// length.
async fn import_body(
    importer: &Importer,
    head: &RequestHead,
    body: Body,
) -> Result<ImportCounts, ApiError> {
    let is_packed = match head.header(header::CONTENT_ENCODING).unwrap_or("identity") {
        "identity" | "" => false,
        "gzip" | "x-gzip" => true,
        _ => {
            let reason = "Content-Encoding must be a single gzip, identity or absent";
            return Err(ApiError::new(ErrorCode::FhirMediaType, reason));
        }
    };
    let mut unpacking = MultiGzDecoder::new(Vec::new());
    let mut lines = Lines::new((0, 0), importer.app.fhir_limits().resource_bytes_max);
    let (mut counted, mut stored) = (ImportCounts::default(), 0);
    let (mut chunks, mut pending) = (body.into_data_stream(), Bytes::new());
    loop {
        let piece_bytes = if is_packed { GZIP_PIECE_BYTES } else { PLAIN_PIECE_BYTES };
        let chunk = next_piece(&mut chunks, &mut pending, piece_bytes).await;
        let is_last = matches!(chunk, Ok(None));
        let taken = match chunk {
            Ok(Some(chunk)) if is_packed => {
                let broken = |_| ApiError::bad_request("the body is not valid gzip");
                let unpacked = unpacking.write_all(&chunk).map_err(broken);
                unpacked.and_then(|()| lines.push(&std::mem::take(unpacking.get_mut())))
            }
            Ok(Some(chunk)) => lines.push(&chunk),
            Ok(None) if is_packed => {
                let broken = |_| ApiError::bad_request("the gzip stream is truncated");
                let ended = unpacking.try_finish().map_err(broken);
                let ended = ended.and_then(|()| lines.push(&std::mem::take(unpacking.get_mut())));
                ended.map(|()| lines.finish())
            }
            Ok(None) => {
                lines.finish();
                Ok(())
            }
            Err(error) => Err(error),
        };
        taken.map_err(|error| with_progress(error, stored))?;
        while lines.is_full() || is_last {
            let batch = lines.batch();
            let Some(last) = batch.last().map(|line| line.number) else { break };
            if let Err(error) = importer.store(0, batch, &mut counted).await {
                let rest = async { while let Some(Ok(_)) = chunks.next().await {} };
                tokio::time::timeout(DISCARD_DURATION_MAX, rest).await.unwrap_or_default();
                return Err(with_progress(error, stored));
            }
            stored = last;
        }
        if is_last {
            return Ok(counted);
        }
    }
}

/// Returns up to `bytes_max` further bytes of the body, or `None` at its end.
async fn next_piece(
    chunks: &mut BodyDataStream,
    pending: &mut Bytes,
    bytes_max: usize,
) -> Result<Option<Bytes>, ApiError> {
    if pending.is_empty() {
        let pause = Duration::from_millis(BODY_PAUSE_MS_MAX);
        let late = |_| {
            ApiError::bad_request("timed out waiting for the rest of the body").with_status(408)
        };
        let next = tokio::time::timeout(pause, chunks.next()).await.map_err(late)?;
        let Some(chunk) = next else { return Ok(None) };
        *pending = chunk.map_err(|_| ApiError::bad_request("the body is truncated"))?;
    }
    Ok(Some(pending.split_to(bytes_max.min(pending.len()))))
}

/// Adds the number of the last processed line to the error of an aborted import. Resending the
/// entire input is safe.
fn with_progress(mut error: ApiError, stored: u64) -> ApiError {
    error.message = format!("{}; the lines up to {stored} were processed", error.message);
    error
}

/// Returns the input files listed in a manifest or a Parameters resource.
fn inputs(body: &Value) -> Result<Vec<String>, ApiError> {
    let url = |one: &Value| one["url"].as_str().map(str::to_owned);
    let mut named: Vec<Option<String>> = Vec::new();
    let mut format = body["inputFormat"].as_str();
    if body["resourceType"] == "Parameters" {
        for one in body["parameter"].as_array().into_iter().flatten() {
            let parts = || one["part"].as_array().into_iter().flatten();
            let text = |value: &Value| {
                let value = value.as_object().into_iter().flatten();
                let mut value = value.filter(|(name, _)| name.starts_with("value"));
                value.find_map(|(_, value)| value.as_str().map(str::to_owned))
            };
            match one["name"].as_str().unwrap_or_default() {
                "inputFormat" => format = one["valueCode"].as_str().or(one["valueString"].as_str()),
                "input" => {
                    named.push(parts().find(|part| part["name"] == "url").and_then(text));
                }
                "inputSource" | "storageDetail" => {}
                _ => return Err(ApiError::bad_request("unknown parameter for $import")),
            }
        }
    } else {
        named.extend(body["input"].as_array().into_iter().flatten().map(url));
    }
    if format.is_some_and(|format| !NDJSON_MEDIA_TYPES.contains(&format)) {
        let reason = "inputFormat: only application/fhir+ndjson is supported";
        return Err(ApiError::new(ErrorCode::FhirMediaType, reason));
    }
    let named: Option<Vec<String>> = named.into_iter().collect();
    let named = named.filter(|named| !named.is_empty() && named.len() <= INPUTS_MAX);
    let reason = "input must list 1 to 1,000 files, each with a url";
    named.ok_or_else(|| ApiError::bad_request(reason))
}

/// Starts an asynchronous import of files from the import folder.
async fn start_folder_import(importer: Importer, head: &RequestHead, body: Body) -> HttpResult {
    let app = Arc::clone(&importer.app);
    let gateway = &app.gateway;
    let received = receive_small(&app, &head.headers, body).await?;
    let body = schema_budget::json::parse_unchecked(&received.bytes)
        .map_err(|_| ApiError::new(ErrorCode::FhirSyntax, "the body is not JSON"))?;
    let inputs = inputs(&body)?;
    let Some(folder) = &app.status.import_folder else {
        let reason = "this node has no import folder; send the lines as application/fhir+ndjson";
        return Err(ApiError::new(ErrorCode::NotAvailable, reason));
    };
    for input in &inputs {
        folder.open(input)?;
    }
    let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
    let kept: Vec<ImportJob> = jobs.all().await?;
    if kept.len() >= RETAINED_JOBS_MAX || kept.iter().any(|job| job.state == ImportState::Working) {
        return Err(ApiError::overloaded("imports; only one can run at a time", 60_000));
    }
    let id = gateway.fresh_id();
    let location = format!("{}/$import-status/{id}", importer.base_url);
    let request = head.uri.to_string();
    let job = ImportJob::new(&importer, request, inputs, gateway.fresh_id());
    jobs.create(&id, &job).await?;
    tokio::spawn(job::run(importer, id, job));
    Ok(accepted("content-location", &location))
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
    let job: ImportJob = load_own_job(gateway, head, id).await?;
    match &job.state {
        ImportState::Done => {
            Ok(manifest_response(&job.request, job.at(), &job.inputs, &job.counted))
        }
        ImportState::Failed(reason) => {
            let reason = format!("the import failed: {reason}");
            Err(ApiError::new(ErrorCode::DataDamaged, reason).with_status(500))
        }
        ImportState::Working => {
            let jobs = Jobs::new(&gateway.runtime, &gateway.tenant);
            let progress = job.progress();
            if let Some(left) = jobs.take_over(id, job, gateway.fresh_id()).await? {
                let importer = left.importer(app, &head.caller);
                tokio::spawn(job::run(importer, id.to_owned(), left));
            }
            Ok(accepted("x-progress", &progress))
        }
    }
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
    let _import: ImportJob = load_own_job(gateway, head, id).await?;
    Jobs::<ImportJob>::new(&gateway.runtime, &gateway.tenant).remove(id).await?;
    Ok(accepted("x-progress", "cancelled; resources that were already stored are retained"))
}

/// Builds the response for a finished import, in the format of a bulk export manifest.
fn manifest_response(
    request: &str,
    begun: Timestamp,
    inputs: &[String],
    counted: &ImportCounts,
) -> Response {
    let output = counted.types.iter().map(|(of, count)| json!({ "type": of, "count": count }));
    let issues = counted.named.iter().map(|refused| {
        let input = inputs.get(refused.input).map_or("", String::as_str);
        json!({
            "severity": "error",
            "code": "processing",
            "diagnostics": refused.words,
            "expression": [format!("{input} line {}", refused.line)],
        })
    });
    let mut issues: Vec<Value> = issues.collect();
    let unlisted = counted.refused.saturating_sub(u64::try_from(issues.len()).unwrap_or(u64::MAX));
    if unlisted > 0 {
        let text = format!("{unlisted} more rejected lines are not listed; see the quarantine");
        issues.push(json!({ "severity": "error", "code": "incomplete", "diagnostics": text }));
    }
    let outcome = if issues.is_empty() {
        message("everything was stored", "informational", IssueSeverity::Information)
    } else {
        json!({ "resourceType": "OperationOutcome", "issue": issues })
    };
    let errors = (counted.refused > 0)
        .then(|| json!({ "type": "OperationOutcome", "count": counted.refused }));
    let body = json!({
        "transactionTime": time(begun),
        "request": request,
        "output": output.collect::<Vec<_>>(),
        "error": errors.into_iter().collect::<Vec<_>>(),
        "outcome": outcome,
    });
    let mut response = Response::new(Body::from(body.to_string()));
    let media_type = HeaderValue::from_static("application/json");
    response.headers_mut().insert(header::CONTENT_TYPE, media_type);
    response
}
