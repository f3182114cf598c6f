//! A client that simulates a ward's traffic other than vital signs: admissions, laboratory results,
//! FHIR writes and reads, and patient merges. Calls rotate across the nodes and are not retried. A
//! call fails if a node accepts it but does not respond correctly.

use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use serde_json::{Value, json};

use crate::http;
use crate::mllp::MllpClient;
use crate::process::{NodeProcess, pause, spawn, wall_time};

const VISIT_DELAY: Duration = Duration::from_millis(100);
const FHIR: [(&str, &str); 1] = [("Content-Type", "application/fhir+json")];

/// A running ward client.
pub(crate) struct Ward {
    is_over: Arc<AtomicBool>,
    thread: JoinHandle<Visits>,
}

/// The results of a ward client.
#[derive(Debug, Default)]
pub(crate) struct Visits {
    /// The numbers of the patients for whom every call succeeded.
    pub(crate) whole: Vec<u64>,
    pub(crate) failures: Vec<String>,
    /// The first unused patient number.
    pub(crate) next: u64,
}

/// The MLLP and HTTP addresses of the nodes, and the round-robin position.
struct Nodes {
    addresses: Vec<[SocketAddr; 2]>,
    next: usize,
}

impl Ward {
    /// Starts the client, numbering its patients from `first`.
    pub(crate) fn start(nodes: &[NodeProcess], first: u64) -> Self {
        let addresses = nodes.iter().map(|node| [node.mllp, node.http]).collect();
        let (mut nodes, is_over) = (Nodes { addresses, next: 0 }, Arc::<AtomicBool>::default());
        let is_ended = Arc::clone(&is_over);
        let thread = spawn(move || {
            let mut visits = Visits { next: first, ..Visits::default() };
            for number in (first..).take_while(|_| !is_ended.load(Ordering::Acquire)) {
                visits.next = number + 1;
                match nodes.visit(number) {
                    Ok(()) => visits.whole.push(number),
                    Err(error) => visits.failures.push(format!("patient {number}: {error:#}")),
                }
                pause(VISIT_DELAY);
            }
            visits
        });
        Self { is_over, thread }
    }

    pub(crate) fn finish(self) -> Result<Visits> {
        self.is_over.store(true, Ordering::Release);
        self.thread.join().map_err(|_| anyhow!("a client panicked"))
    }
}

impl Nodes {
    /// Returns the next node that reports ready, as a load balancer would.
    fn next_ready_node(&mut self) -> [SocketAddr; 2] {
        for _ in 0..600 {
            self.next += 1;
            let node = self.addresses[self.next % self.addresses.len()];
            let is_up = TcpStream::connect(node[0]).is_ok();
            if is_up && http::get(node[1], "/ready").is_ok_and(|answer| answer.status == 200) {
                return node;
            }
            pause(Duration::from_millis(10));
        }
        self.addresses[0]
    }

    fn send(&mut self, kind: &str, id: &str, segments: &str) -> Result<()> {
        let at = wall_time().format("%Y%m%d%H%M%S+0000").to_string();
        let segments = segments.replace("NOW", &at);
        let message =
            format!("MSH|^~\\&|WARD|CHAOS|MEDULLA|H|{at}||{kind}|{id}|P|2.5.1\r{segments}");
        let answer = MllpClient::connect(self.next_ready_node()[0])?.exchange(&message)?;
        ensure!(answer.code == "AA", "{kind}: {}", answer.text.replace('\r', " / "));
        Ok(())
    }

    fn request_json(&mut self, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
        request_json(self.next_ready_node()[1], method, path, body)
    }

