//! Fetches the JSON Web Key Sets (RFC 7517) of identity providers and signing clients, and
//! refreshes them every minute. If a fetch fails, the cached keys are kept. A token whose key has
//! not been fetched yet is rejected. Requests to providers' token endpoints have the same timeout
//! and response size limit as key fetches.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, Uri, header};
use jsonwebtoken::jwk::JwkSet;
use node_auth::Directory;
use node_auth::keys::key_set;
use node_auth::openid::{ProviderClient, TokenRequest, TokenResponse};
use node_cli::client::http::{HttpClient, plain_client};
use serde_json::Value;

/// The refresh interval in seconds, and the shorter interval used while a key set has never been
/// fetched.
const FETCH_SECONDS: u64 = 60;
const FETCH_SOON_SECONDS: u64 = 2;
/// The timeout of a response in seconds, and its maximum size in bytes.
const ANSWER_SECONDS_MAX: u64 = 10;
const ANSWER_BYTES_MAX: usize = 256 * 1024;

/// Key sets by URL. `None` means requested but not yet fetched.
type KeySetCache = BTreeMap<String, Option<JwkSet>>;

/// A cache of key sets that is refreshed in the background until it is dropped.
#[derive(Clone, Default)]
pub(super) struct KeySets(Arc<Mutex<KeySetCache>>);

fn lock(known: &Mutex<KeySetCache>) -> MutexGuard<'_, KeySetCache> {
    known.lock().unwrap_or_else(PoisonError::into_inner)
}

impl KeySets {
    /// Starts fetching. Must be called on an executor.
    pub(super) fn start() -> Self {
        let sets = Self::default();
        tokio::spawn(fetch_all(Arc::downgrade(&sets.0), plain_client()));
        sets
    }

    /// Copies the cached keys into the directory entries that have a key URL, and registers new
    /// URLs for fetching.
    pub(super) fn fill(&self, directory: &mut Directory) -> Result<(), String> {
        let of_providers = directory.provider.iter_mut().map(|it| (&it.keys_url, &mut it.keys));
        let of_clients = directory.client.iter_mut().map(|it| (&it.keys_url, &mut it.keys));
        let of_apps = directory.app.iter_mut().map(|it| (&it.keys_url, &mut it.keys));
        let mut known = lock(&self.0);
        for (url, keys) in
            of_providers.chain(of_clients).chain(of_apps).filter(|(url, _)| !url.is_empty())
        {
            check(url)?;
            if let Some(fetched) = known.entry(url.clone()).or_default() {
                *keys = fetched.clone();
            }
        }
        Ok(())
    }
}

/// Requires HTTPS except on loopback, because keys that could be modified in transit cannot be
/// trusted.
fn check(url: &str) -> Result<(), String> {
    let uri: Uri = url.parse().map_err(|_| format!("{url:?} is not a URL"))?;
    let is_here = matches!(uri.host(), Some("127.0.0.1" | "localhost" | "[::1]"));
    if uri.scheme_str() == Some("https") || (uri.scheme_str() == Some("http") && is_here) {
        return Ok(());
    }
    Err(format!("{url:?}: keys must be fetched by https"))
}

async fn fetch_all(known: Weak<Mutex<KeySetCache>>, client: HttpClient) {
    loop {
        let Some(urls) =
            known.upgrade().map(|known| lock(&known).keys().cloned().collect::<Vec<_>>())
        else {
            return;
        };
        for url in urls {
            match fetch(&client, &url).await {
                Ok(keys) => {
                    let Some(known) = known.upgrade() else { return };
                    lock(&known).insert(url, Some(keys));
                }
                Err(error) => tracing::warn!(url, error, "keys cannot be fetched"),
            }
        }
        let is_waiting = known.upgrade().is_some_and(|known| {
            let known = lock(&known);
            known.is_empty() || known.values().any(Option::is_none)
        });
        let pause = if is_waiting { FETCH_SOON_SECONDS } else { FETCH_SECONDS };
        tokio::time::sleep(Duration::from_secs(pause)).await;
    }
}

async fn fetch(client: &HttpClient, url: &str) -> Result<JwkSet, String> {
    let mut request = Request::new(Full::new(Bytes::new()));
    *request.uri_mut() = url.parse().map_err(|_| "not a URL".to_owned())?;
    key_set(&send(client, request).await?).map_err(str::to_owned)
}

/// Exchanges authorization codes at identity providers.
pub(super) struct TokenEndpoints(HttpClient);

impl TokenEndpoints {
    pub(super) fn new() -> Self {
        Self(plain_client())
    }
}

impl ProviderClient for TokenEndpoints {
    fn post(&self, TokenRequest { url, authorization, form }: TokenRequest) -> TokenResponse {
        let client = self.0.clone();
        Box::pin(async move {
            let mut request = Request::post(url)
                .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
                .header(header::ACCEPT, "application/json");
            if let Some(authorization) = authorization {
                request = request.header(header::AUTHORIZATION, authorization);
            }
            let request = request.body(Full::new(Bytes::from(form)));
            send(&client, request.map_err(|error| error.to_string())?).await
        })
    }
}

async fn send(client: &HttpClient, request: Request<Full<Bytes>>) -> Result<Value, String> {
    let work = async {
        let response = client.request(request).await.map_err(|error| error.to_string())?;
        if !response.status().is_success() {
            return Err(response.status().to_string());
        }
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect().await;
        let body = body.map_err(|error| error.to_string())?.to_bytes();
        serde_json::from_slice::<Value>(&body).map_err(|_| "not JSON".to_owned())
    };
    let time_limit = Duration::from_secs(ANSWER_SECONDS_MAX);
    tokio::time::timeout(time_limit, work).await.map_err(|_| "request timed out".to_owned())?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_urls_must_use_https_or_loopback() {
        for url in ["https://idp.example/jwks", "http://127.0.0.1:9/k", "http://localhost/k"] {
            assert_eq!(check(url), Ok(()));
        }
        for url in ["http://idp.example/jwks", "file:///etc/passwd", "", "idp.example"] {
            assert!(check(url).is_err(), "{url}");
        }
    }

    #[tokio::test]
    async fn keys_at_a_url_are_fetched_and_put_into_the_directory() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/jwks", listener.local_addr().unwrap());
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = [0; 4_096];
                let _read = stream.read(&mut request).await.unwrap();
                let body = r#"{"keys":[{"kty":"AKP","alg":"ML-DSA-65","pub":"AA","kid":"k0"},
                    {"kty":"OKP","crv":"Ed25519","x":"AA","kid":"k1"}]}"#;
                let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
                stream.write_all(format!("{head}{body}").as_bytes()).await.unwrap();
            }
        });
        let text = format!("[[provider]]\nissuer = \"i\"\naudience = \"a\"\nkeys_url = \"{url}\"");
        let mut directory: Directory = toml::from_str(&text).unwrap();
        let sets = KeySets::default();
        sets.fill(&mut directory).unwrap();
        assert!(directory.provider[0].keys.keys.is_empty(), "the keys are not fetched yet");
        let fetched = fetch(&plain_client(), &url).await.unwrap();
        lock(&sets.0).insert(url, Some(fetched));
        sets.fill(&mut directory).unwrap();
        assert_eq!(directory.provider[0].keys.keys.len(), 1);
    }
}
