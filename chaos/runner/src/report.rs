//! `medulla-chaos report`: every class of fault on every setup, each on a new site under the same
//! load, and one page about it.
//!
//! It runs in a network, with mounts and among processes of its own: its firewall rules reach
//! nothing else, and whatever it started ends with it.

mod disk;
mod fault;
mod page;
mod site;

use std::path::Path;
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::ValueEnum;
use site::Site;

use crate::arguments::Report;
use crate::bedside::{Alerts, Bedside};
use crate::process::{self, pause, tool};
use crate::scenario::Outcome;
use crate::workload::{self, Progress};

pub(crate) use fault::Fault;
pub(crate) use site::Setup;

const CLIENTS: usize = 8;
/// Between an acknowledgement and a client's next message.
const REST: Duration = Duration::from_millis(10);
/// After which a client tries the next node.
const PATIENCE: Duration = Duration::from_secs(2);
/// Load before a fault, and after its repair.
const CALM: Duration = Duration::from_secs(2);

/// One fault on one setup.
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

/// Exit code 1 means that something was lost, doubled or never shown, or a site did not come back.
pub(crate) fn run(wanted: &Report) -> Result<ExitCode> {
    let binary = process::binary(wanted.binary.as_deref())?;
    if !wanted.confined {
        return confine();
    }
    tool("ip", &["link", "set", "lo", "up"])?;
    let is_wanted = |setup: &&Setup| match wanted.setup.is_empty() {
        true => setup.is_at_hand(),
        false => wanted.setup.contains(setup),
    };
    let mut trials = Vec::new();
    for &setup in Setup::value_variants().iter().filter(is_wanted) {
        let faults = Fault::value_variants().iter().filter(|fault| fault.applies_to(setup));
        for &fault in faults.filter(|it| wanted.fault.is_empty() || wanted.fault.contains(it)) {
            let trial = Trial { setup, fault, found: try_one(&binary, setup, fault, wanted) };
            eprintln!("{}: {}", setup.title(), page::row(&trial));
            trials.push(trial);
        }
    }
    anyhow::ensure!(!trials.is_empty(), "none of these faults applies to these setups");
    let page = page::text(&trials, wanted, &binary);
    match &wanted.out {
        Some(out) => std::fs::write(out, page).with_context(|| out.display().to_string())?,
        None => print!("{page}"),
    }
    Ok(if trials.iter().all(Trial::is_ok) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn confine() -> Result<ExitCode> {
    let own = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
    tool("unshare", &[&own[..], &["true"]].concat()).context("the report needs root")?;
    let mut command = Command::new("unshare");
    command.args(own).arg(std::env::current_exe()?).args(std::env::args_os().skip(1));
    let code = command.arg("--confined").status()?.code();
    Ok(ExitCode::from(code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)))
}

fn try_one(
    binary: &Path,
    setup: Setup,
    fault: Fault,
    wanted: &Report,
) -> Result<(Outcome, Alerts)> {
    let mut site = Site::start(binary, setup, fault.variables()?)?;
    let progress = Arc::new(Progress::paced(REST, Some(PATIENCE)));
    let (mllp, http) = site.addresses();
    let clients = workload::start(CLIENTS, &mllp, &progress);
    let bedside = Bedside::start(wanted.alerts, (mllp, http.clone()), &progress);
    pause(CALM);
    let hurt = fault.inject(&mut site, Duration::from_secs(wanted.seconds), &progress);
    let repaired = hurt.and_then(|()| site.settle()).map(|()| pause(CALM));
    progress.is_over.store(true, Ordering::Release);
    // Without a site the clients would repeat for ever.
    repaired.inspect_err(|_| progress.give_up())?;
    let alerts = bedside.finish()?;
    let mut outcome = Outcome::default();
    workload::judge(http[0], clients, &progress, &mut outcome)?;
    outcome.failed_calls = progress.failed_calls();
    outcome.rto_ms = progress.take_latencies_ms().last().copied().unwrap_or(0).into();
    outcome.audit_ok = site.audit_ok()?;
    Ok((outcome, alerts))
}