    fn visit(&mut self, number: u64) -> Result<()> {
        // Vary the starting node so that every kind of call reaches every node.
        self.next = usize::try_from(number)?;
        let person = format!("PID|1||W{number}^^^CHAOS^MR||{}^Ada||19600101|F\r", family(number));
        let stay = format!("PV1|1|I|W1^R{number}^1^CHAOS||||||||||||||||V{number}\r");
        let admitted = format!("EVN|A01|NOW\r{person}{stay}AL1|1||70618^Penicillin^RXNORM\r");
        self.send("ADT^A01", &format!("A{number}"), &admitted)?;
        let found = "OBR|1||L1|24323-8^Panel^LN|||NOW\r\
            OBX|1|SN|1988-5^CRP^LN||<^5|mg/L|||||F|||NOW\r\
            OBX|2|NM|3040-3^Lipase^LN||900|U/L|13-60|HH|||F|||NOW\r";
        self.send("ORU^R01", &format!("L{number}"), &format!("{person}{found}"))?;
        if number.is_multiple_of(4) {
            let other = format!("PID|1||X{number}^^^CHAOS^MR||Unknown^Woman\r");
            self.send("ADT^A04", &format!("R{number}"), &format!("EVN|A04|NOW\r{other}PV1|1|E\r"))?;
            let joined = format!("EVN|A40|NOW\r{person}MRG|X{number}^^^CHAOS^MR\r");
            self.send("ADT^A40", &format!("M{number}"), &joined)?;
        }
        let (path, patient) = (format!("/fhir/Condition/c{number}"), format!("CHAOS.W{number}"));
        let condition = json!({
            "resourceType": "Condition", "id": format!("c{number}"),
            "subject": { "reference": format!("Patient/{patient}") },
            "code": { "coding": [{ "system": "urn:chaos", "code": format!("c{number}") }] },
        });
        self.request_json("PUT", &path, Some(&condition))?;
        ensure!(
            self.request_json("GET", &path, None)?["code"] == condition["code"],
            "{path} differs from what was written"
        );
        let found =
            self.request_json("GET", &format!("/fhir/Condition?patient={patient}"), None)?;
        ensure!(
            found["entry"][0]["resource"]["id"] == condition["id"],
            "{path} was not found by search"
        );
        self.request_json("GET", &format!("/api/v1/patients/{patient}"), None).map(drop)
    }
}

/// Returns an alphabetic family name that is not a prefix of any other generated name.
fn family(number: u64) -> String {
    format!("{number:05}").bytes().map(|digit| char::from(digit - b'0' + b'b')).collect()
}

fn request_json(node: SocketAddr, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
    let body = body.map(Value::to_string);
    let answer = http::request(node, method, path, &FHIR, body.as_deref());
    let answer = answer.with_context(|| format!("{method} {path}"))?;
    let body_text = String::from_utf8_lossy(&answer.body);
    ensure!(answer.status < 300, "{method} {path}: {} {body_text}", answer.status);
    answer.json()
}

/// Checks that a node of any release returns the data of one simulated patient visit completely and
/// correctly.
pub(crate) fn check_read(node: SocketAddr, number: u64) -> Result<()> {
    let response_text =
        request_json(node, "GET", &format!("/api/v1/patients/CHAOS.W{number}"), None)?.to_string();
    ensure!(response_text.contains(&format!("R{number}")), "patient {number} has no bed");
    let path = format!("/fhir/Observation?patient=CHAOS.W{number}&code=1988-5");
    let bounded = &request_json(node, "GET", &path, None)?["entry"][0]["resource"];
    let is_text = bounded["valueString"].as_str().is_some_and(|text| text.starts_with('<'));
    let is_right = is_text || bounded["valueQuantity"]["comparator"] == "<";
    ensure!(is_right, "the result <5 of patient {number} is {bounded}");
    Ok(())
}

/// Checks that searches across all patients find the data of one simulated patient visit,
/// regardless of which release stored it.
pub(crate) fn check_found(node: SocketAddr, number: u64) -> Result<()> {
    let searches = [
        format!("Condition?code=urn:chaos%7Cc{number}"),
        format!("Patient?family={}", family(number)),
        format!("Encounter?patient=CHAOS.W{number}&class=IMP"),
    ];
    for search in searches {
        let found = request_json(node, "GET", &format!("/fhir/{search}"), None)?;
        ensure!(found["entry"].as_array().is_some_and(|it| it.len() == 1), "{search}: {found}");
    }
    Ok(())
}
