//! Three nodes replicate a list of numbers using the control plane's Raft. Under any fault, each
//! node has a prefix of the same list. Every acknowledged number appears exactly once, at its
//! reported position, and no rejected number appears (DET-1).

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use consensus_raft::{
    ClusterId, Config, ControlPlane, Environment, Execution, Machine, Options, ProposeError,
    RestoreError, StopReason,
};
use futures::FutureExt;
use futures::future::{LocalBoxFuture, join, join_all, join3};
use node_rpc::peer::PeerSecurity;
use node_rpc::secured::{RaftTransport, SecuredConfig};
use schema_env::fake::FakeDisk;
use schema_env::{Clock, Disk};
use schema_types::cluster::NodeId;
use sim_world::fault::Fault;
use sim_world::{HostContext, Seed, World};

use super::corruption::corrupt_file;
use super::{TrialChecker, to_verdict};
use crate::plan::RunPlan;
use crate::setup::address;

const HOSTS: [u8; 3] = [1, 2, 3];
const PORT: u16 = 7200;
const DIRECTORY: &str = "/raft";
/// The number of corruptions to test, each on a copy of the disk.
const CORRUPTION_TRIALS: u64 = 6;
const POLL_MS: u64 = 100;
/// The number of concurrent proposals per node.
const PROPOSERS: usize = 3;
/// Proposals stop this long before the end, so that all nodes have received them.
const QUIET_MICROS: u64 = 6_000_000;

/// The list, which is the entire replicated state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Numbers(Vec<u64>);

impl Machine for Numbers {
    type Command = u64;
    /// The 1-based position of the number.
    type Outcome = u64;

    fn apply(&mut self, _index: u64, number: u64) -> u64 {
        self.0.push(number);
        self.0.len() as u64
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.iter().flat_map(|number| number.to_le_bytes()).collect()
    }

    fn restore(bytes: &[u8]) -> Result<Self, RestoreError> {
        let (numbers, rest) = bytes.as_chunks::<8>();
        if !rest.is_empty() {
            return Err(RestoreError { reason: "truncated number".to_owned() });
        }
        Ok(Self(numbers.iter().map(|number| u64::from_le_bytes(*number)).collect()))
    }
}

#[derive(Default)]
struct ListKnowledge {
    is_formed: bool,
    next: u64,
    /// The position of each acknowledged number.
    answered: BTreeMap<u64, u64>,
    refused: BTreeSet<u64>,
    /// The latest list of each node.
    lists: BTreeMap<u8, Vec<u64>>,
    broken: Vec<String>,
    starts: u64,
    reads: u64,
    /// The nodes that stopped because their id was already used by an earlier node.
    reused: BTreeSet<u8>,
}

type SharedKnowledge = Rc<RefCell<ListKnowledge>>;

pub(super) fn begin(world: &mut World, plan: &RunPlan) -> TrialChecker {
    let known: SharedKnowledge = Rc::default();
    let (seed, last_micros) = (plan.seed, plan.times.end_micros - QUIET_MICROS);
    for host in HOSTS {
        let shared = Rc::clone(&known);
        world.add(host, 0, move |context: HostContext| -> LocalBoxFuture<'static, ()> {
            let known = Rc::clone(&shared);
            async move { run(&context, seed, last_micros, &known).await }.boxed_local()
        });
    }
    let wiped = plan.faults.iter().filter(|planned| planned.fault == Fault::DiskWiped);
    let wiped: BTreeSet<u8> = wiped.map(|planned| planned.host).collect();
    Box::new(move |world| {
        let mut known = std::mem::take(&mut *known.borrow_mut());
        // The fault is not injected if the host is down at that time.
        let is_wiped = world.injected().contains_key(Fault::DiskWiped.class());
        let wiped = if is_wiped { wiped } else { BTreeSet::new() };
        compare_all(&mut known, &wiped);
        for host in HOSTS.iter().filter(|host| !wiped.contains(host)) {
            if let Some(disk) = world.disk(*host) {
                known.broken.extend(check_corrupt_disk(&disk, *host, seed));
            }
        }
        let answered = known.answered.len() as u64;
        let figures = [("answered", answered), ("reads", known.reads), ("starts", known.starts)];
        to_verdict("raft-keeps-one-list", "DET-1", known.broken, &figures)
    })
}

