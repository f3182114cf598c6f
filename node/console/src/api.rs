//! In-process calls to the node's own API. They use the same types, authorisation and auditing as
//! calls from any other application.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::http::{Extensions, HeaderMap, HeaderValue, Method, Request, Uri, header};
use axum::response::Response;
use http_body_util::{BodyExt, Limited};
use schema_api::error::{Problem, Refusal};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tower::ServiceExt;

use crate::limits::RESPONSE_BYTES_MAX;

/// A client for the node's API that acts with the permissions of one user.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) router: Router,
    /// The extensions of the user's own request, which identify its origin.
    pub(crate) extensions: Extensions,
    /// The bearer token. Development nodes do not require one.
    pub(crate) token: Option<String>,
    /// The purpose of use.
    pub(crate) purpose: &'static str,
    /// The work areas ("desks") that the user may access: groups of endpoints that are authorised
    /// together, such as `alerts`. Requests for other areas are not sent, because each page view
    /// would otherwise add denials to the audit log. `None` sends every request.
    pub(crate) desks: Option<Arc<Vec<String>>>,
}

/// Maps the path prefixes of read endpoints to their work area (desk).
const DESKS: [(&str, &str); 16] = [
    ("/api/v1/alerts", "alerts"),
    ("/api/v1/query", "query"),
    ("/api/v1/sql", "history"),
    ("/api/v1/day", "history"),
    ("/api/v1/quarantine", "quarantine"),
    ("/api/v1/sources", "sources"),
    ("/api/v1/receivers", "sources"),
    ("/api/v1/claims", "patients"),
    ("/api/v1/audit", "audit"),
    ("/api/v1/nodes", "cluster"),
    ("/api/v1/shards", "cluster"),
    ("/api/v1/control", "cluster"),
    ("/api/v1/policies", "policies"),
    ("/api/v1/tenants", "tenants"),
    ("/api/v1/accounts", "accounts"),
    ("/metrics", "metrics"),
];

/// A failed API call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ApiFailure {
    /// HTTP status.
    pub(crate) status: u16,
    /// The stable error code, or empty if there is none.
    pub(crate) code: String,
    /// The human-readable message.
    pub(crate) message: String,
}

impl ApiFailure {
    pub(crate) fn new(status: u16, message: impl Into<String>) -> Self {
        Self { status, code: String::new(), message: message.into() }
    }

    /// Whether the user is no longer signed in (401).
    pub(crate) fn is_unauthenticated(&self) -> bool {
        self.status == 401
    }

    /// Whether access was denied to this user (403).
    pub(crate) fn is_denied(&self) -> bool {
        self.status == 403
    }
}

