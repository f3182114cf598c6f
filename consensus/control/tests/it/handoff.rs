//! Tests of the hand-off rules: which node performs each step, which reports are accepted, and how
//! an operator or the watchdog intervenes.

use consensus_control::command::StepReport;
use consensus_control::{
    Command, HandOffCause, Ignored, Refusal, ShardEpoch, Step, WaitsFor, Watchdog,
};
use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;

use crate::world::World;

const SHARD: ShardId = ShardId(0);

/// Builds a three-node cluster in which shard 0 is open on node 1.
fn world() -> World {
    let mut world = World::formed(3, 3);
    if world.owner(0) != Some(NodeId(1)) {
        world.begin_move(0, 1);
        world.settle();
    }
    world
}

fn report(world: &World, node: u64, step: Step) -> StepReport {
    let ShardEpoch { shard, epoch } = world.holding(0);
    StepReport { node: NodeId(node), shard, epoch, step }
}

#[test]
fn a_move_goes_through_its_steps() {
    let mut world = world();
    let before = world.holding(0);
    let revision = world.state.map_revision();
    world.begin_move(0, 2);
    assert_eq!(world.holding(0).epoch, before.epoch.next());
    let turns = [1, 1, 2, 2, 2];
    for (step, turn) in Step::ALL.into_iter().zip(turns) {
        for node in 1..=3 {
            let due = world.state.due_actions(NodeId(node));
            assert_eq!(due.len(), usize::from(node == turn), "{step:?} {node}");
        }
        let action = world.state.due_actions(NodeId(turn)).remove(0);
        assert_eq!((action.step, action.shard), (step, SHARD));
        let closes = if step.is_source_side() { vec![before] } else { vec![] };
        assert_eq!(action.closes, closes);
        assert_eq!(world.state.may_hold(NodeId(1), before), step.is_source_side());
        assert!(world.state.may_hold(NodeId(2), world.holding(0)));
        let done = world.perform(NodeId(turn), &action);
        world.done(done);
    }
    assert!(world.state.shards()[&SHARD].is_open());
    assert!(world.state.map_revision() > revision);
    assert_eq!(world.owner(0), Some(NodeId(2)));
    assert!(world.state.owned_by(NodeId(2)).any(|shard| shard == SHARD));
    assert!(!world.state.owned_by(NodeId(1)).any(|shard| shard == SHARD));
}

#[test]
fn only_reports_for_the_due_step_node_and_epoch_are_accepted() {
    let mut world = world();
    let due = report(&world, 1, Step::Open);
    assert_eq!(world.ignored(Command::ReportStep(due)), Ignored::AlreadyDone, "it is open");
    world.begin_move(0, 2);
    let fence = report(&world, 1, Step::Fence);
    let cases = [
        (StepReport { node: NodeId(2), ..fence }, Ignored::NotItsTurn),
        (StepReport { node: NodeId(77), ..fence }, Ignored::NotItsTurn),
        (StepReport { step: Step::Drain, ..fence }, Ignored::StepAhead),
        (StepReport { step: Step::Open, ..fence }, Ignored::StepAhead),
        (StepReport { epoch: Epoch(fence.epoch.0 - 1), ..fence }, Ignored::EpochPassed),
        (StepReport { epoch: fence.epoch.next(), ..fence }, Ignored::EpochUnknown),
        (StepReport { shard: ShardId(99), ..fence }, Ignored::EpochPassed),
    ];
    for (report, reason) in cases {
        assert_eq!(world.ignored(Command::ReportStep(report)), reason, "{report:?}");
    }
    world.done(Command::ReportStep(fence));
    assert_eq!(world.ignored(Command::ReportStep(fence)), Ignored::AlreadyDone);
    world.settle();
}

#[test]
fn move_is_validated_when_applied() {
    let mut world = world();
    let holding = world.holding(0);
    let stale = ShardEpoch { epoch: Epoch(0), ..holding };
    let unknown = ShardEpoch { shard: ShardId(99), ..holding };
    let to = |holding, node| Command::MoveShard { holding, to: NodeId(node) };
    let current = holding.epoch;
    let cases = [
        (to(stale, 2), Refusal::EpochMoved { shard: SHARD, current }),
        (to(unknown, 2), Refusal::ShardUnknown { shard: ShardId(99) }),
        (to(holding, 9), Refusal::NodeUnknown { node: NodeId(9) }),
        (to(holding, 1), Refusal::NoChange { shard: SHARD }),
        (Command::CancelMove(holding), Refusal::NoChange { shard: SHARD }),
        (Command::SkipSource(holding), Refusal::NoChange { shard: SHARD }),
    ];
    for (command, refusal) in cases {
        assert_eq!(world.refusal(command.clone()), refusal, "{command:?}");
    }
    world.lease_over(NodeId(2));
    assert_eq!(world.refusal(to(holding, 2)), Refusal::NodeNotUp { node: NodeId(2) });
}

#[test]
fn move_can_be_cancelled_until_the_source_releases_the_shard() {
    for step in [Step::Fence, Step::Drain] {
        let mut world = world();
        world.begin_move(0, 2);
        while world.step(0) != Some(step) {
            world.done(Command::ReportStep(report(&world, 1, Step::Fence)));
        }
        world.done(Command::CancelMove(world.holding(0)));
        assert_eq!(world.owner(0), Some(NodeId(1)));
        let again = Command::CancelMove(world.holding(0));
        assert_eq!(world.refusal(again), Refusal::NoChange { shard: SHARD });
        world.settle();
        assert_eq!(world.owner(0), Some(NodeId(1)));
    }
    let mut world = world();
    world.begin_move(0, 2);
    world.act(NodeId(1));
    world.act(NodeId(1));
    let late = Command::CancelMove(world.holding(0));
    let refusal = Refusal::StepPassed { shard: SHARD, step: Step::Claim };
    assert_eq!(world.refusal(late), refusal);
}

