//! `medulla demo`: sends a generated hospital day through the real gateways of a real node, then
//! checks that nothing was lost. Each hourly census must match the expected one, and the audit log
//! must verify.

mod chart_access;
mod generator;
mod limits;
mod live;
mod outcome;
mod processes;
mod replay;
mod sources;
mod staff;
mod summary;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use chrono::DateTime;
use generator::{Generated, Plan};
use hyper::Method;
use limits::{HOURS_MAX, KILL_AFTER_MS, NODES_MAX, PATIENT_HOURS_MAX, PATIENTS_MAX};
use node_app::config::imaging::ImagingConfig;
use node_app::config::lake::LakeConfig;
use node_app::{Node, NodeConfig, NodeError, assemble};
use node_cli::client::http::{BaseUrl, Http, HttpRequest, Identity};
use node_cli::client::remote::Api;
use node_cli::commands::keys::RootKeyArguments;
use node_cli::commands::{audit, day};
use node_cli::environment;
use node_cli::failure::Failure;
use node_cli::progress::Progress;
use node_cli::screen::{Colour, Screen};
use node_server::serve::{Interrupts, addresses};
use processes::Processes;
use replay::Replay;
use schema_env::Clock;
use schema_env::real::RealClock;
use schema_types::time::Timestamp;
use summary::{AuditVerification, Summary};

/// Send a generated hospital day through a node and verify the results
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Example:\n  medulla demo\n  \
    medulla demo --hospital-hours 1 --patients 40 --json\n  medulla demo --serve\n  \
    medulla demo --nodes 3 --hospital-hours 2")]
pub struct DemoArguments {
    /// Length of the generated day, in hours
    #[arg(long, value_name = "H", default_value_t = 24)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(HOURS_MAX)))]
    hospital_hours: u32,
    /// Number of patients
    #[arg(long, value_name = "N", default_value_t = 200)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(PATIENTS_MAX)))]
    patients: u32,
    /// Number of nodes; if more than one, each runs in its own process on a shared `medulla store`,
    /// and the last one is killed with kill -9 halfway through
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(NODES_MAX)))]
    nodes: u32,
    /// The random seed; the same seed generates the same day
    #[arg(long, value_name = "S", default_value_t = 42)]
    seed: u64,
    /// Keep the node running afterwards, until interrupted
    #[arg(long)]
    serve: bool,
    /// Write the daily overview to this HTML file: beds, arrivals, forecasts, alerts
    #[arg(long, value_name = "FILE", conflicts_with = "nodes")]
    page: Option<PathBuf>,
    /// Data directory, kept afterwards; must be new or empty
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
}

/// The principal recorded in the audit log.
const PRINCIPAL: &str = "demo";
/// The default addresses, which `--serve` uses if they are free.
const DEFAULT_ADDRESSES: [&str; 2] = ["127.0.0.1:2575", "127.0.0.1:8080"];
const FREE: [&str; 2] = ["127.0.0.1:0", "127.0.0.1:0"];

impl DemoArguments {
    fn check(&self) -> Result<(), Failure> {
        let patient_hours = u64::from(self.patients) * u64::from(self.hospital_hours);
        if patient_hours > PATIENT_HOURS_MAX {
            let message = format!("patients times hours: at most {PATIENT_HOURS_MAX}");
            return Err(Failure::usage(message));
        }
        let Some(data) = &self.data else { return Ok(()) };
        let is_used = std::fs::read_dir(data).is_ok_and(|mut entries| entries.next().is_some());
        if is_used {
            let message = format!("{}: the demo needs a new or empty directory", data.display());
            return Err(Failure::usage(message));
        }
        Ok(())
    }
}

/// Runs the command.
///
/// # Errors
///
/// Fails if an argument is invalid, the nodes cannot start, or the run fails or is interrupted.
pub async fn run(arguments: DemoArguments, screen: Screen) -> Result<(), Failure> {
    arguments.check()?;
    let clock = RealClock::new();
    let temporary = tempfile::tempdir()
        .map_err(|error| Failure::failed(format!("temporary folder: {}", error.kind())))?;
    let data = arguments.data.clone().unwrap_or_else(|| temporary.path().join("medulla-data"));
    let mut interrupts = Interrupts::new()?;
    let host = Host::start(&data, &arguments).await?;
    let now = Timestamp::from_unix_micros(clock.wall_unix_micros());
    let Plan { hours, patients, seed } = Plan {
        hours: arguments.hospital_hours,
        patients: arguments.patients,
        seed: arguments.seed,
    };
    screen.say(format!(
        "Northgate hospital: {patients} patients, {hours} hours, seed {seed}; {}\n\
         inpatients per ward, hour by hour, and alerts as they are raised:",
        host.describe_nodes()
    ));
    let generated = generator::generate(Plan { hours, patients, seed }, now);
    let day = Day { arguments, screen, clock, generated };
    let mut host = host;
    let summary = tokio::select! {
        summary = Box::pin(day.run(&mut host)) => summary,
        () = interrupts.wait() => Err(Failure::failed("interrupted")),
    };
    let summary = match summary {
        Ok(summary) => summary,
        Err(failure) => {
            host.stop().await;
            return Err(failure);
        }
    };
    day.write_page(&host, &data).await?;
    if day.arguments.serve || matches!(host, Host::Several(_)) {
        if day.arguments.serve {
            chart_access::open_charts(&format!("http://{}", host.addresses()?.1)).await?;
        }
        let verified = day.verify_live(&host).await?;
        let result = summary.conclude(&screen, &verified);
        if day.arguments.serve {
            screen.say(format!("running until interrupted: {}", host.describe_nodes()));
            let (_, http) = host.addresses()?;
            screen.say(format!("console http://{http}/console/"));
            interrupts.wait().await;
        }
        host.stop().await;
        return result;
    }
    host.stop().await;
    let report = audit::check(&RootKeyArguments::default().directory(&data)?).await?;
    let first_bad = report.first_bad();
    let verified = AuditVerification {
        ok: report.is_ok(),
        records: report.records(),
        shards: report.shards.len(),
        first_bad: first_bad.map(|(shard, index)| format!("shard {shard} index {index}")),
    };
    summary.conclude(&screen, &verified)
}

