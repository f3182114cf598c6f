//! The served store, with the state that must outlive a listener: the known clients and the store
//! lanes (ordered commit sequences, see `CommitLane`) in use.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use actors_store::{CommitLane, Store};
use tokio::sync::watch;

use crate::config::ClientIdentity;
use crate::error::CloseReason;
use crate::limits::CLIENTS_MAX;
use crate::message::Hello;
use crate::server::gate::{ClientGate, SessionNumber};
use crate::server::lanes::{LanePool, SessionLanes};

/// An open store that is being served. Create exactly one per open store, even if the servers in
/// front of it are replaced, because it tracks client incarnations. It allocates the store's lanes,
/// so no other code may commit to the store in a lane.
pub struct ServedStore {
    pub(crate) store: Arc<dyn Store>,
    clients: Mutex<BTreeMap<u128, Arc<ClientGate>>>,
    lanes: Mutex<LanePool>,
    stopped: watch::Sender<Option<String>>,
}

impl ServedStore {
    /// Serves an open store.
    #[must_use]
    pub fn new(store: Arc<dyn Store>) -> Arc<Self> {
        Arc::new(Self {
            store,
            clients: Mutex::default(),
            lanes: Mutex::default(),
            stopped: watch::Sender::new(None),
        })
    }

    /// Admits or rejects a client. Once it is admitted, requests from its earlier sessions no
    /// longer reach the store.
    pub(crate) fn admit(&self, hello: &Hello) -> Result<Admission, CloseReason> {
        let mut clients = lock(&self.clients);
        let is_new = !clients.contains_key(&hello.client_id);
        if is_new && clients.len() >= CLIENTS_MAX {
            return Err(CloseReason::TooManyClients);
        }
        let gate = Arc::clone(clients.entry(hello.client_id).or_default());
        let session = gate.take_over(hello)?;
        Ok(Admission { gate, session, hello: *hello })
    }

    /// Ends an admitted session.
    pub(crate) fn leave(&self, admission: &Admission) {
        let is_ephemeral = ClientIdentity::is_ephemeral(admission.hello.incarnation);
        let is_last = admission.gate.leave();
        if is_ephemeral && is_last {
            let mut clients = lock(&self.clients);
            // Another session may have started in the meantime.
            if admission.gate.is_idle() {
                clients.remove(&admission.hello.client_id);
            }
        }
    }

    pub(crate) fn lend_lane(&self) -> Option<CommitLane> {
        lock(&self.lanes).lend()
    }

    pub(crate) fn release_lanes(&self, lanes: &mut SessionLanes) {
        lanes.release(&mut lock(&self.lanes));
    }

    /// Records that the store has stopped. Only the first reason is kept.
    pub(crate) fn record_stopped(&self, reason: &str) {
        self.stopped.send_if_modified(|stopped| {
            let is_first = stopped.is_none();
            stopped.get_or_insert_with(|| reason.to_owned());
            is_first
        });
    }

    /// Returns the reason why the store stopped permanently, once that has been reported to a
    /// client.
    #[must_use]
    pub fn stopped(&self) -> Option<String> {
        self.stopped.borrow().clone()
    }

    /// Waits until a permanent stop of the store has been reported to a client, and returns the
    /// reason.
    pub async fn until_stopped(&self) -> String {
        let mut stopped = self.stopped.subscribe();
        let reason = stopped.wait_for(Option::is_some).await;
        reason.ok().and_then(|reason| reason.clone()).unwrap_or_default()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// An admitted session.
pub(crate) struct Admission {
    pub(crate) gate: Arc<ClientGate>,
    pub(crate) session: SessionNumber,
    pub(crate) hello: Hello,
}
