//! The shard record and its hand-off transitions, each a pure function from one record to the next.
//! `decide` checks whether a transition is allowed.
//!
//! A shard is either open or in a hand-off, which records the next step and the node responsible
//! for it. The source (the previous owner) performs fence and drain; the new owner performs claim,
//! load and open. Each new owner gets its own epoch, so stale reports can be distinguished from
//! current ones.

use schema_types::cluster::{Epoch, HashRange, NodeId};
use schema_types::ids::ShardId;
use schema_types::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::stored;

/// A step of a hand-off. The variants are in execution order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Step {
    /// The source stops accepting new work for the shard. Callers wait at the node that received
    /// their request.
    Fence,
    /// The source finishes its work in progress: commits complete, responses are sent and actors
    /// stop.
    Drain,
    /// The new owner writes its epoch to `own/{shard}` by compare-and-set (OWN-1).
    Claim,
    /// The new owner reads the data that the shard needs before it can serve requests.
    Load,
    /// The new owner starts accepting work.
    Open,
}

impl Step {
    /// Every step in order.
    pub const ALL: [Self; 5] = [Self::Fence, Self::Drain, Self::Claim, Self::Load, Self::Open];

    /// Returns the lower-case name, for tables and metric labels.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Fence => "fence",
            Self::Drain => "drain",
            Self::Claim => "claim",
            Self::Load => "load",
            Self::Open => "open",
        }
    }

    /// Returns whether the source performs this step.
    #[must_use]
    pub const fn is_source_side(self) -> bool {
        matches!(self, Self::Fence | Self::Drain)
    }
}

/// The reason why a shard is not open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum HandOffCause {
    /// The cluster was just formed.
    Formed,
    /// The shard is moving to another node.
    Moved,
    /// The move was cancelled, and the shard is returning to its previous owner.
    MoveCancelled,
    /// The shard is one half of a split.
    Split,
    /// The shard is the result of a merge.
    Merged,
    /// The owner has stopped or its lease has expired.
    OwnerDown,
    /// The owner restarted and must claim the shard again.
    OwnerRestarted,
    /// The owner made no progress and was removed, or gave the shard up.
    Released,
    /// The store contained a higher epoch than the control plane had assigned.
    EpochRaised,
}

impl HandOffCause {
    /// Returns a stable code, for tables and metric labels.
    #[must_use]
    pub const fn code(self) -> &'static str {
        match self {
            Self::Formed => "cluster-formed",
            Self::Moved => "moved",
            Self::MoveCancelled => "move-cancelled",
            Self::Split => "split",
            Self::Merged => "merged",
            Self::OwnerDown => "owner-down",
            Self::OwnerRestarted => "owner-restarted",
            Self::Released => "released",
            Self::EpochRaised => "epoch-raised",
        }
    }
}

/// A shard together with an ownership epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ShardEpoch {
    /// The shard's id.
    #[serde(with = "stored")]
    pub shard: ShardId,
    /// The ownership epoch.
    #[serde(with = "stored")]
    pub epoch: Epoch,
}

/// The previous owner in a hand-off, and the shards that it must release.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleasingOwner {
    /// The node that has been serving the shards.
    #[serde(with = "stored")]
    pub node: NodeId,
    /// The shards to release: one, or two for a merge.
    pub closes: Vec<ShardEpoch>,
}

/// The progress of a shard towards being open.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandOff {
    /// The step that is due.
    pub step: Step,
    /// The previous owner, which performs fence and drain. Only set during those steps, and cleared
    /// if that node fails.
    pub source: Option<ReleasingOwner>,
    /// The shard that was merged into this one. The claim also writes the new epoch to that shard's
    /// `own/{shard}` row, so that the store rejects its previous owner from then on.
    #[serde(with = "stored")]
    pub retires: Option<ShardId>,
    /// The shard that this one was split from, set until that shard is claimed. Only that claim
    /// makes the store reject the old owner of this range, so this shard cannot be claimed before
    /// it.
    #[serde(with = "stored")]
    pub waits_for: Option<ShardId>,
    /// The upper half of a split, which waits for this shard to be claimed.
    #[serde(with = "stored")]
    pub frees: Option<ShardId>,
    /// The shard that covered part of this range before a split or merge, set until this shard is
    /// claimed. Data keyed by shard rather than by hash, such as timers, is transferred from it.
    #[serde(with = "stored")]
    pub inherits: Option<ShardId>,
    /// The owner that the shard was last removed from, which the planner should avoid.
    #[serde(with = "stored")]
    pub taken_from: Option<NodeId>,
    /// The number of assigned owners that failed to open the shard.
    pub failures: u32,
    /// The cause of the hand-off.
    pub why: HandOffCause,
    /// When the hand-off started, by the proposer's clock. Used for display and to distinguish
    /// successive waits, never for decisions (TIME-1).
    #[serde(with = "stored")]
    pub since: Timestamp,
    /// When the current step became due, by the proposer's clock.
    #[serde(with = "stored")]
    pub step_since: Timestamp,
}

/// A shard's record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    /// The shard's hash range.
    #[serde(with = "stored")]
    pub range: HashRange,
    /// The latest assigned epoch.
    #[serde(with = "stored")]
    pub epoch: Epoch,
    /// The owner in that epoch; `None` while no node is available.
    #[serde(with = "stored")]
    pub owner: Option<NodeId>,
    /// The hand-off in progress, or `None` if the shard is open.
    pub hand_off: Option<HandOff>,
}

