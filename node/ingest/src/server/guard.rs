//! Middleware around every request: the limit of concurrent requests, authentication, and a panic
//! turned into a 500 without details that affects no other request.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use futures::FutureExt;
use node_auth::Identity;
use node_env::trace::{Label, LabelValue, Operation, Outcome, Span};
use schema_types::error_code::ErrorCode;

use crate::error::{ApiError, is_fhir, refusal};
use crate::fhir::answer_form::AnswerForm;
use crate::http::app::App;
use crate::http::limits::RETRY_AFTER_MS;
use crate::http::metrics::{Count, method_name};
use crate::server::browsers::{self, BrowserApp};
use crate::server::identify::identify;
use crate::server::tenants::TenantRouter;
use crate::server::token::challenge;

/// The trace that a caller's request belongs to (W3C Trace Context).
const TRACEPARENT: &str = "traceparent";

/// The request needs more privileges than its token has (RFC 6750 section 3.1).
const INSUFFICIENT_SCOPE: &str = "Bearer realm=\"medulla\", error=\"insufficient_scope\"";
/// Answers are data, whatever somebody is called: no browser runs, frames or keeps them (PHI-1).
const FOR_BROWSERS: [(HeaderName, &str); 3] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
    (header::CACHE_CONTROL, "no-store"),
];

/// What every request goes through.
pub(crate) async fn guard(State(door): State<Arc<TenantRouter>>, request: Request) -> Response {
    let app = &door.app;
    let (runtime, method) = (&app.gateway.runtime, request.method().clone());
    let began = runtime.monotonic_micros();
    let response = answer_apps(&door, request).await;
    let micros = runtime.monotonic_micros().saturating_sub(began);
    app.metrics.count_answer(&method, &response, micros);
    response
}

/// Answers the questions that browsers ask for apps, and has them show answers to registered ones.
async fn answer_apps(door: &TenantRouter, request: Request) -> Response {
    let known = BrowserApp::of(&door.app, &request);
    let mut response = if browsers::is_preflight(&request) {
        browsers::preflight(known.as_ref())
    } else {
        answer_in_form(door, request).await
    };
    if let Some(known) = &known {
        known.let_read(response.headers_mut());
    }
    if known.is_some() || !door.app.status.browser_apps.is_empty() {
        response.headers_mut().append(header::VARY, HeaderValue::from_static("origin"));
    }
    response
}

/// Answers of the FHIR interface have the form that the client wants, refusals too.
async fn answer_in_form(door: &TenantRouter, mut request: Request) -> Response {
    if !is_fhir(request.uri().path()) {
        return answer(door, request).await;
    }
    for_browsers(match AnswerForm::take(&mut request) {
        Ok(form) => form.give(&door.app.gateway, answer(door, request).await).await,
        Err(error) => error.into_fhir(),
    })
}

fn for_browsers(mut response: Response) -> Response {
    for (name, value) in FOR_BROWSERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn answer(door: &TenantRouter, mut request: Request) -> Response {
    let app = &door.app;
    let path = request.uri().path().to_owned();
    let watches_itself = matches!(path.as_str(), "/health" | "/ready" | "/metrics");
    let place = match Arc::clone(&app.in_flight).try_acquire_owned() {
        Ok(place) => Some(place),
        // An overloaded node must still be able to say how it is.
        Err(_) if watches_itself => None,
        Err(_) => return refusal(&path, ApiError::overloaded("requests", RETRY_AFTER_MS)),
    };
    let had_proof = request.headers().contains_key(header::AUTHORIZATION);
    let span = if watches_itself { None } else { begin_span(app, &request) };
    let serve = async {
        if *request.method() == Method::OPTIONS && is_fhir(&path) {
            return methods(door.lead(&app.gateway.tenant, request).await);
        }
        let identified = Box::pin(identify(app, &mut request)).await;
        let identity = request.extensions().get::<Arc<Identity>>();
        let has_scopes = identity.is_some_and(|identity| identity.grant.scopes.is_some());
        let mut response = match identified {
            Ok(tenant) => door.lead(&tenant, request).await,
            Err(error) => refusal(&path, error),
        };
        if has_scopes && response.status() == StatusCode::FORBIDDEN {
            let challenge = HeaderValue::from_static(INSUFFICIENT_SCOPE);
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    };
    let answered = match &span {
        None => isolated(serve).await,
        Some(span) => span.around(Box::pin(isolated(serve))).await,
    };
    drop(place);
    let mut response = answered.unwrap_or_else(|error| {
        app.metrics.count(Count::Panicked);
        refusal(&path, error)
    });
    response = for_browsers(response);
    if response.status() == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static(challenge(had_proof));
        response.headers_mut().entry(header::WWW_AUTHENTICATE).or_insert(challenge);
    }
    if let Some(span) = span {
        end_span(*span, response.status());
    }
    response
}

/// No path takes `OPTIONS` itself: the refusal names the methods that it takes.
fn methods(mut refusal: Response) -> Response {
    let Some(allowed) = refusal.headers_mut().remove(header::ALLOW) else { return refusal };
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    let allowed = format!("{},OPTIONS", allowed.to_str().unwrap_or_default());
    let allowed = HeaderValue::from_str(&allowed);
    response.headers_mut().extend(allowed.ok().map(|allowed| (header::ALLOW, allowed)));
    response
}

/// The span of a request, when it is traced. Of its path only the interface is told (PHI-1).
fn begin_span(app: &App, request: &Request) -> Option<Box<Span>> {
    let tracer = app.gateway.runtime.tracer();
    if !tracer.is_on() {
        return None;
    }
    let traceparent = request.headers().get(TRACEPARENT).and_then(|value| value.to_str().ok());
    let mut span = tracer.request(Operation::HttpRequest, traceparent)?;
    let interface = if is_fhir(request.uri().path()) { "fhir" } else { "api" };
    span.label(Label::Interface, LabelValue::Word(interface));
    span.label(Label::Method, LabelValue::Word(method_name(request.method())));
    Some(span)
}

fn end_span(mut span: Span, status: StatusCode) {
    span.label(Label::Status, LabelValue::Number(u64::from(status.as_u16())));
    span.end(if status.is_server_error() {
        Outcome::Failed("failed")
    } else if status.is_client_error() {
        // The caller's mistake is no failure of the server, as OpenTelemetry has it.
        Outcome::Done("refused")
    } else {
        Outcome::Done("done")
    });
}

/// Runs a handler so that its panic becomes an error that says nothing of it.
async fn isolated(handler: impl Future<Output = Response>) -> Result<Response, ApiError> {
    AssertUnwindSafe(handler).catch_unwind().await.map_err(|_panic| {
        tracing::error!("request handler panicked");
        ApiError::new(ErrorCode::EntityFailed, "internal error").with_status(500)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_panic_is_an_answer_without_details() {
        let canary = std::hint::black_box(true);
        let error = isolated(async move {
            assert!(!canary, "CANARY-NAME");
            Response::new(Body::empty())
        });
        let response = refusal("/fhir/Patient", error.await.unwrap_err());
        assert_eq!(response.status(), 500);
        let body = axum::body::to_bytes(response.into_body(), 10_000).await.unwrap();
        let text = String::from_utf8(body.to_vec()).unwrap();
        assert!(text.contains("MED-NODE-010") && !text.contains("CANARY"), "{text}");
    }
}
