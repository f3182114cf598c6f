//! Shards that move between nodes which share a store.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use actors_patient::command::Reply;
use actors_store::{CommitError, CommitFuture, CommitRequest, ReadFuture, Snapshot, Store};
use bytes::Bytes;
use futures::future::BoxFuture;
use schema_types::cluster::{Epoch, HashRange};
use schema_types::ids::{EntityId, ShardCount, ShardId};

use super::cluster::{Cluster, Way, shard_of, total};
use super::world::{
    World, patient, potassium, state, submit, timer_rows, until, verified_records, verified_shards,
};
use crate::{Forward, ForwardError, Outcome, Runtime, RuntimeConfig, ShardGrant, SubmitError};

pub(super) const SHARDS: ShardCount = ShardCount(4);

pub(super) fn range(shard: ShardId) -> HashRange {
    HashRange::equal(SHARDS, shard).unwrap()
}

pub(super) fn grant(shard: ShardId, epoch: u64) -> ShardGrant {
    ShardGrant {
        shard,
        range: range(shard),
        epoch: Epoch(epoch),
        inherits: Vec::new(),
        retires: Vec::new(),
    }
}

pub(super) fn all() -> impl Iterator<Item = ShardId> {
    (0..SHARDS.0).map(ShardId)
}

pub(super) fn config(name: &str) -> RuntimeConfig {
    RuntimeConfig {
        node: name.to_owned(),
        shards: SHARDS.0,
        opens_all_shards: false,
        trusted_audit_keys: ["a", "b"].map(World::audit_key).to_vec(),
        snapshot_interval_events: 5,
        ..RuntimeConfig::default()
    }
}

pub(super) async fn node(world: &World, name: &str) -> Runtime {
    world.start_with(config(name)).await
}

/// A store with variable latency.
struct SlowStore {
    store: Arc<dyn Store>,
    calls: AtomicU32,
}

impl SlowStore {
    fn pause(&self) -> Duration {
        let calls = self.calls.fetch_add(1, Ordering::Relaxed);
        Duration::from_millis(u64::from(calls * 7 % 5))
    }
}

impl Store for SlowStore {
    fn begin(&self) -> ReadFuture<'_, Arc<dyn Snapshot>> {
        Box::pin(async move {
            tokio::time::sleep(self.pause()).await;
            self.store.begin().await
        })
    }

    fn commit(&self, request: CommitRequest) -> CommitFuture {
        let (pause, committed) = (self.pause(), self.store.commit(request));
        Box::pin(async move {
            tokio::time::sleep(pause).await;
            committed.await
        })
    }
}

pub(super) async fn open_all(runtime: &Runtime, epoch: u64) {
    for shard in all() {
        runtime.open_shard(&grant(shard, epoch)).await.unwrap();
    }
}

