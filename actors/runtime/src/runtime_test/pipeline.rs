//! Tests of pipelined batches: replies are ordered and sent only when durable, a failure also fails
//! later batches, and preconditions account for writes in flight.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use actors_audit::HeadSigner;
use actors_patient::Patient;
use actors_store::{
    CommitError, CommitFuture, CommitRequest, MemoryStore, Mutation, ReadFuture, Snapshot, Store,
    keys,
};
use futures::FutureExt;
use schema_env::Clock;
use schema_types::ids::EntityKind;
use tokio::sync::watch;

use super::world::{World, id, patient, potassium, state, submit, until, verified_records};
use crate::{Attachments, Precondition, Runtime, RuntimeConfig, RuntimeParts, SubmitError, load};

/// A store that withholds commit results until the test releases them.
pub(super) struct SlowStore {
    inner: Arc<MemoryStore>,
    let_through: watch::Sender<usize>,
    commits: AtomicUsize,
}

impl Store for SlowStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        self.inner.begin()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        let place = self.commits.fetch_add(1, Ordering::SeqCst);
        let result = self.inner.commit(request);
        let mut let_through = self.let_through.subscribe();
        async move {
            let result = result.await;
            drop(let_through.wait_for(|count| *count > place).await);
            result
        }
        .boxed()
    }
}

impl SlowStore {
    pub(super) fn hold(&self) -> usize {
        let started = self.commits.load(Ordering::SeqCst);
        self.let_through.send_replace(started);
        started
    }

    pub(super) fn let_all_through(&self) {
        self.let_through.send_replace(usize::MAX);
    }
}

async fn start(world: &World) -> (Arc<SlowStore>, Runtime) {
    start_slow(world, RuntimeConfig::default()).await
}

pub(super) async fn start_slow(world: &World, config: RuntimeConfig) -> (Arc<SlowStore>, Runtime) {
    let store = Arc::new(SlowStore {
        inner: Arc::clone(&world.store),
        let_through: watch::Sender::new(usize::MAX),
        commits: AtomicUsize::new(0),
    });
    let parts = RuntimeParts {
        store: Arc::clone(&store) as Arc<dyn Store>,
        clock: Arc::clone(&world.clock) as Arc<dyn Clock>,
        signer: Arc::new(HeadSigner::new(&[7; 32])),
        config,
    };
    (store, Runtime::start(parts).await.unwrap())
}

type Task = tokio::task::JoinHandle<Result<(), SubmitError>>;

/// Sends a command and waits until its batch is in flight.
async fn send(store: &SlowStore, runtime: &Runtime, key: &str, number: u32) -> Task {
    let before = store.commits.load(Ordering::SeqCst);
    let (runtime, entity) = (runtime.clone(), patient(key));
    let task = tokio::spawn(async move {
        let command = potassium(40, number);
        submit(&runtime, &entity, &format!("m{number}"), command).await.map(|_| ())
    });
    until(|| async { store.commits.load(Ordering::SeqCst) > before }).await;
    task
}

/// Returns the number of events in a patient's journal.
async fn events_of(runtime: &Runtime, key: &str) -> u64 {
    let snapshot = runtime.snapshot().await.unwrap();
    load::load::<Patient>(&*snapshot, &patient(key)).await.unwrap().sequence
}

#[tokio::test(start_paused = true)]
async fn later_batches_start_before_the_first_is_durable_ack_1() {
    let world = World::new();
    let (store, runtime) = start(&world).await;
    let started = store.hold();
    let first = send(&store, &runtime, "p1", 1).await;
    let second = send(&store, &runtime, "p1", 2).await;
    let third = send(&store, &runtime, "p2", 3).await;
    assert!(!first.is_finished() && !second.is_finished() && !third.is_finished());
    store.let_through.send_replace(started + 1);
    first.await.unwrap().unwrap();
    assert!(!second.is_finished(), "answered before its commit");
    store.let_all_through();
    second.await.unwrap().unwrap();
    third.await.unwrap().unwrap();
    assert_eq!(state(&runtime, &patient("p1")).await.observations_total, 2);
    assert_eq!(verified_records(&runtime).await, 4);
}

