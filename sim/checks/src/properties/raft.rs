//! Raft safety (OWN-1), checked white-box from samples (Ongaro 2014, figure 3.2): one vote per
//! term, equal states at equal indexes, and no uncommitted entry applied. The commit index never
//! decreases within a node incarnation, and the term never decreases, even across restarts.
//! openraft identifies a leader by term and node id and lets a greater id take over a term, so
//! within a term the leaders must have ascending ids.

use std::collections::{BTreeMap, BTreeSet};

use schema_types::cluster::NodeId;

use crate::evidence::{ClusterSample, Evidence, NodeSample, RaftSample};
use crate::findings::{Findings, PropertyFindings};
use crate::history::Micros;

/// The property's name.
pub const NAME: &str = "raft-safety";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "OWN-1";

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    let mut seen = RaftHistory::default();
    let mut last_at = 0;
    for sample in &evidence.samples {
        seen.forget_wiped(evidence, last_at, sample.at);
        seen.check_sample(&mut judge, sample);
        last_at = sample.at;
    }
    judge.done()
}

/// A node's state in its most recent sample.
struct LastSample {
    incarnation: u64,
    raft: RaftSample,
    /// Whether the term counts as durable because the previous sample had it too. A new term can be
    /// sampled before it is on disk, and is not sent to other nodes until then.
    is_kept: bool,
}

#[derive(Default)]
struct RaftHistory {
    leaders: BTreeMap<u64, BTreeSet<NodeId>>,
    votes: BTreeMap<(NodeId, u64), NodeId>,
    applied: BTreeMap<u64, [u8; 32]>,
    last: BTreeMap<NodeId, LastSample>,
    /// The largest number of voters seen so far.
    voters: usize,
}

impl RaftHistory {
    /// Resets the history of nodes that lost their disk. Their votes are lost, like those of a
    /// replaced node.
    fn forget_wiped(&mut self, evidence: &Evidence, from: Micros, to: Micros) {
        for fault in evidence.faults.iter().filter(|fault| fault.wipes_disk) {
            if (from..=to).contains(&fault.from) {
                self.last.retain(|node, _| !fault.concerns(*node));
                self.votes.retain(|(node, _), _| !fault.concerns(*node));
            }
        }
    }

    fn check_sample(&mut self, judge: &mut PropertyFindings, sample: &ClusterSample) {
        for node in &sample.nodes {
            let Some(raft) = &node.raft else { continue };
            self.check_term(judge, sample.at, node.node, raft);
            self.check_applied(judge, sample.at, node.node, raft);
            self.check_order(judge, sample.at, node, raft);
            self.check_voters(judge, sample.at, raft);
            let is_kept = self.last.get(&node.node).is_some_and(|last| {
                (last.incarnation, last.raft.term) == (node.incarnation, raft.term)
            });
            let last = LastSample { incarnation: node.incarnation, raft: raft.clone(), is_kept };
            self.last.insert(node.node, last);
        }
    }

    fn check_term(
        &mut self,
        judge: &mut PropertyFindings,
        at: Micros,
        node: NodeId,
        raft: &RaftSample,
    ) {
        let term = raft.term;
        if raft.is_leader {
            let leaders = self.leaders.entry(term).or_default();
            if leaders.insert(node)
                && let Some(greater) = leaders.iter().next_back().filter(|last| **last != node)
            {
                judge.violate(INVARIANT, at, format!("{node} leads term {term} behind {greater}"));
            }
        }
        if let Some(voted_for) = raft.voted_for {
            let first = *self.votes.entry((node, term)).or_insert(voted_for);
            if first != voted_for {
                let detail = format!("{node} votes for {first} and {voted_for} in term {term}");
                judge.violate(INVARIANT, at, detail);
            }
        }
    }

    /// Checks that a temporarily unavailable node remains a voter. Otherwise one more failure would
    /// stop the cluster.
    fn check_voters(&mut self, judge: &mut PropertyFindings, at: Micros, raft: &RaftSample) {
        if !raft.is_leader || raft.voters == 0 {
            return;
        }
        if raft.voters < self.voters {
            let detail = format!("{} vote where {} did", raft.voters, self.voters);
            judge.violate("LIVE-1", at, detail);
        }
        self.voters = self.voters.max(raft.voters);
    }

