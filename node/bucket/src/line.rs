//! HTTP to the one store that is configured. Whatever else `object_store` asked for, such as an
//! address that hands out credentials, gets no connection: it has no HTTP client of its own here.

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
use node_env::Network;
use node_env::net::BoxedDuplex;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep, timeout};
use tower::Service;

use crate::error::BucketError;
use crate::limits::{ANSWER_SECONDS_MAX, CONNECT_SECONDS_MAX, REPEATS_MAX, SILENCE_SECONDS_MAX};
use crate::listing::mark_keys;

/// A text that nothing prints.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Keeps a text from being printed.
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

/// How long a store may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// Until a request is sent and its answer begins.
    pub answer: Duration,
    /// Between two parts of an answer.
    pub silence: Duration,
    /// How often a request is repeated that the store could not take.
    pub repeats_max: usize,
}

impl Default for Patience {
    fn default() -> Self {
        Self {
            answer: Duration::from_secs(ANSWER_SECONDS_MAX),
            silence: Duration::from_secs(SILENCE_SECONDS_MAX),
            repeats_max: REPEATS_MAX,
        }
    }
}

/// Where a store is, and who it knows.
#[derive(Debug, Clone)]
pub struct StoreConfig {
    /// `https://host:port`, or `http` where that is enough; nothing else is ever asked.
    pub endpoint: String,
    /// What the store calls its region.
    pub region: String,
    /// The name of the key pair.
    pub access_key: String,
    /// Its secret half.
    pub secret_key: Secret,
    /// Whose certificates count; `None`: plain text.
    pub tls: Option<Arc<TlsConfig>>,
    /// How long it may take.
    pub patience: Patience,
}

/// What the address of a store says.
struct Endpoint {
    /// `host:port` as it is written.
    authority: String,
    /// `host:port` with the usual port where none is written.
    address: String,
}

impl StoreConfig {
    /// Looks at the values; asks nobody.
    ///
    /// # Errors
    /// [`BucketError::Config`] when the store cannot be used with them.
    pub fn check(&self) -> Result<(), BucketError> {
        // Without both halves of a key, others would be looked for elsewhere.
        if self.access_key.is_empty() || self.secret_key.0.is_empty() {
            return Err(BucketError::Config("its keys are missing"));
        }
        if self.region.is_empty() {
            return Err(BucketError::Config("its region is missing"));
        }
        self.parsed().map(drop)
    }

    fn parsed(&self) -> Result<Endpoint, BucketError> {
        let wrong = BucketError::Config("its endpoint is no address such as https://s3.example");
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

/// The way to one store. Clones share its connections.
#[derive(Clone)]
pub(crate) struct Line {
    client: Client<Dialer, HttpRequestBody>,
    /// `host:port` as the endpoint has it.
    authority: Arc<str>,
    patience: Patience,
}

impl fmt::Debug for Line {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Line").field("authority", &self.authority).finish_non_exhaustive()
    }
}

/// Why there is no answer.
#[derive(Debug, thiserror::Error)]
enum NoAnswer {
    #[error("only the configured store is asked")]
    Elsewhere,
    #[error("there was no answer in time")]
    Late,
    #[error("the connection broke")]
    Broken,
}

impl Line {
    /// The way to a store.
    ///
    /// # Errors
    /// [`BucketError::Config`] when its address is none.
    pub(crate) fn new(
        config: &StoreConfig,
        network: Arc<dyn Network>,
    ) -> Result<Self, BucketError> {
        let Endpoint { authority, address } = config.parsed()?;
        let dialer = Dialer { network, address: address.into(), tls: config.tls.clone() };
        let mut builder = Client::builder(TokioExecutor::new());
        let client = builder.pool_timer(TokioTimer::new()).build(dialer);
        Ok(Self { client, authority: authority.into(), patience: config.patience })
    }
}

impl HttpConnector for Line {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Line {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.uri().authority().is_none_or(|asked| asked.as_str() != &*self.authority) {
            return Err(HttpError::new(HttpErrorKind::Unknown, NoAnswer::Elsewhere));
        }
        let is_listing = request.uri().query().is_some_and(|query| query.contains("list-type=2"));
        let answered = timeout(self.patience.answer, self.client.request(request)).await;
        let late = |_| HttpError::new(HttpErrorKind::Timeout, NoAnswer::Late);
        let answer = answered.map_err(late)?.map_err(|error| {
            let is_sent = !error.is_connect();
            let kind = if is_sent { HttpErrorKind::Interrupted } else { HttpErrorKind::Connect };
            HttpError::new(kind, NoAnswer::Broken)
        })?;
        let silence = self.patience.silence;
        let answer = answer.map(|body| {
            HttpResponseBody::new(Timed { body, silence, waiting: Box::pin(sleep(silence)) })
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

/// The content of an answer, which may not stand still for long.
struct Timed {
    body: Incoming,
    silence: Duration,
    waiting: Pin<Box<Sleep>>,
}

impl Body for Timed {
    type Data = Bytes;
    type Error = HttpError;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, HttpError>>> {
        if let Poll::Ready(frame) = Pin::new(&mut self.body).poll_frame(context) {
            let silence = self.silence;
            self.waiting.set(sleep(silence));
            let broken = |_| HttpError::new(HttpErrorKind::Interrupted, NoAnswer::Broken);
            return Poll::Ready(frame.map(|frame| frame.map_err(broken)));
        }
        let late = |()| Some(Err(HttpError::new(HttpErrorKind::Timeout, NoAnswer::Late)));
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
    async fn dial(self) -> io::Result<TokioIo<Held>> {
        let open = async {
            let stream = self.network.connect(&self.address).await?;
            match &self.tls {
                Some(tls) => shake_hands(tls, &self.address, stream).await,
                None => Ok(Box::new(stream) as BoxedDuplex),
            }
        };
        let opened = timeout(Duration::from_secs(CONNECT_SECONDS_MAX), open).await;
        opened.map_err(io::Error::from)?.map(|stream| TokioIo::new(Held(stream)))
    }
}

impl Service<Uri> for Dialer {
    type Response = TokioIo<Held>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<TokioIo<Held>>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    /// Whatever is asked for, the connection goes to the store.
    fn call(&mut self, _uri: Uri) -> Self::Future {
        Box::pin(self.clone().dial())
    }
}

/// A connection that the client keeps for the next request.
struct Held(BoxedDuplex);

impl Connection for Held {
    fn connected(&self) -> Connected {
        Connected::new()
    }
}

impl AsyncRead for Held {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for Held {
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
