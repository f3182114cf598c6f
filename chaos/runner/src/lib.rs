//! Chaos tests: inject faults into real processes on real sockets, then verify the invariants.
//! Nodes are only accessed through their public interfaces: the binary, MLLP, HTTP and the command
//! line.
#![expect(
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a command-line tool prints its results"
)]

mod alert_latency;
mod arguments;
mod cluster;
mod http;
mod mllp;
mod process;
mod random;
mod report;
mod scenario;
mod store;
mod ward;
mod workload;

use std::process::ExitCode;

use arguments::Command;
use clap::Parser;
use scenario::Run;

/// Parses the command line and runs the subcommand.
#[must_use]
pub fn main() -> ExitCode {
    match arguments::Arguments::parse().command {
        Command::Run(run) => run_scenarios(&run),
        Command::Report(wanted) => report::run(&wanted).unwrap_or_else(|error| {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }),
    }
}

fn run_scenarios(run: &Run) -> ExitCode {
    let names = match scenario::select_scenarios(run) {
        Ok(names) => names,
        Err(error) => {
            eprintln!("{error}");
            return ExitCode::from(2);
        }
    };
    let mut is_ok = true;
    for name in names {
        is_ok &= run_and_print_scenario(run, name);
    }
    if is_ok { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn run_and_print_scenario(run: &Run, name: scenario::Name) -> bool {
    eprintln!(
        "scenario {} seed {}; reproduce with: cargo run --release -p chaos-runner -- run \
         --scenario {} --seconds {} --seed {}",
        name.label(),
        run.seed,
        name.label(),
        run.seconds,
        run.seed,
    );
    match scenario::run(name, run) {
        Ok(outcome) => {
            println!("{}", outcome.to_json());
            outcome.is_ok()
        }
        Err(error) => {
            println!(
                "{}",
                serde_json::json!({
                    "scenario": name.label(), "ok": false, "error": format!("{error:#}"),
                })
            );
            false
        }
    }
}
