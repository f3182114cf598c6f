//! Parses submitted forms. A form is accepted only from a page of the same session (CSRF
//! protection). The handlers are in `actions`.

use std::sync::Arc;

use axum::body::to_bytes;
use axum::extract::Request;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};

use crate::address::pairs;
use crate::api::Api;
use crate::limits::{FORM_BYTES_MAX, UPLOAD_BYTES_MAX};
use crate::shell::Shell;
use crate::upload::{Parts, boundary, parts};
use crate::visit::Visit;

/// A submitted form.
pub(crate) struct Form {
    pub(crate) fields: Vec<(String, String)>,
    file: Vec<u8>,
    api: Option<Api>,
}

/// Returns the 403 response for a rejected form.
pub(crate) fn forbidden(reason: &'static str) -> Response {
    (StatusCode::FORBIDDEN, reason).into_response()
}

/// Whether the `Origin` header, if present, matches this host.
fn is_same_origin(headers: &HeaderMap) -> bool {
    let text = |name| headers.get(name).and_then(|value| value.to_str().ok());
    let host = text(header::HOST).unwrap_or_default();
    text(header::ORIGIN)
        .is_none_or(|origin| origin.split_once("://").is_some_and(|(_, stated)| stated == host))
}

impl Form {
    /// Parses a form from a signed-in user and checks its CSRF token.
    pub(crate) async fn of(shell: &Arc<Shell>, request: Request) -> Result<Self, Response> {
        let origin = crate::shell::origin(request.extensions());
        let to_sign_in = || Redirect::to("/console/sign-in").into_response();
        let visit = Visit::of(shell, request.headers(), origin, "/console/")
            .await
            .ok_or_else(to_sign_in)?;
        let mut form = Self::parse_anonymous(request).await?;
        let proof = visit.session.as_ref().map(|session| session.csrf_token());
        if proof.is_some_and(|proof| proof != form.field("proof")) {
            return Err(forbidden("This page has expired. Reload it."));
        }
        form.api = Some(visit.api);
        Ok(form)
    }

    /// Parses a form without requiring a session.
    pub(crate) async fn parse_anonymous(request: Request) -> Result<Self, Response> {
        if !is_same_origin(request.headers()) {
            return Err(forbidden("This form was submitted from another site."));
        }
        let kind = request.headers().get(header::CONTENT_TYPE).cloned();
        let boundary = kind.as_ref().and_then(|kind| boundary(kind.to_str().ok()?));
        let bytes_max = if boundary.is_some() { UPLOAD_BYTES_MAX } else { FORM_BYTES_MAX };
        let body = to_bytes(request.into_body(), bytes_max).await;
        let body = body.map_err(|_| StatusCode::PAYLOAD_TOO_LARGE.into_response())?;
        if let Some(boundary) = boundary {
            let Parts { fields, file } = parts(&body, boundary);
            return Ok(Self { fields, file, api: None });
        }
        let text = String::from_utf8_lossy(&body);
        Ok(Self { fields: pairs(&text), file: Vec::new(), api: None })
    }

    /// Returns the uploaded file, which may be empty.
    pub(crate) fn file(&self) -> &[u8] {
        &self.file
    }

    /// Returns an API client with the submitter's permissions, or `None` if the user is not signed
    /// in.
    pub(crate) fn api(&self) -> Option<&Api> {
        self.api.as_ref()
    }

    /// Returns all non-empty values of a field.
    pub(crate) fn values_of(&self, name: &str) -> Vec<&str> {
        let chosen = self.fields.iter().filter(|(known, value)| known == name && !value.is_empty());
        chosen.map(|(_, value)| value.as_str()).collect()
    }

    /// Returns the value of a field, or an empty string if it is absent.
    pub(crate) fn field(&self, name: &str) -> &str {
        let found = self.fields.iter().find(|(known, _)| known == name);
        found.map_or("", |(_, value)| value.as_str())
    }
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderValue;

    use super::*;

    #[test]
    fn cross_origin_forms_are_rejected() {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static("node:8443"));
        for (origin, is_ours) in
            [("https://node:8443", true), ("https://evil.example", false), ("null", false)]
        {
            headers.insert(header::ORIGIN, HeaderValue::from_static(origin));
            assert_eq!(is_same_origin(&headers), is_ours, "{origin}");
        }
    }

    #[test]
    fn fields_are_decoded() {
        let fields = pairs("a=1+2&b=%C3%A4%26&c=");
        let wanted = [("a", "1 2"), ("b", "ä&"), ("c", "")];
        assert_eq!(fields, wanted.map(|(name, value)| (name.to_owned(), value.to_owned())));
    }
}
