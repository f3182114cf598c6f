//! Tests the MQTT feed against a scripted broker: no message is lost or stops the feed (LOSS-1),
//! and none reaches the wrong patient (ID-1).

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use node_app::{Environment, Node, NodeConfig, assemble};
use node_mqtt::BrokerConfig;
use node_store_embedded::Execution;
use schema_env::real::{RealClock, RealDisk, RealRng, TcpNetwork, ThreadSpawner};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

const RETAIN: u8 = 1;
const REFUSED: u8 = 0x80;

/// The broker's side of one connection from the node.
struct Session(TcpStream);

impl Session {
    /// Accepts the connection and responds to its subscription with `code`.
    async fn accept(broker: &TcpListener, is_resumed: bool, code: u8) -> Self {
        let mut session = Self(broker.accept().await.unwrap().0);
        session.expect(1).await;
        session.write(0x20, &[is_resumed.into(), 0]).await;
        let request = session.expect(8).await;
        session.write(0x90, &[request[0], request[1], code]).await;
        session
    }

    async fn expect(&mut self, kind: u8) -> Vec<u8> {
        assert_eq!(self.0.read_u8().await.unwrap() >> 4, kind);
        let mut body = vec![0; self.0.read_u8().await.unwrap().into()];
        self.0.read_exact(&mut body).await.unwrap();
        body
    }

    async fn write(&mut self, first: u8, body: &[u8]) {
        let (mut packet, mut length) = (vec![first], body.len());
        while length > 0 {
            packet.push(u8::try_from(length % 128).unwrap() | if length > 127 { 128 } else { 0 });
            length /= 128;
        }
        self.0.write_all(&[&packet, body].concat()).await.unwrap();
    }

    /// Publishes with QoS 1 and waits for the acknowledgement.
    async fn publish(&mut self, flags: u8, payload: &Value) {
        let body = [b"\0\x05w/mon\0\x01", payload.to_string().as_bytes()].concat();
        self.write(0x32 | flags, &body).await;
        self.expect(4).await;
    }
}

async fn start(folder: &tempfile::TempDir, broker: &TcpListener) -> Node {
    let environment = Environment {
        disk: Arc::new(RealDisk),
        clock: Arc::new(RealClock::new()),
        rng: Arc::new(RealRng),
        network: Arc::new(TcpNetwork),
        execution: Execution::Threads(Arc::new(ThreadSpawner)),
    };
    let brokers = vec![BrokerConfig {
        name: "gateway".to_owned(),
        address: broker.local_addr().unwrap().to_string(),
        tls: None,
        client_id: "test".to_owned(),
        credentials: Default::default(),
        topics: vec!["w/{device}".parse().unwrap()],
    }];
    let http = Some("127.0.0.1:0".to_owned());
    let config = NodeConfig { brokers, http, ..NodeConfig::new(folder.path().join("data")) };
    Box::pin(assemble(environment, config)).await.unwrap()
}

/// Sends an HTTP request and returns the complete response.
async fn request(node: SocketAddr, line: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(node).await.unwrap();
    let request = format!(
        "{line} HTTP/1.0\r\nhost: {node}\r\nx-medulla-purpose: TREAT\r\n\
         content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    response
}

async fn eventually(node: SocketAddr, path: &str, text: &str) {
    let mut response = String::new();
    let poll = async {
        while !response.contains(text) {
            response = request(node, &format!("GET {path}"), "").await;
        }
    };
    if tokio::time::timeout(Duration::from_secs(60), poll).await.is_ok() {
        return;
    }
    panic!("{path} lacks {text}: {response}");
}

async fn associate(node: SocketAddr, patient: &str, at: Option<&str>) {
    let resource = json!({ "resourceType": "Patient", "id": patient });
    request(node, &format!("PUT /fhir/Patient/{patient}"), &resource.to_string()).await;
    let body = json!({ "patient": patient, "at": at }).to_string();
    let response = request(node, "POST /api/v1/devices/mon/associate", &body).await;
    assert!(response.contains(" 200 "), "{response}");
}

async fn expect_count(node: SocketAddr, patient: &str, count: usize) {
    let path = format!("/fhir/Observation?patient={patient}&_summary=count");
    eventually(node, &path, &format!("\"total\":{count}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_message_is_stored_for_its_patient_or_quarantined() {
    let folder = tempfile::tempdir().unwrap();
    let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let node = start(&folder, &broker).await;
    let http = node.http_address().unwrap();
    let now = node.gateway().runtime.now().unix_micros() / 1_000_000;
    associate(http, "p1", Some("2020-01-01T00:00:00Z")).await;
    let mut session = Session::accept(&broker, false, 1).await;
    session.publish(0, &json!({ "ecg": "1".repeat(1_100_000) })).await;
    let readings = [50, 40, 30].map(|age| json!({ "ts": now - age, "hr": 60 + age }));
    session.publish(0, &json!(readings)).await;
    session.publish(0, &json!({ "spo2": 79 })).await;
    expect_count(http, "p1", 4).await;
    associate(http, "p2", None).await;
    drop(session);
    let mut session = Session::accept(&broker, true, 1).await;
    // In order: a queued message without a time, a retained message that is already stored, a new
    // retained message, and a backlog message.
    session.publish(0, &json!({ "spo2": 78 })).await;
    session.publish(RETAIN, &json!({ "spo2": 79 })).await;
    session.publish(RETAIN, &json!({ "spo2": 77 })).await;
    session.publish(0, &json!({ "ts": now - 900, "hr": 155 })).await;
    expect_count(http, "p1", 5).await;
    expect_count(http, "p2", 0).await;
    eventually(http, "/metrics", "medulla_mqtt_quarantined_total 3").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_subscription_is_in_the_metrics_and_the_console() {
    let folder = tempfile::tempdir().unwrap();
    let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let node = start(&folder, &broker).await;
    let http = node.http_address().unwrap();
    let session = Session::accept(&broker, false, REFUSED).await;
    eventually(http, "/metrics", "medulla_feeds_stalled 1").await;
    eventually(http, "/console/", "Feed stalled: <bdi>MQTT gateway").await;
    drop(session);
    let _session = Session::accept(&broker, false, 1).await;
    eventually(http, "/metrics", "medulla_feeds_stalled 0").await;
    node.stop().await;
}
