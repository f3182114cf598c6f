//! The `console` benchmark. While vital signs are being ingested, it measures page size, response
//! time with a hundred open pages, the delay until a new value appears in an open chart, and the
//! additional CPU use of a thousand open pages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use chrono::{DateTime, SecondsFormat};
use schema_env::Clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::child::ServedNode;
use crate::cold;
use crate::error::BenchError;
use crate::histogram::Observed;
use crate::http::{self, Connection};
use crate::node::Folder;
use crate::patient_commands::patient_key;
use crate::plan::{Plan, World};
use crate::process::Process;
use crate::report::{Report, as_float, rounded};

/// The number of open pages while response times are measured.
const VIEWERS: u64 = 100;
/// The number of open pages while CPU use is measured.
const OPEN_PAGES: u64 = 1_000;
/// The number of vital signs sent per second.
const VITALS_PER_SECOND: u64 = 10;
/// The pages that are requested in rotation.
const PAGES: [&str; 8] = [
    "/console/",
    "/console/wards",
    "/console/wards?facility=H0000&ward=W01",
    "/console/alerts",
    "/console/patient/bench.10000001",
    "/console/sources",
    "/console/nodes",
    "/console/shards",
];
/// The number of new values whose delay to an open chart is measured.
const CHANGES: u64 = 20;
/// The timeout for a new value to appear, in seconds.
const CHANGE_SECONDS_MAX: u64 = 30;

/// Starts a node and benchmarks its console.
///
/// # Errors
/// Returns a [`BenchError`] if the node does not start or a request fails.
pub async fn run(world: &World, plan: &Plan) -> Result<Report, BenchError> {
    let clock = &world.environment.clock;
    let folder = Folder::named_or_temporary(plan.data.as_ref())?;
    let data = folder.data();
    cold::prepare(world, &data, plan.patients, 0, false).await?;
    let node = ServedNode::start(&world.medulla, &data, clock, &BTreeMap::new()).await?;
    let site = Site {
        address: node.address("http")?.to_owned(),
        clock: Arc::clone(clock),
        patients: plan.patients,
        process: Process::Other(node.process.id()),
    };
    let mut report = Report::new("console");
    report.set("nodes", 1);
    report.set("patients", plan.patients);
    let mut vitals = JoinSet::new();
    vitals.spawn(site.clone().send_vitals());

    let viewers = site.open(VIEWERS).await?;
    let (pages, micros, bytes) = site.request_pages(plan.measure_ms).await?;
    report.set("live_viewers", VIEWERS);
    report.set_observed(&pages, micros);
    report.set("page_bytes_max", bytes);
    let changes = site.changes().await?;
    report.set("change_ms", rounded(as_float(changes.quantile(0.5)) / 1e3));
    report.set("change_ms_max", rounded(as_float(changes.longest()) / 1e3));
    drop(viewers);

    let without = site.cores(plan.measure_ms).await;
    let open = site.open(OPEN_PAGES).await?;
    // Wait until the newly opened pages have received their full initial state.
    tokio::time::sleep(Duration::from_millis(plan.warm_up_ms.max(3_000))).await;
    let with = site.cores(plan.measure_ms).await;
    report.set("open_pages", OPEN_PAGES);
    report.set("cores_without_pages", rounded(without));
    report.set("cores_of_open_pages", rounded(with - without));
    report.set("events_sent", open.events.load(Ordering::Relaxed));
    Ok(report)
}

#[derive(Clone)]
struct Site {
    address: String,
    clock: Arc<dyn Clock>,
    patients: u64,
    process: Process,
}

/// A set of open pages, which are closed on drop.
struct Viewers {
    events: Arc<AtomicU64>,
    _reading: JoinSet<()>,
}

fn outside(error: impl std::fmt::Display) -> BenchError {
    BenchError::outside("console", error)
}

impl Site {
    /// Sends body temperatures for each patient in turn.
    async fn send_vitals(self) {
        let mut connection = None;
        for turn in 0_u64.. {
            tokio::time::sleep(Duration::from_millis(1_000 / VITALS_PER_SECOND)).await;
            let patient = turn % self.patients;
            // A lost connection is reopened. Lost requests do not matter, because they only
            // generate load.
            connection = self.record(connection, patient, 3_600 + turn % 250).await.ok();
        }
    }

    /// Records a body temperature, in hundredths of a degree.
    async fn record(
        &self,
        kept: Option<Connection>,
        patient: u64,
        hundredths: u64,
    ) -> Result<Connection, BenchError> {
        let mut connection = match kept {
            Some(connection) => connection,
            None => Connection::open(&self.address).await.map_err(outside)?,
        };
        let micros = self.clock.wall_unix_micros();
        let now = DateTime::from_timestamp_micros(micros).unwrap_or_default();
        let now = now.to_rfc3339_opts(SecondsFormat::Millis, true);
        let (whole, part) = (hundredths / 100, hundredths % 100);
        let body = format!(
            "{{\"resourceType\":\"Observation\",\"status\":\"final\",\"code\":{{\"coding\":[{{\
             \"system\":\"http://loinc.org\",\"code\":\"8310-5\"}}]}},\"subject\":{{\"reference\":\
             \"Patient/{}\"}},\"effectiveDateTime\":\"{now}\",\"valueQuantity\":{{\"value\":\
             {whole}.{part:02},\"unit\":\"Cel\",\"system\":\"http://unitsofmeasure.org\",\
             \"code\":\"Cel\"}}}}",
            patient_key(patient)
        );
        let request = http::send("POST", "/fhir/Observation", "application/fhir+json", &body);
        let answer = connection.exchange(&request).await.map_err(outside)?;
        if answer.status == 201 { Ok(connection) } else { Err(outside(answer.code())) }
    }

