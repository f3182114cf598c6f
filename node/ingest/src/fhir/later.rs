//! Answers that come later (`Prefer: respond-async`, FHIR's asynchronous interaction pattern): the
//! client is told at once where to ask, and finds the answer there as a Bundle with one response.
//! Answers are kept in memory, for the caller alone, and not for long.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_core::Authority;
use axum::body::Body;
use axum::extract::{Path, Request, State};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use axum::routing::get;
use schema_fhir::outcome::{IssueSeverity, message};
use schema_types::error_code::ErrorCode;
use schema_types::ids::{PrincipalId, TenantId};
use schema_types::time::Timestamp;
use serde_json::{Value, json};

use super::prefer::Preferences;
use super::respond::{HttpResult, base_url, finish, json_response};
use crate::erasure::answers::has_erased;
use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};
use crate::http::Routes;
use crate::http::app::App;
use crate::http::limits::{LATER_ANSWERS_MAX, LATER_BYTES_MAX, LATER_SECONDS_MAX, RETRY_AFTER_MS};
use crate::http::request::{BodyError, RequestHead, receive};

/// The folder of the places where answers are fetched.
const FOLDER: &str = "_later";
/// Operations that say themselves how their answers are fetched.
const OWN_WAY: [&str; 2] = ["$export", "$import"];

/// The places where answers are fetched.
pub(super) fn routes() -> Routes<Arc<App>> {
    Routes::new().outcome("/fhir/_later/{id}", get(get_answer).delete(forget))
}

/// Requests in work or answered, by the name of their place.
#[derive(Default)]
pub(crate) struct LaterAnswers(Mutex<BTreeMap<String, LaterAnswer>>);

struct LaterAnswer {
    tenant: TenantId,
    principal: PrincipalId,
    purpose: String,
    authority: Authority,
    begun_at: Timestamp,
    /// The Bundle with the response; `None`: it is in work.
    answer: Option<Value>,
}