    fn check_applied(
        &mut self,
        judge: &mut PropertyFindings,
        at: Micros,
        node: NodeId,
        raft: &RaftSample,
    ) {
        let index = raft.applied_index;
        if index > raft.committed_index {
            let detail = format!("{node} applied {index}, committed is {}", raft.committed_index);
            judge.violate(INVARIANT, at, detail);
        }
        if let Some(digest) = raft.applied_digest
            && *self.applied.entry(index).or_insert(digest) != digest
        {
            judge.violate("DET-1", at, format!("{node} has another state after {index}"));
        }
    }

    fn check_order(
        &self,
        judge: &mut PropertyFindings,
        at: Micros,
        sample: &NodeSample,
        raft: &RaftSample,
    ) {
        let node = sample.node;
        let Some(LastSample { incarnation, raft: before, is_kept }) = self.last.get(&node) else {
            return;
        };
        let is_same_run = *incarnation == sample.incarnation;
        if raft.term < before.term && (is_same_run || *is_kept) {
            let detail = format!("{node} goes back from term {} to {}", before.term, raft.term);
            judge.violate(INVARIANT, at, detail);
        }
        let goes_back = raft.committed_index < before.committed_index
            || raft.applied_index < before.applied_index;
        if is_same_run && goes_back {
            let (was, is) = (before.committed_index, raft.committed_index);
            judge.violate(INVARIANT, at, format!("{node} goes back from commit {was} to {is}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{assert_no_violations, expect_violation, fault, valid_run};

    fn raft(run: &mut Evidence, sample: usize, node: usize) -> &mut RaftSample {
        run.samples[sample].nodes[node].raft.as_mut().unwrap()
    }

    type Spoil = fn(&mut Evidence);

    fn spoiled(spoil: impl Fn(&mut Evidence)) -> Findings {
        let mut run = valid_run();
        spoil(&mut run);
        check(&run)
    }

    #[test]
    fn raft_safety_violations_are_found_own_1() {
        assert_no_violations(spoiled(|_| {}));
        let cases: [(&str, &str, Spoil); 6] = [
            ("leads term", INVARIANT, |run| {
                raft(run, 0, 0).is_leader = false;
                raft(run, 0, 1).is_leader = true;
            }),
            ("votes for", INVARIANT, |run| raft(run, 1, 1).voted_for = Some(NodeId(3))),
            ("another state", "DET-1", |run| raft(run, 1, 1).applied_digest = Some([9; 32])),
            ("applied 10000", INVARIANT, |run| raft(run, 1, 1).applied_index = 10_000),
            ("goes back from term", INVARIANT, |run| raft(run, 1, 1).term = 0),
            ("goes back from commit", INVARIANT, |run| {
                let raft = raft(run, 1, 1);
                (raft.committed_index, raft.applied_index, raft.applied_digest) = (0, 0, None);
            }),
        ];
        for (text, invariant, spoil) in cases {
            expect_violation(&spoiled(spoil), invariant, text);
        }
    }

    #[test]
    fn a_greater_id_may_take_a_term_over() {
        assert_no_violations(spoiled(|run| raft(run, 1, 1).is_leader = true));
    }

    #[test]
    fn restart_may_lose_the_commit_index_but_not_the_term() {
        let restart = |run: &mut Evidence| {
            for sample in &mut run.samples[2..] {
                sample.nodes[1].incarnation += 1;
            }
            let raft = raft(run, 2, 1);
            (raft.committed_index, raft.applied_index, raft.applied_digest) = (0, 0, None);
        };
        assert_no_violations(spoiled(restart));
        let wiped = |run: &mut Evidence| {
            restart(run);
            raft(run, 2, 1).term = 0;
            raft(run, 2, 1).voted_for = None;
        };
        expect_violation(&spoiled(wiped), INVARIANT, "goes back from term");
        // The node's new term had not been written to disk yet.
        assert_no_violations(spoiled(|run| {
            restart(run);
            let raft = raft(run, 1, 1);
            (raft.term, raft.voted_for) = (9, None);
        }));
        assert_no_violations(spoiled(|run| {
            wiped(run);
            let at = run.samples[2].at;
            run.faults
                .push(crate::evidence::InjectedFault { wipes_disk: true, ..fault(at, Some(at)) });
        }));
    }
}
