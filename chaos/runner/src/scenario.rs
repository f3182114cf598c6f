//! The chaos scenarios and their results.

mod cluster_load;
pub(crate) mod disk_full;
mod failover;
mod fsync_order;
mod kill9;
mod moves;
mod regions;
mod rolling;
mod upgrade;
mod zombie;

use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::Args;

use crate::store::foundationdb;
use crate::workload::Outcome;

/// The name of a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Name {
    /// Runs `kill -9` at random times under load.
    Kill9,
    /// Uses a system call trace to check that no ACK is sent before the sync that it depends on.
    FsyncOrder,
    /// Fills the disk under load, then frees the space.
    DiskFull,
    /// Runs `kill -9` on the nodes of a cluster, one at a time.
    Failover,
    /// Suspends and resumes a node of a cluster.
    Zombie,
    /// Drains and restarts every node of a cluster.
    Rolling,
    /// Moves a hundred shards.
    Moves,
    /// Upgrades a cluster from an earlier release, rolls it back, then upgrades it permanently.
    Upgrade,
    /// Fails each data centre of a two-region FoundationDB cluster in turn.
    Regions,
}

const ALL: [Name; 9] = [
    Name::Kill9,
    Name::FsyncOrder,
    Name::DiskFull,
    Name::Failover,
    Name::Zombie,
    Name::Rolling,
    Name::Moves,
    Name::Upgrade,
    Name::Regions,
];

impl Name {
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Kill9 => "kill9",
            Self::FsyncOrder => "fsync-order",
            Self::DiskFull => "disk-full",
            Self::Failover => "failover",
            Self::Zombie => "zombie",
            Self::Rolling => "rolling",
            Self::Moves => "moves",
            Self::Upgrade => "upgrade",
            Self::Regions => "regions",
        }
    }
}

/// Returns the scenarios selected on the command line.
pub(crate) fn select_scenarios(run: &Run) -> Result<Vec<Name>> {
    let word = &run.scenario[..];
    if word == "all" {
        let can_run = |name: &Name| match name {
            Name::Upgrade => run.previous.is_some(),
            Name::Regions => !run.tls && foundationdb::is_available(),
            Name::Kill9
            | Name::FsyncOrder
            | Name::DiskFull
            | Name::Failover
            | Name::Zombie
            | Name::Rolling
            | Name::Moves => true,
        };
        return Ok(ALL.into_iter().filter(can_run).collect());
    }
    match ALL.into_iter().find(|name| name.label() == word) {
        Some(name) => Ok(vec![name]),
        None => {
            let known = ALL.map(Name::label).join(", ");
            bail!("unknown scenario {word:?}; expected one of {known} or all")
        }
    }
}

/// Runs one scenario.
pub(crate) fn run(name: Name, run: &Run) -> Result<Outcome> {
    match name {
        Name::Kill9 => kill9::run(run),
        Name::FsyncOrder => fsync_order::run(run),
        Name::DiskFull => disk_full::run(run),
        Name::Failover => failover::run(run),
        Name::Zombie => zombie::run(run),
        Name::Rolling => rolling::run(run),
        Name::Moves => moves::run(run),
        Name::Upgrade => upgrade::run(run),
        Name::Regions => regions::run(run),
    }
}

/// Verifies the audit log of a stopped node offline.
pub(crate) fn verify_audit(
    node: &crate::process::NodeProcess,
    data: &std::path::Path,
    outcome: &mut Outcome,
) -> Result<()> {
    let verdict = node.run_json_command(&[
        "audit",
        "verify",
        "--data",
        &data.display().to_string(),
        "--json",
    ])?;
    outcome.audit_ok = verdict["ok"] == true;
    if !outcome.audit_ok {
        outcome.violations.push(format!("audit log failed verification (AUD-2): {verdict}"));
    }
    Ok(())
}

/// Arguments of the `run` subcommand.
#[derive(Debug, Args)]
pub(crate) struct Run {
    /// `kill9`, `fsync-order` or `disk-full`; on three nodes, `failover`, `zombie`, `rolling`,
    /// `moves`, `upgrade` or `regions` (requires FoundationDB); or `all`.
    #[arg(long)]
    pub(crate) scenario: String,
    /// Duration of fault injection, in seconds.
    #[arg(long, default_value_t = 20)]
    pub(crate) seconds: u64,
    /// Stop after this many kills even if time is left.
    #[arg(long, default_value_t = u32::MAX)]
    pub(crate) kills: u32,
    /// Number of concurrent client connections.
    #[arg(long, default_value_t = 8)]
    pub(crate) clients: usize,
    /// Random seed for fault timing and message contents.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Use mutual TLS between the nodes and their store, in scenarios that use `medulla store`.
    #[arg(long)]
    pub(crate) tls: bool,
    /// The binary of an earlier release, for `upgrade`.
    #[arg(long, value_name = "FILE")]
    pub(crate) previous: Option<PathBuf>,
    /// The binary under test; default: `medulla` in the same directory as this program.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
}
