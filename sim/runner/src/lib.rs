//! The simulator: `run`, `sweep`, `meta`, `reproduce`, `mutate`, and `scenario` for custom worlds.
//! The binary has no hooks; a program with its own hooks calls [`main`] with them.

mod catalogue;
mod commands;
mod driver;
mod evidence;
mod hospital;
mod html;
mod interpose;
mod journal;
mod lines;
mod log;
mod marks;
mod plan;
mod planted;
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

pub use scenario::{FinishedRun, Hook, HookClient, HookNote};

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

/// Which seeds, and how many at once.
#[derive(Args)]
struct SeedChoice {
    /// The first.
    #[arg(long, default_value_t = 1)]
    from: u64,
    /// Runs at once.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Only seeds of these kinds: alone, served, fdb, or the name of a trial.
    #[arg(long, value_parser = Topology::NAMES)]
    only: Vec<String>,
}

impl SeedChoice {
    /// The plans of so many seeds.
    fn plans(&self, seeds: u64) -> impl Iterator<Item = RunPlan> + Clone + '_ {
        let is_wanted = |plan: &RunPlan| {
            self.only.is_empty() || self.only.iter().any(|only| only == plan.topology.name())
        };
        (self.from..).map(RunPlan::draw).filter(is_wanted).take(usize::try_from(seeds).unwrap_or(0))
    }
}

#[derive(Subcommand)]
enum Command {
    /// One seed; a failure is shrunk and printed with the line that reproduces it.
    Run {
        /// The number from which everything follows.
        #[arg(long)]
        seed: u64,
        /// A planted bug.
        #[arg(long)]
        mutation: Option<String>,
    },
    /// Many seeds; fails when one fails or when a class of faults or a mark was never seen.
    Sweep {
        /// How many.
        #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        #[command(flatten)]
        choice: SeedChoice,
        /// Does not ask for marks: for short sweeps.
        #[arg(long)]
        without_marks: bool,
    },
    /// Each seed twice, in different processes: their traces must be the same.
    Meta {
        /// How many.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        #[command(flatten)]
        choice: SeedChoice,
    },
    /// One seed again, with its trace; or a plan that was written down.
    Reproduce {
        /// The seed.
        #[arg(long, default_value_t = 0)]
        seed: u64,
        /// A plan as `run` writes it; in place of a seed.
        #[arg(long)]
        plan: Option<PathBuf>,
        /// A planted bug.
        #[arg(long)]
        mutation: Option<String>,
        /// Writes the trace as a page to look at.
        #[arg(long)]
        html: Option<PathBuf>,
        /// Writes the node's log.
        #[arg(long)]
        log: Option<PathBuf>,
        /// Adds the journal of a patient to the log; named as violations do, `patient#…`.
        #[arg(long, requires = "log")]
        patient: Option<String>,
    },
    /// A world of one's own, from a file; a failure is shrunk.
    Scenario {
        /// The file.
        file: PathBuf,
        /// How many seeds.
        #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        /// The first.
        #[arg(long, default_value_t = 1)]
        from: u64,
        /// Runs at once.
        #[arg(long, default_value_t = 2)]
        jobs: usize,
    },
    /// Plants bugs, one after the other, and says which seed found each.
    Mutate {
        /// Only these; all of the catalogue otherwise.
        #[arg(long)]
        id: Vec<String>,
        /// Seeds that a bug is given.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..))]
        seeds: u64,
        #[command(flatten)]
        choice: SeedChoice,
        /// Fails when fewer than so many percent are found.
        #[arg(long, default_value_t = 0)]
        percent_min: u64,
    },
}

impl Command {
    /// The planted bugs that are asked for, if any are: an empty list is all of them.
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

/// The whole program, with what `scenario` may be asked to hook in.
#[must_use]
pub fn main(hooks: &'static [&'static dyn Hook]) -> ExitCode {
    scenario::register(hooks);
    let command = Arguments::parse().command;
    if let Some(bugs) = command.bugs().filter(|_| !planted::HAS_BUGS) {
        let other = catalogue::named(&bugs).and_then(|_known| planted::hand_over());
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
            let shown = commands::ReproduceOutput { html, log, patient };
            commands::reproduce((seed, plan), mutation.as_deref(), shown)
        }
        Command::Scenario { file, seeds, from, jobs } => {
            commands::scenario(&file, from..from + seeds, jobs)
        }
        Command::Mutate { id, seeds, choice, percent_min } => {
            commands::mutate(&id, choice.plans(seeds), (choice.jobs, percent_min))
        }
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => failed(&error),
    }
}

fn failed(error: &anyhow::Error) -> ExitCode {
    commands::complain(error);
    ExitCode::from(2)
}
