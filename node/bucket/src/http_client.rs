//! The HTTP client for the configured store. It is the only client that `object_store` has here, so
//! requests to any other address, such as a credential endpoint, get no connection.

use std::fmt;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use futures::future::BoxFuture;
use hyper::Uri;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::{Connected, Connection};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use node_client::tls::{TlsConfig, shake_hands};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use schema_env::Network;
use schema_env::net::BoxedDuplex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep, timeout};
use tower::Service;

use crate::error::BucketError;
use crate::limits::{CONNECT_SECONDS_MAX, RESPONSE_SECONDS_MAX, RETRIES_MAX, STALL_SECONDS_MAX};
use crate::listing::mark_keys;

/// A string that is hidden from `Debug` output.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Wraps a string so that it is not printed.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub(crate) fn expose(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Secret")
    }
}

/// The timeouts and retry limit for a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreTimeouts {
    /// The timeout for sending a request and receiving the start of its response.
    pub answer: Duration,
    /// The timeout between two parts of a response body.
    pub silence: Duration,
    /// The maximum number of retries of a request that failed transiently.
    pub repeats_max: usize,
}

impl Default for StoreTimeouts {
    fn default() -> Self {
        Self {
            answer: Duration::from_secs(RESPONSE_SECONDS_MAX),
            silence: Duration::from_secs(STALL_SECONDS_MAX),
            repeats_max: RETRIES_MAX,
        }
    }
}

/// The address and credentials of an object store.
#[derive(Debug, Clone)]
pub struct StoreConfig {
    /// The endpoint, as `https://host:port`, or with `http` where plaintext is acceptable. No other
    /// address is ever contacted.
    pub endpoint: String,
    /// The store's region name.
    pub region: String,
    /// The access key id.
    pub access_key: String,
    /// The secret access key.
    pub secret_key: Secret,
    /// The TLS settings for verifying the store. `None` means plaintext.
    pub tls: Option<Arc<TlsConfig>>,
    /// The timeouts and retry limit.
    pub patience: StoreTimeouts,
}

/// The parsed endpoint of a store.
struct Endpoint {
    /// The host and optional port, as written in the endpoint.
    authority: String,
    /// `host:port`, with the scheme's default port if none is written.
    address: String,
}

impl StoreConfig {
    /// Validates the configuration without contacting the store.
    ///
    /// # Errors
    /// Returns [`BucketError::Config`] if the configuration is invalid.
    pub fn check(&self) -> Result<(), BucketError> {
        // Without both keys, `object_store` would look for credentials elsewhere.
        if self.access_key.is_empty() || self.secret_key.0.is_empty() {
            return Err(BucketError::Config("its keys are missing"));
        }
        if self.region.is_empty() {
            return Err(BucketError::Config("its region is missing"));
        }
        self.parse_endpoint().map(drop)
    }

    fn parse_endpoint(&self) -> Result<Endpoint, BucketError> {
        let wrong =
            BucketError::Config("its endpoint must be an address such as https://s3.example");
        let uri: Uri = self.endpoint.parse().map_err(|_| wrong.clone())?;
        let usual = match (uri.scheme_str(), &self.tls) {
            (Some("https"), Some(_)) => 443,
            (Some("http"), None) => 80,
            (Some(_) | None, _) => return Err(wrong),
        };
        let is_plain = uri.query().is_none() && matches!(uri.path(), "" | "/");
        let authority = uri.authority().map(ToString::to_string).unwrap_or_default();
        match uri.host().filter(|host| !host.is_empty() && is_plain && !authority.contains('@')) {
            Some(host) => {
                let address = format!("{host}:{}", uri.port_u16().unwrap_or(usual));
                Ok(Endpoint { authority, address })
            }
            None => Err(wrong),
        }
    }
}

/// The HTTP client for one store. Clones share its connections.
#[derive(Clone)]
pub(crate) struct StoreHttpClient {
    client: Client<Dialer, HttpRequestBody>,
    /// The host and optional port, as written in the endpoint.
    authority: Arc<str>,
    patience: StoreTimeouts,
}

impl fmt::Debug for StoreHttpClient {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Line").field("authority", &self.authority).finish_non_exhaustive()
    }
}

