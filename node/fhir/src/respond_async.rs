//! The FHIR asynchronous interaction pattern (`Prefer: respond-async`). The client immediately
//! receives a status URL, from which it later fetches the result as a Bundle with one response
//! entry. Results are held in memory for a short time and are available only to the original
//! caller.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_core::Authority;
use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use axum::routing::get;
use node_gateway::context::{Caller, Gateway};
use node_gateway::error::ApiError;
use node_gateway::limits::RETRY_AFTER_MS;
use node_repository::erased::has_erased;
use node_rest::Routes;
use node_rest::app::App;
use node_rest::body::{BodyError, receive};
use node_rest::limits::{
    ASYNC_RESPONSE_BYTES_MAX, ASYNC_RESPONSE_SECONDS_MAX, ASYNC_RESPONSES_MAX,
};
use node_rest::request::RequestHead;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{PrincipalId, TenantId};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use crate::prefer::Preferences;
use crate::respond::{HttpResult, base_url, finish, json_response};

/// The path segment of the status URLs.
const STATUS_PATH_SEGMENT: &str = "_later";
/// Operations that define their own asynchronous protocol.
const SELF_ASYNC_OPERATIONS: [&str; 2] = ["$export", "$import"];

/// Returns the routes of the status URLs.
pub(crate) fn routes() -> Routes<Arc<App>> {
    Routes::new()
        .outcome("/fhir/_later/{id}", get(get_async_response).delete(discard_async_response))
}

/// Pending and completed asynchronous requests, by the id in their status URL.
#[derive(Default)]
pub struct AsyncResponses(Mutex<BTreeMap<String, AsyncResponse>>);

struct AsyncResponse {
    tenant: TenantId,
    principal: PrincipalId,
    purpose: String,
    authority: Authority,
    begun_at: Timestamp,
    /// The Bundle that contains the response, or `None` while the request is in progress.
    answer: Option<Value>,
}

impl AsyncResponses {
    fn lock_responses(&self) -> MutexGuard<'_, BTreeMap<String, AsyncResponse>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a new request and returns its id. Fails if the limit of stored requests is
    /// reached.
    fn begin(&self, gateway: &Gateway, caller: &Caller) -> Result<String, ApiError> {
        let (now, mut held) = (gateway.runtime.now(), self.lock_responses());
        let oldest = now.plus_micros(-ASYNC_RESPONSE_SECONDS_MAX * 1_000_000);
        held.retain(|_, one| one.answer.is_none() || one.begun_at > oldest);
        if held.len() >= ASYNC_RESPONSES_MAX {
            return Err(ApiError::overloaded("asynchronous requests", RETRY_AFTER_MS));
        }
        let name = gateway.fresh_id();
        let begun = AsyncResponse {
            tenant: gateway.tenant.clone(),
            principal: caller.principal.clone(),
            purpose: caller.purpose.clone(),
            authority: caller.authority.clone(),
            begun_at: now,
            answer: None,
        };
        held.insert(name.clone(), begun);
        Ok(name)
    }

    fn finish(&self, name: &str, answer: Value) {
        if let Some(begun) = self.lock_responses().get_mut(name) {
            begun.answer = Some(answer);
        }
    }

    /// Replaces a completed response with an error if it may contain a patient who has since been
    /// erased (KEY-1).
    async fn check_erased(&self, gateway: &Gateway, name: &str) -> Result<(), ApiError> {
        let held = self
            .lock_responses()
            .get(name)
            .filter(|one| one.tenant == gateway.tenant)
            .map(|one| (one.answer.clone(), one.begun_at));
        let Some((Some(answer), begun_at)) = held else { return Ok(()) };
        if has_erased(gateway, &answer, begun_at).await? {
            let reason = "the response was withdrawn after the erasure of a patient; changes made \
                by the request remain in effect";
            let error = ApiError::new(ErrorCode::FhirGone, reason);
            self.finish(name, bundle(error.status, &HeaderMap::new(), error.outcome()));
        }
        Ok(())
    }

    /// Withdraws all of a tenant's responses that may contain an erased patient.
    ///
    /// # Errors
    ///
    /// Fails if a response cannot be checked against the recorded erasures.
    pub async fn withdraw_erased(&self, gateway: &Gateway) -> Result<(), ApiError> {
        let names: Vec<String> = self.lock_responses().keys().cloned().collect();
        for name in names {
            self.check_erased(gateway, &name).await?;
        }
        Ok(())
    }

    /// Returns the state of a request, or `None` if it does not exist or belongs to another caller.
    /// The inner option is `None` while the request is in progress.
    fn of(&self, app: &App, caller: &Caller, name: &str) -> Option<Option<Value>> {
        let held = self.lock_responses();
        let one = held.get(name)?;
        let is_theirs = one.tenant == app.gateway.tenant
            && one.principal == caller.principal
            && one.purpose == caller.purpose
            && node_repository::read::scopes::includes(caller, &one.authority);
        is_theirs.then(|| one.answer.clone())
    }
}

