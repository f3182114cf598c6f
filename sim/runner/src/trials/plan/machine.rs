//! A simulated node. It acts on the last shard placement plan that it received and keeps its shards
//! until notified otherwise, so it can be a zombie: an owner that has been replaced without knowing
//! it.

use std::collections::BTreeMap;
use std::rc::Rc;

use consensus_control::command::{AuditHeadChange, NodeStart};
use consensus_control::{Blob, Command, ControlState, Digest32, Drain, DueStep, ShardEpoch, Step};
use schema_types::cluster::{Epoch, HashRange, NodeId};
use schema_types::ids::ShardId;

use super::PlannedCluster;

/// Interval between lease renewals, in milliseconds.
const RENEW_MS: u64 = 300;
/// Minimum delay between a process exit and its restart, in milliseconds.
const START_MS: u64 = 200;

/// A shard that a node is serving or releasing.
#[derive(Debug, Clone, Copy)]
pub(super) struct HeldShard {
    pub(super) epoch: Epoch,
    pub(super) range: HashRange,
}

pub(super) struct TrialNode {
    number: u64,
    /// Whether the node runs the previous release.
    pub(super) is_old: bool,
    /// Whether the node's process is running.
    is_running: bool,
    starts_at_ms: u64,
    pub(super) frozen_until_ms: u64,
    /// The time until which the node cannot reach the store.
    pub(super) cut_off_until_ms: u64,
    /// The time until which the node is alive but does no work for its shards.
    pub(super) idle_until_ms: u64,
    pub(super) incarnation: u64,
    pub(super) lease_counter: u64,
    pub(super) renewals: u64,
    /// The last time at which the node had a fault, or had not yet renewed its lease after one.
    pub(super) unwell_at_ms: u64,
    has_renewed: bool,
    pub(super) held: BTreeMap<ShardId, HeldShard>,
    /// The last plan that the node received.
    heard: Rc<ControlState>,
}

impl TrialNode {
    pub(super) fn new(number: u64, is_old: bool) -> Self {
        Self {
            number,
            is_old,
            is_running: false,
            starts_at_ms: 0,
            frozen_until_ms: 0,
            cut_off_until_ms: 0,
            idle_until_ms: 0,
            incarnation: 0,
            lease_counter: 0,
            renewals: 0,
            unwell_at_ms: 0,
            has_renewed: false,
            held: BTreeMap::new(),
            heard: Rc::default(),
        }
    }

    pub(super) fn heal(&mut self, now_ms: u64) {
        (self.frozen_until_ms, self.cut_off_until_ms, self.idle_until_ms) = (0, 0, 0);
        self.starts_at_ms = self.starts_at_ms.min(now_ms);
    }

    /// Fails the node permanently, optionally after it has acquired the lease for a new incarnation
    /// that it never announced.
    pub(super) fn fail_permanently(&mut self, is_starting: bool) {
        self.incarnation += u64::from(is_starting);
        self.lease_counter += u64::from(is_starting);
        self.is_running = false;
        self.held.clear();
        self.starts_at_ms = u64::MAX;
    }

    /// Returns whether the process is running and not frozen.
    pub(super) const fn is_awake(&self, now_ms: u64) -> bool {
        self.is_running && self.frozen_until_ms <= now_ms
    }

    pub(super) const fn reaches_store(&self, now_ms: u64) -> bool {
        self.is_awake(now_ms) && self.cut_off_until_ms <= now_ms
    }

    const fn works(&self, now_ms: u64) -> bool {
        self.reaches_store(now_ms) && self.idle_until_ms <= now_ms
    }
}

impl PlannedCluster {
    pub(super) fn holding(&self, shard: ShardId) -> Option<ShardEpoch> {
        let epoch = self.state.shards().get(&shard)?.epoch;
        Some(ShardEpoch { shard, epoch })
    }

