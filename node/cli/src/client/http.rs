//! A small HTTP/1.1 client with connection pooling, over plain TCP or TLS. It uses hyper, which the
//! node's HTTP server already depends on.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue, RETRY_AFTER};
use hyper::{Method, Request, Response, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::client::trust;
use crate::failure::Failure;

/// Response timeout, in seconds.
const RESPONSE_SECONDS_MAX: u64 = 120;
/// Connect timeout, in seconds.
const CONNECT_SECONDS_MAX: u64 = 10;
/// Maximum size of a response, in bytes.
const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// The base URL of a node: `http://host:port` with an optional path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BaseUrl {
    is_tls: bool,
    authority: String,
    /// The path, without a trailing slash.
    path: String,
}

impl BaseUrl {
    /// Parses a URL.
    ///
    /// # Errors
    /// Returns [`Failure::Usage`] if it is not an `http` or `https` URL.
    pub fn parse(url: &str) -> Result<Self, Failure> {
        let wrong = |what: &str| Failure::usage(format!("{what}: {url}"));
        let uri: Uri = url.parse().map_err(|_| wrong("not a URL"))?;
        let is_tls = match uri.scheme_str() {
            Some("http") => false,
            Some("https") => true,
            _ => return Err(wrong("the URL must begin with http:// or https://")),
        };
        let authority = uri.authority().ok_or_else(|| wrong("the URL names no host"))?;
        let path = uri.path().trim_end_matches('/').to_owned();
        Ok(Self { is_tls, authority: authority.to_string(), path })
    }

    /// Returns whether the scheme is `https`.
    pub const fn is_tls(&self) -> bool {
        self.is_tls
    }

    /// Returns the path of the URL, without a trailing slash.
    pub fn path(&self) -> &str {
        &self.path
    }

    const fn scheme(&self) -> &'static str {
        if self.is_tls { "https" } else { "http" }
    }

    fn uri(&self, path: &str) -> Result<Uri, hyper::http::Error> {
        Uri::builder()
            .scheme(self.scheme())
            .authority(&*self.authority)
            .path_and_query(path)
            .build()
    }
}

impl std::fmt::Display for BaseUrl {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}://{}", self.scheme(), self.authority)
    }
}

/// The caller and the purpose of use.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Identity {
    /// The name of the caller.
    pub principal: Option<String>,
    /// The purpose of use.
    pub purpose: Option<String>,
}

/// A request to be sent.
#[derive(Debug, Clone)]
pub struct HttpRequest {
    /// The HTTP method.
    pub method: Method,
    /// Path and query.
    pub path: String,
    /// The media type of the body.
    pub content_type: &'static str,
    /// The idempotency key, which prevents a retry from being applied twice.
    pub key: Option<String>,
    /// The request body.
    pub body: Bytes,
}

impl HttpRequest {
    /// Creates a `GET` request.
    pub fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path, Bytes::new())
    }

    /// Creates a request with a JSON content type and no idempotency key.
    pub fn new(method: Method, path: impl Into<String>, body: Bytes) -> Self {
        let content_type = "application/json";
        Self { method, path: path.into(), content_type, key: None, body }
    }
}

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct HttpResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The response headers.
    pub headers: HeaderMap,
    /// The response body.
    pub body: Bytes,
}

impl HttpResponse {
    /// Returns the value of a header as text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }

    /// Returns whether the same request may succeed on a retry.
    pub fn is_transient(&self) -> bool {
        matches!(self.status, 429 | 503)
    }

    /// Returns the delay from the `Retry-After` header.
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        let text = self.headers.get(RETRY_AFTER)?.to_str().ok()?;
        text.trim().parse().ok().map(Duration::from_secs)
    }
}

/// The reason why no response was received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransportError {
    /// The request cannot be encoded, because its path or a header is not valid in HTTP.
    Malformed,
    /// The connection failed or was lost.
    Unreachable(String),
    /// The request timed out.
    Late,
}

impl std::fmt::Display for TransportError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Malformed => formatter.write_str("the request has an invalid path or header"),
            Self::Unreachable(reason) => write!(formatter, "no answer: {reason}"),
            Self::Late => write!(formatter, "no answer in {RESPONSE_SECONDS_MAX} seconds"),
        }
    }
}

/// An HTTP client for one node. It is cheap to clone, and clones share connections.
#[derive(Debug, Clone)]
pub struct Http {
    client: HttpClient,
    base: BaseUrl,
    identity: Identity,
}

/// The pooled hyper client, for plain TCP or TLS.
pub type HttpClient = Client<HttpsConnector<HttpConnector>, Full<Bytes>>;

