//! Streaming bulk load of observations. A bounded window of items is in flight, and the return of
//! `push` provides flow control. Items rejected because of overload are retried here, so the load
//! slows down instead of failing.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use schema_types::error_code::ErrorCode;
use schema_wire::rpc_capnp::observation_stream;
use tokio::sync::Semaphore;

use crate::access::{AccessRights, Permission};
use crate::capability::key;
use crate::connection::{Permit, RpcConnection};
use crate::failure::Failure;
use crate::limits::{BATCH_ITEMS_MAX, RETRY_AFTER_MS, STREAM_FAILURES_MAX, STREAM_ITEMS_MAX};
use crate::observe::{self, RecordedObservation};
use crate::patient_ref::PatientRef;
use crate::to_wire;

/// The maximum number of attempts for an item while the node is overloaded.
const TRIES_MAX: u32 = 100;

/// The outcome of the items so far.
#[derive(Default)]
struct LoadTally {
    recorded: u64,
    repeated: u64,
    failed: u64,
    failures: Vec<(u64, Failure)>,
}

impl LoadTally {
    fn add(&mut self, index: u64, result: Result<RecordedObservation, Failure>) {
        match result {
            Ok(done) if done.is_repeat() => self.repeated += 1,
            Ok(_) => self.recorded += 1,
            Err(failure) => {
                self.failed += 1;
                if self.failures.len() < STREAM_FAILURES_MAX {
                    self.failures.push((index, failure));
                }
            }
        }
    }
}

/// The server for one bulk load.
pub(crate) struct StreamServer {
    connection: Rc<RpcConnection>,
    access: AccessRights,
    window: Arc<Semaphore>,
    pushed: Cell<u64>,
    is_finished: Cell<bool>,
    tally: Rc<RefCell<LoadTally>>,
    _permit: Permit,
}

impl StreamServer {
    pub(crate) fn new(
        connection: &Rc<RpcConnection>,
        access: AccessRights,
    ) -> Result<Self, Failure> {
        Ok(Self {
            connection: Rc::clone(connection),
            access,
            window: Arc::new(Semaphore::new(STREAM_ITEMS_MAX)),
            pushed: Cell::new(0),
            is_finished: Cell::new(false),
            tally: Rc::default(),
            _permit: connection.capability()?,
        })
    }

    fn next_index(&self) -> u64 {
        let index = self.pushed.get();
        self.pushed.set(index + 1);
        index
    }
}

/// Submits an item, retrying while the node is overloaded.
async fn submit_with_retries(
    connection: &RpcConnection,
    access: &AccessRights,
    patient_ref: PatientRef,
    taken: Result<observe::PendingObservation, Failure>,
) -> Result<RecordedObservation, Failure> {
    let service = &connection.service;
    let mut tries = 0;
    loop {
        tries += 1;
        let one = observe::observe(service, access, &patient_ref, taken.clone());
        match service.with_deadline(0, one).await {
            Err(failure) if failure.code == ErrorCode::Overloaded && tries < TRIES_MAX => {
                let wait = Duration::from_millis(failure.retry_after_ms.max(RETRY_AFTER_MS));
                tokio::time::sleep(wait).await;
            }
            result => return result,
        }
    }
}

impl observation_stream::Server for StreamServer {
    async fn push(
        self: Rc<Self>,
        params: observation_stream::PushParams,
        _: observation_stream::PushResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin(&self.access, Permission::Write).await?;
        let items = params.get()?.get_items()?;
        if self.is_finished.get() {
            return Err(Failure::bad_request("the stream is finished").into());
        }
        if usize::try_from(items.len()).unwrap_or(usize::MAX) > BATCH_ITEMS_MAX {
            return Err(Failure::bad_request("a push must have at most 1024 items").into());
        }
        let service = &self.connection.service;
        for item in items {
            let index = self.next_index();
            let patient_ref = match key(item.get_patient()) {
                Ok(key) => self.connection.patient_ref(key),
                Err(failure) => {
                    self.tally.borrow_mut().add(index, Err(failure));
                    continue;
                }
            };
            let command_id = item.get_command_id()?.to_str().map_err(Failure::from)?;
            let taken = observe::parse_observation(
                service,
                &self.access,
                item.get_observation()?,
                command_id,
            );
            let window = Arc::clone(&self.window);
            let permit = window.acquire_owned().await.map_err(|_| Failure::deadline())?;
            let (connection, access) = (Rc::clone(&self.connection), self.access.clone());
            let tally = Rc::clone(&self.tally);
            tokio::task::spawn_local(async move {
                let result = submit_with_retries(&connection, &access, patient_ref, taken).await;
                tally.borrow_mut().add(index, result);
                drop(permit);
            });
        }
        Ok(())
    }

    async fn finish(
        self: Rc<Self>,
        _: observation_stream::FinishParams,
        mut results: observation_stream::FinishResults,
    ) -> Result<(), capnp::Error> {
        let _call = self.connection.begin(&self.access, Permission::Life).await?;
        self.is_finished.set(true);
        let all = u32::try_from(STREAM_ITEMS_MAX).unwrap_or(u32::MAX);
        let settled = self.window.acquire_many(all).await;
        settled.map_err(|_| Failure::deadline())?.forget();
        let tally = self.tally.borrow();
        let mut summary = results.get().init_summary();
        summary.set_recorded(tally.recorded);
        summary.set_repeated(tally.repeated);
        summary.set_failed(tally.failed);
        let mut list = summary.init_failures(to_wire::count(tally.failures.len()));
        for (place, (index, failure)) in (0..).zip(&tally.failures) {
            let mut output = list.reborrow().get(place);
            output.set_index(*index);
            failure.write(output.init_failure());
        }
        Ok(())
    }
}