/// Checks that a node with a corrupt disk either fails to start or retains all durable entries. The
/// exception is a corrupt last block, which is indistinguishable from an unfinished write.
fn check_corrupt_disk(disk: &FakeDisk, host: u8, seed: u64) -> Option<String> {
    let rng = Seed(seed).stream(&format!("rot.{host}"));
    let last = |damage: &dyn Fn(&FakeDisk) -> Option<String>| {
        let copy = disk.fork(seed);
        copy.restart();
        let what = damage(&copy)?;
        let copy: Arc<dyn Disk> = Arc::new(copy);
        let found = consensus_raft::inspect(&copy, &rng, &options(host, seed));
        Some((found.ok()?.unwrap_or(0), what))
    };
    let (whole, _) = last(&|_| Some(String::new()))?;
    let without_last = last(&|copy| lose_last_sector(copy)).map_or(whole, |(last, _)| last);
    let damaged = (0..CORRUPTION_TRIALS)
        .filter_map(|_| last(&|copy| corrupt_file(copy, DIRECTORY.as_ref(), &rng)));
    let mut forgotten = damaged.filter(|(last, _)| *last < without_last);
    let (last, what) = forgotten.next()?;
    Some(format!("{what}, and node {host} starts with {last} of {whole} entries"))
}

/// Zeroes the last used sector of the latest log file.
fn lose_last_sector(disk: &FakeDisk) -> Option<String> {
    let folder = Path::new(DIRECTORY);
    let names = disk.list(folder).ok()?;
    let newest = names.into_iter().filter(|name| name.starts_with("log-")).max()?;
    let path = folder.join(newest);
    let last = disk.contents(&path)?.iter().rposition(|byte| *byte != 0)?;
    disk.damage(&path, last / 512 * 512, &[0; 512]);
    Some(String::new())
}

fn options(host: u8, seed: u64) -> Options {
    Options {
        cluster: ClusterId([7; 16]),
        node: NodeId(u64::from(host)),
        address: address(host, PORT),
        directory: DIRECTORY.into(),
        config: config(seed),
    }
}

/// Returns a configuration with small files and short logs, so that segments roll over and
/// snapshots are transferred.
fn config(seed: u64) -> Config {
    let rng = Seed(seed).stream("raft-sizes");
    Config {
        segment_bytes: 4_096 << rng.below(4),
        snapshot_entries: 16 << rng.below(5),
        snapshot_log_bytes: (16 << 10) << rng.below(5),
        log_entries_kept: 4 << rng.below(5),
        ..Config::default()
    }
}

async fn run(context: &HostContext, seed: u64, last_micros: u64, known: &SharedKnowledge) {
    let node = NodeId(u64::from(context.host));
    let at = SocketAddr::from(([127, 0, 0, context.host], PORT));
    let secured = SecuredConfig::new(
        PeerSecurity::InsecureDevelopment,
        Arc::clone(&context.time) as Arc<dyn Clock>,
        Arc::clone(&context.network),
    );
    let Ok(transport) = RaftTransport::bind(node, at, secured).await else { return };
    let outside = Environment {
        disk: Arc::new(context.disk.clone()) as Arc<dyn Disk>,
        rng: Arc::clone(&context.rng) as Arc<dyn schema_env::Rng>,
        execution: Execution::Inline,
        transport: Arc::new(transport),
    };
    let plane =
        match ControlPlane::start(outside, options(context.host, seed), Numbers::default()).await {
            Ok(plane) => plane,
            Err(error) => {
                // Disk I/O can fail in this trial, but the stored data is never corrupt.
                tracing::warn!(error = %error, host = context.host, "node failed to start");
                return;
            }
        };
    known.borrow_mut().starts += 1;
    let asking = join_all((0..PROPOSERS).map(|_| propose(&plane, context, last_micros, known)));
    let mut stopping = context.stopping.clone();
    let working = join(form(&plane, context, known), async {
        join3(asking, read(&plane, context, last_micros, known), poll_list(&plane, context, known))
            .await
    });
    tokio::select! {
        _ = stopping.wait_for(|stop| *stop) => {}
        reason = plane.stopped() => {
            if matches!(reason, StopReason::IdReused(_)) {
                known.borrow_mut().reused.insert(context.host);
            }
        }
        _ = working => {}
    }
    plane.shutdown().await;
}

async fn pause() {
    tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
}

