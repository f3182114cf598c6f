//! Scripted HL7 v2 receivers, and a hospital that sends messages to the node.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use actors_core::Authority;
use actors_runtime::trail;
use node_auth::Directory;
use node_gateway::config::IngestLimits;
use node_gateway::context::Caller;
use node_gateway::receiver::{Receiver, ReceiverFilter};
use node_gateway::webhook_target::WebhookTarget;
use node_hl7::message as hl7;
use node_hl7::message::Disposition;
use node_outbound::post::Dial;
use node_outbound::subscriptions::run;
use schema_env::net::{BoxedDuplex, NetFuture};
use schema_hl7::mllp::{FrameDecoder, encode_frame};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;

use super::super::world::Node;

/// A receiver's scripted reaction to the next message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    Refuse(&'static str),
    /// Receives the message and sends no acknowledgement.
    Silence,
    /// Receives the message and closes the connection.
    HangUp,
    /// Sends the acknowledgement of another message first.
    Late,
}

/// All receivers, by name.
#[derive(Default)]
pub(super) struct Lab {
    received: Mutex<BTreeMap<String, Vec<String>>>,
    replies: Mutex<VecDeque<Reply>>,
    /// The receivers that are reachable again although their name marks them as unreachable.
    back: Mutex<BTreeSet<String>>,
    news: Notify,
}

impl Lab {
    pub(super) fn new() -> Arc<Self> {
        Arc::default()
    }

    pub(super) fn received(&self, name: &str) -> Vec<String> {
        self.received.lock().unwrap().get(name).cloned().unwrap_or_default()
    }

    pub(super) fn next(&self, replies: &[Reply]) {
        self.replies.lock().unwrap().extend(replies);
    }

    pub(super) fn reconnect(&self, name: &str) {
        self.back.lock().unwrap().insert(name.to_owned());
    }
}

struct Lines(Arc<Lab>);

impl Dial for Lines {
    fn dial<'a>(&'a self, _target: &'a WebhookTarget) -> NetFuture<'a, BoxedDuplex> {
        Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) })
    }

    fn dial_receiver<'a>(&'a self, receiver: &'a Receiver) -> NetFuture<'a, BoxedDuplex> {
        let is_back = self.0.back.lock().unwrap().contains(&receiver.name);
        if receiver.name == "away" && !is_back {
            return Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) });
        }
        let (ours, theirs) = tokio::io::duplex(64 * 1024);
        tokio::spawn(serve(Arc::clone(&self.0), receiver.name.clone(), theirs));
        Box::pin(async move { Ok(Box::new(ours) as BoxedDuplex) })
    }
}

async fn serve(lab: Arc<Lab>, name: String, mut stream: DuplexStream) {
    let (mut decoder, mut input) = (FrameDecoder::new(1024 * 1024), [0; 4096]);
    loop {
        for frame in decoder.by_ref() {
            let message = String::from_utf8(frame.unwrap().bytes.into_exposed()).unwrap();
            let id = field(&message, "MSH", 10).to_owned();
            lab.received.lock().unwrap().entry(name.clone()).or_default().push(message);
            let reply = lab.replies.lock().unwrap().pop_front();
            let ack = |code: &str, id: &str, error: &str| {
                let text = format!(
                    "MSH|^~\\&|LIS|LAB|M|N|20261123||ACK|{id}a|P|2.5\rMSA|{code}|{id}\r{error}"
                );
                encode_frame(text.as_bytes())
            };
            let answers = match reply {
                None => vec![ack("AA", &id, "")],
                Some(Reply::Late) => vec![ack("AE", "0-other", ""), ack("AA", &id, "")],
                Some(Reply::Refuse(code)) => {
                    vec![ack(code, &id, "ERR||PID^1^5|101^Required^HL70357|E\r")]
                }
                Some(Reply::Silence) => Vec::new(),
                Some(Reply::HangUp) => {
                    lab.news.notify_waiters();
                    return;
                }
            };
            for answer in answers {
                if stream.write_all(&answer).await.is_err() {
                    return;
                }
            }
            lab.news.notify_waiters();
        }
        match stream.read(&mut input).await {
            Ok(0) | Err(_) => return,
            Ok(read) => decoder.push(&input[..read]),
        }
    }
}