/// Submits to each node in turn until one of them serves the shard.
async fn submit_somewhere(
    nodes: &[Runtime; 2],
    entity: &EntityId,
    number: u32,
) -> Result<Outcome<Reply>, SubmitError> {
    loop {
        for node in nodes {
            match submit(node, entity, &format!("m{number}"), potassium(40, number)).await {
                Err(SubmitError::NotServed { .. }) => {}
                result => return result,
            }
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_shard_is_opened_only_in_an_epoch_of_its_own_own_1() {
    let world = World::new();
    let (a, b) = (node(&world, "a").await, node(&world, "b").await);
    let shard = ShardId(2);
    a.open_shard(&grant(shard, 3)).await.unwrap();
    a.open_shard(&grant(shard, 3)).await.unwrap();
    for epoch in [1, 3] {
        let refused = b.open_shard(&grant(shard, epoch)).await;
        assert_eq!(refused, Err(SubmitError::NotServed { shard: Some(2) }));
    }
    b.open_shard(&grant(shard, 4)).await.unwrap();
    let stale = a.open_shard(&grant(shard, 3)).await;
    assert_eq!(stale, Err(SubmitError::NotServed { shard: Some(2) }));
    assert_eq!(b.open_shards(), [shard]);
}

#[tokio::test(start_paused = true)]
async fn moves_under_load_lose_and_duplicate_nothing_ack_1_once_1() {
    const CLIENTS: u32 = 40;
    const EACH: u32 = 30;
    let world = World::new();
    let nodes = [node(&world, "a").await, node(&world, "b").await];
    open_all(&nodes[0], 1).await;
    let clients = (0..CLIENTS).map(|client| {
        let nodes = nodes.clone();
        tokio::spawn(async move {
            let entity = patient(&format!("p{client}"));
            for number in 0..EACH {
                let done = submit_somewhere(&nodes, &entity, number).await.unwrap();
                assert!(matches!(done, Outcome::Done { .. }), "{done:?}");
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        })
    });
    let clients: Vec<_> = clients.collect();
    for turn in 0..6 {
        let (from, to) = (turn % 2, (turn + 1) % 2);
        for shard in all() {
            assert!(nodes[from].close_shard(shard, 5_000).await);
            let epoch = u64::try_from(turn).unwrap() + 2;
            nodes[to].open_shard(&grant(shard, epoch)).await.unwrap();
        }
    }
    for client in clients {
        client.await.unwrap();
    }
    assert_eq!(nodes[1].resident(), (0, 0, 0), "the state of a moved shard is dropped");
    for client in 0..CLIENTS {
        let entity = patient(&format!("p{client}"));
        assert_eq!(state(&nodes[0], &entity).await.observations_total, u64::from(EACH));
    }
    assert!(verified_records(&nodes[0]).await >= u64::from(CLIENTS * EACH));
    let moved = nodes[0].metrics().shards_lost.get() + nodes[1].metrics().shards_lost.get();
    assert_eq!(moved, 0, "no move was unexpected");
}

#[tokio::test(start_paused = true)]
async fn a_zombie_under_load_commits_nothing_after_the_next_claim_own_1() {
    let world = World::new();
    let (old, new) = (node(&world, "a").await, node(&world, "b").await);
    open_all(&old, 1).await;
    let is_over = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..20)
        .map(|client| {
            let (old, is_over) = (old.clone(), Arc::clone(&is_over));
            tokio::spawn(async move {
                let entity = patient(&format!("p{client}"));
                let mut acknowledged = 0;
                for number in 0..1_000 {
                    // The zombie (the former owner) keeps using fresh read versions.
                    let name = format!("m{number}");
                    match submit(&old, &entity, &name, potassium(40, number)).await {
                        Ok(_) => {
                            assert!(!is_over.load(Ordering::Acquire), "acknowledged by a zombie");
                            acknowledged += 1;
                        }
                        Err(error) => assert!(error.is_transient(), "{error:?}"),
                    }
                    if is_over.load(Ordering::Acquire) && number > 50 {
                        break;
                    }
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                acknowledged
            })
        })
        .collect();
    tokio::time::sleep(Duration::from_millis(40)).await;
    open_all(&new, 2).await;
    // Replies that were durable before the claim may still be in transit to the clients.
    tokio::time::sleep(Duration::from_millis(5)).await;
    is_over.store(true, Ordering::Release);
    for (client, acknowledged) in clients.into_iter().enumerate() {
        let acknowledged: u64 = acknowledged.await.unwrap();
        let entity = patient(&format!("p{client}"));
        let stored = state(&new, &entity).await.observations_total;
        assert!(acknowledged > 0);
        assert_eq!(stored, acknowledged, "exactly the acknowledged commands are stored");
    }
    assert!(old.open_shards().is_empty());
    assert_eq!(old.metrics().shards_lost.get(), u64::from(SHARDS.0));
    verified_records(&new).await;
}

/// The old owner's batch reads the owner row before the new owner's claim, but reaches the store
/// after it.
#[tokio::test(start_paused = true)]
async fn a_commit_overtaken_by_a_claim_has_no_effect_own_1() {
    let cluster = Cluster::new(2, &[0, 1]).await;
    let entity = cluster.patients(&[0]).remove(0);
    let (sent, is_sent) = tokio::sync::oneshot::channel();
    let mut sent = Some(sent);
    cluster.stores[0].hook(move |request| {
        let (answer, answered) = tokio::sync::oneshot::channel();
        drop(sent.take()?.send((request.clone(), answer)));
        Some(Box::pin(async { answered.await.unwrap() }) as CommitFuture)
    });
    let overtaking = async {
        let (request, answer) = is_sent.await.unwrap();
        cluster.open(shard_of(&entity), 1).await;
        let late = cluster.world.store.commit(request).await;
        assert_eq!(late, Err(CommitError::Conflict));
        answer.send(late).unwrap();
    };
    let sending = submit(&cluster.nodes[0], &entity, "m", potassium(40, 1));
    // The old owner forwards the command.
    tokio::join!(sending, overtaking).0.unwrap();
    assert_eq!(total(&cluster.nodes[1], &entity).await, 1);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_closed_without_grace_keeps_what_was_acknowledged_ack_1() {
    let world = World::new();
    let (a, b) = (node(&world, "a").await, node(&world, "b").await);
    open_all(&a, 1).await;
    let entity = patient("p");
    let sent = (0..50).map(|number| submit(&a, &entity, "once", potassium(40, number)));
    let sent = futures::future::join_all(sent.take(1));
    let (_, results) = futures::future::join(
        async {
            for shard in all() {
                a.close_shard(shard, 0).await;
            }
        },
        sent,
    )
    .await;
    open_all(&b, 2).await;
    let acknowledged = results.iter().filter(|result| result.is_ok()).count();
    let stored = state(&b, &entity).await.observations_total;
    assert!(stored >= u64::try_from(acknowledged).unwrap(), "{stored} {results:?}");
    let again = submit(&b, &entity, "once", potassium(40, 0)).await.unwrap();
    assert_eq!(matches!(again, Outcome::Repeated { .. }), stored == 1, "{again:?}");
    assert_eq!(state(&b, &entity).await.observations_total, 1);
}

#[tokio::test(start_paused = true)]
async fn split_and_merge_move_timers_and_fence_the_old_owner_own_1_live_1() {
    let world = World::new();
    let (a, b) = (node(&world, "a").await, node(&world, "b").await);
    let grant = |shard, range, epoch| ShardGrant {
        shard: ShardId(shard),
        range,
        epoch: Epoch(epoch),
        inherits: Vec::new(),
        retires: Vec::new(),
    };
    a.open_shard(&grant(9, HashRange::WHOLE, 1)).await.unwrap();
    let patients: Vec<_> = (0..16).map(|number| patient(&format!("p{number}"))).collect();
    for entity in &patients {
        // A critical potassium value raises an alert with an escalation timer.
        submit(&a, entity, "m1", potassium(75, 1)).await.unwrap();
    }
    let timers = timer_rows(&a).await;
    assert!(timers >= patients.len(), "{timers}");
    // Split the shard; the lower half keeps the shard id. The original owner is not notified.
    let (lower, upper) = HashRange::WHOLE.split_at(1 << 63).unwrap();
    b.open_shard(&grant(9, lower, 2)).await.unwrap();
    let upper = ShardGrant { inherits: vec![ShardId(9)], ..grant(10, upper, 1) };
    b.open_shard(&upper).await.unwrap();
    for entity in &patients {
        let stale = submit(&a, entity, "m2", potassium(40, 2)).await;
        assert!(matches!(stale, Err(SubmitError::NotServed { .. })), "{stale:?}");
    }
    assert_eq!(timer_rows(&b).await, timers);
    // Merge the shards, which retires the upper one.
    for shard in [9, 10] {
        assert!(b.close_shard(ShardId(shard), 1_000).await);
    }
    let former = vec![ShardId(10)];
    let whole =
        ShardGrant { inherits: former.clone(), retires: former, ..grant(9, HashRange::WHOLE, 3) };
    a.open_shard(&whole).await.unwrap();
    let refused = b.open_shard(&ShardGrant { epoch: Epoch(7), ..upper }).await;
    assert_eq!(refused, Err(SubmitError::NotServed { shard: Some(10) }));
    assert_eq!(timer_rows(&a).await, timers);
    let fired = a.metrics().timers_fired.get();
    world.clock.advance_micros(3_600_000_000);
    let wanted = u64::try_from(patients.len()).unwrap();
    until(|| async { a.metrics().timers_fired.get() - fired >= wanted }).await;
    verified_shards(&a, 9..=10).await;
}

/// A node was disconnected and never learned that another node owned the shard in the meantime.
#[tokio::test(start_paused = true)]
async fn a_shard_regained_after_an_unnoticed_loss_is_reloaded_own_1() {
    let world = World::new();
    let (a, b) = (node(&world, "a").await, node(&world, "b").await);
    let entity = patient("p");
    open_all(&a, 1).await;
    submit(&a, &entity, "m1", potassium(40, 1)).await.unwrap();
    open_all(&b, 2).await;
    submit(&b, &entity, "m2", potassium(40, 2)).await.unwrap();
    open_all(&a, 3).await;
    submit(&a, &entity, "m3", potassium(40, 3)).await.unwrap();
    assert_eq!(state(&a, &entity).await.observations_total, 3);
    assert!(a.shut_down(1_000).await);
    open_all(&b, 4).await;
    assert_eq!(state(&b, &entity).await.observations_total, 3, "nothing was overwritten");
    verified_records(&b).await;
}

/// Regression test for a bug found by simulation: a commit still in flight under the old epoch
/// conflicted with the new claim, and the node released the shard that it had just opened.
#[tokio::test(start_paused = true)]
async fn a_shard_reclaimed_under_load_stays_open_own_1_live_1() {
    let world = World::new();
    let store = SlowStore { store: world.store.clone(), calls: AtomicU32::new(0) };
    let a = world.start_over(Arc::new(store), config("a")).await;
    let entity = patient("p");
    open_all(&a, 1).await;
    for epoch in 2..40 {
        let observed = (0..8).map(|number| {
            let (a, entity) = (a.clone(), entity.clone());
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(number * 2)).await;
                let id = format!("m{epoch}-{number}");
                drop(submit(&a, &entity, &id, potassium(40, 1)).await);
            })
        });
        let observed: Vec<_> = observed.collect();
        open_all(&a, epoch).await;
        for one in observed {
            one.await.unwrap();
        }
        assert_eq!(a.open_shards().len(), usize::from(SHARDS.0), "in epoch {epoch}");
        submit(&a, &entity, &format!("last{epoch}"), potassium(40, 1)).await.unwrap();
    }
    verified_records(&a).await;
}

/// A transport to the other of two nodes that periodically loses a response.
struct Other {
    node: Runtime,
    calls: AtomicU32,
    loses_every: u32,
}

impl Forward for Other {
    fn call(
        &self,
        _hash: u64,
        call: Bytes,
        _deadline_ms: u64,
    ) -> BoxFuture<'_, Result<Vec<u8>, ForwardError>> {
        Box::pin(async move {
            let answer = self.node.serve_call(&call).await;
            let count = self.calls.fetch_add(1, Ordering::Relaxed) + 1;
            if count.is_multiple_of(self.loses_every) {
                Err(ForwardError::Lost)
            } else {
                Ok(answer)
            }
        })
    }

    fn shard_at(&self, hash: u64) -> Option<ShardId> {
        self.node.node.core.served.shard_of(hash)
    }
}

#[tokio::test(start_paused = true)]
async fn any_node_accepts_any_command_while_shards_move_ack_1_once_1() {
    const CLIENTS: u32 = 30;
    const EACH: u32 = 20;
    let world = World::new();
    let nodes = [node(&world, "a").await, node(&world, "b").await];
    for (from, to) in [(0, 1), (1, 0)] {
        let other = Other { node: nodes[to].clone(), calls: AtomicU32::new(0), loses_every: 7 };
        nodes[from].set_forwarder(Arc::new(other));
    }
    open_all(&nodes[0], 1).await;
    let clients = (0..CLIENTS).map(|client| {
        let nodes = nodes.clone();
        tokio::spawn(async move {
            let entity = patient(&format!("p{client}"));
            for number in 0..EACH {
                let node = &nodes[usize::try_from((client + number) % 2).unwrap()];
                let name = format!("m{number}");
                submit(node, &entity, &name, potassium(40, number)).await.unwrap();
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        })
    });
    let clients: Vec<_> = clients.collect();
    for turn in 0..4 {
        let (from, to) = (turn % 2, (turn + 1) % 2);
        for shard in all() {
            assert!(nodes[from].close_shard(shard, 5_000).await);
            let epoch = u64::try_from(turn).unwrap() + 2;
            nodes[to].open_shard(&grant(shard, epoch)).await.unwrap();
        }
    }
    for client in clients {
        client.await.unwrap();
    }
    for client in 0..CLIENTS {
        let entity = patient(&format!("p{client}"));
        let stored = state(&nodes[0], &entity).await.observations_total;
        assert_eq!(stored, u64::from(EACH), "each command applies once, through any node");
    }
    verified_records(&nodes[0]).await;
}

#[tokio::test(start_paused = true)]
async fn commands_for_an_unowned_shard_wait_and_are_then_rejected_lim_1() {
    let world = World::new();
    let nodes = [node(&world, "a").await, node(&world, "b").await];
    let other = Other { node: nodes[1].clone(), calls: AtomicU32::new(0), loses_every: 1_000_000 };
    nodes[0].set_forwarder(Arc::new(other));
    let refused = submit(&nodes[0], &patient("p"), "m1", potassium(40, 1)).await;
    assert!(matches!(refused, Err(SubmitError::Overloaded { .. })), "{refused:?}");
    let late = async {
        tokio::time::sleep(Duration::from_millis(700)).await;
        open_all(&nodes[1], 1).await;
    };
    let p = patient("p");
    let (done, ()) =
        futures::future::join(submit(&nodes[0], &p, "m1", potassium(40, 1)), late).await;
    assert!(matches!(done, Ok(Outcome::Done { .. })), "{done:?}");
}

#[tokio::test(start_paused = true)]
async fn a_possible_effect_is_never_reported_as_no_effect_once_1() {
    let cluster = Cluster::new(2, &[1]).await;
    let patient = cluster.patients(&[1]).remove(0);
    let mut calls = 0;
    cluster.rule(move |_| {
        calls += 1;
        if calls == 1 { Way::LosesAnswer } else { Way::Unreached }
    });
    let submission = submit(&cluster.nodes[0], &patient, "m1", potassium(40, 1)).await;
    assert_eq!(submission.unwrap_err(), SubmitError::OutcomeUnknown);
    cluster.heal();
    let again = submit(&cluster.nodes[0], &patient, "m1", potassium(40, 1)).await;
    assert!(matches!(again.unwrap(), Outcome::Repeated { .. }));
}

#[tokio::test(start_paused = true)]
async fn a_log_of_an_unknown_signer_is_not_taken_over_aud_2() {
    let world = World::new();
    let (a, c) = (node(&world, "a").await, node(&world, "c").await);
    open_all(&c, 1).await;
    submit(&c, &patient("p"), "m1", potassium(40, 1)).await.unwrap();
    let shard = SHARDS.shard_of(patient("p").hash());
    assert!(c.close_shard(shard, 1_000).await);
    let refused = a.open_shard(&grant(shard, 2)).await;
    assert!(matches!(refused, Err(SubmitError::Damaged { .. })), "{refused:?}");
    assert!(a.open_shards().is_empty());
    a.trust_audit_key(World::audit_key("c"));
    a.open_shard(&grant(shard, 2)).await.unwrap();
    assert_eq!(state(&a, &patient("p")).await.observations_total, 1);
}