    /// Stops the process. A graceful stop sends reports, which may arrive after the next start.
    pub(super) fn end_process(&mut self, node: NodeId, until_ms: u64, in_order: bool) {
        let now_ms = self.now_ms;
        let Some(machine) = self.machines.get_mut(&node) else { return };
        let (incarnation, says_so) = (machine.incarnation, in_order && machine.is_awake(now_ms));
        machine.is_running = false;
        machine.held.clear();
        machine.unwell_at_ms = now_ms;
        machine.starts_at_ms = until_ms.max(now_ms + START_MS);
        if says_so {
            let (drain, run) = (Drain::ForRestart, Some(incarnation));
            self.report(Command::DrainNode { node, drain, incarnation: run });
            self.report(Command::StopNode { node, incarnation });
        }
    }

    /// Runs one step of a node.
    pub(super) fn act(&mut self, node: NodeId) {
        let (now_ms, does_store_take) = (self.now_ms, self.rows.stands_until_ms <= self.now_ms);
        let hears = self.rng.below(4) > 0;
        let Some(machine) = self.machines.get_mut(&node) else { return };
        if !machine.is_running {
            machine.unwell_at_ms = now_ms;
            if machine.starts_at_ms <= now_ms && does_store_take {
                self.start_process(node);
            }
            return;
        }
        machine.has_renewed &= machine.works(now_ms);
        if !machine.has_renewed {
            machine.unwell_at_ms = now_ms;
        }
        if !machine.is_awake(now_ms) {
            return;
        }
        if hears {
            machine.heard = Rc::clone(&self.state);
        }
        let is_turn =
            (now_ms / super::STEP_MS + machine.number).is_multiple_of(RENEW_MS / super::STEP_MS);
        if is_turn && does_store_take && machine.reaches_store(now_ms) {
            machine.lease_counter += 1;
            machine.renewals += 1;
            machine.has_renewed = true;
        }
        if machine.works(now_ms) {
            self.work(node);
        }
    }

    fn start_process(&mut self, node: NodeId) {
        let is_upgraded = self.rng.below(2) == 0;
        let Some(machine) = self.machines.get_mut(&node) else { return };
        machine.is_old &= !is_upgraded;
        let spec = super::spec(machine.number, machine.is_old);
        if self.state.first_missing_feature(&spec).is_some() {
            // The node's release lacks a feature that the cluster has activated. The node sees this
            // in the log and exits before acquiring its lease.
            machine.starts_at_ms = self.now_ms + START_MS;
            return;
        }
        machine.is_running = true;
        machine.incarnation += 1;
        machine.lease_counter += 1;
        machine.renewals = 0;
        machine.heard = Rc::clone(&self.state);
        let (incarnation, lease_counter) = (machine.incarnation, machine.lease_counter);
        let start = NodeStart { node, incarnation, lease_counter, spec };
        self.propose(Command::StartNode(start));
    }

    /// Releases the shards that the node may no longer hold, and performs the steps due according
    /// to its last plan.
    fn work(&mut self, node: NodeId) {
        let Some(machine) = self.machines.get_mut(&node) else { return };
        let heard = Rc::clone(&machine.heard);
        machine.held.retain(|shard, held| {
            heard.may_hold(node, ShardEpoch { shard: *shard, epoch: held.epoch })
        });
        for action in heard.due_actions(node) {
            if self.rng.below(3) == 0 {
                continue;
            }
            if let Some(report) = self.perform(node, &action) {
                self.report(report);
            }
        }
        self.anchor(node);
    }

    /// Delivers a node's report to the control plane immediately, late, twice or never.
    fn report(&mut self, report: Command) {
        let arrives_at_ms = self.now_ms + self.rng.below(3_000);
        match self.rng.below(16) {
            0 => {}
            1 => self.late.push((arrives_at_ms, report)),
            2 | 3 => {
                self.late.push((arrives_at_ms, report.clone()));
                self.propose(report);
            }
            _ => {
                self.propose(report);
            }
        }
    }

