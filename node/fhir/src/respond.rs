//! Builds FHIR HTTP responses (status, `ETag`, `Last-Modified`, `Location`) and checks which
//! formats the client accepts.

use std::sync::Arc;

use actors_patient::command::WriteOutcome;
use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use chrono::DateTime;
use node_gateway::error::{ApiError, QUARANTINE_HEADER};
use node_repository::bundle::ProcessedBundle;
use node_repository::bundle::responses::representation;
use node_repository::exchange::{Exchange, Prefer};
use node_repository::media_type::{FHIR_JSON, is_json};
use node_repository::read::{FoundResource, read};
use node_repository::write::WriteResult;
use node_rest::app::App;
use node_rest::request::RequestHead;
use schema_fhir::etag;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::Value;

use crate::media::is_acceptable;

/// The response header that marks a request as a duplicate.
pub(crate) const DUPLICATE_HEADER: &str = "x-medulla-duplicate";
/// Maximum number of quarantined items listed in one response.
const QUARANTINED_NAMED_MAX: usize = 20;

/// The result type of a FHIR handler.
pub(crate) type HttpResult = Result<Response, ApiError>;

/// Returns the response, or renders the error as an OperationOutcome.
pub(crate) fn finish(answered: HttpResult) -> Response {
    answered.unwrap_or_else(ApiError::into_fhir)
}

/// Rejects a request whose `Accept` header allows no supported resource format.
pub(crate) fn check_accept(head: &RequestHead) -> Result<(), ApiError> {
    let Some(accept) = head.header(header::ACCEPT) else { return Ok(()) };
    if accept.is_empty() || is_acceptable(accept) {
        return Ok(());
    }
    let error =
        ApiError::new(ErrorCode::FhirMediaType, "resources are available only as JSON or XML");
    Err(error.with_status(406))
}

/// Rejects every query parameter except `_format`.
pub(crate) fn only_format(head: &RequestHead) -> Result<(), ApiError> {
    only_format_pairs(&head.pairs)
}

/// Rejects every parameter in `pairs` except a `_format` that denotes JSON.
pub(crate) fn only_format_pairs(pairs: &[(String, String)]) -> Result<(), ApiError> {
    for (name, value) in pairs {
        if name != "_format" {
            let reason = "the parameter is not supported here";
            return Err(ApiError::new(ErrorCode::FhirSearchParameter, reason));
        }
        if !is_json(value) {
            let error = ApiError::new(ErrorCode::FhirMediaType, "only JSON is available");
            return Err(error.with_status(406));
        }
    }
    Ok(())
}

/// Returns the FHIR base URL as seen by the client. `X-Forwarded-*` headers are used only if they
/// come from a trusted proxy.
pub fn base_url(app: &Arc<App>, head: &RequestHead) -> String {
    let is_protected = app.status.exposure.is_protected;
    if let Some(url) = &app.status.fhir_base_url {
        let plain = url.strip_prefix("http://").filter(|_| is_protected);
        return plain.map_or_else(|| url.clone(), |rest| format!("https://{rest}"));
    }
    let plain = |host: &&str| {
        let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".:-[]_".contains(&byte);
        !host.is_empty() && host.len() <= 255 && host.bytes().all(fits)
    };
    let proxies = &app.status.trusted_proxies;
    let client = head.caller.client;
    let is_trusted = client.is_some_and(|client| proxies.iter().any(|one| one.contains(client)));
    // If the header has several values, the last one was added by the trusted proxy.
    let header_value = |name: &str| {
        let text = head.header(name).filter(|_| is_trusted)?;
        text.rsplit(',').next().map(str::trim)
    };
    // HTTP/2 has no Host header, so fall back to the authority of the URI.
    let authority = || head.uri.authority().map(|authority| authority.as_str());
    let host = header_value("x-forwarded-host").filter(plain);
    let host = host.or_else(|| head.header(header::HOST)).or_else(authority).filter(plain);
    let is_secure = is_protected || header_value("x-forwarded-proto") == Some("https");
    let scheme = if is_secure { "https" } else { "http" };
    format!("{scheme}://{}/fhir", host.unwrap_or("localhost"))
}

/// A response with a JSON body.
pub(crate) fn json_response(status: u16, body: &Value) -> Response {
    let mut response = Response::new(Body::from(body.to_string()));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::OK);
    set(&mut response, header::CONTENT_TYPE, FHIR_JSON);
    response
}

fn empty_response(status: u16) -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::NO_CONTENT);
    response
}

fn set(response: &mut Response, name: HeaderName, value: &str) {
    if let Ok(value) = HeaderValue::from_str(value) {
        response.headers_mut().insert(name, value);
    }
}

