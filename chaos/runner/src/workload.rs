//! The main workload. Each client sends results for its own patients, retries until they are
//! acknowledged and records the acknowledgements. A final check verifies that each acknowledged
//! result is stored exactly once (ACK-1, ONCE-1).

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use serde_json::{Value, json};
use sim_checks::Certainty;
use sim_checks::properties::once::{EffectFault, check_effect_count};

use crate::http;
use crate::mllp::MllpClient;
use crate::process::{now, pause, spawn};

/// Patients per client.
const PATIENTS: u64 = 4;
/// The number of days over which result timestamps are spread. They fall in a past month, since
/// results need not be current. Each of a client's results has a unique second within this period.
const DAYS_MAX: u64 = 31;
const SECONDS_PER_DAY: u64 = 86_400;
/// The length of the timeline window fetched per request, in seconds. A page contains up to ten
/// thousand items, and each result produces about six.
const WINDOW_SECONDS: u64 = 3_600;
/// The maximum number of failed calls of each kind that are printed for diagnosis.
const PRINTED_FAILURES_MAX: u64 = 5;

/// The results acknowledged to one client: for each patient, the result timestamps, each of which
/// identifies one message.
pub(crate) type Acknowledged = BTreeMap<String, Vec<String>>;

/// Counters that the clients share.
#[derive(Default)]
pub(crate) struct Progress {
    pub(crate) acknowledged: AtomicU64,
    pub(crate) resent: AtomicU64,
    /// The number of negative ACKs.
    pub(crate) refused: AtomicU64,
    /// The number of messages that got no response on their connection.
    pub(crate) unanswered: AtomicU64,
    pub(crate) is_over: AtomicBool,
    is_given_up: AtomicBool,
    /// The time until each message was acknowledged, including retries, in milliseconds.
    latencies_ms: Mutex<Vec<u64>>,
    /// The delay between an acknowledgement and a client's next message.
    rest: Duration,
    /// A custom timeout after which a client switches to the next node.
    patience: Option<Duration>,
}

impl Progress {
    /// Creates the shared state for clients that pause between messages to leave CPU time free.
    pub(crate) fn paced(rest: Duration, patience: Option<Duration>) -> Self {
        Self { rest, patience, ..Self::default() }
    }

    /// Stops the clients without waiting for acknowledgements. The run cannot be verified
    /// afterwards.
    pub(crate) fn give_up(&self) {
        self.is_given_up.store(true, Ordering::Release);
    }

    /// Returns the number of calls that were rejected or got no response.
    pub(crate) fn failed_calls(&self) -> u64 {
        self.refused.load(Ordering::Relaxed) + self.unanswered.load(Ordering::Relaxed)
    }

    /// Returns and clears the latencies recorded since the last call, in milliseconds and in
    /// ascending order.
    pub(crate) fn take_latencies_ms(&self) -> Vec<u64> {
        let mut latencies = self.latencies_ms.lock().unwrap_or_else(PoisonError::into_inner);
        let mut taken = std::mem::take(&mut *latencies);
        taken.sort_unstable();
        taken
    }
}

/// Starts `clients` clients. Each fails over to the next of `addresses` when a node fails.
pub(crate) fn start(
    clients: usize,
    addresses: &[SocketAddr],
    progress: &Arc<Progress>,
) -> Vec<JoinHandle<Acknowledged>> {
    (0..clients)
        .map(|client| {
            let progress = Arc::clone(progress);
            let mut addresses = addresses.to_vec();
            let first = client % addresses.len().max(1);
            addresses.rotate_left(first);
            spawn(move || send_until_over(client, &addresses, &progress))
        })
        .collect()
}

/// A client's current connection and its position in the list of addresses.
pub(crate) struct FailoverConnection<'a> {
    addresses: &'a [SocketAddr],
    next: usize,
    open: Option<MllpClient>,
}

impl<'a> FailoverConnection<'a> {
    pub(crate) const fn new(addresses: &'a [SocketAddr], next: usize) -> Self {
        Self { addresses, next, open: None }
    }

