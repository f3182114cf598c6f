//! Tests against a mock of the Vault Transit engine.

use std::convert::Infallible;
use std::sync::{Arc, Mutex};

use hyper::service::service_fn;
use hyper::{Response, body::Incoming};
use hyper_util::rt::TokioIo;

use super::*;

/// The mock's key versions, from the oldest that still decrypts to the latest. The "ciphertext"
/// contains the plaintext.
struct Transit {
    oldest: u64,
    newest: u64,
}

impl Transit {
    fn answer(&mut self, method: &Method, path: &str, body: &Value) -> (u16, Value) {
        let text = |name: &str| body.get(name).and_then(Value::as_str).unwrap_or_default();
        match (method.as_str(), path) {
            ("POST", "/v1/transit/encrypt/m") => {
                let sealed = format!("vault:v{}:{}", self.newest, text("plaintext"));
                (200, json!({ "data": { "ciphertext": sealed } }))
            }
            ("POST", "/v1/transit/decrypt/m") => {
                let mut parts = text("ciphertext").splitn(3, ':').skip(1);
                let version = parts.next().and_then(|version| version[1..].parse::<u64>().ok());
                match (version, parts.next()) {
                    (Some(version), Some(plain)) if version >= self.oldest => {
                        (200, json!({ "data": { "plaintext": plain } }))
                    }
                    _ => (400, json!({ "errors": ["ciphertext version is disallowed"] })),
                }
            }
            ("POST", "/v1/transit/keys/m/rotate") => {
                self.newest += 1;
                (204, Value::Null)
            }
            ("POST", "/v1/transit/keys/m/config") => {
                self.oldest = body["min_decryption_version"].as_u64().unwrap();
                (204, Value::Null)
            }
            ("POST", "/v1/transit/keys/m/trim") => {
                let is_allowed = body["min_available_version"].as_u64() <= Some(self.oldest);
                (if is_allowed { 204 } else { 400 }, Value::Null)
            }
            _ => (404, json!({ "errors": [] })),
        }
    }
}

async fn transit() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let engine = Arc::new(Mutex::new(Transit { oldest: 1, newest: 1 }));
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let engine = Arc::clone(&engine);
            let service = service_fn(move |request: Request<Incoming>| {
                let engine = Arc::clone(&engine);
                async move {
                    let (parts, body) = request.into_parts();
                    let body = body.collect().await.unwrap().to_bytes();
                    let body = serde_json::from_slice(&body).unwrap_or(Value::Null);
                    let is_known = parts.headers["x-vault-token"] == "s.token";
                    let (status, answer) = match is_known {
                        true => {
                            engine.lock().unwrap().answer(&parts.method, parts.uri.path(), &body)
                        }
                        false => (403, Value::Null),
                    };
                    let mut response = Response::new(Full::new(Bytes::from(answer.to_string())));
                    *response.status_mut() = StatusCode::from_u16(status).unwrap();
                    Ok::<_, Infallible>(response)
                }
            });
            let connection = hyper::server::conn::http1::Builder::new();
            tokio::spawn(connection.serve_connection(TokioIo::new(stream), service));
        }
    });
    format!("http://{address}/v1/transit/keys/m")
}

#[tokio::test]
async fn key_wrapped_by_a_retired_version_cannot_be_unwrapped() {
    let url = transit().await;
    let key = TransitKey::new(&url, "s.token\n").unwrap();
    let secret = Secret::new([9; 32]);
    let old = key.wrap(&secret).await.unwrap();
    key.renew().await.unwrap();
    let new = key.wrap(&secret).await.unwrap();
    assert_eq!(key.unwrap(&old).await, Ok(secret.clone()));
    key.retire(&new).await.unwrap();
    assert!(matches!(key.unwrap(&old).await, Err(RootError::Foreign { .. })));
    assert_eq!(key.unwrap(&new).await, Ok(secret));
}

#[tokio::test]
async fn vault_rejection_yields_an_error_without_secrets() {
    let url = transit().await;
    let stranger = TransitKey::new(&url, "s.other").unwrap();
    let error = stranger.wrap(&Secret::new([9; 32])).await.unwrap_err().to_string();
    assert!(error.contains("403") && !error.contains("s.other"), "{error}");
    for wrong in ["http://h/v1/transit", "http://h/v1/transit/keys/", "http://h/keys/a/b", "x"] {
        assert!(TransitKey::new(wrong, "t").is_err(), "{wrong}");
    }
}
