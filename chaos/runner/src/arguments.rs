//! The command line.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};

use crate::report::{Fault, Setup};

/// Real processes, real faults, then the checkers.
#[derive(Debug, Parser)]
#[command(
    version,
    after_help = "Example:\n  medulla-chaos run --scenario kill9 --seconds 30\n  \
        medulla-chaos report --out FAULTS.md"
)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a scenario and check what it left.
    Run(Run),
    /// Try every class of fault on every setup, and write a page about it. Needs root.
    Report(Report),
}

/// What to report on.
#[derive(Debug, Args)]
pub(crate) struct Report {
    /// Only these faults; default: all.
    #[arg(long, value_delimiter = ',')]
    pub(crate) fault: Vec<Fault>,
    /// Only these setups; default: all that are at hand.
    #[arg(long, value_delimiter = ',')]
    pub(crate) setup: Vec<Setup>,
    /// How long each fault lasts, seconds.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=600))]
    pub(crate) seconds: u64,
    /// Critical results a second, each of which raises an alert.
    #[arg(long, default_value_t = 40, value_parser = clap::value_parser!(u64).range(1..=1_000))]
    pub(crate) alerts: u64,
    /// Write the page (Markdown) here, and not to standard output.
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// The binary under test; default: `medulla` beside this one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
    /// Set by the program itself, once it has a network and mounts of its own.
    #[arg(long, hide = true)]
    pub(crate) confined: bool,
}

/// How to run.
#[derive(Debug, Args)]
pub(crate) struct Run {
    /// `kill9`, `fsync-order`, `disk-full`, over three nodes `failover`, `zombie`, `rolling`,
    /// `moves`, `upgrade`, `regions` (needs FoundationDB), or `all`.
    #[arg(long)]
    pub(crate) scenario: String,
    /// How long faults are injected, seconds.
    #[arg(long, default_value_t = 20)]
    pub(crate) seconds: u64,
    /// Stop after this many kills even if time is left.
    #[arg(long, default_value_t = u32::MAX)]
    pub(crate) kills: u32,
    /// Connections that send at once.
    #[arg(long, default_value_t = 8)]
    pub(crate) clients: usize,
    /// Seed of fault times and contents.
    #[arg(long, default_value_t = 1)]
    pub(crate) seed: u64,
    /// Nodes and their store speak mutual TLS; for the scenarios over `medulla store`.
    #[arg(long)]
    pub(crate) tls: bool,
    /// The binary of an earlier release, for `upgrade`.
    #[arg(long, value_name = "FILE")]
    pub(crate) previous: Option<PathBuf>,
    /// The binary under test; default: `medulla` beside this one.
    #[arg(long)]
    pub(crate) binary: Option<PathBuf>,
}
