//! Commands that change a shard's owner or advance its hand-off.

use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;

use super::{DecisionContext, DecisionResult, Declined, done, shard_changed};
use crate::command::StepReport;
use crate::event::{CommandReply, Event, ShardChange};
use crate::limits::EPOCH_TAKEN_OVER_MAX;
use crate::node::Node;
use crate::refusal::{Ignored, Refusal};
use crate::shard::{HandOff, HandOffCause, Shard, ShardEpoch, Step};

fn accept_shard_change(shard: ShardId, change: ShardChange, record: Shard) -> DecisionResult {
    let answer = CommandReply::Shard(ShardEpoch { shard, epoch: record.epoch });
    done(answer, vec![shard_changed(shard, change, record)])
}

/// Looks up a shard and its hand-off, and checks that it is in the epoch that the command expects.
fn hand_off<'a>(
    scene: DecisionContext<'a>,
    holding: ShardEpoch,
) -> Result<(&'a Shard, &'a HandOff), Refusal> {
    let record = scene.shard(holding)?;
    let shard = holding.shard;
    let hand_off = record.hand_off.as_ref().ok_or(Refusal::NoChange { shard })?;
    Ok((record, hand_off))
}

pub(super) fn assign_owner(
    scene: DecisionContext<'_>,
    holding: ShardEpoch,
    to: NodeId,
) -> DecisionResult {
    let shard = holding.shard;
    let record = scene.shard(holding)?;
    if !scene.node(to)?.may_get_shards() {
        return Err(Refusal::NodeNotUp { node: to }.into());
    }
    if record.owner == Some(to) {
        return Err(Refusal::NoChange { shard }.into());
    }
    let why = record.hand_off.as_ref().filter(|_| record.owner.is_none());
    let why = why.map_or(HandOffCause::Moved, |hand_off| hand_off.why);
    accept_shard_change(shard, ShardChange::Given, record.with_new_owner(to, shard, why, scene.at))
}

pub(super) fn cancel(scene: DecisionContext<'_>, holding: ShardEpoch) -> DecisionResult {
    let shard = holding.shard;
    let (record, hand_off) = hand_off(scene, holding)?;
    let Some(source) = &hand_off.source else {
        return Err(Refusal::StepPassed { shard, step: hand_off.step }.into());
    };
    if record.owner == Some(source.node) {
        return Err(Refusal::NoChange { shard }.into());
    }
    let record = record.with_new_owner(source.node, shard, HandOffCause::MoveCancelled, scene.at);
    accept_shard_change(shard, ShardChange::Given, record)
}

pub(super) fn skip_source(scene: DecisionContext<'_>, holding: ShardEpoch) -> DecisionResult {
    let shard = holding.shard;
    let (record, hand_off) = hand_off(scene, holding)?;
    if hand_off.source.is_none() {
        return Err(Refusal::StepPassed { shard, step: hand_off.step }.into());
    }
    accept_shard_change(shard, ShardChange::SourceSkipped, record.without_source(scene.at))
}

pub(super) fn release(scene: DecisionContext<'_>, holding: ShardEpoch) -> DecisionResult {
    let shard = holding.shard;
    let record = scene.shard(holding)?;
    if record.owner.is_none() {
        return Err(Refusal::NoChange { shard }.into());
    }
    match &record.hand_off {
        Some(hand_off) if hand_off.step.is_source_side() => {
            Err(Refusal::StepAhead { shard, step: hand_off.step }.into())
        }
        Some(_) | None => {
            let record = record.without_owner(HandOffCause::Released, scene.at);
            accept_shard_change(shard, ShardChange::Released, record)
        }
    }
}

/// Applies a step report. The report is only valid if it is for the step that is due, in the
/// shard's current epoch, and from the node responsible for that step. Late or early reports, and
/// reports from other nodes, have no effect.
pub(super) fn report(scene: DecisionContext<'_>, report: StepReport) -> DecisionResult {
    let shard = report.shard;
    let record = shard_in_epoch(scene, shard, report.epoch)?;
    let hand_off = record.hand_off.as_ref().ok_or(Ignored::AlreadyDone)?;
    if report.step < hand_off.step {
        return Err(Ignored::AlreadyDone.into());
    }
    let is_tied = report.step == Step::Claim && hand_off.waits_for.is_some();
    if report.step > hand_off.step || is_tied {
        return Err(Ignored::StepAhead.into());
    }
    if record.responsible_node() != Some(report.node) {
        return Err(Ignored::NotItsTurn.into());
    }
    let stepped = record.with_step_completed(scene.at);
    let change =
        if stepped.is_open() { ShardChange::Opened } else { ShardChange::Stepped(report.step) };
    let mut events = vec![shard_changed(shard, change, stepped)];
    if report.step == Step::Claim {
        events.extend(unblock_waiting_shard(scene, hand_off));
    }
    done(CommandReply::Shard(ShardEpoch { shard, epoch: report.epoch }), events)
}

fn unblock_waiting_shard(scene: DecisionContext<'_>, hand_off: &HandOff) -> Option<Event> {
    let waiting = hand_off.frees?;
    let record = scene.state.shards.get(waiting)?.with_wait_cleared(scene.at);
    Some(shard_changed(waiting, ShardChange::Freed, record))
}

/// Looks up a shard and checks that it is in the given epoch. If not, the command is ignored rather
/// than rejected.
fn shard_in_epoch<'a>(
    scene: DecisionContext<'a>,
    shard: ShardId,
    epoch: Epoch,
) -> Result<&'a Shard, Declined> {
    let record = scene.state.shards.get(shard).ok_or(Ignored::EpochPassed)?;
    if epoch < record.epoch {
        return Err(Ignored::EpochPassed.into());
    }
    if epoch > record.epoch {
        return Err(Ignored::EpochUnknown.into());
    }
    Ok(record)
}

/// Handles a claim that found a higher epoch in the store, which happens when a new cluster was
/// formed on an existing store. The claiming node is assigned an epoch above the stored one.
pub(super) fn raise_epoch(
    scene: DecisionContext<'_>,
    node: NodeId,
    holding: ShardEpoch,
    stored: Epoch,
) -> DecisionResult {
    let ShardEpoch { shard, epoch } = holding;
    let record = shard_in_epoch(scene, shard, epoch)?;
    let hand_off = record.hand_off.as_ref().ok_or(Ignored::AlreadyDone)?;
    if hand_off.step > Step::Claim {
        return Err(Ignored::AlreadyDone.into());
    }
    if hand_off.step < Step::Claim || hand_off.waits_for.is_some() {
        return Err(Ignored::StepAhead.into());
    }
    if record.owner != Some(node) || !scene.state.nodes.get(&node).is_some_and(Node::is_alive) {
        return Err(Ignored::NotItsTurn.into());
    }
    if stored < epoch {
        return Err(Refusal::NoChange { shard }.into());
    }
    if stored.0 > EPOCH_TAKEN_OVER_MAX {
        return Err(Refusal::EpochImplausible.into());
    }
    let raised = Shard { epoch: stored, ..record.clone() };
    let record = raised.with_new_owner(node, shard, HandOffCause::EpochRaised, scene.at);
    accept_shard_change(shard, ShardChange::Given, record)
}
