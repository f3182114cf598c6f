//! Tests the cluster status that operators get from any node: the load of each node, unresponsive
//! nodes and recent events.

use std::collections::BTreeMap;

use node_gateway::cluster_operations::{ClusterOperation, NodeReport};
use serde_json::Value;

use crate::cluster::{send_all, still};
use crate::cluster_world::{Cluster, until};

fn node_reports(cluster: &Cluster, at: usize) -> BTreeMap<u64, NodeReport> {
    let node = cluster.node(at);
    node.runtime().block_on(node.operations.node_reports())
}

fn control(cluster: &Cluster, at: usize) -> Value {
    let node = cluster.node(at);
    node.runtime().block_on(node.operations.control())
}

fn events(cluster: &Cluster, at: usize) -> Vec<(String, String)> {
    let control = control(cluster, at);
    let events = control["events"].as_array().unwrap().iter();
    let text = |event: &Value, name: &str| event[name].as_str().unwrap_or_default().to_owned();
    events.map(|event| (text(event, "what"), text(event, "name"))).collect()
}

fn changes(told: &BTreeMap<u64, NodeReport>) -> u64 {
    let paces = told.values().filter_map(|told| told.pace.as_ref());
    paces.flat_map(|pace| pace.shards.values()).map(|shard| shard.changes).sum()
}

fn awake(told: &BTreeMap<u64, NodeReport>) -> u64 {
    let paces = told.values().filter_map(|told| told.pace.as_ref());
    paces.flat_map(|pace| pace.shards.values()).map(|shard| shard.patients).sum()
}

#[test]
fn every_node_reports_all_loads_and_a_lost_node_is_unknown() {
    const PATIENTS: u32 = 24;
    let mut cluster = Cluster::start(3, |_| {});
    until("every node owns shards", || (0..3).all(|at| !cluster.shards_of(0, at).is_empty()));
    send_all(&cluster, PATIENTS, 1);
    for at in 0..3 {
        until("every node has seen every change", || {
            changes(&node_reports(&cluster, at)) >= u64::from(PATIENTS)
        });
        let told = node_reports(&cluster, at);
        // The number of loaded patients is a range, because a patient whose shard has moved is not
        // loaded again until it is needed.
        assert!((1..=u64::from(PATIENTS)).contains(&awake(&told)), "{told:?}");
        let leaders = told.values().filter(|told| told.role.as_deref() == Some("leader"));
        assert_eq!(leaders.count(), 1, "{told:?}");
        assert_eq!(control(&cluster, at)["raft"]["decides"], true);
    }

    cluster.kill(2);
    let lost = ("node-lost".to_owned(), "n3".to_owned());
    let moved = ("shards-moved".to_owned(), "n3".to_owned());
    for at in 0..2 {
        until("the node loss is reported", || events(&cluster, at).contains(&lost));
        until("its shards are elsewhere", || events(&cluster, at).contains(&moved));
        until("the lost node's activity is unknown", || {
            node_reports(&cluster, at)[&3].pace.is_none()
        });
        let told = node_reports(&cluster, at);
        assert_eq!(told[&3].role, None);
        assert!(told[&1].pace.is_some() && told[&2].pace.is_some(), "{told:?}");
        let nodes = cluster.node(at).operations.nodes();
        assert!(
            nodes[2]["lease_renewed_ms_ago"].as_u64() > nodes[at]["lease_renewed_ms_ago"].as_u64()
        );
    }
    cluster.run(2).unwrap();
    cluster.settle();
    until("the restarted node responds", || node_reports(&cluster, 0)[&3].pace.is_some());
    assert!(events(&cluster, 2).contains(&lost), "the node lists its own outage");
}

#[test]
fn shard_history_survives_a_restart() {
    let mut cluster = Cluster::start(2, still);
    let shard = cluster.shards_of(0, 0)[0];
    cluster.operate(1, ClusterOperation::Move { shard, to: "n2".to_owned() }).unwrap();
    until("the shard is with the other node", || cluster.shards_of(0, 1).contains(&shard));
    cluster.settle();
    let story = |cluster: &Cluster, at: usize| {
        let story = cluster.node(at).operations.recent_shard_events(shard);
        let text = |event: &Value, name: &str| event[name].as_str().unwrap_or("-").to_owned();
        let shown = story
            .iter()
            .map(|event| [text(event, "what"), text(event, "from"), text(event, "node")].join(" "));
        shown.collect::<Vec<_>>()
    };
    let has_moved = |story: &[String]| {
        let given = story.iter().position(|event| event == "given n1 n2");
        given.is_some_and(|given| story[given..].contains(&"opened - n2".to_owned()))
    };
    assert!(has_moved(&story(&cluster, 0)), "{:?}", story(&cluster, 0));
    assert_eq!(story(&cluster, 0), story(&cluster, 1));
    cluster.kill(0);
    cluster.run(0).unwrap();
    cluster.settle();
    until("the story is there again", || has_moved(&story(&cluster, 0)));
    let refused = cluster.operate(0, ClusterOperation::Cancel { shard }).unwrap_err();
    assert!(refused.starts_with("MED-CLUS-001 no-change"), "there is nothing to cancel: {refused}");
}