    /// Takes the open connection or opens a new one. If connecting fails, advances to the next
    /// address.
    fn take_or_connect(&mut self, patience: Option<Duration>) -> Result<MllpClient> {
        if let Some(open) = self.open.take().filter(MllpClient::is_open) {
            return Ok(open);
        }
        MllpClient::connect_with_timeout(self.address(), patience).inspect_err(|_| self.next += 1)
    }

    const fn address(&self) -> SocketAddr {
        self.addresses[self.next % self.addresses.len()]
    }
}

fn send_until_over(client: usize, addresses: &[SocketAddr], progress: &Progress) -> Acknowledged {
    let mut acknowledged = Acknowledged::new();
    let mut line = FailoverConnection::new(addresses, 0);
    let mut number = 0;
    while !progress.is_over.load(Ordering::Acquire) {
        let patient = format!("{client}{:02}", number % PATIENTS);
        let control_id = format!("C{client}-{number}");
        let message = result_message(&patient, &control_id, number);
        let begun = now();
        send_one(&mut line, &message, &control_id, progress);
        let took_ms = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
        progress.latencies_ms.lock().unwrap_or_else(PoisonError::into_inner).push(took_ms);
        acknowledged.entry(patient).or_default().push(result_timestamp(number));
        progress.acknowledged.fetch_add(1, Ordering::Relaxed);
        number += 1;
        pause(progress.rest);
    }
    acknowledged
}

/// Sends a message, retrying with the same control id until it is acknowledged.
pub(crate) fn send_one(
    line: &mut FailoverConnection<'_>,
    message: &str,
    control_id: &str,
    progress: &Progress,
) {
    let mut tries = 0_u64;
    while !progress.is_given_up.load(Ordering::Acquire) {
        if tries > 0 {
            progress.resent.fetch_add(1, Ordering::Relaxed);
            pause(Duration::from_millis(10));
        }
        tries += 1;
        let Ok(mut client) = line.take_or_connect(progress.patience) else { continue };
        let answer = match client.exchange(message) {
            Ok(answer) => answer,
            Err(error) => {
                if progress.unanswered.fetch_add(1, Ordering::Relaxed) < PRINTED_FAILURES_MAX {
                    eprintln!("no response from {}: {error:#}", line.address());
                }
                line.next += 1;
                continue;
            }
        };
        if answer.control_id == control_id {
            line.open = Some(client);
            if answer.code == "AA" {
                return;
            }
            if progress.refused.fetch_add(1, Ordering::Relaxed) < PRINTED_FAILURES_MAX {
                eprintln!("rejected: {}", answer.text.replace('\r', " / "));
            }
            if progress.patience.is_some() {
                // Move away from a node that cannot serve requests, as a load balancer would.
                (line.open, line.next) = (None, line.next + 1);
            }
        }
    }
}

/// Returns the unique day of March 2026, hour, minute and second of a client's message `number`.
const fn timestamp_parts(number: u64) -> (u64, u64, u64, u64) {
    let day = 1 + number / SECONDS_PER_DAY % DAYS_MAX;
    (day, number / 3600 % 24, number / 60 % 60, number % 60)
}

/// Returns the timestamp of message `number` in the node's output format (RFC 3339).
fn result_timestamp(number: u64) -> String {
    let (day, hour, minute, second) = timestamp_parts(number);
    format!("2026-03-{day:02}T{hour:02}:{minute:02}:{second:02}")
}

fn result_message(patient: &str, control_id: &str, number: u64) -> String {
    let (day, hour, minute, second) = timestamp_parts(number);
    let at = format!("202603{day:02}{hour:02}{minute:02}{second:02}");
    let rate = 60 + number % 40;
    format!(
        "MSH|^~\\&|CHAOS|LAB|MEDULLA|H|{at}||ORU^R01^ORU_R01|{control_id}|P|2.5.1\r\
         PID|1||{patient}^^^CHAOS^MR||Test^Chaos\r\
         OBR|1|||85353-1^Vital signs^LN|||{at}\r\
         OBX|1|NM|8867-4^Heart rate^LN||{rate}|/min^^UCUM|||||F|||{at}\r"
    )
}

