//! The `medulla` binary. Parses the command line, runs the command and maps its result to an exit
//! code: 0 for success, 1 for a failed check or an error, 2 for a usage error.

mod arguments;
mod bench;
mod confidential;
mod confirm;
mod help_groups;

use std::process::ExitCode;

use arguments::{Arguments, Command, Invocation};
use clap::CommandFactory;
use node_cli::client::trust;
use node_cli::commands::{
    account, alert, audit, cert, claim, cohort, correction, day, deidentify, device, emergency,
    erase, explain, export, facility, governance, keys, measure, omop, patient, policy, quarantine,
    query, receiver, registry, source, sql, trend, view,
};
use node_cli::environment::variable;
use node_cli::failure::Failure;
use node_cli::screen::{Colours, Screen};
use node_server::{backup, cluster, doctor, store, upgrade};
use tracing_subscriber::filter::{FilterExt, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Layer};

/// The hot path allocates small objects on one thread and frees them on another, which is slow with
/// the system allocator (`deploy/decisions/011-hot-path.md`).
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let words: Vec<_> = std::env::args_os().collect();
    let invocation = Invocation::read(&words, &variable);
    let colours =
        invocation.arguments.color.unwrap_or_else(|| Colours::from_environment(&variable));
    let screen = Screen::coloured(invocation.arguments.json, colours);
    node_cli::local_time::set(invocation.arguments.utc, variable("TZ").as_deref());
    confidential::keep_confidential(screen);
    let result = start(invocation, colours).and_then(|command| run(command, screen));
    // Regardless of the result, the store's client library must be stopped before the process
    // exits.
    node_app::stop_store_client();
    let result = result.and_then(|()| node_cli::screen::finish_output());
    let Err(failure) = result else { return ExitCode::SUCCESS };
    if let Some(line) = failure.line() {
        screen.note(line);
    }
    failure.exit_code()
}

/// Performs the setup that precedes every command.
fn start(invocation: Invocation, colours: Colours) -> Result<Command, Failure> {
    start_log(&invocation, colours)?;
    let nodes = invocation.nodes();
    let Invocation { arguments, matches, settings } = invocation;
    let mut stated = match nodes.is_empty() {
        true => node_cli::settings::SettingsLayer::default(),
        false => settings.files(&nodes)?,
    };
    if matches!(arguments.command, Command::Login(_)) {
        // A login request must not present a previous token.
        stated.token = None;
    }
    trust::set(arguments.trust, stated)?;
    node_cli::settings::set(settings);
    confirm::ask(&matches, arguments.yes)?;
    Ok(arguments.command)
}

fn start_log(invocation: &Invocation, colours: Colours) -> Result<(), Failure> {
    let arguments = &invocation.arguments;
    let filter = arguments.log.as_deref().unwrap_or(arguments.command.default_log_filter());
    let filter =
        EnvFilter::try_new(filter).map_err(|error| Failure::usage(format!("--log: {error}")))?;
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(colours.are_on(&std::io::stderr()));
    // Regardless of the filter, never log events that contain the content of calls between nodes
    // (PHI-1).
    let wanted =
        filter_fn(|metadata| node_app::may_be_logged(metadata) && !is_span_of_actor(metadata));
    tracing_subscriber::registry().with(lines.with_filter(wanted.and(filter))).init();
    Ok(())
}

/// Returns whether this is ractor's per-actor span. The span records only an internal actor number,
/// but would be allocated for every loaded patient and entered for every command.
fn is_span_of_actor(metadata: &tracing::Metadata<'_>) -> bool {
    metadata.is_span() && metadata.target() == "ractor::actor"
}

fn run(command: Command, screen: Screen) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}")))?;
    runtime.block_on(async {
        match command {
            Command::Demo(arguments) => Box::pin(node_demo::run(arguments, screen)).await,
            Command::Serve(arguments) => {
                Box::pin(node_server::serve::run(*arguments, screen)).await
            }
            Command::Store(arguments) => Box::pin(store::run(arguments, screen)).await,
            Command::Ingest(arguments) => Box::pin(node_cli::ingest::run(arguments, screen)).await,
            Command::Patient(command) => Box::pin(patient::run(command, screen)).await,
            Command::Correction(command) => Box::pin(correction::run(command, screen)).await,
            Command::Alert(command) => Box::pin(alert::run(command, screen)).await,
            Command::Quarantine(command) => Box::pin(quarantine::run(command, screen)).await,
            Command::Source(command) => Box::pin(source::run(command, screen)).await,
            Command::Receiver(command) => Box::pin(receiver::run(command, screen)).await,
            Command::Claim(command) => Box::pin(claim::run(command, screen)).await,
            Command::Query(arguments) => Box::pin(query::run(arguments, screen)).await,
            Command::Sql(arguments) => Box::pin(sql::run(arguments, screen)).await,
            Command::Measure(command) => Box::pin(measure::run(command, screen)).await,
            Command::Registry(command) => Box::pin(registry::run(command, screen)).await,
            Command::Cohort(command) => Box::pin(cohort::run(command, screen)).await,
            Command::Facility(command) => Box::pin(facility::run(command, screen)).await,
            Command::Device(command) => Box::pin(device::run(command, screen)).await,
            Command::Shard(command) => Box::pin(cluster::shard(command, screen)).await,
            Command::Node(command) => Box::pin(cluster::node(command, screen)).await,
            Command::Upgrade(command) => Box::pin(upgrade::run(command, screen)).await,
            Command::Audit(command) => Box::pin(audit::run(command, screen)).await,
            Command::Cert(command) => cert::run(command, screen),
            Command::Account(command) => account::run(command, screen).await,
            Command::Login(arguments) => Box::pin(account::log_in(arguments, screen)).await,
            Command::Emergency(arguments) => Box::pin(emergency::run(arguments, screen)).await,
            Command::Policy(command) => Box::pin(policy::run(command, screen)).await,
            Command::Tenant(command) => Box::pin(governance::tenant(command, screen)).await,
            Command::Keys(command) => keys::run(&command, screen),
            Command::Export(arguments) => Box::pin(export::run(arguments, screen)).await,
            Command::Erase(arguments) => Box::pin(erase::run(arguments, screen)).await,
            Command::Deidentify(arguments) => deidentify::run(&arguments, screen),
            Command::Day(arguments) => day::run(&arguments, screen),
            Command::Trend(command) => trend::run(&command, screen),
            Command::View(arguments) => view::run(&arguments, screen),
            Command::Omop(arguments) => omop::run(&arguments, screen),
            Command::Explain(arguments) => explain::run(&arguments, screen),
            Command::Doctor(arguments) => Box::pin(doctor::run(arguments, screen)).await,
            Command::Backup(arguments) => Box::pin(backup::back_up(arguments, screen)).await,
            Command::Restore(arguments) => Box::pin(backup::restore(arguments, screen)).await,
            Command::Bench(arguments) => bench::run(&arguments, Arguments::command()),
            #[cfg(feature = "kafka")]
            Command::Kafka(command) => Box::pin(node_cli::kafka::run(command, screen)).await,
        }
    })
}
