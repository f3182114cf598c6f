//! Sends one HTTP request to a subscriber's endpoint, without redirects or retries and within the
//! subscriber's timeout.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::{HeaderName, HeaderValue, Method, Request, header};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use node_gateway::receiver::Receiver;
use node_gateway::webhook_target::WebhookTarget;
use schema_env::net::{BoxedDuplex, NetFuture};
use tokio::task::JoinSet;

/// Opens connections to notification endpoints.
pub trait Dial: Send + Sync + 'static {
    /// Connects to an allowed endpoint, using TLS if the target requires it.
    fn dial<'a>(&'a self, target: &'a WebhookTarget) -> NetFuture<'a, BoxedDuplex>;

    /// Connects to an HL7 v2 receiver, using TLS if it is configured.
    fn dial_receiver<'a>(&'a self, _receiver: &'a Receiver) -> NetFuture<'a, BoxedDuplex> {
        Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
    }
}

/// An outgoing notification request.
pub(crate) struct HookRequest {
    pub(crate) method: Method,
    pub(crate) target: WebhookTarget,
    pub(crate) headers: Vec<(HeaderName, HeaderValue)>,
    /// The request body, which may be empty.
    pub(crate) body: Vec<u8>,
}

/// Sends the request. A success status means that it was delivered.
///
/// # Errors
/// Returns a message that contains neither the URL nor the content.
pub(crate) async fn post(
    dial: &Arc<dyn Dial>,
    letter: HookRequest,
    time_limit: Duration,
) -> Result<(), String> {
    match tokio::time::timeout(time_limit, send(dial, letter)).await {
        Ok(sent) => sent,
        Err(_) => Err(format!("no answer within {} seconds", time_limit.as_secs())),
    }
}

async fn send(dial: &Arc<dyn Dial>, letter: HookRequest) -> Result<(), String> {
    let HookRequest { method, target, headers, body } = letter;
    let stream = dial.dial(&target).await.map_err(|error| connection_error(&error))?;
    let mut request = Request::builder()
        .method(method)
        .uri(&target.path)
        .header(header::HOST, &target.address)
        .header(header::USER_AGENT, "medulla")
        .header(header::CONNECTION, "close");
    if !body.is_empty() {
        request = request.header(header::CONTENT_TYPE, "application/fhir+json");
    }
    for (name, value) in headers {
        request = request.header(name, value);
    }
    let request = request.body(Body::from(body)).map_err(|_| "the request has no form")?;
    let broken = |_: hyper::Error| "the connection broke before an answer came".to_owned();
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
    // The connection task is aborted whenever this set is dropped.
    let mut carrying = JoinSet::new();
    carrying.spawn(connection);
    let status = sender.send_request(request).await.map_err(broken)?.status();
    match status.is_success() {
        true => Ok(()),
        false if status.is_redirection() => {
            Err(format!("it answers {}, and redirects are not followed", status.as_u16()))
        }
        false => Err(format!("it answers {}", status.as_u16())),
    }
}

fn connection_error(error: &io::Error) -> String {
    format!("there is no connection: {}", error.kind())
}