pub(super) fn receiver(name: &str, events: &[&str]) -> Receiver {
    let events: Vec<String> = events.iter().map(|event| (*event).to_owned()).collect();
    Receiver::new(name, format!("{name}.example:2575"), ReceiverFilter::read(&events).unwrap())
}

/// A node with its running delivery service.
pub(super) struct Sending {
    pub(super) node: Node,
    pub(super) lab: Arc<Lab>,
    serving: JoinHandle<()>,
    stopping: watch::Sender<bool>,
}

impl Sending {
    pub(super) async fn new(limits: IngestLimits) -> Self {
        Self::of(Node::with(limits).await).await
    }

    /// Creates a node that requires authentication, with its delivery service.
    pub(super) async fn guarded(limits: IngestLimits) -> Self {
        Self::of(Node::with(limits).await.guarded(Directory::default())).await
    }

    async fn of(node: Node) -> Self {
        let (lab, stopping) = (Lab::new(), watch::Sender::new(false));
        let serving = begin(&node, &lab, &stopping);
        let sending = Self { node, lab, serving, stopping };
        // Wait for enrolment, because a receiver gets no messages from before it was enrolled.
        for _ in 0..5 {
            sending.pass(200).await;
        }
        sending
    }

    /// Aborts the service mid-operation and starts it again.
    pub(super) fn restart(&mut self) {
        self.serving.abort();
        self.serving = begin(&self.node, &self.lab, &self.stopping);
    }

    /// Restarts the service with different configured receivers.
    pub(super) fn configure(&mut self, receivers: Arc<[Receiver]>) {
        self.node.gateway.limits.receivers = receivers;
        self.node.router =
            node_http::server::router(self.node.gateway.clone(), self.node.status.clone());
        self.restart();
    }

    async fn pass(&self, milliseconds: u32) {
        self.node.clock.advance_micros(milliseconds * 1_000);
        let patience = Duration::from_millis(u64::from(milliseconds));
        let _came = tokio::time::timeout(patience, self.lab.news.notified()).await.is_ok();
    }

    /// Ingests a message from the hospital and asserts that it is accepted.
    pub(super) async fn take(&self, message: &[u8]) {
        let caller = Caller::unproven("mllp:KIS|NORTH", "TREAT");
        let caller = Caller { authority: Authority::Internal, ..caller };
        let taken = Box::pin(hl7::receive(&self.node.gateway, &caller, message, "mllp")).await;
        let is_taken = matches!(taken.disposition, Disposition::Accepted | Disposition::Duplicate);
        assert!(is_taken, "{}", String::from_utf8_lossy(&taken.reply));
        // Records of different shards are ordered by time, so advance the clock.
        self.node.clock.advance_micros(1);
    }

    /// Waits until a receiver has at least `count` messages, and returns them.
    pub(super) async fn until(&self, name: &str, count: usize) -> Vec<String> {
        for _ in 0..3_000 {
            let received = self.lab.received(name);
            if received.len() >= count {
                return received;
            }
            self.pass(200).await;
        }
        panic!("{name} got {:?}", self.lab.received(name));
    }

    /// Waits until a receiver has a message that matches the predicate, and returns all its
    /// messages.
    pub(super) async fn until_some(
        &self,
        name: &str,
        is_it: impl Fn(&String) -> bool,
    ) -> Vec<String> {
        for _ in 0..3_000 {
            let received = self.lab.received(name);
            if received.iter().any(&is_it) {
                return received;
            }
            self.pass(200).await;
        }
        panic!("{name} got {:?}", self.lab.received(name));
    }

    pub(super) async fn until_state(&self, name: &str, is_it: impl Fn(&Value) -> bool) -> Value {
        for _ in 0..3_000 {
            let list = self.node.get("/api/v1/receivers").await.expect(200);
            let found = list.list("/receivers").iter().find(|one| one["name"] == name);
            if let Some(found) = found.filter(|one| is_it(one)) {
                return found.clone();
            }
            self.pass(200).await;
        }
        panic!("timed out waiting for the state of {name}");
    }

    /// Lets some time pass.
    pub(super) async fn idle(&self) {
        for _ in 0..10 {
            self.pass(200).await;
        }
    }

    /// Lets some time pass, then waits until a receiver's queue is empty.
    pub(super) async fn settled(&self, name: &str) {
        self.idle().await;
        self.until_state(name, |state| state["waiting"] == 0).await;
    }

