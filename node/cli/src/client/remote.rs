//! A client for a node's operator API. Requests and responses are JSON, and error responses become
//! failures with their codes.

use bytes::Bytes;
use hyper::Method;
use serde_json::Value;

use crate::client::http::{BaseUrl, Http, HttpRequest, HttpResponse, Identity, TransportError};
use crate::client::trust;
use crate::failure::Failure;
use crate::settings;

/// Options for the node address and the caller, for commands that have a default purpose of use.
#[derive(Debug, Clone, clap::Args)]
pub struct Remote {
    /// Address of the node [env: MEDULLA_TO]
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    pub to: String,
    /// Purpose of use, for example TREAT or HOPERAT (HL7 v3 PurposeOfUse); it is audited
    /// [env: MEDULLA_PURPOSE]
    #[arg(long, value_name = "P")]
    pub purpose: Option<String>,
    /// The caller's name; it is audited [env: MEDULLA_PRINCIPAL]
    #[arg(long, value_name = "NAME")]
    pub principal: Option<String>,
}

/// Options for the node address, the caller and a required purpose of use, for commands that show
/// patient data.
#[derive(Debug, Clone, clap::Args)]
pub struct RemoteWithPurpose {
    /// Address of the node [env: MEDULLA_TO]
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    to: String,
    /// Purpose of use, for example TREAT or HOPERAT (HL7 v3 PurposeOfUse); it is audited
    /// [env: MEDULLA_PURPOSE]
    #[arg(long, value_name = "P")]
    purpose: String,
    /// The caller's name; it is audited [env: MEDULLA_PRINCIPAL]
    #[arg(long, value_name = "NAME")]
    principal: Option<String>,
}

/// A client for a node's operator API.
#[derive(Debug, Clone)]
pub struct Api {
    /// The underlying HTTP client.
    pub http: Http,
}

impl Remote {
    /// Creates the API client. `usual_purpose` is the command's default purpose of use.
    ///
    /// # Errors
    ///
    /// Fails if the URL is invalid or the TLS files cannot be loaded.
    pub fn api(self, usual_purpose: &str) -> Result<Api, Failure> {
        let purpose = self.purpose.unwrap_or_else(|| settings::purpose(usual_purpose));
        Api::new(&self.to, self.principal, purpose)
    }
}

impl RemoteWithPurpose {
    /// Creates the API client.
    ///
    /// # Errors
    ///
    /// Fails if the URL is invalid or the TLS files cannot be loaded.
    pub fn api(self) -> Result<Api, Failure> {
        Api::new(&self.to, self.principal, self.purpose)
    }
}

impl Api {
    /// Creates a client for the node at `url`, without connecting.
    ///
    /// # Errors
    ///
    /// Fails if the URL is invalid or the TLS files cannot be loaded.
    pub fn new(url: &str, principal: Option<String>, purpose: String) -> Result<Self, Failure> {
        let identity = Identity { principal, purpose: Some(purpose) };
        let base = BaseUrl::parse(url)?;
        if base.is_tls() {
            // Report problems with the CA certificates before connecting.
            trust::tls()?;
        }
        Ok(Self { http: Http::new(base, identity) })
    }

    /// Sends a `GET` request.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or its response is an error or is not JSON.
    pub async fn get(&self, path: impl Into<String>) -> Result<Value, Failure> {
        self.ask(HttpRequest::get(path)).await
    }

    /// Sends a `POST` request with a JSON body.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or its response is an error or is not JSON.
    pub async fn post(&self, path: String, body: &Value) -> Result<Value, Failure> {
        let body = if body.is_null() { Bytes::new() } else { Bytes::from(body.to_string()) };
        self.ask(HttpRequest::new(Method::POST, path, body)).await
    }

    /// Sends a request and parses the response as JSON.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or its response is an error or is not JSON.
    pub async fn ask(&self, question: HttpRequest) -> Result<Value, Failure> {
        let answer = self.http.ask(question).await.map_err(|error| self.unreachable(&error))?;
        if (200..300).contains(&answer.status) {
            if answer.body.is_empty() {
                return Ok(Value::Null);
            }
            let malformed = |_| Failure::failed("the node's response is not JSON");
            return serde_json::from_slice(&answer.body).map_err(malformed);
        }
        Err(failure_from_response(&answer))
    }

    /// Fetches all pages of a listing and returns the items. `name` is the JSON member that
    /// contains them.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or its response is an error or is not JSON.
    pub async fn list(
        &self,
        path: &str,
        parameters: &[(&str, Option<String>)],
        name: &str,
    ) -> Result<Vec<Value>, Failure> {
        let mut items = Vec::new();
        let mut after = None;
        loop {
            let mut parameters = parameters.to_vec();
            parameters.push(("after", after.take()));
            let page = self.get(crate::client::http::with_query(path, &parameters)).await?;
            items.extend(page.get(name).and_then(Value::as_array).cloned().unwrap_or_default());
            after = match page.get("next") {
                Some(Value::String(token)) => Some(token.clone()),
                Some(Value::Number(token)) => Some(token.to_string()),
                _ => return Ok(items),
            };
        }
    }

    /// Converts a transport error to a failure that names the node.
    pub fn unreachable(&self, error: &TransportError) -> Failure {
        let base = self.http.base();
        Failure::failed(format!("{base}: {error} (is `medulla serve` running there?)"))
    }
}

/// Converts an error response to a failure.
pub fn failure_from_response(answer: &HttpResponse) -> Failure {
    let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
    let text = |name: &str| {
        let found = body.get("error").and_then(|error| error.get(name));
        found.and_then(Value::as_str).map(str::to_owned)
    };
    let message = text("message").unwrap_or_else(|| format!("HTTP status {}", answer.status));
    Failure::Failed { code: text("code"), message }
}
