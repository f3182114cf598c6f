//! From a sample to a screen: critical results come at a steady rate, each of a new patient, and a
//! watcher of the stream of alerts notes when it is told. Time counts from when a result was due,
//! so that a stall is charged to everybody behind it.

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
use crate::workload::{Line, Progress, send_one};

/// Connections that results come by.
const SENDERS: u64 = 8;
/// How long alerts are waited for once every result is acknowledged.
const TOLD_TIME_MAX: Duration = Duration::from_secs(30);
const LOOK: Duration = Duration::from_millis(100);

/// What the screen was told, by patient.
#[derive(Default)]
struct Screen {
    told: Mutex<BTreeMap<String, Instant>>,
    is_over: AtomicBool,
}

impl Screen {
    fn told(&self) -> MutexGuard<'_, BTreeMap<String, Instant>> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Senders and their watcher.
pub(crate) struct Bedside {
    /// Each gives its patients with the times at which their results were due.
    senders: Vec<JoinHandle<Vec<(String, Instant)>>>,
    screen: Arc<Screen>,
    watcher: JoinHandle<()>,
}

/// What came of the alerts.
#[derive(Debug, Default)]
pub(crate) struct Alerts {
    /// From the sample to the screen, ascending, milliseconds.
    pub(crate) delays_ms: Vec<u64>,
    /// Acknowledged results of which the screen was never told.
    pub(crate) missed: u64,
}

impl Bedside {
    /// Sends until `progress` is over. The screen is at the first of `http`, and goes to the next
    /// when its stream ends.
    pub(crate) fn start(
        per_second: u64,
        (mllp, http): (Vec<SocketAddr>, Vec<SocketAddr>),
        progress: &Arc<Progress>,
    ) -> Self {
        let screen = Arc::<Screen>::default();
        let watching = Arc::clone(&screen);
        let watcher = spawn(move || watch(&http, &watching));
        let begin = now() + 2 * LOOK;
        let sender = |first: u64| {
            let (mllp, progress) = (mllp.clone(), Arc::clone(progress));
            let due = move |number| begin + Duration::from_micros(number * 1_000_000 / per_second);
            spawn(move || send(first, &due, &mllp, &progress))
        };
        Self { senders: (0..SENDERS).map(sender).collect(), screen, watcher }
    }

    /// To be called once the clients are told to end.
    pub(crate) fn finish(self) -> Result<Alerts> {
        let panicked = |_| anyhow!("a client panicked");
        let sent: Result<Vec<_>, _> = self.senders.into_iter().map(JoinHandle::join).collect();
        let (sent, begin) = (sent.map_err(panicked)?.concat(), now());
        while self.screen.told().len() < sent.len() && begin.elapsed() < TOLD_TIME_MAX {
            pause(LOOK);
        }
        self.screen.is_over.store(true, Ordering::Release);
        self.watcher.join().map_err(panicked)?;
        let (told, mut alerts) = (self.screen.told(), Alerts::default());
        for (patient, due) in sent {
            match told.get(&patient) {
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
    let mut line = Line::new(addresses, usize::try_from(first).unwrap_or(0));
    let (mut sent, mut number) = (Vec::new(), first);
    // What was due before the end is still sent.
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

fn watch(addresses: &[SocketAddr], screen: &Screen) {
    for address in addresses.iter().cycle() {
        if screen.is_over.load(Ordering::Acquire) {
            return;
        }
        // A node that is gone is what is tried here.
        let _ended = follow(*address, screen);
        pause(LOOK);
    }
}

/// Reads one stream to its end. An event is never split over chunks, whose lengths are lines of
/// their own.
fn follow(address: SocketAddr, screen: &Screen) -> Result<()> {
    let stream = http::send(address, ("GET", "/api/v1/alerts/watch"), &[], None)?;
    stream.set_read_timeout(Some(LOOK))?;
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
            screen.told().entry(patient.to_owned()).or_insert_with(now);
        }
        line.clear();
    }
    Ok(())
}
