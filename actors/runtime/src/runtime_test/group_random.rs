//! Randomised tests of many groups over a few entities. Messages are lost, delayed and duplicated,
//! and shards move with or without their previous owner's knowledge. Every group must be atomic and
//! take effect at most once.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actors_patient::Patient;
use schema_types::audit::AuditOutcome;
use schema_types::ids::{EntityId, ShardId};
use tokio::time::sleep;

use super::cluster::{Call, Cluster, SHARDS, Way, observe};
use super::world::{heart_rate, submit};
use crate::rows::load;
use crate::{Outcome, trail};

const NODES: usize = 3;
const CLIENTS: u32 = 6;
const GROUPS_EACH: u32 = 12;

/// A simple seeded random number generator, sufficient to vary the test cases.
#[derive(Clone)]
struct Dice(u64);

impl Dice {
    fn throw(&mut self, sides: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % sides
    }

    fn index(&mut self, sides: usize) -> usize {
        usize::try_from(self.throw(sides as u64)).unwrap()
    }
}

fn faults(mut dice: Dice) -> impl FnMut(Call) -> Way + Send {
    move |_| match dice.throw(24) {
        0 => Way::LosesCall,
        1 => Way::LosesAnswer,
        2 => Way::Twice,
        3 => Way::Unreached,
        4 => Way::LateMs(dice.throw(300)),
        5 if dice.throw(8) == 0 => Way::LateMs(12_000),
        _ => Way::Through,
    }
}

/// A submitted group: its name, its members, and whether it is known to have committed.
type SubmittedGroup = (String, Vec<EntityId>, bool);

/// Submits groups with unique names through random nodes. Some are retried until they commit;
/// others are attempted once.
async fn client(
    cluster: Arc<Cluster>,
    patients: Vec<EntityId>,
    number: u32,
    mut dice: Dice,
) -> Vec<SubmittedGroup> {
    let mut submissions = Vec::new();
    for group in 0..GROUPS_EACH {
        let size = 2 + dice.index(3);
        let mut members = patients.clone();
        while members.len() > size {
            members.remove(dice.index(members.len()));
        }
        let (name, value) = (format!("g{number}-{group}"), number * 1_000 + group);
        let is_tried_once = dice.throw(2) == 0;
        let is_done = loop {
            let node = &cluster.nodes[dice.index(NODES)];
            match observe(node, &members, &name, value).await {
                Ok(outcomes) => {
                    let repeated =
                        outcomes.iter().map(|one| matches!(one, Outcome::Repeated { .. }));
                    let repeated = repeated.filter(|repeated| *repeated).count();
                    assert!(repeated == 0 || repeated == members.len(), "half done: {outcomes:?}");
                    break true;
                }
                Err(error) => assert!(error.is_transient(), "{name}: {error}"),
            }
            if is_tried_once {
                break false;
            }
            sleep(Duration::from_millis(dice.throw(80))).await;
        };
        submissions.push((name, members, is_done));
        // Submit individual commands in addition to the groups.
        let (alone, value) = (&patients[dice.index(patients.len())], value + 100_000);
        loop {
            let node = &cluster.nodes[dice.index(NODES)];
            match submit(node, alone, &format!("s{number}-{group}"), heart_rate(70, value)).await {
                Ok(Outcome::Done { .. } | Outcome::Repeated { .. }) => break,
                Err(error) => assert!(error.is_transient(), "{error}"),
            }
            sleep(Duration::from_millis(dice.throw(80))).await;
        }
    }
    submissions
}

async fn mover(cluster: Arc<Cluster>, mut dice: Dice) {
    loop {
        sleep(Duration::from_millis(50 + dice.throw(600))).await;
        let shard = ShardId(u16::try_from(dice.throw(u64::from(SHARDS.0))).unwrap());
        let to = dice.index(NODES);
        match dice.throw(3) {
            // The previous owner does not yet know that it has lost the shard.
            0 => cluster.open(shard, to).await,
            _ if cluster.owner(shard) == to => {}
            _ => cluster.hand_over(shard, to).await,
        }
    }
}

/// Counts how often each command took effect on each patient.
async fn effects(
    cluster: &Cluster,
    patients: &[EntityId],
) -> BTreeMap<String, BTreeMap<EntityId, u32>> {
    let snapshot = cluster.nodes[0].snapshot().await.unwrap();
    let mut effects: BTreeMap<String, BTreeMap<EntityId, u32>> = BTreeMap::new();
    for patient in patients {
        let mut observed = 0;
        for entry in trail::of_entity(&*snapshot, patient, 100_000).await.unwrap() {
            assert_eq!(entry.record.entity, *patient);
            if entry.record.outcome == AuditOutcome::Done && entry.record.events > 0 {
                let name = entry.record.command_id.as_str().to_owned();
                *effects.entry(name).or_default().entry(patient.clone()).or_default() += 1;
                observed += 1;
            }
        }
        // The journals have no gaps and agree with the audit logs.
        let loaded = load::load::<Patient>(&*snapshot, patient).await.unwrap();
        assert_eq!(loaded.state.observations_total, observed);
    }
    effects
}

/// Runs one seed and returns the numbers of committed and uncommitted groups.
async fn run(seed: u64) -> (usize, usize) {
    let mut dice = Dice(seed);
    let cluster = Arc::new(Cluster::new(NODES, &[0, 1, 2]).await);
    let patients = cluster.patients(&[0, 0, 1, 1, 2, 2]);
    let mut dealt = || Dice(dice.throw(u64::MAX >> 33) + 1);
    cluster.rule(faults(dealt()));
    let moving = tokio::spawn(mover(Arc::clone(&cluster), dealt()));
    let clients = (0..CLIENTS).map(|number| {
        tokio::spawn(client(Arc::clone(&cluster), patients.clone(), number, dealt()))
    });
    let clients: Vec<_> = clients.collect();
    let mut submissions = Vec::new();
    for client in clients {
        submissions.extend(client.await.unwrap());
    }
    moving.abort();
    drop(moving.await);
    cluster.heal();
    // Wait for any remaining holds to time out.
    sleep(Duration::from_secs(30)).await;
    let effects = effects(&cluster, &patients).await;
    let mut done = 0;
    for (name, members, is_done) in &submissions {
        let whole = members.iter().map(|member| (member.clone(), 1)).collect();
        match effects.get(name) {
            Some(effect) => assert_eq!(*effect, whole, "{name}, seed {seed}"),
            None => assert!(!is_done, "ACK-1: {name} is lost, seed {seed}"),
        }
        done += usize::from(effects.contains_key(name));
    }
    cluster.is_sound().await;
    (done, submissions.len() - done)
}

#[tokio::test(start_paused = true)]
async fn groups_are_atomic_under_loss_and_moves_once_1_own_1_aud_1() {
    let (mut done, mut undone) = (0, 0);
    for seed in 1..=6 {
        let (more_done, more_undone) = run(seed).await;
        done += more_done;
        undone += more_undone;
    }
    assert!(done > 200 && undone > 10, "{done} done, {undone} not: the faults are out of tune");
}
