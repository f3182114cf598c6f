//! Tests of the cluster's guarantees: acknowledged commands survive node failures, and requests
//! that cannot be guaranteed are rejected.

use std::time::Duration;

use consensus_raft::{MembershipError, ProposeError, ReadError, Role, StopReason};
use tokio::time::Instant;

use crate::hub::Cut;
use crate::ledger::Size;
use crate::world::{World, node, put, until};

#[tokio::test(start_paused = true)]
async fn single_node_commits_and_recovers_after_a_restart() {
    let mut world = World::with_voters(1, 1).await;
    for number in 0..20 {
        assert_eq!(put(world.plane(1), number).await.unwrap().numbers, number + 1);
    }
    assert_eq!(world.plane(1).initialize().await, Err(MembershipError::AlreadyInitialized));
    world.crash(node(1)).await;
    world.start(node(1)).await.unwrap();
    assert_eq!(put(world.plane(1), 20).await, Ok(Size { numbers: 21, bytes: 0 }));
    assert_eq!(world.converged().await, (0..=20).collect::<Vec<u64>>());
}

#[tokio::test(start_paused = true)]
async fn committed_state_is_readable_immediately_after_a_restart() {
    let mut world = World::with_voters(3, 2).await;
    for number in 0..5 {
        put(world.plane(2), number).await.unwrap();
    }
    world.converged().await;
    world.plane(2).shutdown().await;
    world.planes.remove(&node(2));
    world.hub.isolate([node(2)], Cut::Reset);
    world.start(node(2)).await.unwrap();
    let numbers = world.plane(2).read(|ledger| ledger.numbers.clone());
    assert_eq!(numbers, [0, 1, 2, 3, 4], "without contact with other nodes");
}

