//! `medulla-chaos report`: injects every class of fault into every setup (a combination of node
//! count and store), each time on a new deployment under the same load, and writes a one-page
//! report.
//!
//! It runs in its own network, mount and PID namespaces, so its firewall rules affect nothing else
//! and all its child processes exit with it.

mod disk;
mod fault;
mod page;
mod site;

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Args, ValueEnum};
use site::Site;

use crate::alert_latency::{AlertLatencyProbe, Alerts};
use crate::process::{self, pause, tool};
use crate::workload::{self, Outcome, Progress};

pub(crate) use fault::Fault;
pub(crate) use site::Setup;

const CLIENTS: usize = 8;
/// The delay between an acknowledgement and a client's next message.
const SEND_DELAY: Duration = Duration::from_millis(10);
/// The timeout after which a client tries the next node.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(2);
/// The duration of load before a fault and after its repair.
const STEADY_LOAD_TIME: Duration = Duration::from_secs(2);

/// The result of one fault on one setup.
struct Trial {
    setup: Setup,
    fault: Fault,
    found: Result<(Outcome, Alerts)>,
}

impl Trial {
    fn is_ok(&self) -> bool {
        self.found.as_ref().is_ok_and(|(outcome, alerts)| outcome.is_ok() && alerts.missed == 0)
    }
}

/// Runs the report. Exit code 1 means that data was lost or duplicated, an alert was missed, or a
/// deployment did not recover.
pub(crate) fn run(wanted: &Report) -> Result<ExitCode> {
    let binary = process::binary(wanted.binary.as_deref())?;
    if !wanted.confined {
        return rerun_in_namespaces();
    }
    tool("ip", &["link", "set", "lo", "up"])?;
    let is_wanted = |setup: &&Setup| match wanted.setup.is_empty() {
        true => setup.is_available(),
        false => wanted.setup.contains(setup),
    };
    let mut trials = Vec::new();
    for &setup in Setup::value_variants().iter().filter(is_wanted) {
        let faults = Fault::value_variants().iter().filter(|fault| fault.applies_to(setup));
        for &fault in faults.filter(|it| wanted.fault.is_empty() || wanted.fault.contains(it)) {
            let trial = Trial { setup, fault, found: run_trial(&binary, setup, fault, wanted) };
            eprintln!("{}: {}", setup.title(), page::row(&trial));
            trials.push(trial);
        }
    }
    anyhow::ensure!(!trials.is_empty(), "none of these faults applies to these setups");
    let page = page::render_page(&trials, wanted, &binary);
    match &wanted.out {
        Some(out) => std::fs::write(out, page).with_context(|| out.display().to_string())?,
        None => print!("{page}"),
    }
    Ok(if trials.iter().all(Trial::is_ok) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn rerun_in_namespaces() -> Result<ExitCode> {
    let own = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
    tool("unshare", &[&own[..], &["true"]].concat()).context("the report needs root")?;
    let mut command = Command::new("unshare");
    command.args(own).arg(std::env::current_exe()?).args(std::env::args_os().skip(1));
    let code = command.arg("--confined").status()?.code();
    Ok(ExitCode::from(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)))
}

fn run_trial(
    binary: &Path,
    setup: Setup,
    fault: Fault,
    wanted: &Report,
) -> Result<(Outcome, Alerts)> {
    let mut site = Site::start(binary, setup, fault.variables()?)?;
    let progress = Arc::new(Progress::paced(SEND_DELAY, Some(CLIENT_TIMEOUT)));
    let (mllp, http) = site.addresses();
    let clients = workload::start(CLIENTS, &mllp, &progress);
    let bedside = AlertLatencyProbe::start(wanted.alerts, mllp, http.clone(), &progress);
    pause(STEADY_LOAD_TIME);
    let hurt = fault.inject(&mut site, Duration::from_secs(wanted.seconds), &progress);
    let repaired = hurt.and_then(|()| site.wait_until_serving()).map(|()| pause(STEADY_LOAD_TIME));
    progress.is_over.store(true, Ordering::Release);
    // If the deployment did not recover, stop the clients, which would otherwise retry forever.
    repaired.inspect_err(|_| progress.give_up())?;
    let alerts = bedside.finish()?;
    let mut outcome = Outcome::default();
    workload::verify_acknowledged(http[0], clients, &progress, &mut outcome)?;
    outcome.failed_calls = progress.failed_calls();
    outcome.rto_ms = progress.take_latencies_ms().last().copied().unwrap_or(0).into();
    outcome.audit_ok = site.audit_ok()?;
    Ok((outcome, alerts))
}

/// Arguments of the `report` subcommand.
#[derive(Debug, Args)]
pub(crate) struct Report {
    /// Only these faults; default: all.
    #[arg(long, value_delimiter = ',')]
    pub(crate) fault: Vec<Fault>,
    /// Only these setups; default: all that are available.
    #[arg(long, value_delimiter = ',')]
    pub(crate) setup: Vec<Setup>,
    /// Duration of each fault, in seconds.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub(crate) seconds: u64,
    /// Critical results sent per second; each raises an alert.
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub(crate) alerts: u64,
    /// Write the Markdown report to this file instead of standard output.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// The binary under test; default: `medulla` in the same directory as this program.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Set internally when the program re-executes itself in its own network and mount namespaces.
    #[arg(long, hide = true)]
    pub(crate) confined: bool,
}
