//! Tests outbound HL7 v2 when the sending node of a cluster dies: no message is lost, each
//! patient's messages arrive in order, and duplicates are identical.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use node_app::{Receiver, ReceiverFilter};
use node_gateway::context::Caller;
use node_hl7::message::{self, Disposition};

use crate::cluster_world::{Cluster, until};

/// The messages that a receiver has received, as text.
type Inbox = Arc<Mutex<Vec<String>>>;

fn field<'m>(message: &'m str, segment: &str, number: usize) -> &'m str {
    let line = message.split('\r').find(|line| line.starts_with(segment)).unwrap_or_default();
    line.split('|').nth(number).unwrap_or_default()
}

/// Starts a receiver on its own socket that acknowledges every message.
#[expect(clippy::disallowed_methods, reason = "it must outlive the nodes and their runtimes")]
fn receiver() -> (Receiver, Inbox) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let received = Inbox::default();
    let noted = Arc::clone(&received);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let noted = Arc::clone(&noted);
            std::thread::spawn(move || acknowledge(stream, &noted));
        }
    });
    let wanted = ReceiverFilter::read(&["adt".to_owned()]).unwrap();
    (Receiver::new("lab", address, wanted), received)
}

fn acknowledge(mut stream: TcpStream, noted: &Inbox) {
    let (mut held, mut input) = (Vec::new(), [0; 4096]);
    while let Ok(read @ 1..) = stream.read(&mut input) {
        held.extend_from_slice(&input[..read]);
        while let Some(end) = held.iter().position(|byte| *byte == 0x1C) {
            let frame: Vec<u8> = held.drain(..(end + 2).min(held.len())).collect();
            let message = String::from_utf8(frame[1..end].to_vec()).unwrap();
            let id = field(&message, "MSH", 9).to_owned();
            noted.lock().unwrap().push(message);
            let ack = format!("\x0BMSH|^~\\&|L|L|M|N|2026||ACK|{id}|P|2.5\rMSA|AA|{id}\r\x1C\r");
            if stream.write_all(ack.as_bytes()).is_err() {
                return;
            }
        }
    }
}

/// Sends a patient update through a node, with its sequence number in PV1-3.
fn send(cluster: &Cluster, at: usize, patient: u32, number: u32) {
    let node = cluster.node(at);
    let message = format!(
        "MSH|^~\\&|KIS|NORTH|MED|NORTH|20261122090000||ADT^A08|{patient}-{number}|P|2.5.1\r\
         EVN|A08|20261122083000\rPID|1||{patient}^^^NORTH^MR||Canary^Ada\rPV1|1|I|W{number}\r"
    );
    let caller = Caller::unproven("mllp:KIS|NORTH", "TREAT");
    // A shard briefly rejects messages while it moves to another node.
    until("the message is accepted", || {
        let taken = message::receive(&node.gateway, &caller, message.as_bytes(), "mllp");
        let taken = node.runtime().block_on(taken);
        matches!(taken.disposition, Disposition::Accepted | Disposition::Duplicate)
    });
}

fn sender(cluster: &Cluster) -> Option<usize> {
    (0..cluster.nodes.len()).find(|at| {
        cluster.nodes[*at].as_ref().is_some_and(|node| {
            let directory = node.gateway.directory("Subscription");
            node.gateway.runtime.serves(&directory)
        })
    })
}

#[test]
fn another_node_resumes_sending_after_the_sender_dies() {
    const PATIENTS: u32 = 6;
    const ROUNDS: u32 = 8;
    let (lab, received) = receiver();
    let mut cluster = Cluster::start(3, |setting| setting.receivers = Arc::new([lab.clone()]));
    // A receiver gets only the messages that arrive after it was enrolled, so send probes until the
    // first one reaches it.
    let mut probes = 0;
    while received.lock().unwrap().is_empty() {
        send(&cluster, 0, 99, probes);
        probes += 1;
        std::thread::park_timeout(std::time::Duration::from_millis(200));
        assert!(probes < 200, "nothing was sent");
    }
    for round in 0..ROUNDS {
        if round == ROUNDS / 2 {
            let owner = sender(&cluster).unwrap();
            cluster.kill(owner);
        }
        let living: Vec<usize> = (0..3).filter(|at| cluster.nodes[*at].is_some()).collect();
        for patient in 0..PATIENTS {
            let at = living[usize::try_from(patient + round).unwrap() % living.len()];
            send(&cluster, at, patient, round);
        }
    }
    let distinct = || {
        let mut messages = BTreeMap::new();
        for message in received.lock().unwrap().iter() {
            let id = field(message, "MSH", 9).to_owned();
            let known = messages.entry(id).or_insert_with(|| message.clone());
            assert_eq!(known, message, "a retry sends the same message");
        }
        let news = messages.values().filter(|one| !field(one, "PID", 3).starts_with("99^"));
        news.count()
    };
    until("all messages are received", || {
        distinct() == usize::try_from(PATIENTS * ROUNDS).unwrap()
    });
    let mut orders: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for message in received.lock().unwrap().iter() {
        let order = orders.entry(field(message, "PID", 3).to_owned()).or_default();
        let place = field(message, "PV1", 3).to_owned();
        if !order.contains(&place) {
            order.push(place);
        }
    }
    let expected: Vec<String> = (0..ROUNDS).map(|round| format!("W{round}")).collect();
    orders.retain(|patient, _| !patient.starts_with("99^"));
    assert_eq!(orders.len(), usize::try_from(PATIENTS).unwrap());
    for (patient, order) in orders {
        assert_eq!(order, expected, "{patient}");
    }
}
