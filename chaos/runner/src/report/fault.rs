//! The fault classes, and how each is injected and repaired.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use chrono::DateTime;

use super::site::{Processes, Setup, Site};
use crate::mllp::MllpClient;
use crate::process::{NodeProcess, now, pause, tool, wall_time};
use crate::scenario::disk_full::fill;
use crate::store::StoreProcess;
use crate::workload::Progress;

/// The duration of each stall of a slow disk.
const STALL: Duration = Duration::from_millis(250);
/// How long a store may keep running on preallocated space after its disk fills up.
const RESERVE_TIME_MAX: Duration = Duration::from_secs(180);
/// A message sent only to read the node's clock from the ACK.
const CLOCK_PROBE_MESSAGE: &str =
    "MSH|^~\\&|CLOCK|LAB|||20260301||ADT^A28|1|P|2.5.1\rPID|1||C^^^CHAOS^MR\r";
const JUMP_SECONDS: i64 = 3_600;
/// The fault-free run lasts this many times as long as a fault, to collect enough alerts for tail
/// latencies.
const NO_FAULT_TIME_FACTOR: u32 = 5;

/// A class of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Fault {
    None,
    Kill,
    Stop,
    Partition,
    SlowDisk,
    FullDisk,
    PowerCut,
    ClockJump,
    LostMajority,
    LostStore,
}

impl Fault {
    /// Returns the name and description of the fault.
    pub(super) const fn name_and_description(self) -> (&'static str, &'static str) {
        match self {
            Self::None => ("none", "no fault; the run lasts five times as long as a fault"),
            Self::Kill => (
                "kill",
                "`kill -9`. A single node is restarted immediately; one of three nodes is \
                 restarted when the fault ends",
            ),
            Self::Stop => ("stop", "the process is suspended (`SIGSTOP`), then resumed"),
            Self::Partition => (
                "partition",
                "packets are dropped: a single node is cut off from its clients; one of three \
                 nodes is cut off from the other nodes and the store, but not from its clients",
            ),
            Self::SlowDisk => {
                ("slow disk", "the store's file system is repeatedly frozen for 250 ms")
            }
            Self::FullDisk => (
                "full disk",
                "the store's file system is filled completely; the fault is timed from the first \
                 failed call. `fdbserver` is restarted afterwards",
            ),
            Self::PowerCut => (
                "power cut",
                "every process is killed and every disk loses its unsynced data; all processes \
                 are restarted immediately",
            ),
            Self::ClockJump => {
                ("clock jump", "the node's wall clock is an hour ahead, then an hour behind")
            }
            Self::LostMajority => ("lost majority", "`kill -9` of two nodes"),
            Self::LostStore => ("lost store", "`kill -9` of the store"),
        }
    }

    pub(super) fn applies_to(self, setup: Setup) -> bool {
        setup != Setup::One || !matches!(self, Self::LostMajority | Self::LostStore)
    }