#[tokio::test(start_paused = true)]
async fn a_failed_batch_also_fails_later_batches_in_flight_ack_1_aud_2() {
    let world = World::new();
    let (store, runtime) = start(&world).await;
    send(&store, &runtime, "p1", 1).await.await.unwrap().unwrap();
    store.hold();
    world.store.fail_next_commit(CommitError::NoSpace);
    let first = send(&store, &runtime, "p1", 2).await;
    let same_entity = send(&store, &runtime, "p1", 3).await;
    let other_entity = send(&store, &runtime, "p2", 4).await;
    store.let_all_through();
    assert_eq!(first.await.unwrap(), Err(SubmitError::DiskFull));
    for behind in [same_entity, other_entity] {
        let error = behind.await.unwrap().unwrap_err();
        assert!(error.is_transient(), "{error}");
    }
    assert_eq!(state(&runtime, &patient("p1")).await.observations_total, 1);
    assert_eq!(events_of(&runtime, "p2").await, 0);
    for number in [2, 3] {
        send(&store, &runtime, "p1", number).await.await.unwrap().unwrap();
    }
    send(&store, &runtime, "p2", 4).await.await.unwrap().unwrap();
    assert_eq!(state(&runtime, &patient("p1")).await.observations_total, 3);
    verified_records(&runtime).await;
}

#[tokio::test(start_paused = true)]
async fn a_precondition_waits_for_writes_in_flight_once_1() {
    let (first, second, events) = take_twice(None).await;
    assert_eq!((first, second), (Ok(()), Err(SubmitError::Precondition)));
    assert_eq!(events, 0);
    // A command may be rejected as a duplicate only if the original really took effect.
    let (first, second, events) = take_twice(Some(CommitError::NoSpace)).await;
    assert_eq!((first, second), (Err(SubmitError::DiskFull), Ok(())));
    assert!(events > 0);
}

/// Submits the same message to two patients, the second while the first is in flight. Returns both
/// results and the second patient's event count.
async fn take_twice(
    failure: Option<CommitError>,
) -> (Result<(), SubmitError>, Result<(), SubmitError>, u64) {
    let world = World::new();
    let (store, runtime) = start(&world).await;
    let started = store.hold();
    if let Some(failure) = failure {
        world.store.fail_next_commit(failure);
    }
    let mark = keys::message_done("t", "test", "A1");
    let take = |key: &'static str| {
        let (runtime, mark) = (runtime.clone(), mark.clone());
        tokio::spawn(async move {
            let attachments = Attachments {
                once: true,
                rows: vec![Mutation::set(mark.clone(), &b"x"[..])],
                preconditions: vec![Precondition::Absent(mark)],
                ..Attachments::default()
            };
            let entity = id(EntityKind::Patient, key);
            let command = potassium(40, 1);
            let envelope = super::world::envelope(entity, "m1", runtime.now(), command);
            runtime.submit::<Patient>(envelope, attachments).await.map(|_| ())
        })
    };
    let first = take("p1");
    until(|| async { store.commits.load(Ordering::SeqCst) > started }).await;
    let second = take("p2");
    tokio::time::advance(std::time::Duration::from_millis(100)).await;
    assert!(!first.is_finished() && !second.is_finished());
    store.let_all_through();
    let ended = (first.await.unwrap(), second.await.unwrap());
    (ended.0, ended.1, events_of(&runtime, "p2").await)
}

/// A read that is decided after a command whose commit fails is invalidated together with that
/// command, but is retried rather than failed.
#[tokio::test(start_paused = true)]
async fn a_read_after_a_rejected_command_is_retried_live_1() {
    let runtime = World::new().start().await;
    let entity = patient("p1");
    submit(&runtime, &entity, "m1", potassium(40, 1)).await.unwrap();
    let attachments = Attachments {
        once: true,
        preconditions: vec![Precondition::Present(keys::message_done("t", "test", "A1"))],
        ..Attachments::default()
    };
    let command = super::world::envelope(entity.clone(), "m2", runtime.now(), potassium(41, 2));
    let (refused, seen) =
        tokio::join!(runtime.submit::<Patient>(command, attachments), state(&runtime, &entity));
    assert_eq!(refused.map(|_| ()), Err(SubmitError::Precondition));
    assert_eq!(seen.observations_total, 1);
    assert_eq!(runtime.metrics().entities_reloaded.get(), 1, "no later command was decided");
}