#[test]
fn a_moving_shard_can_be_given_to_another_node() {
    for rounds in 0..5 {
        let mut world = world();
        world.begin_move(0, 2);
        for turn in [1, 1, 2, 2].iter().take(rounds) {
            world.act(NodeId(*turn));
        }
        let old = world.holding(0);
        world.begin_move(0, 3);
        assert!(!world.state.may_hold(NodeId(2), old));
        let stale = Command::ReportStep(StepReport {
            node: NodeId(2),
            shard: SHARD,
            epoch: old.epoch,
            step: Step::Open,
        });
        assert_eq!(world.ignored(stale), Ignored::EpochPassed);
        world.settle();
        assert_eq!(world.owner(0), Some(NodeId(3)));
    }
}

#[test]
fn watchdog_reports_stuck_hand_offs_and_its_remedy_unblocks_them() {
    const PATIENCE_MS: u64 = 5_000;
    for step in Step::ALL {
        let mut world = world();
        world.begin_move(0, 2);
        for turn in [1, 1, 2, 2] {
            if world.step(0) != Some(step) {
                world.act(NodeId(turn));
            }
        }
        let paused = world.state.waiting_shards().next().unwrap();
        let node = NodeId(if step.is_source_side() { 1 } else { 2 });
        assert_eq!(
            (paused.why, paused.waits_for),
            (HandOffCause::Moved, WaitsFor::Node { node, step })
        );
        let mut watchdog = Watchdog::default();
        assert_eq!(watchdog.find_overdue(&world.state, 100), []);
        assert_eq!(watchdog.find_overdue(&world.state, 100 + PATIENCE_MS), []);
        let overdue = watchdog.find_overdue(&world.state, 101 + PATIENCE_MS).remove(0);
        assert_eq!((overdue.waited_ms, overdue.paused), (5_001, paused));
        let late_ms = 10 * PATIENCE_MS;
        assert_eq!(
            Watchdog::default().find_overdue(&world.state, late_ms),
            [],
            "a new leader is patient"
        );
        world.done(overdue.remedy.unwrap());
        if step.is_source_side() {
            assert_eq!(world.step(0), Some(Step::Claim));
        } else {
            let record = &world.state.shards()[&SHARD];
            let hand_off = record.hand_off.as_ref().unwrap();
            assert_eq!((record.owner, hand_off.taken_from), (None, Some(NodeId(2))));
            assert_eq!(hand_off.failures, 1);
            let paused = world.state.waiting_shards().next().unwrap();
            assert_eq!(paused.waits_for, WaitsFor::Owner);
            assert_eq!(
                watchdog.find_overdue(&world.state, late_ms),
                [],
                "it waits for something else"
            );
            let late = watchdog.find_overdue(&world.state, 2 * late_ms);
            assert_eq!(late[0].remedy, None);
        }
        world.settle();
    }
}

/// A move proposed by a node whose clock is wrong by years must not become overdue early or late.
#[test]
fn the_watchdog_does_not_compare_the_clocks_of_machines_time_1() {
    for clock in [i64::MIN, 0, i64::MAX] {
        let mut world = world();
        let at = Timestamp::from_unix_micros(clock);
        let moved = Command::MoveShard { holding: world.holding(0), to: NodeId(2) };
        assert!(world.propose_at(moved, at).is_done());
        let paused = world.state.waiting_shards().next().unwrap();
        assert_eq!(paused.step_since, at);
        let mut watchdog = Watchdog::default();
        assert_eq!(watchdog.find_overdue(&world.state, 7), [], "{clock}");
        let overdue = watchdog.find_overdue(&world.state, 5_008).remove(0);
        assert_eq!(overdue.remedy, Some(Command::SkipSource(paused.holding)), "{clock}");
    }
}

#[test]
fn owner_can_release_an_open_shard() {
    let mut world = world();
    world.done(Command::ReleaseShard(world.holding(0)));
    let again = Command::ReleaseShard(world.holding(0));
    assert_eq!(world.refusal(again), Refusal::NoChange { shard: SHARD });
    world.begin_move(0, 1);
    world.settle();
    world.begin_move(0, 2);
    let early = Command::ReleaseShard(world.holding(0));
    let refusal = Refusal::StepAhead { shard: SHARD, step: Step::Fence };
    assert_eq!(world.refusal(early), refusal);
}

#[test]
fn higher_epoch_in_the_store_raises_the_planned_epoch() {
    let mut world = world();
    world.begin_move(0, 2);
    world.act(NodeId(1));
    let raise = |world: &World, node: u64, stored: u64| Command::RaiseEpoch {
        node: NodeId(node),
        holding: world.holding(0),
        stored: Epoch(stored),
    };
    let early = raise(&world, 2, 500);
    assert_eq!(world.ignored(early), Ignored::StepAhead);
    world.act(NodeId(1));
    let cases = [(1, 500, Some(Ignored::NotItsTurn)), (2, 0, None), (2, u64::MAX, None)];
    for (node, stored, ignored) in cases {
        let command = raise(&world, node, stored);
        match ignored {
            Some(reason) => assert_eq!(world.ignored(command), reason),
            None => drop(world.refusal(command)),
        }
    }
    let command = raise(&world, 2, 500);
    world.done(command.clone());
    assert_eq!(world.holding(0).epoch, Epoch(501));
    assert_eq!(world.ignored(command), Ignored::EpochPassed);
    world.settle();
    assert_eq!(world.owners[&SHARD], (Epoch(501), NodeId(2)));
    let late = raise(&world, 2, 900);
    assert_eq!(world.ignored(late), Ignored::AlreadyDone);
}