/// In openraft 0.9, a restarted leader continues to lead without knowing what it committed since
/// the last sync.
#[tokio::test(start_paused = true)]
async fn restarted_leader_returns_all_acknowledged_commands() {
    for seed in 100..110 {
        let mut world = World::with_voters(3, seed).await;
        let leader = world.leader().await;
        for number in 0..20 {
            put(&world.planes[&leader], number).await.unwrap();
        }
        world.crash(leader).await;
        world.isolate(leader, Cut::Reset);
        world.start(leader).await.unwrap();
        let healed_at = Instant::now() + Duration::from_millis(seed);
        let reading = world.planes[&leader].read_linearizable(|ledger| ledger.numbers.len());
        let (read, ()) = tokio::join!(reading, async {
            tokio::time::interval_at(healed_at, Duration::from_secs(1)).tick().await;
            world.hub.heal();
        });
        assert_eq!(read, Ok(20), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn every_node_accepts_proposals_and_all_agree() {
    let world = World::with_voters(3, 3).await;
    for number in 0..30 {
        put(world.plane(1 + number % 3), number).await.unwrap();
    }
    assert_eq!(world.converged().await, (0..30).collect::<Vec<u64>>());
    let leader = world.leader().await;
    let follower = node(leader.0 % 3 + 1);
    let read = world.planes[&follower].read_linearizable(|ledger| ledger.numbers.len()).await;
    assert_eq!(read, Ok(30), "a linearizable read on a follower");
    let status = world.status(follower).await;
    assert_eq!((status.role, status.leader), (Role::Follower, Some(leader)));
    assert_eq!(status.voters().count(), 3);
    assert!(world.status(leader).await.quorum_heard_ms_ago.is_some());
}

#[tokio::test(start_paused = true)]
async fn a_linearizable_read_sees_what_another_node_just_acknowledged() {
    let world = World::with_voters(3, 4).await;
    for number in 0..20 {
        put(world.plane(1 + number % 3), number).await.unwrap();
        let reader = world.plane(1 + (number + 1) % 3);
        let seen = reader.read_linearizable(|ledger| ledger.numbers.last().copied()).await;
        assert_eq!(seen, Ok(Some(number)));
    }
}

#[tokio::test(start_paused = true)]
async fn no_acknowledged_command_is_lost_when_the_leader_loses_power() {
    for seed in 10..20 {
        let mut world = World::with_voters(3, seed).await;
        let mut acknowledged = Vec::new();
        let mut next = 0;
        for round in 0..4 {
            let leader = world.leader().await;
            let follower = node(leader.0 % 3 + 1);
            for _ in 0..5 {
                put(&world.planes[&follower], next).await.unwrap();
                acknowledged.push(next);
                next += 1;
            }
            let plane = world.planes[&leader].clone();
            let mut doubtful = Box::pin(put(&plane, 1_000 + round));
            // Poll once, so that the proposal is in flight when the power is cut.
            let started = poll_future_once(&mut doubtful).await;
            assert!(started.is_none());
            world.crash(leader).await;
            drop(doubtful);
            world.leader_other_than(&[leader]).await;
            put(&world.planes[&follower], next).await.unwrap();
            acknowledged.push(next);
            next += 1;
            world.start(leader).await.unwrap();
        }
        let numbers = world.converged().await;
        let kept: Vec<u64> = numbers.iter().copied().filter(|number| *number < 1_000).collect();
        assert_eq!(kept, acknowledged, "seed {seed}");
        assert!(numbers.len() <= acknowledged.len() + 4, "nothing twice");
    }
}

/// Polls a future once and returns its output if it is ready.
async fn poll_future_once<F: Future + Unpin>(future: &mut F) -> Option<F::Output> {
    let mut once = std::pin::Pin::new(future);
    std::future::poll_fn(|context| {
        std::task::Poll::Ready(match once.as_mut().poll(context) {
            std::task::Poll::Ready(output) => Some(output),
            std::task::Poll::Pending => None,
        })
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn a_power_cut_of_all_nodes_loses_nothing_acknowledged() {
    for seed in 30..40 {
        let mut world = World::with_voters(3, seed).await;
        for number in 0..12 {
            put(world.plane(1 + number % 3), number).await.unwrap();
        }
        for id in 1..=3 {
            world.disk(node(id)).cut_power();
        }
        for id in 1..=3 {
            world.crash(node(id)).await;
        }
        for id in 1..=3 {
            world.start(node(id)).await.unwrap();
        }
        put(world.plane(1), 12).await.unwrap();
        assert_eq!(world.converged().await, (0..=12).collect::<Vec<u64>>(), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn isolated_leader_acknowledges_nothing() {
    for cut in [Cut::Reset, Cut::Silent] {
        let world = World::with_voters(3, 50).await;
        put(world.plane(1), 0).await.unwrap();
        let old = world.leader().await;
        let old_plane = world.planes[&old].clone();
        world.isolate(old, cut);
        let read = old_plane.read_linearizable(|ledger| ledger.numbers.len()).await;
        assert_eq!(read, Err(ReadError::NotConfirmed), "{cut:?}");
        let other = world.leader_other_than(&[old]).await;
        put(&world.planes[&other], 1).await.unwrap();
        let refused = put(&old_plane, 1_000).await.unwrap_err();
        assert_eq!(refused, ProposeError::NoQuorum, "{cut:?}");
        world.hub.heal();
        until("the old leader follows", || async {
            world.status(old).await.role == Role::Follower
        })
        .await;
        put(&old_plane, 2).await.unwrap();
        assert_eq!(world.converged().await, [0, 1, 2], "{cut:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn in_flight_proposal_has_unknown_outcome_if_leader_is_isolated() {
    let world = World::with_voters(3, 60).await;
    put(world.plane(1), 0).await.unwrap();
    let old = world.leader().await;
    world.isolate(old, Cut::Silent);
    let unknown = put(&world.planes[&old], 1_000).await.unwrap_err();
    assert!(matches!(unknown, ProposeError::OutcomeUnknown { .. }), "{unknown}");
    let other = world.leader_other_than(&[old]).await;
    put(&world.planes[&other], 1).await.unwrap();
    world.hub.heal();
    until("the old leader follows", || async { world.status(old).await.role == Role::Follower })
        .await;
    assert_eq!(world.converged().await, [0, 1], "its entry was replaced");
}

#[tokio::test(start_paused = true)]
async fn isolated_follower_cannot_read_propose_or_depose_the_leader() {
    let world = World::with_voters(3, 70).await;
    put(world.plane(1), 0).await.unwrap();
    let leader = world.leader().await;
    let follower = node(leader.0 % 3 + 1);
    world.isolate(follower, Cut::Reset);
    let plane = world.planes[&follower].clone();
    let refused = put(&plane, 1_000).await.unwrap_err();
    assert!(matches!(refused, ProposeError::NotLeader { .. }), "{refused}");
    let read = plane.read_linearizable(|ledger| ledger.numbers.len()).await;
    assert_eq!(read, Err(ReadError::NotConfirmed));
    assert_eq!(plane.read(|ledger| ledger.numbers.clone()), [0], "the local state is there");
    put(&world.planes[&leader], 1).await.unwrap();
    world.hub.heal();
    put(&plane, 2).await.unwrap();
    assert_eq!(world.converged().await, [0, 1, 2]);
}

#[tokio::test(start_paused = true)]
async fn without_a_majority_nothing_is_proposed() {
    let mut world = World::with_voters(3, 80).await;
    put(world.plane(1), 0).await.unwrap();
    for id in [2, 3] {
        world.crash(node(id)).await;
    }
    let mut steps = tokio::time::interval(Duration::from_millis(500));
    for _ in 0..6 {
        steps.tick().await;
    }
    let refused = put(world.plane(1), 1_000).await.unwrap_err();
    let certain = matches!(refused, ProposeError::NoQuorum | ProposeError::NotLeader { .. });
    assert!(certain, "{refused}");
    for id in [2, 3] {
        world.start(node(id)).await.unwrap();
    }
    put(world.plane(2), 1).await.unwrap();
    assert_eq!(world.converged().await, [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn applied_index_can_be_watched() {
    let world = World::with_voters(3, 90).await;
    let mut applied = world.plane(3).applied();
    let before = *applied.borrow_and_update();
    put(world.plane(1), 7).await.unwrap();
    applied.wait_for(|index| *index > before).await.unwrap();
    assert_eq!(world.plane(3).read(|ledger| ledger.numbers.clone()), [7]);
}

#[tokio::test(start_paused = true)]
async fn calls_to_a_stopped_node_return_the_stop_reason() {
    let world = World::with_voters(1, 95).await;
    let plane = world.plane(1).clone();
    plane.shutdown().await;
    assert_eq!(plane.stopped().await, StopReason::Requested);
    let stopped = ProposeError::Stopped { reason: StopReason::Requested };
    assert_eq!(put(&plane, 1).await, Err(stopped));
    let read = plane.read_linearizable(|ledger| ledger.numbers.len()).await;
    assert_eq!(read, Err(ReadError::Stopped { reason: StopReason::Requested }));
}

/// openraft issue 2080: `bridge` receives the old leader's heartbeats and refuses to vote for `a`
/// or `b`, which need its vote for a majority. The old leader reaches no other node and cannot
/// commit.
#[tokio::test(start_paused = true)]
async fn leader_that_reaches_a_minority_does_not_block_elections() {
    for (seed, cut) in [(300, Cut::Reset), (301, Cut::Silent), (302, Cut::Reset)] {
        let world = World::with_voters(5, seed).await;
        put(world.plane(1), 0).await.unwrap();
        let old = world.leader().await;
        let nodes: Vec<_> = (1..=5).map(node).collect();
        let others: Vec<_> = nodes.iter().copied().filter(|id| *id != old).collect();
        let [a, b, bridge, _alone] = others[..] else { panic!("{others:?}") };
        world.hub.keep_only(&[(old, bridge), (a, b), (a, bridge), (b, bridge)], &nodes, cut);
        let cut_at = Instant::now();
        until("a majority has a leader that commits", || async {
            put(&world.planes[&a], 1).await.is_ok()
        })
        .await;
        let waited = cut_at.elapsed();
        assert!(waited < Duration::from_secs(15), "seed {seed}: {waited:?}");
        world.hub.heal();
        put(&world.planes[&old], 2).await.unwrap();
        let numbers = world.converged().await;
        assert!(numbers.starts_with(&[0, 1]) && numbers.ends_with(&[2]), "{numbers:?}");
    }
}

/// No leader was elected while all nodes were isolated. The old leader has entries that no other
/// node has, so it would not vote for any of them.
#[tokio::test(start_paused = true)]
async fn leader_continues_or_is_replaced_when_its_majority_returns() {
    for seed in 310..314 {
        let world = World::with_voters(3, seed).await;
        put(world.plane(1), 0).await.unwrap();
        let old = world.leader().await;
        let nodes: Vec<_> = (1..=3).map(node).collect();
        world.hub.keep_only(&[], &nodes, Cut::Silent);
        let lost = put(&world.planes[&old], 1).await;
        assert!(lost.is_err(), "{lost:?}");
        // One of the other nodes remains isolated.
        let back = nodes.iter().copied().find(|id| *id != old).unwrap();
        world.hub.keep_only(&[(old, back)], &nodes, Cut::Silent);
        until("two of three commit", || async { put(&world.planes[&back], 2).await.is_ok() }).await;
        world.hub.heal();
        let numbers = world.converged().await;
        assert!(numbers.first() == Some(&0) && numbers.last() == Some(&2), "{numbers:?}");
    }
}