/// The node or nodes on which the demo runs.
enum Host {
    /// A node in this process.
    One(Box<Node>),
    /// Nodes in separate processes.
    Several(Processes),
}

impl Host {
    async fn start(data: &Path, arguments: &DemoArguments) -> Result<Self, Failure> {
        if arguments.nodes > 1 {
            return Ok(Self::Several(Processes::start(data, arguments.nodes).await?));
        }
        Ok(Self::One(Box::new(Box::pin(start(data, arguments.serve)).await?)))
    }

    fn describe_nodes(&self) -> String {
        match self {
            Self::One(node) => format!("node {}", addresses(node)),
            Self::Several(processes) => processes.format_addresses(),
        }
    }

    /// Returns the MLLP and HTTP addresses.
    fn addresses(&self) -> Result<(SocketAddr, SocketAddr), Failure> {
        let found = match self {
            Self::One(node) => node.mllp_address().zip(node.http_address()),
            Self::Several(processes) => processes.addresses(),
        };
        found.ok_or_else(|| Failure::failed("the node is not listening"))
    }

    async fn stop(self) {
        match self {
            Self::One(node) => drop(node.stop().await),
            Self::Several(processes) => processes.stop().await,
        }
    }
}

async fn start(data: &Path, serves: bool) -> Result<Node, Failure> {
    let root_key = RootKeyArguments::default().root(data)?;
    let config = |[mllp, http]: [&str; 2]| {
        let mut config = NodeConfig::new(data);
        (config.mllp, config.http) = (Some(mllp.to_owned()), Some(http.to_owned()));
        config.root_key = Some(root_key.clone());
        config.lake = Some(LakeConfig::default());
        config.imaging = Some(ImagingConfig::default());
        config
    };
    if serves {
        match assemble(environment::real(), config(DEFAULT_ADDRESSES)).await {
            Err(NodeError::AddressInUse { .. }) => {}
            other => return Ok(other?),
        }
    }
    Ok(assemble(environment::real(), config(FREE)).await?)
}

/// The state of a running demo.
struct Day {
    arguments: DemoArguments,
    screen: Screen,
    clock: RealClock,
    generated: Generated,
}

impl Day {
    /// Writes the daily overview page, or prints how to request one.
    async fn write_page(&self, host: &Host, data: &Path) -> Result<(), Failure> {
        let (Host::One(node), Some(page)) = (host, &self.arguments.page) else {
            self.screen.say("a page of the day: medulla demo --page day.html");
            return Ok(());
        };
        if let Some(lake) = node.lake() {
            lake.refresh().await.map_err(|error| Failure::failed(error.to_string()))?;
        }
        day::write(&data.join("lake"), page)?;
        self.screen.say(format!("a page of the day: {}", page.display()));
        Ok(())
    }