    /// Opens the live update stream of a page.
    async fn stream(&self, page: &str) -> Result<TcpStream, BenchError> {
        let mut stream = TcpStream::connect(&self.address).await.map_err(outside)?;
        let at = page.replace('?', "%3F").replace('&', "%26");
        let request = http::get(&format!("/console/live?at={at}"));
        stream.write_all(&request).await.map_err(outside)?;
        Ok(stream)
    }

    /// Opens `count` pages: 10% overviews, 10% wards and the rest patient charts.
    async fn open(&self, count: u64) -> Result<Viewers, BenchError> {
        let events = Arc::new(AtomicU64::new(0));
        let mut reading = JoinSet::new();
        for number in 0..count {
            let page = match number % 10 {
                0 => "/console/".to_owned(),
                1 => format!("/console/wards?facility=H0000&ward=W{:02}", number / 10 % 10),
                _ => format!("/console/patient/{}", patient_key(number % self.patients)),
            };
            let (mut stream, events) = (self.stream(&page).await?, Arc::clone(&events));
            reading.spawn(async move {
                let mut piece = vec![0; 16 * 1024];
                while stream.read(&mut piece).await.is_ok_and(|bytes| bytes > 0) {
                    events.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        Ok(Viewers { events, _reading: reading })
    }

    /// Requests the pages in rotation. Also returns the size of the largest page, including its
    /// style sheet and script, in bytes.
    async fn request_pages(&self, measure_ms: u64) -> Result<(Observed, u64, usize), BenchError> {
        let mut connection = Connection::open(&self.address).await.map_err(outside)?;
        let first = connection.exchange(&http::get(PAGES[0])).await.map_err(outside)?;
        let text = String::from_utf8_lossy(&first.body).into_owned();
        let mut shared = 0;
        for asset in text.split('"').filter(|text| text.starts_with("/console/assets/")) {
            let answer = connection.exchange(&http::get(asset)).await.map_err(outside)?;
            shared += answer.body.len();
        }
        let (mut observed, mut bytes) = (Observed::default(), 0);
        let began = self.clock.monotonic_micros();
        let mut spent = 0;
        for page in PAGES.iter().cycle() {
            let requested_at = self.clock.monotonic_micros();
            let answer = connection.exchange(&http::get(page)).await.map_err(outside)?;
            let answered = self.clock.monotonic_micros();
            spent = answered.saturating_sub(began);
            if answer.status == 200 {
                observed.success(1, answered.saturating_sub(requested_at));
                bytes = bytes.max(answer.body.len() + shared);
            } else {
                observed.failure(&answer.code());
            }
            if spent >= measure_ms * 1_000 {
                break;
            }
        }
        Ok((observed, spent, bytes))
    }

    /// Measures the time from the acknowledgement of a new value until it appears in an open chart.
    async fn changes(&self) -> Result<Observed, BenchError> {
        let patient = self.patients - 1;
        let mut chart = self.stream(&format!("/console/patient/{}", patient_key(patient))).await?;
        let mut observed = Observed::default();
        let mut connection = None;
        for change in 0..CHANGES {
            let hundredths = 3_901 + change;
            connection = Some(self.record(connection, patient, hundredths).await?);
            let sent = self.clock.monotonic_micros();
            let formatted = format!("{}.{:02}", hundredths / 100, hundredths % 100);
            let formatted = formatted.trim_end_matches('0').to_owned();
            let patience = Duration::from_secs(CHANGE_SECONDS_MAX);
            match tokio::time::timeout(patience, until(&mut chart, &formatted)).await {
                Ok(true) => {
                    observed.success(1, self.clock.monotonic_micros().saturating_sub(sent));
                }
                Ok(false) | Err(_) => observed.failure("not-shown"),
            }
        }
        if observed.operations == 0 { Err(outside("no value was shown")) } else { Ok(observed) }
    }

    /// Measures the number of CPU cores that the node uses.
    async fn cores(&self, measure_ms: u64) -> f64 {
        let (began, used) = (self.clock.monotonic_micros(), self.process.cpu_micros());
        tokio::time::sleep(Duration::from_millis(measure_ms)).await;
        let used = self.process.cpu_micros().saturating_sub(used);
        as_float(used) / as_float(self.clock.monotonic_micros().saturating_sub(began).max(1))
    }
}

/// Reads until `text` appears. Returns `false` if the stream ends first.
async fn until(stream: &mut TcpStream, text: &str) -> bool {
    let (mut piece, mut seen) = (vec![0; 16 * 1024], Vec::new());
    loop {
        match stream.read(&mut piece).await {
            Ok(0) | Err(_) => return false,
            Ok(bytes) => seen.extend_from_slice(&piece[..bytes]),
        }
        if seen.windows(text.len()).any(|part| part == text.as_bytes()) {
            return true;
        }
        let surplus = seen.len().saturating_sub(text.len());
        seen.drain(..surplus);
    }
}