/// Stops the clients and compares the acknowledged results with each patient's journal.
pub(crate) fn verify_acknowledged(
    address: SocketAddr,
    clients: Vec<JoinHandle<Acknowledged>>,
    progress: &Progress,
    outcome: &mut Outcome,
) -> Result<()> {
    progress.is_over.store(true, Ordering::Release);
    let ended = clients.into_iter().map(JoinHandle::join);
    let all: Vec<Acknowledged> =
        ended.collect::<Result<_, _>>().map_err(|_| anyhow!("a client panicked"))?;
    for (patient, times) in all.iter().flatten() {
        let found = count_stored_results(address, patient, times.len())?;
        for time in times {
            outcome.acknowledged += 1;
            let effects = found.get(time).copied().unwrap_or(0);
            match check_effect_count(Certainty::Acknowledged, effects) {
                Some(EffectFault::Lost) => outcome.lost += 1,
                Some(EffectFault::Repeated) => outcome.duplicated += 1,
                Some(EffectFault::Unwanted) | None => {}
            }
        }
    }
    Ok(())
}

/// Counts how often each result appears in the patient's timeline, keyed by timestamp. Fetches
/// enough windows to cover `count` messages for the patient.
fn count_stored_results(
    address: SocketAddr,
    patient: &str,
    count: usize,
) -> Result<BTreeMap<String, u64>> {
    let mut found = BTreeMap::new();
    let last = u64::try_from(count)?.saturating_mul(PATIENTS);
    let mut begin = 0;
    while begin <= last {
        let end = begin + WINDOW_SECONDS;
        add_window(address, patient, begin, end, &mut found)?;
        begin = end;
    }
    Ok(found)
}

fn add_window(
    address: SocketAddr,
    patient: &str,
    begin: u64,
    end: u64,
    found: &mut BTreeMap<String, u64>,
) -> Result<()> {
    let (from, to) = (result_timestamp(begin), result_timestamp(end));
    let path = format!("/api/v1/patients/CHAOS.{patient}/timeline?from={from}Z&to={to}Z");
    let response = http::get(address, &path)?;
    let body = response.json().with_context(|| format!("timeline: HTTP {}", response.status))?;
    let items = body["items"].as_array().context("timeline without items")?;
    if body["truncated"] != false {
        bail!("a timeline window was truncated, so its results cannot be counted");
    }
    for item in items.iter().filter(|item| item["kind"] == "observation") {
        let at = item["at"].as_str().context("observation without a time")?;
        let second = at.get(..19).unwrap_or(at);
        *found.entry(second.to_owned()).or_default() += 1;
    }
    Ok(())
}

/// The result of a scenario.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    pub(crate) scenario: &'static str,
    pub(crate) faults: u64,
    pub(crate) acknowledged: u64,
    pub(crate) lost: u64,
    pub(crate) duplicated: u64,
    pub(crate) failed_calls: u64,
    /// The longest time from a kill to readiness, in milliseconds.
    pub(crate) rto_ms: u128,
    /// Whether the audit log passed verification, in scenarios that check it.
    pub(crate) audit_ok: bool,
    /// Other violations. Any entry fails the scenario.
    pub(crate) violations: Vec<String>,
    /// Additional statistics, for information only.
    pub(crate) notes: Value,
}

impl Outcome {
    pub(crate) fn is_ok(&self) -> bool {
        self.lost == 0 && self.duplicated == 0 && self.audit_ok && self.violations.is_empty()
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "scenario": self.scenario,
            "faults": self.faults,
            "acknowledged": self.acknowledged,
            "lost": self.lost,
            "duplicated": self.duplicated,
            "failed_calls": self.failed_calls,
            "rto_ms": self.rto_ms,
            "audit_ok": self.audit_ok,
            "violations": self.violations,
            "notes": self.notes,
            "ok": self.is_ok(),
        })
    }
}