    async fn run(&self, host: &mut Host) -> Result<Summary, Failure> {
        let (mllp, http) = host.addresses()?;
        let url = format!("http://{http}");
        let identity =
            Identity { principal: Some(PRINCIPAL.to_owned()), purpose: Some("TREAT".to_owned()) };
        let devices = Http::new(BaseUrl::parse(&url)?, identity);
        let api = Api { http: devices.clone() };
        let messages = self.generated.messages.clone();
        let total = u64::try_from(messages.len()).unwrap_or(u64::MAX);
        let progress = Arc::new(Progress::new(self.screen, total, "messages"));
        let alerts = live::AlertFeed::start(&api, self.screen, Arc::clone(&progress)).await?;
        if self.arguments.serve {
            staff::configure_call_lists(&url).await?;
        }
        let began = self.clock.monotonic_micros();
        let mut replay = Replay::new(messages, &mllp.to_string(), &devices, Arc::clone(&progress));
        let hours = i64::from(self.arguments.hospital_hours);
        for hour in 1..=hours {
            let is_middle = hour == hours / 2 + 1;
            if let (true, Host::Several(processes)) = (is_middle, &mut *host) {
                replay.send_until(hour * 3_600 - 1_800).await?;
                // Keep sending the rest of the hour while the node is killed.
                let (sent, killed) =
                    tokio::join!(replay.send_until(hour * 3_600), self.kill_one(processes));
                sent.and(killed)?;
            }
            replay.send_until(hour * 3_600).await?;
            if hour == 1 {
                self.choose_scales(&api).await?;
            }
            self.show_hour(&api, &progress, &alerts, hour * 3_600).await?;
            if self.arguments.serve {
                staff::respond_to_alerts(&url).await?;
            }
        }
        if let Host::Several(_) = host {
            let repeated = replay.sent.take_repeated();
            self.screen.say(format!(
                "{repeated} messages were in flight on the killed node: sent on again, each \
                 counts once"
            ));
        }
        let sending_micros = self.clock.monotonic_micros().saturating_sub(began);
        let differences = outcome::census_differences(&api, &self.generated).await?;
        progress.finish();
        alerts.stop();
        let now = DateTime::from_timestamp_micros(self.clock.wall_unix_micros());
        sources::show(&api, &mllp.to_string(), now.unwrap_or_default(), &self.screen).await?;
        self.screen.note("asking the node for its patients");
        let held = outcome::fetch_totals(&api).await?;
        Ok(Summary {
            sent: replay.sent,
            held,
            differences,
            hours: self.arguments.hospital_hours,
            seconds: seconds(self.clock.monotonic_micros()),
            sending_seconds: seconds(sending_micros),
        })
    }

    /// Selects SpO2 scale 2 for the patients with chronic hypoxia who have arrived so far, as a
    /// clinician would.
    async fn choose_scales(&self, api: &Api) -> Result<(), Failure> {
        for patient in &self.generated.second_scale {
            let path = format!("/api/v1/patients/{patient}/oxygen-scale");
            let mut question =
                HttpRequest::new(Method::POST, path, Bytes::from_static(br#"{"scale": 2}"#));
            question.key = Some(format!("demo-scale-{patient}"));
            match api.ask(question).await {
                // Ignore patients who have not arrived yet, because no clinician has seen them.
                Ok(_) | Err(Failure::Failed { code: Some(_), .. }) => {}
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    async fn show_hour(
        &self,
        api: &Api,
        progress: &Progress,
        alerts: &live::AlertFeed,
        second: i64,
    ) -> Result<(), Failure> {
        let more = alerts.next_hour();
        if more > 0 {
            let line = format!("  and {more} more alerts");
            progress.say(&self.screen.paint(Colour::Faint, &line));
        }
        let census = outcome::census(api, &self.generated, second).await?;
        let time = node_cli::local_time::format_local(&self.generated.calendar.fhir(second));
        let time = time.get(11..16).unwrap_or_default();
        let patients = usize::try_from(self.arguments.patients).unwrap_or(usize::MAX);
        progress.say(&live::hour_line(&self.screen, time, &census, patients));
        Ok(())
    }

    /// Kills a node and waits until other nodes serve its shards.
    async fn kill_one(&self, processes: &mut Processes) -> Result<(), Failure> {
        tokio::time::sleep(std::time::Duration::from_millis(KILL_AFTER_MS)).await;
        let begun = self.clock.monotonic_micros();
        let (name, shards) = processes.kill_one().await?;
        let line = format!("kill -9 of {name}, which owned {shards} shards, while messages go on");
        self.screen.say(self.screen.paint(Colour::Red, &line));
        processes.until_open().await?;
        let took = seconds(self.clock.monotonic_micros().saturating_sub(begun));
        self.screen.say(format!("its shards are open again after {took:.1} s"));
        Ok(())
    }

    async fn verify_live(&self, host: &Host) -> Result<AuditVerification, Failure> {
        let (_, http) = host.addresses()?;
        let url = format!("http://{http}");
        let api = Api::new(&url, Some(PRINCIPAL.to_owned()), "HOPERAT".to_owned())?;
        let answer = api.get("/api/v1/audit/verify").await?;
        AuditVerification::from_response(&answer)
    }
}

fn seconds(micros: u64) -> f64 {
    std::time::Duration::from_micros(micros).as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments() -> DemoArguments {
        DemoArguments {
            hospital_hours: 1,
            patients: 2,
            nodes: 1,
            seed: 1,
            serve: false,
            page: None,
            data: None,
        }
    }

    #[test]
    fn invalid_arguments_are_usage_errors() {
        assert_eq!(arguments().check(), Ok(()));
        let used = tempfile::tempdir().unwrap();
        let wrong = [
            DemoArguments { patients: 5_000, hospital_hours: 168, ..arguments() },
            DemoArguments { data: Some(used.path().to_path_buf()), ..arguments() },
        ];
        let empty = DemoArguments { data: Some(used.path().to_path_buf()), ..arguments() };
        assert_eq!(empty.check(), Ok(()), "an empty directory is fine");
        std::fs::write(used.path().join("x"), b"x").unwrap();
        for arguments in wrong {
            assert!(matches!(arguments.check(), Err(Failure::Usage { .. })), "{arguments:?}");
        }
    }
}
