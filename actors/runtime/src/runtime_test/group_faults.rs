//! Tests of cross-node atomic groups under node failures, message loss and shard moves. A group
//! takes effect exactly once on all members or on none, and every entity stays available.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use actors_patient::Patient;
use actors_store::{CommitError, CommitFuture, CommitRequest, Mutation, RangeQuery, Store, keys};
use schema_types::ids::EntityId;
use tokio::time::{Instant, sleep, timeout};

use super::cluster::{
    COMMIT, Call, Cluster, PREPARE, SETTLE, Way, observe, once, prepare, shard_of, total,
};
use super::world::{admit, envelope, patient, potassium, submit, until};
use crate::limits::GROUP_HOLD_MS_MAX;
use crate::{Outcome, SubmitError, load};

/// Starts two nodes with one patient on each.
async fn two() -> (Cluster, Vec<EntityId>, EntityId) {
    let cluster = Cluster::new(2, &[0, 1]).await;
    let patients = cluster.patients(&[0, 1]);
    let there = cluster.patients(&[1]).remove(0);
    (cluster, patients, there)
}

/// Resubmits the command to each member outside a group, and returns whether each was a duplicate.
/// Either way it has one effect.
async fn again(cluster: &Cluster, patients: &[EntityId], name: &str, number: u32) -> Vec<bool> {
    let mut repeated = Vec::new();
    for patient in patients {
        let node = &cluster.nodes[cluster.owner(shard_of(patient))];
        let outcome = submit(node, patient, name, potassium(40, number)).await.unwrap();
        repeated.push(matches!(outcome, Outcome::Repeated { .. }));
    }
    repeated
}

#[tokio::test(start_paused = true)]
async fn a_coordinator_that_dies_before_the_commit_is_not_waited_for_live_1() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    // The coordinator sends nothing more, not even an abort.
    cluster.rule(|_| Way::LosesCall);
    let _stopped = group;
    let started = Instant::now();
    assert_eq!(total(&cluster.nodes[1], &there).await, 0);
    let waited = started.elapsed();
    assert!(waited >= Duration::from_millis(GROUP_HOLD_MS_MAX - 100), "{waited:?}");
    assert!(waited < Duration::from_millis(GROUP_HOLD_MS_MAX + 1_000), "{waited:?}");
    assert_eq!(cluster.nodes[1].metrics().group_marks_renewed.get(), 1);
    submit(&cluster.nodes[1], &there, "m", potassium(40, 2)).await.unwrap();
    assert_eq!(total(&cluster.nodes[1], &there).await, 1);
    drop(members);
    cluster.is_sound().await;
}

