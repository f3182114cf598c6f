//! The simulator, with the commands `run`, `sweep`, `meta`, `reproduce`, `mutate` and `scenario`.
//! The binary has no hooks; a program that defines its own hooks passes them to [`main`].

mod catalogue;
mod commands;
mod driver;
mod evidence;
mod hooks;
mod hospital;
mod html;
mod interpose;
mod journal;
mod log;
mod marks;
mod plan;
mod planted;
mod protocol_clients;
mod report;
mod run;
mod samples;
mod scenario;
mod setup;
mod shrink;
mod stores;
mod sweep;
mod trials;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Args, Parser, Subcommand};

use crate::plan::RunPlan;
use crate::setup::Topology;

pub use hooks::HookNote;
pub use scenario::{FinishedRun, Hook, HookClient};

/// The allocator of the production binary.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Runs the production node in a simulated world.
#[derive(Parser)]
#[command(name = "sim-runner", version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

/// Seed selection and parallelism.
#[derive(Args)]
struct SeedChoice {
    /// The first seed.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// The number of parallel runs.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Run only seeds with these topologies: alone, served, fdb, or the name of a trial.
    #[arg(long, value_parser = Topology::NAMES)]
    only: Vec<String>,
}

impl SeedChoice {
    /// Returns the plans of the given number of seeds.
    fn plans(&self, seeds: u64) -> impl Iterator<Item = RunPlan> + Clone + '_ {
        let is_wanted = |plan: &RunPlan| {
            self.only.is_empty() || self.only.iter().any(|only| only == plan.topology.name())
        };
        (self.from..).map(RunPlan::draw).filter(is_wanted).take(usize::try_from(seeds).unwrap_or(0))
    }
}

#[derive(Subcommand)]
enum Command {
    /// Runs one seed. A failure is shrunk and printed with the command that reproduces it.
    Run {
        /// The seed that determines the entire run.
        #[arg(long)]
        seed: u64,
        /// The id of a planted bug to enable.
        #[arg(long)]
        mutation: Option<String>,
    },
    /// Runs many seeds. Fails if any seed fails, or if a fault class or coverage mark was never
    /// reached.
    Sweep {
        /// The number of seeds.
        #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        #[command(flatten)]
        choice: SeedChoice,
        /// Do not require coverage marks. Intended for short sweeps.
        #[arg(long)]
        without_marks: bool,
    },
    /// Checks determinism by running each seed in two processes and comparing the traces.
    Meta {
        /// The number of seeds.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        #[command(flatten)]
        choice: SeedChoice,
    },
    /// Reruns a seed or a saved plan with tracing enabled.
    Reproduce {
        /// The seed.
        #[arg(long, default_value_t = 0)]
        seed: u64,
        /// A file with a plan as printed by `run`, used instead of a seed.
        #[arg(long)]
        plan: Option<PathBuf>,
        /// The id of a planted bug to enable.
        #[arg(long)]
        mutation: Option<String>,
        /// Writes the trace to this file as an HTML page.
        #[arg(long)]
        html: Option<PathBuf>,
        /// Writes the node log to this file.
        #[arg(long)]
        log: Option<PathBuf>,
        /// Adds a patient's journal to the log. Use the name shown in violations, `patient#…`.
        #[arg(long, requires = "log")]
        patient: Option<String>,
    },
    /// Runs a custom scenario from a file. A failure is shrunk.
    Scenario {
        /// The scenario file.
        file: PathBuf,
        /// The number of seeds.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        /// The first seed.
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// The number of parallel runs.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
    },
    /// Plants each bug in turn and reports the seed that detected it.
    Mutate {
        /// The ids of the bugs to plant. Defaults to the entire catalogue.
        #[arg(long)]
        id: Vec<String>,
        /// The maximum number of seeds per bug.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        #[command(flatten)]
        choice: SeedChoice,
        /// Fails if less than this percentage of the bugs is detected.
        #[arg(long, default_value_t = 0)]
        percent_min: u64,
    },
}

impl Command {
    /// Returns the requested planted bugs, if any. An empty list means all of them.
    fn bugs(&self) -> Option<Vec<String>> {
        match self {
            Self::Run { mutation, .. } | Self::Reproduce { mutation, .. } => {
                mutation.clone().map(|id| vec![id])
            }
            Self::Mutate { id, .. } => Some(id.clone()),
            Self::Sweep { .. } | Self::Meta { .. } | Self::Scenario { .. } => None,
        }
    }
}

/// Runs the simulator, with the hooks that scenarios may use.
#[must_use]
pub fn main(hooks: &'static [&'static dyn Hook]) -> ExitCode {
    scenario::register(hooks);
    let command = Arguments::parse().command;
    if let Some(bugs) = command.bugs().filter(|_| !planted::HAS_BUGS) {
        let other = catalogue::select_by_ids(&bugs).and_then(|_known| planted::run_planted_build());
        return other.unwrap_or_else(|error| failed(&error));
    }
    let done = match command {
        Command::Run { seed, mutation } => commands::run(seed, mutation.as_deref()),
        Command::Sweep { seeds, choice, without_marks } => {
            let is_whole = choice.only.is_empty() && !without_marks;
            commands::sweep(choice.plans(seeds), choice.jobs, is_whole.then_some(seeds))
        }
        Command::Meta { seeds, choice } => commands::meta(choice.plans(seeds), choice.jobs),
        Command::Reproduce { seed, plan, mutation, html, log, patient } => {
            let outputs = commands::ReproduceOutput { html, log, patient };
            commands::reproduce(seed, plan, mutation.as_deref(), outputs)
        }
        Command::Scenario { file, seeds, from, jobs } => {
            commands::scenario(&file, from..from + seeds, jobs)
        }
        Command::Mutate { id, seeds, choice, percent_min } => {
            commands::mutate(&id, choice.plans(seeds), choice.jobs, percent_min)
        }
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => failed(&error),
    }
}

fn failed(error: &anyhow::Error) -> ExitCode {
    commands::print_error(error);
    ExitCode::from(2)
}