/// Middleware that runs a request in the background and responds with its status URL, if the client
/// sends `Prefer: respond-async`.
pub async fn handle_respond_async(
    State(app): State<Arc<App>>,
    head: RequestHead,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    let has_own_way = path
        .split('/')
        .any(|part| SELF_ASYNC_OPERATIONS.contains(&part) || part == STATUS_PATH_SEGMENT);
    if has_own_way || !Preferences::of(&head.headers).is_async {
        return next.run(request).await;
    }
    finish(begin(app, head, request, next).await)
}

async fn begin(app: Arc<App>, head: RequestHead, request: Request, next: Next) -> HttpResult {
    let (mut parts, body) = request.into_parts();
    let bytes_max = app.gateway.limits.body_bytes_max;
    let received = receive(&app, &parts.headers, body, bytes_max).await;
    let received = received.map_err(|refused| match refused {
        BodyError::TooLarge(_) => {
            ApiError::new(ErrorCode::FhirTooLarge, "the body is larger than the limit")
        }
        BodyError::Failed(error) => error,
    })?;
    // The body was already decompressed when it was received.
    parts.headers.remove(header::CONTENT_ENCODING);
    parts.headers.remove(header::CONTENT_LENGTH);
    let name = app.gateway.shared.get::<AsyncResponses>().begin(&app.gateway, &head.caller)?;
    let place = format!("{}/{STATUS_PATH_SEGMENT}/{name}", base_url(&app, &head));
    let request = Request::from_parts(parts, Body::from(received.bytes.clone()));
    tokio::spawn(async move {
        // Run the handler in its own task, so that a panic also produces a response.
        let result = tokio::spawn(next.run(request)).await;
        let failed = |_| {
            let error = ApiError::new(ErrorCode::EntityFailed, "internal error");
            error.with_status(500).into_fhir()
        };
        let answer = response_to_bundle(result.unwrap_or_else(failed)).await;
        app.gateway.shared.get::<AsyncResponses>().finish(&name, answer);
        drop(received);
    });
    let words = message(
        "the response will be available at the Content-Location URL",
        "informational",
        IssueSeverity::Information,
    );
    let mut response = json_response(202, &words);
    if let Ok(place) = HeaderValue::from_str(&place) {
        response.headers_mut().insert(header::CONTENT_LOCATION, place);
    }
    Ok(response)
}

/// Wraps a response as the single entry of a Bundle.
async fn response_to_bundle(response: Response) -> Value {
    let (parts, body) = response.into_parts();
    let Ok(bytes) = axum::body::to_bytes(body, ASYNC_RESPONSE_BYTES_MAX).await else {
        let reason = "the response is too large to store; repeat the request without respond-async";
        let error = ApiError::new(ErrorCode::EntityLimit, reason);
        return bundle(error.status, &HeaderMap::new(), error.outcome());
    };
    let resource = schema_budget::json::parse_unchecked(&bytes).unwrap_or(Value::Null);
    bundle(parts.status.as_u16(), &parts.headers, resource)
}

fn bundle(status: u16, headers: &HeaderMap, resource: Value) -> Value {
    let mut response = json!({ "status": status.to_string() });
    for (member, name) in [("location", header::LOCATION), ("etag", header::ETAG)] {
        if let Some(text) = headers.get(name).and_then(|value| value.to_str().ok()) {
            response[member] = Value::from(text);
        }
    }
    let mut entry = json!({});
    if status >= 400 {
        response["outcome"] = resource;
    } else if resource.is_object() {
        entry["resource"] = resource;
    }
    entry["response"] = response;
    json!({ "resourceType": "Bundle", "type": "batch-response", "entry": [entry] })
}

fn response_not_found() -> ApiError {
    ApiError::new(
        ErrorCode::FhirNotFound,
        "there is no asynchronous request with this id for this caller",
    )
}

async fn get_async_response(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    let mut held = app.gateway.shared.get::<AsyncResponses>().of(&app, &head.caller, &name);
    if matches!(held, Some(Some(_))) {
        if let Err(error) =
            Box::pin(app.gateway.shared.get::<AsyncResponses>().check_erased(&app.gateway, &name))
                .await
        {
            return error.into_fhir();
        }
        held = app.gateway.shared.get::<AsyncResponses>().of(&app, &head.caller, &name);
    }
    finish(match held {
        None => Err(response_not_found()),
        Some(Some(answer)) => Ok(json_response(200, &answer)),
        Some(None) => {
            let words = message("in progress", "informational", IssueSeverity::Information);
            let mut response = json_response(202, &words);
            let headers = response.headers_mut();
            headers.insert("x-progress", HeaderValue::from_static("in progress"));
            headers.insert(header::RETRY_AFTER, HeaderValue::from(1));
            Ok(response)
        }
    })
}

/// Discards the response. A request in progress keeps running, because part of it may already have
/// taken effect.
async fn discard_async_response(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    head: RequestHead,
) -> Response {
    if app.gateway.shared.get::<AsyncResponses>().of(&app, &head.caller, &name).is_none() {
        return response_not_found().into_fhir();
    }
    app.gateway.shared.get::<AsyncResponses>().lock_responses().remove(&name);
    let words = message("forgotten", "informational", IssueSeverity::Information);
    json_response(202, &words)
}
