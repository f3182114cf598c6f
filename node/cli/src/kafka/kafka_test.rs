//! Tests of reading and writing topics, using librdkafka's mock cluster and a local node.

use std::collections::BTreeMap;
use std::time::Duration;

use node_app::{Node, NodeConfig, assemble};
use rdkafka::consumer::{BaseConsumer, Consumer, StreamConsumer};
use rdkafka::mocking::MockCluster;
use rdkafka::producer::{DefaultProducerContext, FutureRecord};
use rdkafka::util::Timeout;
use rdkafka::{Message as _, Offset, TopicPartitionList};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::read::{ReadArguments, Reader};
use super::write::Writer;
use super::*;
use crate::client::http::{BaseUrl, Http, HttpRequest, Identity};
use crate::environment;

type Mock = MockCluster<'static, DefaultProducerContext>;

fn cluster(topics: &[&str]) -> Mock {
    let cluster = MockCluster::new(1).unwrap();
    topics.iter().for_each(|topic| cluster.create_topic(topic, 3, 1).unwrap());
    cluster
}

async fn node(folder: &TempDir) -> Node {
    let free = Some("127.0.0.1:0".to_owned());
    let addresses = NodeConfig::new(folder.path().join("data"));
    let config = NodeConfig { http: free.clone(), mllp: free, ..addresses };
    Box::pin(assemble(environment::real(), config)).await.unwrap()
}

fn message(control: usize, patient: &str) -> String {
    format!(
        "MSH|^~\\&|LIS|LAB|M|H|20260601||ADT^A28^ADT_A05|C{control}|P|2.5.1\r\
         PID|1||{patient}^^^H^MR||Wren^Ida\r"
    )
}

/// Reads `count` messages from a topic, grouped by partition.
async fn read_all(brokers: &str, topic: &str, count: usize) -> BTreeMap<i32, Vec<String>> {
    let mut config = client(brokers);
    config.set("group.id", "test").set("auto.offset.reset", "earliest");
    let consumer: StreamConsumer = config.create().unwrap();
    consumer.subscribe(&[topic]).unwrap();
    let mut found: BTreeMap<i32, Vec<String>> = BTreeMap::new();
    for _ in 0..count {
        let message = consumer.recv().await.unwrap();
        let payload = String::from_utf8(message.payload().unwrap().to_vec()).unwrap();
        found.entry(message.partition()).or_default().push(payload);
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn topic_messages_are_delivered_to_the_node_once() {
    let (folder, cluster) = (TempDir::new().unwrap(), cluster(&["lab", "lab.refused"]));
    let (node, brokers) = (node(&folder).await, cluster.bootstrap_servers());
    let url = format!("http://{}/fhir", node.http_address().unwrap());
    let producer = producer(&brokers).unwrap();
    let patient = r#"{ "resourceType": "Patient", "id": "p1", "gender": "female" }"#;
    let hl7 = message(1, "N1");
    for payload in [patient, &hl7, "what is this"] {
        let record = FutureRecord::<str, str>::to("lab").payload(payload);
        producer.send(record, Timeout::Never).await.unwrap();
    }
    let to = vec![url.clone(), format!("mllp://{}", node.mllp_address().unwrap())];
    let arguments = ReadArguments {
        topics: vec!["lab".to_owned()],
        brokers: brokers.clone(),
        group: "medulla".to_owned(),
        to,
        principal: None,
        source: None,
    };
    // LOSS-1: the reader receives errors during a broker outage and then continues.
    cluster.broker_down(1).unwrap();
    let reader = Reader::new(arguments, Screen::new(false)).unwrap();
    assert_eq!(reader.process_batch().await.unwrap(), 0);
    cluster.broker_up(1).unwrap();
    let mut count = 0;
    while count < 3 {
        count += reader.process_batch().await.unwrap();
    }
    drop(reader);
    let identity = Identity { principal: None, purpose: Some("TREAT".to_owned()) };
    let http = Http::new(BaseUrl::parse(&url).unwrap(), identity);
    let found = http.ask(HttpRequest::get("/fhir/Patient?_summary=count")).await.unwrap();
    assert!(String::from_utf8_lossy(&found.body).contains("\"total\":2"), "{found:?}");
    let refused = read_all(&brokers, "lab.refused", 1).await;
    assert_eq!(refused.into_values().next().unwrap(), ["what is this"]);
    // The offsets are committed, so the next consumer starts after these messages.
    let mut config = client(&brokers);
    let consumer: BaseConsumer = config.set("group.id", "medulla").create().unwrap();
    let mut requested = TopicPartitionList::new();
    requested.add_partition_range("lab", 0, 2);
    let reached = consumer.committed_offsets(requested, Duration::from_secs(30)).unwrap();
    let reached = reached.elements().into_iter().filter_map(|one| match one.offset() {
        Offset::Offset(offset) => Some(offset),
        Offset::Beginning
        | Offset::End
        | Offset::Stored
        | Offset::Invalid
        | Offset::OffsetTail(_) => None,
    });
    assert_eq!(reached.sum::<i64>(), 3);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_about_one_patient_stay_in_order() {
    let cluster = cluster(&["results"]);
    let brokers = cluster.bootstrap_servers();
    let writer = Writer::new(producer(&brokers).unwrap(), "results", Screen::new(false));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let serving = async { writer.serve(listener.accept().await.unwrap().0).await };
    let sending = async {
        let mut stream = TcpStream::connect(address).await.unwrap();
        for number in 0..30 {
            let message = message(number, &format!("N{}", number % 5));
            stream.write_all(format!("\x0b{message}\x1c\r").as_bytes()).await.unwrap();
            let mut answer = Vec::new();
            while !answer.ends_with(b"\x1c\r") {
                answer.push(stream.read_u8().await.unwrap());
            }
            let answer = String::from_utf8(answer).unwrap();
            assert!(answer.contains(&format!("MSA|AA|C{number}")), "{answer}");
        }
    };
    tokio::join!(serving, sending);
    let found = read_all(&brokers, "results", 30).await;
    let mut seen: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for payload in found.into_values().flatten() {
        let part = |from: &str, to: char| {
            payload.split_once(from).unwrap().1.split(to).next().unwrap().to_owned()
        };
        seen.entry(part("PID|1||", '^')).or_default().push(part("A05|C", '|').parse().unwrap());
    }
    assert_eq!(seen.len(), 5);
    assert!(seen.values().all(|numbers| numbers.is_sorted() && numbers.len() == 6), "{seen:?}");
}
