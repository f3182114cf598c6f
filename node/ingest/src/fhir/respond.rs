//! Results in HTTP: status, ETag, Last-Modified, Location, and what the client accepts.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use actors_patient::command::WriteOutcome;
use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, StatusCode, header};
use axum::response::Response;
use chrono::DateTime;
use schema_fhir::etag;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::clinical::ResourceKey;
use schema_types::error_code::ErrorCode;
use schema_types::time::Timestamp;
use serde_json::Value;

use super::answer_form::is_acceptable;
use super::bundle::ProcessedBundle;
use super::exchange::{Exchange, Prefer};
use super::read::{FoundResource, read, stored_version};
use super::store::StoredWrite;
use super::write::WriteResult;
use super::{guard, stored};
use crate::error::ApiError;
use crate::error::QUARANTINE_HEADER;
use crate::http::app::App;
use crate::http::request::RequestHead;

/// The media type of every body of the FHIR interface.
pub(crate) const FHIR_JSON: &str = "application/fhir+json";
/// The header of an answer to what was done before.
pub(crate) const DUPLICATE_HEADER: &str = "x-medulla-duplicate";
/// Quarantined items that one answer names.
const QUARANTINED_NAMED_MAX: usize = 20;

const JSON: [&str; 4] = [FHIR_JSON, "application/json", "text/json", "json"];

/// What a path of the FHIR interface gives.
pub(super) type HttpResult = Result<Response, ApiError>;

/// The answer, or the error as an OperationOutcome.
pub(super) fn finish(answered: HttpResult) -> Response {
    answered.unwrap_or_else(ApiError::into_fhir)
}

/// Whether a media type means JSON.
pub(crate) fn is_json(media_type: &str) -> bool {
    let plain = media_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    plain.is_empty() || JSON.contains(&plain.replace(' ', "+").as_str())
}

/// Refuses a client that accepts no form that resources have.
pub(crate) fn check_accept(asked: &RequestHead) -> Result<(), ApiError> {
    let Some(accept) = asked.header(header::ACCEPT) else { return Ok(()) };
    if accept.is_empty() || is_acceptable(accept) {
        return Ok(());
    }
    let error = ApiError::new(ErrorCode::FhirMediaType, "resources are given as JSON or XML");
    Err(error.with_status(406))
}

/// Refuses every query parameter but `_format`.
pub(crate) fn only_format(asked: &RequestHead) -> Result<(), ApiError> {
    only_format_pairs(&asked.pairs)
}

/// The same for parameters on their own.
pub(crate) fn only_format_pairs(pairs: &[(String, String)]) -> Result<(), ApiError> {
    for (name, value) in pairs {
        if name != "_format" {
            let reason = "the parameter is not supported here";
            return Err(ApiError::new(ErrorCode::FhirSearchParameter, reason));
        }
        if !is_json(value) {
            let error = ApiError::new(ErrorCode::FhirMediaType, "only JSON can be given");
            return Err(error.with_status(406));
        }
    }
    Ok(())
}

/// The URL of the FHIR interface as the client knows it. What a proxy says of it counts where the
/// operator trusts that proxy.
pub(crate) fn base_url(app: &Arc<App>, asked: &RequestHead) -> String {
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
    let client = asked.caller.client;
    let is_trusted = client.is_some_and(|client| proxies.iter().any(|one| one.contains(client)));
    // Of several words the last one is that of the proxy itself.
    let told = |name: &str| {
        let text = asked.header(name).filter(|_| is_trusted)?;
        text.rsplit(',').next().map(str::trim)
    };
    // HTTP/2 has no Host header.
    let authority = || asked.uri.authority().map(|authority| authority.as_str());
    let host = told("x-forwarded-host").filter(plain);
    let host = host.or_else(|| asked.header(header::HOST)).or_else(authority).filter(plain);
    let is_secure = is_protected || told("x-forwarded-proto") == Some("https");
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

/// The answer to a client that has this version already.
pub(crate) fn unchanged_response(shown: &FoundResource) -> Response {
    let mut response = empty_response(304);
    set_version(&mut response, shown.version, shown.updated_at);
    response
}

/// A resource that was read.
pub(crate) fn resource_response(status: u16, shown: &FoundResource) -> Response {
    let mut response = json_response(status, &shown.resource);
    set_version(&mut response, shown.version, shown.updated_at);
    response
}

/// The answer to a bundle.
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

/// The version that a write stored, as its author may see it.
pub(super) async fn representation(
    exchange: &Exchange,
    StoredWrite { owner, version, .. }: &StoredWrite,
) -> Result<Value, ApiError> {
    let (Exchange { gateway, caller, .. }, key) = (exchange, &version.key);
    let mut resource = stored_version(gateway, owner, key, Some(version.version)).await?.resource;
    if exchange.withholds_texts.load(Ordering::Relaxed) {
        let visible = Box::pin(guard::visible((gateway, caller), (owner, key), resource)).await?;
        let missing = || ApiError::new(ErrorCode::FhirNotFound, "there is no such resource");
        resource = visible.ok_or_else(missing)?;
    }
    Ok(stored::for_purpose(resource, &caller.purpose))
}

/// The answer to a single write.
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
                // A retry gets the answer of the first try.
                WriteOutcome::Unchanged if stored.repeated && stored.version.version == 1 => 201,
                WriteOutcome::Updated | WriteOutcome::Unchanged => 200,
            };
            (stored, status)
        }
    };
    let version = &stored.version;
    // A repeated deletion has nothing to show either.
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
                // It is stored, whatever keeps it from being read now: an error would say that it
                // is not.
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

/// The answer when `If-None-Exist` found a resource; with it, for those who may read it.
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