/// The call was abandoned while the shard was on the caller's node, and arrives after the shard has
/// moved back.
#[tokio::test(start_paused = true)]
async fn a_late_prepare_call_does_not_block_the_entity_live_1() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut is_first = true;
    cluster.rule(move |call| match call.form {
        PREPARE if std::mem::take(&mut is_first) => Way::LostAndLateMs(1_000),
        _ => Way::Unreached,
    });
    let mut group = node.group();
    let preparing = prepare(&mut group, node, &patients, "g", 1);
    assert!(timeout(Duration::from_millis(50), preparing).await.is_err());
    drop(group);
    cluster.open(shard_of(&there), 0).await;
    sleep(Duration::from_millis(200)).await;
    cluster.open(shard_of(&there), 1).await;
    cluster.heal();
    sleep(Duration::from_millis(1_000)).await;
    let started = Instant::now();
    submit(&cluster.nodes[1], &there, "m", potassium(40, 2)).await.unwrap();
    assert!(started.elapsed() < Duration::from_millis(500), "{:?}", started.elapsed());
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_coordinator_that_wakes_up_too_late_commits_nothing_time_1() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    // The coordinator pauses for longer than the owner waits, and the member is not accessed in the
    // meantime.
    sleep(Duration::from_millis(GROUP_HOLD_MS_MAX + 5_000)).await;
    submit(&cluster.nodes[1], &there, "m", potassium(40, 2)).await.unwrap();
    let late = group.commit().await;
    assert!(late.as_ref().is_err_and(SubmitError::should_resubmit), "{late:?}");
    for member in members {
        assert!(member.outcome().await.is_err());
    }
    let totals = cluster.totals(0, &patients).await;
    assert_eq!(totals.iter().sum::<u64>(), 1, "only the intervening command is applied");
    assert_eq!(cluster.records("g", &patients).await, [0, 0]);
    // Retrying the group is not treated as a duplicate.
    let outcomes = observe(node, &patients, "g", 1).await.unwrap();
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Done { .. })));
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_coordinator_that_dies_after_the_commit_leaves_the_effect_once_1() {
    let (cluster, patients, there) = two().await;
    cluster.rule(|call| if call.form == SETTLE { Way::LosesCall } else { Way::Through });
    observe(&cluster.nodes[0], &patients, "g", 1).await.unwrap();
    // The owner times out waiting for the verdict and finds the effect in the store.
    assert_eq!(total(&cluster.nodes[1], &there).await, 1);
    assert_eq!(cluster.nodes[1].metrics().group_marks_renewed.get(), 1);
    cluster.heal();
    assert_eq!(again(&cluster, &patients, "g", 1).await, [true, true]);
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    submit(&cluster.nodes[1], &there, "m", potassium(40, 2)).await.unwrap();
    assert_eq!(total(&cluster.nodes[0], &there).await, 2);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn an_owner_that_dies_before_the_commit_aborts_it_own_1() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    // A new owner claims the shard and decides a command without the old owner's knowledge.
    cluster.open(shard_of(&there), 0).await;
    submit(node, &there, "m", potassium(40, 2)).await.unwrap();
    let late = group.commit().await;
    assert!(late.as_ref().is_err_and(SubmitError::should_resubmit), "{late:?}");
    drop(members);
    let totals = cluster.totals(0, &patients).await;
    assert_eq!(totals.iter().sum::<u64>(), 1, "{totals:?}");
    assert_eq!(cluster.records("g", &patients).await, [0, 0]);
    sleep(Duration::from_millis(GROUP_HOLD_MS_MAX + 1_000)).await;
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn an_owner_that_dies_after_the_commit_leaves_the_effect_once_1() {
    let (cluster, patients, there) = two().await;
    cluster.rule(|call| if call.form == SETTLE { Way::LosesCall } else { Way::Through });
    observe(&cluster.nodes[0], &patients, "g", 1).await.unwrap();
    // The old owner never receives the verdict. The new owner finds the effect in the store.
    cluster.open(shard_of(&there), 0).await;
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    assert_eq!(again(&cluster, &patients, "g", 1).await, [true, true]);
    submit(&cluster.nodes[0], &there, "m", potassium(40, 2)).await.unwrap();
    sleep(Duration::from_millis(GROUP_HOLD_MS_MAX + 1_000)).await;
    assert_eq!(total(&cluster.nodes[0], &there).await, 2);
    cluster.is_sound().await;
}

/// The process restarts as the owner in the same epoch, which invalidates its earlier holds.
#[tokio::test(start_paused = true)]
async fn an_owner_restarted_in_the_same_epoch_has_no_holds_own_1() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    cluster.reopen(shard_of(&there)).await;
    let late = group.commit().await;
    assert!(late.as_ref().is_err_and(SubmitError::should_resubmit), "{late:?}");
    drop(members);
    assert_eq!(cluster.totals(0, &patients).await, [0, 0]);
    assert_eq!(again(&cluster, &patients, "g", 1).await, [false, false]);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_move_is_not_blocked_and_aborts_the_group() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    let started = Instant::now();
    cluster.hand_over(shard_of(&there), 0).await;
    assert!(started.elapsed() < Duration::from_secs(2), "{:?}", started.elapsed());
    let late = group.commit().await;
    assert!(late.as_ref().is_err_and(SubmitError::should_resubmit), "{late:?}");
    drop(members);
    assert_eq!(cluster.totals(1, &patients).await, [0, 0]);
    let outcomes = observe(&cluster.nodes[1], &patients, "g", 1).await.unwrap();
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Done { .. })));
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_shard_of_the_coordinator_that_moves_aborts_the_group() {
    let (cluster, patients, there) = two().await;
    let here = cluster.patients(&[0]).remove(0);
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    cluster.open(shard_of(&here), 1).await;
    let late = group.commit().await;
    assert!(late.is_err(), "OWN-1: {late:?}");
    drop(members);
    let started = Instant::now();
    assert_eq!(cluster.totals(1, &patients).await, [0, 0]);
    assert!(started.elapsed() < Duration::from_secs(1), "the other member was notified");
    assert_eq!(total(&cluster.nodes[1], &there).await, 0);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_commit_of_unknown_result_is_looked_up_by_the_owners_ack_1() {
    let (cluster, patients, there) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    let reason = "the answer was lost".to_owned();
    cluster.world.store.fail_next_commit(CommitError::UnknownResult { reason });
    assert_eq!(group.commit().await, Err(SubmitError::OutcomeUnknown));
    drop(members);
    let started = Instant::now();
    assert_eq!(total(&cluster.nodes[1], &there).await, 0);
    assert!(started.elapsed() < Duration::from_secs(1), "{:?}", started.elapsed());
    assert_eq!(cluster.nodes[1].metrics().group_marks_renewed.get(), 1);
    let outcomes = observe(node, &patients, "g", 1).await.unwrap();
    assert!(outcomes.iter().all(|outcome| matches!(outcome, Outcome::Done { .. })));
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_definitely_failed_commit_releases_members_immediately() {
    let (cluster, patients, _) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    cluster.world.store.fail_next_commit(CommitError::Conflict);
    assert!(matches!(group.commit().await, Err(SubmitError::Overloaded { .. })));
    drop(members);
    observe(node, &patients, "g", 1).await.unwrap();
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    assert_eq!(cluster.nodes[1].metrics().group_marks_renewed.get(), 0);
    cluster.is_sound().await;
}

/// Whenever the caller is cancelled, no entity stays held, and the group takes effect on all
/// members or none.
#[tokio::test(start_paused = true)]
async fn a_cancelled_caller_does_not_interrupt_a_started_commit_once_1() {
    for owners in [[0, 1], [0, 0], [1, 1]] {
        let cluster = Cluster::new(2, &[0, 1]).await;
        let patients = cluster.patients(&owners);
        for polls in 0..40_u32 {
            let (node, members) = (cluster.nodes[0].clone(), patients.clone());
            let name = format!("g{polls}");
            let mut group = Box::pin(async move { observe(&node, &members, &name, polls).await });
            for _ in 0..polls {
                if futures::poll!(&mut group).is_ready() {
                    break;
                }
                tokio::task::yield_now().await;
            }
            drop(group);
            let started = Instant::now();
            let totals = cluster.totals(0, &patients).await;
            assert_eq!(totals[0], totals[1], "{owners:?} after {polls} polls");
            assert!(started.elapsed() < Duration::from_secs(1), "{polls}: {:?}", started.elapsed());
        }
        assert!(cluster.totals(0, &patients).await[0] > 0, "some were abandoned after the commit");
        // The actors' states match the store.
        let snapshot = cluster.nodes[0].snapshot().await.unwrap();
        for patient in &patients {
            let loaded = load::load::<Patient>(&*snapshot, patient).await.unwrap();
            assert_eq!(loaded.state.observations_total, total(&cluster.nodes[0], patient).await);
        }
        cluster.is_sound().await;
    }
}

/// The owner claims the shard or stops waiting after the commit has read the guard rows but before
/// it is sent.
#[tokio::test(start_paused = true)]
async fn group_guard_rows_are_in_the_read_set_own_1() {
    for of_mark in [true, false] {
        let (cluster, patients, there) = two().await;
        let shard = shard_of(&there).0;
        let key = if of_mark { keys::hold_mark(shard) } else { keys::owner(shard) };
        let node = &cluster.nodes[0];
        let mut group = node.group();
        let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
        let (store, mut is_first) = (Arc::clone(&cluster.world.store), true);
        cluster.stores[0].hook(move |request| {
            if std::mem::take(&mut is_first) {
                assert!(request.mutations.len() > 4, "the group's commit");
                let row = Mutation::set(key.clone(), vec![1]);
                let other = CommitRequest { mutations: vec![row], ..CommitRequest::default() };
                // This commit is queued ahead of the group's commit.
                drop(store.commit(other));
            }
            None
        });
        let refused = group.commit().await;
        assert!(matches!(refused, Err(SubmitError::Overloaded { .. })), "{refused:?}");
        drop(members);
        assert_eq!(cluster.records("g", &patients).await, [0, 0]);
    }
}

/// An owner's earlier decisions may still fail, so a group must not depend on them.
#[tokio::test(start_paused = true)]
async fn a_hold_never_depends_on_non_durable_state_ack_1() {
    let (cluster, patients, there) = two().await;
    let mut is_first = true;
    cluster.stores[1].hook(move |_| {
        std::mem::take(&mut is_first).then(|| {
            Box::pin(async {
                sleep(Duration::from_millis(500)).await;
                Err(CommitError::Conflict)
            }) as CommitFuture
        })
    });
    let owner = cluster.nodes[1].clone();
    let to = there.clone();
    let sent = tokio::spawn(async move { submit(&owner, &to, "m", potassium(40, 9)).await });
    sleep(Duration::from_millis(50)).await;
    observe(&cluster.nodes[0], &patients, "g", 1).await.unwrap();
    // The command hit a conflict, had no effect and is retried, either before or after the group.
    sent.await.unwrap().unwrap();
    let snapshot = cluster.nodes[0].snapshot().await.unwrap();
    let loaded = load::load::<Patient>(&*snapshot, &there).await.unwrap();
    assert_eq!(loaded.state.observations_total, 2, "and the journal has no gap");
    assert_eq!(cluster.totals(0, &patients).await, [2, 1]);
    cluster.is_sound().await;
}

/// Applies a fault to every third call of one message type.
fn now_and_then(form: u8, way: Way) -> impl FnMut(Call) -> Way + Send {
    let mut calls = 0_u32;
    move |call| {
        calls += u32::from(call.form == form);
        if call.form == form && calls % 3 == 1 { way } else { Way::Through }
    }
}

#[tokio::test(start_paused = true)]
async fn every_message_may_be_lost_or_duplicated_once_1() {
    for form in [PREPARE, COMMIT, SETTLE] {
        for way in [Way::LosesCall, Way::LosesAnswer, Way::Twice, Way::LateMs(900)] {
            let cluster = Cluster::new(3, &[1, 2, 0, 1]).await;
            let patients = cluster.patients(&[1, 2]);
            for number in 0..6 {
                let name = format!("g{number}");
                cluster.rule(now_and_then(form, way));
                let result = observe(&cluster.nodes[0], &patients, &name, number).await;
                cluster.heal();
                match &result {
                    Ok(_) => {}
                    Err(SubmitError::OutcomeUnknown) if form == COMMIT => {}
                    Err(error) => panic!("{form} {way:?}: {error}"),
                }
                let totals = cluster.totals(0, &patients).await;
                assert_eq!(totals[0], totals[1], "{form} {way:?}: all or nothing");
                // Even if the outcome is unknown, a retry results in exactly one effect.
                observe(&cluster.nodes[0], &patients, &name, number).await.unwrap();
                let done = u64::from(number) + 1;
                assert_eq!(cluster.totals(0, &patients).await, [done, done], "{form} {way:?}");
            }
            sleep(Duration::from_secs(30)).await;
            cluster.is_sound().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_owner_is_waited_for() {
    let (cluster, patients, _) = two().await;
    let started = Instant::now();
    cluster.rule(move |_| {
        if started.elapsed() < Duration::from_secs(2) { Way::Unreached } else { Way::Through }
    });
    observe(&cluster.nodes[0], &patients, "g", 1).await.unwrap();
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    cluster.rule(|_| Way::Unreached);
    let refused = observe(&cluster.nodes[0], &patients, "h", 2).await;
    assert!(matches!(refused, Err(SubmitError::Overloaded { .. })), "LIM-1: {refused:?}");
    cluster.heal();
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    cluster.is_sound().await;
}

/// If an actor fails while a remote group may still commit, it restarts only after that commit has
/// become impossible.
#[tokio::test(start_paused = true)]
async fn an_entity_that_fails_while_held_restarts_after_mark_renewal() {
    let (cluster, _, there) = two().await;
    let owner = &cluster.nodes[1];
    submit(owner, &there, "m", potassium(40, 1)).await.unwrap();
    let slot = owner.node.entities.patients.find(&there).unwrap();
    let before = owner.node.core.marks.guard(shard_of(&there)).unwrap();
    slot.residency.set_held(true);
    owner.node.entities.danger_crash::<Patient>(&there).await;
    assert_eq!(total(owner, &there).await, 1);
    let after = owner.node.core.marks.guard(shard_of(&there)).unwrap();
    assert_eq!(before.owner_row, after.owner_row);
    assert_ne!(before.mark, after.mark);
    cluster.is_sound().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_shuts_down_completes_its_current_group() {
    let (cluster, patients, _) = two().await;
    let node = &cluster.nodes[0];
    let mut group = node.group();
    let members = prepare(&mut group, node, &patients, "g", 1).await.unwrap();
    let owner = cluster.nodes[1].clone();
    let (drained, committed) = futures::future::join(owner.shut_down(5_000), group.commit()).await;
    assert!(drained && committed.is_ok(), "{drained} {committed:?}");
    for member in members {
        assert!(member.outcome().await.is_ok());
    }
    for shard in 0..super::cluster::SHARDS.0 {
        cluster.open(schema_types::ids::ShardId(shard), 0).await;
    }
    assert_eq!(cluster.totals(0, &patients).await, [1, 1]);
    // The node does not join a new group.
    let command = envelope(patients[0].clone(), "h", owner.now(), potassium(40, 2));
    let refused = owner.group().prepare::<Patient>(command, once()).await;
    assert!(matches!(refused.err(), Some(SubmitError::ShuttingDown)));
}

#[tokio::test(start_paused = true)]
async fn messages_of_a_commit_of_unknown_result_are_delivered_live_1() {
    for late_ms in [0, 4_000] {
        let cluster = Cluster::new(1, &[0]).await;
        let node = &cluster.nodes[0];
        // By now, the outbox sweeps triggered by opening the shards have finished.
        sleep(Duration::from_secs(2)).await;
        let sent: Arc<Mutex<Option<CommitRequest>>> = Arc::default();
        let lost = Arc::clone(&sent);
        cluster.stores[0].hook(move |request| {
            lost.lock().unwrap().get_or_insert(request.clone());
            let reason = "the answer was lost".to_owned();
            Some(Box::pin(async { Err(CommitError::UnknownResult { reason }) }) as CommitFuture)
        });
        submit(node, &patient("p1"), "m", admit("W1", "m")).await.unwrap_err();
        sleep(Duration::from_millis(late_ms)).await;
        // The commit takes effect after all, and the caller does not retry.
        let sent = sent.lock().unwrap().take().unwrap();
        cluster.world.store.commit(sent).await.unwrap();
        cluster.stores[0].hook(|_| None);
        until(async || node.metrics().outbox_delivered.get() == 1).await;
        let rows = RangeQuery::forward(keys::family_range(keys::Family::Outbox), 10);
        let left = node.snapshot().await.unwrap().range(rows).await.unwrap();
        assert!(left.items.is_empty());
    }
}
