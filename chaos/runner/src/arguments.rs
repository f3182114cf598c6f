//! Command-line arguments.

use clap::{Parser, Subcommand};

use crate::report::Report;
use crate::scenario::Run;

/// Inject faults into real Medulla processes, then verify the invariants.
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

/// The subcommands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a scenario and verify the resulting state.
    Run(Run),
    /// Inject every class of fault into every setup and write a report. Requires root.
    Report(Report),
}
