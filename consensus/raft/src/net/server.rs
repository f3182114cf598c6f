//! Accepts connections from other nodes, performs the handshake and passes their requests to a
//! handler. The numbers of connections and of requests per connection are limited (LIM-1).

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use schema_env::BoxedDuplex;
use schema_types::cluster::NodeId;
use tokio::io::{AsyncWriteExt, BufWriter, WriteHalf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::JoinSet;

use super::frame::{self, Frame};
use super::hello::{self, HelloError, LocalIdentity};
use super::message::{Request, RequestRefusal, Response};
use crate::codec;
use crate::config::Incarnation;
use crate::error::IdReused;
use crate::limits::{ACCEPT_RETRY_PAUSE_MS, CONNECTION_REQUESTS_MAX, CONNECTIONS_MAX};
use crate::transport::{Connection, Transport};

pub(crate) type ResponseFuture = Pin<Box<dyn Future<Output = Response> + Send>>;

/// The interface between the server and its node.
pub(crate) trait Handler: Send + Sync + 'static {
    /// Handles a request.
    fn handle(&self, from: NodeId, request: Request) -> ResponseFuture;
    /// Returns the disk identity recorded for a node id.
    fn known_incarnation(&self, node: NodeId) -> Option<Incarnation>;
    /// Reports that the cluster has this node's id bound to another disk.
    fn reused(&self, reused: IdReused);
}

/// Accepts connections until the future is dropped.
pub(crate) async fn serve(
    transport: Arc<dyn Transport>,
    me: LocalIdentity,
    handler: Arc<dyn Handler>,
) {
    let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let mut connections = JoinSet::new();
    loop {
        while connections.try_join_next().is_some() {}
        let connection = match transport.accept().await {
            Ok(connection) => connection,
            Err(error) => {
                tracing::warn!(kind = ?error.kind(), "could not accept a connection");
                tokio::time::sleep(Duration::from_millis(ACCEPT_RETRY_PAUSE_MS)).await;
                continue;
            }
        };
        match Arc::clone(&permits).try_acquire_owned() {
            Ok(place) => {
                connections.spawn(serve_connection(connection, me, Arc::clone(&handler), place));
            }
            Err(_full) => tracing::warn!("too many connections; rejecting a new connection"),
        }
    }
}

async fn serve_connection(
    mut connection: Connection,
    me: LocalIdentity,
    handler: Arc<dyn Handler>,
    _place: OwnedSemaphorePermit,
) {
    let known = |node| handler.known_incarnation(node);
    let from = match hello::accept(&mut connection, &me, known).await {
        Ok(from) => from,
        Err(HelloError::IdReused(reused)) => {
            tracing::warn!(%reused, "connection rejected");
            if reused.node == me.node.0 {
                handler.reused(reused);
            }
            return;
        }
        Err(error) => {
            tracing::warn!(%error, "connection rejected");
            return;
        }
    };
    let (mut reader, writer) = tokio::io::split(connection.stream);
    let (answers, to_write) = mpsc::channel(CONNECTION_REQUESTS_MAX);
    let read = async {
        let mut requests = JoinSet::new();
        while let Ok(frame) = frame::read(&mut reader).await {
            while requests.try_join_next().is_some() {}
            let Ok(request) = codec::decode::<Request>(&frame.body) else { return };
            if requests.len() >= CONNECTION_REQUESTS_MAX {
                let refused = Response::Refused(RequestRefusal::Overloaded);
                if answers.send((frame.id, refused)).await.is_err() {
                    return;
                }
                continue;
            }
            let (handling, answers) = (handler.handle(from, request), answers.clone());
            requests.spawn(async move {
                let response = handling.await;
                // The send fails if the connection has already closed.
                let _gone = answers.send((frame.id, response)).await;
            });
        }
    };
    tokio::select! {
        () = read => {}
        () = write_responses(writer, to_write) => {}
    }
}

async fn write_responses(
    writer: WriteHalf<BoxedDuplex>,
    mut answers: mpsc::Receiver<(u64, Response)>,
) {
    let mut writer = BufWriter::new(writer);
    while let Some((id, response)) = answers.recv().await {
        let Ok(body) = codec::encode(&response) else { return };
        let written = frame::write(&mut writer, &Frame { id, body }).await;
        let flushed = !answers.is_empty() || writer.flush().await.is_ok();
        if written.is_err() || !flushed {
            return;
        }
    }
}