impl HandOff {
    pub(crate) fn begin(step: Step, why: HandOffCause, at: Timestamp) -> Self {
        Self {
            step,
            source: None,
            retires: None,
            waits_for: None,
            frees: None,
            inherits: None,
            taken_from: None,
            failures: 0,
            why,
            since: at,
            step_since: at,
        }
    }
}

impl Shard {
    /// Creates a shard that has no owner yet.
    pub(crate) fn unowned(range: HashRange, epoch: Epoch, at: Timestamp) -> Self {
        let hand_off = Some(HandOff::begin(Step::Claim, HandOffCause::Formed, at));
        Self { range, epoch, owner: None, hand_off }
    }

    /// Returns whether the owner is serving the shard.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.hand_off.is_none()
    }

    /// Returns the node responsible for the next hand-off step.
    #[must_use]
    pub fn responsible_node(&self) -> Option<NodeId> {
        let hand_off = self.hand_off.as_ref()?;
        match &hand_off.source {
            Some(source) => Some(source.node),
            None => self.owner,
        }
    }

    /// Returns the previous owner, if it is still serving or releasing the shard.
    #[must_use]
    pub fn source(&self) -> Option<&ReleasingOwner> {
        self.hand_off.as_ref()?.source.as_ref()
    }

    /// Returns the current hand-off with an updated cause, or a new hand-off that starts by fencing
    /// the owner.
    fn continue_or_start_hand_off(
        &self,
        shard: ShardId,
        why: HandOffCause,
        at: Timestamp,
    ) -> HandOff {
        if let Some(hand_off) = &self.hand_off {
            return HandOff { why, step_since: at, ..hand_off.clone() };
        }
        let mut hand_off = HandOff::begin(Step::Fence, why, at);
        let closes = vec![ShardEpoch { shard, epoch: self.epoch }];
        hand_off.source = self.owner.map(|node| ReleasingOwner { node, closes });
        if hand_off.source.is_none() {
            hand_off.step = Step::Claim;
        }
        hand_off
    }

    /// Returns the record with a new owner in a new epoch. A source that has not yet released the
    /// shard must still do so.
    pub(crate) fn with_new_owner(
        &self,
        node: NodeId,
        shard: ShardId,
        why: HandOffCause,
        at: Timestamp,
    ) -> Self {
        let mut hand_off = self.continue_or_start_hand_off(shard, why, at);
        hand_off.step = hand_off.step.min(Step::Claim);
        let epoch = self.epoch.next();
        Self { range: self.range, epoch, owner: Some(node), hand_off: Some(hand_off) }
    }

    /// Returns the record without an owner. Only valid if the source has released the shard or has
    /// failed.
    pub(crate) fn without_owner(&self, why: HandOffCause, at: Timestamp) -> Self {
        let begun = HandOff::begin(Step::Claim, why, at);
        let mut hand_off = self.hand_off.clone().unwrap_or(begun);
        if self.owner.is_some() {
            hand_off.taken_from = self.owner;
            hand_off.failures = hand_off.failures.saturating_add(1);
        }
        let hand_off = HandOff { step: Step::Claim, source: None, why, step_since: at, ..hand_off };
        Self { range: self.range, epoch: self.epoch, owner: None, hand_off: Some(hand_off) }
    }

    /// Returns the record with the source's remaining steps skipped. This is safe because the store
    /// rejects the source's commits after the new owner's claim.
    pub(crate) fn without_source(&self, at: Timestamp) -> Self {
        let mut shard = self.clone();
        if let Some(hand_off) = &mut shard.hand_off
            && hand_off.step.is_source_side()
        {
            hand_off.source = None;
            hand_off.step = Step::Claim;
            hand_off.step_since = at;
        }
        shard
    }

    /// Returns the record after the current step has been completed.
    pub(crate) fn with_step_completed(&self, at: Timestamp) -> Self {
        let mut shard = self.clone();
        let Some(hand_off) = &mut shard.hand_off else { return shard };
        hand_off.step_since = at;
        match hand_off.step {
            Step::Fence => hand_off.step = Step::Drain,
            Step::Drain => {
                hand_off.step = Step::Claim;
                hand_off.source = None;
            }
            Step::Claim => {
                hand_off.step = Step::Load;
                hand_off.retires = None;
                hand_off.frees = None;
                hand_off.inherits = None;
            }
            Step::Load => hand_off.step = Step::Open,
            Step::Open => shard.hand_off = None,
        }
        shard
    }

    /// Returns the record after the shard that it was split from has been claimed.
    pub(crate) fn with_wait_cleared(&self, at: Timestamp) -> Self {
        let mut shard = self.clone();
        if let Some(hand_off) = &mut shard.hand_off {
            hand_off.waits_for = None;
            hand_off.step_since = at;
        }
        shard
    }

    /// Checks the record's internal invariants and describes the first violation, if any.
    pub(crate) fn invariant_violation(&self) -> Option<&'static str> {
        let Some(hand_off) = &self.hand_off else {
            return self.owner.is_none().then_some("open without an owner");
        };
        let before_claim = hand_off.step <= Step::Claim;
        let binds = [hand_off.retires, hand_off.waits_for, hand_off.frees, hand_off.inherits];
        if hand_off.source.is_some() != hand_off.step.is_source_side() {
            return Some("a source must be set during fence and drain, and only then");
        }
        if self.owner.is_none() && hand_off.step != Step::Claim {
            return Some("a step is due but the shard has no owner");
        }
        if !before_claim && binds.iter().any(Option::is_some) {
            return Some("claimed but still linked to another shard");
        }
        None
    }
}