impl Api {
    /// Sends a `GET` request and deserialises the response.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiFailure> {
        parse_response(self.send_request(Method::GET, path, Body::empty()).await?).await
    }

    /// Sends a `POST` request with a JSON body and deserialises the response.
    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ApiFailure> {
        let body = serde_json::to_vec(body).unwrap_or_default();
        parse_response(self.send_request(Method::POST, path, Body::from(body)).await?).await
    }

    /// Sends a `POST` request whose response contains the node's own URL; see [`public_host`].
    pub(crate) async fn post_at<T: DeserializeOwned>(
        &self,
        host: &HeaderMap,
        path: &str,
        body: &Value,
    ) -> Result<T, ApiFailure> {
        parse_response(
            self.send_with_headers(host, Method::POST, path, Body::from(body.to_string())).await?,
        )
        .await
    }

    /// Sends a `POST` request with a raw body.
    pub(crate) async fn send<T: DeserializeOwned>(
        &self,
        path: &str,
        bytes: Vec<u8>,
    ) -> Result<T, ApiFailure> {
        parse_response(self.send_request(Method::POST, path, Body::from(bytes)).await?).await
    }

    /// Whether the node still accepts the session.
    pub(crate) async fn is_session_valid(&self) -> bool {
        let result = self.send_request(Method::GET, "/api/v1/me", Body::empty()).await;
        !result.is_err_and(|failure| failure.is_unauthenticated())
    }

    fn may_read(&self, path: &str) -> bool {
        let Some(mine) = &self.desks else { return true };
        // Only the list of facilities needs the `facilities` work area (desk). Each individual
        // facility is authorised separately.
        let is_list = path.split('?').next() == Some("/api/v1/facilities");
        let desk = match is_list {
            true => Some("facilities"),
            false => DESKS.iter().find(|(begin, _)| path.starts_with(begin)).map(|(_, desk)| *desk),
        };
        desk.is_none_or(|desk| mine.iter().any(|one| one == desk))
    }

    /// Sends any request. A response with a non-success status becomes an error.
    pub(crate) async fn send_request(
        &self,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<Response, ApiFailure> {
        self.send_with_headers(&HeaderMap::new(), method, path, body).await
    }

    async fn send_with_headers(
        &self,
        headers: &HeaderMap,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<Response, ApiFailure> {
        // A query counts as a read regardless of the HTTP method.
        let is_question = ["/api/v1/query", "/api/v1/sql"].iter().any(|one| path.starts_with(one));
        let is_read = method == Method::GET || is_question;
        if is_read && !self.may_read(path) {
            let code = "MED-AUTH-006".to_owned();
            return Err(ApiFailure {
                status: 403,
                code,
                message: "no policy allows this".to_owned(),
            });
        }
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header("x-medulla-purpose", self.purpose)
            .header(header::HOST, "localhost")
            .header(header::ACCEPT, "*/*")
            .header(header::CONTENT_TYPE, "application/json")
            .body(body)
            .map_err(|_| ApiFailure::new(400, "Invalid request URL"))?;
        if let Some(token) = &self.token {
            let value = HeaderValue::from_str(&format!("Bearer {token}"))
                .map_err(|_| ApiFailure::new(401, "Sign in again"))?;
            request.headers_mut().insert(header::AUTHORIZATION, value);
        }
        request.headers_mut().extend(headers.clone());
        *request.extensions_mut() = self.extensions.clone();
        let answer = self.router.clone().oneshot(request).await;
        let response = answer.unwrap_or_else(|never| match never {});
        if response.status().is_success() {
            Ok(response)
        } else {
            Err(parse_failure(response).await)
        }
    }
}

/// The headers from which the node derives the URL that a browser used.
pub(crate) fn public_host(headers: &HeaderMap, uri: &Uri) -> HeaderMap {
    let mut host = HeaderMap::new();
    // HTTP/2 has no Host header.
    let authority = uri.authority().and_then(|one| HeaderValue::from_str(one.as_str()).ok());
    host.extend(authority.map(|value| (header::HOST, value)));
    for name in ["host", "x-forwarded-host", "x-forwarded-proto"] {
        if let Some(value) = headers.get(name) {
            host.insert(name, value.clone());
        }
    }
    host
}

async fn bytes(response: Response) -> Option<Vec<u8>> {
    let body = Limited::new(response.into_body(), RESPONSE_BYTES_MAX);
    Some(body.collect().await.ok()?.to_bytes().to_vec())
}

async fn parse_response<T: DeserializeOwned>(response: Response) -> Result<T, ApiFailure> {
    let bytes =
        bytes(response).await.ok_or_else(|| ApiFailure::new(502, "The response is too large"))?;
    serde_json::from_slice(&bytes).map_err(|error| {
        tracing::error!(line = error.line(), "cannot deserialise a response from the node");
        ApiFailure::new(502, "The response from the node cannot be read")
    })
}

async fn parse_failure(response: Response) -> ApiFailure {
    let status = response.status().as_u16();
    let body = bytes(response).await.unwrap_or_default();
    if let Ok(Refusal { error: Problem { code, message, .. } }) = serde_json::from_slice(&body) {
        return ApiFailure { status, code, message };
    }
    let outcome: Value = serde_json::from_slice(&body).unwrap_or_default();
    let text = outcome.pointer("/issue/0/diagnostics").and_then(Value::as_str).unwrap_or("");
    let (code, message) = text.split_once(' ').unwrap_or(("", "The node rejected the request"));
    ApiFailure { status, code: code.trim_end_matches(':').to_owned(), message: message.to_owned() }
}
