//! Each shard has one owner at a time (OWN-1). This white-box check verifies that, in commit order,
//! a shard's epoch never decreases, each epoch has one owner, and no node writes to a shard unless
//! it made the latest ownership claim, even if the data written is correct.

use std::collections::BTreeMap;

use schema_types::cluster::{Epoch, NodeId};
use schema_types::ids::ShardId;

use crate::commits::CommitEntry;
use crate::evidence::Evidence;
use crate::findings::{Findings, PropertyFindings};

/// The property's name.
pub const NAME: &str = "fencing";
/// The invariant that the property enforces.
pub const INVARIANT: &str = "OWN-1";

/// One incarnation of a node.
type NodeRun = (NodeId, u64);

/// Checks the property.
#[must_use]
pub fn check(evidence: &Evidence) -> Findings {
    let mut judge = PropertyFindings::of(NAME);
    if !evidence.commits_complete && !evidence.history.is_empty() {
        judge.skip("not every commit was recorded");
        return judge.done();
    }
    let mut fence = ShardClaims::default();
    for entry in &evidence.commits {
        for (shard, epoch, owner) in &entry.written.claims {
            fence.claim(&mut judge, entry, *shard, *epoch, owner);
        }
        for shard in &entry.written.shards {
            fence.write(&mut judge, entry, *shard);
        }
    }
    for (shard, (epoch, owner)) in &evidence.durable.owners {
        fence.end(&mut judge, *shard, *epoch, owner);
    }
    judge.done()
}

/// The latest claim of each shard, and the last epoch that each node incarnation claimed.
#[derive(Default)]
struct ShardClaims<'a> {
    newest: BTreeMap<ShardId, (Epoch, &'a str, NodeRun)>,
    believed: BTreeMap<(NodeRun, ShardId), Epoch>,
}

impl<'a> ShardClaims<'a> {
    fn claim(
        &mut self,
        judge: &mut PropertyFindings,
        entry: &CommitEntry,
        shard: ShardId,
        epoch: Epoch,
        owner: &'a str,
    ) {
        let at = entry.durable_at;
        if let Some((newest, holder, run)) = self.newest.get(&shard) {
            if epoch < *newest {
                let detail = format!("shard {}: claim of {epoch} after {newest}", shard.0);
                judge.violate(INVARIANT, at, detail);
            } else if epoch == *newest && owner != *holder {
                let detail = format!("shard {}: {epoch} has two owners", shard.0);
                judge.violate(INVARIANT, at, detail);
            } else if epoch == *newest
                && !owner.is_empty()
                && *run != (entry.node, entry.incarnation)
            {
                // An empty owner is exempt from this check. It marks a shard that was merged into
                // another, and may be written repeatedly.
                let detail = format!("shard {}: two runs of {} have {epoch}", shard.0, entry.node);
                judge.violate(INVARIANT, at, detail);
            }
        }
        self.newest.insert(shard, (epoch, owner, (entry.node, entry.incarnation)));
        self.believed.insert(((entry.node, entry.incarnation), shard), epoch);
    }

    fn write(&self, judge: &mut PropertyFindings, entry: &CommitEntry, shard: ShardId) {
        let run = (entry.node, entry.incarnation);
        let newest = self.newest.get(&shard).map(|(epoch, ..)| *epoch);
        let believed = self.believed.get(&(run, shard)).copied();
        if believed.is_none() || believed != newest {
            let say = |epoch: Option<Epoch>| epoch.map_or("none".to_owned(), |e| e.to_string());
            let (node, shard) = (entry.node, shard.0);
            let (mine, newest) = (say(believed), say(newest));
            let detail = format!("shard {shard}: {node} commits under {mine}, fence is {newest}");
            judge.violate(INVARIANT, entry.durable_at, detail);
        }
    }

    fn end(
        &self,
        judge: &mut PropertyFindings,
        shard: ShardId,
        stored_epoch: Epoch,
        stored_owner: &str,
    ) {
        if let Some((epoch, owner, _)) = self.newest.get(&shard)
            && (*epoch, *owner) != (stored_epoch, stored_owner)
        {
            let detail = format!(
                "shard {}: the owner row has {}, last claim {}",
                shard.0, stored_epoch, epoch
            );
            judge.violate(INVARIANT, None, detail);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commits::CommitWrites;
    use crate::testing::{assert_no_violations, expect_violation, valid_run};

    fn entry(node: u64, stamp: u8, written: CommitWrites) -> CommitEntry {
        let mut order = [0; 10];
        order[9] = stamp;
        CommitEntry { node: NodeId(node), incarnation: 1, durable_at: 1, stamp: order, written }
    }

    fn claim(node: u64, epoch: u64) -> CommitWrites {
        let claims = vec![(ShardId(3), Epoch(epoch), format!("n{node}"))];
        CommitWrites { claims, ..CommitWrites::default() }
    }

    fn write() -> CommitWrites {
        CommitWrites { shards: [ShardId(3)].into(), ..CommitWrites::default() }
    }

    fn checked(commits: Vec<(u64, CommitWrites)>) -> Findings {
        let entries = commits
            .into_iter()
            .zip(0..)
            .map(|((node, written), stamp)| entry(node, stamp, written));
        check(&Evidence {
            commits: entries.collect(),
            commits_complete: true,
            ..Evidence::default()
        })
    }

    #[test]
    fn successive_owners_pass_own_1() {
        assert_no_violations(check(&valid_run()));
        assert_no_violations(checked(vec![
            (1, claim(1, 1)),
            (1, write()),
            (2, claim(2, 2)),
            (2, claim(2, 2)),
            (2, write()),
            (1, claim(1, 5)),
            (1, write()),
        ]));
    }

    #[test]
    fn a_commit_of_a_fenced_owner_is_found() {
        let findings = checked(vec![(1, claim(1, 1)), (2, claim(2, 2)), (1, write())]);
        expect_violation(&findings, INVARIANT, "n1 commits under e1, fence is e2");
    }

    #[test]
    fn a_commit_without_a_claim_is_found() {
        let findings = checked(vec![(1, claim(1, 1)), (2, write())]);
        expect_violation(&findings, INVARIANT, "n2 commits under none");
    }

    #[test]
    fn an_epoch_that_goes_back_or_has_two_owners_is_found() {
        let findings = checked(vec![(1, claim(1, 4)), (2, claim(2, 3))]);
        expect_violation(&findings, INVARIANT, "claim of e3 after e4");
        let findings = checked(vec![(1, claim(1, 4)), (2, claim(2, 4))]);
        expect_violation(&findings, INVARIANT, "e4 has two owners");
    }

    #[test]
    fn an_epoch_that_two_runs_of_a_node_have_is_found() {
        let mut again = entry(1, 2, claim(1, 4));
        again.incarnation = 2;
        let commits = vec![entry(1, 1, claim(1, 4)), again];
        let run = Evidence { commits, commits_complete: true, ..Evidence::default() };
        expect_violation(&check(&run), INVARIANT, "two runs of n1 have e4");
    }

    #[test]
    fn an_owner_row_that_was_lost_is_found() {
        let mut run = valid_run();
        run.durable.owners.values_mut().for_each(|(epoch, _)| epoch.0 -= 1);
        expect_violation(&check(&run), INVARIANT, "the owner row has");
    }
}