    /// Returns a principal's audited operations on a patient's record.
    pub(super) async fn audited_operations(&self, who: &str, patient: &str) -> Vec<String> {
        let snapshot = self.node.gateway.runtime.snapshot().await.unwrap();
        let patient = self.node.gateway.patient(patient);
        let entries = trail::of_entity(&*snapshot, &patient, 1_000).await.unwrap();
        let own = entries.into_iter().filter(|entry| entry.record.principal.as_str() == who);
        own.map(|entry| entry.record.operation).collect()
    }
}

fn begin(node: &Node, lab: &Arc<Lab>, stopping: &watch::Sender<bool>) -> JoinHandle<()> {
    let lines = Arc::new(Lines(Arc::clone(lab)));
    tokio::spawn(run(node.gateway.clone(), lines, stopping.subscribe()))
}

pub(super) fn segments(message: &str) -> Vec<&str> {
    message.split_terminator('\r').collect()
}

/// Returns a field of the first segment with the given name.
pub(super) fn field<'m>(message: &'m str, segment: &str, number: usize) -> &'m str {
    let line = segments(message).into_iter().find(|line| line.starts_with(segment));
    let number = if segment == "MSH" { number - 1 } else { number };
    line.and_then(|line| line.split('|').nth(number)).unwrap_or_default()
}

fn message(kind: &str, control_id: &str, rest: &[String]) -> Vec<u8> {
    let header =
        format!("MSH|^~\\&|KIS|NORTH|MED|NORTH|20261122220000||{kind}|{control_id}|P|2.5.1");
    let lines = std::iter::once(&header).chain(rest);
    lines.flat_map(|line| format!("{line}\r").into_bytes()).collect()
}

fn person(number: &str) -> String {
    format!("PID|1||{number}^^^NORTH^MR||Canary^Ada{number}||19610504|F")
}

/// Builds an ADT message for a patient in a ward.
pub(super) fn hospital(event: &str, control_id: &str, number: &str, ward: &str) -> Vec<u8> {
    let visit = format!("PV1|1|I|{ward}^R1^B1^NORTH||||||||||||||||V{number}^^^NORTH^VN");
    let event_line = format!("EVN|{event}|20261122210000");
    let rest = [event_line, person(number), visit, "ZXX|own|content".to_owned()];
    message(&format!("ADT^{event}"), control_id, &rest)
}

/// Builds a demographics update without an encounter.
pub(super) fn renamed(control_id: &str, number: &str) -> Vec<u8> {
    let rest = ["EVN|A31|20261122213000".to_owned(), person(number)];
    message("ADT^A31", control_id, &rest)
}

pub(super) fn merge(control_id: &str, kept: &str, gone: &str) -> Vec<u8> {
    let gone = format!("MRG|{gone}^^^NORTH^MR");
    let rest = ["EVN|A40|20261122213000".to_owned(), person(kept), gone];
    message("ADT^A40", control_id, &rest)
}

pub(super) fn potassium(control_id: &str, number: &str, value: &str, flag: &str) -> Vec<u8> {
    let order = format!("OBR|1|P{control_id}|F{control_id}|2823-3^Potassium^LN|||20261122213000");
    let result =
        format!("OBX|1|NM|2823-3^Potassium^LN||{value}|mmol/L|3.5-5.1|{flag}|||F|||20261122213000");
    message("ORU^R01", control_id, &[person(number), order, result])
}

/// Builds the vital signs of a critically ill patient.
pub(super) fn vital_signs(control_id: &str, number: &str) -> Vec<u8> {
    let order = "OBR|1||V1|85353-1^Vital signs panel^LN|||20261122215000".to_owned();
    let signs = [
        ("9279-1^Respiratory rate^LN", "30", "/min"),
        ("59408-5^Oxygen saturation^LN", "88", "%"),
        ("8480-6^Systolic blood pressure^LN", "85", "mm[Hg]"),
        ("8867-4^Heart rate^LN", "135", "/min"),
        ("8310-5^Body temperature^LN", "36.5", "Cel"),
    ];
    let mut rest = vec![person(number), order];
    for (index, (code, value, unit)) in signs.into_iter().enumerate() {
        let number = index + 1;
        rest.push(format!("OBX|{number}|NM|{code}||{value}|{unit}|||||F|||20261122215000"));
    }
    message("ORU^R01", control_id, &rest)
}
