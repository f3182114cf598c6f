//! The MLLP gateway. Each connection is processed strictly in order (ORD-1), and both the number of
//! connections and their memory are bounded (LIM-1). Messages are interpreted in `crate::message`.

mod connection;
mod counters;
pub mod limits;
mod memory_budget;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use connection::{MllpConnection, refuse_connection};
use limits::{ACCEPT_PAUSE_MS, CONNECTION_FREE_BYTES_MAX, REFUSALS_MAX, UNFINISHED_BYTES_MAX};
use memory_budget::MessageBudget;
use node_gateway::context::Gateway;
use schema_env::{BoxedStream, Listener};
use schema_hl7::MessagePosition;
use schema_types::error_code::ErrorCode;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

use crate::message::{self, MessageFailure};

pub use counters::Counters;

/// Serves connections until `shutdown` completes, then lets each connection finish and acknowledge
/// its current message. Returns when all connections are closed.
pub async fn serve(
    listener: Box<dyn Listener>,
    gateway: Gateway,
    counters: Arc<Counters>,
    shutdown: impl Future<Output = ()>,
) {
    let mut server = Server {
        places: Arc::new(Semaphore::new(gateway.limits.mllp_connections_max)),
        refusals: Arc::new(Semaphore::new(REFUSALS_MAX)),
        room: Arc::new(Semaphore::new(UNFINISHED_BYTES_MAX / CONNECTION_FREE_BYTES_MAX)),
        tasks: JoinSet::new(),
        stop: watch::Sender::new(false),
        gateway,
        counters,
    };
    let mut shutdown = pin!(shutdown);
    loop {
        tokio::select! {
            () = &mut shutdown => break,
            accepted = listener.accept() => match accepted {
                Ok(stream) => server.admit(stream),
                Err(error) => {
                    tracing::warn!(kind = ?error.kind(), "connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(ACCEPT_PAUSE_MS)).await;
                }
            },
            Some(ended) = server.tasks.join_next() => log_panic(&ended),
        }
    }
    drop(listener);
    server.stop.send_replace(true);
    while let Some(ended) = server.tasks.join_next().await {
        log_panic(&ended);
    }
}

/// Logs a connection task that panicked. Other connections are unaffected.
fn log_panic(ended: &Result<(), tokio::task::JoinError>) {
    if ended.is_err() {
        tracing::warn!("a connection task panicked");
    }
}

struct Server {
    gateway: Gateway,
    counters: Arc<Counters>,
    places: Arc<Semaphore>,
    refusals: Arc<Semaphore>,
    room: Arc<Semaphore>,
    tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
}

impl Server {
    fn admit(&mut self, stream: BoxedStream) {
        let Ok(place) = Arc::clone(&self.places).try_acquire_owned() else {
            return self.refuse(stream);
        };
        let counters = Arc::clone(&self.counters);
        counters.connections_opened.add(1);
        let connection = MllpConnection::new(
            stream,
            self.gateway.clone(),
            Arc::clone(&counters),
            MessageBudget::new(Arc::clone(&self.room)),
            self.stop.subscribe(),
        );
        self.tasks.spawn(async move {
            let _place = place;
            connection.run().await;
            counters.connections_closed.add(1);
        });
    }

    fn refuse(&mut self, stream: BoxedStream) {
        self.counters.connections_refused.add(1);
        let Ok(place) = Arc::clone(&self.refusals).try_acquire_owned() else { return };
        let reply = message::refusal(&self.gateway, &overloaded("connections"));
        self.tasks.spawn(async move {
            let _place = place;
            refuse_connection(stream, reply).await;
        });
    }
}

/// Returns the transient failure for an exceeded limit on `what`.
fn overloaded(what: &str) -> MessageFailure {
    MessageFailure {
        code: ErrorCode::Overloaded,
        position: MessagePosition::default(),
        reason: format!("too many {what}, try again later"),
        answer: schema_hl7::ack::AckCode::Reject,
        is_transient: true,
    }
}
