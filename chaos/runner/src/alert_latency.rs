//! Measures end-to-end alert latency. Critical results are sent at a constant rate, each for a new
//! patient, and a watcher records when each alert appears on the alert stream. Latency is measured
//! from the scheduled send time, so a stall also counts against the results queued after it.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, ErrorKind};
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use serde_json::Value;

use crate::http;
use crate::process::{now, pause, spawn, wall_time};
use crate::workload::{FailoverConnection, Progress, send_one};

/// The number of connections that send results.
const SENDERS: u64 = 8;
/// How long to wait for alerts after all results have been acknowledged.
const ALERT_WAIT_MAX: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The time at which each patient's alert was received.
#[derive(Default)]
struct ReceivedAlerts {
    receipts: Mutex<BTreeMap<String, Instant>>,
    is_over: AtomicBool,
}

impl ReceivedAlerts {
    fn lock_receipts(&self) -> MutexGuard<'_, BTreeMap<String, Instant>> {
        self.receipts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The threads that send critical results, and the thread that watches for alerts.
pub(crate) struct AlertLatencyProbe {
    /// Each thread returns its patients and the scheduled send times of their results.
    senders: Vec<JoinHandle<Vec<(String, Instant)>>>,
    screen: Arc<ReceivedAlerts>,
    watcher: JoinHandle<()>,
}

/// The measured alert latencies and losses.
#[derive(Debug, Default)]
pub(crate) struct Alerts {
    /// The latencies from scheduled send time to alert receipt, in milliseconds, in ascending
    /// order.
    pub(crate) delays_ms: Vec<u64>,
    /// The number of acknowledged results for which no alert was received.
    pub(crate) missed: u64,
}

impl AlertLatencyProbe {
    /// Starts sending results until `progress` signals the end. The watcher connects to the first
    /// address in `http` and moves to the next whenever its stream ends.
    pub(crate) fn start(
        per_second: u64,
        mllp: Vec<SocketAddr>,
        http: Vec<SocketAddr>,
        progress: &Arc<Progress>,
    ) -> Self {
        let screen = Arc::<ReceivedAlerts>::default();
        let watching = Arc::clone(&screen);
        let watcher = spawn(move || watch(&http, &watching));
        let begin = now() + 2 * POLL_INTERVAL;
        let sender = |first: u64| {
            let (mllp, progress) = (mllp.clone(), Arc::clone(progress));
            let due = move |number| begin + Duration::from_micros(number * 1_000_000 / per_second);
            spawn(move || send(first, &due, &mllp, &progress))
        };
        Self { senders: (0..SENDERS).map(sender).collect(), screen, watcher }
    }

    /// Waits for outstanding alerts and returns the measurements. Call this after signalling the
    /// clients to stop.
    pub(crate) fn finish(self) -> Result<Alerts> {
        let panicked = |_| anyhow!("a client panicked");
        let sent: Result<Vec<_>, _> = self.senders.into_iter().map(JoinHandle::join).collect();
        let (sent, begin) = (sent.map_err(panicked)?.concat(), now());
        while self.screen.lock_receipts().len() < sent.len() && begin.elapsed() < ALERT_WAIT_MAX {
            pause(POLL_INTERVAL);
        }
        self.screen.is_over.store(true, Ordering::Release);
        self.watcher.join().map_err(panicked)?;
        let (receipts, mut alerts) = (self.screen.lock_receipts(), Alerts::default());
        for (patient, due) in sent {
            match receipts.get(&patient) {
                Some(at) => alerts.delays_ms.push(u64::try_from((*at - due).as_millis())?),
                None => alerts.missed += 1,
            }
        }
        alerts.delays_ms.sort_unstable();
        Ok(alerts)
    }
}

fn send(
    first: u64,
    due: &dyn Fn(u64) -> Instant,
    addresses: &[SocketAddr],
    progress: &Progress,
) -> Vec<(String, Instant)> {
    let mut line = FailoverConnection::new(addresses, usize::try_from(first).unwrap_or(0));
    let (mut sent, mut number) = (Vec::new(), first);
    // After the stop signal, still send the results that were scheduled before the signal.
    let mut end = None;
    while end.is_none_or(|end| due(number) < end) {
        pause(due(number).saturating_duration_since(now()));
        let at = (wall_time() - due(number).elapsed()).format("%Y%m%d%H%M%S+0000");
        let message = format!(
            "MSH|^~\\&|BEDSIDE|LAB|MEDULLA|H|{at}||ORU^R01^ORU_R01|K{number}|P|2.5.1\r\
             PID|1||K{number}^^^CHAOS^MR||Test^Critical||19600101|F\r\
             OBR|1|||2823-3^Potassium^LN|||{at}\r\
             OBX|1|NM|2823-3^Potassium^LN||7.9|mmol/L^^UCUM|||||F|||{at}\r"
        );
        send_one(&mut line, &message, &format!("K{number}"), progress);
        sent.push((format!("CHAOS.K{number}"), due(number)));
        number += SENDERS;
        end = end.or_else(|| progress.is_over.load(Ordering::Acquire).then(now));
    }
    sent
}

fn watch(addresses: &[SocketAddr], screen: &ReceivedAlerts) {
    for address in addresses.iter().cycle() {
        if screen.is_over.load(Ordering::Acquire) {
            return;
        }
        // Ignore errors: node failures are expected in these tests.
        let _ended = follow(*address, screen);
        pause(POLL_INTERVAL);
    }
}

/// Reads one alert stream until it ends. The HTTP chunked encoding need not be decoded, because
/// events are never split across chunks and chunk sizes appear on separate lines.
fn follow(address: SocketAddr, screen: &ReceivedAlerts) -> Result<()> {
    let stream = http::send(address, "GET", "/api/v1/alerts/watch", &[], None)?;
    stream.set_read_timeout(Some(POLL_INTERVAL))?;
    let (mut stream, mut line) = (BufReader::new(stream), Vec::new());
    while !screen.is_over.load(Ordering::Acquire) {
        match stream.read_until(b'\n', &mut line) {
            Ok(0) => break,
            Ok(_) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
            Err(error) => return Err(error.into()),
        }
        let event = line.strip_prefix(b"data:").and_then(|it| serde_json::from_slice(it).ok());
        let event: Value = event.unwrap_or_default();
        if let Some(patient) = event["patient"].as_str().filter(|it| it.starts_with("CHAOS.K")) {
            screen.lock_receipts().entry(patient.to_owned()).or_insert_with(now);
        }
        line.clear();
    }
    Ok(())
}