    /// Returns the environment variables that nodes need for this fault.
    pub(super) fn variables(self) -> Result<Vec<(&'static str, String)>> {
        if self != Self::ClockJump {
            return Ok(Vec::new());
        }
        let folders = std::fs::read_dir("/usr/lib")?.flatten().map(|entry| entry.path());
        let mut files = folders.map(|folder| folder.join("faketime/libfaketimeMT.so.1"));
        let library = files.find(|file| file.is_file()).context("libfaketime is not installed")?;
        Ok(vec![
            ("LD_PRELOAD", library.display().to_string()),
            ("FAKETIME_CACHE_DURATION", "1".to_owned()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
            ("FAKETIME_FORCE_MONOTONIC_FIX", "0".to_owned()),
        ])
    }

    /// Injects the fault for the given time and repairs it. Does not wait for the deployment to
    /// recover.
    pub(super) fn inject(self, site: &mut Site, time: Duration, progress: &Progress) -> Result<()> {
        match self {
            Self::None => pause(time * NO_FAULT_TIME_FACTOR),
            Self::Kill => kill(site, 1, time)?,
            Self::LostMajority => kill(site, 2, time)?,
            Self::Stop => {
                site.victim().signal("STOP")?;
                pause(time);
                site.victim().signal("CONT")?;
            }
            Self::Partition => partition(site, time)?,
            Self::SlowDisk => {
                let begin = now();
                while begin.elapsed() < time {
                    site.store_disk.stall(STALL)?;
                }
            }
            Self::FullDisk => full_disk(site, time, progress)?,
            Self::PowerCut => power_cut(site)?,
            Self::ClockJump => {
                [JUMP_SECONDS, -JUMP_SECONDS]
                    .into_iter()
                    .try_for_each(|off| set_clock(site, off).map(|()| pause(time / 2)))?;
                set_clock(site, 0)?;
            }
            Self::LostStore => {
                let store = site.store().context("there is no shared store")?;
                store.kill()?;
                pause(time);
                store.start()?;
            }
        }
        Ok(())
    }
}

fn kill(site: &mut Site, count: usize, time: Duration) -> Result<()> {
    let (victim, nodes) = (site.victim, site.nodes());
    let victims: Vec<usize> = (victim..victim + count).map(|at| at % nodes.len()).collect();
    victims.iter().try_for_each(|at| nodes[*at].kill())?;
    if nodes.len() > 1 {
        pause(time);
    }
    victims.iter().try_for_each(|at| nodes[*at].start())
}

fn partition(site: &mut Site, time: Duration) -> Result<()> {
    let ports = |addresses: &[SocketAddr]| {
        let ports: Vec<String> = addresses.iter().map(|it| it.port().to_string()).collect();
        format!("{{ {} }}", ports.join(", "))
    };
    let group = site.victim().group.context("the node has no group")?;
    let rules = match &site.processes {
        Processes::Alone(node) => {
            let own = ports(&[node.mllp, node.http]);
            format!("tcp dport {own} drop; tcp sport {own} drop")
        }
        Processes::Several(cluster) => {
            let own = ports(&cluster.inner[site.victim]);
            let all = ports(&[&cluster.inner.concat()[..], &[cluster.store.address]].concat());
            format!(
                "tcp dport {own} drop; tcp sport {own} drop; \
                 meta skgid {group} tcp dport {all} drop"
            )
        }
    };
    let chain = format!("chain cut {{ type filter hook output priority 0; {rules}; }}");
    tool("nft", &[&format!("table inet chaos {{ {chain}; }}")])?;
    pause(time);
    tool("nft", &["delete table inet chaos"])
}

fn full_disk(site: &mut Site, time: Duration, progress: &Progress) -> Result<()> {
    let (ballast, begin) = (site.store_disk.ballast(), now());
    // Count all failed calls, because FoundationDB stalls instead of rejecting writes.
    let before = progress.failed_calls();
    fill(&ballast)?;
    while progress.failed_calls() == before {
        ensure!(begin.elapsed() < RESERVE_TIME_MAX, "no call failed on a full disk");
        pause(Duration::from_millis(20));
    }
    pause(time);
    std::fs::remove_file(ballast)?;
    site.store().map_or(Ok(()), StoreProcess::recover_from_full_disk)
}

fn power_cut(site: &mut Site) -> Result<()> {
    site.store_disk.cut_power()?;
    site.node_disk.cut_power()?;
    site.store().map_or(Ok(()), |store| store.kill())?;
    site.nodes().iter_mut().try_for_each(NodeProcess::kill)?;
    site.store_disk.remount()?;
    site.node_disk.remount()?;
    site.store().map_or(Ok(()), |store| store.start())?;
    site.nodes().iter_mut().try_for_each(NodeProcess::start)
}

/// Offsets the wall clock of the node that faults target, and waits until its ACKs show the new
/// time.
fn set_clock(site: &mut Site, off_seconds: i64) -> Result<()> {
    let file = site.clock_file(site.victim);
    std::fs::write(file.with_extension("new"), format!("{off_seconds:+}"))?;
    std::fs::rename(file.with_extension("new"), file)?;
    let begin = now();
    loop {
        let ack_text = MllpClient::connect(site.victim().mllp)?.exchange(CLOCK_PROBE_MESSAGE)?.text;
        let at = ack_text.split('|').nth(6).context("the acknowledgement has no time")?;
        let at = DateTime::parse_from_str(at, "%Y%m%d%H%M%S%z")?.to_utc();
        if ((at - wall_time()).num_seconds() - off_seconds).abs() < 60 {
            return Ok(());
        }
        ensure!(begin.elapsed() < Duration::from_secs(10), "the node's clock did not jump");
        pause(Duration::from_millis(100));
    }
}