fn set_version(response: &mut Response, version: u64, updated_at: Timestamp) {
    set(response, header::ETAG, &etag::render(version));
    if let Some(time) = DateTime::from_timestamp_micros(updated_at.unix_micros()) {
        // RFC 9110 section 5.6.7.
        let text = time.format("%a, %d %b %Y %H:%M:%S GMT").to_string();
        set(response, header::LAST_MODIFIED, &text);
    }
}

fn set_duplicate(response: &mut Response) {
    set(response, HeaderName::from_static(DUPLICATE_HEADER), "true");
}

/// Builds the 304 response for a client that already has this version.
pub(crate) fn unchanged_response(found: &FoundResource) -> Response {
    let mut response = empty_response(304);
    set_version(&mut response, found.version, found.updated_at);
    response
}

/// Builds the response for a resource that was read.
pub(crate) fn resource_response(status: u16, found: &FoundResource) -> Response {
    let mut response = json_response(status, &found.resource);
    set_version(&mut response, found.version, found.updated_at);
    response
}

/// Builds the response to a bundle.
pub(crate) fn bundle_response(processed: &ProcessedBundle) -> Response {
    let mut response = json_response(200, &processed.bundle);
    if processed.duplicate {
        set_duplicate(&mut response);
    }
    if !processed.quarantined.is_empty() {
        let named = processed.quarantined.iter().take(QUARANTINED_NAMED_MAX);
        let named: Vec<String> = named.map(ToString::to_string).collect();
        let name = HeaderName::from_static(QUARANTINE_HEADER);
        set(&mut response, name, &named.join(","));
    }
    response
}

/// Builds the response to a single write.
pub(crate) async fn written(
    exchange: &Exchange,
    written: WriteResult,
) -> Result<Response, ApiError> {
    let (stored, status) = match written {
        WriteResult::Nothing => return Ok(empty_response(204)),
        WriteResult::Deleted(number) => {
            let words = format!("{number} resources were deleted");
            let words = message(&words, "informational", IssueSeverity::Information);
            return Ok(json_response(200, &words));
        }
        WriteResult::Found(key) => return found(exchange, key).await,
        WriteResult::Stored(stored) => {
            let status = match stored.version.outcome {
                WriteOutcome::Created => 201,
                WriteOutcome::Deleted => 204,
                // A retry gets the same status as the first attempt.
                WriteOutcome::Unchanged if stored.repeated && stored.version.version == 1 => 201,
                WriteOutcome::Updated | WriteOutcome::Unchanged => 200,
            };
            (stored, status)
        }
    };
    let version = &stored.version;
    // A repeated deletion has no body to return either.
    let was_deleted = exchange.raw.is_empty();
    let mut response = match exchange.prefer {
        _ if status == 204 || was_deleted => empty_response(204),
        Some(Prefer::Minimal) => empty_response(status),
        Some(Prefer::Outcome) => {
            let plain = || message("stored", "informational", IssueSeverity::Information);
            json_response(status, &stored.warning_outcome().unwrap_or_else(plain))
        }
        Some(Prefer::Representation) | None => {
            match representation(exchange, &stored).await {
                Ok(resource) => json_response(status, &resource),
                // The write succeeded even if the result cannot be read now. An error would wrongly
                // imply that it failed.
                Err(_) => empty_response(status),
            }
        }
    };
    set_version(&mut response, version.version, version.updated_at);
    if !was_deleted {
        let location = location(exchange, &version.key, version.version);
        set(&mut response, header::LOCATION, &location);
    }
    if stored.is_duplicate() {
        set_duplicate(&mut response);
    }
    if let Some(warning) = &stored.warning {
        set(&mut response, header::WARNING, &format!("299 medulla {warning:?}"));
    }
    let applied = exchange.prefer.filter(|_| !was_deleted).map(|prefer| match prefer {
        Prefer::Minimal => "return=minimal",
        Prefer::Representation => "return=representation",
        Prefer::Outcome => "return=OperationOutcome",
    });
    if let Some(applied) = applied {
        set(&mut response, HeaderName::from_static("preference-applied"), applied);
    }
    Ok(response)
}

/// Builds the response for an `If-None-Exist` that matched a resource. It includes the resource if
/// the caller may read it.
async fn found(exchange: &Exchange, key: ResourceKey) -> Result<Response, ApiError> {
    let mut response = empty_response(200);
    if let Ok(shown) = read(&exchange.gateway, &exchange.caller, key.clone(), None).await {
        if exchange.prefer != Some(Prefer::Minimal) {
            response = json_response(200, &shown.resource);
        }
        set_version(&mut response, shown.version, shown.updated_at);
        set(&mut response, header::LOCATION, &location(exchange, &key, shown.version));
    }
    set_duplicate(&mut response);
    Ok(response)
}

fn location(exchange: &Exchange, key: &ResourceKey, version: u64) -> String {
    let ResourceKey { resource_type, id } = key;
    format!("{}/{resource_type}/{id}/_history/{version}", exchange.base_url)
}
