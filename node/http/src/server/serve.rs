//! Serves HTTP/1.1 and HTTP/2 on the node's network connections. The number of connections is
//! bounded, and idle or slow clients are disconnected so that they cannot lock out others (LIM-1).

use std::convert::Infallible;
use std::io::Cursor;
use std::io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::{HeaderValue, Request, header};
use axum::response::Response;
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::graceful::GracefulShutdown;
use node_rest::limits::{
    ACCEPT_PAUSE_MS, CONNECTIONS_MAX, HEAD_BYTES_MAX, HEAD_MS_MAX, SHUTDOWN_GRACE_MS, STREAMS_MAX,
};
use node_rest::peer::HttpPeer;
use schema_env::{BoxedStream, Listener};
use tokio::io::{AsyncReadExt, Chain, Join, ReadHalf, WriteHalf};
use tokio::sync::{Semaphore, watch};
use tower::ServiceExt;

/// The start of the HTTP/2 connection preface (RFC 9113, section 3.4). No HTTP/1.1 request starts
/// with these bytes.
const HTTP2_PREFACE_START: &[u8; 4] = b"PRI ";

/// A connection whose first bytes were read.
type PeekedStream = Join<Chain<Cursor<[u8; 4]>, ReadHalf<BoxedStream>>, WriteHalf<BoxedStream>>;

/// Serves until `ending` resolves, then waits for requests in progress. The wait is limited to
/// [`SHUTDOWN_GRACE_MS`], so that streaming watchers do not block shutdown.
pub async fn serve(
    listener: Box<dyn Listener>,
    router: Router,
    ending: impl Future<Output = ()> + Send + 'static,
) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let graceful = GracefulShutdown::new();
    let (serving, served) = watch::channel(());
    let mut ending = pin!(ending);
    loop {
        let (stream, peer) = tokio::select! {
            biased;
            () = &mut ending => break,
            accepted = accept(&*listener) => accepted,
        };
        let Ok(place) = Arc::clone(&places).try_acquire_owned() else {
            tracing::warn!(
                CONNECTIONS_MAX,
                "closed a connection because the connection limit was reached"
            );
            continue;
        };
        let (router, watcher, mut served) = (router.clone(), graceful.watcher(), served.clone());
        tokio::spawn(async move {
            let begun = tokio::select! {
                begun = detect_protocol(stream) => begun,
                _ = served.changed() => None,
            };
            let Some((stream, is_http2)) = begun else { return };
            let answer =
                service_fn(move |request| serve_request(router.clone(), peer.clone(), request));
            let ended = if is_http2 {
                watcher.watch(http2().serve_connection(TokioIo::new(stream), answer)).await
            } else {
                let connection = http1().serve_connection(TokioIo::new(stream), answer);
                // Held until the connection ends, because graceful shutdown waits for it to be
                // dropped.
                let _watcher = watcher;
                let mut connection = pin!(connection.with_upgrades());
                let ended = tokio::select! {
                    ended = connection.as_mut() => Some(ended),
                    _ = served.changed() => None,
                };
                match ended {
                    Some(ended) => ended,
                    None => {
                        connection.as_mut().graceful_shutdown();
                        connection.await
                    }
                }
            };
            if let Err(error) = ended {
                tracing::debug!(is_timeout = error.is_timeout(), "a connection broke");
            }
            drop(place);
        });
    }
    drop((listener, serving));
    let grace = Duration::from_millis(SHUTDOWN_GRACE_MS);
    if tokio::time::timeout(grace, graceful.shutdown()).await.is_err() {
        tracing::debug!("connections were still open when the shutdown grace period ended");
    }
}

fn http1() -> http1::Builder {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new());
    http.header_read_timeout(Duration::from_millis(HEAD_MS_MAX)).max_buf_size(HEAD_BYTES_MAX);
    http
}

fn http2() -> http2::Builder<TokioExecutor> {
    let mut http = http2::Builder::new(TokioExecutor::new());
    http.timer(TokioTimer::new());
    // Keep-alive pings detect clients that have disappeared.
    http.keep_alive_interval(Duration::from_millis(HEAD_MS_MAX));
    http.max_concurrent_streams(STREAMS_MAX);
    http.max_header_list_size(u32::try_from(HEAD_BYTES_MAX).unwrap_or(u32::MAX));
    http
}

/// Reads the first bytes to distinguish HTTP/2 from HTTP/1.1. Returns `None` if they do not arrive
/// in time.
async fn detect_protocol(mut stream: BoxedStream) -> Option<(PeekedStream, bool)> {
    let mut first = [0; HTTP2_PREFACE_START.len()];
    let head_timeout = Duration::from_millis(HEAD_MS_MAX);
    tokio::time::timeout(head_timeout, stream.read_exact(&mut first)).await.ok()?.ok()?;
    let (reader, writer) = tokio::io::split(stream);
    let reader = Cursor::new(first).chain(reader);
    Some((tokio::io::join(reader, writer), first == *HTTP2_PREFACE_START))
}

async fn serve_request(
    router: Router,
    peer: HttpPeer,
    mut request: Request<Incoming>,
) -> Result<Response, Infallible> {
    request.extensions_mut().insert(ConnectInfo(peer));
    // HTTP/2 sends the host in `:authority` instead of the Host header.
    let host = request.uri().authority().map(|host| HeaderValue::from_str(host.as_str()));
    if let Some(Ok(host)) = host {
        request.headers_mut().entry(header::HOST).or_insert(host);
    }
    router.oneshot(request.map(Body::new)).await
}

/// Accepts the next connection and returns it with the peer's identity and address.
async fn accept(listener: &dyn Listener) -> (BoxedStream, HttpPeer) {
    loop {
        let error = match listener.accept().await {
            Ok(stream) => {
                let client = stream.peer_address().ok().map(|address| address.ip());
                let peer = HttpPeer { name: stream.proven_name(), client };
                return (stream, peer);
            }
            Err(error) => error,
        };
        let is_clients = [ConnectionAborted, ConnectionRefused, ConnectionReset];
        if !is_clients.contains(&error.kind()) {
            // The usual cause is too many open files, and it takes time for some to be closed.
            tracing::warn!(kind = ?error.kind(), "connection could not be accepted");
            tokio::time::sleep(Duration::from_millis(ACCEPT_PAUSE_MS)).await;
        }
    }
}
