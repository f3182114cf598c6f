//! A client that does what a ward and its applications do, beyond vital signs: admits, reports what
//! a laboratory found, writes and reads FHIR, joins records. Each call goes to the next node, and
//! is tried once: one that a node takes and does not answer rightly has failed.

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

const REST: Duration = Duration::from_millis(100);
const FHIR: [(&str, &str); 1] = [("Content-Type", "application/fhir+json")];

/// The client while it runs.
pub(crate) struct Ward {
    is_over: Arc<AtomicBool>,
    thread: JoinHandle<Visits>,
}

/// What it did.
#[derive(Debug, Default)]
pub(crate) struct Visits {
    /// The numbers of the patients for whom everything was acknowledged.
    pub(crate) whole: Vec<u64>,
    pub(crate) failures: Vec<String>,
    /// The first number that was not used.
    pub(crate) next: u64,
}

/// MLLP and HTTP of each node, and whose turn it is.
struct Nodes {
    addresses: Vec<[SocketAddr; 2]>,
    next: usize,
}

impl Ward {
    /// Its patients are numbered from `first` on.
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
                pause(REST);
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
    /// The next node that says it is ready, as a load balancer finds it.
    fn ready(&mut self) -> [SocketAddr; 2] {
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
        let answer = MllpClient::connect(self.ready()[0])?.exchange(&message)?;
        ensure!(answer.code == "AA", "{kind}: {}", answer.text.replace('\r', " / "));
        Ok(())
    }

    fn ask(&mut self, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
        ask(self.ready()[1], method, path, body)
    }

    fn visit(&mut self, number: u64) -> Result<()> {
        // So that each kind of call meets each node.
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
        self.ask("PUT", &path, Some(&condition))?;
        ensure!(self.ask("GET", &path, None)?["code"] == condition["code"], "{path} is another");
        let found = self.ask("GET", &format!("/fhir/Condition?patient={patient}"), None)?;
        ensure!(found["entry"][0]["resource"]["id"] == condition["id"], "{path} is not found");
        self.ask("GET", &format!("/api/v1/patients/{patient}"), None).map(drop)
    }
}

/// A name of letters that begins no other.
fn family(number: u64) -> String {
    format!("{number:05}").bytes().map(|digit| char::from(digit - b'0' + b'b')).collect()
}

fn ask(node: SocketAddr, method: &str, path: &str, body: Option<&Value>) -> Result<Value> {
    let body = body.map(Value::to_string);
    let answer = http::request(node, method, path, &FHIR, body.as_deref());
    let answer = answer.with_context(|| format!("{method} {path}"))?;
    let said = String::from_utf8_lossy(&answer.body);
    ensure!(answer.status < 300, "{method} {path}: {} {said}", answer.status);
    answer.json()
}

/// Checks that a node of any release reads all of a visit, and rightly.
pub(crate) fn check_read(node: SocketAddr, number: u64) -> Result<()> {
    let shown = ask(node, "GET", &format!("/api/v1/patients/CHAOS.W{number}"), None)?.to_string();
    ensure!(shown.contains(&format!("R{number}")), "patient {number} is in no bed");
    let path = format!("/fhir/Observation?patient=CHAOS.W{number}&code=1988-5");
    let bounded = &ask(node, "GET", &path, None)?["entry"][0]["resource"];
    let is_text = bounded["valueString"].as_str().is_some_and(|text| text.starts_with('<'));
    let is_right = is_text || bounded["valueQuantity"]["comparator"] == "<";
    ensure!(is_right, "the result <5 of patient {number} is {bounded}");
    Ok(())
}

/// Checks that searches over all patients find a visit, whichever release stored it.
pub(crate) fn check_found(node: SocketAddr, number: u64) -> Result<()> {
    let searches = [
        format!("Condition?code=urn:chaos%7Cc{number}"),
        format!("Patient?family={}", family(number)),
        format!("Encounter?patient=CHAOS.W{number}&class=IMP"),
    ];
    for search in searches {
        let found = ask(node, "GET", &format!("/fhir/{search}"), None)?;
        ensure!(found["entry"].as_array().is_some_and(|it| it.len() == 1), "{search}: {found}");
    }
    Ok(())
}
