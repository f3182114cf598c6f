//! CORS (Fetch Standard section 3.2). Browser apps that the operator has registered may call the
//! FHIR and DICOMweb interfaces from their own origins. Browsers block all other origins, except
//! for the discovery documents of a secured node, which SMART requires to be readable from any
//! origin.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::Response;
use node_auth::Security;
use node_gateway::error::{is_dicom_web, is_fhir};
use node_rest::app::App;

/// The response headers that an app may read.
const EXPOSED_HEADERS: &str = "etag, location, content-location, last-modified, retry-after, \
    warning, \
                     preference-applied, x-progress, x-medulla-duplicate, x-medulla-quarantine, \
                     www-authenticate";
/// The methods that an app may use.
const METHODS: &str = "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS";
/// The request headers that an app may send.
const ALLOWED_HEADERS: &str = "accept, authorization, content-type, idempotency-key, if-match, \
                    if-modified-since, if-none-exist, if-none-match, prefer, x-medulla-purpose";
/// The number of seconds for which a browser may cache a preflight response.
const PREFLIGHT_CACHE_SECONDS: &str = "600";

/// The origin of the registered app that sent a request.
#[derive(Debug, Clone)]
pub(super) struct BrowserApp(HeaderValue);

/// Returns whether apps may call a path: FHIR, DICOMweb, the token endpoints and discovery.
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
    /// Returns the request's origin if it is allowed to call the path.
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

    /// Adds the CORS headers that let the app read a response.
    pub(super) fn add_cors_headers(&self, headers: &mut HeaderMap) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, self.0.clone());
        let exposed = HeaderValue::from_static(EXPOSED_HEADERS);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, exposed);
    }
}

/// Returns whether a request is a CORS preflight. Preflight requests have no token.
pub(super) fn is_preflight(request: &Request) -> bool {
    request.method() == Method::OPTIONS
        && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD)
        && is_for_apps(request.uri().path())
}

/// Returns the preflight response, which is 403 for an unregistered app.
pub(super) fn preflight(known: Option<&BrowserApp>) -> Response {
    let mut response = Response::new(Body::empty());
    if known.is_none() {
        *response.status_mut() = StatusCode::FORBIDDEN;
        return response;
    }
    *response.status_mut() = StatusCode::NO_CONTENT;
    let cors_headers = [
        (header::ACCESS_CONTROL_ALLOW_METHODS, METHODS),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, ALLOWED_HEADERS),
        (header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_CACHE_SECONDS),
    ];
    for (name, value) in cors_headers {
        response.headers_mut().insert(name, HeaderValue::from_static(value));
    }
    response
}