/// The reason that no response was received.
#[derive(Debug, thiserror::Error)]
enum NoResponse {
    #[error("requests may only be sent to the configured store")]
    Elsewhere,
    #[error("timed out waiting for a response")]
    Late,
    #[error("the connection broke")]
    Broken,
}

impl StoreHttpClient {
    /// Creates the HTTP client for a store.
    ///
    /// # Errors
    /// Returns [`BucketError::Config`] if the endpoint is invalid.
    pub(crate) fn new(
        config: &StoreConfig,
        network: Arc<dyn Network>,
    ) -> Result<Self, BucketError> {
        let Endpoint { authority, address } = config.parse_endpoint()?;
        let dialer = Dialer { network, address: address.into(), tls: config.tls.clone() };
        let mut builder = Client::builder(TokioExecutor::new());
        let client = builder.pool_timer(TokioTimer::new()).build(dialer);
        Ok(Self { client, authority: authority.into(), patience: config.patience })
    }
}

impl HttpConnector for StoreHttpClient {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for StoreHttpClient {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.uri().authority().is_none_or(|asked| asked.as_str() != &*self.authority) {
            return Err(HttpError::new(HttpErrorKind::Unknown, NoResponse::Elsewhere));
        }
        let is_listing = request.uri().query().is_some_and(|query| query.contains("list-type=2"));
        let answered = timeout(self.patience.answer, self.client.request(request)).await;
        let late = |_| HttpError::new(HttpErrorKind::Timeout, NoResponse::Late);
        let answer = answered.map_err(late)?.map_err(|error| {
            let is_sent = !error.is_connect();
            let kind = if is_sent { HttpErrorKind::Interrupted } else { HttpErrorKind::Connect };
            HttpError::new(kind, NoResponse::Broken)
        })?;
        let silence = self.patience.silence;
        let answer = answer.map(|body| {
            HttpResponseBody::new(TimedBody { body, silence, waiting: Box::pin(sleep(silence)) })
        });
        if !is_listing || !answer.status().is_success() {
            return Ok(answer);
        }
        let (mut head, body) = answer.into_parts();
        head.headers.remove(hyper::header::CONTENT_LENGTH);
        let marked = mark_keys(&String::from_utf8_lossy(&body.bytes().await?));
        Ok(HttpResponse::from_parts(head, Bytes::from(marked).into()))
    }
}

/// A response body that times out if it stalls.
struct TimedBody {
    body: Incoming,
    silence: Duration,
    waiting: Pin<Box<Sleep>>,
}

impl Body for TimedBody {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            let silence = self.silence;
            self.waiting.set(sleep(silence));
            let broken = |_| HttpError::new(HttpErrorKind::Interrupted, NoResponse::Broken);
            return Poll::Ready(frame.map(|frame| frame.map_err(broken)));
        }
        let late = |()| Some(Err(HttpError::new(HttpErrorKind::Timeout, NoResponse::Late)));
        self.waiting.as_mut().poll(context).map(late)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

/// Opens connections to the store, over the node's network.
#[derive(Clone)]
struct Dialer {
    network: Arc<dyn Network>,
    address: Arc<str>,
    tls: Option<Arc<TlsConfig>>,
}

impl Dialer {
    async fn dial(self) -> io::Result<TokioIo<PooledConnection>> {
        let open = async {
            let stream = self.network.connect(&self.address).await?;
            match &self.tls {
                Some(tls) => shake_hands(tls, &self.address, stream).await,
                None => Ok(Box::new(stream) as BoxedDuplex),
            }
        };
        let opened = timeout(Duration::from_secs(CONNECT_SECONDS_MAX), open).await;
        opened.map_err(io::Error::from)?.map(|stream| TokioIo::new(PooledConnection(stream)))
    }
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<PooledConnection>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<TokioIo<PooledConnection>>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    /// Connects to the configured store, ignoring the requested URI.
    fn call(&mut self, _uri: Uri) -> Self::Future {
        Box::pin(self.clone().dial())
    }
}

/// A connection in the client's pool.
struct PooledConnection(BoxedDuplex);

impl Connection for PooledConnection {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl AsyncRead for PooledConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for PooledConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
