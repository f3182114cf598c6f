//! Browser apps that the operator registered may call the FHIR interface and DICOMweb from
//! their own pages (CORS, Fetch Standard section 3.2). A browser keeps all others out, except
//! from the discovery documents of a secured node, which SMART wants readable from any origin.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use node_auth::Security;

use crate::error::{is_dicom_web, is_fhir};
use crate::http::app::App;

/// Headers of answers that an app may read.
const SHOWN: &str = "etag, location, content-location, last-modified, retry-after, warning, \
                     preference-applied, x-progress, x-medulla-duplicate, x-medulla-quarantine, \
                     www-authenticate";
/// Methods that an app may use.
const METHODS: &str = "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS";
/// Headers that an app may send.
const SENT: &str = "accept, authorization, content-type, idempotency-key, if-match, \
                    if-modified-since, if-none-exist, if-none-match, prefer, x-medulla-purpose";
/// Seconds that a browser may remember it.
const REMEMBERED_SECONDS: &str = "600";

/// The registered app that a request comes from.
#[derive(Debug, Clone)]
pub(super) struct BrowserApp(HeaderValue);

/// The paths that apps call: resources, images, and where they get their tokens.
fn is_for_apps(path: &str) -> bool {
    is_fhir(path) || is_dicom_web(path) || path.starts_with("/auth/token") || is_discovery(path)
}

fn is_discovery(path: &str) -> bool {
    matches!(
        path,
        "/fhir/metadata"
            | "/fhir/.well-known/smart-configuration"
            | "/.well-known/openid-configuration"
            | "/auth/jwks"
    )
}

impl BrowserApp {
    /// Who asks, if that is a registered app.
    pub(super) fn of(app: &App, request: &Request) -> Option<Self> {
        let origin = request.headers().get(header::ORIGIN)?;
        let known = &app.status.browser_apps;
        let path = request.uri().path();
        let is_smart = |security: &Security| {
            is_discovery(path) || origin.to_str().is_ok_and(|text| security.is_app_origin(text))
        };
        let is_known = known.iter().any(|known| known.as_bytes() == origin.as_bytes())
            || app.gateway.security.as_deref().is_some_and(is_smart);
        (is_known && is_for_apps(path)).then(|| Self(origin.clone()))
    }

    /// Has the browser show an answer to the app.
    pub(super) fn let_read(&self, headers: &mut HeaderMap) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, self.0.clone());
        let shown = HeaderValue::from_static(SHOWN);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, shown);
    }
}

/// Whether a browser asks what an app may do, before it lets the app do it. It brings no token.
pub(super) fn is_preflight(request: &Request) -> bool {
    request.method() == Method::OPTIONS
        && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
        && is_for_apps(request.uri().path())
}

/// The answer to that question; an app that nobody registered is refused.
pub(super) fn preflight(known: Option<&BrowserApp>) -> Response {
    let mut response = Response::new(Body::empty());
    if known.is_none() {
        *response.status_mut() = StatusCode::FORBIDDEN;
        return response;
    }
    *response.status_mut() = StatusCode::NO_CONTENT;
    let told = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, METHODS),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, SENT),
        (header::ACCESS_CONTROL_MAX_AGE, REMEMBERED_SECONDS),
    ];
    for (name, value) in told {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