/// Forms the cluster on the first node, resuming after any interruption.
async fn form(plane: &ControlPlane<Numbers>, context: &HostContext, known: &SharedKnowledge) {
    if context.host != HOSTS[0] || known.borrow().is_formed {
        return;
    }
    // An earlier incarnation may already have initialised the cluster.
    drop(plane.initialize().await);
    for host in &HOSTS[1..] {
        let at = address(*host, PORT);
        while plane.add_learner(NodeId(u64::from(*host)), &at).await.is_err() {
            pause().await;
        }
    }
    while plane.set_voters(HOSTS.map(|host| NodeId(u64::from(host)))).await.is_err() {
        pause().await;
    }
    known.borrow_mut().is_formed = true;
}

async fn propose(
    plane: &ControlPlane<Numbers>,
    context: &HostContext,
    last_micros: u64,
    known: &SharedKnowledge,
) {
    while context.time.world_micros() < last_micros {
        let number = {
            let mut known = known.borrow_mut();
            known.next += 1;
            known.next
        };
        match plane.propose(&number).await {
            Ok(place) => {
                known.borrow_mut().answered.insert(number, place);
            }
            Err(ProposeError::OutcomeUnknown { .. } | ProposeError::Stopped { .. }) => {}
            Err(_) => {
                known.borrow_mut().refused.insert(number);
            }
        }
        tokio::time::sleep(Duration::from_millis(context.rng.below(36))).await;
    }
}

/// Performs linearizable reads, which must include every previously acknowledged number.
async fn read(
    plane: &ControlPlane<Numbers>,
    context: &HostContext,
    last_micros: u64,
    known: &SharedKnowledge,
) {
    while context.time.world_micros() < last_micros {
        let last = known.borrow().answered.values().max().copied().unwrap_or(0);
        if let Ok(length) = plane.read_linearizable(|numbers| numbers.0.len()).await {
            let mut known = known.borrow_mut();
            known.reads += 1;
            if (length as u64) < last {
                known
                    .broken
                    .push(format!("{last} numbers were acknowledged, but a read shows {length}"));
            }
        }
        tokio::time::sleep(Duration::from_millis(context.rng.below(40))).await;
    }
}

/// Records the node's list, and checks that it only grows within one incarnation.
async fn poll_list(plane: &ControlPlane<Numbers>, context: &HostContext, known: &SharedKnowledge) {
    let mut before: Vec<u64> = Vec::new();
    loop {
        let list = plane.read(|numbers| numbers.0.clone());
        if !list.starts_with(&before) {
            let found = format!("node {} removed or changed an entry", context.host);
            known.borrow_mut().broken.push(found);
        }
        before.clone_from(&list);
        known.borrow_mut().lists.insert(context.host, list);
        pause().await;
    }
}

fn compare_all(known: &mut ListKnowledge, wiped: &BTreeSet<u8>) {
    for host in wiped {
        // A node that lost its disk must stop using its old id, because it could otherwise vote
        // twice in one term.
        if !known.reused.contains(host) {
            known.broken.push(format!("node {host} lost its disk but continues with its old id"));
        }
        known.lists.remove(host);
    }
    if known.answered.is_empty() || known.lists.len() + wiped.len() < HOSTS.len() {
        known.broken.push("no number was acknowledged, or a node has no list".to_owned());
    }
    let longest = known.lists.values().max_by_key(|list| list.len()).cloned().unwrap_or_default();
    for (host, list) in &known.lists {
        if !longest.starts_with(list) {
            known.broken.push(format!("node {host} has a different list"));
        } else if *list != longest {
            let (has, all) = (list.len(), longest.len());
            known.broken.push(format!("node {host} has {has} of {all} numbers in the end"));
        }
    }
    let mut once = BTreeSet::new();
    if let Some(twice) = longest.iter().find(|number| !once.insert(**number)) {
        known.broken.push(format!("{twice} appears twice in the list"));
    }
    for (number, place) in &known.answered {
        let at = usize::try_from(*place).ok().and_then(|place| longest.get(place.checked_sub(1)?));
        if at != Some(number) {
            known.broken.push(format!(
                "{number} was acknowledged at position {place}, which contains {at:?}"
            ));
        }
    }
    if let Some(number) = longest.iter().find(|number| known.refused.contains(number)) {
        known.broken.push(format!("{number} was rejected but is in the list"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_without_any_agreement_fails() {
        let mut known = ListKnowledge::default();
        compare_all(&mut known, &BTreeSet::new());
        assert_eq!(known.broken.len(), 1);
    }
}
