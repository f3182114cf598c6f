//! Tests the feed to an audit repository (IHE ATNA, ITI-20): every record arrives in log order,
//! even after a repository outage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use node_app::audit_feed::AuditFeedConfig;
use node_app::{Environment, NodeConfig, assemble};
use node_hl7::message::{self, Disposition};
use node_store_embedded::Execution;
use schema_env::real::{RealClock, RealDisk, RealRng, TcpNetwork, ThreadSpawner};
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use crate::world::{caller, result};

/// The record indexes of each shard, in order of arrival.
type Arrived = BTreeMap<u16, Vec<u64>>;

/// Receives messages until `count` distinct records have arrived, then closes the connection.
async fn take(listener: &TcpListener, arrived: &mut Arrived, count: usize) {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut buffer: Vec<u8> = Vec::new();
    loop {
        while let Some(space) = buffer.iter().position(|byte| *byte == b' ') {
            let length: usize = std::str::from_utf8(&buffer[..space]).unwrap().parse().unwrap();
            if buffer.len() < space + 1 + length {
                break;
            }
            let message = String::from_utf8(buffer[space + 1..=space + length].to_vec()).unwrap();
            assert!(message.contains("<AuditMessage>"), "{message}");
            let place = message.split(' ').nth(4).unwrap();
            let (shard, index) = place.split_once('.').unwrap();
            arrived.entry(shard.parse().unwrap()).or_default().push(index.parse().unwrap());
            buffer.drain(..=space + length);
        }
        if different(arrived) >= count {
            return;
        }
        let mut bytes = vec![0; 65_536];
        let read = stream.read(&mut bytes).await.unwrap();
        assert!(read > 0, "the node hung up");
        buffer.extend_from_slice(&bytes[..read]);
    }
}

fn different(arrived: &Arrived) -> usize {
    let of_shard = |indexes: &Vec<u64>| {
        indexes.iter().copied().collect::<std::collections::BTreeSet<_>>().len()
    };
    arrived.values().map(of_shard).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_record_reaches_the_repository_in_order_despite_outages() {
    let folder = std::env::temp_dir().join(format!("medulla-feed-{}", std::process::id()));
    drop(std::fs::remove_dir_all(&folder));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let environment = Environment {
        disk: Arc::new(RealDisk),
        clock: Arc::new(RealClock::new()),
        rng: Arc::new(RealRng),
        network: Arc::new(TcpNetwork),
        execution: Execution::Threads(Arc::new(ThreadSpawner)),
    };
    let audit_feed = Some(AuditFeedConfig { address, tls: None });
    let config = NodeConfig { audit_feed, ..NodeConfig::new(&folder) };
    let node = assemble(environment, config).await.unwrap();
    let mut arrived = Arrived::new();
    for round in 0..3_u32 {
        for number in 0..20_u32 {
            let raw = result(&format!("{number}"), &format!("R{round}-{number}"), round);
            let received = message::receive(node.gateway(), &caller(), &raw, "mllp").await;
            assert_eq!(received.disposition, Disposition::Accepted);
        }
        let wanted = 20 * (round as usize + 1);
        // The connection is closed after each round, so the next records are sent to a dead
        // connection.
        let taking = take(&listener, &mut arrived, wanted);
        tokio::time::timeout(Duration::from_secs(60), taking).await.unwrap();
    }
    node.stop().await;
    for (shard, indexes) in &arrived {
        let mut expected = 0;
        for index in indexes {
            assert!(*index <= expected, "shard {shard} left out a record: {indexes:?}");
            expected = expected.max(index + 1);
        }
    }
    std::fs::remove_dir_all(&folder).unwrap();
}
