//! Middleware for every request: the concurrency limit, authentication, and panic isolation. A
//! panic becomes a 500 response without details and does not affect other requests.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use futures::FutureExt;
use node_auth::Identity;
use node_fhir::format::ResponseFormat;
use node_gateway::error::{ApiError, error_response_for_path, is_fhir};
use node_gateway::limits::RETRY_AFTER_MS;
use node_rest::app::App;
use node_rest::counters::{Count, method_name};
use schema_env::trace::{Label, LabelValue, Operation, Outcome, Span};
use schema_types::error_code::ErrorCode;

use crate::server::cors::{self, BrowserApp};
use crate::server::identify::identify;
use crate::server::tenants::TenantRouter;
use crate::server::token::challenge;

/// The header that identifies the caller's trace (W3C Trace Context).
const TRACEPARENT: &str = "traceparent";

/// The request needs more privileges than its token has (RFC 6750 section 3.1).
const INSUFFICIENT_SCOPE: &str = "Bearer realm=\"medulla\", error=\"insufficient_scope\"";
/// Security headers. Responses are data even if a name contains markup, so browsers must not
/// execute, frame or cache them (PHI-1).
const SECURITY_HEADERS: [(HeaderName, &str); 3] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::CONTENT_SECURITY_POLICY, "default-src 'none'; frame-ancestors 'none'"),
    (header::CACHE_CONTROL, "no-store"),
];

/// The entry point for every request.
pub(crate) async fn guard(State(door): State<Arc<TenantRouter>>, request: Request) -> Response {
    let app = &door.app;
    let (runtime, method) = (&app.gateway.runtime, request.method().clone());
    let began = runtime.monotonic_micros();
    let response = handle_cors(&door, request).await;
    let micros = runtime.monotonic_micros().saturating_sub(began);
    app.metrics.count_response(&method, &response, micros);
    response
}

/// Responds to CORS preflights, and adds CORS headers to responses for registered apps.
async fn handle_cors(door: &TenantRouter, request: Request) -> Response {
    let known = BrowserApp::of(&door.app, &request);
    let mut response = if cors::is_preflight(&request) {
        cors::preflight(known.as_ref())
    } else {
        negotiate_format(door, request).await
    };
    if let Some(known) = &known {
        known.add_cors_headers(response.headers_mut());
    }
    if known.is_some() || !door.app.status.browser_apps.is_empty() {
        response.headers_mut().append(header::VARY, HeaderValue::from_static("origin"));
    }
    response
}

/// Converts FHIR responses, including errors, to the format that the client requested.
async fn negotiate_format(door: &TenantRouter, mut request: Request) -> Response {
    if !is_fhir(request.uri().path()) {
        return dispatch_request(door, request).await;
    }
    with_security_headers(match ResponseFormat::take(&mut request) {
        Ok(form) => {
            form.format_response(&door.app.gateway, dispatch_request(door, request).await).await
        }
        Err(error) => error.into_fhir(),
    })
}

fn with_security_headers(mut response: Response) -> Response {
    for (name, value) in SECURITY_HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}

async fn dispatch_request(door: &TenantRouter, mut request: Request) -> Response {
    let app = &door.app;
    let path = request.uri().path().to_owned();
    let watches_itself = matches!(path.as_str(), "/health" | "/ready" | "/metrics");
    let place = match Arc::clone(&app.in_flight).try_acquire_owned() {
        Ok(place) => Some(place),
        // An overloaded node must still be able to report its health.
        Err(_) if watches_itself => None,
        Err(_) => {
            return error_response_for_path(
                &path,
                ApiError::overloaded("requests", RETRY_AFTER_MS),
            );
        }
    };
    let had_proof = request.headers().contains_key(header::AUTHORIZATION);
    let span = if watches_itself { None } else { begin_span(app, &request) };
    let serve = async {
        if *request.method() == Method::OPTIONS && is_fhir(&path) {
            return options_response(door.route_to_tenant(&app.gateway.tenant, request).await);
        }
        let identified = Box::pin(identify(app, &mut request)).await;
        let identity = request.extensions().get::<Arc<Identity>>();
        let has_scopes = identity.is_some_and(|identity| identity.grant.scopes.is_some());
        let mut response = match identified {
            Ok(tenant) => door.route_to_tenant(&tenant, request).await,
            Err(error) => error_response_for_path(&path, error),
        };
        if has_scopes && response.status() == StatusCode::FORBIDDEN {
            let challenge = HeaderValue::from_static(INSUFFICIENT_SCOPE);
            response.headers_mut().insert(header::WWW_AUTHENTICATE, challenge);
        }
        response
    };
    let result = match &span {
        None => isolated(serve).await,
        Some(span) => span.around(Box::pin(isolated(serve))).await,
    };
    drop(place);
    let mut response = result.unwrap_or_else(|error| {
        app.metrics.count(Count::Panicked);
        error_response_for_path(&path, error)
    });
    response = with_security_headers(response);
    if response.status() == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static(challenge(had_proof));
        response.headers_mut().entry(header::WWW_AUTHENTICATE).or_insert(challenge);
    }
    if let Some(span) = span {
        end_span(*span, response.status());
    }
    response
}

/// Builds an `OPTIONS` response from the `Allow` header of the 405 response, since no route handles
/// `OPTIONS` itself.
fn options_response(mut refusal: Response) -> Response {
    let Some(allowed) = refusal.headers_mut().remove(header::ALLOW) else { return refusal };
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    let allowed = format!("{},OPTIONS", allowed.to_str().unwrap_or_default());
    let allowed = HeaderValue::from_str(&allowed);
    response.headers_mut().extend(allowed.ok().map(|allowed| (header::ALLOW, allowed)));
    response
}

/// Starts the span of a request if it is traced. The span records only the interface and not the
/// path (PHI-1).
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
        // Under OpenTelemetry conventions, a client error is not a server failure.
        Outcome::Done("refused")
    } else {
        Outcome::Done("done")
    });
}

/// Runs a handler and converts a panic into an error without details.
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
    async fn panic_becomes_a_response_without_details() {
        let canary = std::hint::black_box(true);
        let error = isolated(async move {
            assert!(!canary, "CANARY-NAME");
            Response::new(Body::empty())
        });
        let response = error_response_for_path("/fhir/Patient", error.await.unwrap_err());
        assert_eq!(response.status(), 500);
        let body = axum::body::to_bytes(response.into_body(), 10_000).await.unwrap();
        let text = String::from_utf8(body.to_vec()).unwrap();
        assert!(text.contains("MED-NODE-010") && !text.contains("CANARY"), "{text}");
    }
}