impl LaterAnswers {
    fn held(&self) -> MutexGuard<'_, BTreeMap<String, LaterAnswer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a place, when there is one.
    fn begin(&self, gateway: &Gateway, caller: &Caller) -> Result<String, ApiError> {
        let (now, mut held) = (gateway.runtime.now(), self.held());
        let oldest = now.plus_micros(-LATER_SECONDS_MAX * 1_000_000);
        held.retain(|_, one| one.answer.is_none() || one.begun_at > oldest);
        if held.len() >= LATER_ANSWERS_MAX {
            return Err(ApiError::overloaded("requests that are answered later", RETRY_AFTER_MS));
        }
        let name = gateway.fresh_id();
        let begun = LaterAnswer {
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
        if let Some(begun) = self.held().get_mut(name) {
            begun.answer = Some(answer);
        }
    }

    /// Replaces a finished answer that may contain a patient who was erased since (KEY-1).
    async fn check_erased(&self, gateway: &Gateway, name: &str) -> Result<(), ApiError> {
        let held = self
            .held()
            .get(name)
            .filter(|one| one.tenant == gateway.tenant)
            .map(|one| (one.answer.clone(), one.begun_at));
        let Some((Some(answer), begun_at)) = held else { return Ok(()) };
        if has_erased(gateway, &answer, begun_at).await? {
            let reason = "the answer was withdrawn after the erasure of a patient; what the \
                          request changed remains";
            let error = ApiError::new(ErrorCode::FhirGone, reason);
            self.finish(name, bundle(error.status, &HeaderMap::new(), error.outcome()));
        }
        Ok(())
    }

    /// Does that for all answers of an organisation.
    pub(crate) async fn withdraw_erased(&self, gateway: &Gateway) -> Result<(), ApiError> {
        let names: Vec<String> = self.held().keys().cloned().collect();
        for name in names {
            self.check_erased(gateway, &name).await?;
        }
        Ok(())
    }

    /// What a place holds for a caller; `None`: nothing for them.
    fn of(&self, app: &App, caller: &Caller, name: &str) -> Option<Option<Value>> {
        let held = self.held();
        let one = held.get(name)?;
        let is_theirs = one.tenant == app.gateway.tenant
            && one.principal == caller.principal
            && one.purpose == caller.purpose
            && super::scopes::includes(caller, &one.authority);
        is_theirs.then(|| one.answer.clone())
    }
}

/// Answers at once where the answer will be, when the client prefers that.
pub(crate) async fn answer_later(
    State(app): State<Arc<App>>,
    asked: RequestHead,
    request: Request,
    next: Next,
) -> Response {
    let path = request.uri().path();
    let has_own_way = path.split('/').any(|part| OWN_WAY.contains(&part) || part == FOLDER);
    if has_own_way || !Preferences::of(&asked.headers).is_async {
        return next.run(request).await;
    }
    finish(begin(app, asked, request, next).await)
}

async fn begin(app: Arc<App>, asked: RequestHead, request: Request, next: Next) -> HttpResult {
    let (mut parts, body) = request.into_parts();
    let bytes_max = app.gateway.limits.body_bytes_max;
    let received = receive(&app, &parts.headers, body, bytes_max).await;
    let received = received.map_err(|refused| match refused {
        BodyError::TooLarge(_) => {
            ApiError::new(ErrorCode::FhirTooLarge, "the body is larger than the limit")
        }
        BodyError::Failed(error) => error,
    })?;
    // It was unpacked on the way.
    parts.headers.remove(header::CONTENT_ENCODING);
    parts.headers.remove(header::CONTENT_LENGTH);
    let name = app.later.begin(&app.gateway, &asked.caller)?;
    let place = format!("{}/{FOLDER}/{name}", base_url(&app, &asked));
    let request = Request::from_parts(parts, Body::from(received.bytes.clone()));
    tokio::spawn(async move {
        // In a task of its own, so that its panic is an answer too.
        let answered = tokio::spawn(next.run(request)).await;
        let failed = |_| {
            let error = ApiError::new(ErrorCode::EntityFailed, "internal error");
            error.with_status(500).into_fhir()
        };
        let answer = kept(answered.unwrap_or_else(failed)).await;
        app.later.finish(&name, answer);
        drop(received);
    });
    let words = message(
        "the answer will be at Content-Location",
        "informational",
        IssueSeverity::Information,
    );
    let mut response = json_response(202, &words);
    if let Ok(place) = HeaderValue::from_str(&place) {
        response.headers_mut().insert(header::CONTENT_LOCATION, place);
    }
    Ok(response)
}

/// A response as the one entry of a Bundle.
async fn kept(response: Response) -> Value {
    let (parts, body) = response.into_parts();
    let Ok(bytes) = axum::body::to_bytes(body, LATER_BYTES_MAX).await else {
        let reason = "the answer is too large to be kept; ask without respond-async";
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

fn nothing() -> ApiError {
    ApiError::new(ErrorCode::FhirNotFound, "there is no answer of yours here")
}

async fn get_answer(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    let mut held = app.later.of(&app, &asked.caller, &name);
    if matches!(held, Some(Some(_))) {
        if let Err(error) = Box::pin(app.later.check_erased(&app.gateway, &name)).await {
            return error.into_fhir();
        }
        held = app.later.of(&app, &asked.caller, &name);
    }
    finish(match held {
        None => Err(nothing()),
        Some(Some(answer)) => Ok(json_response(200, &answer)),
        Some(None) => {
            let words = message("in work", "informational", IssueSeverity::Information);
            let mut response = json_response(202, &words);
            let headers = response.headers_mut();
            headers.insert("x-progress", HeaderValue::from_static("in work"));
            headers.insert(header::RETRY_AFTER, HeaderValue::from(1));
            Ok(response)
        }
    })
}

/// Nobody will fetch the answer. What is in work goes on: a part of it may have taken effect.
async fn forget(
    State(app): State<Arc<App>>,
    Path(name): Path<String>,
    asked: RequestHead,
) -> Response {
    if app.later.of(&app, &asked.caller, &name).is_none() {
        return nothing().into_fhir();
    }
    app.later.held().remove(&name);
    let words = message("forgotten", "informational", IssueSeverity::Information);
    json_response(202, &words)
}