/// Creates a client that adds no authorisation headers.
pub fn plain_client() -> HttpClient {
    let mut connector = HttpConnector::new();
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(Duration::from_secs(CONNECT_SECONDS_MAX)));
    connector.enforce_http(false);
    let builder = HttpsConnectorBuilder::new().with_tls_config(trust::tls().unwrap_or_else(
        // Fall back to a configuration that trusts no certificate. Callers that need TLS have
        // already reported this error, and plain HTTP does not use the configuration.
        |_| trust::nobody(),
    ));
    let connector = builder.https_or_http().enable_http1().wrap_connector(connector);
    Client::builder(TokioExecutor::new()).build(connector)
}

impl Http {
    /// Creates a client for a base URL, without connecting.
    pub fn new(base: BaseUrl, identity: Identity) -> Self {
        Self { client: plain_client(), base, identity }
    }

    /// Returns the node's base URL.
    pub const fn base(&self) -> &BaseUrl {
        &self.base
    }

    /// Sends a request and reads the complete response.
    ///
    /// # Errors
    ///
    /// Fails if the request is malformed, the node is unreachable, or the response is too large or
    /// times out.
    pub async fn ask(&self, question: HttpRequest) -> Result<HttpResponse, TransportError> {
        let work = async {
            let response = self.open(question).await?;
            let (parts, body) = response.into_parts();
            let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await;
            let body =
                body.map_err(|error| TransportError::Unreachable(error.to_string()))?.to_bytes();
            Ok(HttpResponse { status: parts.status.as_u16(), headers: parts.headers, body })
        };
        let time_limit = Duration::from_secs(RESPONSE_SECONDS_MAX);
        tokio::time::timeout(time_limit, work).await.unwrap_or(Err(TransportError::Late))
    }

    /// Sends a request. The caller reads the response body.
    ///
    /// # Errors
    ///
    /// Fails if the request is malformed or the node is unreachable.
    pub async fn open(&self, question: HttpRequest) -> Result<Response<Incoming>, TransportError> {
        let request = self.request(question).map_err(|_| TransportError::Malformed)?;
        self.client
            .request(request)
            .await
            .map_err(|error| TransportError::Unreachable(reason(&error)))
    }

    fn request(&self, question: HttpRequest) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
        let HttpRequest { method, path, content_type, key, body } = question;
        let mut request = Request::new(Full::new(body));
        *request.uri_mut() = self.base.uri(&path)?;
        *request.method_mut() = method;
        let headers = request.headers_mut();
        headers.insert("content-type", HeaderValue::from_static(content_type));
        let named = [
            ("x-medulla-principal", self.identity.principal.as_deref()),
            ("x-medulla-purpose", self.identity.purpose.as_deref()),
            ("idempotency-key", key.as_deref()),
        ];
        for (name, value) in named {
            if let Some(value) = value {
                headers.insert(HeaderName::from_static(name), HeaderValue::from_str(value)?);
            }
        }
        if let Some(authorization) = trust::authorization().filter(|_| self.base.is_tls) {
            headers.insert(AUTHORIZATION, authorization);
        }
        Ok(request)
    }
}

/// Returns the message of the error's root cause.
fn reason(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(next) = cause.source() {
        cause = next;
    }
    cause.to_string()
}

/// The characters to percent-encode: all except the unreserved characters of RFC 3986.
const PERCENT_ENCODE_SET: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes text for use as a path segment or query value.
pub fn percent_encode(text: &str) -> String {
    utf8_percent_encode(text, PERCENT_ENCODE_SET).to_string()
}

/// Appends a query string with the parameters that have a value.
pub fn with_query(path: &str, parameters: &[(&str, Option<String>)]) -> String {
    let mut whole = path.to_owned();
    let present = parameters.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
    for (index, (name, value)) in present.enumerate() {
        whole.push(if index == 0 { '?' } else { '&' });
        whole.push_str(&format!("{name}={}", percent_encode(value)));
    }
    whole
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn http_urls_are_parsed_and_others_rejected() {
        let base = BaseUrl::parse("http://127.0.0.1:8080/fhir/").unwrap();
        assert_eq!((base.to_string().as_str(), base.path()), ("http://127.0.0.1:8080", "/fhir"));
        assert_eq!(BaseUrl::parse("http://h").unwrap().path(), "");
        assert_eq!(BaseUrl::parse("https://h/").unwrap().to_string(), "https://h");
        for wrong in ["mllp://h:1", "h:8080", "", "http://"] {
            assert!(matches!(BaseUrl::parse(wrong), Err(Failure::Usage { .. })), "{wrong}");
        }
    }

    #[test]
    fn paths_are_encoded() {
        assert_eq!(percent_encode("A|b/ü c"), "A%7Cb%2F%C3%BC%20c");
        let query = [("from", Some("a+b".to_owned())), ("to", None), ("n", Some("1".to_owned()))];
        assert_eq!(with_query("/x", &query), "/x?from=a%2Bb&n=1");
        assert_eq!(with_query("/x", &[("to", None)]), "/x");
    }
}
