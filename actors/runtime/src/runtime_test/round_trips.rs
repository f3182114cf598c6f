//! Tests the round trips that a command costs with a remote store: few reads, issued concurrently.

use std::sync::Arc;
use std::time::Duration;

use actors_patient::Patient;
use actors_store::{
    CommitFuture, CommitRequest, MemoryStore, RangePage, RangeQuery, ReadFuture, Snapshot, Store,
    Version, keys,
};
use bytes::Bytes;
use futures::FutureExt;
use futures::future::{join_all, try_join_all};
use tokio::time::{Instant, sleep};

use super::world::{World, envelope, patient, potassium};
use crate::{Attachments, Outcome, Precondition, Runtime, RuntimeConfig, SubmitError};

const ROUND_TRIP: Duration = Duration::from_millis(10);

/// A wrapper that delays every response by one round trip of simulated time.
struct Far<T>(T);

async fn later<T>(answer: impl Future<Output = T>) -> T {
    sleep(ROUND_TRIP).await;
    answer.await
}

impl Store for Far<Arc<MemoryStore>> {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        async { Ok(Arc::new(Far(later(self.0.begin()).await?)) as Arc<dyn Snapshot>) }.boxed()
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        later(self.0.commit(request)).boxed()
    }
}

impl Snapshot for Far<Arc<dyn Snapshot>> {
    fn version(&self) -> Version {
        self.0.version()
    }

    fn get<'a>(&'a self, key: &'a [u8]) -> ReadFuture<'a, Option<Bytes>> {
        later(self.0.get(key)).boxed()
    }

    fn range(&self, query: RangeQuery) -> ReadFuture<'_, RangePage> {
        later(self.0.range(query)).boxed()
    }
}

/// Submits a result as an HL7 message would: deduplicated, and only if the message has no
/// idempotency record.
async fn send(runtime: &Runtime, number: u32, round: u32) -> Result<(), SubmitError> {
    let (name, entity) = (format!("m{number}-{round}"), patient(&format!("p{number}")));
    let preconditions = vec![Precondition::Absent(keys::message_done("t", "lab", &name))];
    let attachments = Attachments { once: true, preconditions, ..Attachments::default() };
    let envelope = envelope(entity, &name, runtime.now(), potassium(40, round));
    runtime.submit::<Patient>(envelope, attachments).await.map(drop)
}

#[tokio::test(start_paused = true)]
async fn round_trips_of_a_batch_do_not_grow_with_its_messages_and_shards() {
    let world = World::new();
    let store = Arc::new(Far(Arc::clone(&world.store)));
    let runtime = world.start_over(store, RuntimeConfig::default()).await;
    let all = |round| {
        try_join_all((0..200).map(|number| send(&runtime, number, round)).collect::<Vec<_>>())
    };
    all(0).await.unwrap();
    all(1).await.unwrap();
    let began = Instant::now();
    send(&runtime, 0, 2).await.unwrap();
    let alone = began.elapsed();
    // One round trip each for the read version, the batch's reads and the commit. The actor already
    // knows that the command is new.
    assert_eq!(alone, ROUND_TRIP * 3);
    let began = Instant::now();
    all(3).await.unwrap();
    assert!(began.elapsed() <= alone * 2, "{:?}", began.elapsed());
}

async fn is_repeat(runtime: &Runtime, number: u32) -> bool {
    let envelope = envelope(patient("p"), &format!("c{number}"), runtime.now(), potassium(40, 0));
    let attachments = Attachments { once: true, ..Attachments::default() };
    let outcome = runtime.submit::<Patient>(envelope, attachments).await.unwrap();
    matches!(outcome, Outcome::Repeated { .. })
}

/// Each history length triggers the listing of idempotency records at a different read. The longest
/// history is listed completely only after two listings whose limits were too low.
#[tokio::test(start_paused = true)]
async fn duplicates_are_detected_before_and_after_key_listing_once_1() {
    for history in [1, 62, 63, 64, 300] {
        let world = World::new();
        let start = || {
            let store = Arc::new(Far(Arc::clone(&world.store)));
            world.start_over(store, RuntimeConfig::default())
        };
        let before = start().await;
        for number in 0..history {
            assert!(!is_repeat(&before, number).await);
        }
        let runtime = start().await;
        // These commands are in flight while the idempotency records are listed.
        let new = join_all((1_000..1_040).map(|number| is_repeat(&runtime, number))).await;
        assert_eq!(new, [false; 40]);
        let began = Instant::now();
        assert!(!is_repeat(&runtime, 2_000).await);
        assert_eq!(began.elapsed(), ROUND_TRIP * 3, "{history} are listed");
        for number in (0..history).step_by(7).chain(1_000..1_040).chain([history - 1, 2_000]) {
            assert!(is_repeat(&runtime, number).await, "{number} of {history}");
        }
    }
}