    /// Performs a [`DueStep`] and returns the report to send.
    fn perform(&mut self, node: NodeId, action: &DueStep) -> Option<Command> {
        let holding = ShardEpoch { shard: action.shard, epoch: action.epoch };
        let machine = self.machines.get_mut(&node)?;
        match action.step {
            Step::Fence => {}
            Step::Drain => {
                machine.held.retain(|shard, held| {
                    !action.closes.contains(&ShardEpoch { shard: *shard, epoch: held.epoch })
                });
            }
            Step::Claim => return self.claim(node, action),
            Step::Load | Step::Open => {
                let holds = machine.held.get(&action.shard);
                if holds.is_none_or(|held| held.epoch != action.epoch) {
                    return Some(Command::ReleaseShard(holding));
                }
            }
        }
        Some(action.done_by(node))
    }

    fn claim(&mut self, node: NodeId, action: &DueStep) -> Option<Command> {
        let DueStep { shard, epoch, range, .. } = *action;
        if self.rows.stands_until_ms > self.now_ms {
            return None;
        }
        let rows: Vec<ShardId> = std::iter::once(shard).chain(action.retires).collect();
        let stored = rows.iter().filter_map(|row| self.rows.owners.get(row)).copied().max();
        if let Some((stored, owner)) = stored
            && (stored > epoch || (stored == epoch && owner != node))
        {
            let holding = ShardEpoch { shard, epoch };
            return Some(Command::RaiseEpoch { node, holding, stored });
        }
        for row in rows {
            self.rows.owners.insert(row, (epoch, node));
        }
        self.rows.records.entry(shard).or_default();
        let others = self.machines.iter().filter(|(other, machine)| {
            **other != node && self.now_ms > machine.unwell_at_ms + super::STEP_MS
        });
        let held = others.flat_map(|(_, machine)| &machine.held);
        let held: Vec<ShardEpoch> = held
            .filter(|(_, held)| held.range.overlaps(range))
            .map(|(shard, held)| ShardEpoch { shard: *shard, epoch: held.epoch })
            .collect();
        self.watch.check_claim(shard, &held);
        if let Some(machine) = self.machines.get_mut(&node) {
            machine.held.insert(shard, HeldShard { epoch, range });
        }
        self.check_exclusive();
        Some(action.done_by(node))
    }

    /// Checks that the store would never accept commits for the same entity hash from two nodes,
    /// including stale owners (OWN-1).
    fn check_exclusive(&mut self) {
        let owners = &self.rows.owners;
        let valid = self.machines.iter().flat_map(|(node, machine)| {
            let held = machine.held.iter();
            held.filter(|(shard, held)| owners.get(shard) == Some(&(held.epoch, *node)))
        });
        let mut valid: Vec<(ShardId, HashRange)> =
            valid.map(|(shard, held)| (*shard, held.range)).collect();
        valid.sort_by_key(|(_, range)| *range);
        for pair in valid.windows(2) {
            if pair[0].1.overlaps(pair[1].1) {
                let (one, other) = (pair[0].0.0, pair[1].0.0);
                let found =
                    format!("shards {one} and {other} accept commits for the same patients");
                self.watch.broken.push(found);
            }
        }
    }

    /// Reports the current or a slightly outdated size of a shard's audit log to the control plane.
    fn anchor(&mut self, node: NodeId) {
        let Some(machine) = self.machines.get(&node) else { return };
        let held: Vec<ShardEpoch> = (machine.held.iter())
            .map(|(shard, held)| ShardEpoch { shard: *shard, epoch: held.epoch })
            .collect();
        let Some(holding) = self.pick(&held).filter(|_| self.rng.below(20) == 0) else { return };
        let is_owner = self.rows.owners.get(&holding.shard) == Some(&(holding.epoch, node));
        let records = self.rows.records.entry(holding.shard).or_default();
        if is_owner {
            *records += 1 + self.rng.below(9);
        }
        let size = *records;
        let mut root = [0; 32];
        root[..8].copy_from_slice(&size.to_be_bytes());
        let root: Digest32 = consensus_control::bytes::Fixed(root);
        let signed = Blob(Vec::new());
        let anchor =
            Command::AnchorAuditHead(AuditHeadChange { node, holding, size, root, signed });
        self.report(anchor);
    }
}
