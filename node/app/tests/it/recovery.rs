//! Tests recovery from permanent loss of the control plane after shards were split and merged. The
//! cluster is formed again on the same store, following
//! `deploy/docs/operations/lose-the-quorum.md`, and no data is lost.

use std::path::Path;
use std::sync::Arc;

use node_app::backup::back_up;
use node_app::offline::OfflineDirectory;
use node_app::sealing::GivenRoot;
use node_gateway::cluster_operations::ClusterOperation;
use schema_env::real::{RealDisk, RealRng};
use serde_json::Value;

use crate::cluster::{audit_verifies, check_all, send_all, still};
use crate::cluster_world::Cluster;

const PATIENTS: u32 = 24;

/// Returns every shard with its hash range.
fn ranges(cluster: &Cluster) -> Vec<(Value, Value, Value)> {
    let shown = cluster.node(0).operations.shards();
    shown
        .into_iter()
        .map(|it| (it["shard"].clone(), it["first"].clone(), it["last"].clone()))
        .collect()
}

fn operate(cluster: &Cluster, operation: ClusterOperation) {
    cluster.operate(0, operation).unwrap();
    cluster.settle();
}

/// Moves the given shards to the first node, if they are elsewhere.
fn gather(cluster: &Cluster, shards: &[u16]) {
    for shard in shards.iter().copied() {
        if !cluster.shards_of(0, 0).contains(&shard) {
            operate(
                cluster,
                ClusterOperation::Move { shard, to: cluster.settings[0].name.clone() },
            );
        }
    }
}

/// Copies the files of a node that the runbook tells the operator to preserve.
fn keep_keys(old: &Path, new: &Path) {
    std::fs::create_dir(new).unwrap();
    for name in ["audit-signing.key", "audit-signing.pub", "audit-anchors.log"] {
        std::fs::copy(old.join(name), new.join(name)).unwrap();
    }
}

#[test]
fn cluster_is_formed_again_over_split_and_merged_shards_own_1_aud_1() {
    let mut cluster = Cluster::start(3, still);
    send_all(&cluster, PATIENTS, 1);
    gather(&cluster, &[2, 3]);
    operate(&cluster, ClusterOperation::Split { shard: 0, at: None });
    operate(&cluster, ClusterOperation::Merge { lower: 2, upper: 3 });
    send_all(&cluster, PATIENTS, 2);
    let before = ranges(&cluster);
    assert_eq!(before.len(), 6);

    for round in 0..2 {
        for at in 0..3 {
            cluster.kill(at);
            let old = cluster.settings[at].data.clone();
            let new = old.with_extension(format!("anew{round}"));
            keep_keys(&old, &new);
            cluster.settings[at].data = new;
        }
        for at in 0..3 {
            cluster.run(at).unwrap();
        }
        cluster.settle();
        assert_eq!(ranges(&cluster), before);
        check_all(&cluster, PATIENTS, 2 + round);
        send_all(&cluster, PATIENTS, 3 + u32::try_from(round).unwrap());
        audit_verifies(&cluster);
    }
    // The recovered shards can be split and merged as usual, and no shard id is reused.
    gather(&cluster, &[0, 6]);
    operate(&cluster, ClusterOperation::Merge { lower: 0, upper: 6 });
    operate(&cluster, ClusterOperation::Split { shard: 0, at: None });
    assert!(ranges(&cluster).iter().any(|(shard, ..)| *shard == 7));
    check_all(&cluster, PATIENTS, 4);
    audit_verifies(&cluster);
    backup_verifies(&cluster);
}

/// Checks that the store server can verify its backup, although it holds none of the keys that
/// signed the audit heads.
fn backup_verifies(cluster: &Cluster) {
    let (disk, rng) = (Arc::new(RealDisk), Arc::new(RealRng));
    let data = cluster.store_folder().to_path_buf();
    let root_key = GivenRoot::file(disk.clone(), rng.clone(), &data.join("root.key"));
    let (to, directory) =
        (data.join("backup"), OfflineDirectory { disk, rng, data, root_key, keyring: None });
    let made = cluster.node(0).runtime().block_on(back_up(&directory, &to)).unwrap();
    assert!(made.report.is_ok() && made.report.without_logs().is_none(), "{:?}", made.report);
    assert!(made.report.records() >= u64::from(PATIENTS) * 4);
    assert_eq!(made.report.shards.len(), 8, "those of splits and merges, too");
}
