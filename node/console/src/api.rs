//! Calls to the node's own API, within the process: the same types, authorisation and audit as for
//! any application.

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

use crate::limits::ANSWER_BYTES_MAX;

/// Access to the node's API with the rights of one visitor.
#[derive(Clone)]
pub(crate) struct Api {
    pub(crate) router: Router,
    /// Of the visitor's own request: they say where it came from.
    pub(crate) extensions: Extensions,
    /// The proof of who it is; nodes for development want none.
    pub(crate) token: Option<String>,
    /// Why somebody looks.
    pub(crate) purpose: &'static str,
    /// The desks at which they may, as the node told; `None`: all are asked. What a page shows only
    /// to others is not asked for, or each page would leave denials in the audit log.
    pub(crate) desks: Option<Arc<Vec<String>>>,
}

/// The desks of paths that show something, by how these begin.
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

/// Why the node did not answer as asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ApiFailure {
    /// HTTP status.
    pub(crate) status: u16,
    /// The stable code; empty when there is none.
    pub(crate) code: String,
    /// In words.
    pub(crate) message: String,
}

impl ApiFailure {
    pub(crate) fn new(status: u16, message: impl Into<String>) -> Self {
        Self { status, code: String::new(), message: message.into() }
    }

    /// Whether nobody is signed in any more.
    pub(crate) fn is_stranger(&self) -> bool {
        self.status == 401
    }

    /// Whether it is there, but not for this visitor.
    pub(crate) fn is_denied(&self) -> bool {
        self.status == 403
    }
}

impl Api {
    /// `GET` of an answer that has a type.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ApiFailure> {
        read(self.ask(Method::GET, path, Body::empty()).await?).await
    }

    /// `POST` of a body that has a type.
    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ApiFailure> {
        let body = serde_json::to_vec(body).unwrap_or_default();
        read(self.ask(Method::POST, path, Body::from(body)).await?).await
    }

    /// The same for an answer that contains the node's own URL; see [`public_host`].
    pub(crate) async fn post_at<T: DeserializeOwned>(
        &self,
        host: &HeaderMap,
        path: &str,
        body: &Value,
    ) -> Result<T, ApiFailure> {
        read(self.ask_with(host, (Method::POST, path), Body::from(body.to_string())).await?).await
    }

    /// `POST` of bytes as they are.
    pub(crate) async fn send<T: DeserializeOwned>(
        &self,
        path: &str,
        bytes: Vec<u8>,
    ) -> Result<T, ApiFailure> {
        read(self.ask(Method::POST, path, Body::from(bytes)).await?).await
    }

    /// Whether the node still takes the session.
    pub(crate) async fn is_known(&self) -> bool {
        let asked = self.ask(Method::GET, "/api/v1/me", Body::empty()).await;
        !asked.is_err_and(|trouble| trouble.is_stranger())
    }

    fn may_ask(&self, path: &str) -> bool {
        let Some(mine) = &self.desks else { return true };
        // The list of places; each place is judged by itself.
        let is_list = path.split('?').next() == Some("/api/v1/facilities");
        let desk = match is_list {
            true => Some("facilities"),
            false => DESKS.iter().find(|(begin, _)| path.starts_with(begin)).map(|(_, desk)| *desk),
        };
        desk.is_none_or(|desk| mine.iter().any(|one| one == desk))
    }

    /// Any call; an answer that is no success is trouble.
    pub(crate) async fn ask(
        &self,
        method: Method,
        path: &str,
        body: Body,
    ) -> Result<Response, ApiFailure> {
        self.ask_with(&HeaderMap::new(), (method, path), body).await
    }

    async fn ask_with(
        &self,
        headers: &HeaderMap,
        (method, path): (Method, &str),
        body: Body,
    ) -> Result<Response, ApiFailure> {
        // A question is a read however it is sent.
        let is_question = ["/api/v1/query", "/api/v1/sql"].iter().any(|one| path.starts_with(one));
        let is_read = method == Method::GET || is_question;
        if is_read && !self.may_ask(path) {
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
            .map_err(|_| ApiFailure::new(400, "This address cannot be asked for"))?;
        if let Some(token) = &self.token {
            let value = HeaderValue::from_str(&format!("Bearer {token}"))
                .map_err(|_| ApiFailure::new(401, "Sign in again"))?;
            request.headers_mut().insert(header::AUTHORIZATION, value);
        }
        request.headers_mut().extend(headers.clone());
        *request.extensions_mut() = self.extensions.clone();
        let answer = self.router.clone().oneshot(request).await;
        let response = answer.unwrap_or_else(|never| match never {});
        if response.status().is_success() { Ok(response) } else { Err(trouble(response).await) }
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
    let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX);
    Some(body.collect().await.ok()?.to_bytes().to_vec())
}

async fn read<T: DeserializeOwned>(response: Response) -> Result<T, ApiFailure> {
    let bytes =
        bytes(response).await.ok_or_else(|| ApiFailure::new(502, "The answer is too long"))?;
    serde_json::from_slice(&bytes).map_err(|error| {
        tracing::error!(line = error.line(), "an answer of the node is not of its type");
        ApiFailure::new(502, "The node's answer cannot be read")
    })
}

async fn trouble(response: Response) -> ApiFailure {
    let status = response.status().as_u16();
    let body = bytes(response).await.unwrap_or_default();
    if let Ok(Refusal { error: Problem { code, message, .. } }) = serde_json::from_slice(&body) {
        return ApiFailure { status, code, message };
    }
    let outcome: Value = serde_json::from_slice(&body).unwrap_or_default();
    let text = outcome.pointer("/issue/0/diagnostics").and_then(Value::as_str).unwrap_or("");
    let (code, message) = text.split_once(' ').unwrap_or(("", "The node refused"));
    ApiFailure { status, code: code.trim_end_matches(':').to_owned(), message: message.to_owned() }
}
