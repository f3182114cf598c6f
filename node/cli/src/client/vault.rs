//! A root key in HashiCorp Vault or OpenBao. The Transit engine wraps and unwraps keys, and the
//! root key never leaves it (API: "Transit secrets engine", `encrypt`, `decrypt`,
//! `keys/:name/{rotate,config,trim}`).

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::header::HeaderValue;
use hyper::{Method, Request, StatusCode, Uri};
use node_store_sealed::{RootError, RootFuture, RootKey, Secret};
use serde_json::{Value, json};

use crate::client::http::{HttpClient, plain_client};
use crate::failure::Failure;

/// Maximum size of a response, in bytes.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;
/// Response timeout, in seconds.
const RESPONSE_SECONDS_MAX: u64 = 20;

/// One key of a Transit engine.
pub(crate) struct TransitKey {
    client: HttpClient,
    /// The engine URL, `https://host:port/v1/transit`, without a trailing slash.
    engine: String,
    name: String,
    token: HeaderValue,
}

fn failed(reason: impl std::fmt::Display) -> RootError {
    RootError::Service { reason: reason.to_string() }
}

impl TransitKey {
    /// Creates a client for the key at `https://host:port/v1/transit/keys/name`.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if the URL does not have that form, or the token is not a valid
    /// header value.
    pub(crate) fn new(url: &str, token: &str) -> Result<Self, Failure> {
        let wrong = || Failure::usage(format!("not a key of a Transit engine: {url}"));
        let uri: Uri = url.parse().map_err(|_| wrong())?;
        let (engine, name) = url.rsplit_once("/keys/").ok_or_else(wrong)?;
        let is_name = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if uri.query().is_some() || name.is_empty() || !name.chars().all(is_name) {
            return Err(wrong());
        }
        let mut token = HeaderValue::from_str(token.trim()).map_err(|_| {
            Failure::usage("the key service's token is not a valid header value".to_owned())
        })?;
        token.set_sensitive(true);
        let (engine, name) = (engine.to_owned(), name.to_owned());
        Ok(Self { client: plain_client(), engine, name, token })
    }

    async fn ask(&self, method: Method, path: &str, body: Value) -> Result<Value, RootError> {
        let body = if method == Method::GET { Bytes::new() } else { Bytes::from(body.to_string()) };
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = method;
        *request.uri_mut() = format!("{}/{path}", self.engine).parse().map_err(failed)?;
        request.headers_mut().insert("x-vault-token", self.token.clone());
        request.headers_mut().insert("x-vault-request", HeaderValue::from_static("true"));
        let work = async {
            let response = self.client.request(request).await.map_err(failed)?;
            let (status, body) = (response.status(), response.into_body());
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await.map_err(failed)?;
            Ok::<_, RootError>((status, body.to_bytes()))
        };
        let time_limit = Duration::from_secs(RESPONSE_SECONDS_MAX);
        let (status, body) = tokio::time::timeout(time_limit, work)
            .await
            .map_err(|_| failed("the request timed out"))??;
        if status == StatusCode::BAD_REQUEST && path.starts_with("decrypt/") {
            return Err(self.foreign());
        }
        if !status.is_success() {
            // Omit the response body, because it may quote the request.
            return Err(failed(format!("{status} for {path}")));
        }
        Ok(serde_json::from_slice(&body).unwrap_or(Value::Null))
    }

    async fn text(&self, path: &str, body: Value, field: &str) -> Result<String, RootError> {
        let answer = self.ask(Method::POST, path, body).await?;
        let text = answer.pointer(field).and_then(Value::as_str);
        text.map(str::to_owned).ok_or_else(|| failed(format!("no {field} for {path}")))
    }

    async fn retire_before(&self, wrapped: &[u8]) -> Result<(), RootError> {
        let least = version(wrapped).ok_or_else(|| self.foreign())?;
        let path = format!("keys/{}", self.name);
        let wanted = json!({ "min_decryption_version": least, "min_encryption_version": least });
        self.ask(Method::POST, &format!("{path}/config"), wanted).await?;
        let wanted = json!({ "min_available_version": least });
        self.ask(Method::POST, &format!("{path}/trim"), wanted).await.map(drop)
    }

    fn foreign(&self) -> RootError {
        RootError::Foreign { name: self.name.clone() }
    }
}

/// Parses the key version from `vault:v7:...`.
fn version(wrapped: &[u8]) -> Option<u64> {
    let text = std::str::from_utf8(wrapped).ok()?;
    text.split(':').nth(1)?.strip_prefix('v')?.parse().ok()
}

impl RootKey for TransitKey {
    fn wrap<'a>(&'a self, key: &'a Secret) -> RootFuture<'a, Vec<u8>> {
        Box::pin(async {
            let body = json!({ "plaintext": STANDARD.encode(key.expose()) });
            let path = format!("encrypt/{}", self.name);
            Ok(self.text(&path, body, "/data/ciphertext").await?.into_bytes())
        })
    }

    fn unwrap<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, Secret> {
        Box::pin(async {
            let wrapped = std::str::from_utf8(wrapped).map_err(|_| self.foreign())?;
            let path = format!("decrypt/{}", self.name);
            let body = json!({ "ciphertext": wrapped });
            let plain = self.text(&path, body, "/data/plaintext").await?;
            let plain = STANDARD.decode(plain).map_err(|_| self.foreign())?;
            plain.try_into().map(Secret::new).map_err(|_| self.foreign())
        })
    }

    fn renew(&self) -> RootFuture<'_, ()> {
        Box::pin(async {
            let path = format!("keys/{}/rotate", self.name);
            self.ask(Method::POST, &path, json!({})).await.map(drop)
        })
    }

    fn retire<'a>(&'a self, wrapped: &'a [u8]) -> RootFuture<'a, ()> {
        Box::pin(self.retire_before(wrapped))
    }

    fn is_common(&self) -> bool {
        true
    }
}

#[cfg(test)]
#[path = "vault_test.rs"]
mod tests;
