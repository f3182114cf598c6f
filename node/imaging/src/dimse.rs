//! The DICOM network services (DIMSE; PS3.7, PS3.8): verification, storage, query/retrieve, storage
//! commitment, modality worklist and performed procedure steps. The messages of each association
//! are handled in order.
//!
//! | module | purpose |
//! |---|---|
//! | `peers` | known peers, their addresses and the accounts that they act as |
//! | `association`, `negotiate`, `request` | accepted and requested associations |
//! | `wire`, `memory_budget` | PDU I/O, and the memory budget for incomplete messages |
//! | `command`, `status` | command sets and response status codes |
//! | `dispatch` | routes each command to its service |
//! | `store`, `find`, `retrieve`, `commitment`, `worklist`, `performed` | the services |

mod association;
mod command;
mod commitment;
mod dispatch;
mod find;
mod memory_budget;
mod negotiate;
mod peers;
mod performed;
mod request;
mod retrieve;
mod status;
mod store;
mod wire;
mod worklist;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use dispatch::ConnectionHandler;
use memory_budget::MemoryBudget;
use schema_env::{BoxedStream, Listener, Network};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

use crate::archive::Archive;
use crate::limits::{ACCEPT_BACKOFF_MS, ASSOCIATIONS_MAX, REFUSALS_MAX};

pub use peers::{Peer, Peers};

/// The dependencies of the DICOM services.
#[derive(Clone)]
pub struct Services {
    /// The archive.
    pub archive: Archive,
    /// The known peers and their addresses.
    pub peers: Arc<Peers>,
    /// The network for outgoing associations.
    pub network: Arc<dyn Network>,
}

impl std::fmt::Debug for Services {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Services").field("peers", &self.peers).finish_non_exhaustive()
    }
}

/// Serves associations until `shutdown` completes, then lets each finish its current message.
/// Returns when all are closed.
pub async fn serve(
    listener: Box<dyn Listener>,
    services: Services,
    shutdown: impl Future<Output = ()>,
) {
    let places = Arc::new(Semaphore::new(ASSOCIATIONS_MAX));
    let refusals = Arc::new(Semaphore::new(REFUSALS_MAX));
    let (room, stop) = (MemoryBudget::default(), watch::Sender::new(false));
    let (mut tasks, mut shutdown) = (JoinSet::new(), pin!(shutdown));
    loop {
        tokio::select! {
            () = &mut shutdown => break,
            accepted = listener.accept() => match accepted {
                Ok(stream) => {
                    let served =
                        ConnectionHandler::new(services.clone(), room.clone(), stop.subscribe());
                    admit(&mut tasks, &places, &refusals, stream, served);
                }
                Err(error) => {
                    tracing::warn!(kind = ?error.kind(), "a connection could not be accepted");
                    tokio::time::sleep(Duration::from_millis(ACCEPT_BACKOFF_MS)).await;
                }
            },
            Some(ended) = tasks.join_next() => log_if_panicked(&ended),
        }
    }
    drop(listener);
    stop.send_replace(true);
    while let Some(ended) = tasks.join_next().await {
        log_if_panicked(&ended);
    }
}

fn admit(
    tasks: &mut JoinSet<()>,
    places: &Arc<Semaphore>,
    refusals: &Arc<Semaphore>,
    stream: BoxedStream,
    served: ConnectionHandler,
) {
    if let Ok(place) = Arc::clone(places).try_acquire_owned() {
        tasks.spawn(async move {
            let _place = place;
            Box::pin(served.run(stream)).await;
        });
    } else if let Ok(place) = Arc::clone(refusals).try_acquire_owned() {
        tasks.spawn(async move {
            let _place = place;
            negotiate::reject_transiently(stream).await;
        });
    }
}

/// Logs a panicked association task. Other associations are unaffected.
fn log_if_panicked(ended: &Result<(), tokio::task::JoinError>) {
    if ended.is_err() {
        tracing::warn!("an association task panicked");
    }
}
